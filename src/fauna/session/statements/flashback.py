"""FLASHBACK: undoes committed changes, newest first, with a new commit that is sealed like any other.

    FLASHBACK TABLE t TO TIMESTAMP '…'        restores the table's rows as of that time
    FLASHBACK TRANSACTION 'name'              restores the rows that the transaction changed
    … DRY RUN [LIMIT n]                       returns the diff, the conflicts and a digest, and rolls back
    … EXPECT 'digest'                         fails with error 1020 unless the diff is still that of the dry run

Foreign key actions do not fire while rows are restored; afterwards every row must have its parent.  A transaction is undone
only if its rows still have the values that it left: otherwise error 1020 names the changed rows, and nothing is restored.

Limits (error 1235): a table whose definition has changed since, or whose rows have moved between shards, and a transaction
that contains DDL.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass, replace
from itertools import islice
from typing import TYPE_CHECKING, Any, Final, cast

from fauna.access.privileges import ANY_OF_ROWS, RequiredPrivilege
from fauna.catalog.foreign_keys import is_self_reference
from fauna.catalog.lineage import lineage
from fauna.catalog.placement import SINGLE_SHARD, placement_of
from fauna.catalog.schema import Table, is_reserved
from fauna.catalog.sqlite.encrypted_columns import key_columns
from fauna.catalog.sqlite.row_versions import ROW_END, Layout
from fauna.catalog.sqlite.row_versions import SCHEMA as VERSIONS
from fauna.chain.encoding import DELETE, INSERT, RESHARDING, UPDATE, Change, Header
from fauna.clock import shown
from fauna.ddl.sqlite.partitions import value_without_partition
from fauna.errors import SqlError, error, unsupported
from fauna.execute.engine import COMPILER
from fauna.parser import ast
from fauna.parser.privilege_words import DECRYPT
from fauna.result import Result
from fauna.session.audit import hooks
from fauna.session.ddl import cross_shard_keys
from fauna.session.ddl.ddl_context import ddl_context
from fauna.session.evaluation import evaluate
from fauna.session.privileges.check import must_hold
from fauna.session.privileges.row_visibility import must_read_past, must_see_all
from fauna.session.statements.flashback_preview import COLUMNS, LISTED, Difference, Preview, encoded
from fauna.session.system_time import named_time
from fauna.shard.chained import ChainedShard
from fauna.shard.shard import Params, Transaction
from fauna.sql.distribute.place import found_place, spread_keys, spread_of
from fauna.sqltypes import MustWait, Row, Stored
from fauna.txn.history import Past

if TYPE_CHECKING:
    from fauna.session.remote.flashback import ShardRows
    from fauna.session.state import State

_NAMED_MAX: Final = 10
_CHANGES_MAX: Final = 100_000
_SYSTEM_TABLES: Final = frozenset({"auto_increment"})  # counters are not restored


def table(session: State, statement: ast.FlashbackTable) -> Result:
    text = evaluate(session, _as_datetime(statement.moment))[1]
    if text is None:
        raise error("WRONG_SYSTEM_TIME", str(evaluate(session, statement.moment)[1]), "expected a date and time")
    time_us = named_time(session, str(text), session.zone())
    transaction = _begin(session, statement.mode)
    try:
        return _table(session, transaction, statement.table, time_us, statement.mode)
    except MustWait:
        transaction.retreat()
        raise
    except BaseException:
        session.transactions.rollback()
        raise


def _as_datetime(moment: ast.Expr) -> ast.Expr:
    return ast.Cast(moment, ast.TypeName("DATETIME", 6))


def _begin(session: State, mode: ast.FlashbackMode) -> Transaction:
    """Commit the open transaction, as DDL does, and return a new one that holds every shard's write lock."""
    if session.remote is not None:
        _past(session)
    session.transactions.must_be_ordinary()
    if session.transactions.explicit:
        if mode.dry_run:
            raise SqlError(1179, "25000", "FLASHBACK … DRY RUN cannot run in a transaction; commit or roll back first")
        ended = session.transactions.commit()
        if ended is not None:
            ended.wait()
    with _on_cluster(session, transaction_isolation="REPEATABLE-READ"):  # there, locks on rows and gaps replace the write lock
        transaction = session.transactions.for_writing()
    transaction.lock()
    for shard in range(len(session.storage.shards)):  # keeping a row that it has waited for would deadlock with another FLASHBACK
        transaction.writer(shard).release_rows()
    return transaction


