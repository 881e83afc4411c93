"""XA transaction names: the transaction manager's xid, and the gtrid under which the shards know it.

The gtrid encodes the xid and the participating shards:

    xa:<unique>:<shards>:<formatID>:<gtrid>:<bqual>        xa:5f2c…:9:1:b3JkZXItNw:YmFuaw     on shards 0 and 3, bits of 9

The first part is unique, so a client may reuse its xids.
"""

from __future__ import annotations

import os
import re
from base64 import urlsafe_b64decode, urlsafe_b64encode
from collections.abc import Collection
from typing import Final

from fauna.parser.ast import Xid

_NAME: Final = re.compile(
    r"xa:[0-9a-f]+:(?P<shards>[0-9a-f]+):(?P<format>[0-9]+):(?P<gtrid>[0-9A-Za-z_-]+):(?P<bqual>[0-9A-Za-z_-]*)"
)


def name_on_shards(xid: Xid, shards: Collection[int]) -> str:
    """Return a new, unique gtrid for a transaction with a branch on each of `shards`."""
    bits = sum(1 << shard for shard in set(shards))
    return f"xa:{os.urandom(8).hex()}:{bits:x}:{xid.format_id}:{_text(xid.gtrid)}:{_text(xid.bqual)}"


def read_name(gtrid: str) -> tuple[Xid, frozenset[int]] | None:
    """Return a gtrid's xid and shards, or None if it is not an XA transaction."""
    found = _NAME.fullmatch(gtrid)
    if found is None:
        return None
    bits = int(found["shards"], 16)
    shards = frozenset(shard for shard in range(bits.bit_length()) if bits >> shard & 1)
    return Xid(_bytes(found["gtrid"]), _bytes(found["bqual"]), int(found["format"])), shards


def _text(part: bytes) -> str:
    return urlsafe_b64encode(part).decode().rstrip("=")


def _bytes(text: str) -> bytes:
    return urlsafe_b64decode(text + "=" * (-len(text) % 4))
