"""The gtrids of XA transactions, which list the shards that have a branch. Pure."""

from __future__ import annotations

import secrets
from base64 import b64decode, b64encode
from collections.abc import Collection
from typing import Final

PREFIX: Final = "xa."
_BITMAP_BYTES: Final = 32  # with which a gtrid still fits a redo row and a named lock


def new_gtrid(shards: Collection[int]) -> str:
    bitmap = sum([1 << shard for shard in shards]).to_bytes(_BITMAP_BYTES, "little").rstrip(b"\0")
    return f"{PREFIX}{secrets.token_hex(8)}.{b64encode(bitmap).decode()}"


def is_xa(gtrid: str) -> bool:
    return gtrid.startswith(PREFIX)


def shards_of(gtrid: str) -> list[int]:
    bitmap = int.from_bytes(b64decode(gtrid.rpartition(".")[2]), "little")
    return [shard for shard in range(bitmap.bit_length()) if bitmap >> shard & 1]