def _past(session: State) -> Past:
    if session.instance.past is None or session.instance.chain is None or not session.instance.chain.is_kept:
        raise unsupported("FLASHBACK: this database has no chain")
    return session.instance.past


def _chained(session: State) -> Sequence[ChainedShard]:
    assert session.instance.chain is not None
    return session.instance.chain.shards()


def _previewed(mode: ast.FlashbackMode, differences: Iterable[Difference]) -> Preview | None:
    """Return the preview of a dry run. Otherwise check the digest, if one is expected."""
    if mode.dry_run:
        return Preview(differences, LISTED if mode.limit is None else min(mode.limit, _CHANGES_MAX))
    if mode.digest is not None and Preview(differences).digest != mode.digest:
        raise SqlError(1020, "HY000", "Record has changed since the dry run that gave this digest; repeat the dry run")
    return None


def _end(session: State, changes: int, preview: Preview | None) -> Result:
    """Commit, or for a dry run roll back: it has restored the rows only to check the constraints."""
    if preview is not None:
        session.transactions.rollback()
        return Result(COLUMNS, iter(preview.rows()), status=session.status, ready=True)
    if session.statement.note is not None:
        hooks.sealed(session)
    durable = session.transactions.end_statement()
    if session.transactions.explicit:  # with autocommit=0
        durable = session.transactions.commit()
    result = session.done(affected=changes)
    result.durable = durable
    return result


# ── FLASHBACK TABLE ──


def _table(session: State, transaction: Transaction, name: ast.TableName, time_us: int, mode: ast.FlashbackMode) -> Result:
    storage = session.storage
    schema = name.schema or session.database
    if schema is None:
        raise error("NO_DB")
    if (schema, name.name) in session.temporaries.by_name:
        raise error("VERS_NOT_VERSIONED", name.name)
    now = storage.catalog.relation(schema, name.name)
    if not isinstance(now, Table):
        raise error("NO_SUCH_TABLE", schema, name.name)
    if is_reserved(schema):
        raise error("DBACCESS_DENIED", *session.security.account, schema)
    must_see_all(session, [now], "FLASHBACK")
    past = _past(session)
    past.catch_up(time_us)
    catalog = past.catalog_at(time_us)
    then = catalog.relation(schema, name.name)
    if not isinstance(then, Table):
        raise error("WRONG_SYSTEM_TIME", shown(time_us), f"table {schema}.{name.name} did not exist at that time")
    _must_own_past(session, then, now)
    past.check_kept(then.id, time_us)
    if _form(session, then) != _form(session, now):
        raise unsupported(f"FLASHBACK TABLE to a time before the definition of {schema}.{name.name} was changed")
    if catalog.slots.owners != storage.catalog.slots.owners and spread_of(storage.catalog, now):
        raise unsupported(f"FLASHBACK TABLE to a time before rows of {schema}.{name.name} moved to other shards")
    layout = _layout(past.layouts(then.id), time_us)
    if session.remote is not None and layout is not None:
        return _table_on_cluster(session, transaction, now, layout, time_us, mode)
    if layout is not None and then.rowid_column != now.rowid_column:
        _must_have_been_unique(session, transaction, now, layout, time_us)
    preview = _previewed(mode, _differences(session, transaction, now, layout, time_us) if layout is not None else ())
    changes = 0
    for shard in range(len(storage.shards)):
        if layout is not None:
            changes += transaction.writer(shard).exchange(_back(now, layout, time_us), [now.physical])
    past.check_kept(then.id, time_us)  # again, now that the versions have been read
    _check(session, transaction, [now])
    if preview is None and changes:
        _advance_counters(session, transaction, [now])
    return _end(session, changes, preview)


