"""The reads of a shard, split into tasks that several workers can share."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from fauna.shard.sqlite.full_text import is_index
from fauna.shard.sqlite.history.layouts import table_of
from fauna.shard.sqlite.settings import EngineSettings
from fauna.verification import schema_objects
from fauna.verification.scope import Scope
from fauna.verification.shard_findings import ShardResults
from fauna.verification.work import version_tables
from fauna.verification.worker_pool import Task

_RANGE_MAX: Final = 4096
_RANGE_MIN: Final = 64
_UNSEALED: Final = EngineSettings().unsealed


def tasks(scope: Scope, shard: ShardResults, processes: int) -> Iterator[Task]:
    """Yield the tasks for `processes` workers."""
    number = shard.number
    yield "read_engine", (number,)
    if scope.only is None:
        yield "check_packs", (number,)
    present = sorted({name for opened in shard.seen for name in opened.tables if scope.covers(name)})
    for name in [""] if scope.only is None else present:
        yield "check_structure", (number, False, name)
    if shard.has_versions:
        yield "read_versions_objects", (number,)
        if not scope.shards_only:
            yield from _of_row_versions(scope, shard)
    for name in present:
        if _is_sealed(name):
            yield "scan_rows", (number, name)
        yield "check_indexes", (number, False, name)
    for first, last in _ranges(shard, processes):
        yield "fold_blocks", (number, first, last, sorted(scope.only or ()) if scope.shards_only else ())


def _of_row_versions(scope: Scope, shard: ShardResults) -> Iterator[Task]:
    number, known = shard.number, sorted({name for opened in shard.seen for name in opened.version_tables})
    yield "check_structure", (number, True, "")
    for name in filter(scope.covers, sorted({name for opened in shard.seen for name in opened.built})):
        of_table = version_tables(name, known)
        yield "scan_versions", (number, name, of_table)
        for each in of_table:
            yield "check_indexes", (number, True, each)
    if scope.only is None:
        yield "check_subtrees", (number,)
        for name in known:
            if not table_of(name):
                yield "check_indexes", (number, True, name)


def _is_sealed(table: str) -> bool:
    if table.startswith(("fauna_", "sqlite_")) or is_index(table):
        return False
    return not (table in _UNSEALED or schema_objects.is_temporary(table))


def _ranges(shard: ShardResults, processes: int) -> Iterator[tuple[int, int]]:
    height = shard.height
    wanted = height // (8 * max(processes, 1)) + 1
    size = min(max(1 << wanted.bit_length(), _RANGE_MIN), _RANGE_MAX)
    ends = set(range(size, height, size)) | {height} | {end for end in shard.cuts if 0 < end < height}
    first = 1
    for last in sorted(ends):
        if last >= first:
            yield first, last
        first = last + 1


def weight(task: Task) -> float:
    """Estimate the cost of a task."""
    name, arguments = task
    if name == "fold_blocks":
        return float(arguments[2] - arguments[1] + 1)
    return float(_RANGE_MIN)
