"""A statement template with gaps for its first literals, by which `native/text_arguments.c` matches texts of one digest."""

from __future__ import annotations

import re
from typing import Final

from fauna.parser.normalize import INT32, STRING, Normalized, pieces

_PLACEHOLDERS: Final = re.compile(f"([{INT32}{STRING}])")


def text_template(text: str, normalized: Normalized, holes: int, flags: int = 0) -> str | None:
    """Return `text` with its first `holes` literals replaced by their placeholders.

    Return None unless all of those are small integers or single-quoted strings in their plainest spelling.
    """
    placeholders = _PLACEHOLDERS.findall(normalized.digest)
    parts, places = pieces(text, flags)
    if not len(placeholders) == len(places) == len(normalized.literals) or _PLACEHOLDERS.search(text):
        return None
    if [parts[place] for place in places] != [f"'{v}'" if isinstance(v, str) else str(v) for v in normalized.literals]:
        return None
    for place, placeholder in zip(places[:holes], placeholders, strict=False):
        parts[place] = placeholder
    return "".join(parts)