def _must_have_been_unique(session: State, transaction: Transaction, table: Table, layout: Layout, time_us: int) -> None:
    """Raise error 1062 if two rows of that time have the same value in today's row id column, by which rows are matched."""
    versions = f"{VERSIONS}.{layout.table} WHERE row_start <= {time_us} AND row_end > {time_us}"
    sql = f"SELECT {_matching(table, layout, time_us)[0]} FROM {versions} GROUP BY 1 HAVING count(*) > 1 LIMIT 1"
    for shard in _distinct_shards(session, table):
        for (value,) in transaction.writer(shard).query(sql, (), (), inline=False).fetch(1):
            raise error("DUP_ENTRY", value, "PRIMARY")


def _advance_counters(session: State, transaction: Transaction, tables: Sequence[Table]) -> None:
    """Keep later rows from getting the ids of restored ones: TRUNCATE or a restart may have set the counters back."""
    numbers, shards = session.instance.numbers, session.storage.catalog.slots.shards
    for table in tables:
        if table.auto_column is not None:
            counter = numbers.auto_increments.state(table, transaction, shards)
            numbers.auto_increments.updated(table, transaction, shards)
            numbers.auto_increments.save(table, counter, transaction.writer(SINGLE_SHARD))
        if shards > 1 and table.rowid_column is None:
            numbers.row_ids.seen(table, max([_highest_row_id(transaction, shard, table) for shard in range(shards)]))


def _highest_row_id(transaction: Transaction, shard: int, table: Table) -> int:
    [(highest,)] = transaction.writer(shard).query(f"SELECT max(_rowid_) FROM {table.physical}", (), (), inline=False).fetch(1)
    return highest if isinstance(highest, int) else 0


def _must_own_past(session: State, then: Table, now: Table) -> None:
    """Refuse rows of another table that had the name, unless the session may see all of them in plain text."""
    last = must_read_past(session, then).table
    if last.id != now.id:
        must_see_all(session, [last], "FLASHBACK")
        must_hold(
            session, [RequiredPrivilege(DECRYPT, last.schema, last.name, (each.name,)) for each in last.columns if each.secret]
        )
        if lineage(then) != lineage(now) and any(column.is_encrypted for column in then.columns):
            raise unsupported(f"FLASHBACK TABLE of ENCRYPTED columns to an earlier table named {now.schema}.{now.name}")


def _form(session: State, table: Table) -> object:
    """Return a comparable description of the table's row format, and of what decides a row's id and shard."""
    columns = [
        (column.number, column.name, column.sql_type, column.declared, column.generated, column.nullable, column.secret)
        for column in table.columns
    ]
    bound = session.remote is not None or any(column.is_encrypted for column in table.columns)
    placement = placement_of(table)
    placed = (
        (placement.kind, [column.number for column in placement.columns]) if session.storage.catalog.slots.shards > 1 else None
    )
    return columns, [column.number for column in key_columns(table)] if bound else [], placed, table.rowid_column is None


def _layout(layouts: Sequence[Layout], time_us: int) -> Layout | None:
    return next((each for each in layouts if each.row_start <= time_us < each.row_end), None)


def _matching(table: Table, layout: Layout, time_us: int) -> tuple[str, str, str]:
    """Return the row id's column, and the conditions that version `v` is row `t` at that time and that it is unchanged."""
    key = table.rowid_column.physical if table.rowid_column is not None else "_rowid"
    valid = f"v.row_start <= {time_us} AND v.row_end > {time_us} AND v.{key} = t.{key}"
    return key, valid, " AND ".join([f"v.{column} IS t.{column} COLLATE BINARY" for column in layout.columns])


