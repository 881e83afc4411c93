"""The table and column names of a proved row change, derived from two other proved changes.

A change holds a physical table name and bare values. The table's row in `catalog_entries` gives the names and types, and the
engine's CREATE TABLE gives the order of the values.
"""

from __future__ import annotations

import json
import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, Final

from fauna.catalog.schema import Column, DroppedColumn
from fauna.catalog.sqlite.store import load_table
from fauna.catalog.values import column_type_text, to_python
from fauna.chain.document import ProofError
from fauna.errors import FaunaError
from fauna.sqltypes import Stored

ENTRIES: Final = "catalog_entries"
_ROW_ID: Final = "_rowid"
_QUOTED: Final = re.compile(r"'[^']*'|\"[^\"]*\"")
_COLUMN: Final = re.compile(r"[( ](_rowid|c\d+) (?:INTEGER|REAL|TEXT|BLOB|ANY)\b", re.ASCII)


@dataclass(frozen=True, slots=True)
class TableNames:
    """The names of a table. `columns` is in the order of its stored values, with None for the hidden row id."""

    database: str
    name: str
    columns: tuple[Column | DroppedColumn | None, ...]

    def as_json(self) -> dict[str, Any]:
        return {"database": self.database, "name": self.name, "columns": [_described(each) for each in self.columns]}

    def values(self, row: Sequence[Stored] | None) -> dict[str, Any] | None:
        """Return a row's Python values by column name. TIMESTAMP is in UTC; hashes and ciphertexts stay as they are stored."""
        if row is None:
            return None
        if len(row) != len(self.columns):
            raise ProofError(f"the row has {len(row)} values, but the table's definition has {len(self.columns)} columns")
        return {
            column.name: value if value is None or column.secret else to_python(column.sql_type)(value)
            for column, value in zip(self.columns, row, strict=True)
            if isinstance(column, Column) and not column.is_functional
        }


def _described(column: Column | DroppedColumn | None) -> dict[str, str]:
    if column is None:
        return {"name": _ROW_ID, "type": "bigint"}
    if isinstance(column, DroppedColumn):
        return {"name": column.physical, "type": "dropped"}
    return {"name": column.name, "type": column.secret.partition(" ")[0].lower() or column_type_text(column)}


def defines(entry: Sequence[Stored] | None, physical: str) -> bool:
    """Return whether a row of `catalog_entries` is a definition of this table."""
    return entry is not None and len(entry) == 4 and entry[0] == "table" and f"t{json.loads(str(entry[3]))['id']}" == physical


def creates(statement: str, physical: str) -> bool:
    return statement.startswith(f"CREATE TABLE {physical} (")


def table_names(physical: str, entry: Sequence[Stored] | None, creation: str) -> TableNames:
    """Derive the names; raise ProofError unless `entry` defines this table and `creation` creates it."""
    try:
        if entry is None or not defines(entry, physical) or not creates(creation, physical):
            raise ProofError(f"the definition in the proof is not that of table {physical}")
        table = load_table(str(entry[1]), str(entry[2]), str(entry[3]))
    except ProofError:
        raise
    except (FaunaError, ValueError, TypeError, KeyError) as problem:
        raise ProofError(f"the definition of table {physical} cannot be read: {problem}") from None
    columns: list[Column | DroppedColumn] = [column for column in table.columns if not column.generated or column.stored]
    columns += table.dropped_columns
    stored = {column.physical: column for column in sorted(columns, key=lambda each: each.number)}
    # A column that was added later comes last, wherever it is declared.
    order = dict.fromkeys([*_COLUMN.findall(_QUOTED.sub("", creation)), *stored])
    return TableNames(table.schema, table.name, tuple([stored.get(name) for name in order if name in stored or name == _ROW_ID]))
