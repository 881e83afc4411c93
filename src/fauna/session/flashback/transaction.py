"""FLASHBACK TRANSACTION: the changes in a transaction's blocks are reversed."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Final, cast

from fauna.access.privileges import ANY_OF_ROWS, RequiredPrivilege
from fauna.catalog.placement import SINGLE_SHARD, placement_of
from fauna.catalog.schema import Table
from fauna.catalog.sqlite.dropped_columns import filler_names
from fauna.catalog.sqlite.encrypted_columns import key_columns
from fauna.catalog.sqlite.row_versions import Layout
from fauna.chain.encoding import DELETE, INSERT, RESHARDING, UPDATE, Change, Header
from fauna.errors import error, unsupported
from fauna.parser import ast
from fauna.result import Result
from fauna.session.audit import hooks
from fauna.session.flashback import in_bulk
from fauna.session.flashback.commits import Commit, commit_named
from fauna.session.flashback.constraints import check_constraints
from fauna.session.flashback.preview import Difference, Preview, encoded
from fauna.session.flashback.repeated import must_not_be_undone
from fauna.session.flashback.steps import (
    CHANGES_MAX,
    COUNTERS,
    Undo,
    advance_counters,
    chained_shards,
    distinct_shards,
    end_open_transaction,
    exchange_on_cluster,
    finish,
    generated_columns,
    highest_row_id,
    history_of,
    is_restored,
    lock_tables,
    own_transaction,
    previewed,
    table_named,
)
from fauna.session.privileges.check import hide_values, must_hold
from fauna.session.privileges.row_visibility import must_see_all
from fauna.shard.shard import Params, Transaction
from fauna.sql.bind.secrets.messages import checks_plaintext
from fauna.sql.distribute.place import found_place, spread_of
from fauna.sqltypes import Row, Stored

if TYPE_CHECKING:
    from fauna.session.flashback.shard_rows import ShardRows
    from fauna.session.state import State

_NAMED_MAX: Final = 10


def transaction(session: State, statement: ast.FlashbackTransaction) -> Result:
    end_open_transaction(session, statement.mode)
    commit = commit_named(session, statement.name)
    if commit.changed_definitions:  # no lock is held here, and no transaction is open
        raise unsupported(f"FLASHBACK TRANSACTION '{statement.name}', which changed definitions (DDL)")
    return _undo_rows(session, statement, commit)


def _undo_rows(session: State, statement: ast.FlashbackTransaction, commit: Commit) -> Result:
    with own_transaction(session, statement.mode) as own:
        past, headers = history_of(session), commit.headers
        past.catch_up(past.now_us())  # learn the current layouts
        is_previewed = statement.mode.dry_run or statement.mode.digest is not None
        parts = None if is_previewed else in_bulk.parts_of(session, headers)
        count, preview = None, None
        if parts is not None:
            changed = _admitted(session, own, [part.table for part in parts])
            count = in_bulk.undo(session, own, parts)
        if count is None:
            undone = _undone(session, statement.name, headers)
            if parts is None:
                changed = _admitted(session, own, [undo.table for undo in undone])
            count, preview = _row_by_row(session, own, statement, headers, undone)
        if count is None:
            return finish(session, 0, preview)
        check_constraints(session, own, changed)
        if preview is None and session.remote is None:
            advance_counters(session, own, changed)
    result = finish(session, count, preview)
    if preview is None:
        past.undone.put(max([header.time_us for header in headers]), True)
    return result


def _admitted(session: State, own: Transaction, tables: Iterable[Table]) -> list[Table]:
    """Check the session's privileges on the tables, lock them, and return each once."""
    changed = list({table.id: table for table in tables}.values())
    for table in changed:
        must_hold(session, [RequiredPrivilege(privilege, table.schema, table.name) for privilege in ANY_OF_ROWS])
    must_see_all(session, changed, "FLASHBACK")
    if any(map(checks_plaintext, changed)):
        hide_values(session)
    if session.instance.audit.rules.on:
        hooks.writes(session, changed)
    lock_tables(session, own, changed)
    return changed


