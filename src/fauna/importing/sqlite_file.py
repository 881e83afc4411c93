"""An SQLite database: its tables with rows, keys and AUTOINCREMENT, and its views, as of one moment."""

from __future__ import annotations

import math
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any, Final

import apsw

from fauna.catalog.literals import quote_name, quote_plain
from fauna.importing import dates
from fauna.importing.definitions import in_any_order
from fauna.importing.fresh import Databases
from fauna.importing.report import Report, Table
from fauna.importing.sqlite_types import SCALES, Facts, type_of
from fauna.importing.target import RefusedRow, Row, insert, set_modes
from fauna.link.exceptions import Error, InterfaceError
from fauna.link.interface import Link

# As SQLite compares: by case and accent, and spaces at the end count.
COLLATION: Final = "utf8mb4_nopad_bin"
_NOCASE: Final = "utf8mb4_general_ci"
_DIALECT: Final = "ANSI_QUOTES,PIPES_AS_CONCAT,NO_BACKSLASH_ESCAPES"
_BRACKETS: Final = re.compile(r"\[([^\]\n]+)\]")
_CHECK: Final = re.compile(
    r"""\bCHECK\s*\(|'(?:[^']|'')*'|"(?:[^"]|"")*"|`[^`]*`|\[[^\]]*\]|--.*|/\*[\s\S]*?\*/""", re.IGNORECASE
)
_LITERAL: Final = re.compile(
    r"[-+]?[0-9.]+(?:[eE][-+]?\d+)?|'(?:[^']|'')*'|NULL|TRUE|FALSE|CURRENT_(?:TIMESTAMP|DATE|TIME)", re.IGNORECASE
)


@dataclass(frozen=True, slots=True)
class _Column:
    name: str
    sql_type: str
    required: bool
    default: str | None
    key_place: int  # in the primary key, from 1
    collation: str


class _File:
    """Reads it."""

    def __init__(self, path: Path, name: str) -> None:
        try:
            self._connection = apsw.Connection(str(path), flags=apsw.SQLITE_OPEN_READONLY)
            self.run("BEGIN")
            self.objects = self.run("SELECT type, name, tbl_name, sql FROM sqlite_schema ORDER BY rowid")
        except apsw.Error as problem:
            raise InterfaceError(0, f"{name}: SQLite cannot open it: {problem}") from None

    def run(self, sql: str, values: tuple[Any, ...] = ()) -> list[tuple[Any, ...]]:
        return list(self._connection.execute(sql, values))

    def rows(self, table: str) -> Iterator[tuple[Any, ...]]:
        return iter(self._connection.execute(f"SELECT * FROM {_id(table)}"))

    def close(self) -> None:
        self._connection.close()


def _id(name: str) -> str:
    return '"' + name.replace('"', '""') + '"'


def import_sqlite(link: Link, path: Path, name: str, into: str, *, add: bool, progress: Callable[[float, str], None]) -> Report:
    """All of the file into the database `into`, which is new or empty, or with `add` has no tables of the same names."""
    file = _File(path, name)
    databases = Databases(link, add=add)
    report = Report(name, "SQLite database", into)
    try:
        databases.enter(into)
        set_modes(link)
        link.run(f"CREATE DATABASE IF NOT EXISTS {quote_name(into)}")
        link.run(f"USE {quote_name(into)}")
        link.run("SET foreign_key_checks = 0")
        _bring(link, file, report, progress)
    except BaseException:
        if link.open and not add:
            databases.take_back()
        raise
    finally:
        file.close()
    return report


