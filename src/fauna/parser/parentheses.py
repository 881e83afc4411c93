"""Lookahead that decides whether a parenthesis opens a query."""

from __future__ import annotations

from typing import Final

from fauna.parser.core import Stream
from fauna.parser.keywords import RESERVED
from fauna.parser.lexer import QUOTED, WORD

_QUERY_CONTINUES: Final = frozenset(
    {"UNION", "EXCEPT", "INTERSECT", "MINUS", "ORDER", "LIMIT", "OFFSET", "FETCH", "FOR", "LOCK", "INTO"}
)
_OPENERS: Final = frozenset({"SELECT", "WITH", "VALUES", "TABLE"})


def at_query(p: Stream) -> bool:
    """Return whether a query, possibly in parentheses, starts here.

    `((SELECT 1) UNION SELECT 2)` is a query; `((SELECT 1) + 1)` and `((SELECT 1) a JOIN b)` are not.  The token after an
    inner parenthesis decides.  Looking ahead avoids parsing anything twice.
    """
    first = p.position
    innermost = first
    while p.tokens[innermost].key == "(":
        innermost += 1
    opener = p.tokens[innermost].key
    if opener not in _OPENERS or (opener == "VALUES" and (innermost == first or _is_values_function(p, innermost))):
        return False
    closing = _closing(p)
    for position in range(innermost - 1, first, -1):
        end = closing.get(position)
        if end is None:
            return True  # never closed: an error wherever it is reported
        following = p.tokens[end + 1].key
        if following != ")" and following not in _QUERY_CONTINUES:
            return False
    return True


def _is_values_function(p: Stream, position: int) -> bool:
    """Return whether the VALUES at `position` is VALUES(column) of an upsert, rather than a list of rows."""
    ahead = position - p.position + 2
    name = p.peek(ahead)
    if p.peek(ahead - 1).key != "(" or not (name.kind == QUOTED or name.kind == WORD and name.key not in RESERVED):
        return False
    while p.peek(ahead + 1).key == ".":
        ahead += 2
    following = p.peek(ahead + 2).key
    is_rows = following in _QUERY_CONTINUES or following == "," and p.peek(ahead + 3).key == "("
    return p.peek(ahead + 1).key == ")" and not is_rows


def _closing(p: Stream) -> dict[int, int]:
    """Return the token position of the closing parenthesis for each opening one."""
    if p.closing is None:
        p.closing = {}
        open_: list[int] = []
        for position, token in enumerate(p.tokens):
            if token.key == "(":
                open_.append(position)
            elif token.key == ")" and open_:
                p.closing[open_.pop()] = position
    return p.closing
