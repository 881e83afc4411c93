"""One transaction of pruning: a pack, a part of a large block, or a few unpacked blocks, written again without old changes."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import field
from hashlib import sha256
from typing import Final

import apsw

from fauna.chain.encoding import DELETE, INSERT, REWRITE, UPDATE, encode_pruned, read_bytes, split_payload, text, varint
from fauna.chain.packing import IN_PARTS, Packer, joined, unpacked
from fauna.nodes import mutable
from fauna.shard.sqlite.chain.blocks import Block, BlockReader, Pack
from fauna.shard.sqlite.chain.labels import labelled, read_label
from fauna.shard.sqlite.chain.pack_format import decode_part, ids_in, payload_of
from fauna.shard.sqlite.chain.packer import PackWriter, replace_part
from fauna.shard.sqlite.chain.shared_values import ADD_SIZE, Keeping, Statement
from fauna.shard.sqlite.chain.tables import PUT_LABEL

_SKIPPED_AT_ONCE: Final = 16_384
_BLOCKS_AT_ONCE: Final = 2_000
_REWRITTEN_AT_ONCE: Final = 256
_BYTES_AT_ONCE: Final = 1 << 20
_ROW_KINDS: Final = frozenset({INSERT, UPDATE, DELETE, REWRITE})


@mutable
class Batch:
    """The statements that prune up to the block `last`, and the parts of the following block before `next_part`.

    `found` has, by table, the count of changes and their last block's height and time.
    """

    last: int
    next_part: int = 0
    script: list[Statement] = field(default_factory=list)
    found: dict[str, tuple[int, int, int]] = field(default_factory=dict)


def next_batch(connection: apsw.Connection, first: int, part: int, wanted: Mapping[str, range]) -> Batch:
    """Return the batch that begins at this block and part. `wanted` has the heights to prune, by table.

    Nothing else may pack or prune until its script has run.
    """
    reader = BlockReader(connection)
    last = min(max([heights[-1] for heights in wanted.values()]), first + _SKIPPED_AT_ONCE - 1)
    tables = {name for name, heights in wanted.items() if heights.start <= last and first < heights.stop}
    ranges = reader.ranges_of(tables, first, last) if tables else []
    if not ranges:
        return Batch(last)
    block = reader.must_get_block(ranges[0].start)
    planner = _Planner(reader, wanted, block.height)
    if block.payload == IN_PARTS:
        planner.part(block, part if block.height == first else 0)
    elif (pack := reader.pack_from(block.height)) is not None:
        planner.pack(pack)
    else:
        planner.unpacked_blocks(ranges[0][:_BLOCKS_AT_ONCE])
    return planner.batch


class _Planner:
    def __init__(self, reader: BlockReader, wanted: Mapping[str, range], first: int) -> None:
        self._reader = reader
        self._wanted = {text(name): (name, heights) for name, heights in wanted.items()}
        self.batch = Batch(first - 1)

    def unpacked_blocks(self, heights: range) -> None:
        """Prune the first few of these blocks in place, up to a large one."""
        batch, packer, size, rewritten = self.batch, Packer(), 0, 0
        for block in self._reader.blocks(heights.start, heights[-1]):
            if block.payload == IN_PARTS:
                return
            batch.last, payload = block.height, unpacked(block.payload)
            if (raw := self._pruned(block, payload)) is not None:
                label, stored = labelled(packer, raw)
                batch.script += [
                    ("UPDATE fauna_blocks SET payload = ?2 WHERE height = ?1", (block.height, stored)),
                    (PUT_LABEL, (block.height, label))
                    if label
                    else ("DELETE FROM fauna_labels WHERE height = ?1", (block.height,)),
                ]
                size, rewritten = size + len(payload), rewritten + 1
                if size >= _BYTES_AT_ONCE or rewritten >= _REWRITTEN_AT_ONCE:
                    return

    def part(self, block: Block, first: int) -> None:
        """Prune the next part of a large block that needs it."""
        batch, reader = self.batch, self._reader
        for part, (label, _) in list(enumerate(reader.part_labels(block.height)))[first:]:
            if label is not None and not self._has_changes(label, block.height, block.height):
                continue
            batch.next_part = part + 1
            if (raw := self._pruned(block, reader.part(block.height, part))) is None:
                return
            _, is_packed, stored = reader.part_row(block.height, part)
            if is_packed:
                writer = PackWriter(Keeping(reader.query, ids_in([decode_part(stored)])))
                writer.add(raw[1:])
                batch.script += writer.part(block.height, part)
            else:
                batch.script += replace_part(block.height, part, *labelled(Packer(), raw, always=True), is_packed=False)
            return
        batch.last = block.height

    def pack(self, pack: Pack) -> None:
        batch, first = self.batch, self.batch.last + 1
        batch.last = pack.last
        if not self._has_changes(pack.label, first, pack.last):
            return
        values = Keeping(self._reader.query, ids_in(pack.skeletons))
        writer, group = PackWriter(values), values.groups().__getitem__
        for height, (header, skeleton) in enumerate(zip(pack.headers, pack.skeletons, strict=True), pack.first):
            if skeleton:
                payload = payload_of(skeleton, group)
                raw = self._pruned(Block(height, header, b""), payload)
                writer.add(payload if raw is None else raw[1:])
            else:
                writer.add_large(self._reader, height)
        if batch.found:
            batch.script.append(("DELETE FROM fauna_packs WHERE last = ?1", (pack.last,)))
            batch.script += [(ADD_SIZE, (name, -changes, -size, 0)) for name, (changes, size) in read_label(pack.label).items()]
            batch.script += writer.pack(pack.first, pack.last_us, pack.stored_headers)

    def _has_changes(self, label: str, first: int, last: int) -> bool:
        """Return whether a label counts unpruned changes of a table that is to be pruned in one of these blocks."""
        found = [self._wanted.get(text(name)) for name, (changes, _) in read_label(label).items() if changes]
        return any(heights.start <= last and first < heights.stop for _, heights in filter(None, found))

    def _pruned(self, block: Block, payload: bytes) -> bytes | None:
        """Return a decompressed payload without the expired changes and with the raw codec byte, or None if it has none."""
        kept: list[bytes] = []
        counts: dict[str, int] = {}
        for change in split_payload(payload):
            table = change[1 : read_bytes(change, 1)[1]]
            if change[0] in _ROW_KINDS and (wanted := self._wanted.get(table)) is not None and block.height in wanted[1]:
                counts[wanted[0]] = counts.get(wanted[0], 0) + 1
                change = encode_pruned(table, sha256(b"\x00" + change).digest())
            kept += varint(len(change)), change
        if not counts:
            return None
        found, time_us = self.batch.found, block.decoded().time_us
        for name, count in counts.items():
            found[name] = count + (found[name][0] if name in found else 0), block.height, time_us
        return joined(kept)
