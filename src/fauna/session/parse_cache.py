"""The parse cache for short statements: clients repeat SET and SHOW, and a query with a new digest is parsed twice."""

from __future__ import annotations

from typing import Final

from fauna.bounded_cache import BoundedCache
from fauna.parser import Parsed, ast, parse_full

TEXTS_MAX: Final = 512
CHARACTERS_MAX: Final = 512  # length limit of a cached text
# No statement that may hold a password.
_KEPT: Final = (
    ast.QueryStatement, ast.SetStatement, ast.Show, ast.Describe, ast.Savepoint, ast.Rollback, ast.Commit, ast.StartTransaction,
)  # fmt: skip


class ParseCache:
    """A cache of syntax trees.  It relies on the GIL's atomic dictionary operations; a lost entry is only parsed again."""

    def __init__(self) -> None:
        self._texts: BoundedCache[tuple[str, int], Parsed] = BoundedCache(TEXTS_MAX)

    def parse(self, text: str, flags: int) -> Parsed:
        """Parse a text without markers, under the given parser flags."""
        found = self._texts.get((text, flags))
        if found is None:
            found = parse_full(text, flags, markers=False)
            if len(text) <= CHARACTERS_MAX and type(text) is str and isinstance(found.statement, _KEPT):
                self._texts.put((text, flags), found)
        return found