def _differences(session: State, transaction: Transaction, table: Table, layout: Layout, time_us: int) -> Iterator[Difference]:
    """Yield the rows that `_back` changes, in an order that depends only on the data."""
    versions, name, columns = f"{VERSIONS}.{layout.table}", table.physical, layout.columns
    key, valid, same = _matching(table, layout, time_us)
    now, then = (", ".join([f"{alias}.{column}" for column in columns]) for alias in "tv")
    queries = (
        f"SELECT {now}, {then} FROM {name} AS t LEFT JOIN {versions} AS v ON {valid} WHERE NOT ({same}) ORDER BY t.{key}",
        f"SELECT {now}, {then} FROM {versions} AS v LEFT JOIN {name} AS t ON t.{key} = v.{key} "
        f"WHERE v.row_start <= {time_us} AND v.row_end > {time_us} AND t.{key} IS NULL ORDER BY v.{key}",
    )
    at = columns.index(key)
    for shard in _distinct_shards(session, table):
        for sql in queries:
            with closing(transaction.writer(shard).query(sql, (), (), inline=False)) as rows:
                for row in rows:
                    halves = [half if half[at] is not None else None for half in (row[: len(columns)], row[len(columns) :])]
                    row_id = (halves[0] or halves[1] or row)[at]
                    assert isinstance(row_id, int)
                    current, restored = map(encoded, halves)
                    yield Difference(table, columns, row_id, current, restored, current)


def _distinct_shards(session: State, table: Table) -> range:
    """Return the shards that together hold each row of the table once."""
    return range(1 if placement_of(table).kind == "BROADCAST" else session.storage.catalog.slots.shards)


def _back(table: Table, layout: Layout, time_us: int) -> list[tuple[str, Params]]:
    """Return the SQL that deletes added or changed rows and then inserts the missing ones."""
    versions, name = f"{VERSIONS}.{layout.table}", table.physical
    key, valid, same = _matching(table, layout, time_us)
    written = [column for column in layout.columns if column not in _computed(table)]
    columns = ", ".join(written)
    given = ", ".join(f"v.{column}" for column in written)
    return [
        (f"DELETE FROM {name} AS t WHERE NOT EXISTS (SELECT 1 FROM {versions} AS v WHERE {valid} AND {same})", ()),
        (
            f"INSERT INTO {name} ({columns}) SELECT {given} FROM {versions} AS v WHERE v.row_start <= {time_us} "
            f"AND v.row_end > {time_us} AND NOT EXISTS (SELECT 1 FROM {name} AS t WHERE t.{key} = v.{key})",
            (),
        ),
    ]


def _computed(table: Table) -> set[str]:
    return {column.physical for column in table.columns if column.generated}


# ── FLASHBACK TRANSACTION ──


@dataclass(frozen=True, slots=True)
class _Undo:
    """A row to restore: its expected current value and its target value; None means that the row is absent."""

    table: Table
    shard: int
    key: int
    columns: tuple[str, ...]
    expected: tuple[Stored, ...] | None
    wanted: tuple[Stored, ...] | None
    remote: ShardRows | None = None


def transaction(session: State, statement: ast.FlashbackTransaction) -> Result:
    own = _begin(session, statement.mode)
    try:
        undone = _undone(session, statement.name)
        changed = list({undo.table.id: undo.table for undo in undone}.values())
        for table in changed:
            must_hold(session, [RequiredPrivilege(privilege, table.schema, table.name) for privilege in ANY_OF_ROWS])
        must_see_all(session, changed, "FLASHBACK")
        if session.instance.audit.rules.on:
            hooks.writes(session, changed)
        if session.remote is not None:
            undone = _by_key(session, own, undone)
        else:
            undone = _combined(_with_current_row_id(own, undo) for undo in undone)
            undone = list(_with_free_row_ids(session, own, undone))
        conflicts = [undo for undo in undone if _row(own, undo) != encoded(undo.expected)]
        if conflicts and not statement.mode.dry_run:
            raise error("ROWS_HAVE_CHANGED", statement.name, _named(session, conflicts))
        distinct = (undo for undo in reversed(undone) if undo.shard in _distinct_shards(session, undo.table))
        preview = _previewed(statement.mode, (_difference(own, undo) for undo in distinct))
        if conflicts:
            return _end(session, 0, preview)
        _exchange_on_cluster(session, undone)
        for shard in sorted({undo.shard for undo in undone if undo.remote is None}):
            here = [undo for undo in undone if undo.shard == shard]
            tables = {undo.table.physical for undo in here}
            own.writer(shard).exchange([*_removals(here), *_insertions(here)], tables)
        _check(session, own, changed)
        if preview is None and session.remote is None:
            _advance_counters(session, own, changed)
    except MustWait:
        own.retreat()
        raise
    except BaseException:
        session.transactions.rollback()
        raise
    return _end(session, len(undone), preview)


