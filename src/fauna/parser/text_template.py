"""A statement template with gaps for its first literals, by which `native/text_arguments.c` matches texts of one digest."""

from __future__ import annotations

import re
from typing import Final

from fauna.parser.normalize import INT32, STRING, Normalized, pieces

_PLACEHOLDERS: Final = re.compile(f"([{INT32}{STRING}])")


def text_template(text: str, normalized: Normalized, holes: int, flags: int = 0) -> str | None:
    """`text` with the placeholder of each of its first `holes` literals in that one's place; the others stay.

    None unless all of them are small whole numbers and strings in single quotes, written as plainly as they can be."""
    placeholders = _PLACEHOLDERS.findall(normalized.digest)
    parts, places = pieces(text, flags)
    if not len(placeholders) == len(places) == len(normalized.literals) or _PLACEHOLDERS.search(text):
        return None
    if [parts[place] for place in places] != [f"'{v}'" if isinstance(v, str) else str(v) for v in normalized.literals]:
        return None
    for place, placeholder in zip(places[:holes], placeholders, strict=False):
        parts[place] = placeholder
    return "".join(parts)
