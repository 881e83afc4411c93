"""Argon2id for passwords that a table keeps: what is stored is a salted hash that is costly to try, and never the text."""

from __future__ import annotations

import re
import secrets
from typing import Final, NamedTuple

from argon2.exceptions import Argon2Error, InvalidHashError
from argon2.low_level import Type, hash_secret, verify_secret

MEMORY_KIB_MAX: Final = 262_144
PASSES_MAX: Final = 16
LANES_MAX: Final = 16
"""Of hashes that are made here, and of those that a dump brings: whoever compares with one pays its cost."""

LENGTH_MAX: Final = 128
"""Characters of a hash; those made here have about 97."""

_HASH_BYTES: Final = 32
_SALT_BYTES: Final = 16
_FORM: Final = re.compile(
    r"\$argon2id\$v=19\$m=([1-9]\d{0,6}),t=([1-9]\d?),p=([1-9]\d?)\$[A-Za-z0-9+/]{11,43}\$[A-Za-z0-9+/]{22,86}"
)


class Cost(NamedTuple):
    """What one hash costs whoever makes it: us once, and a thief for each guess."""

    memory_kib: int = 19_456
    passes: int = 2
    lanes: int = 1


def hash_of(text: str, cost: Cost) -> str:
    """A hash of the text, with a salt of its own.  All bytes count, however many."""
    salt = secrets.token_bytes(_SALT_BYTES)
    made = hash_secret(as_bytes(text), salt, cost.passes, cost.memory_kib, cost.lanes, _HASH_BYTES, Type.ID)
    return made.decode("ascii")


def is_hash(text: str) -> bool:
    """Whether `text` is an argon2id hash, whole and of a cost that we would pay."""
    found = _FORM.fullmatch(text) if len(text) <= LENGTH_MAX else None
    if found is None:
        return False
    memory_kib, passes, lanes = [int(number) for number in found.groups()]
    return 8 * lanes <= memory_kib <= MEMORY_KIB_MAX and passes <= PASSES_MAX and lanes <= LANES_MAX


def is_of(stored: str, text: str) -> bool:
    """Whether the hash `stored` was made of `text`; of what is no hash, nothing was."""
    if not is_hash(stored):
        return False
    try:
        return verify_secret(stored.encode("ascii"), as_bytes(text), Type.ID)
    except (Argon2Error, InvalidHashError):
        return False


def as_bytes(text: str) -> bytes:
    """UTF-8 whatever character set the client speaks; bytes that are no characters are themselves."""
    return text.encode("utf-8", "surrogateescape")
