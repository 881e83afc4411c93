"""Bulk insertion of the rows of an upsert, REPLACE or INSERT IGNORE, for as long as they meet no existing row."""

from __future__ import annotations

from collections.abc import Iterator

from fauna.shard.shard import Into, Params, Statements
from fauna.shard.sqlite.bulk_insert import MORE, bulk_inserter
from fauna.shard.sqlite.statements import SqliteStatements


def insert_while_new(statements: Statements, sql: str, rows: Iterator[Params], into: Into, written: int) -> Params | None:
    """Insert rows within an open statement that has written `written` rows.  Return the first row that is not inserted.

    A row is taken from `rows` only when the one before it is inserted.  The returned row has had no effect and holds no lock; it
    is the very first if bulk insertion is not possible.
    """
    inserter = None
    if isinstance(statements, SqliteStatements):
        branch = statements.branch
        is_small = branch.pausable and not branch.rows.keeps_lock and written <= branch.work.rows_max
        inserter = bulk_inserter(branch, sql, into) if branch.work.locked and not is_small else None
    if inserter is None:
        return next(rows, None)
    try:
        while (ended := inserter.write(rows)[1]) is MORE:
            pass
    finally:
        inserter.close()
    refused: Params | None = ended
    return refused
