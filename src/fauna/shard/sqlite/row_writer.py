"""Applying captured changes to a connection, forwards or backwards, so that the rows are exactly those that were captured."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, Final, NamedTuple, Protocol

import apsw

from fauna.errors import SqlError
from fauna.native.library import apply_changes, apply_encoded, decode_row_changes, prepare
from fauna.shard.sqlite.connection import Handle
from fauna.shard.sqlite.shapes import Shape, read_shape
from fauna.shard.sqlite.verbatim import Verbatim
from fauna.shard.statement_thread import leniently

# The statements for a table, as `native/changes.h` numbers them. A positive number is the bit mask of the columns to update.
_DELETES: Final = -1
_INSERTS: Final = -2
_PUTS: Final = -3
_INSERTS_GROUP: Final = -5
_GROUP_ROWS: Final = 32
_GROUP_COLUMNS_MAX: Final = 256
_STATEMENTS_MAX: Final = 1024


class Named(Protocol):
    name: str


class Encoded(NamedTuple):
    """Consecutive changes of one table with rowids, as a block has them."""

    table: Any
    changes: list[bytes]


def _statement(shape: Shape, code: int, left_out: frozenset[int]) -> tuple[str, tuple[int, ...]]:
    """Return a statement, and the position in the row of each of its parameters; -1 stands for the rowid."""
    names = [f'"{name}"' for name in shape.columns]
    key = shape.primary or (-1,)
    where = " AND ".join([f"{names[at]} IS ?" for at in shape.primary]) or "rowid = ?"
    written = [at for at in range(len(names)) if at not in left_out]
    if code == _DELETES:
        return f'DELETE FROM "{shape.name}" WHERE {where}', key
    if code in (_INSERTS, _PUTS, _INSERTS_GROUP):
        written += [-1] if shape.rowid < 0 and not shape.primary else []
        into = ", ".join([names[at] if at >= 0 else "rowid" for at in written])
        verb = {_INSERTS: "INSERT", _PUTS: "REPLACE", _INSERTS_GROUP: "INSERT OR FAIL"}[code]  # FAIL needs no statement journal
        rows = [f"({', '.join('?' * len(written))})"] * (_GROUP_ROWS if code == _INSERTS_GROUP else 1)
        return f'{verb} INTO "{shape.name}" ({into}) VALUES {", ".join(rows)}', tuple(written)
    written = [at for at in written if code < 0 or code >> at & 1]
    return f'UPDATE "{shape.name}" SET {", ".join([f"{names[at]} = ?" for at in written])} WHERE {where}', (*written, *key)


class RowWriter(dict[tuple[Named, int], Any]):
    """The prepared statements of one connection, by table and number. `forget` them when the schema changes, and to close."""

    def __init__(self, handle: Handle) -> None:
        self._handle = handle
        self._shapes: dict[str, Shape] = {}

    def shape(self, table: str) -> Shape:
        shape = self._shapes.get(table)
        if shape is None:
            shape = self._shapes[table] = read_shape(self._handle.connection, table)
        return shape

    def forget(self) -> None:
        self.clear()
        self._shapes.clear()

    def __missing__(self, wanted: tuple[Named, int]) -> Any:
        shape, code = self.shape(wanted[0].name), wanted[1]
        if shape.computed and code != _DELETES or code == _INSERTS_GROUP and len(shape.columns) > _GROUP_COLUMNS_MAX:
            return None
        if len(self) >= _STATEMENTS_MAX:
            self.clear()
        sql, positions = _statement(shape, code, frozenset())
        prepared = self[wanted] = prepare(self._handle.connection, sql), positions
        return prepared

    def apply(self, chunks: Iterable[list[Any] | Encoded], *, backward: bool = False, forced: bool = False) -> None:
        """Apply changes in the given order, inside a transaction and without a pre-update hook.

        Unless they are `forced`, the rows must be as the changes expect. Otherwise a row replaces whatever has one of its keys.
        Errors are SQLite's own, or LookupError for a row that does not fit. `Encoded` ones go only forwards, and unforced.
        """

        guard = self._handle.guard
        guard.start(None, inline=False)
        guard.replaying = True
        verbatim = Verbatim(self._handle.connection)
        try:
            with leniently():
                for changes in chunks:
                    if isinstance(changes, Encoded):
                        changes = decode_row_changes(changes.table, changes.changes[apply_encoded(*changes, self) :])
                    at = 0
                    while (at := apply_changes(changes, at, backward, forced, self)) < len(changes):
                        table, key, old, new = changes[at]
                        self._put_computed(self.shape(table.name), key, old if backward else new, verbatim)
                        at += 1
                verbatim.restore()
        finally:
            guard.replaying = False

    def _put_computed(self, shape: Shape, rowid: int, row: tuple[Any, ...], verbatim: Verbatim) -> None:
        """Write a row with STORED generated columns. They may have depended on the settings of the session that wrote it."""
        execute = self._handle.connection.execute
        if shape.name not in verbatim.tables:
            sql, positions = _statement(shape, _INSERTS, shape.computed)
            execute(f'DELETE FROM "{shape.name}" WHERE rowid = ?', (rowid,))
            try:
                execute(sql, [row[at] if at >= 0 else rowid for at in positions])
                if execute(shape.select, (rowid,)).fetchall() == [row]:
                    return
            except apsw.ConstraintError, SqlError:
                pass
            verbatim.edit(shape.name)
        sql, positions = _statement(shape, _PUTS, frozenset())
        execute(sql, [row[at] if at >= 0 else rowid for at in positions])
