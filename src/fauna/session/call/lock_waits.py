"""CALL fauna.lock_waits(): which session waits for which, for locks of rows, of tables and of GET_LOCK.

On a cluster, both sessions are those of this query node.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Final

from fauna.result import Result
from fauna.sqltypes import BIGINT_TYPE, ResultColumn, varchar

if TYPE_CHECKING:
    from fauna.session.state import State

_COLUMNS: Final = (
    ResultColumn("waiting", BIGINT_TYPE, False),
    ResultColumn("blocking", BIGINT_TYPE, False),
    ResultColumn("kind", varchar(5), False),
)
Wait = tuple[int, int]
"""The connection ids of a waiting session and of one that blocks it."""


def lock_waits(session: State) -> Result:
    known = {each.client.connection_id for each in session.instance.sessions.listed()}
    kinds = {"row": _for_rows(session), "table": _for_tables(session), "named": _for_names(session)}
    rows = {(*wait, kind) for kind, waits in kinds.items() for wait in waits if wait[0] != wait[1] and known.issuperset(wait)}
    return Result(_COLUMNS, iter(sorted(rows)), status=session.status, ready=True)


def _for_rows(session: State) -> Iterator[Wait]:
    from fauna.session.status.open_transactions import open_transactions

    listed = open_transactions(session)
    connections = {each.number: each.connection for each in listed}
    for each in listed:
        for holder in each.wanted.holders if each.wanted is not None else ():
            yield each.connection, connections.get(holder, 0)


def _for_tables(session: State) -> Iterator[Wait]:
    from fauna.session.remote.metadata_locks import metadata_waits

    yield from session.table_locks.blockers()
    if session.remote is not None:
        yield from metadata_waits(session)


def _for_names(session: State) -> Iterator[Wait]:
    locks = {each.client.connection_id: each.variables.named_locks for each in session.instance.sessions.listed()}
    for waiting, name in [(number, each.wanted) for number, each in locks.items() if each.wanted is not None]:
        yield from [(waiting, number) for number, each in locks.items() if name in each.counts]