def _bring(link: Link, file: _File, report: Report, progress: Callable[[float, str], None]) -> None:
    kinds = {name: kind for _, name, kind, *_ in file.run("PRAGMA table_list")}
    tables = [name for kind, name, _, _ in file.objects if kind == "table" and not name.startswith("sqlite_")]
    for name in tables:
        if kinds.get(name) == "virtual":
            report.left_out.append(f"{name}: a virtual table")
    tables = [name for name in tables if kinds.get(name) == "table"]
    broken = {row[0] for row in file.run("PRAGMA foreign_key_check")}
    counts = {name: int(file.run(f"SELECT COUNT(*) FROM {_id(name)}")[0][0]) for name in tables}
    total, done = max(sum(counts.values()), 1), 0
    for name in tables:
        columns = _columns(file, name)
        link.run(_definition(file, name, columns, report, with_foreign_keys=name not in broken))
        if name in broken:
            report.left_out.append(f"{name}: its foreign keys, for rows point to others that there are not")
        table = Table(name, columns=[(column.name, column.sql_type) for column in columns])
        report.tables.append(table)
        table.rows = _write(link, file, name, columns, lambda count, done=done, name=name: progress(  # type: ignore[misc]
            (done + count) / total, f"{name}: {count:,} rows"))  # fmt: skip
        done += counts[name]
    _conditions(link, file, tables, report)
    _views(link, file, report)
    report.left_out += [f"{name}: a trigger" for kind, name, _, _ in file.objects if kind == "trigger"]


# ── definitions ────────────────────────────────────────────────────────────────────────────────────────────────────


def _columns(file: _File, table: str) -> list[_Column]:
    in_keys = {column for _, name, *_ in file.run(f"PRAGMA index_list({_id(table)})") for column in _indexed(file, name)}
    in_keys |= {row[3] for row in file.run(f"PRAGMA foreign_key_list({_id(table)})")}
    sql = next(sql for kind, name, _, sql in file.objects if (kind, name) == ("table", table))
    return [
        _Column(
            name, type_of(declared, _facts(file, table, name), in_key=name in in_keys or place > 0), bool(required), default,
            place,
            _NOCASE if re.search(rf"""{re.escape(name)}["`\]]?\s[^,]*\bCOLLATE\s+["]?NOCASE""", sql, re.IGNORECASE) else "",
        )
        for _, name, declared, required, default, place, hidden in file.run(f"PRAGMA table_xinfo({_id(table)})")
        if hidden != 1
    ]  # fmt: skip


def _indexed(file: _File, index: str) -> list[str | None]:
    return [row[2] for row in file.run(f"PRAGMA index_info({_id(index)})")]


def _facts(file: _File, table: str, column: str) -> Facts:
    """One pass over the column, in SQLite."""
    name = _id(column)
    day = "[0-9][0-9][0-9][0-9]-[0-9][0-9]-[0-9][0-9]"
    clock = "[0-9][0-9]:[0-9][0-9]"
    number = f"typeof({name}) IN ('integer', 'real')"
    classes = ", ".join(f"TOTAL(typeof({name}) = '{kind}')" for kind in ("integer", "real", "text", "blob"))
    scales = ", ".join(f"TOTAL({number} AND ROUND({name}, {scale}) <> {name})" for scale in SCALES)
    found = file.run(
        f"SELECT {classes}, MIN({name}) FILTER (WHERE {number}), MAX({name}) FILTER (WHERE {number}), MAX(LENGTH({name})), "
        f"TOTAL({name} GLOB '{day}[ T]{clock}*' OR {name} GLOB '{day}'), TOTAL({name} GLOB '{day}'), "
        f"TOTAL({name} GLOB '*{clock}*' AND {name} NOT GLOB '*[^-0-9:.]*'), {scales} FROM {_id(table)}"
    )[0]
    integers, reals, texts, blobs = (int(count) for count in found[:4])
    bounds = [value if value is not None and math.isfinite(value) else 0 for value in found[4:6]]
    moments, days, clocks = map(int, found[7:10])
    return Facts(
        integers=integers, reals=reals, texts=texts, blobs=blobs, least=math.floor(bounds[0]), greatest=math.ceil(bounds[1]),
        chars=found[6] or 0, moments=moments, days=days, clocks=clocks,
        scale=next((scale for scale, lost in zip(SCALES, found[10:], strict=True) if not lost), None),
    )  # fmt: skip


