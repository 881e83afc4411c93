"""The target table: the columns of an existing one, or the staging table that becomes a new one."""

from __future__ import annotations

import hashlib
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Final

from fauna.catalog.literals import quote_name
from fauna.exporting.snapshot import is_generated, is_json_column
from fauna.importing.files import column_plans
from fauna.importing.files.column_plans import ColumnPlan
from fauna.importing.target import (
    make_database,
    value_of,
)
from fauna.link.exceptions import Error, InterfaceError
from fauna.link.interface import Link

PARTIAL_CHARS: Final = 50
_ABOUT_COLUMNS: Final = frozenset({1060, 1064, 1071, 1074, 1117, 1118, 1166, 1170, 1300, 4161})


def existing_columns(link: Link, database: str, table: str) -> list[column_plans.ExistingColumn]:
    """Return the columns of an existing table.  Generated columns are marked, because they are not written."""
    answer = link.run(
        "SELECT column_name, column_type, is_nullable, extra, COALESCE(column_default, 'NULL') FROM information_schema.columns "
        "WHERE table_schema = ? AND table_name = ? ORDER BY ordinal_position", (database, table),
    )  # fmt: skip
    rows = [[str(value) for value in row] for row in answer.rows]
    checks = ""  # MariaDB and FaunaDB keep JSON as LONGTEXT with a check
    if any(sql_type == "longtext" for _, sql_type, *_ in rows):
        with suppress(Error):  # an account with privileges on single columns may not read the definition
            checks = str(next(iter(link.run(f"SHOW CREATE TABLE {quote_name(database, table)}").rows))[1])
    return [
        column_plans.ExistingColumn(
            name, "json" if is_json_column(name, sql_type, checks) else sql_type, nullable == "NO", is_generated(extra),
            "auto_increment" in extra.lower(), default != "NULL",
        )
        for name, sql_type, nullable, extra, default in rows
    ]  # fmt: skip


@contextmanager
def new_table(link: Link, database: str, table: str, columns: list[ColumnPlan], key: list[str]) -> Iterator[str]:
    """Yield the name of a staging table that is renamed to `table` on success.  Create the database if necessary."""
    digest = hashlib.sha256(quote_name(database, table).encode()).hexdigest()
    with _only_import(link, digest, f"{database}.{table}"):
        parts = [*key, *(f"{quote_name(each.name)} {each.sql_type}" for each in columns if each.written)]
        partial = f"{table if len(table) <= PARTIAL_CHARS else table[: PARTIAL_CHARS - 8] + digest[:8]}~importing"
        with _staged(link, database, table, partial, parts):
            yield partial


@contextmanager
def _only_import(link: Link, digest: str, shown: str) -> Iterator[None]:
    """Hold a named lock, so that no second import uses the same staging table.  It ends with a connection that is lost."""
    lock = f"'faunadb import {digest[:32]}'"
    if value_of(link, f"SELECT GET_LOCK({lock}, 0)") != "1":
        raise InterfaceError(0, f"another import is creating {shown}; nothing is imported")
    try:
        yield
    finally:
        if link.open:
            link.run(f"SELECT RELEASE_LOCK({lock})")


@contextmanager
def _staged(link: Link, database: str, table: str, partial: str, parts: list[str]) -> Iterator[None]:
    new, target = make_database(link, database), quote_name(database, partial)
    try:
        link.run(f"DROP TABLE IF EXISTS {target}")  # left by an import that was killed
        try:
            link.run(f"CREATE TABLE {target} ({', '.join(parts)})")
        except Error as problem:
            if problem.errno not in _ABOUT_COLUMNS:
                raise
            hint = "--type COLUMN=TYPE changes a column, and --type COLUMN=skip leaves it out"
            raise InterfaceError(0, f"{database}.{table} cannot be created: {problem.message} ({hint})") from None
        yield
        link.run(f"RENAME TABLE {target} TO {quote_name(database, table)}")
    except BaseException:
        if link.open:
            link.run(f"DROP TABLE IF EXISTS {target}")
            if new and value_of(link, f"SHOW TABLES FROM {quote_name(database)}") is None:  # another client may have used it
                link.run(f"DROP DATABASE {quote_name(database)}")
        raise
