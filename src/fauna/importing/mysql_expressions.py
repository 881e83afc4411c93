"""Expressions in MySQL 8's definitions that mean something else in MariaDB's dialect."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final

from fauna.exporting.sql_text import group_end, masked

_EXTRACT: Final = re.compile(r"(?<!json_unquote\()(?<![\w$.])json_extract\(")
_COMPARED_AFTER: Final = re.compile(r" (?:[<=>]+|(?:not )?in) ")
_DIFFERENT: Final = {
    r"\bregexp_substr\s*\(": "REGEXP_SUBSTR returns '' instead of NULL if nothing matches",
    r"\b(?:inet6_aton|unhex|uuid_to_bin)\((?:[^()]|\([^()]*\))*\)+\s*(?:[&|^](?![&|])|<<|>>)": (
        "bit operators convert binary strings to numbers"
    ),
}


def with_json_types(view: str) -> str:
    """Make JSON_EXTRACT, which is how MySQL prints `->`, compare and sort by JSON type in FaunaDB."""
    insertions = [each for start, end in _extractions(masked(view)) for each in ((start, "cast("), (end, " as json)"))]
    for at, text in sorted(insertions, reverse=True):
        view = view[:at] + text + view[at:]
    return view


def difference_notes(definition: str) -> list[str]:
    """Report the expressions that are known to give other results than in MySQL."""
    mask = masked(definition).lower()
    found = [effect for pattern, effect in _DIFFERENT.items() if re.search(pattern, mask)]
    if any(_COMPARED_AFTER.match(mask, end) or mask.endswith(("= ", "< ", "> "), 0, start) for start, end in _extractions(mask)):
        found.append('a comparison with JSON_EXTRACT ignores the JSON type, so that "9" equals 9')
    return [f"may give different results than in MySQL: here {effect}" for effect in found]


def _extractions(mask: str) -> Iterator[tuple[int, int]]:
    for found in _EXTRACT.finditer(mask):
        end = group_end(mask, found.start())
        if not mask.startswith(" as json)", end):
            yield found.start(), end
