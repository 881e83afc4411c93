"""The gaps of a ledger's history in a change stream.

A stream waits at an open gap, which a comparison with the source may still erase. It has no row events within a closed one. The
transaction that ends a gap begins with a `LOST` event, and then empties the table and gives all its rows.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from typing import TYPE_CHECKING, Final

from fauna.catalog.lineage import present_table
from fauna.catalog.schema import Table
from fauna.chain.encoding import DELETE, INSERT, REWRITE, UPDATE, read_text
from fauna.changes.added_columns import as_rewritten
from fauna.txn.history import Past
from fauna.txn.history_gaps import Gap

if TYPE_CHECKING:
    from fauna.changes.table_definitions import TableDefinitions
    from fauna.shard.row_versions import Past as RowVersions

LOST: Final = "lost"
"""The op of an event that stands for a table's unknown changes in a gap."""
_OF_ROWS: Final = (INSERT, UPDATE, DELETE, REWRITE)


class LedgerGaps:
    """A reader's view of the gaps at one moment."""

    def __init__(self, past: Past) -> None:
        self._past, self.version = past, past.gaps.version
        self._starts, self._ends = past.gaps.bounds()

    def open_at(self, time_us: int) -> list[int]:
        """Return the ids of the tables whose open gap includes this time."""
        return [table_id for table_id, start_us in self._starts.items() if start_us <= time_us]

    def ending_at(self, time_us: int) -> dict[int, Gap]:
        return self._ends.get(time_us, {})

    def hides(self, table: Table, time_us: int) -> bool:
        return self._past.gaps.hides(table.id, time_us, time_us)

    def lost(self, time_us: int, before: TableDefinitions) -> list[Table]:
        """Return the tables of which a consumer may have rows from before a gap that ends at this time."""
        ended, found = self.ending_at(time_us), []
        for table in [each for each in before.entries.values() if each.id in ended]:
            earlier, later = self._past.catalog_at(ended[table.id].start_us - 1), self._past.catalog_at(time_us)
            successor = present_table(later, table) or later.relation(table.schema, table.name)
            if isinstance(successor, Table) and self.hides(successor, time_us):
                continue  # it was rebuilt, and the gap goes on under another id
            if present_table(earlier, table) or earlier.relation(table.schema, table.name):
                found.append(table)
        return found


def with_tables(past: RowVersions, time_us: int, names: Iterable[str], changes: Callable[[], Iterable[bytes]]) -> Iterator[bytes]:
    """Yield a block's changes, with all the rows of these physical tables in place of their corrections."""
    yield from (each for each in changes() if each[0] not in _OF_ROWS or read_text(each, 1)[0] not in names)
    past.know(time_us)
    for name in names:
        yield from as_rewritten(name, past.versions.current_at(name, time_us))
