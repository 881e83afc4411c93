"""The procedures with which a program runs SQL that it does not trust, and sees a write before it commits.

    fauna.confine([write])      From now on the session runs only queries and row changes, also inside routines and triggers; see
                                `read_scope`. With the text of a write, first check that a rollback would undo it.
    fauna.changed_rows(write)   List the rows that the open transaction has changed, after it has run that write. Fail if the
                                account may not read them all, or if a later FLASHBACK would lack their history.

The engine keeps a transaction's changes. A cluster's data nodes do not tell them, so there the tables that the write can reach
are locked and compared with their committed rows.
"""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Any, Final, cast

from fauna import nodes
from fauna.access.privileges import RequiredPrivilege
from fauna.catalog.placement import placement_of
from fauna.catalog.retention import limit_us, table_retention
from fauna.catalog.schema import Table, is_reserved
from fauna.catalog.sqlite.columns import ROWID
from fauna.catalog.sqlite.row_versions import ROW_END
from fauna.chain.encoding import encode_row
from fauna.changes.transaction_events import RowShape
from fauna.errors import SqlError, unsupported
from fauna.parser import parse, parse_flags_of
from fauna.result import Result
from fauna.session.audit import hooks
from fauna.session.flashback.steps import chained_shards, distinct_shards, history_of
from fauna.session.privileges.check import must_hold
from fauna.session.privileges.row_visibility import must_see_all
from fauna.shard.shard import ListingTransaction, Transaction
from fauna.sql.routines.reach import reach_of
from fauna.sqltypes import DEFAULT_COLLATION, Kind, ResultColumn, Row, SqlType, varchar

if TYPE_CHECKING:
    from fauna.session.state import State

ROWS_MAX: Final = 100_000
BYTES_MAX: Final = 64 << 20
_KEPT_US: Final = 3_600_000_000
"""How long a table must keep its history for a write to count as undoable."""
_JSON: Final = SqlType(Kind.LONGTEXT, 4_294_967_295, collation=DEFAULT_COLLATION)
_COLUMNS: Final = (
    *(ResultColumn(name, varchar(64), False) for name in ("database", "table", "op")),
    *(ResultColumn(name, _JSON) for name in ("key", "before", "after")),
)
type _Change = tuple[Table, tuple[str, ...], Row | None, Row | None]
"""A table, its stored columns, and a row before and after."""


def confine(session: State, write: str | None) -> Result:
    """Run fauna.confine(). Nothing but a new session ends its effect."""
    if write is not None:
        _tables_of(session, write)
    session.client = nodes.replace(session.client, confined=True)
    return session.done()


def _tables_of(session: State, write: str) -> tuple[Table, ...]:
    """Return the tables that a write may change. The errors name none, because the account may not know them."""
    chain = session.instance.chain
    if chain is None or not chain.is_kept:
        raise _lasting("the database has no chain (the commit history that --chain on keeps)")
    statement = parse(write, parse_flags_of(str(session.variables.values["sql_mode"])))
    reach = reach_of(session.storage.catalog, statement, session.database or "")
    if reach.sets_sequence:
        raise _lasting("it may call SETVAL")
    if reach.is_opaque:
        raise _lasting("it uses a table, view, trigger or routine that only MariaDB understands")
    if session.remote is not None and any(table.engine != "InnoDB" for table in reach.tables):
        raise _lasting("it may change a table whose engine is not InnoDB")
    return reach.tables


def _lasting(reason: str) -> SqlError:
    return SqlError(1235, "42000", f"This write could not be undone, because {reason}")


def changed_rows(session: State, write: str) -> Result:
    """Run changed_rows(). Keys and rows are JSON objects, as in a change stream. A key is the primary key, or NULL."""
    tables, transaction = _tables_of(session, write), session.transactions.current
    if not session.transactions.explicit:
        raise SqlError(1179, "25000", "fauna.changed_rows needs an open transaction; run START TRANSACTION before the write")
    changes: Iterable[_Change] = ()
    if transaction is not None and transaction.is_open:
        changes = _of_engine(session, transaction) if session.remote is None else _of_cluster(session, transaction, tables)
    rows = [row for table, net in _netted(session, changes).items() for row in _paired(session, *table, net)]
    return Result(_COLUMNS, iter(rows), status=session.status, ready=True)


