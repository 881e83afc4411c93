"""What the target says about imported definitions: the causes of its refusals, and notes on what it has accepted."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator
from dataclasses import replace
from functools import cache
from typing import Final

from fauna.catalog.literals import quote_for_any_mode, quote_name
from fauna.catalog.mariadb import SUBSTITUTE_COLLATIONS
from fauna.catalog.number_table import numbers_of
from fauna.foreign import Note, Server, Tree
from fauna.foreign.context import FAUNADB
from fauna.importing.report import Report
from fauna.importing.target import as_text, value_of
from fauna.link.exceptions import Error
from fauna.link.interface import Answer, Link
from fauna.link.server_kind import is_cluster, is_faunadb
from fauna.parser.raw_text import with_shown_bytes

TABLE_EXISTS: Final = 1050
DUPLICATE_ENTRY: Final = 1062
CHECK_FAILED: Final = 4025
FAILED_CHECK_ADVICE: Final = (
    "a row fails a CHECK, or a JSON column holds invalid JSON such as ''; correct the row in the source, "
    "or rewrite the check if the source evaluates it differently"
)
EXPRESSION_ADVICE: Final = (
    "a generated column, check or functional index may be evaluated differently here; change or drop it in the source"
)
EXPRESSION_ERRORS: Final = frozenset({1139, 1292, 1365})  # an invalid pattern, a truncated value, a division by zero
SYNTAX_ERROR: Final = 1064
# The notes on an event whose time has passed, with the advice to append.
_INEFFECTIVE: Final = {1544: "; its definition is kept", 1588: ""}
# A call was resolved as a stored function: no database, no such function, wrong argument count, or no privilege.
_STORED_CALL: Final = frozenset({1046, 1305, 1318, 1370})
_TOO_MANY_ARGUMENTS: Final = ", ".join(["NULL"] * 500)


def server_of(link: Link) -> Server:
    if is_faunadb(link):
        return replace(FAUNADB, is_cluster=is_cluster(link))

    @cache
    def has_collation(name: str) -> bool:
        try:
            link.run(f"DO CONVERT('' USING {name.partition('_')[0]}) COLLATE {name}")
        except Error:
            return False
        return True

    return Server(value_of(link, "SELECT VERSION()") or "", has_collation=has_collation)


class ForeignKeyNames(dict[str, str]):
    """The tables of a database's imported foreign keys, by each key's name in lower case."""

    def is_taken(self, table: str, name: str) -> bool:
        return self.get(name.lower(), table) != table

    def add(self, tree: Tree) -> None:
        self.update({key.name.value.lower(): tree.name.value for key in tree.of_kind("FOREIGN")})


def record(report: Report, subject: str, messages: Iterable[str]) -> None:
    """Add the losses and notes of an adapted definition to the report."""
    for message in messages:
        (report.notes if isinstance(message, Note) else report.left_out).append(with_shown_bytes(f"{subject}: {message}"))


def creation_failure(table: str, problem: Error) -> str:
    """Explain why the target refuses a table."""
    is_reserved = problem.errno == TABLE_EXISTS and numbers_of("", table)
    hint = " (the name is that of a built-in number table; rename it in the source)" if is_reserved else ""
    return f"the table {table} cannot be created: {problem.message}{hint}"


def duplicate_cause(problem: Error, table: str, left_out: Iterable[str]) -> str:
    """Explain a duplicate key by a collation that the report lists as replaced in this table; otherwise return ''."""
    pattern = re.compile(rf"(?:line \d+: )?{re.escape(table)}: (\w+ is replaced by \w+)")
    found = [match[1] for each in left_out if (match := pattern.fullmatch(each))] if problem.errno == DUPLICATE_ENTRY else []
    advice = ", which may find distinct values equal; give the column another collation in the source"
    return " and ".join(found) + advice if found else ""


def collation_notes(link: Link, databases: Collection[str], version: str) -> Iterator[str]:
    """Report the 0900 collations of columns that keep their names but not the weights of a source with this version."""
    on_cluster = is_cluster(link)
    if not (on_cluster or is_faunadb(link) and "MariaDB" in version and "FaunaDB" not in version):
        return
    schemas = ", ".join(map(quote_for_any_mode, databases))
    for name, substitute in SUBSTITUTE_COLLATIONS.items():
        used = f"SELECT 1 FROM information_schema.columns WHERE table_schema IN ({schemas}) AND collation_name = '{name}' LIMIT 1"
        if not name.endswith("_bin") and list(link.run(used).rows):
            server, weights = ("a cluster", substitute) if on_cluster else ("FaunaDB", "MySQL's weights instead of MariaDB's")
            yield f"{server} compares {name} columns by {weights}, so some characters sort and match differently"


def scheduler_notes(link: Link, databases: Collection[str]) -> list[str]:
    """Report enabled events that will not run.  MySQL's scheduler is on by default, but FaunaDB's and MariaDB's are off."""
    query = (
        f"SELECT 1 FROM information_schema.events WHERE event_schema IN ({', '.join(map(quote_for_any_mode, databases))}) "
        "AND status = 'ENABLED' AND @@global.event_scheduler <> 'ON' LIMIT 1"
    )
    return ["the events do not run until the target's event_scheduler is ON"] if list(link.run(query).rows) else []


