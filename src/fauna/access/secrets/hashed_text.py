"""Argon2id hashing for HASHED columns, which store a salted, expensive hash and never the text."""

from __future__ import annotations

import secrets
from typing import Final, NamedTuple

from fauna import deferred

MEMORY_KIB_MAX: Final = 262_144
PASSES_MAX: Final = 16
LANES_MAX: Final = 16
"""The cost limit for hashes created here or loaded from a dump, because every comparison pays the hash's cost."""

LENGTH_MAX: Final = 128
"""The maximum length of a hash in characters; those created here have about 97."""

_HASH_BYTES: Final = 32
_SALT_BYTES: Final = 16
_FORM: Final = deferred.pattern(
    r"\$argon2id\$v=19\$m=([1-9]\d{0,6}),t=([1-9]\d?),p=([1-9]\d?)\$[A-Za-z0-9+/]{11,43}\$[A-Za-z0-9+/]{22,86}"
)


class Cost(NamedTuple):
    """Argon2id cost parameters.  The server pays the cost once per hash, an attacker once per guess."""

    memory_kib: int = 19_456
    passes: int = 2
    lanes: int = 1


def hash_of(text: str, cost: Cost) -> str:
    """Return a hash of the whole text, however long, with a new salt."""
    from argon2.low_level import Type, hash_secret  # loaded on demand, to keep a server small

    salt = secrets.token_bytes(_SALT_BYTES)
    made = hash_secret(as_bytes(text), salt, cost.passes, cost.memory_kib, cost.lanes, _HASH_BYTES, Type.ID)
    return made.decode("ascii")


def is_hash(text: str) -> bool:
    """Return whether `text` is a complete argon2id hash whose cost is within the limits."""
    found = _FORM.fullmatch(text) if len(text) <= LENGTH_MAX else None
    if found is None:
        return False
    memory_kib, passes, lanes = [int(number) for number in found.groups()]
    return 8 * lanes <= memory_kib <= MEMORY_KIB_MAX and passes <= PASSES_MAX and lanes <= LANES_MAX


def is_of(stored: str, text: str) -> bool:
    """Return whether `stored` is a hash of `text`.  An invalid hash matches nothing."""
    from argon2.exceptions import Argon2Error, InvalidHashError
    from argon2.low_level import Type, verify_secret

    if not is_hash(stored):
        return False
    try:
        return verify_secret(stored.encode("ascii"), as_bytes(text), Type.ID)
    except Argon2Error, InvalidHashError:
        return False


def as_bytes(text: str) -> bytes:
    """Encode the text as UTF-8, whatever the client's character set; invalid bytes are preserved."""
    return text.encode("utf-8", "surrogateescape")
