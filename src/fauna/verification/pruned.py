"""Checks that pruned changes were past their retention, and that `fauna_pruned` agrees with the chain.

The history of each table's retention is in the catalog's changes, which are never pruned. The chain therefore shows which
changes may have been pruned by now, and the pruned changes show what `fauna_pruned` must contain.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any

from fauna.catalog.retention_history import RetentionHistory
from fauna.clock import shown
from fauna.verification.sums import TableSums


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
