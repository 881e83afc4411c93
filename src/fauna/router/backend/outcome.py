"""The outcome of passed-through statements: ROW_COUNT(), FOUND_ROWS(), LAST_INSERT_ID() and the warnings.

It stays on the backend connection until the local session runs a statement or the connection is given up, so a run of
passed-through statements costs no extra round trip. A connection's LAST_INSERT_ID() is 0 unless it has generated an id since.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple

from fauna.router.backend.connection import BackendConnection
from fauna.router.backend.replies import replies_of
from fauna.rowstore.server import RawRow

RAN: Final = 1
FINDS: Final = 2
INSERTS: Final = 4
MAY_GIVE_IDS: Final = 8
"""An insert may have given its own AUTO_INCREMENT value, which its OK packet does not distinguish from a generated one."""
# Numbers become text in character_set_connection, which may be UTF-16, unless a binary argument makes the result binary.
_COUNTS: Final = "SELECT CONCAT_WS(X'20', ROW_COUNT(), FOUND_ROWS(), LAST_INSERT_ID(), @@warning_count) LIMIT 1"


class Outcome(NamedTuple):
    """An outcome. `warnings` are the rows of SHOW WARNINGS, and `insert_id` is 0 if no id was generated."""

    row_count: int
    found_rows: int
    insert_id: int
    warnings: Sequence[RawRow]
    warnings_count: int
    failed: bool


async def read_outcome(backend: BackendConnection) -> Outcome:
    """Read the outcome from an idle connection; raise BackendClosed or SqlError if that fails."""
    failed = bool(backend.end.error)
    has_conditions = failed or backend.end.warnings > 0  # otherwise the server may list those of an earlier statement
    statements = [_COUNTS, *["SHOW WARNINGS LIMIT 65535"] * has_conditions, "DO LAST_INSERT_ID(0)"]
    replies = replies_of(await backend.command(b"\x03" + ";".join(statements).encode()), backend.deprecate_eof)
    backend.end.insert_id = backend.end.warnings = 0
    if replies[-1].error is not None:
        raise replies[-1].error
    row_count, found_rows, insert_id, count = map(int, (replies[0].rows[0][0] or b"").split())
    warnings = replies[1].rows if has_conditions else ()
    return Outcome(row_count, found_rows, insert_id, warnings, count if has_conditions else 0, failed)