def _with_current_row_id(transaction: Transaction, undo: _Undo) -> _Undo:
    """Follow a row by its primary key, because REPLACE gives it another hidden row id."""
    names = [each.physical for each in key_columns(undo.table)]
    if undo.expected is None or not names or undo.table.rowid_column is not None:
        return undo
    if _row(transaction, undo) != encoded(undo.expected):
        sql = f"SELECT _rowid_ FROM {undo.table.physical} WHERE {' AND '.join([f'{name} = ?' for name in names])}"
        key = tuple([undo.expected[undo.columns.index(name)] for name in names])
        for (row_id,) in transaction.writer(undo.shard).query(sql, key, (), inline=False).fetch(1):
            return _renumbered(undo, cast(int, row_id))
    return undo


def _combined(undone: Iterable[_Undo]) -> list[_Undo]:
    """Combine a removal with an insertion of the same row id that resharding has brought to the same shard."""
    places: dict[tuple[int, int, int], list[_Undo]] = {}
    for undo in undone:
        places.setdefault((undo.table.id, undo.shard, undo.key), []).append(undo)
    found: list[_Undo] = []
    for here in places.values():
        expected, wanted = [each.expected for each in here if each.expected], [each.wanted for each in here if each.wanted]
        found += [replace(here[0], expected=expected[0], wanted=wanted[0])] if len(expected) == len(wanted) == 1 else here
    return found


def _renumbered(undo: _Undo, row_id: int) -> _Undo:
    at = undo.columns.index("_rowid")
    expected, wanted = (row and (*row[:at], row_id, *row[at + 1 :]) for row in (undo.expected, undo.wanted))
    return replace(undo, key=row_id, expected=expected, wanted=wanted)


def _with_free_row_ids(session: State, transaction: Transaction, undone: Sequence[_Undo]) -> Iterator[_Undo]:
    """Give a deleted row a new hidden row id if a row with another primary key has taken its own.

    Any other row with that id is a conflict, on whichever shard it is.  Several shards reuse an id only after a restart."""
    removed = {(undo.table.id, undo.key) for undo in undone if undo.expected is not None}
    greatest: dict[int, int] = {}
    renumbered: dict[tuple[int, int], int] = {}  # the copies of a BROADCAST table's row get the same id
    for undo in undone:
        table, wanted = undo.table, undo.wanted
        is_reinserted = table.rowid_column is None and (table.id, undo.key) not in removed
        holder = _holder(session, transaction, undo) if is_reinserted else None
        if holder is None or wanted is None:
            yield undo
        elif holder[1] == [wanted[undo.columns.index(each.physical)] for each in key_columns(table)]:
            yield replace(undo, shard=holder[0])
        else:
            if table.id not in greatest:
                stored = [_highest_row_id(transaction, shard, table) for shard in _distinct_shards(session, table)]
                greatest[table.id] = max(*stored, *[each.key for each in undone if each.table is table])
            if (table.id, undo.key) not in renumbered:
                renumbered[table.id, undo.key] = greatest[table.id] = greatest[table.id] + 1
            yield from _at_home(session, _renumbered(undo, renumbered[table.id, undo.key]))