def _row_by_row(
    session: State, own: Transaction, statement: ast.FlashbackTransaction, headers: Sequence[Header], recorded: list[Undo]
) -> tuple[int | None, Preview | None]:
    """Restore the rows, and return their number and the preview.  The number is None if a dry run has found conflicts."""
    if session.remote is not None:
        undone = _by_key(session, own, recorded)
    else:
        undone = _combined(_with_current_row_id(own, undo) for undo in recorded)
        undone = list(_with_free_row_ids(session, own, undone))
    # One copy of a BROADCAST row stands for all, which have different ciphertexts.
    distinct = [undo for undo in undone if undo.shard in distinct_shards(session, undo.table)]
    conflicts = [undo for undo in distinct if _row(own, undo) != encoded(undo.expected)]
    if conflicts and not statement.mode.dry_run:
        raise error("ROWS_HAVE_CHANGED", statement.name, _named(session, conflicts))
    if not conflicts:
        must_not_be_undone(session, statement.name, max([header.time_us for header in headers]), recorded)
    preview = previewed(statement.mode, _differences(session, own, distinct[::-1]))
    if conflicts:
        return None, preview
    for rows in dict.fromkeys([undo.remote for undo in undone if undo.remote is not None]):
        exchange_on_cluster(session, rows, [(undo.expected, undo.wanted) for undo in undone if undo.remote is rows])
    for shard in sorted({undo.shard for undo in undone if undo.remote is None}):
        here = [undo for undo in undone if undo.shard == shard]
        tables = {undo.table.physical for undo in here}
        own.writer(shard).exchange([*_removals(here), *_insertions(here)], tables)
    return len(undone), preview


def _with_current_row_id(transaction: Transaction, undo: Undo) -> Undo:
    """Follow a row by its primary key, because REPLACE gives it another hidden row id."""
    if undo.expected is None or undo.table.rowid_column is not None or _row(transaction, undo) == encoded(undo.expected):
        return undo
    row_id = _row_id_of_key(transaction, undo, undo.expected)
    return undo if row_id is None else _renumbered(undo, row_id)


def _row_id_of_key(transaction: Transaction, undo: Undo, row: Row) -> int | None:
    """Return the row id of the stored row that has this row's primary key."""
    names = [each.physical for each in key_columns(undo.table)]
    sql = f"SELECT _rowid_ FROM {undo.table.physical} WHERE {' AND '.join([f'{name} = ?' for name in names])}"
    key = tuple([row[undo.columns.index(name)] for name in names])
    found = transaction.writer(undo.shard).lookup(sql, key).fetch(1) if names else ()
    return cast(int, found[0][0]) if found else None


def _combined(undone: Iterable[Undo]) -> list[Undo]:
    """Combine a removal with an insertion of the same row id that resharding has brought to the same shard."""
    places: dict[tuple[int, int, int], list[Undo]] = {}
    for undo in undone:
        places.setdefault((undo.table.id, undo.shard, undo.key), []).append(undo)
    found: list[Undo] = []
    for here in places.values():
        expected, wanted = [each.expected for each in here if each.expected], [each.wanted for each in here if each.wanted]
        found += [replace(here[0], expected=expected[0], wanted=wanted[0])] if len(expected) == len(wanted) == 1 else here
    return found


def _renumbered(undo: Undo, row_id: int) -> Undo:
    at = undo.columns.index("_rowid")
    expected, wanted = (row and (*row[:at], row_id, *row[at + 1 :]) for row in (undo.expected, undo.wanted))
    return replace(undo, key=row_id, expected=expected, wanted=wanted)


def _with_free_row_ids(session: State, transaction: Transaction, undone: Sequence[Undo]) -> Iterator[Undo]:
    """Give a deleted row a new hidden row id if a row with another primary key has taken its own.

    A later row with its primary key is a conflict, and so is any other row with that id, on whichever shard it is.
    Several shards reuse an id only after a restart."""
    removed = {(undo.table.id, undo.key) for undo in undone if undo.expected is not None}
    greatest: dict[int, int] = {}
    renumbered: dict[tuple[int, int], int] = {}  # the copies of a BROADCAST table's row get the same id
    for undo in undone:
        table, wanted = undo.table, undo.wanted
        is_reinserted = table.rowid_column is None and (table.id, undo.key) not in removed
        holder = _holder(session, transaction, undo) if is_reinserted else None
        successor = _row_id_of_key(transaction, undo, wanted) if is_reinserted and wanted else None
        if successor is not None and (table.id, successor) not in removed:
            yield _renumbered(undo, successor)
        elif holder is None or wanted is None:
            yield undo
        elif holder[1] == [wanted[undo.columns.index(each.physical)] for each in key_columns(table)]:
            yield replace(undo, shard=holder[0])
        else:
            if table.id not in greatest:
                stored = [highest_row_id(transaction, shard, table) for shard in distinct_shards(session, table)]
                greatest[table.id] = max(*stored, *[each.key for each in undone if each.table is table])
            if (table.id, undo.key) not in renumbered:
                renumbered[table.id, undo.key] = greatest[table.id] = greatest[table.id] + 1
            yield from _at_home(session, _renumbered(undo, renumbered[table.id, undo.key]))


