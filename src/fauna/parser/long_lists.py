"""Normalization of `IN (1, 2, 3, …)` with a hundred or more constants to a single literal that holds them all.

The statement then has the same digest whatever the length of its list, so one plan serves it, and the parser and the binder
see only the first constant.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from typing import Final, NamedTuple

from fauna import deferred

LISTED_MIN: Final = 100
"""Constants of a list from which on it is given to SQLite as one value."""

INTEGERS: Final = "\x0f"
STRINGS: Final = "\x10"
_SIGN: Final = deferred.pattern("[\x01-\x08\x0e\x11]")


class Shortened(NamedTuple):
    """A `parser.normalize.Normalized` with long lists as tuples among the literals; `text` keeps the first constant of each."""

    digest: str
    literals: tuple[object, ...]
    text: str


def _lists(integers: str, strings: str) -> re.Pattern[str]:
    runs = "|".join([rf"(?:[{signs}]\s*+,\s*+){{{LISTED_MIN - 1},}}+[{signs}]" for signs in (integers, strings)])
    return re.compile(rf"\bIN\s*+\(\s*+({runs})\s*+\)", re.I)


_LISTS: Final = _lists("\x01\x02", "\x07")  # as `parser.normalize` signs integers of up to 64 bits, and strings


def shorten(digest: str, literals: Sequence[object], read: Callable[[], tuple[Sequence[str], Sequence[int]]]) -> Shortened | None:
    """Collapse each long list to one literal; return None if there is none.

    read  returns the text in pieces, and which of them are the literals
    """
    found = list(_LISTS.finditer(digest))
    if not found:
        return None
    written, places = read()
    digests: list[str] = []
    values: list[object] = []
    texts: list[str] = []
    digest_at = value_at = text_at = 0
    for run in found:
        first = value_at + len(_SIGN.findall(digest, digest_at, run.start(1)))
        last = first + len(_SIGN.findall(run[1])) - 1
        digests += [digest[digest_at : run.start(1)], STRINGS if run[1][0] == "\x07" else INTEGERS]
        values += [*literals[value_at:first], tuple(literals[first : last + 1])]
        texts += written[text_at : places[first] + 1]
        digest_at, value_at, text_at = run.end(1), last + 1, places[last] + 1
    return Shortened(
        "".join([*digests, digest[digest_at:]]), (*values, *literals[value_at:]), "".join([*texts, *written[text_at:]])
    )
