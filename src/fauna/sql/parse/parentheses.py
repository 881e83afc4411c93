"""What a parenthesis opens: a query, or something else."""

from __future__ import annotations

from typing import Final

from fauna.sql.parse.core import Stream

_QUERY_GOES_ON: Final = frozenset(
    {"UNION", "EXCEPT", "INTERSECT", "MINUS", "ORDER", "LIMIT", "OFFSET", "FETCH", "FOR", "LOCK", "INTO"}
)
_OPENERS: Final = frozenset({"SELECT", "WITH", "VALUES", "TABLE"})


def at_query(p: Stream) -> bool:
    """Whether what starts here is a query, perhaps in parentheses.

    `((SELECT 1) UNION SELECT 2)` is; `((SELECT 1) + 1)` and `((SELECT 1) a JOIN b)` are not: what follows an inner
    parenthesis tells.  Decided by looking ahead, so that nothing is ever parsed twice.
    """
    first = p.position
    innermost = first
    while p.tokens[innermost].key == "(":
        innermost += 1
    opener = p.tokens[innermost].key
    if opener not in _OPENERS or (opener == "VALUES" and innermost == first):
        return False
    closing = _closing(p)
    for position in range(innermost - 1, first, -1):
        end = closing.get(position)
        if end is None:
            return True  # never closed: an error wherever it is reported
        following = p.tokens[end + 1].key
        if following != ")" and following not in _QUERY_GOES_ON:
            return False
    return True


def _closing(p: Stream) -> dict[int, int]:
    """Where each parenthesis closes, by positions of tokens."""
    if p.closing is None:
        p.closing = {}
        open_: list[int] = []
        for position, token in enumerate(p.tokens):
            if token.key == "(":
                open_.append(position)
            elif token.key == ")" and open_:
                p.closing[open_.pop()] = position
    return p.closing
