"""Common steps of statements that change accounts or roles."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING

from fauna.access.acl import AclSnapshot, Name
from fauna.access.privileges import RequiredPrivilege
from fauna.errors import SqlError, error
from fauna.result import Result
from fauna.session.accounts.names import lacks
from fauna.session.audit import hooks
from fauna.sqltypes import MustMove

if TYPE_CHECKING:
    from fauna.session.state import State


def change(session: State, changed: Callable[[AclSnapshot], AclSnapshot]) -> None:
    """Commit the open transaction, as MariaDB does, and apply `changed` to the accounts, atomically and durably.

    The function never runs on an event loop, because a cluster's accounts are accessed through that loop.
    """
    if session.statement.inline:
        raise MustMove
    session.transactions.must_be_ordinary()
    session.transactions.must_be_outermost()
    ticket = session.transactions.commit()
    if ticket is not None:
        ticket.wait()
    accounts = session.instance.accounts
    changed(accounts.acl)  # raise errors and hash passwords before the shard is locked
    record = hooks.line(session) if session.remote is None else None
    by = f"{session.client.user}@{session.client.host}"
    accounts.change(changed, by=by, attachments=() if record is None else (record,))
    if session.remote is not None:
        hooks.committed_on_cluster(session)


def must_administer(session: State) -> None:
    """Raise error 1227 unless the session has CREATE USER."""
    if lacks(session, RequiredPrivilege("CREATE USER")):
        raise error("SPECIFIC_ACCESS_DENIED", "CREATE USER")


def cannot(operation: str, names: Iterable[Name]) -> SqlError:
    """Return error 1396 for an account operation that failed."""
    return error("CANNOT_USER", operation, ",".join(map(str, names)))


def done_with_notes(session: State, notes: Iterable[SqlError]) -> Result:
    for note in notes:
        session.diagnostics.context.warn_error(note, "Note")
    return session.done()
