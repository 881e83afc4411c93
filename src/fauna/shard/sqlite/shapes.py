"""The layout of a table's rows and its unique keys, as SQLite has them."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Hashable, Sequence
from functools import partial
from operator import itemgetter
from typing import Any, Final

import apsw

from fauna import deferred
from fauna.nodes import immutable
from fauna.shard.engine_errors import NoSuchObject
from fauna.shard.searches import key_prefix
from fauna.shard.sqlite.columns import is_without_rowid, read_columns
from fauna.shard.sqlite.schema_edits import virtual_expressions
from fauna.sqltypes import Row, Stored

EqualKey = Callable[[str, str], Stored]
"""From a collation and a text to a key that is equal exactly for the texts that the collation calls equal."""
Compute = Callable[[str, Row], Row | None]
"""From a query and its parameters to its only row, or to None if it fails."""
KeyOf = Callable[[Row], tuple[Hashable, ...]]

UNKNOWN_KEY: Final = (object(),)
"""The key of a row whose VIRTUAL columns cannot be computed. It may equal any other."""
HIDDEN_ROWID: Final = "_rowid"
_EXPRESSION: Final = -2  # the column number that SQLite reports for an index part that is an expression
_PREFIX: Final = deferred.pattern(r"substr\((\w+), 1, (\d+)\)", re.ASCII)
_OF_EMPTY: Final = deferred.pattern(r"i\d+_\d+e")  # the partial index of empty prefixes, which the key's main index covers here
_DEFINITION: Final = "SELECT sql FROM sqlite_schema WHERE name = ?"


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


@immutable
class Shape:
    """A table in SQLite. Positions count the stored columns, which are all but the VIRTUAL ones.

    positions    by name; `_rowid_` names the column that is the rowid
    types        the declared types
    computed     the positions of STORED generated columns
    rowid        the position of the column that is the rowid, or -1
    primary      the positions of the primary key of a table WITHOUT ROWID; otherwise empty
    reals        the positions of REAL columns that have a default
    unique_keys  the keys besides the rowid; None if one is not understood
    virtual_keys  those with VIRTUAL columns, by index: the key of a row, which runs a query, and the key of the columns' values
    row_key      the one of them that InnoDB would take as the primary key, or None
    secondary    the columns of each of them that InnoDB would store in a secondary index
    key_columns  picks the values on which the unique keys depend
    """

    name: str
    columns: tuple[str, ...]
    positions: dict[str, int]
    collations: tuple[str, ...]
    types: tuple[str, ...]
    computed: frozenset[int]
    rowid: int
    primary: tuple[int, ...]
    reals: tuple[int, ...]
    unique_keys: tuple[KeyOf, ...] | None
    virtual_keys: dict[str, tuple[KeyOf, KeyOf]]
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


def read_shape(
    connection: apsw.Connection, table: str, equal_key: EqualKey = binary_equal_key, compute: Compute = lambda sql, params: None
) -> Shape:
    """Read a table's shape. Raise NoSuchObject if there is no such table."""
    execute = connection.execute
    found = read_columns(execute, table)
    if not found.columns:
        raise NoSuchObject(f"no such table: {table}")
    stored, without_rowid = found.stored, is_without_rowid(execute, table)
    positions = {column.name: at for at, column in enumerate(stored)}
    rowid = positions[found.rowid] if found.rowid and not without_rowid else -1
    metadata = [connection.column_metadata("main", table, column.name) for column in stored]
    keys = _unique_keys(connection, table)
    keys_of, row_key, used = list[KeyOf](), None, set[str]()
    virtual_keys, secondary = {}, set[tuple[str, ...]]()
    for index, names, collations, lengths in keys or ():
        if positions.keys() >= {*names}:
            keys_of.append(comparable([positions[name] for name in names], collations, equal_key, lengths))
            if row_key is None and all(metadata[positions[name]][2] for name in names):
                row_key = keys_of[-1]
            if row_key is not keys_of[-1] or rowid >= 0 and found.rowid != HIDDEN_ROWID:
                secondary.add(names)
        else:
            key_of = comparable(range(len(names)), collations, equal_key, lengths)
            sql, names = _computing(connection, table, names, positions)
            keys_of.append(partial(_computed_key, key_of, partial(compute, sql), values_at([positions[each] for each in names])))
            virtual_keys[index] = keys_of[-1], key_of
        used.update(names)
    return Shape(
        table,
        tuple(positions),
        positions | ({"_rowid_": rowid} if rowid >= 0 else {}),
        tuple([each[1] for each in metadata]),
        tuple([column.declared for column in stored]),
        frozenset([at for at, column in enumerate(stored) if column.computed]),
        rowid,
        tuple([positions[name] for name in found.key]) if without_rowid else (),
        tuple([at for at, column in enumerate(stored) if column.declared == "REAL" and column.default]),
        None if keys is None else tuple(keys_of),
        virtual_keys,
        row_key,
        frozenset(secondary),
        tuple if keys is None else values_at(sorted([positions[name] for name in used])),
    )


def _computed_key(
    key_of: KeyOf, compute: Callable[[Row], Row | None], pick: Callable[[Row], Row], row: Row
) -> tuple[Hashable, ...]:
    values = compute(pick(row))
    return UNKNOWN_KEY if values is None else key_of(values)


def _computing(connection: apsw.Connection, table: str, names: Sequence[str], stored: Collection[str]) -> tuple[str, list[str]]:
    """Return the query that computes these columns of a row, and the stored columns whose values are its parameters."""
    virtual = virtual_expressions(str(connection.execute(_DEFINITION, (table,)).get))
    given, computed = dict[str, None](), dict[str, None]()

    def need(name: str, users: frozenset[str]) -> None:
        if name in stored:
            given[name] = None
        elif name in virtual and name not in computed and name not in users:
            for word in re.findall(r"\w+", virtual[name]):
                need(word, users | {name})
            computed[name] = None

    def named(value: str, name: str) -> str:
        return f'{value} COLLATE "{connection.column_metadata("main", table, name)[1]}" AS "{name}"'

    for name in names:
        need(name, frozenset())
    sql = f"SELECT {', '.join([named('?', name) for name in given]) or 1}"
    for name in computed:
        sql = f"SELECT *, {named(virtual[name], name)} FROM ({sql})"
    return f"SELECT {', '.join(names)} FROM ({sql})", list(given)


def _unique_keys(connection: apsw.Connection, table: str) -> list[Any] | None:
    """Return the name, columns, collations and prefixes of each unique index, the latest first, which is the primary key."""
    keys = []
    indexes: list[Any] = connection.execute(f'PRAGMA index_list("{table}")').fetchall()
    for _, name, _, _, is_partial in [index for index in indexes if index[2] and not _OF_EMPTY.fullmatch(index[1])]:
        parts: list[Any] = [part for part in connection.execute(f'PRAGMA index_xinfo("{name}")') if part[5]]
        prefixes = []
        if expressions := sum([part[1] == _EXPRESSION for part in parts]):
            prefixes = _PREFIX.findall(str(connection.execute(_DEFINITION, (name,)).get))
        if is_partial or len(prefixes) != expressions:
            return None
        key = []
        for _, number, column, _, collation, _ in parts:
            column, length = prefixes.pop(0) if number == _EXPRESSION else (column, 0)
            key.append((column, collation, int(length)))
        keys.append((name, *zip(*key, strict=True)))
    return keys
