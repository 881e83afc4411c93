"""Sums over a shard's whole chain, joined in order from separately folded ranges."""

from __future__ import annotations

from collections.abc import Set
from dataclasses import dataclass

from fauna.catalog import retention_history
from fauna.verification.fold import BUCKETS, Forest
from fauna.verification.sums import P, Sums, TableSums
from fauna.verification.work import Folded


@dataclass(slots=True)
class ChainState:
    """The sums over the blocks up to a given height."""

    tables: dict[str, TableSums]
    named: int
    blocks: int
    parts: int
    hash: bytes
    time_us: int


class JoinedChain:
    """The joined results of the folded ranges of one chain.

    states      the sums at each height where a comparison is made
    roots       the Merkle roots at the requested heights
    changes     the number of changes
    schema, retentions, pairs   as in `Fold`
    damaged     the blocks with problems
    """

    def __init__(self, cuts: Set[int], roots_at: Set[int]) -> None:
        """Keep `states` at the heights `cuts` and `roots` at `roots_at`. A range must end at each of them."""
        self._cuts = cuts
        self._roots_at = roots_at
        self._waiting: dict[int, Folded] = {}  # by first height; waiting for earlier ranges
        self._height = 0
        self._sums: dict[str, Sums] = {}
        self._forest = Forest()
        self._named = self._blocks = self._parts = 0
        self.states = {0: ChainState({}, 0, 0, 0, b"", 0)}
        self.roots: dict[int, bytes] = {}
        self.changes = 0
        self.schema: list[tuple[int, int, str]] = []
        self.retentions: list[retention_history.Change] = []
        self.pairs: dict[int, list[int]] = {}
        self.damaged: set[int] = set()

    def add(self, first: int, found: Folded) -> list[tuple[int, str, str]]:
        """Add the range that starts at block `first`; ranges may arrive in any order.

        Return the problems, as (height, transaction, description), of all ranges that could now be joined.
        """
        self._waiting[first] = found
        problems: list[tuple[int, str, str]] = []
        while (following := self._waiting.pop(self._height + 1, None)) is not None:
            self._join(following)
            problems += following.problems
        return problems

    def _join(self, found: Folded) -> None:
        for name, sums in found.tables.items():
            self._sums.setdefault(name, Sums()).follow(sums)
        for level, root in found.trees:
            self._forest.add(level, root)
        self._named = (self._named + found.named) % P
        self._blocks += found.blocks
        self._parts += found.parts
        self.schema += found.schema
        self.retentions += found.retentions
        self.changes += found.changes
        for other, buckets in found.pairs.items():
            known = self.pairs.setdefault(other, [0] * BUCKETS)
            self.pairs[other] = [(a + b) % P for a, b in zip(known, buckets, strict=True)]
        self.damaged.update(height for height, _, _ in found.problems)
        self._height = height = found.last
        if height in self._cuts:
            tables = {name: sums.plain() for name, sums in self._sums.items()}
            self.states[height] = ChainState(tables, self._named, self._blocks, self._parts, found.hash, found.time_us)
        if height in self._roots_at:
            self.roots[height] = self._forest.root()
