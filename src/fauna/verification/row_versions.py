"""Comparison of a shard's row versions with its chain."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import apsw

from fauna.catalog.sqlite.row_versions import CURRENT
from fauna.errors import FaunaError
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
        sums = shard.chain.states[height].tables.get(table, NOTHING)
        if wrong:
            scope.find(number, f"{wrong} row versions end before they begin, or have no time", table=scope.names.table(table))
        if not sums.pruned_all and sums.versions != total:
            differ.append(table)
    if differ:
        _report_versions(scope, shard, differ)
    check_pruned(scope, shard)


def _check_schema(scope: Scope, shard: ShardResults) -> None:
    answer = shard.versions_objects
    if answer is None or isinstance(answer, str):
        scope.find(shard.number, f"the definitions of the row versions cannot be read: {answer}")
        return
    # The worker that ran the task saw one of these heights.
    problems: list[str] = []
    for height in sorted({each.versions[0] for each in shard.seen if each.versions is not None}):
        problems = _schema_differences(scope, shard, height, answer)
        if not problems:
            return
    for what in problems:
        scope.find(shard.number, f"row versions: {what}")


def _schema_differences(scope: Scope, shard: ShardResults, height: int, answer: Any) -> list[str]:
    objects, layouts, statements, _, empty = answer
    try:
        known = [(statement, time_us) for at, time_us, statement in shard.chain.schema if at <= height]
        expected = schema_objects.VersionsFile(known, scope.setup.configure)
    except Stopped:
        raise
    except Exception as problem:  # noqa: BLE001 (a definition that the chain has is not one any more)
        return [f"a DDL statement in the chain cannot be replayed: {problem}"]
    wanted, found = schema_objects.kept(expected.objects), schema_objects.kept(objects)
    # A shard that was added later has empty version tables for the layouts before it: see `Versions.have_tables`.
    names = {each[1] for each in wanted}
    found -= {each for each in empty if each[1] not in names}
    problems = [what for _, what in schema_objects.differences(wanted, found)]
    if list(layouts) != list(expected.layouts):
        problems.append("fauna_layouts does not match the chain")
    if list(statements) != list(expected.statements):
        problems.append("fauna_schema does not match the chain")
    return problems


def check_pruned(scope: Scope, shard: ShardResults) -> None:
    """Check tables with pruned changes: their later row versions against the chain, and their rows against the versions."""
    seen = shard.seen[0].versions
    assert seen is not None
    if seen[0] not in shard.chain.states:
        return
    lost = _lost(scope, shard)
    for table, sums in shard.chain.states[seen[0]].tables.items():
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
    for name, until_us in [each for each in shard.versions_objects[3] if scope.covers(str(each[0]))]:
        if not tables.get(str(name), NOTHING).pruned_all or dropped.get(str(name)) != until_us:
            what = "row versions: the table is listed in fauna_lost, but its history cannot have been lost"
            scope.find(shard.number, what, table=scope.names.table(str(name)))
    return {str(name) for name, _ in shard.versions_objects[3]}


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
    seen = shard.seen[0].versions
    assert versions is not None and seen is not None
    names = version_tables(table, shard.seen[0].version_tables)
    reported = False

    def known(_: str) -> Iterator[tuple[Any, ...]]:
        return (row[:-2] for name in names for row in rows_as_stored(versions, name) if row[-1] == CURRENT)

    if seen[0] == scope.own.heights[shard.number]:
        columns, keys = keys_of(connection, table)
        narrowing = RowLocator(connection, scope.own.hashes, [table], seen[0])
        stored = narrowing.rows_beside(known, lambda name: rows_as_stored(connection, name), lambda _: keys)
        try:
            for _, difference in stored:
                report_row(scope, shard, table, columns, keys, difference, "")
                reported = True
        except (apsw.Error, FaunaError, TypeError, ValueError) as problem:
            scope.find(shard.number, f"cannot determine which rows differ: {problem}")
    if not reported:
        scope.find(shard.number, "the rows do not match their row versions", table=scope.names.table(table))


def _report_versions(scope: Scope, shard: ShardResults, tables: list[str]) -> None:
    connection, versions = scope.own.connections(shard.number)
    seen = shard.seen[0].versions
    assert versions is not None and seen is not None
    height = seen[0]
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
