"""Keys and signed checkpoints for tests."""

from __future__ import annotations

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from fauna.chain.checkpoint import Checkpoint, head_of, sign
from tests.unit.chain.chains import DATABASE, START_US, ListChain

KEY = Ed25519PrivateKey.from_private_bytes(bytes(range(32)))
OTHER_KEY = Ed25519PrivateKey.from_private_bytes(bytes(range(1, 33)))


def made(*chains: ListChain) -> Checkpoint:
    return sign(DATABASE, START_US, [head_of(DATABASE, each) for each in chains], KEY)
