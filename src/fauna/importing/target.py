"""Batched insertion of rows, given as SQL literals, into the target table.

While the table is not yet in use, each statement commits separately, because a large transaction would block all other
writers.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from typing import Final

from fauna.catalog.literals import quote_for_any_mode, quote_name
from fauna.exporting.snapshot import NEUTRAL_SETTINGS
from fauna.link.exceptions import Error
from fauna.link.interface import Link
from fauna.link.server_kind import is_faunadb
from fauna.link.server_link import ServerLink

STATEMENT_CHARS: Final = 1 << 18
STATEMENT_ROWS: Final = 5_000
_PACKET_TOO_LARGE: Final = 1153
ATTEMPTS: Final = 5
# Numbers keep their value or are refused; zeros are ids; a backslash is a character.
SQL_MODE: Final = "STRICT_ALL_TABLES,NO_AUTO_VALUE_ON_ZERO,NO_BACKSLASH_ESCAPES,ALLOW_INVALID_DATES,ERROR_FOR_DIVISION_BY_ZERO"
Row = tuple[int, str]
"""The line or number of a row, for messages, and its literals with commas between them."""


class Run(str):
    """The literals of `size` rows, with `),(` between them.  `rows` yields them singly, to find one that is refused."""

    size: int
    rows: Callable[[], Iterable[Row]]


def as_text(value: object) -> str:
    """Return a result's value as text, also after a dump's SET NAMES binary."""
    return value.decode("utf-8", "replace") if isinstance(value, bytes) else str(value)


def value_of(link: Link, sql: str) -> str | None:
    row = next(iter(link.run(sql).rows), None)
    return None if row is None or row[0] is None else as_text(row[0])


def set_modes(link: Link, *, backslash_escapes: bool = False, strict: bool = True) -> None:
    """Set the session modes for an import.

    backslash_escapes  for running the output of SHOW CREATE
    strict             False only if the caller verifies the stored values
    """
    mode = SQL_MODE.replace(",NO_BACKSLASH_ESCAPES", "") if backslash_escapes else SQL_MODE
    mode = mode if strict else mode.replace("STRICT_ALL_TABLES,", "")
    link.run(f"SET NAMES utf8mb4, sql_mode = '{mode}', time_zone = '+00:00', {NEUTRAL_SETTINGS}")
    with suppress(Error):  # before MariaDB 10.5 it is read-only
        link.run("SET explicit_defaults_for_timestamp = ON")


def make_database(link: Link, database: str) -> bool:
    """Create the database unless it exists; return whether it was created."""
    literal = quote_for_any_mode(database)
    if value_of(link, f"SELECT 1 FROM information_schema.schemata WHERE schema_name = {literal}") is not None:
        return False
    link.run(f"CREATE DATABASE {quote_name(database)}")
    return True


class RefusedRow(Exception):
    """The server's refusal of one row.  `sql` is the statement that the server refused, if one was sent."""

    def __init__(self, place: int, problem: Error, sql: str = "") -> None:
        super().__init__(f"line {place}: {problem.message}")
        self.place = place
        self.problem = problem
        self.sql = sql


@contextmanager
def transaction(link: Link) -> Iterator[None]:
    link.run("START TRANSACTION")
    try:
        yield
        link.run("COMMIT")
    except BaseException:
        if link.open and link.in_transaction:
            link.run("ROLLBACK")
        raise


def has_transactions(link: Link, database: str, table: str) -> bool:
    """Return whether the server undoes a failed statement on the table.  FaunaDB does whatever its ENGINE says."""
    if is_faunadb(link):
        return True
    found = link.run(
        "SELECT 1 FROM information_schema.tables t JOIN information_schema.engines e ON e.engine = t.engine "
        "WHERE t.table_schema = ? AND t.table_name = ? AND e.transactions = 'NO'", (database, table),
    )  # fmt: skip
    return not list(found.rows)


