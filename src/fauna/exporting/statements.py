"""A database as SQL statements, for `faunadb import`, `faunadb sql` and the clients of MySQL and MariaDB."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any, Final

from fauna.catalog.literals import quote_name, quote_plain
from fauna.exporting.definers import definers
from fauna.exporting.programs import Program, programs
from fauna.exporting.snapshot import Column, Snapshot, in_database
from fauna.foreign import Tree
from fauna.foreign.portable import set_sql_mode, with_unique_check_names
from fauna.parser.lexer import NSTRING, STRING

STATEMENT_CHARS: Final = 1 << 19
# Here a backslash is an escape, as it is by default where the statements are run.
_ESCAPES: Final = str.maketrans({"\0": r"\0", "\n": r"\n", "\r": r"\r", "\x1a": r"\Z", "'": r"\'", "\\": r"\\"})
_CARRIAGE_RETURN: Final = re.compile(r"(\\[^\r])|\\?\r")
_HEAD: Final = """\
SET NAMES utf8mb4;
SET @old_sql_mode = @@sql_mode, sql_mode = 'NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES';
SET @old_time_zone = @@time_zone, time_zone = '+00:00';
SET @old_foreign_key_checks = @@foreign_key_checks, foreign_key_checks = 0;
"""
_TAIL: Final = """
SET foreign_key_checks = @old_foreign_key_checks, time_zone = @old_time_zone, sql_mode = @old_sql_mode;
-- complete
"""


def statements(
    source: Snapshot, tables: Sequence[str] | None, *, rows: bool = True, progress: Callable[[str, int], None],
    left_out: list[str] | None = None,
) -> Iterator[str]:  # fmt: skip
    """Yield the SQL for `tables`, or for the whole database; only the definitions if `rows` is false.

    left_out  receives the definitions that the account may not read, and the tables whose history is not exported
    """
    left_out = [] if left_out is None else left_out
    objects, versioned = source.objects(), source.versioned()
    source.must_have(tables or ())
    check_names: set[str] = set()
    yield f"-- {_one_line(source.database)}, by faunadb export\n"
    yield f"-- Database collation: {source.collation()}\n"  # a comment, so that no existing database is altered
    yield f"-- Server version: {_one_line(source.strings('SELECT VERSION()')[0])}\n{_HEAD}"
    for name, kind in objects.items():
        if kind == "SEQUENCE" and (tables is None or name in tables):
            yield f"\n{source.shown('SEQUENCE', name)};\n{source.position(name)};\n"
    for name, kind in objects.items():
        if kind not in ("SEQUENCE", "VIEW") and (tables is None or name in tables):
            yield f"\n{with_unique_check_names(source.table_definition(name, left_out), check_names)};\n"
            left_out += source.inexact_values(name)
            if name in versioned:
                left_out.append(f"{name}: the history of its rows; the current rows are exported")
            if rows:
                columns = source.columns(name)
                with source.rows(name, columns) as found:
                    yield from _inserts(name, columns, found, progress)
    if tables is None:
        yield from _programs(source, left_out)
    else:
        triggers = (
            f"SELECT trigger_name, event_object_table FROM information_schema.triggers WHERE {in_database('trigger_schema')}"
        )
        left_out += [
            f"the trigger {name}; an export of the whole database has it"
            for name, table in source.link.run(triggers).rows
            if table in tables
        ]
    views = [name for name, kind in objects.items() if kind == "VIEW" and (tables is None or name in tables)]
    readable = source.views(views, left_out)
    for each in definers(source) if tables is None or readable else ():
        if tables is None or any(f"DEFINER={each} " in text for text in readable.values()):
            yield each.comment
    yield from _views(source, readable)
    yield _TAIL


def _one_line(text: str) -> str:
    return " ".join(text.split())


def _inserts(
    table: str, columns: Sequence[Column], rows: Iterable[tuple[Any, ...]], progress: Callable[[str, int], None]
) -> Iterator[str]:
    head = f"INSERT INTO {quote_name(table)} ({', '.join(quote_name(column.name) for column in columns)}) VALUES\n"
    batch: list[str] = []
    size = count = 0
    for row in rows:
        text = "(" + ",".join([_literal(value, column) for value, column in zip(row, columns, strict=True)]) + ")"
        batch.append(text)
        size += len(text)
        count += 1
        if size > STATEMENT_CHARS:
            yield head + ",\n".join(batch) + ";\n"
            batch, size = [], 0
            progress(table, count)
    if batch:
        yield head + ",\n".join(batch) + ";\n"
    progress(table, count)


def _literal(value: Any, column: Column) -> str:
    if value is None:
        return "NULL"
    if isinstance(value, bytes):
        return f"X'{value.hex()}'"
    if column.is_number:
        return column.float_text(value) if column.data_type == "float" else str(value)
    return f"X'{value.encode().hex()}'" if column.is_binary else f"'{value.translate(_ESCAPES)}'"


def _programs(source: Snapshot, left_out: list[str]) -> Iterator[str]:
    any_, database_collation = False, source.collation()
    for program in programs(source, left_out):
        any_ = True
        zone = f"SET time_zone = {quote_plain(program.time_zone)};\n" if program.time_zone else ""
        yield f"\n{set_sql_mode(program.sql_mode)};\n{zone}"
        yield _in_collation(program.collation, f"DELIMITER ;;\n{_program_text(program)}\n;;\nDELIMITER ;\n")
        if program.database_collation != database_collation:
            left_out.append(
                f"{program.what} {program.name}: the database's earlier collation {program.database_collation}, "
                "which its variables use"
            )
    if any_:
        yield "SET sql_mode = 'NO_AUTO_VALUE_ON_ZERO', time_zone = '+00:00';\n"


def _in_collation(collation: str, definition: str) -> str:
    """Create a view or program under the connection collation that its literals had."""
    return f"SET collation_connection = {quote_plain(collation)};\n{definition}SET NAMES utf8mb4;\n"


def _program_text(program: Program) -> str:
    """Escape the carriage returns in strings, because the clients of MySQL and MariaDB drop one at the end of a line."""
    tree = Tree(program.text)
    for token in tree.tokens:
        if token.kind in (STRING, NSTRING) and token.text[0] != '"' and program.backslash_escapes:  # "…" may be a name
            token.text = _CARRIAGE_RETURN.sub(lambda found: found[1] or r"\r", token.text)
    return str(tree)


def _views(source: Snapshot, waiting: dict[str, str]) -> Iterator[str]:
    """Yield the views in dependency order."""
    while waiting:
        ready = {
            name: text for name, text in waiting.items() if not any(other != name and _mentions(text, other) for other in waiting)
        } or dict(waiting)
        for name, text in ready.items():
            yield "\n" + _in_collation(source.shown("VIEW", name, 3), f"{text};\n")
            del waiting[name]


def _mentions(text: str, name: str) -> bool:
    return re.search(rf"(?:FROM|JOIN|,)[\s(]*(?:`(?:[^`]|``)*`\.)?{re.escape(quote_name(name))}", text, re.IGNORECASE) is not None
