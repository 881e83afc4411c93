"""A bound on SQLite's merging of subqueries, which copies a column's expression to each place that names the column.

Nested subqueries that each name a column twice double the statement at every level, and preparing it cannot be interrupted.
"""

from __future__ import annotations

from collections import Counter
from typing import Final

from fauna import deferred

COPIES_MAX: Final = 1_000
_COLUMN: Final = deferred.pattern(r"\b(\w+)\.(\w+)")


class MergedCopies:
    """For each subquery in FROM or WITH, an estimate of how often merging it copies one expression of those inside."""

    def __init__(self) -> None:
        self._copies: dict[str, int] = {}

    def alias(self, alias: str, name: str) -> None:
        """Record that a CTE is read under an alias."""
        self._copies[alias] = self._copies.get(name, 1)

    def may_merge(self, name: str, text: str) -> bool:
        """Record a subquery, after those inside it. Return False if it must be materialized.

        The inner ones are forgotten, because their text recurs in every enclosing subquery."""
        uses = Counter(_COLUMN.findall(text)) if self._copies else {}
        copies = max([count * self._copies.pop(alias, 0) for (alias, _), count in _most_used_first(uses)], default=1)
        self._copies[name] = max(copies, 1) if copies <= COPIES_MAX else 1
        return copies <= COPIES_MAX


def _most_used_first(uses: dict[tuple[str, str], int]) -> list[tuple[tuple[str, str], int]]:
    return sorted(uses.items(), key=lambda each: -each[1])
