"""Comparison of a shard's rows with its chain."""

from __future__ import annotations

import apsw

from fauna.errors import FaunaError
from fauna.verification.locate import Difference, RowLocator
from fauna.verification.names import keys_of
from fauna.verification.scope import Scope
from fauna.verification.shard_findings import NOTHING, ShardResults
from fauna.verification.work import rows_as_stored


def check_rows(scope: Scope, shard: ShardResults) -> None:
    differ: list[str] = []
    for table, answer in shard.rows.items():
        if isinstance(answer, str):
            scope.find(shard.number, f"the table's rows cannot be read: {answer}", table=scope.names.table(table))
            differ.append(table)
            continue
        height, total, count = answer
        shard.report.rows += count
        sums = shard.chain.states[height].tables.get(table, NOTHING)
        if not sums.pruned and sums.alive != total:
            differ.append(table)
    for name in _missing(scope, shard):
        scope.find(shard.number, "the table is missing, but the chain records rows for it", table=scope.names.table(name))
    if differ:
        _report_rows(scope, shard, differ)


def _missing(scope: Scope, shard: ShardResults) -> list[str]:
    state = shard.chain.states[shard.height]
    return [
        name for name, sums in state.tables.items()
        if sums.alive and not sums.pruned and name not in shard.rows and scope.covers(name)
    ]  # fmt: skip


def _report_rows(scope: Scope, shard: ShardResults, tables: list[str]) -> None:
    connection, _ = scope.own.connections(shard.number)
    height = scope.own.heights[shard.number]
    narrowing = RowLocator(connection, scope.own.hashes, tables, height)
    reported: set[str] = set()
    try:
        for table, difference in narrowing.rows(
            lambda name: rows_as_stored(connection, name), lambda name: keys_of(connection, name)[1]
        ):
            columns, keys = keys_of(connection, table)
            report_row(scope, shard, table, columns, keys, difference, "")
            reported.add(table)
    except (apsw.Error, FaunaError, TypeError, ValueError) as problem:
        for table in tables:
            scope.find(shard.number, f"cannot determine which rows differ: {problem}", table=scope.names.table(table))
    for table in tables:
        if table not in reported:
            scope.find(shard.number, "the rows do not match the chain", table=scope.names.table(table))
        elif table in narrowing.more:
            scope.find(shard.number, "more rows of the table differ than are listed here", table=scope.names.table(table))


def report_row(
    scope: Scope, shard: ShardResults, table: str, columns: list[str], keys: list[int], difference: Difference, of_past: str
) -> None:
    """Report a row that differs. `keys` are the positions of its key columns; `of_past` is the noun for a historical row."""
    names, (block, transaction) = scope.names, difference.place
    sealed, stored = difference.sealed, difference.stored
    row = sealed if sealed is not None else stored
    assert row is not None
    if scope.source == "either":
        how = "the row is missing" if stored is None else "it has no row version"
        if sealed is not None and stored is not None:
            how = names.difference(table, columns, sealed, stored, "the row version")
        what = f"differs from its row version, and its change is pruned, so either may be damaged: {how}"
    elif sealed is None:
        what = "is not in the chain" if not block else "exists, but the chain says that it was removed"
    elif stored is None:
        what = "is missing"
    else:
        what = f"is not as it was sealed: {names.difference(table, columns, sealed, stored, 'the chain')}"
    if block in shard.chain.damaged:
        what += " (the block itself is damaged)"
    scope.find(
        shard.number, f"the {of_past or 'row'} {what}", block=block, transaction=transaction, table=names.table(table),
        key=names.key(table, columns, keys, row),
    )  # fmt: skip
