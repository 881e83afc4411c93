"""A statement template with gaps for its first literals, by which `native/text_arguments.c` matches texts of one digest."""

from __future__ import annotations

import re
from collections.abc import Sequence
from enum import Enum, auto
from typing import Final

from fauna.parser.normalize import INT32, STRING, Normalized, pieces

FIXED_INT32: Final = "\x12"
FIXED_STRING: Final = "\x13"
"""Marks before a literal that stays in the template and is also an argument."""
_ANY_COMMENT: Final = "/*\x14*/"
_PLAIN_COMMENT: Final = re.compile(r"/\*(?![!M+])[ -)+-~]*\*/")  # what C accepts in its place
_PLACEHOLDERS: Final = re.compile(f"([{INT32}{STRING}])")
_MARKS: Final = re.compile(f"[{INT32}{STRING}\x12-\x14]")


class Hole(Enum):
    """What a matching text has in place of a literal.

    ANY     any literal of its class
    FIXED   the same literal
    DIGITS  a string of digits, whose argument is their integer
    """

    ANY = auto()
    FIXED = auto()
    DIGITS = auto()


def text_template(
    text: str, normalized: Normalized, holes: Sequence[Hole], flags: int = 0, *, any_comments: bool = False
) -> str | None:
    """Return `text` with its first literals replaced as `holes` says.  any_comments: its plain comments may differ too.

    Return None unless all literals are small integers or single-quoted strings in their plainest spelling.
    """
    placeholders = _PLACEHOLDERS.findall(normalized.digest)
    parts, places = pieces(text, flags)
    if not len(holes) <= len(placeholders) == len(places) == len(normalized.literals) or _MARKS.search(text):
        return None
    if [parts[place] for place in places] != [f"'{v}'" if isinstance(v, str) else str(v) for v in normalized.literals]:
        return None
    for place, placeholder, hole in zip(places, placeholders, holes, strict=False):
        if hole is Hole.FIXED:
            parts[place] = (FIXED_STRING if placeholder == STRING else FIXED_INT32) + parts[place]
        else:
            parts[place] = f"'{INT32}'" if hole is Hole.DIGITS and placeholder == STRING else placeholder
    if any_comments:
        parts[1::2] = [_ANY_COMMENT if _PLAIN_COMMENT.fullmatch(part) else part for part in parts[1::2]]
    return "".join(parts)
