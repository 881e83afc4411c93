"""Checks that pruned changes were past their retention, and that `fauna_pruned` agrees with the chain.

The history of each table's retention is in the catalog's changes, which are never pruned. The chain therefore shows which
changes may have been pruned by now, and the pruned changes show what `fauna_pruned` must contain.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Final

from fauna.catalog.retention import limit_us
from fauna.clock import shown
from fauna.verification.sums import TableSums

_SLACK_US: Final = 60_000_000
"""The time after its commit for which a DDL statement may still be unknown to a running prune."""


class RetentionHistory:
    """The retention history of all tables, built from `Fold.retentions` of the first shard in chain order."""

    def __init__(self, changes: Iterable[tuple[int, int, int, str | None]]) -> None:
        self._by_id: dict[int, list[tuple[int, str | None]]] = {}
        self._by_lineage: dict[int, list[tuple[int, str | None]]] = {}
        self._lineages: dict[int, int] = {}
        for time_us, number, lineage, retention in changes:
            self._by_id.setdefault(number, []).append((time_us, retention))
            self._lineages[number] = lineage
            known = self._by_lineage.setdefault(lineage, [])
            if retention is not None and (not known or known[-1][1] != retention):
                known.append((time_us, retention))

    def limit_us(self, number: int, now_us: int) -> int:
        """Return the time up to which the table's changes may have been pruned by now, or 0 if none may."""
        changes = self._by_id.get(number, [])
        limit = _highest_limit_us(changes, now_us)
        if len(changes) > 1 and changes[-1][1] is None:
            # An ended table id is pruned at once, by its lineage's retention. Earlier releases applied its own last retention.
            ended_us, own_us = changes[-1][0], limit_us(changes[-2][1] or "", now_us)
            if ended_us <= max(own_us, *(_highest_limit_us(each, now_us) for each in self._retentions_after(number))):
                return max(limit, ended_us)
        return limit

    def _retentions_after(self, number: int) -> Iterator[list[tuple[int, str | None]]]:
        """Yield the retentions of a table id's lineage, and of the lineages that continued it."""
        lineage = self._lineages[number]
        yield self._by_lineage[lineage]
        while (following := self._lineages.get(lineage, 0)) > lineage:
            lineage = following
            yield self._by_lineage[lineage]


def _highest_limit_us(changes: Sequence[tuple[int, str | None]], now_us: int) -> int:
    """Return the highest limit that any of these consecutive retentions reached while it applied."""
    ends = [min(now_us, time_us + _SLACK_US) for time_us, _ in changes[1:]] + [now_us]
    return max([limit_us(retention or "", end_us) for (_, retention), end_us in zip(changes, ends, strict=False)], default=0)


def number_of(table: str) -> int:
    """Return the id of a user table, or 0 for any other table."""
    return int(table[1:]) if table[:1] == "t" and table[1:].isdecimal() else 0


def disallowed(table: str, sums: TableSums, terms: RetentionHistory, now_us: int) -> str:
    """Return why the table's changes should not have been pruned, or "" if pruning was allowed."""
    limit = terms.limit_us(number_of(table), now_us)
    if sums.pruned_us <= limit:
        return ""
    kept = f"from {shown(limit)} UTC on" if limit else "forever"
    return f"changes made at {shown(sums.pruned_us)} UTC were pruned, but the table's retention keeps changes {kept}"


def differences(recorded: Sequence[Any] | None, sums: TableSums, height: int) -> Iterator[str]:
    """Yield the differences between a row of `fauna_pruned` (None if absent) and a chain of `height` blocks."""
    if recorded is None:
        if sums.pruned_all:
            yield f"{sums.pruned_all} changes are pruned, but no pruning is recorded"
        return
    _, until_us, last, looked, changes = recorded
    if not all(isinstance(each, int) for each in recorded[1:]):
        yield "the record of pruned changes cannot be read"
        return
    if (until_us, last) != (sums.pruned_us, sums.pruned_height):
        found = f"the last pruned change is in block {sums.pruned_height}, {shown(sums.pruned_us)} UTC"
        yield f"history is recorded as kept from block {last}, {shown_or_number(until_us)} on; {found}"
    if changes != sums.pruned_all:
        yield f"{changes} changes are recorded as pruned, but {sums.pruned_all} were actually pruned"
    if not sums.pruned_height - 1 <= looked <= height:
        yield f"pruning is recorded as having scanned up to block {looked}, which does not fit the chain"
    elif 0 < sums.whole_height <= looked:
        yield f"changes are recorded as pruned up to block {looked}, but block {sums.whole_height} still has some"


def shown_or_number(time_us: int) -> str:
    """Format a time, or return the bare number if it is out of range."""
    try:
        return f"{shown(time_us)} UTC"
    except OverflowError, ValueError:
        return str(time_us)
