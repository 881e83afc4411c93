"""The tables that exist at a given block, and the stored order of their columns.

Both come from the chains: the catalog is stored as rows on the first shard, and each shard's blocks have the statements that
created its tables. Each header names the latest DDL block, so these blocks form a linked list and the others need not be
read.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import Final, Protocol

from fauna.bounded_cache import BoundedCache
from fauna.catalog.placement import SINGLE_SHARD
from fauna.catalog.schema import Table
from fauna.catalog.sqlite import store
from fauna.chain.encoding import DELETE, INSERT, RESET, SCHEMA, UPDATE, Change, Header, decode_change, text
from fauna.shard.reading_blocks import Blocks

TableName = tuple[str, str]
_ENTRIES: Final = "catalog_entries"
_DEFINING: Final = (bytes([RESET]), bytes([SCHEMA]), *[bytes([kind]) + text(_ENTRIES) for kind in (INSERT, UPDATE, DELETE)])
"""How the encoded changes begin that affect definitions."""
_MANY_ROWS: Final = 1000
_OF_LARGE_BLOCKS: Final[BoundedCache[bytes, list[Change]]] = BoundedCache(256)
"""By the block's Merkle root."""
_TABLE: Final = re.compile(r"\s*(CREATE|ALTER|DROP) TABLE (?:IF (?:NOT )?EXISTS )?\"?(t\d+)\b", re.ASCII)
_ADDED: Final = re.compile(r"\s*ALTER TABLE \"?\w+\"? ADD COLUMN \"?(\w+)", re.ASCII)
_TEXTS: Final = re.compile(r"'(?:[^']|'')*'")


@dataclass(frozen=True)
class TableDefinitions:
    """An immutable set of table definitions. Each DDL block produces a new one.

    entries   the tables, by database and name
    layouts   a table's stored columns in order, by shard and physical name
    """

    entries: Mapping[TableName, Table] = field(default_factory=dict)
    layouts: Mapping[tuple[int, str], tuple[str, ...]] = field(default_factory=dict)

    @cached_property
    def tables(self) -> Mapping[str, Table]:
        """Return the tables by physical name."""
        return {table.physical: table for table in self.entries.values()}

    def has_rows_of(self, table: Table) -> bool:
        """Tell whether the chain records a table's rows. A cluster can have tables without history."""
        return (SINGLE_SHARD, table.physical) in self.layouts


class StoredColumns(Protocol):
    """A thread-safe lookup of the columns that a table's rows store."""

    def of(self, statement: str, table: str) -> tuple[str, ...]:
        """Return, in order, the stored columns of the `table` that a generated CREATE TABLE creates."""
        ...

    def close(self) -> None: ...


def defining(changes: Iterable[bytes]) -> list[Change]:
    """Return the changes of a block that affect definitions, in order."""
    return [decode_change(change) for change in changes if change.startswith(_DEFINING)]


def defining_in(chain: Blocks, header: Header) -> list[Change]:
    """Return the `defining` changes of a DDL block.  One that has rebuilt a table is read only once."""
    found = _OF_LARGE_BLOCKS.get(header.root)
    if found is None:
        found = defining(chain.changes_at(header.height))
        if header.changes - len(found) >= _MANY_ROWS:
            _OF_LARGE_BLOCKS.put(header.root, found)
    return found


def after(before: TableDefinitions, shard: int, changes: Sequence[Change], columns: StoredColumns) -> TableDefinitions:
    """Return the definitions after one block's changes. The catalog comes from the first shard."""
    entries, stored = dict(before.entries), dict(before.layouts)
    _apply(entries, stored, shard, changes, columns)
    return TableDefinitions(entries, stored)


def _apply(
    entries: dict[TableName, Table], stored: dict[tuple[int, str], tuple[str, ...]], shard: int, changes: Sequence[Change],
    columns: StoredColumns,
) -> None:  # fmt: skip
    for change in changes:
        if change.kind == SCHEMA:
            _define(stored, shard, change.statement, columns)
        elif change.table == _ENTRIES and shard == SINGLE_SHARD:
            row = change.row_before
            if row is not None and row[0] == "table":
                entries.pop((str(row[1]), str(row[2])), None)
            row = change.row_after
            if row is not None and row[0] == "table":
                schema, name = str(row[1]), str(row[2])
                entries[schema, name] = store.load_table(schema, name, str(row[3]))


def _define(stored: dict[tuple[int, str], tuple[str, ...]], shard: int, statement: str, columns: StoredColumns) -> None:
    found = _TABLE.match(statement)
    if found is None:
        return
    verb, name = found.groups()
    if verb == "CREATE":
        stored[shard, name] = columns.of(statement, name)
    elif verb == "DROP":
        stored.pop((shard, name), None)
    else:
        added = _ADDED.match(statement)
        # An added generated column is always virtual, so it is not stored.
        if added is not None and " GENERATED ALWAYS AS " not in _TEXTS.sub("", statement):
            stored[shard, name] = (*stored[shard, name], added[1])


def defining_heights(chain: Blocks, height: int) -> tuple[int, ...]:
    """Return the heights of the DDL blocks up to `height`, latest first."""
    found: list[int] = []
    while height > 0:
        header = chain.must_get_header(height)
        if not header.schema:
            break
        found.append(header.schema)
        height = header.schema - 1
    return tuple(found)


def at(chains: Sequence[Blocks], heights: Sequence[int], columns: StoredColumns) -> TableDefinitions:
    """Return the definitions as of the given height on each shard."""
    places = []
    for shard, (chain, height) in enumerate(zip(chains, heights, strict=True)):
        places += [(chain.must_get_header(each).time_us, shard, each) for each in defining_heights(chain, height)]
    entries: dict[TableName, Table] = {}
    stored: dict[tuple[int, str], tuple[str, ...]] = {}
    for _, shard, height in sorted(places):
        chain = chains[shard]
        _apply(entries, stored, shard, defining_in(chain, chain.must_get_header(height)), columns)
    return TableDefinitions(entries, stored)