def _definition(file: _File, table: str, columns: list[_Column], report: Report, *, with_foreign_keys: bool) -> str:
    key = [column for column in sorted(columns, key=lambda each: each.key_place) if column.key_place]
    sequence = _sequence(file, table)
    counted = key[0].name if len(key) == 1 and key[0].sql_type == "BIGINT" and _is_row_id(file, table, key[0].name) else None
    parts = [_column_definition(column, column.name == counted, report, table) for column in columns]
    if key:
        parts.append(f"PRIMARY KEY ({', '.join(quote_name(column.name) for column in key)})")
    parts += _indexes(file, table, columns, report)
    if with_foreign_keys:
        parts += _foreign_keys(file, table)
    start = f" AUTO_INCREMENT = {sequence + 1}" if counted and sequence else ""
    return f"CREATE TABLE {quote_name(table)} ({', '.join(parts)}) DEFAULT CHARSET = utf8mb4 COLLATE = {COLLATION}{start}"


def _sequence(file: _File, table: str) -> int:
    if not any(name == "sqlite_sequence" for _, name, _, _ in file.objects):
        return 0
    found = file.run("SELECT seq FROM sqlite_sequence WHERE name = ?", (table,))
    return int(found[0][0] or 0) if found else 0


def _is_row_id(file: _File, table: str, column: str) -> bool:
    """INTEGER PRIMARY KEY: SQLite gives numbers by itself."""
    declared = next(row[2] for row in file.run(f"PRAGMA table_info({_id(table)})") if row[1] == column)
    return str(declared).upper() == "INTEGER"


def _column_definition(column: _Column, counted: bool, report: Report, table: str) -> str:
    text = f"{quote_name(column.name)} {column.sql_type}"
    if (
        column.collation
        and column.sql_type.endswith(("TEXT", ")"))
        and "CHAR" in column.sql_type + "CHAR" * ("TEXT" in column.sql_type)
    ):
        text += f" COLLATE {column.collation}"
    if column.required or column.key_place:
        text += " NOT NULL"
    if counted:
        return f"{text} AUTO_INCREMENT"
    if column.default is not None:
        default = column.default.strip()
        if _LITERAL.fullmatch(default):
            return f"{text} DEFAULT {default}"
        if re.fullmatch(r'"(?:[^"]|"")*"', default):  # SQLite takes it for a text where it is no name
            return f"{text} DEFAULT {quote_plain(default[1:-1].replace(chr(34) * 2, chr(34)))}"
        report.left_out.append(f"{table}.{column.name}: its default {default}")
    return text


def _indexes(file: _File, table: str, columns: list[_Column], report: Report) -> list[str]:
    found = []
    long = {column.name for column in columns if column.sql_type in ("LONGTEXT", "LONGBLOB")}
    for _, name, unique, origin, partial_index in file.run(f"PRAGMA index_list({_id(table)})"):
        if origin == "pk":
            continue
        names = _indexed(file, name)
        if None in names or partial_index or long & set(names):
            why = "with a condition" if partial_index else "of an expression" if None in names else "of long texts"
            report.left_out.append(f"{table}: the index {name}, {why}")
            continue
        label = "" if name.startswith("sqlite_autoindex_") else quote_name(name[:64])
        found.append(f"{'UNIQUE KEY' if unique else 'KEY'} {label} ({', '.join(quote_name(str(each)) for each in names)})")
    return found


def _foreign_keys(file: _File, table: str) -> list[str]:
    keys: dict[int, list[tuple[Any, ...]]] = {}
    for row in file.run(f"PRAGMA foreign_key_list({_id(table)})"):
        keys.setdefault(row[0], []).append(row)
    found = []
    for rows in keys.values():
        other = rows[0][2]
        targets = [row[4] for row in rows]
        if None in targets:  # the other table's primary key
            info = sorted((row[5], row[1]) for row in file.run(f"PRAGMA table_info({_id(other)})") if row[5])
            targets = [name for _, name in info]
        actions = "".join(
            f" ON {event} {action}"
            for event, action in (("UPDATE", rows[0][5]), ("DELETE", rows[0][6]))
            if action in ("CASCADE", "SET NULL")
        )
        columns = ", ".join(quote_name(row[3]) for row in rows)
        found.append(f"FOREIGN KEY ({columns}) REFERENCES {quote_name(other)} ({', '.join(map(quote_name, targets))}){actions}")
    return found


