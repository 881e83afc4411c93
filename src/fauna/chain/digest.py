"""Text prefixed with its SHA-256, to detect corruption of stored data that no block covers."""

from __future__ import annotations

from hashlib import sha256
from typing import Final

_HEX: Final = 64


def with_digest(text: str) -> str:
    return sha256(text.encode()).hexdigest() + text


def without_digest(stored: str) -> str:
    """Return the text that was passed to `with_digest`; raise ValueError if it has changed."""
    text = stored[_HEX:]
    if sha256(text.encode("utf-8", "surrogatepass")).hexdigest() != stored[:_HEX]:
        raise ValueError("checksum mismatch")
    return text
