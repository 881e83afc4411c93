"""Collected task results for one shard."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, Final

from fauna.verification.findings import ShardReport
from fauna.verification.joined_chain import JoinedChain
from fauna.verification.scope import Scope
from fauna.verification.sums import TableSums
from fauna.verification.work import Engine, ShardView
from fauna.verification.worker_pool import Task

NOTHING: Final = TableSums()


class ShardResults:
    """The task results for one shard.

    seen              each worker's view of the shard
    cuts              the heights at which comparisons are made
    chain             the sums over its blocks
    rows, versions    by table, the sum of the rows and of the row versions, or why they cannot be read
    engine            the engine's own tables
    versions_objects  the schema and metadata of the row versions file
    by_versions       tables with pruned changes whose rows are compared with their row versions
    """

    def __init__(self, number: int, seen: list[ShardView], roots_at: Iterable[int]) -> None:
        """Start with the workers' views. `roots_at` are additional heights at which the Merkle root is wanted."""
        self.number = number
        self.seen = seen
        self.height = max(each.height for each in seen)
        self.has_versions = all(each.versions is not None for each in seen)
        self.report = ShardReport(number)
        wanted = {*roots_at, self.height}
        self.cuts = wanted | {each.height for each in seen} | {each.versions[0] for each in seen if each.versions is not None}
        self.cuts |= {height for each in seen for height in each.built.values()}
        self.chain = JoinedChain(self.cuts, wanted)
        self.rows: dict[str, tuple[int, int, int] | str] = {}
        self.versions: dict[str, tuple[int, int, int, int] | str] = {}
        self.engine: Engine | None = None
        self.versions_objects: Any = None
        self.by_versions: set[str] = set()


def take(scope: Scope, shard: ShardResults, task: Task, answer: Any) -> None:
    """Record the result of a task."""
    name, arguments = task
    number = shard.number
    if name == "fold_blocks":
        for height, transaction, what in shard.chain.add(arguments[1], answer):
            scope.find(number, what, block=height, transaction=transaction)
    elif name == "scan_rows":
        shard.rows[arguments[1]] = answer
    elif name == "scan_versions":
        shard.versions[arguments[1]] = answer
    elif name in ("check_structure", "check_indexes"):
        for line in answer:
            what = "row versions: " if arguments[1] else ""
            table = scope.names.table(_table_of_index(arguments[2])) if arguments[2] else _table_in(scope, line)
            scope.of("history" if arguments[1] else "shard").find(
                number, f"{what}the file's structure is damaged: {line}", table=table
            )
    elif name == "check_subtrees":
        for line in answer:
            scope.of("history").find(number, f"row versions: {line}")
    elif name == "check_packs":
        for line in answer:
            scope.find(number, f"packed blocks: {line}", table="fauna_packs")
    elif name == "read_engine":
        if isinstance(answer, str):
            scope.find(number, f"the engine's own tables cannot be read: {answer}")
        else:
            shard.engine = answer
    elif name == "read_versions_objects":
        shard.report.past_height = max(each.versions[0] for each in shard.seen if each.versions is not None)
        shard.versions_objects = answer


def _table_in(scope: Scope, line: str) -> str:
    """Return the table that a SQLite message mentions, or ""."""
    words = line.replace(".", " ").split()
    return next((label for word in words if (label := scope.names.table(_table_of_index(word))) != _table_of_index(word)), "")


def _table_of_index(word: str) -> str:
    """Return the table that a physical name belongs to: t7 for t7, the index i7_2 and the version table h7_3."""
    found = word.split("_")[0]
    return f"t{found[1:]}" if found[:1] in "ith" and found[1:].isdigit() else word