def _conditions(link: Link, file: _File, tables: list[str], report: Report) -> None:
    """CHECK constraints stand in the text of a definition only."""
    with_dialect = partial(_run_in_dialect, link)
    for kind, table, _, sql in file.objects:
        if kind == "table" and table in tables:
            for condition in _checks(sql):
                problem = with_dialect(f"ALTER TABLE {_id(table)} ADD CHECK {condition}")
                if problem:
                    report.left_out.append(f"{table}: CHECK {condition[:60]}: {problem}")


def _checks(sql: str) -> Iterator[str]:
    at = 0
    while (match := _CHECK.search(sql, at)) is not None:
        at = match.end()
        if match[0][-1] != "(" or match[0][:5].upper() != "CHECK":
            continue
        start, depth = at - 1, 1
        while depth and (token := re.compile(rf"{_CHECK.pattern}|[()]", re.IGNORECASE).search(sql, at)) is not None:
            depth += {"(": 1, ")": -1}.get(token[0][-1] if len(token[0]) == 1 or token[0][:5].upper() == "CHECK" else "", 0)
            at = token.end()
        yield sql[start:at]


def _views(link: Link, file: _File, report: Report) -> None:
    views = {name: _BRACKETS.sub(r'"\1"', str(sql)) for kind, name, _, sql in file.objects if kind == "view"}
    report.left_out += [f"the view {name}: {why}" for name, why in in_any_order(views, partial(_run_in_dialect, link)).items()]


def _run_in_dialect(link: Link, sql: str) -> str:
    """Run a statement that SQLite had; why it failed, if it did."""
    mode = next(iter(link.run("SELECT @@sql_mode").rows))[0]
    link.run(f"SET sql_mode = '{_DIALECT}'")
    try:
        link.run(sql)
        return ""
    except Error as problem:
        return problem.message
    finally:
        link.run(f"SET sql_mode = '{mode}'")


# ── rows ───────────────────────────────────────────────────────────────────────────────────────────────────────────


def _write(link: Link, file: _File, table: str, columns: list[_Column], progress: Callable[[int], None]) -> int:
    names = ", ".join(quote_name(column.name) for column in columns)
    count = 0
    try:
        for count in insert(link, f"INSERT INTO {quote_name(table)} ({names}) VALUES", _literals(file, table, columns)):
            progress(count)
    except RefusedRow as row:
        raise InterfaceError(0, f"{table}, row {row.place}: {row.problem.message}; nothing is imported") from None
    except apsw.Error as problem:
        raise InterfaceError(0, f"{table}: SQLite cannot read it: {problem}; nothing is imported") from None
    return count


def _literals(file: _File, table: str, columns: list[_Column]) -> Iterator[Row]:
    moments = [column.sql_type.startswith("DATETIME") for column in columns]
    number = 0
    try:
        for number, row in enumerate(file.rows(table), 1):
            yield number, ",".join([_literal(value, moment) for value, moment in zip(row, moments, strict=True)])
    except UnicodeDecodeError:
        raise InterfaceError(0, f"{table}, row {number + 1}: a text in it is not UTF-8; nothing is imported") from None


def _literal(value: Any, moment: bool) -> str:
    if value is None:
        return "NULL"
    if isinstance(value, str):
        return quote_plain(found.literal("") if moment and (found := dates.moment(value)) else value)
    if isinstance(value, bytes):
        return f"X'{value.hex()}'"
    if isinstance(value, float) and not math.isfinite(value):
        return quote_plain(repr(value))  # which no column of numbers takes
    return repr(value)
