"""Which retention has applied to each table id over time, as the catalog's changes in the chain tell.

Pruning uses the present values, also those of tables that no longer exist. Verification uses all, to know what may be missing.

DROP, TRUNCATE and an ALTER that copies the table end a table id. Its history is kept for the retention period, counted from that
end, and is then removed at once. The period is that of the table which continues the lineage, or of the last one that did. A
dropped database keeps its last period, and a new database of the same name has no say over its tables.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from fauna.catalog.lineage import lineage, successors
from fauna.catalog.retention import INHERITED, SERVER, limit_us
from fauna.catalog.sqlite.store import load_tables
from fauna.sqltypes import INT64_MAX, Row

_SLACK_US: Final = 60_000_000
"""The time after its commit for which a DDL statement may still be unknown to a running prune."""


class Change(NamedTuple):
    """A table id, or with `number` 0 a database, was created, renamed or given a retention. That is None if it was dropped."""

    time_us: int
    number: int
    lineage: int
    schema: str
    name: str
    retention: str | None


def changes_of(time_us: int, before: Sequence[Row], after: Sequence[Row]) -> list[Change]:
    """Return the changes of a commit, given the rows of `catalog_entries` that it has replaced and written."""
    found: list[Change] = []
    old, new = [{str(row[1]): json.loads(str(row[3])) for row in rows if row[0] == "database"} for rows in (before, after)]
    for name in old | new:
        if name in old and (name not in new or old[name].get("generation") != new[name].get("generation")):
            found.append(Change(time_us, 0, 0, name, "", None))
        if name in new:
            found.append(Change(time_us, 0, 0, name, "", new[name].get("retention", INHERITED)))
    were, are = load_tables(before), load_tables(after)
    earlier = {table.id: (table.schema, table.name, table.retention) for table in were}
    later = {table.id: (table.schema, table.name, table.retention) for table in are}
    for number, first in ({table.id: lineage(table) for table in were + are} | successors(were, are)).items():
        if number not in later:
            found.append(Change(time_us, number, first, *earlier[number][:2], None))
        elif later[number] != earlier.get(number):
            found.append(Change(time_us, number, first, *later[number]))
    return found


class RetentionHistory:
    """The changes of the first shard, in the order of its chain."""

    def __init__(self, changes: Iterable[Change] = ()) -> None:
        self._of_database: dict[str, list[Change]] = {}
        self._of_id: dict[int, list[Change]] = {}
        self._of_lineage: dict[int, list[Change]] = {}
        self.add(changes)

    def add(self, changes: Iterable[Change]) -> None:
        for change in changes:
            if not change.number:
                self._of_database.setdefault(change.schema, []).append(change)
                continue
            self._of_id.setdefault(change.number, []).append(change)
            if change.retention is not None:
                self._of_lineage.setdefault(change.lineage, []).append(change)

    def numbers(self) -> list[int]:
        return list(self._of_id)

    def ended(self) -> dict[int, int]:
        """Return the time at which each table id has ended, if it has."""
        return {number: changes[-1].time_us for number, changes in self._of_id.items() if changes[-1].retention is None}

    def latest(self, number: int) -> Change | None:
        """Return the last state of the table that has or continues this id, with the retention that now applies to it."""
        found = [changes for changes in self._lineages(number) if changes]
        return self._resolved(found[-1][-1:])[-1] if found else None

    def limit_us(self, number: int, now_us: int) -> int:
        """Return the time up to which the table id's changes may have been pruned by now, or 0 if none may."""
        changes = self._resolved(self._of_id.get(number, []))
        limit = _highest_limit_us(changes, now_us)
        if len(changes) > 1 and changes[-1].retention is None:
            # Directories of formats 2 and 3 have ids that were pruned by their own last retention.
            ended_us, own_us = changes[-1].time_us, limit_us(changes[-2].retention or INHERITED, now_us)
            if ended_us <= max([own_us, *[_highest_limit_us(self._resolved(each), now_us) for each in self._lineages(number)]]):
                return max(limit, ended_us)
        return limit

    def _lineages(self, number: int) -> Iterator[list[Change]]:
        """Yield the changes of a table id's lineage, and of the lineages that continued it."""
        first = 0
        while number in self._of_id and (following := self._of_id[number][-1].lineage) > first:
            first = number = following
            yield self._of_lineage.get(first, [])

    def _resolved(self, changes: Sequence[Change]) -> list[Change]:
        """Replace each inherited retention by those of the database and the server while it lasted."""
        return _filled(changes, lambda table: [] if table.schema == SERVER else self._inherited(table))

    def _inherited(self, table: Change) -> list[Change]:
        own: list[Change] = []
        for change in self._of_database.get(table.schema, ()):
            if change.retention is not None:
                own.append(change)
            elif change.time_us > table.time_us:
                break
        server = [change for change in self._of_database.get(SERVER, ()) if change.retention is not None]
        return _filled(own, lambda _: server)


def _filled(changes: Sequence[Change], inherited: Callable[[Change], Sequence[Change]]) -> list[Change]:
    found: list[Change] = []
    for change, end_us in zip(changes, [*[each.time_us for each in changes[1:]], INT64_MAX], strict=False):
        found.append(change)
        for other in inherited(change) if change.retention == INHERITED else ():
            if other.time_us <= change.time_us:
                found[-1] = change._replace(retention=other.retention)
            elif other.time_us < end_us:
                found.append(change._replace(time_us=other.time_us, retention=other.retention))
    return found


def _highest_limit_us(changes: Sequence[Change], now_us: int) -> int:
    """Return the highest limit that any of these consecutive retentions reached while it applied."""
    ends = [min(now_us, change.time_us + _SLACK_US) for change in changes[1:]] + [now_us]
    return max([limit_us(each.retention or INHERITED, end_us) for each, end_us in zip(changes, ends, strict=False)], default=0)
