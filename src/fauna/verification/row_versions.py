"""Comparison of a shard's row versions with its chain."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any

import apsw

from fauna.catalog.sqlite.row_versions import CURRENT
from fauna.errors import FaunaError
from fauna.shard.sqlite.chain.blocks import BlockReader
from fauna.shard.sqlite.history.layouts import subject_of
from fauna.shard.sqlite.history.reading import changes_of
from fauna.verification import schema_objects
from fauna.verification.findings import Stopped
from fauna.verification.locate import RowLocator
from fauna.verification.names import keys_of
from fauna.verification.rows import report_row
from fauna.verification.scope import Scope
from fauna.verification.shard_findings import NOTHING, ShardResults
from fauna.verification.sums import P, TableSums
from fauna.verification.work import rows_as_stored, version_tables


def check_row_versions(scope: Scope, shard: ShardResults) -> None:
    number = shard.number
    for opened in shard.seen:
        assert opened.versions is not None
        height, found, time_us = opened.versions
        state = shard.chain.states.get(height)
        if height < 0 or state is None:
            what = f"the row versions cover {height} blocks, but the chain ends at block {shard.height}"
            scope.find(
                number, f"{what}: the end of the chain is missing (possibly lost in a power failure)", block=shard.height + 1
            )
            return
        if height and (state.hash, state.time_us) != (found, time_us):
            what = "the row versions were built from a different block with this height"
            scope.find(number, what, block=height)
    _check_schema(scope, shard)
    differ: list[str] = []
    for table, answer in shard.versions.items():
        if isinstance(answer, str):
            scope.find(number, f"the row versions cannot be read: {answer}", table=scope.names.table(table))
            continue
        height, total, count, wrong = answer
        shard.report.versions += count
        if height not in shard.chain.states:
            what = f"the row versions cover {height} blocks, but the chain ends at block {shard.height}"
            scope.find(number, what, table=scope.names.table(table))
            continue
        sums = shard.chain.states[height].tables.get(table, NOTHING)
        if wrong:
            scope.find(number, f"{wrong} row versions end before they begin, or have no time", table=scope.names.table(table))
        if not sums.pruned_all and sums.versions != total:
            differ.append(table)
    for height in sorted({shard.seen[0].built.get(table, 0) for table in differ}):
        _report_versions(scope, shard, [table for table in differ if shard.seen[0].built.get(table, 0) == height], height)
    check_pruned(scope, shard)


def _check_schema(scope: Scope, shard: ShardResults) -> None:
    answer = shard.versions_objects
    if answer is None or isinstance(answer, str):
        scope.find(shard.number, f"the definitions of the row versions cannot be read: {answer}")
        return
    for what in _schema_differences(scope, shard, answer):
        scope.find(shard.number, f"row versions: {what}")


def _schema_differences(scope: Scope, shard: ShardResults, answer: Any) -> list[str]:
    height, built, objects, statements, _ = answer
    if objects is None:
        return []
    known = [(name, at, time_us, text) for at, time_us, text in shard.chain.schema if at <= height and (name := subject_of(text))]
    try:
        possible = schema_objects.version_objects(known, built, scope.setup.configure)
    except Stopped:
        raise
    except Exception as problem:  # noqa: BLE001 (a definition that the chain has is not one any more)
        return [f"a DDL statement in the chain cannot be replayed: {problem}"]
    # A version table is created with its first row, and its absence otherwise shows in the sums.
    names = {each[:2] for each in objects}
    wanted = schema_objects.own_objects() | {each for each in possible if each[:2] in names}
    problems = [what for _, what in schema_objects.differences(wanted, schema_objects.kept(objects))]
    return [*problems, *(["fauna_schema does not match the chain"] if statements != known else [])]


def check_pruned(scope: Scope, shard: ShardResults) -> None:
    """Check tables with pruned changes: their later row versions against the chain, and their rows against the versions."""
    lost = _lost(scope, shard)
    for table, height in sorted(shard.seen[0].built.items()):
        sums = shard.chain.states[height].tables.get(table, NOTHING) if height in shard.chain.states else NOTHING
        # Pruning stopped in the middle of a block or is still running, so the chain is not complete from any single moment.
        partly = 0 < sums.whole_height <= sums.pruned_height
        if not sums.pruned_all or table in lost or partly or not scope.covers(table):
            continue
        names = version_tables(table, shard.seen[0].version_tables)
        answer = scope.own.scan_kept_versions(shard.number, table, names, sums.pruned_us)
        label = scope.names.table(table)
        if isinstance(answer, str):
            scope.find(shard.number, f"the row versions cannot be read: {answer}", table=label)
            continue
        total, then, now = answer
        if total != (sums.versions - then * sums.pruned_reset) % P:
            # The chain records what an UPDATE found, so a row that was damaged before one gives this difference too.
            scope.of("either").find(shard.number, "the row versions do not match the chain", table=label)
        else:
            _rows_by_versions(scope, shard, table, now, sums)


def _lost(scope: Scope, shard: ShardResults) -> set[str]:
    """Return the tables whose row versions could not be rebuilt, because they were dropped after being partly pruned."""
    if shard.versions_objects is None or isinstance(shard.versions_objects, str):
        return set()
    dropped = schema_objects.dropped(shard.chain.schema)
    tables = shard.chain.states[shard.height].tables
    for name, until_us in [each for each in shard.versions_objects[-1] if scope.covers(str(each[0]))]:
        if not tables.get(str(name), NOTHING).pruned_all or dropped.get(str(name)) != until_us:
            what = "row versions: the table is listed in fauna_lost, but its history cannot have been lost"
            scope.find(shard.number, what, table=scope.names.table(str(name)))
    return {str(name) for name, _ in shard.versions_objects[-1]}


def _rows_by_versions(scope: Scope, shard: ShardResults, table: str, now: int, known: TableSums) -> None:
    """Compare a table's rows with `now`, the sum of its current row versions. `known` is the chain's sums at their height."""
    answer = shard.rows.get(table)
    if answer is None or isinstance(answer, str):
        return  # the table was dropped, or the problem is already reported
    sums = shard.chain.states[answer[0]].tables.get(table, NOTHING)
    if not sums.pruned or sums.pruned_height != known.pruned_height:
        return  # the chain was sufficient, or the versions lag behind
    shard.by_versions.add(table)
    if (now + sums.alive - known.alive) % P != answer[1]:
        _report_rows_by_versions(scope.of("either"), shard, table)


def _report_rows_by_versions(scope: Scope, shard: ShardResults, table: str) -> None:
    connection, versions = scope.own.connections(shard.number)
    assert versions is not None
    names, height = version_tables(table, shard.seen[0].version_tables), shard.seen[0].built[table]
    columns, keys = keys_of(connection, table)
    reported = False
    changed: set[tuple[Any, ...]] = set()  # the keys of rows that have changed after the versions end

    def unchanged(rows: Iterable[tuple[Any, ...]]) -> Iterator[tuple[Any, ...]]:
        return (row for row in rows if tuple([row[at] for at in keys]) not in changed)

    def known(_: str) -> Iterator[tuple[Any, ...]]:
        return unchanged(row[:-2] for name in names for row in rows_as_stored(versions, name) if row[-1] == CURRENT)

    try:
        later = changes_of(BlockReader(connection), (table,), height + 1, scope.own.heights[shard.number], with_before=True)
        changed.update(tuple([row[at] for at in keys]) for _, part, _ in later for each in part for row in each[3:] if row)
        narrowing = RowLocator(connection, scope.own.hashes, [table], height)
        for _, difference in narrowing.rows_beside(
            known, lambda name: unchanged(rows_as_stored(connection, name)), lambda _: keys
        ):
            report_row(scope, shard, table, columns, keys, difference, "")
            reported = True
    except (apsw.Error, FaunaError, TypeError, ValueError, IndexError) as problem:
        scope.find(shard.number, f"cannot determine which rows differ: {problem}")
    if not reported:
        scope.find(shard.number, "the rows do not match their row versions", table=scope.names.table(table))


def _report_versions(scope: Scope, shard: ShardResults, tables: list[str], height: int) -> None:
    connection, versions = scope.own.connections(shard.number)
    assert versions is not None
    names = [str(row[0]) for row in versions.execute("SELECT name FROM sqlite_schema WHERE type = 'table'")]

    def stored(table: str) -> Iterator[tuple[Any, ...]]:
        for each in version_tables(table, names):
            yield from rows_as_stored(versions, each)

    reported: set[str] = set()
    narrowing = RowLocator(connection, scope.own.hashes, tables, height)
    try:
        for table, difference in narrowing.versions(stored):
            columns, keys = keys_of(connection, table)
            row = difference.sealed or difference.stored or ()
            if len(columns) != len(row) - 2:  # the table was dropped, or has other columns now
                columns, keys = [f"c{i}" for i in range(len(row) - 2)], [0]
            report_row(scope, shard, table, [*columns, "row_start", "row_end"], [*keys, len(columns)], difference, "row version")
            reported.add(table)
    except (apsw.Error, FaunaError, TypeError, ValueError) as problem:
        scope.find(shard.number, f"cannot determine which row versions differ: {problem}")
    for table in tables:
        if table not in reported:
            scope.find(shard.number, "the row versions do not match the chain", table=scope.names.table(table))
        elif table in narrowing.more:
            scope.find(shard.number, "more row versions of the table differ than are listed here", table=scope.names.table(table))
