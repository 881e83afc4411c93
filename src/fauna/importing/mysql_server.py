"""A database of a running MySQL or MariaDB, as of one moment, while others write to it."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any, Final

from fauna.catalog.literals import quote_name, quote_plain
from fauna.exporting.programs import programs
from fauna.exporting.snapshot import Snapshot
from fauna.importing.definitions import in_any_order, make
from fauna.importing.fresh import Databases
from fauna.importing.report import Report, Table
from fauna.importing.target import RefusedRow, Row, insert, set_modes, value_of
from fauna.link.exceptions import Error, InterfaceError
from fauna.link.interface import Link

_TRANSACTIONAL: Final = frozenset({"innodb", "rocksdb", "tokudb", "ndbcluster", "xtradb", ""})
_CHANGED: Final = 1412  # a table was altered behind the moment


def import_server(
    link: Link, source: Link, name: str, database: str, into: str, *, add: bool, progress: Callable[[float, str], None]
) -> Report:
    """All of `database` there into the database `into` here, which is new or empty.

    name  what messages call the old server"""
    report = Report(f"{name}/{database}", "a server's database", into)
    databases = Databases(link, add=add)
    try:
        old = Snapshot(source, database)
        databases.enter(into)
        set_modes(link)
        _make_database(link, old, into)
        link.run("SET foreign_key_checks = 0")
        _bring(link, old, report, progress)
        link.run("SET foreign_key_checks = 1")
    except BaseException as problem:
        if link.open and not add:
            databases.take_back()
        if isinstance(problem, Error) and problem.errno == _CHANGED:
            raise InterfaceError(
                0, f"{report.source}: a table was altered meanwhile; nothing is imported: run it again"
            ) from None
        raise
    return report


def _make_database(link: Link, old: Snapshot, into: str) -> None:
    collation = old.strings("SELECT @@collation_database")[0]
    make(link.run, f"CREATE DATABASE IF NOT EXISTS {quote_name(into)} COLLATE {quote_plain(collation)}")
    link.run(f"USE {quote_name(into)}")


def _bring(link: Link, old: Snapshot, report: Report, progress: Callable[[float, str], None]) -> None:
    objects, sizes = old.objects(), old.sizes()
    tables = [name for name, kind in objects.items() if kind in ("BASE TABLE", "SYSTEM VERSIONED")]
    total, done = max(sum(sizes[table][0] for table in tables), 1), 0
    for name in (name for name, kind in objects.items() if kind == "SEQUENCE"):
        link.run(old.shown("SEQUENCE", name))
        link.run(f"SELECT SETVAL({quote_name(name)}, {old.next_number(name)}, 0)")
    for name in tables:
        if sizes[name][1] not in _TRANSACTIONAL:
            report.notes.append(f"{name}: not of the same moment as the rest, for {sizes[name][1]} has no transactions")

        def told(count: int, done: int = done, name: str = name) -> None:
            progress(min((done + count) / total, 1.0), f"{name}: {count:,} rows")

        report.tables.append(_bring_table(link, old, name, report, told))
        done += sizes[name][0]
    _bring_programs(link, old, report)
    views = {name: old.definition("VIEW", name) for name, kind in objects.items() if kind == "VIEW"}
    report.left_out += [f"the view {name}: {why}" for name, why in in_any_order(views, lambda sql: _tried(link, sql)).items()]


def _tried(link: Link, sql: str) -> str:
    try:
        link.run(sql)
        return ""
    except Error as problem:
        return problem.message


def _bring_table(link: Link, old: Snapshot, name: str, report: Report, progress: Callable[[int], None]) -> Table:
    report.left_out += [f"{name}: {what}" for what in make(link.run, old.shown("TABLE", name))]
    columns = old.columns(name)
    table = Table(name)
    head = f"INSERT INTO {quote_name(name)} ({', '.join(quote_name(column.name) for column in columns)}) VALUES"
    try:
        with old.rows(name, columns) as rows:
            for table.rows in insert(link, head, _literals(rows, [column.is_number for column in columns])):
                progress(table.rows)
    except RefusedRow as row:
        raise InterfaceError(0, f"{report.source}, {name}, row {row.place}: {row.problem.message}; nothing is imported") from None
    return table


def _literals(rows: Iterator[tuple[Any, ...]], plain: list[bool]) -> Iterator[Row]:
    for number, row in enumerate(rows, 1):
        yield number, ",".join([
            "NULL" if value is None else value if number_like and isinstance(value, str) else _literal(value)
            for value, number_like in zip(row, plain, strict=True)
        ])  # fmt: skip


def _literal(value: str | bytes) -> str:
    return f"X'{value.hex()}'" if isinstance(value, bytes) else quote_plain(value)


def _bring_programs(link: Link, old: Snapshot, report: Report) -> None:
    """Functions, procedures, triggers and events, which are the importing user's from now on."""
    before = value_of(link, "SELECT @@sql_mode") or "", value_of(link, "SELECT @@time_zone") or "SYSTEM"
    for program in programs(old):
        _set(link, program.sql_mode, program.time_zone or before[1])
        why = _tried(link, program.text)
        if why:
            report.left_out.append(f"{program.what} {program.name}: {why}")
    _set(link, *before)


def _set(link: Link, sql_mode: str, time_zone: str) -> None:
    link.run(f"SET sql_mode = {quote_plain(sql_mode)}, time_zone = {quote_plain(time_zone)}")
