"""The outcome of passed-through statements: ROW_COUNT(), FOUND_ROWS(), LAST_INSERT_ID() and the warnings.

It stays on the backend connection until the local session runs a statement or the connection is given up, so a run of
passed-through statements costs no extra round trip. A connection's LAST_INSERT_ID() is 0 unless it has generated an id since.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import chain, repeat
from typing import Final, NamedTuple

from fauna.router.backend.connection import BackendConnection
from fauna.router.backend.replies import replies_of
from fauna.rowstore.server import RawRow, Reply, checked

RAN: Final = 1
FINDS: Final = 2
INSERTS: Final = 4
MAY_GIVE_IDS: Final = 8
"""An insert may have given its own AUTO_INCREMENT value, which its OK packet does not distinguish from a generated one."""
GENERATES: Final = 16
"""An insert's target has an AUTO_INCREMENT column, or is unknown."""
HIDES_IDS: Final = 32
"""An id that the statement generates is in no OK packet: it returns rows, is LOAD DATA or CALL, or has not succeeded."""
# Numbers become text in character_set_connection, which may be UTF-16, unless a binary argument makes the result binary.
_COUNTS: Final = "SELECT CONCAT_WS(X'20', ROW_COUNT(), FOUND_ROWS(), LAST_INSERT_ID(), @@warning_count) LIMIT 1"
_ROW_NUMBER: Final = "GET DIAGNOSTICS CONDITION {} @fauna_row = ROW_NUMBER; SELECT CONCAT(X'30', @fauna_row) LIMIT 1"
_ROW_NUMBERS_MAX: Final = 64  # the default of max_error_count


class Outcome(NamedTuple):
    """An outcome. `warnings` are the rows of SHOW WARNINGS with their ROW_NUMBER; `insert_id` is 0 if no id was generated."""

    row_count: int
    found_rows: int
    insert_id: int
    warnings: Sequence[tuple[RawRow, int]]
    warnings_count: int
    failed: bool


async def read_outcome(backend: BackendConnection) -> Outcome:
    """Read the outcome from an idle connection; raise BackendClosed or SqlError if that fails."""
    failed = bool(backend.end.error)
    has_conditions = failed or backend.end.warnings > 0  # otherwise the server may list those of an earlier statement
    statements = [_COUNTS, *["SHOW WARNINGS LIMIT 65535"] * has_conditions, "DO LAST_INSERT_ID(0)"]
    replies = await _run(backend, statements)
    row_count, found_rows, insert_id, count = map(int, (replies[0].rows[0][0] or b"").split())
    warnings = await _with_row_numbers(backend, replies[1].rows) if has_conditions and replies[1].rows else ()
    return Outcome(row_count, found_rows, insert_id, warnings, count if has_conditions else 0, failed)


async def _with_row_numbers(backend: BackendConnection, warnings: Sequence[RawRow]) -> list[tuple[RawRow, int]]:
    replies = await _run(backend, [_ROW_NUMBER.format(at + 1) for at in range(min(len(warnings), _ROW_NUMBERS_MAX))])
    numbers = [int(reply.rows[0][0] or 0) for reply in replies[1::2]]
    return list(zip(warnings, chain(numbers, repeat(0)), strict=False))


async def _run(backend: BackendConnection, statements: Sequence[str]) -> list[Reply]:
    replies = replies_of(await backend.command(b"\x03" + ";".join(statements).encode()), backend.deprecate_eof)
    backend.end.insert_id = backend.end.warnings = 0
    return checked(replies)