def insert(
    link: Link, head: str, rows: Iterable[Row], refused: Callable[[RefusedRow], None] | None = None, *, atomic: bool = True
) -> Iterator[int]:
    """Insert the rows with `head` (INSERT INTO … VALUES), and yield the running count periodically.

    refused  is called for each row that the server refuses; without it, the first refusal is raised
    atomic   False if a failed statement may keep some rows; each row then has its own statement
    """
    batch: list[Row] = []
    size = count = 0
    for row in rows:
        if len(row[1]) >= STATEMENT_CHARS and not isinstance(row[1], Run):  # it gets a statement of its own
            count += _write(link, head, batch, refused) if batch else 0
            batch, size = [], 0
            if problem := too_large(link, "the row", f"{head} ({row[1]})".encode("utf-8", "surrogateescape")):
                _refuse(RefusedRow(row[0], problem), refused)
                continue
        batch.append(row)
        size += len(row[1])
        if size >= STATEMENT_CHARS or len(batch) >= STATEMENT_ROWS or not atomic:
            count += _write(link, head, batch, refused)
            batch, size = [], 0
            yield count
    if batch:
        count += _write(link, head, batch, refused)
    yield count


def too_large(link: Link, what: str, sql: bytes) -> Error | None:
    """Return the error for a statement at which the server would close the connection.  `what` names it in the message."""
    if not isinstance(link, ServerLink):
        return None
    size, limit = len(sql), int(value_of(link, "SELECT @@max_allowed_packet LIMIT 1") or 0)
    if size < limit:
        return None
    return Error(_PACKET_TOO_LARGE, f"{what} takes {size:,} bytes as SQL; raise the server's max_allowed_packet of {limit:,}")


def _refuse(row: RefusedRow, refused: Callable[[RefusedRow], None] | None) -> None:
    if refused is None:
        raise row
    refused(row)


def _write(link: Link, head: str, batch: list[Row], refused: Callable[[RefusedRow], None] | None) -> int:
    """Insert the rows with one statement, and find those that the server refuses."""
    held = link.in_transaction
    sql = f"{head} ({'),('.join([row for _, row in batch])})"
    try:
        _insert(link, sql, attempts=1 if held else ATTEMPTS)
        return sum([row.size if isinstance(row, Run) else 1 for _, row in batch])
    except Error as problem:
        if problem.retryable or not link.open or held and not link.in_transaction:
            raise
        why = problem
    if len(batch) == 1 and isinstance(run := batch[0][1], Run):
        return _write(link, head, list(run.rows()), refused)
    if len(batch) == 1:
        _refuse(RefusedRow(batch[0][0], why, sql), refused)
        return 0
    half = len(batch) // 2  # a failed statement has inserted nothing
    return _write(link, head, batch[:half], refused) + _write(link, head, batch[half:], refused)


def _insert(link: Link, sql: str, attempts: int) -> None:
    """Run the statement, and retry it if it conflicts with other writers."""
    for attempt in range(1, attempts + 1):
        try:
            link.run(sql)
            return
        except Error as problem:
            if not problem.retryable or attempt == attempts:
                raise


def orphan_notes(link: Link, database: str, tables: set[str]) -> Iterator[str]:
    """Report the rows that violate a foreign key, which is not checked while the tables are loaded."""
    keys: dict[tuple[str, ...], list[tuple[str, str]]] = {}
    for *key, column, target in link.run(
        "SELECT table_name, constraint_name, referenced_table_schema, referenced_table_name, column_name, referenced_column_name "
        "FROM information_schema.key_column_usage WHERE table_schema = ? AND referenced_table_name IS NOT NULL", (database,),
    ).rows:  # fmt: skip
        if key[0] in tables:
            keys.setdefault(tuple(key), []).append((quote_name(column), quote_name(target)))
    for (table, name, parent_database, parent), pairs in keys.items():
        present = " AND ".join(f"c.{column} IS NOT NULL" for column, _ in pairs)
        equal = " AND ".join(f"p.{target} = c.{column}" for column, target in pairs)
        joined = f"{quote_name(database, table)} AS c LEFT JOIN {quote_name(parent_database, parent)} AS p ON {equal}"
        try:
            if count := int(value_of(link, f"SELECT COUNT(*) FROM {joined} WHERE {present} AND p.{pairs[0][1]} IS NULL") or 0):
                yield f"{table}: {parent} has no parent row for {count:,} of its rows, which violates the foreign key {name}"
        except Error as problem:
            yield f"{table}: the foreign key {name} could not be checked: {problem.message}"