def _of_engine(session: State, transaction: Transaction) -> Iterator[_Change]:
    for shard, physical, columns, old, new in cast(ListingTransaction, transaction).changed_rows():
        table = session.storage.catalog.table_by_id(int(physical[1:])) if physical[0] == "t" and physical[1:].isdigit() else None
        if table is not None and not is_reserved(table.schema) and shard in distinct_shards(session, table):
            yield table, columns, old, new


def _of_cluster(session: State, transaction: Transaction, tables: Iterable[Table]) -> Iterator[_Change]:
    from fauna.session.flashback.shard_rows import ShardRows  # a standalone server never needs that module

    past = history_of(session)
    for table in tables:
        past.must_have_history(table.id)
        shards = range(1) if placement_of(table).kind == "SINGLE" else distinct_shards(session, table)
        for shard in shards:
            ShardRows(transaction, shard, table, ()).lock_all()
        now_us = past.now_us()  # no later commit can change the locked rows
        past.catch_up(now_us, session.watch.stop_reason)
        past.check_kept(table.id, now_us)
        layout = past.layouts(table.id)[-1]
        for shard in shards:
            versions: Any = chained_shards(session)[shard].past.versions
            committed = versions.scan(layout.table, layout.columns, [(ROW_END, ">", now_us)], now_us)
            for new, old in ShardRows(transaction, shard, table, layout.columns).differences(row[:-3] for row in committed):
                yield table, layout.columns, old, new


def _netted(session: State, changes: Iterable[_Change]) -> dict[tuple[int, tuple[str, ...]], Counter[bytes]]:
    """Count the encoded rows by table id and columns: 1 for one that was added, and -1 for one that was removed."""
    found: dict[tuple[int, tuple[str, ...]], Counter[bytes]] = {}
    admitted: set[int] = set()
    size = 0
    for count, (table, columns, old, new) in enumerate(changes, 1):
        if table.id not in admitted:
            admitted.add(table.id)
            _admit(session, table)
        net = found.setdefault((table.id, columns), Counter())
        for row, sign in ((old, -1), (new, 1)):
            if row is not None:
                net[data := encode_row(row)] += sign
                size += len(data)
        if count > ROWS_MAX or size > BYTES_MAX:
            raise unsupported(f"listing more than {ROWS_MAX} changed rows or {BYTES_MAX >> 20} MiB; write in smaller parts")
        if (reason := session.watch.stop_reason()) is not None:
            raise reason
    return found


def _admit(session: State, table: Table) -> None:
    must_hold(session, (RequiredPrivilege("SELECT", table.schema, table.name),))
    must_see_all(session, [table], "fauna.changed_rows")
    hooks.read(session, table.schema, table.name)
    now_us = history_of(session).now_us()
    if limit_us(table_retention(session.storage.catalog, table), now_us) > now_us - _KEPT_US:
        raise _lasting(f"{table.schema}.{table.name} keeps its history for less than an hour")


def _paired(session: State, table_id: int, columns: tuple[str, ...], net: Counter[bytes]) -> Iterator[Row]:
    """Yield a table's net changes. A removed and an added row with the same primary key, or else row id, are an update."""
    table = session.storage.catalog.table_by_id(table_id)
    assert table is not None
    shape = RowShape(table, columns)
    pairs: dict[object, list[bytes]] = {}
    for data, count in net.items():
        if count:
            row_id = shape.row_id(data)
            identity = shape.key_of(data, row_id) if table.primary_key or row_id else data
            pairs.setdefault(identity, [b"", b""])[count > 0] = data
    for old, new in pairs.values():
        if old and new and {**shape.stored(old), ROWID: 0} == {**shape.stored(new), ROWID: 0}:
            continue
        before, after = (shape.values(data) if data else None for data in (old, new))
        key = shape.key(after or before, 0) if table.primary_key else None
        texts = [
            None if each is None else json.dumps(each, ensure_ascii=False, separators=(",", ":")) for each in (key, before, after)
        ]
        yield (table.schema, table.name, "UPDATE" if old and new else "INSERT" if new else "DELETE", *texts)