def _holder(session: State, transaction: Transaction, undo: Undo) -> tuple[int, list[Stored]] | None:
    """Return the shard and the primary key of the row that has the undo's row id."""
    table = undo.table
    names = ", ".join(["_rowid_", *[each.physical for each in key_columns(table)]])
    is_spread = spread_of(session.storage.catalog, table) == "HASH"
    for shard in distinct_shards(session, table) if is_spread else (undo.shard,):
        sql = f"SELECT {names} FROM {table.physical} WHERE _rowid_ = ?1"
        for row in transaction.writer(shard).lookup(sql, (undo.key,)).fetch(1):
            return shard, list(row[1:])
    return None


def _differences(session: State, transaction: Transaction, undone: Sequence[Undo]) -> Iterator[Difference]:
    """Yield one difference for each row. A row that has moved to another shard has an undo on both."""
    halves: dict[object, list[Undo]] = {}
    for undo in undone:
        key = [undo.columns.index(each.physical) for each in key_columns(undo.table)]
        row = undo.expected or undo.wanted or ()
        halves.setdefault((undo.table.id, *[row[at] for at in key]) if key else id(undo), []).append(undo)
    for undos in halves.values():
        found = [_difference(session, transaction, undo) for undo in undos]
        removed, inserted = [each for each in found if not each.restored], [each for each in found if not each.expected]
        if len(found) == 2 and removed and inserted and undos[0].shard != undos[1].shard:
            yield removed[0]._replace(current=removed[0].current or inserted[0].current, restored=inserted[0].restored)
        else:
            yield from found


def _difference(session: State, transaction: Transaction, undo: Undo) -> Difference:
    current = _row(transaction, undo)
    if not current and undo.remote is not None and undo.expected is not None:
        current = encoded(_displaced(session, transaction, undo, undo.expected))
    return Difference(undo.table, undo.columns, undo.key, current, encoded(undo.wanted), encoded(undo.expected))


def _displaced(session: State, transaction: Transaction, undo: Undo, row: Row) -> Row | None:
    """Find a cluster's row that has since moved to another shard, or whose key is now spelled differently."""
    from fauna.session.flashback.shard_rows import ShardRows

    shards = distinct_shards(session, undo.table)
    found = (ShardRows(transaction, shard, undo.table, undo.columns).with_equal_key(row) for shard in shards)
    return next(filter(None, found), None)


def _undone(session: State, name: str, headers: Sequence[Header]) -> list[Undo]:
    """Return the rows to restore, newest change first."""
    past = history_of(session)
    undone: list[Undo] = []
    for header in headers:
        if session.remote is not None and header.user == RESHARDING:
            raise unsupported(f"FLASHBACK TRANSACTION '{name}', which moved rows between shards")
        layouts: dict[int, Sequence[Layout]] = {}
        for change, time_us in chained_shards(session)[header.shard].chain.changes_of(header.height):
            undo = _undo(session, header.shard, change, time_us, name, layouts)
            if undo is not None:
                undone += _copies(session, undo) if placement_of(undo.table).kind == "BROADCAST" else _at_home(session, undo)
            if len(undone) > CHANGES_MAX:
                raise unsupported(
                    f"FLASHBACK TRANSACTION of more than {CHANGES_MAX} changes; copy the old values from FOR SYSTEM_TIME AS OF"
                )
        past.must_be_complete(header.shard, header.time_us)
    for shard in sorted({*headers[0].shards} - {header.shard for header in headers}):  # its part has no block
        past.must_be_complete(shard, headers[0].time_us)
    return undone[::-1]


def _undo(session: State, shard: int, change: Change, time_us: int, name: str, known: dict[int, Sequence[Layout]]) -> Undo | None:
    if change.table == COUNTERS:
        return None
    table = table_named(session, change.table)
    if change.kind not in (INSERT, UPDATE, DELETE):
        raise unsupported(f"FLASHBACK TRANSACTION '{name}', which changed definitions (DDL) or has been pruned from the history")
    if not is_restored(change.table, table):
        return None
    if table is not None and table.id not in known:
        known[table.id] = chained_shards(session)[shard if session.remote is not None else 0].past.versions.layouts(
            table.physical
        )
        if session.remote is not None:  # a block in or next to a gap may hold copied rows, or lack changes
            for instant_us in (time_us - 1, time_us):
                history_of(session).check_kept(table.id, instant_us)
    layouts = known[table.id] if table is not None else ()
    if table is None or not layouts or layouts[-1].row_start > time_us:
        raise unsupported(f"FLASHBACK TRANSACTION '{name}': a table that it changed has been altered or truncated since")
    undo = Undo(table, shard, change.key, layouts[-1].columns, change.row_after, change.row_before)
    return _without_dropped_columns(undo) if table.dropped_columns else undo


