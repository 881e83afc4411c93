"""The tables in which a shard's file keeps its chain.

New blocks are rows of `fauna_blocks`. Packing moves the oldest of them to `fauna_packs`, but never the latest, so the packs
hold the heights from 1 without a gap, and `fauna_blocks` the rest. Only `BlockReader` reads blocks from either.
"""

from __future__ import annotations

from typing import Final

CREATE_SINCE_2: Final = (
    # `hash` covers the header, which no successor confirms while the block is the latest.
    "CREATE TABLE IF NOT EXISTS fauna_blocks (height INTEGER PRIMARY KEY, header BLOB NOT NULL, payload BLOB NOT NULL, "
    "hash BLOB NOT NULL) STRICT",
    # The parts that formats 2 and 3 wrote. Packing and pruning move them to fauna_parts.
    "CREATE TABLE IF NOT EXISTS fauna_block_parts (height INTEGER NOT NULL, part INTEGER NOT NULL, payload BLOB NOT NULL, "
    "PRIMARY KEY (height, part)) STRICT, WITHOUT ROWID",
    # The blocks of named transactions. A client may reuse a name.
    "CREATE TABLE IF NOT EXISTS fauna_transactions (gtrid TEXT NOT NULL, height INTEGER NOT NULL, PRIMARY KEY (gtrid, height)) "
    "STRICT, WITHOUT ROWID",
    # See pruning.py.
    "CREATE TABLE IF NOT EXISTS fauna_pruned (name TEXT PRIMARY KEY, until_us INTEGER NOT NULL, height INTEGER NOT NULL, "
    "looked INTEGER NOT NULL, changes INTEGER NOT NULL) STRICT, WITHOUT ROWID",
)
CREATE_SINCE_4: Final = (
    # The labels of the larger payloads in fauna_blocks; see labels.py.
    "CREATE TABLE IF NOT EXISTS fauna_labels (height INTEGER PRIMARY KEY, label TEXT NOT NULL) STRICT",
    # The payloads of blocks that are too large for one row. With a rowid as the key, a search reads no other payloads.
    "CREATE TABLE IF NOT EXISTS fauna_parts (place INTEGER PRIMARY KEY, label TEXT NOT NULL, is_packed INTEGER NOT NULL, "
    "payload BLOB NOT NULL) STRICT",
    # See pack_format.py.
    "CREATE TABLE IF NOT EXISTS fauna_packs (last INTEGER PRIMARY KEY, first INTEGER NOT NULL, last_us INTEGER NOT NULL, "
    "label TEXT NOT NULL, headers BLOB NOT NULL, skeletons BLOB NOT NULL) STRICT",
    # See shared_values.py.
    "CREATE TABLE IF NOT EXISTS fauna_values (number INTEGER PRIMARY KEY, name TEXT NOT NULL, uses BLOB NOT NULL, "
    "content BLOB NOT NULL) STRICT",
    "CREATE TABLE IF NOT EXISTS fauna_value_hints (name TEXT NOT NULL, bucket INTEGER NOT NULL, groups BLOB NOT NULL, "
    "PRIMARY KEY (name, bucket)) STRICT, WITHOUT ROWID",
    # By table, the sums of the labels in fauna_packs and the size and number of its rows in fauna_values.
    "CREATE TABLE IF NOT EXISTS fauna_pack_sizes (name TEXT PRIMARY KEY, changes INTEGER NOT NULL, bytes INTEGER NOT NULL, "
    "groups INTEGER NOT NULL) STRICT, WITHOUT ROWID",
)
INSERT_PART: Final = "INSERT INTO fauna_parts VALUES (?1, ?2, ?3, ?4)"
PUT_LABEL: Final = "INSERT OR REPLACE INTO fauna_labels VALUES (?1, ?2)"
PART_BITS: Final = 24
PARTS_MAX: Final = 1 << PART_BITS


def place_of(height: int, part: int) -> int:
    """Return the key of a block's part in `fauna_parts`."""
    return height << PART_BITS | part
