"""Batched hashing of a block's changes as leaves of its Merkle tree."""

from __future__ import annotations

from fauna import native
from fauna.chain.encoding import varint
from fauna.chain.merkle import Frontier, leaf_hash


def add_changes(frontier: Frontier, changes: list[bytes]) -> bytes:
    """Add small changes to the frontier, and return them in payload format, each prefixed with its length."""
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
