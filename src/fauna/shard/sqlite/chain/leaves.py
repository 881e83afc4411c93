"""Many changes of a block at once, as leaves of its Merkle tree."""

from __future__ import annotations

from fauna import native
from fauna.chain.encoding import varint
from fauna.chain.merkle import Frontier, leaf_hash


def add_changes(frontier: Frontier, changes: list[bytes]) -> bytes:
    """Add changes, none of them large; gives them as a payload has them, each with its length before it."""
    library = native.compiled()
    if library is not None:
        payload: bytes = library.add_leaves(changes, frontier.peaks, frontier.size)
        frontier.size += len(changes)
        return payload
    parts: list[bytes] = []
    for change in changes:
        frontier.add(leaf_hash(change))
        parts.append(varint(len(change)))
        parts.append(change)
    return b"".join(parts)
