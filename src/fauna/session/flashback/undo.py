"""The state of one table's part in FLASHBACK TRANSACTION, and the SQL terms that its steps share.

All rows are in tables of a private database, whose columns have the physical names and no types:

    was, made   the rows before and after the commit.  `n` numbers them, and is the same for the two forms of one row
    found       the present rows that matter, with the shard of each
    plan        for each `n`: the present row (`t`), whether that is a `conflict`, and whether the undo `applies`
    target      for each row of `was`, the row that the undo writes
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import batched
from typing import Any, Final

from fauna.catalog.literals import chained
from fauna.catalog.schema import Column, Index, Table
from fauna.catalog.sqlite.columns import ROWID, column_collation, key_part_text
from fauna.shard.scratch import Workspace
from fauna.sqltypes import Stored

KeyPart = tuple[Column, int | None]
"""A column, and the length of its prefix."""
ROW_ID: Final = "row_id"
"""The name of a row's id in the private tables, whether the id is hidden or a column too."""
_UNKNOWN: Final = hashlib.sha256(b"a value that FLASHBACK cannot convert").digest()
_BATCH_ROWS: Final = 512
_BATCH_VALUES: Final = 16_000
_BATCH_BYTES: Final = 4 << 20


@dataclass
class Undo:
    """The undo of a commit's changes to one table.

    name         the commit's name, for messages
    definitions  those of the table from the commit until today
    cells        today's columns that the commit may have assigned, by physical name
    opaque       the physical names of today's columns whose values after the commit cannot be derived
    row_bytes    the size of the largest row so far
    """

    space: Workspace
    name: str
    time_us: int
    definitions: Sequence[Table]
    on_cluster: bool
    cells: dict[str, Column] = field(default_factory=dict)
    opaque: set[str] = field(default_factory=set)
    row_bytes: int = 0

    def __post_init__(self) -> None:
        self.then, self.table = self.definitions[0], self.definitions[-1]
        self.was, self.made, self.found, self.plan, self.target = (
            f"{name}{self.table.id}" for name in ("was", "made", "found", "plan", "target")
        )
        self.key = self.key_of(self.table)
        self.written = [column for column in self.table.columns if not column.generated]
        unique = {part.column.lower() for index in self.table.indexes if index.unique for part in index.parts}
        self.columns = [each for each in self.table.columns if is_stored(each) or each.name.lower() in unique]
        self.names = [column.physical for column in self.columns]

    def key_of(self, table: Table) -> list[KeyPart]:
        """Return the key that identifies a row.  Without one, its hidden id does."""
        index = None if table.row_key else table.clustered_key if self.on_cluster else table.primary_key
        return parts_of(table, index) if index is not None else []

    @property
    def has_no_key(self) -> bool:
        """Whether the rows have been identified by their hidden ids all along."""
        return not any(map(self.key_of, self.definitions))

    @property
    def stored_tables(self) -> list[Table]:
        """A definition for each id that the table has had."""
        return list({table.id: table for table in self.definitions}.values())

    @property
    def label(self) -> str:
        return f"{self.table.schema}.{self.table.name}"

    def value(self, sql: str) -> Any:
        """Return the first value of a query, or None."""
        rows = list(self.space.rows(sql))
        return rows[0][0] if rows else None

    def measure(self, table: str) -> None:
        """Take the rows of a private table into account for the size of batches."""
        sizes = chained("+", [f"ifnull(octet_length({name}), 0)" for name in self.names])
        self.row_bytes = max(self.row_bytes, self.value(f"SELECT max({sizes}) FROM {table}") or 0)

    def batches(self, sql: str) -> Iterator[tuple[tuple[Any, ...], ...]]:
        """Yield the rows of a query in batches that fit in memory and in one statement."""
        width = len(self.names) + len(self.table.dropped_columns) + 1
        size = min(_BATCH_ROWS, _BATCH_VALUES // width, _BATCH_BYTES // (self.row_bytes + 1))
        return batched(self.space.rows(sql), max(size, 1), strict=False)


def is_stored(column: Column) -> bool:
    return column.stored or not column.generated


def parts_of(table: Table, index: Index) -> list[KeyPart]:
    return [(table.by_name[part.column.lower()], part.length) for part in index.parts]


def stored_name(name: str) -> str:
    """Return the name that a column of the private tables has in a shard."""
    return ROWID if name == ROW_ID else name


def key_names(key: Sequence[KeyPart]) -> list[str]:
    return [column.physical for column, _ in key] or [ROW_ID]


def key_terms(key: Sequence[KeyPart], alias: str = "") -> list[str]:
    """Return the expressions that a key compares.  `alias` ends with its dot."""
    terms = [
        key_part_text(column, length, alias + column.physical) + (column_collation(column) if length is None else "")
        for column, length in key
    ]
    return terms or [alias + ROW_ID]


def same_key(key: Sequence[KeyPart], one: str, other: str) -> str:
    return all_of(f"{a} IS {b}" for a, b in zip(key_terms(key, f"{one}."), key_terms(key, f"{other}."), strict=True))


def same_row(table: Table, key: Sequence[KeyPart], one: str, other: str) -> str:
    """Return `same_key`.  Where ciphertexts are bound to the key, another spelling of it is another row."""
    is_bound = any(column.is_encrypted and not column.is_deterministic for column in table.columns)
    return same_key(key, one, other) + (f" AND {same(key_names(key), one, other)}" if is_bound else "")


def same(names: Iterable[str], one: str, other: str) -> str:
    """Return the condition that two rows have exactly the same values in these columns."""
    return all_of(f"{one}.{name} IS {other}.{name} COLLATE BINARY" for name in names)


def all_of(conditions: Iterable[str]) -> str:
    return f"({chained('AND', conditions) or 1})"


def any_of(conditions: Iterable[str]) -> str:
    return f"({chained('OR', conditions) or 0})"


def listed(names: Iterable[str], alias: str) -> str:
    return ", ".join([f"{alias}.{name}" for name in names])


def unknown(value: Stored) -> bytes:
    """Return the placeholder for a value that today's column cannot hold.  Equal values have equal placeholders."""
    return _UNKNOWN + hashlib.sha256(repr(value).encode("utf-8", "surrogatepass")).digest()


def is_unknown(value: Stored) -> bool:
    return isinstance(value, bytes) and value.startswith(_UNKNOWN)


def is_unknown_sql(value: str) -> str:
    return f"({value} IS NOT NULL AND {value} COLLATE BINARY BETWEEN X'{_UNKNOWN.hex()}' AND X'{_UNKNOWN.hex()}{'ff' * 32}')"
