"""Direct edits of `sqlite_schema`, for changes of a definition that leave the stored records as they are."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Final

import apsw

_GENERATED: Final = " GENERATED ALWAYS AS ("
_STORED: Final = " STORED"
_TOKEN: Final = r"""'[^']*'|"[^"]*"| GENERATED ALWAYS AS \(|[()]"""


@contextmanager
def writable_schema(connection: apsw.Connection, run: Callable[[str], object], marker: str) -> Iterator[None]:
    """Allow writes to `sqlite_schema`, inside a transaction.

    The table `marker` is created and dropped, because real DDL makes other connections reload the schema, and this one after a
    rollback.
    """
    run(f"CREATE TABLE {marker} (id)")
    run(f"SAVEPOINT {marker}; RELEASE {marker}")  # full-text indexes write their buffers, under their old names
    try:
        run("PRAGMA writable_schema = ON")
        yield
    finally:
        connection.execute(f"PRAGMA writable_schema = RESET; DROP TABLE IF EXISTS {marker}", can_cache=False)


def without_stored_expressions(definition: str) -> str:
    """Return the CREATE TABLE with ordinary columns in place of the STORED generated ones. Both have the same records."""
    parts: list[str] = []
    opened: list[re.Match[str]] = []
    copied = 0
    for token in re.finditer(_TOKEN, definition):
        if token[0] in ("(", _GENERATED):
            opened.append(token)
        elif token[0] == ")" and (start := opened.pop())[0] == _GENERATED and definition.startswith(_STORED, token.end()):
            parts.append(definition[copied : start.start()])
            copied = token.end() + len(_STORED)
    return "".join(parts) + definition[copied:]