def hidden_function_notes(link: Link, databases: Collection[str]) -> Iterator[str]:
    """Report the stored functions that have a built-in's name.  The server warns of only some, so each gets a call that fails."""
    schemas = ", ".join(map(quote_for_any_mode, databases))
    query = (
        f"SELECT routine_name FROM information_schema.routines WHERE routine_schema IN ({schemas}) AND routine_type = 'FUNCTION'"
    )
    for name in sorted({as_text(row[0]) for row in link.run(query).rows}):
        if re.fullmatch(r"[A-Za-z][A-Za-z0-9_]*", name) and not _calls_stored_function(link, name):
            yield f"the function {name} has a reserved name; calls reach the built-in function unless they name the database"


def _calls_stored_function(link: Link, name: str) -> bool:
    try:
        link.run(f"SELECT {name}({_TOO_MANY_ARGUMENTS}) LIMIT 0")
    except Error as problem:
        return problem.errno in _STORED_CALL
    return False


def _schema_rows(link: Link, tables: Collection[tuple[str, str]], view: str, columns: str, where: str) -> Iterator[list[str]]:
    """Yield the database, table and `columns` of the distinct rows that a view of information_schema has for these tables."""
    for database in sorted({database for database, _ in tables}):
        query = (
            f"SELECT table_name, {columns} FROM information_schema.{view} "
            f"WHERE table_schema = {quote_for_any_mode(database)} AND {where}"
        )
        yield from [[database, *row] for row in dict.fromkeys(map(tuple, link.run(query).rows)) if (database, row[0]) in tables]


def missing_parent_notes(link: Link, tables: Collection[tuple[str, str]]) -> Iterator[str]:
    """Report the foreign keys of these tables, given by database and name, whose parent table the target lacks."""
    columns = "referenced_table_schema, referenced_table_name"
    for _, table, *parent in _schema_rows(link, tables, "key_column_usage", columns, "referenced_table_name IS NOT NULL"):
        if tuple(parent) not in tables:
            try:
                link.run(f"SELECT 1 FROM {quote_name(*parent)} LIMIT 0")
            except Error as problem:
                yield f"{table}: its foreign key to {'.'.join(parent)} may refuse new rows: {problem.message}"


def unreadable_column_notes(link: Link, tables: Collection[tuple[str, str]]) -> Iterator[str]:
    """Report the virtual columns of these tables whose expressions fail on a row, which an INSERT does not detect."""
    for database, table, column in _schema_rows(link, tables, "columns", "column_name", "extra LIKE 'VIRTUAL%'"):
        try:
            link.run(f"SELECT COUNT({quote_name(column)}) FROM {quote_name(database, table)}")
        except Error as problem:
            yield f"{table}.{column}: this generated column cannot be read: {problem.message}; change its type or expression"


def ineffective_program(link: Link, answer: Answer) -> list[str]:
    """Return the server's note if a statement has created an event that will not run."""
    warnings = link.run("SHOW WARNINGS").rows if answer.warnings else ()
    return [f"{message}{_INEFFECTIVE[int(number)]}" for _, number, message in warnings if int(number) in _INEFFECTIVE]
