"""The state of a session that can continue in another process, as plain values.

settings  what the client has set: variables, the current database, the role, and the statements of PREPARE
results   what its last statements have left, such as LAST_INSERT_ID(); these change all the time
"""

from __future__ import annotations

import contextlib
from copy import copy
from typing import Any

from fauna.errors import SqlError
from fauna.session.prepared_statement import Home
from fauna.session.session import Session
from fauna.shard.shard import Isolation
from fauna.sqltypes import Kind, SqlType
from fauna.ticket import OneShot


class PortableState:
    """The portable state of a new session."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._initial = session.variables.values.copy()
        self._assigned: set[str] = set()  # also to their initial value, which another process may not share
        self._seen = tuple(map(copy, self._marks()))

    def _marks(self) -> tuple[object, ...]:
        session = self._session
        variables = session.variables
        return (
            session.database, session.security.role, variables.user_defined, variables.last_values, session.prepared.by_name,
            variables.values["insert_id"], variables.values["autocommit"],
        )  # fmt: skip

    def changed_settings(self) -> dict[str, Any] | None:
        """Return the settings if they may have changed since the last call."""
        session = self._session
        variables = session.variables
        if not variables.names_set and self._marks() == self._seen:
            return None
        self._seen = tuple(map(copy, self._marks()))
        self._assigned.update(variables.names_set)
        variables.names_set = {}
        changed = {name for name, _ in variables.values.items() - self._initial.items()}
        return {
            "variables": {name: variables.values[name] for name in changed | self._assigned},
            "database": session.database,
            "role": session.security.role,
            "user_variables": {name: (_plain_type(kind), value) for name, (kind, value) in variables.user_defined.items()},
            "sequences": variables.last_values,
            "prepared": {name: (each.text, each.home and tuple(each.home)) for name, each in session.prepared.by_name.items()},
        }

    def results(self) -> tuple[Any, ...]:
        diagnostics, transactions = self._session.diagnostics, self._session.transactions
        level, read_only = (None, None) if transactions.explicit else (transactions.next.isolation, transactions.next.read_only)
        return (
            diagnostics.last_insert_id, diagnostics.found_rows, diagnostics.row_count, transactions.last_commit.name(),
            None if level is None else level.value, read_only,
        )  # fmt: skip

    def restore(self, settings: dict[str, Any] | None, results: tuple[Any, ...]) -> None:
        """Take over another session's state. What names an object that has been dropped is left out."""
        session = self._session
        diagnostics, transactions = session.diagnostics, session.transactions
        if settings is not None:
            self._restore(settings)
        diagnostics.last_insert_id, diagnostics.found_rows, diagnostics.row_count, commit, level, read_only = results
        transactions.next.isolation, transactions.next.read_only = None if level is None else Isolation(level), read_only
        ticket = OneShot()
        ticket.commit = commit or ""
        ticket.complete()
        transactions.last_commit.note(ticket)

    def _restore(self, settings: dict[str, Any]) -> None:
        session = self._session
        variables = session.variables
        if settings["database"] is not None:
            with contextlib.suppress(SqlError):
                session.use(settings["database"])
        known = {name: value for name, value in settings["variables"].items() if name in variables.values}
        variables.values.update(known)
        variables.names_set.update(dict.fromkeys(known))
        for name, ((kind, *details), value) in settings["user_variables"].items():
            variables.user_defined[name] = SqlType(Kind[kind], *details), value
        variables.last_values.update(settings["sequences"])
        session.security.role = settings["role"]
        session.refresh_privileges()
        for name, (text, home) in settings["prepared"].items():
            with contextlib.suppress(SqlError), session.prepared.at_home(Home(*home)) if home else contextlib.nullcontext():
                session.prepared.name(name, text)


def is_immovable(session: Session) -> bool:
    """Return whether the session has state, other than an ordinary transaction, that exists only in this process."""
    return bool(
        session.temporaries.by_name
        or session.variables.named_locks.counts
        or session.transactions.is_xa
        or session.table_locks.held_by(session.client.connection_id)
    )


def _plain_type(given: SqlType) -> tuple[Any, ...]:
    return given.kind.name, given.length, given.scale, given.unsigned, given.zerofill, given.collation, given.members, given.wide