def _holder(session: State, transaction: Transaction, undo: _Undo) -> tuple[int, list[Stored]] | None:
    """Return the shard and the primary key of the row that has the undo's row id."""
    table = undo.table
    names = ", ".join(["_rowid_", *[each.physical for each in key_columns(table)]])
    is_spread = spread_of(session.storage.catalog, table) == "HASH"
    for shard in _distinct_shards(session, table) if is_spread else (undo.shard,):
        sql = f"SELECT {names} FROM {table.physical} WHERE _rowid_ = ?1"
        for row in transaction.writer(shard).query(sql, (undo.key,), (), inline=False).fetch(1):
            return shard, list(row[1:])
    return None


def _difference(transaction: Transaction, undo: _Undo) -> Difference:
    return Difference(undo.table, undo.columns, undo.key, _row(transaction, undo), encoded(undo.wanted), encoded(undo.expected))


def _undone(session: State, name: str) -> list[_Undo]:
    """Return the rows to restore, newest change first."""
    past = _past(session)
    past.catch_up(past.now_us())  # learn the current layouts
    undone: list[_Undo] = []
    for header in _blocks(_chained(session), name):
        if session.remote is not None and header.user == RESHARDING:
            raise unsupported(f"FLASHBACK TRANSACTION '{name}', which moved rows between shards")
        layouts: dict[int, Sequence[Layout]] = {}
        for change, time_us in _chained(session)[header.shard].chain.changes_of(header.height):
            undo = _undo(session, header.shard, change, time_us, name, layouts)
            if undo is not None:
                undone += _copies(session, undo) if placement_of(undo.table).kind == "BROADCAST" else _at_home(session, undo)
            if len(undone) > _CHANGES_MAX:
                raise unsupported(f"FLASHBACK TRANSACTION of more than {_CHANGES_MAX} changes")
    return undone[::-1]


def _blocks(shards: Sequence[ChainedShard], name: str) -> list[Header]:
    """Return all blocks of one transaction: the latest with this gtrid, which XA clients reuse, or the one with this block."""
    named = [header for shard in shards for height in shard.chain.blocks_of(name) if (header := shard.chain.header(height))]
    if not named:
        raise error("NO_SUCH_TRANSACTION", name)
    latest = max(named, key=lambda header: header.time_us)
    if latest.gtrid in (name, "") or not latest.shards:
        return [header for header in named if header.shard in latest.shards or header.time_us == latest.time_us]
    whole = _blocks(shards, latest.gtrid)
    if latest not in whole:
        raise unsupported(f"FLASHBACK TRANSACTION '{name}', which spans shards and whose XA id has been used again")
    return whole


def _undo(
    session: State, shard: int, change: Change, time_us: int, name: str, known: dict[int, Sequence[Layout]]
) -> _Undo | None:
    if change.table in _SYSTEM_TABLES:
        return None
    catalog = session.storage.catalog
    table = catalog.table_by_id(int(change.table[1:])) if change.table[:1] == "t" and change.table[1:].isdigit() else None
    if change.kind not in (INSERT, UPDATE, DELETE):
        raise unsupported(f"FLASHBACK TRANSACTION '{name}', which changed definitions or has been pruned")
    if change.table[:1] == "s" and change.table[1:].isdigit():
        return None  # sequences are not restored
    if table is not None and is_reserved(table.schema):
        return None  # audit records stay
    if table is not None and table.id not in known:
        known[table.id] = _chained(session)[shard if session.remote is not None else 0].past.versions.layouts(table.physical)
        if session.remote is not None:  # a block in or next to a gap may hold copied rows, or lack changes
            for instant_us in (time_us - 1, time_us):
                _past(session).check_kept(table.id, instant_us)
    layouts = known[table.id] if table is not None else ()
    if table is None or not layouts or layouts[-1].row_start > time_us:
        raise unsupported(f"FLASHBACK TRANSACTION '{name}': a table that it changed has been altered or truncated since")
    return _Undo(table, shard, change.key, layouts[-1].columns, change.row_after, change.row_before)


def _copies(session: State, undo: _Undo) -> list[_Undo]:
    """Return the undo of a BROADCAST row for each of today's shards, from the first shard's change."""
    shards = range(session.storage.catalog.slots.shards if undo.shard == SINGLE_SHARD else 0)
    return [undo] if session.remote is not None else [replace(undo, shard=shard) for shard in shards]


