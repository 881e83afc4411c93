"""The layout of a table's rows and its unique keys, as SQLite has them."""

from __future__ import annotations

import re
from collections.abc import Callable, Hashable, Sequence
from dataclasses import dataclass
from operator import itemgetter
from typing import Any, Final

import apsw

from fauna.shard.engine_errors import NoSuchObject
from fauna.shard.searches import key_prefix
from fauna.shard.sqlite.columns import is_without_rowid, read_columns
from fauna.sqltypes import Row, Stored

EqualKey = Callable[[str, str], Stored]
"""From a collation and a text to a key that is equal exactly for the texts that the collation calls equal."""
KeyOf = Callable[[Row], tuple[Hashable, ...]]

HIDDEN_ROWID: Final = "_rowid"
_EXPRESSION: Final = -2  # the column number that SQLite reports for an index part that is an expression
_PREFIX: Final = re.compile(r"substr\((\w+), 1, (\d+)\)", re.ASCII)


def binary_equal_key(collation: str, text: str) -> Stored:
    """Return the equality key for an engine whose only collation is SQLite's BINARY."""
    return text


def values_at(positions: Sequence[int]) -> Callable[[Sequence[Any]], Any]:
    """Return the function that picks these positions of a tuple, as a tuple."""
    if len(positions) > 1:
        return itemgetter(*positions)
    return itemgetter(slice(positions[0], positions[0] + 1) if positions else slice(0))


def comparable(positions: Sequence[int], collations: Sequence[str], equal_key: EqualKey, lengths: Sequence[int] = ()) -> KeyOf:
    """Return the function from a row to a key that is equal exactly if the values at these positions are."""
    pick = values_at(positions)
    if set(collations) <= {"BINARY"} and not any(lengths):
        return pick
    parts = list(zip(positions, collations, lengths or [0] * len(positions), strict=True))

    def key_of(row: Row) -> tuple[Hashable, ...]:
        key = []
        for at, collation, length in parts:
            value = key_prefix(row[at], length) if length else row[at]
            key.append(equal_key(collation, value) if type(value) is str and collation != "BINARY" else value)
        return tuple(key)

    return key_of


@dataclass(frozen=True, slots=True)
class Shape:
    """A table in SQLite. Positions count the stored columns, which are all but the VIRTUAL ones.

    positions    by name; `_rowid_` names the column that is the rowid
    computed     the positions of STORED generated columns
    rowid        the position of the column that is the rowid, or -1
    primary      the positions of the primary key of a table WITHOUT ROWID; otherwise empty
    reals        the positions of REAL columns that have a default
    unique_keys  the keys besides the rowid; None if one cannot be computed from a stored row
    row_key      the one of them that InnoDB would take as the primary key, or None
    secondary    the columns of each of them that InnoDB would store in a secondary index
    key_columns  picks the values on which the unique keys depend
    """

    name: str
    columns: tuple[str, ...]
    positions: dict[str, int]
    collations: tuple[str, ...]
    computed: frozenset[int]
    rowid: int
    primary: tuple[int, ...]
    reals: tuple[int, ...]
    unique_keys: tuple[KeyOf, ...] | None
    row_key: KeyOf | None
    secondary: frozenset[tuple[str, ...]]
    key_columns: Callable[[Row], Any]

    @property
    def has_hidden_rowid(self) -> bool:
        return self.rowid >= 0 and self.columns[self.rowid] == HIDDEN_ROWID

    @property
    def select(self) -> str:
        """Return the query for the stored row with a rowid."""
        return f'SELECT {", ".join([f'"{name}"' for name in self.columns])} FROM "{self.name}" WHERE rowid = ?'


def read_shape(connection: apsw.Connection, table: str, equal_key: EqualKey = binary_equal_key) -> Shape:
    """Read a table's shape. Raise NoSuchObject if there is no such table."""
    execute = connection.execute
    found = read_columns(execute, table)
    if not found.columns:
        raise NoSuchObject(f"no such table: {table}")
    stored, without_rowid = found.stored, is_without_rowid(execute, table)
    positions = {column.name: at for at, column in enumerate(stored)}
    rowid = positions[found.rowid] if found.rowid and not without_rowid else -1
    keys = _unique_keys(connection, table, [positions.get(column.name, -1) for column in found.columns], positions)
    keys_of = [comparable(at, collations, equal_key, lengths) for at, collations, lengths in keys or ()]
    metadata = [connection.column_metadata("main", table, column.name) for column in stored]
    primary = next((place for place, key in enumerate(keys or ()) if all(metadata[at][2] for at in key[0])), None)
    clustered = primary if rowid < 0 or found.rowid == HIDDEN_ROWID else None
    return Shape(
        table,
        tuple(positions),
        positions | ({"_rowid_": rowid} if rowid >= 0 else {}),
        tuple([each[1] for each in metadata]),
        frozenset([at for at, column in enumerate(stored) if column.computed]),
        rowid,
        tuple([positions[name] for name in found.key]) if without_rowid else (),
        tuple([at for at, column in enumerate(stored) if column.declared == "REAL" and column.default]),
        None if keys is None else tuple(keys_of),
        None if primary is None else keys_of[primary],
        frozenset([tuple([stored[at].name for at in key[0]]) for place, key in enumerate(keys or ()) if place != clustered]),
        tuple if keys is None else values_at(sorted({at for key in keys for at in key[0]})),
    )


def _unique_keys(connection: apsw.Connection, table: str, stored_at: list[int], positions: dict[str, int]) -> list[Any] | None:
    """Return the positions, collations and prefix lengths of each unique index, the latest first, which is the primary key."""
    keys = []
    indexes: list[Any] = connection.execute(f'PRAGMA index_list("{table}")').fetchall()
    for _, name, _, _, is_partial in [index for index in indexes if index[2]]:
        parts: list[Any] = [part for part in connection.execute(f'PRAGMA index_xinfo("{name}")') if part[5]]
        prefixes = []
        if expressions := sum([part[1] == _EXPRESSION for part in parts]):
            prefixes = _PREFIX.findall(str(connection.execute("SELECT sql FROM sqlite_schema WHERE name = ?", (name,)).get))
        if is_partial or len(prefixes) != expressions:
            return None
        key = []
        for _, number, _, _, collation, _ in parts:
            column, length = prefixes.pop(0) if number == _EXPRESSION else ("", 0)
            key.append((positions.get(column, -1) if column else stored_at[number], collation, int(length)))
        if any(part[0] < 0 for part in key):
            return None
        keys.append(tuple(zip(*key, strict=True)))
    return keys
