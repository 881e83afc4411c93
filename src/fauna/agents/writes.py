"""The preview of a write and its application. Each runs the write in a transaction, and looks at the rows that it has changed."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import contextmanager
from decimal import Decimal
from typing import NamedTuple

from fauna.agents.outcomes import ChangedRow, Generated, digest, generated_columns
from fauna.agents.statements import Refused
from fauna.client.retries import retry
from fauna.client.undo import last_commit
from fauna.link.interface import Link, rows_of


class Write(NamedTuple):
    """A previewed write. `timestamp` is the NOW() of all its runs."""

    sql: str
    timestamp: Decimal
    generated: Generated
    digest: str


@retry(attempts=3)
def preview(link: Link, sql: str) -> tuple[Write, list[ChangedRow]]:
    """Run a write twice and roll it back. The first run's locks keep other commits from making the runs differ."""
    timestamp = rows_of(link.run("SELECT UNIX_TIMESTAMP(NOW(6)) LIMIT 1")).scalar()
    with _transaction(link, sql):
        link.run("SAVEPOINT unchanged")
        rows = _run(link, sql, timestamp)
        link.run("ROLLBACK TO SAVEPOINT unchanged")
        again = _run(link, sql, timestamp)
    generated = generated_columns(rows, again)
    write = Write(sql, timestamp, generated, digest(rows, generated))
    if digest(again, generated) != write.digest:
        raise Refused("this write changes other rows each time it runs; find the rows with a query, and name them by their keys")
    return write, rows


@retry(attempts=3)
def apply(link: Link, write: Write) -> tuple[str | None, list[ChangedRow]]:
    """Commit a write if it does what its preview did. Return the commit's id, if anything has changed, and the rows."""
    with _transaction(link, write.sql):
        rows = _run(link, write.sql, write.timestamp)
        if digest(rows, write.generated) != write.digest:
            raise Refused("the write would no longer do what its preview showed, so nothing was changed; preview it again")
        if not rows:
            return None, rows
        link.run("COMMIT")
    return last_commit(link), rows


@contextmanager
def _transaction(link: Link, sql: str) -> Iterator[None]:
    """Open a transaction that is rolled back unless the block commits it."""
    link.run("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ")
    link.run("START TRANSACTION WITH CONSISTENT SNAPSHOT")  # without a snapshot, ROLLBACK TO would release the locks
    try:
        # Inside the transaction, because outside one the session may be replaced when a directory gets a new owner.
        link.run("CALL fauna.confine(%s)", (sql,))
        yield
    finally:
        if link.open and link.in_transaction:
            link.run("ROLLBACK")


def _run(link: Link, sql: str, timestamp: Decimal) -> list[ChangedRow]:
    link.run(f"SET timestamp = {timestamp:f}")
    link.run(sql).raise_pending_error()
    link.run("SET timestamp = DEFAULT")
    return [
        ChangedRow(f"{database}.{table}", op, *[text and json.loads(text) for text in texts])
        for database, table, op, *texts in rows_of(link.run("CALL fauna.changed_rows(%s)", (sql,)))
    ]
