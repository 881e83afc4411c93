"""Direct edits of `sqlite_schema`, for changes of a definition that leave the stored records as they are."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Final

import apsw

_GENERATED: Final = " GENERATED ALWAYS AS ("
_STORED: Final = " STORED"
_TOKEN: Final = r"""'[^']*'|"[^"]*"| GENERATED ALWAYS AS \(|[(),]"""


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


def without_expressions(definition: str, dependents: str) -> str:
    """Return a CREATE TABLE that has the same records and index entries, and computes as little as possible.

    A STORED generated column becomes an ordinary one. A VIRTUAL one becomes NULL, unless `dependents`, the definitions of the
    table's indexes and triggers, need its value.
    """
    clauses = list(_generation_clauses(definition))
    virtual = {name: definition[start:end] for name, start, end in clauses if not definition.startswith(_STORED, end)}
    pending = [dependents]
    while pending:
        pending += [virtual.pop(name) for name in re.findall(r"\w+", pending.pop()) if name in virtual]
    for name, start, end in reversed(clauses):
        if definition.startswith(_STORED, end):
            definition = definition[:start] + definition[end + len(_STORED) :]
        elif name in virtual:
            definition = f"{definition[:start]}{_GENERATED}NULL){definition[end:]}"
    return definition


def virtual_expressions(definition: str) -> dict[str, str]:
    """Return the expression of each VIRTUAL column of a CREATE TABLE, in parentheses."""
    clauses = [clause for clause in _generation_clauses(definition) if not definition.startswith(_STORED, clause[2])]
    return {name: definition[start + len(_GENERATED) - 1 : end] for name, start, end in clauses}


def _generation_clauses(definition: str) -> Iterator[tuple[str, int, int]]:
    """Yield each generated column's name, and the span of its `GENERATED ALWAYS AS (…)`."""
    opened: list[re.Match[str]] = []
    column_start = 0
    for token in re.finditer(_TOKEN, definition):
        if token[0] in ("(", _GENERATED):
            opened.append(token)
        elif token[0] == ")" and (start := opened.pop())[0] == _GENERATED:
            yield definition[column_start : start.start()].split()[0].strip('"'), start.start(), token.end()
        if len(opened) == 1 and token[0] in "(,":
            column_start = token.end()
