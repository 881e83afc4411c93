"""Batched hashing of a block's changes as leaves of its Merkle tree."""

from __future__ import annotations

from fauna.chain.merkle import Frontier
from fauna.native.library import add_leaves


def add_changes(frontier: Frontier, changes: list[bytes]) -> bytes:
    """Add small changes to the frontier, and return them in payload format, each prefixed with its length."""
    payload = add_leaves(changes, frontier.peaks, frontier.size)
    frontier.size += len(changes)
    return payload
