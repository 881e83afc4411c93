"""An estimate of what each table's history takes in a shard's file, from totals and labels rather than from the blocks."""

from __future__ import annotations

from typing import Final

from fauna.chain.packing import IN_PARTS, unpacked
from fauna.shard.sqlite.chain.blocks import BlockReader
from fauna.shard.sqlite.chain.labels import Tally

_SAMPLED_BLOCKS: Final = 2048
_SAMPLED_BYTES: Final = 32 << 20
_ROW_BYTES: Final = 45  # what a row of fauna_blocks takes besides its header and payload
_LABELLED: Final = """
SELECT name, sum(changes), sum(bytes) FROM (
    SELECT name, changes, bytes FROM fauna_pack_sizes
    UNION ALL SELECT key, value ->> 0, value ->> 1 FROM fauna_parts, json_each(label)
    UNION ALL SELECT key, value ->> 0, value ->> 1 FROM fauna_labels, json_each(label)
) GROUP BY name"""
_UNPACKED: Final = "SELECT (SELECT min(height) FROM fauna_blocks), (SELECT max(height) FROM fauna_blocks)"
_UNLABELLED: Final = (
    "SELECT length(header), payload FROM fauna_blocks WHERE height = ?1 AND ?1 NOT IN (SELECT height FROM fauna_labels)"
)


def stored_bytes_by_table(reader: BlockReader) -> dict[str, tuple[int, int]]:
    """Return the bytes and the unpruned changes by physical table. Many unpacked blocks without labels are only sampled."""
    found = {name: (size, changes) for name, changes, size in reader.query(_LABELLED)}
    first, last = reader.query(_UNPACKED)[0]
    heights = range(first, last + 1) if first is not None else range(0)
    tally, sampled, total = Tally(), 0, 0
    for height in heights[:: len(heights) // _SAMPLED_BLOCKS + 1]:
        sampled += 1
        for header_bytes, payload in reader.query(_UNLABELLED, height):
            if payload != IN_PARTS:
                total += (size := _ROW_BYTES + header_bytes + len(payload))
                tally.add(unpacked(payload), size)
        if total > _SAMPLED_BYTES:
            break
    for name, (changes, size) in tally.counts(total).items():
        known = found.get(name, (0, 0))
        found[name] = known[0] + size * len(heights) // sampled, known[1] + changes * len(heights) // sampled
    return found
