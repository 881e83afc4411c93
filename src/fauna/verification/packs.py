"""Checks of what packs and labels add to the blocks. No hash covers that, but readers and retention rely on it.

Hints and the totals of sizes are not checked: the former are never trusted, and the latter are only shown.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from typing import Any

import apsw

from fauna.chain.encoding import Malformed, decode_header
from fauna.chain.packing import IN_PARTS, unpacked
from fauna.shard.sqlite.chain.blocks import LABELS, BlockReader, BlockRow, Marks, Pack
from fauna.shard.sqlite.chain.labels import check_label, read_label
from fauna.shard.sqlite.chain.pack_format import SLOT_BITS, decode_items, decode_part, ids_in
from fauna.shard.sqlite.chain.shared_values import decode_uses


class CheckingReader(BlockReader):
    """A block reader that raises Malformed for changes that a label would hide."""

    def __init__(self, connection: apsw.Connection) -> None:
        super().__init__(connection)
        self._labels: dict[int, str] = {}  # for the latest batch: those of unpacked blocks, or a pack's for its large block

    def _rows_of(self, pack: Pack, first: int, last: int, marks: Marks) -> list[BlockRow]:
        rows = super()._rows_of(pack, first, last, marks)
        check_label(pack.label, b"".join([memoryview(payload)[1:] for _, _, payload, _ in rows]))
        self._labels = {height: pack.label for height, _, payload, _ in rows if payload == IN_PARTS}
        return rows

    def _unpacked_rows(self, first: int, last: int) -> list[BlockRow]:
        rows = super()._unpacked_rows(first, last)
        self._labels = dict(self._query_packs(LABELS, first, rows[-1][0])) if rows else {}
        return rows

    def payloads(self, height: int, payload: bytes, first_part: int = 0) -> Iterator[bytes]:
        outer = self._labels.get(height)
        if payload != IN_PARTS:
            yield _checked(outer, unpacked(payload))
            return
        for part, (label, _) in list(enumerate(self.part_labels(height)))[first_part:]:
            if outer is not None and not read_label(label or "").keys() <= read_label(outer).keys():
                raise Malformed("the list of the tables that it changes is incomplete")
            yield _checked(label, self.part(height, part))


def _checked(label: str | None, payload: bytes) -> bytes:
    if label is not None:
        check_label(label, payload)
    return payload


def count_packed(connection: apsw.Connection) -> tuple[int, int]:
    """Return the number of blocks in `fauna_packs` and of parts in `fauna_parts`."""
    if not connection.table_exists("main", "fauna_packs"):
        return 0, 0
    found: Any = connection.execute("SELECT total(last - first + 1), (SELECT count(*) FROM fauna_parts) FROM fauna_packs").get
    return int(found[0]), int(found[1])


def pack_problems(connection: apsw.Connection) -> Iterator[str]:
    """Yield the problems that reading the blocks does not show. The connection must be in a transaction."""
    if not connection.table_exists("main", "fauna_packs"):
        return
    reader, salt = BlockReader(connection), os.urandom(8)
    end = referred = counted = 0
    try:
        while (pack := reader.pack_from(end + 1)) is not None:
            if pack.first <= end:
                yield f"two packs have block {pack.first}"
            if pack.last_us != decode_header(pack.headers[-1]).time_us:
                yield f"the pack that ends with block {pack.last} records the wrong time for it"
            referred += sum([hash((salt, each)) for each in ids_in(pack.skeletons)])
            end = pack.last
        for (stored,) in connection.execute("SELECT payload FROM fauna_parts WHERE is_packed"):
            referred += sum([hash((salt, each)) for each in ids_in([decode_part(stored)])])
    except Malformed:
        return  # reported by the task that reads that block
    if end and reader.query("SELECT 1 FROM fauna_blocks WHERE height <= ?1 LIMIT 1", end):
        yield "some blocks are stored both packed and unpacked"
    if reader.query("SELECT 1 FROM fauna_labels WHERE height NOT IN (SELECT height FROM fauna_blocks) LIMIT 1"):
        yield "some labels belong to no unpacked block"
    for number, stored_uses, content in connection.execute("SELECT number, uses, content FROM fauna_values"):
        uses = decode_uses(stored_uses)
        counted += sum([count * hash((salt, each)) for each, count in enumerate(uses, number << SLOT_BITS)])
        if list(map(bool, uses)) != list(map(bool, decode_items(content))):
            yield f"group {number} of the values lacks one that is in use, or has one that is not"
    if referred != counted:
        yield "the counts of the values' uses do not match the blocks"
