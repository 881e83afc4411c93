"""COM_STMT_BULK_EXECUTE, MariaDB's: one statement with many sets of arguments in one packet.

Before each value stands a byte: 0, the value follows; 1, it is NULL; 2, the column's DEFAULT; 3, the column is left alone.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Final

from fauna.errors import SqlError, error
from fauna.result import Result
from fauna.session.arguments import Absent, BulkRow
from fauna.sqltypes import MustMove
from fauna.wire.backend import Param
from fauna.wire.row_codec import ParamDecoder

INLINE_BYTES_MAX: Final = 4096  # largest packet that is parsed on the event loop
HEAD_BYTES: Final = 7
_NULL: Final = 1
_ABSENT: Final = {each.value: each for each in Absent}


def rows_of(data: bytes, position: int, decoder: ParamDecoder) -> list[BulkRow]:
    """Parse the argument sets in `data[position:]`; raise error 1210 if they are invalid."""
    rows: list[BulkRow] = []
    end = len(data)
    readers, declared = decoder.readers, decoder.declared
    try:
        while position < end:
            row: list[Param | Absent] = []
            for i, read in enumerate(readers):
                indicator = data[position]
                position += 1
                if not indicator:
                    given, position = read(data, position)
                    row.append(given)
                else:
                    row.append((declared[i], None) if indicator == _NULL else _ABSENT[indicator])
            rows.append(row)
    except SqlError, IndexError, KeyError:
        raise _refused() from None
    if not rows:
        raise _refused()
    return rows


def _refused() -> SqlError:
    return error("WRONG_ARGUMENTS", "mysqld_stmt_bulk_execute")


class BulkExecution:
    """A bulk command, called with `inline` and again after a wait. The packet is parsed only once."""

    __slots__ = ("_data", "_decoder", "_execute", "_position", "_rows")

    def __init__(self, execute: Callable[..., Result], data: bytes, position: int, decoder: ParamDecoder) -> None:
        """Create the command. `execute` is `Session.execute_bulk` for the statement."""
        self._execute = execute
        self._data = data
        self._position = position
        self._decoder = decoder
        self._rows: Sequence[BulkRow] = ()

    def __call__(self, *, inline: bool) -> Result:
        if not self._rows:
            if inline and len(self._data) > INLINE_BYTES_MAX:
                raise MustMove
            self._rows = rows_of(self._data, self._position, self._decoder)
            self._data = b""
        return self._execute(self._rows, inline=inline)
