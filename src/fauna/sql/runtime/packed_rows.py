"""Packed rows: a whole result as one SQLite value, and the table-valued functions that unpack it.

SQLite has no LATERAL, but the argument of a table-valued function may name the tables before it in FROM.  So a lateral row source
is compiled to `unpack_N((SELECT pack_rows(…) FROM …))`, whose columns are k1 … kN.  Packed values never come from a client and
are never stored.
"""

from __future__ import annotations

import marshal
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Final

import apsw

from fauna.errors import unsupported
from fauna.ir.expressions import UNPACKED_WIDTHS
from fauna.sql.runtime.row_tables import RowCursor, RowTable
from fauna.sqltypes import Stored

PACKED_BYTES_MAX: Final = 256 * 1024 * 1024
_BATCH_ROWS: Final = 256
_LENGTH_BYTES: Final = 4


class Packer:
    """The aggregate `pack_rows`.  Rows are kept in batches, so that only one batch at a time exists as Python objects."""

    __slots__ = ("_batch", "_packed")

    def __init__(self) -> None:
        self._batch: list[Sequence[Stored]] = []
        self._packed = bytearray()

    def step(self, *row: Any) -> None:
        self._batch.append(row)
        if len(self._batch) == _BATCH_ROWS:
            self._flush()

    def final(self) -> bytes:
        if self._batch:
            self._flush()
        return bytes(self._packed)

    def _flush(self) -> None:
        data = marshal.dumps(self._batch)
        if len(self._packed) + len(data) > PACKED_BYTES_MAX:
            raise unsupported(f"more than {PACKED_BYTES_MAX >> 20} MiB of rows from one evaluation of LATERAL or JSON_TABLE")
        self._packed += len(data).to_bytes(_LENGTH_BYTES, "big") + data
        self._batch.clear()


def pack(rows: Iterable[Sequence[Stored]]) -> bytes:
    """Return the rows as one value."""
    packer = Packer()
    for row in rows:
        packer.step(*row)  # copies the row, which the caller may change afterwards
    return packer.final()


def _unpack(packed: bytes) -> Iterator[Sequence[Stored]]:
    end = 0
    while end < len(packed):
        start = end + _LENGTH_BYTES
        end = start + int.from_bytes(packed[end:start], "big")
        yield from marshal.loads(packed[start:end])


def _boxed(*arguments: Any) -> str:
    """Return any value, NULL too, as a text, which a collation can then declare equal to all others."""
    return marshal.dumps(arguments[0]).hex()


def _unboxed(*arguments: Any) -> Any:
    return None if arguments[0] is None else marshal.loads(bytes.fromhex(arguments[0]))


class _Unpacker(RowTable):
    """The table of `unpack_N`."""

    def __init__(self, width: int) -> None:
        super().__init__([*[f"k{number}" for number in range(1, width + 1)], "packed HIDDEN"])
        self._width = width

    def BestIndexObject(self, info: apsw.IndexInfo) -> bool:  # noqa: N802
        """Refuse every join order in which the argument is not known yet."""
        for place in range(info.nConstraint):
            if info.get_aConstraint_iColumn(place) == self._width and info.get_aConstraint_usable(place):
                info.set_aConstraintUsage_argvIndex(place, 1)
                info.set_aConstraintUsage_omit(place, True)
                info.estimatedCost, info.estimatedRows = 1000.0, 100
                return True
        return False

    def Open(self) -> _Cursor:  # noqa: N802
        return _Cursor()


class _Cursor(RowCursor):
    def Filter(self, number: int, name: str | None, arguments: tuple[Any, ...]) -> None:  # noqa: N802
        self.start(_unpack(arguments[0] or b""))


def register_packed_rows(connection: apsw.Connection) -> None:
    """Make these functions known to the connection."""
    connection.create_scalar_function("boxed_", _boxed, 1, deterministic=True)
    connection.create_scalar_function("unboxed_", _unboxed, 1, deterministic=True)
    connection.create_aggregate_function("a_pack_rows", Packer, -1)
    for width in UNPACKED_WIDTHS:
        _Unpacker(width).register(connection, f"unpack_{width}")