def _without_dropped_columns(undo: Undo) -> Undo | None:
    """Leave out the dropped columns, which must not cause a conflict.  Return None if nothing else has changed."""
    dropped = filler_names(undo.table)
    kept = [at for at, name in enumerate(undo.columns) if name not in dropped]
    expected, wanted = (row and tuple([row[at] for at in kept]) for row in (undo.expected, undo.wanted))
    if encoded(expected) == encoded(wanted):
        return None
    return replace(undo, columns=tuple([undo.columns[at] for at in kept]), expected=expected, wanted=wanted)


def _copies(session: State, undo: Undo) -> list[Undo]:
    """Return the undo of a BROADCAST row for each of today's shards, from the first shard's change."""
    shards = range(session.storage.catalog.slots.shards if undo.shard == SINGLE_SHARD else 0)
    return [undo] if session.remote is not None else [replace(undo, shard=shard) for shard in shards]


def _at_home(session: State, undo: Undo) -> list[Undo]:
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


def _row(transaction: Transaction, undo: Undo) -> bytes:
    """Return the encoded current row, or b'' if it does not exist."""
    if undo.remote is not None:
        return encoded(undo.remote.current(undo.expected or undo.wanted or ()))
    columns = ", ".join(undo.columns)
    sql = f"SELECT {columns} FROM {undo.table.physical} WHERE _rowid_ = ?1"
    rows = transaction.writer(undo.shard).lookup(sql, (undo.key,)).fetch(1)
    return encoded(rows[0]) if rows else b""


def _removals(undone: Sequence[Undo]) -> Iterator[tuple[str, Params]]:
    for undo in undone:
        if undo.expected is not None:
            yield f"DELETE FROM {undo.table.physical} WHERE _rowid_ = ?1", (undo.key,)


def _insertions(undone: Sequence[Undo]) -> Iterator[tuple[str, Params]]:
    for undo in undone:
        if undo.wanted is None:
            continue
        computed = generated_columns(undo.table)
        given = [(name, value) for name, value in zip(undo.columns, undo.wanted, strict=True) if name not in computed]
        given += [(column.physical, column.filler) for column in undo.table.dropped_columns]
        names, marks = ", ".join(name for name, _ in given), ", ".join("?" * len(given))
        yield f"INSERT INTO {undo.table.physical} ({names}) VALUES ({marks})", tuple(value for _, value in given)


def _named(session: State, conflicts: Sequence[Undo]) -> str:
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


def _by_key(session: State, transaction: Transaction, undone: Sequence[Undo]) -> list[Undo]:
    """Combine the changes of each key, on every shard that has the row now."""
    from fauna.session.flashback.shard_rows import ShardRows

    tables: dict[tuple[int, int], tuple[ShardRows, tuple[str, ...]]] = {}
    found: dict[tuple[int, int, Row], Undo] = {}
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
                    known = found.get(key) or Undo(undo.table, shard, undo.key, columns, None, None, rows)
                    found[key] = replace(known, wanted=row) if is_wanted else replace(known, expected=row)
    kept = {(undo.table.id, key) for (_, _, key), undo in found.items() if undo.expected is not None}
    return [
        undo if (undo.table.id, key) in kept else _at_successor(session, transaction, undo) for (_, _, key), undo in found.items()
    ]


def _at_successor(session: State, transaction: Transaction, undo: Undo) -> Undo:
    """Move the undo of a deletion to the shard on which a later row has the same primary key, so that it is a conflict."""
    from fauna.session.flashback.shard_rows import ShardRows

    table, placement = undo.table, placement_of(undo.table)
    in_key = {column.number for column in key_columns(table)}
    if placement.kind != "HASH" or undo.wanted is None or not in_key or in_key >= {each.number for each in placement.columns}:
        return undo
    for shard in distinct_shards(session, table):
        if shard != undo.shard and (rows := ShardRows(transaction, shard, table, undo.columns)).current(undo.wanted) is not None:
            return replace(undo, shard=shard, remote=rows)
    return undo