def _at_home(session: State, undo: _Undo) -> list[_Undo]:
    """Move an undo to its row's shard of today.  It is split if resharding has separated the old and the new shard key."""
    if spread_of(session.storage.catalog, undo.table) != "HASH":
        return [undo]
    homes = [_home(session, undo.table, undo.columns, row, undo.key) for row in (undo.expected, undo.wanted) if row is not None]
    if homes[0] == homes[-1]:
        return [replace(undo, shard=homes[0])]
    return [replace(undo, shard=homes[0], wanted=None), replace(undo, shard=homes[1], expected=None)]


def _home(session: State, table: Table, columns: Sequence[str], row: Sequence[Stored], key: int) -> int:
    place = found_place(session.storage.catalog, table, 0)
    assert place is not None
    names = [column.physical for column in placement_of(table).columns]
    return place.shard_of([row[columns.index(each)] for each in names] or [key])


def _row(transaction: Transaction, undo: _Undo) -> bytes:
    """Return the encoded current row, or b'' if it does not exist."""
    if undo.remote is not None:
        return encoded(undo.remote.current(undo.expected or undo.wanted or ()))
    columns = ", ".join(undo.columns)
    sql = f"SELECT {columns} FROM {undo.table.physical} WHERE _rowid_ = ?1"
    rows = transaction.writer(undo.shard).query(sql, (undo.key,), (), inline=False).fetch(1)
    return encoded(rows[0]) if rows else b""


def _removals(undone: Sequence[_Undo]) -> Iterator[tuple[str, Params]]:
    for undo in undone:
        if undo.expected is not None:
            yield f"DELETE FROM {undo.table.physical} WHERE _rowid_ = ?1", (undo.key,)


def _insertions(undone: Sequence[_Undo]) -> Iterator[tuple[str, Params]]:
    for undo in undone:
        if undo.wanted is None:
            continue
        computed = _computed(undo.table)
        given = [(name, value) for name, value in zip(undo.columns, undo.wanted, strict=True) if name not in computed]
        names, marks = ", ".join(name for name, _ in given), ", ".join("?" * len(given))
        yield f"INSERT INTO {undo.table.physical} ({names}) VALUES ({marks})", tuple(value for _, value in given)


def _named(session: State, conflicts: Sequence[_Undo]) -> str:
    shown = []
    for undo in conflicts[:_NAMED_MAX]:
        row = undo.expected if undo.expected is not None else undo.wanted
        assert row is not None
        key = undo.table.primary_key
        names = [part.column for part in key.parts] if key is not None else []
        values = [row[undo.columns.index(undo.table.by_name[name.lower()].physical)] for name in names]
        what = ", ".join(f"{name}={value!r}" for name, value in zip(names, values, strict=True)) or f"row {undo.key}"
        shown.append(f"{undo.table.schema}.{undo.table.name}({what})")
    more = f" and {len(conflicts) - _NAMED_MAX} more" if len(conflicts) > _NAMED_MAX else ""
    return ", ".join(shown) + more


# ── on a cluster ──


@contextmanager
def _on_cluster(session: State, **settings: object) -> Iterator[None]:
    """Override session variables that the row store reads."""
    values = session.variables.values
    before = {name: values[name] for name in settings}
    values.update(settings if session.remote is not None else {})
    try:
        yield
    finally:
        values.update(before)


