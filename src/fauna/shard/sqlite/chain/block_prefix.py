"""The first changes of a future block, which are hashed and compressed before the block has its turn."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from itertools import chain
from typing import Any

from fauna import native
from fauna.chain.encoding import encode_change, encode_row, text
from fauna.chain.merkle import Frontier
from fauna.chain.packing import Packer
from fauna.shard.spool import Spool
from fauna.shard.sqlite.chain.block_sealer import pack_parts
from fauna.shard.sqlite.chain.labels import Part


def encode_changes(kind: int, table: str, rows: list[tuple[Any, ...]]) -> list[bytes]:
    """Encode rows, each after its rowid, as changes of a kind that has one image."""
    name = text(table)
    changes: list[bytes] | None = native.compiled().encode_changes(bytes((kind,)) + name, rows)
    return changes if changes is not None else [encode_change(kind, name, row[0], encode_row(row[1:]), b"") for row in rows]


class BlockPrefix:
    """A growing sequence of changes, kept as a block's parts in a temporary file."""

    def __init__(self) -> None:
        self._frontier = Frontier()
        self._packer = Packer()
        self._parts = Spool()
        self._labels: list[str] = []

    def add(self, changes: list[bytes]) -> None:
        pack_parts(changes, self._frontier, self._packer, self._put)

    def _put(self, number: int, part: Part) -> None:
        self._parts.add(part[1])
        self._labels.append(part[0])

    def ending_with(self, changes: list[bytes]) -> tuple[Frontier, Callable[[], Iterator[Part]]]:
        """Return the hashes and the parts of the prefix followed by `changes`.  The prefix can grow until the parts are read."""
        frontier = Frontier()
        frontier.size, frontier.peaks = self._frontier.size, list(self._frontier.peaks)
        last: list[Part] = []
        pack_parts(changes, frontier, self._packer, lambda number, part: last.append(part))
        return frontier, lambda: chain(zip(self._labels, self._parts, strict=True), last)

    def close(self) -> None:
        self._parts.close()
