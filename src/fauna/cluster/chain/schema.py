"""The internal tables through which everything that a ledger needs reaches it in binlog order. Pure.

chain_clock     one row. An update is a *tick*, which closes a time: no later commit gets that time or an earlier one.
                `ticks` is the primary's time of the last tick
chain_catalog   one row: the GTID position at which the chain starts, and the digest of the catalog that the ledgers have
chain_key       on shard 0, the key that signs checkpoints
chain_checkpoints  on shard 0, the latest checkpoints; the first one creates the table
chain_messages  always empty: a message is inserted and deleted in one transaction
"""

from __future__ import annotations

import secrets
import zlib
from collections.abc import Iterable, Iterator
from typing import Any, Final

from fauna.cluster.chain.requests import decoded, encoded

CLOCK: Final = "fauna_cluster.chain_clock"
CATALOG: Final = "fauna_cluster.chain_catalog"
MESSAGES: Final = "fauna_cluster.chain_messages"
SIGNING_KEY: Final = "fauna_cluster.chain_key"
CHECKPOINTS: Final = "fauna_cluster.chain_checkpoints"
CHECKPOINTS_DEFINITION: Final = "(made BIGINT PRIMARY KEY, document MEDIUMBLOB NOT NULL)"
DEFINITIONS: Final = {
    SIGNING_KEY: "(id INT PRIMARY KEY, secret BINARY(32) NOT NULL)",
    CLOCK: "(id INT PRIMARY KEY, closed BIGINT NOT NULL, ticks BIGINT NOT NULL)",
    CATALOG: "(id INT PRIMARY KEY, start TEXT NOT NULL, digest TEXT NOT NULL, phase TEXT NOT NULL)",
    MESSAGES: "(id BIGINT PRIMARY KEY, part LONGBLOB NOT NULL)",
}
FIRST_ROWS: Final = {CLOCK: "(1, 0, 0)", CATALOG: "(1, '', '', '')"}
DEFINING: Final = "defining"
"""The phase from the start of a DDL statement until its catalog is published."""
MOVING: Final = "moving"
"""The phase in which resharding moves rows, while clients cannot write."""
DDL_GAP: Final = "a DDL statement was changing the table"
MOVING_GAP: Final = "rows were moving between shards"
"""The reason of the gap that lasts as long as that phase. Ledgers store it, and query nodes recognize the gap by it."""
RULES: Final = 1
"""The revision of the rules by which ledgers make blocks. Query nodes announce it with each catalog, and a binlog without it
still gives the blocks of revision 0. Revision 1 empties a table that gains a column with unknown values, runs a foreign key
action in the order of InnoDB's index, copies an altered table that has unrounded floats, and ignores REPAIR TABLE."""
SKEW_US_MAX: Final = 1_000_000
"""How far a query node's time may be ahead of a primary's. A chain's time never goes back, so one wrong clock must not set it."""
_NOW_US: Final = "CAST(@@timestamp * 1000000 AS SIGNED)"
INCOMPLETE_BLOCKS: Final = -1
"""The table id of the gaps that mark blocks which lack some changes of their transaction."""
_PART_BYTES: Final = 256 << 10


def tick(time_us: int) -> str:
    """Return the statement that closes a time. It waits for commits across shards, and later ones wait behind it."""
    closed = f"GREATEST(closed, LEAST({time_us}, {_NOW_US} + {SKEW_US_MAX}))"
    update = f"UPDATE {CLOCK} SET closed = {closed}, ticks = GREATEST(ticks + 1, {_NOW_US}) WHERE id = 1"
    return f"SET STATEMENT innodb_lock_wait_timeout = 1, lock_wait_timeout = 1, innodb_snapshot_isolation = 0 FOR {update}"


def sending(message: dict[str, Any]) -> Iterator[str]:
    """Yield the statements that log a message. They must run in one transaction."""
    data, number = zlib.compress(encoded(message), 1), secrets.randbits(62)
    for start in range(0, len(data), _PART_BYTES):
        yield f"INSERT INTO {MESSAGES} VALUES ({number}, X'{data[start : start + _PART_BYTES].hex()}')"
        yield f"DELETE FROM {MESSAGES} WHERE id = {number}"


def message_in(parts: Iterable[bytes]) -> dict[str, Any]:
    return dict(decoded(zlib.decompress(b"".join(parts))))
