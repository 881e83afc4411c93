"""Comparison of a file's tables, indexes and triggers with those that the chain creates."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from contextlib import closing
from typing import Any, Final

import apsw

from fauna.catalog.schema import TEMPORARY_IDS
from fauna.errors import FaunaError
from fauna.shard.sqlite.connection import Configure
from fauna.shard.sqlite.file_format import engine_tables
from fauna.shard.sqlite.history.layouts import Statement, history_of
from fauna.shard.sqlite.history.versions_file import create_tables
from fauna.verification.files import register

OBJECTS: Final = "SELECT type, name, tbl_name, sql FROM sqlite_schema"
STATEMENTS: Final = "SELECT name, height, time_us, statement FROM fauna_schema ORDER BY id"
LOST: Final = "SELECT name, until_us FROM fauna_lost ORDER BY name"
_NUMBERED: Final = re.compile(r"[a-z]+(\d+)", re.ASCII)
_DROPPED: Final = re.compile(r'\s*DROP TABLE (?:IF EXISTS )?"?(\w+)', re.ASCII)

Object = tuple[Any, ...]
"""A row of sqlite_schema: type, name, table and statement."""


def is_temporary(table: str) -> bool:
    """Return whether this is a temporary table, which is in no block and is dropped when its client disconnects."""
    found = _NUMBERED.match(table)
    return found is not None and int(found[1]) >= TEMPORARY_IDS


def kept(objects: Iterable[Object]) -> set[Object]:
    """Return the objects that the chain covers: all but temporary tables and ANALYZE statistics."""
    return {
        each for each in objects if not is_temporary(str(each[2])) and not str(each[2]).startswith("sqlite_stat")
    }  # fmt: skip


def replayed(statements: Iterable[str], configure: Configure, version: object) -> tuple[apsw.Connection, str]:
    """Replay the statements on the empty tables of a file format. Return the connection, and the statement that failed or ""."""
    connection = apsw.Connection(":memory:")
    register(connection, configure)
    for statement in (*engine_tables(version), *statements):
        try:
            connection.execute(statement)
        except (apsw.Error, FaunaError) as problem:  # FaunaError: an unknown collation or function
            return connection, f"{statement} ({problem})"
    return connection, ""


def differences(expected: set[Object], found: set[Object]) -> Iterator[tuple[str, str]]:
    """Yield (table, description) for each object that differs."""
    wanted = {(each[0], each[1]): each for each in expected}
    there = {(each[0], each[1]): each for each in found}
    for place, each in wanted.items():
        if place not in there:
            yield str(each[2]), f"the {each[0]} {each[1]} is missing"
        elif there[place] != each:
            yield (
                str(each[2]),
                f"the definition of {each[0]} {each[1]} has changed: expected {each[3]!r}, found {there[place][3]!r}",
            )
    for place, each in there.items():
        if place not in wanted:
            yield str(each[2]), f"unexpected {each[0]} {each[1]}, which no DDL statement created: {each[3]!r}"


def dropped(statements: Iterable[tuple[int, int, str]]) -> dict[str, int]:
    """Return the time at which each table was dropped, given (height, time, statement) tuples."""
    found = ((time_us, _DROPPED.match(statement)) for _, time_us, statement in statements)
    return {each[1]: time_us for time_us, each in found if each is not None}


def version_objects(statements: Iterable[tuple[str, int, int, str]], tables: Iterable[str], configure: Configure) -> set[Object]:
    """Return the objects that a row versions file may have for these tables, given the rows of its `fauna_schema`."""
    by_table: dict[str, list[Statement]] = {name: [] for name in tables}
    for name, *statement in statements:
        by_table.get(name, []).append(Statement(*statement))  # type: ignore[arg-type]
    objects: set[Object] = set()
    for name, own in by_table.items():
        history = history_of(name, own, configure)
        with closing(apsw.Connection(":memory:")) as connection:
            configure(connection)
            for sql in [sql for stage in history.stages if stage.layout is not None for sql in history.creations(stage.layout)]:
                connection.execute(sql)
            objects.update(connection.execute(OBJECTS))
    return objects


def own_objects() -> set[Object]:
    """Return the objects that every row versions file has."""
    with closing(apsw.Connection(":memory:")) as connection:
        create_tables(connection)
        return set(connection.execute(OBJECTS))
