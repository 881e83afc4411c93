"""A statement's text with holes for its first literals: by it C knows texts of the same shape (`native/text_arguments.c`)."""

from __future__ import annotations

import re
from typing import Final

from fauna.sql.shape import INT32, STRING, Lifted

_PLACEHOLDERS: Final = re.compile(f"([{INT32}{STRING}])")


def text_template(text: str, lifted: Lifted, holes: int) -> str | None:
    """`text` with the placeholder of each of its first `holes` literals in that one's place; the others stay.

    None unless all of them are small whole numbers and strings in single quotes, written as plainly as they can be."""
    pieces = _PLACEHOLDERS.split(lifted.shape)
    before, found, after = text.partition(lifted.text)
    if not found or len(pieces) != 2 * len(lifted.literals) + 1 or _PLACEHOLDERS.search(text):
        return None
    written = pieces.copy()
    written[1::2] = [f"'{value}'" if isinstance(value, str) else str(value) for value in lifted.literals]
    if "".join(written) != lifted.text:
        return None
    return before + "".join(pieces[: 2 * holes] + written[2 * holes :]) + after
