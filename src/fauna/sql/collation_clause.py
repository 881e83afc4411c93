"""Resolution of CHARACTER SET and COLLATE clauses to a collation."""

from __future__ import annotations

from fauna.catalog.charsets import charset_of, find_collation, in_charset, must_charset, must_collation
from fauna.errors import error


def resolve(charset: str | None, collation: str | None, default: str, inherited: str = "") -> str:
    """Return the collation that the two clauses ask for; `default` when neither is given.

    inherited  the collation of the enclosing database or server, whose character set CHARSET DEFAULT names; else `default`"""
    if charset == "default":
        charset = charset_of(inherited or default).name
    if collation is not None:
        own = must_charset(charset) if charset is not None else charset_of(default)
        found = must_collation(own.default_collation if collation == "default" else in_charset(collation, own.name))
        if charset is not None and must_charset(charset).name != found.charset:
            raise error("COLLATION_CHARSET_MISMATCH", found.name, must_charset(charset).name)
        return found.name
    return must_charset(charset).default_collation if charset is not None else default


def bytes_per_character(collation: str) -> int:
    """Return the maximum bytes per character in the collation's character set; 1 if there is none."""
    return charset_of(collation).maxlen if find_collation(collation) else 1
