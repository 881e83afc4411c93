"""Run-time support for HASHED columns: storing, comparing and showing values."""

from __future__ import annotations

import secrets
from collections.abc import Callable
from typing import Any, Final

import apsw

from fauna.access.secrets.hashed_text import is_hash
from fauna.access.secrets.hashes import Hashes
from fauna.catalog.schema import MASK
from fauna.catalog.values import NO_PASSWORD
from fauna.errors import error
from fauna.plan.context import current

_MARK: Final = secrets.token_hex(16)
"""The prefix of a hash that is copied between HASHED columns.  No text from a client begins with it."""


def _hashes() -> Hashes:
    hashes = current().session.hashes
    assert hashes is not None
    return hashes


def _text(value: Any) -> str:
    return value.decode("utf-8", "surrogateescape") if isinstance(value, bytes) else str(value)


def hashed(value: Any, column: str, *, loads: bool) -> Any:
    """Return the value that the column stores.

    loads  accept an existing hash unchanged, under a dump's sql_mode; otherwise a hash is refused, as no login could match it
    """
    if value is None:
        return None
    text = _text(value)
    if text.startswith(_MARK):
        return text[len(_MARK) :]
    if text == MASK:
        raise error("MASK_GIVEN", column)
    if is_hash(text):
        if loads or text == NO_PASSWORD:
            return text
        raise error("HASH_GIVEN", column)
    return _hashes().of(text)


def _marked_hash(value: Any) -> Any:
    return None if value is None else _MARK + value


def _marked_if_hash(value: Any) -> Any:
    return _MARK + value if isinstance(value, str) and is_hash(value) else value


def _masked_hash(value: Any) -> Any:
    return None if value is None else MASK


def _shown_hash(value: Any, database: str, table: str, column: str) -> Any:
    session = current().session
    # A row version from before the column became HASHED holds the password itself, which nobody sees.
    if value is None or (not value or is_hash(value)) and session.may_decrypt(database, table, column):
        return value
    return _never_shown(value, 1)


def _never_shown(value: Any, is_text: int) -> Any:
    if value is not None and not current().session.may_mask():
        raise error("SPECIFIC_ACCESS_DENIED", "DECRYPT")
    return MASK if is_text and value is not None else None


def _is_hash_of(stored: Any, value: Any, safe: int, column: str, advice: str) -> Any:
    if stored is None or value is None:
        return int(stored is None and value is None) if safe else None
    return _hashes().is_of(stored, _text(value), column, advice)


def _is_no_hash_of(stored: Any, value: Any, column: str, advice: str) -> Any:
    same = _is_hash_of(stored, value, 0, column, advice)
    return None if same is None else not same


def _is_choice_of(value: Any, other: Any, safe: int) -> Any:
    """Compare a text with `value`, which is a marked hash or another text."""
    if value is None or other is None:
        return int(value is None and other is None) if safe else None
    text = _text(value)
    if not text.startswith(_MARK):
        return text == _text(other)
    return _hashes().is_of(text[len(_MARK) :], _text(other), "an expression", "add a condition that leaves fewer rows")


def _hash_of(value: Any, column: str, loads: int) -> Any:
    return hashed(value, column, loads=bool(loads))


_FUNCTIONS: tuple[tuple[str, Callable[..., Any], int], ...] = (
    ("hash_of", _hash_of, 3),
    ("marked_hash", _marked_hash, 1),
    ("marked_if_hash", _marked_if_hash, 1),
    ("masked_hash", _masked_hash, 1),
    ("never_shown", _never_shown, 2),
    ("shown_hash", _shown_hash, 4),
    ("is_hash_of", _is_hash_of, 5),
    ("is_no_hash_of", _is_no_hash_of, 4),
    ("is_choice_of", _is_choice_of, 3),
)


def register_hashed(connection: apsw.Connection) -> None:
    """Make the functions above known to `connection`."""
    for name, function, arguments in _FUNCTIONS:
        connection.create_scalar_function(name, function, arguments)