def _table_on_cluster(
    session: State, transaction: Transaction, table: Table, layout: Layout, time_us: int, mode: ast.FlashbackMode
) -> Result:
    from fauna.session.remote.flashback import ShardRows  # a standalone server never needs that module

    undone: list[_Undo] = []
    at = layout.columns.index(_matching(table, layout, time_us)[0])
    for shard in range(1 if placement_of(table).kind == "SINGLE" else session.storage.catalog.slots.shards):
        rows = ShardRows(transaction, shard, table, layout.columns)
        versions: Any = _chained(session)[shard if shard in _distinct_shards(session, table) else 0].past.versions
        then = versions.scan(layout.table, layout.columns, [(ROW_END, ">", time_us)], time_us)
        for now, was in islice(rows.differences(row[:-3] for row in then), _CHANGES_MAX + 1):
            undone.append(_Undo(table, shard, cast(Any, now or was)[at], layout.columns, now, was, rows))
        if len(undone) > _CHANGES_MAX:
            raise unsupported(f"FLASHBACK TABLE of more than {_CHANGES_MAX} changed rows on a cluster")
    distinct = [undo for undo in undone if undo.shard in _distinct_shards(session, table)]
    forms = ((undo.key, encoded(undo.expected), encoded(undo.wanted)) for undo in distinct)
    preview = _previewed(mode, (Difference(table, layout.columns, key, now, was, now) for key, now, was in forms))
    _exchange_on_cluster(session, undone)
    _check(session, transaction, [table])
    return _end(session, sum([(undo.expected is not None) + (undo.wanted is not None) for undo in undone]), preview)


def _by_key(session: State, transaction: Transaction, undone: Sequence[_Undo]) -> list[_Undo]:
    """Combine the changes of each key, on every shard that has the row now."""
    from fauna.session.remote.flashback import ShardRows

    tables: dict[tuple[int, int], tuple[ShardRows, tuple[str, ...]]] = {}
    found: dict[tuple[int, int, Row], _Undo] = {}
    for undo in undone:
        is_copied = placement_of(undo.table).kind == "BROADCAST"
        for shard in range(session.storage.catalog.slots.shards) if is_copied else (undo.shard,):
            if (place := (shard, undo.table.id)) not in tables:
                tables[place] = ShardRows(transaction, shard, undo.table, undo.columns), undo.columns
            rows, columns = tables[place]
            for is_wanted, logged in enumerate((undo.expected, undo.wanted)):
                if logged is not None:
                    row = rows.comparable(tuple([logged[undo.columns.index(name)] for name in columns]))
                    key = *place, rows.key(row)
                    known = found.get(key) or _Undo(undo.table, shard, undo.key, columns, None, None, rows)
                    found[key] = replace(known, wanted=row) if is_wanted else replace(known, expected=row)
    return list(found.values())


def _exchange_on_cluster(session: State, undone: Sequence[_Undo]) -> None:
    with _on_cluster(session, foreign_key_checks=False):
        for rows in dict.fromkeys([undo.remote for undo in undone if undo.remote is not None]):
            here = [undo for undo in undone if undo.remote is rows]
            rows.exchange([each.expected for each in here if each.expected], [each.wanted for each in here if each.wanted])


# ── constraint checks ──


def _check(session: State, transaction: Transaction, tables: Sequence[Table]) -> None:
    """Raise error 1452 if a row has no parent, 1526 if it has no partition, or 1062 if two shards share a unique value."""
    catalog = session.storage.catalog
    keys = {}
    for each in tables:
        if session.remote is None:  # MariaDB checks partitions itself
            _check_partitions(session, transaction, each)
        for key in each.foreign_keys:
            keys[each.id, key.number] = (each, key)
        for child, key in catalog.children_of(each):
            keys[child.id, key.number] = (child, key)
        for spread in spread_keys(COMPILER, catalog, each):
            cross_shard_keys.find_duplicate(session, transaction, catalog, each, spread)
    for child, key in keys.values():
        parent = child if is_self_reference(child, key) else catalog.referenced_by(key)
        if isinstance(parent, Table):
            cross_shard_keys.find_orphan(session, transaction, child, key, parent)


def _check_partitions(session: State, transaction: Transaction, table: Table) -> None:
    sql = value_without_partition(table, ddl_context(session))
    for shard in _distinct_shards(session, table) if sql else ():
        for (value,) in transaction.writer(shard).query(sql, (), (), inline=False).fetch(1):
            raise error("NO_PARTITION_FOR_GIVEN_VALUE", value)
