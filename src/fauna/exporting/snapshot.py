"""A consistent snapshot of a live database: its definitions, and its rows as text."""

from __future__ import annotations

import contextlib
import re
import struct
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import lru_cache
from typing import Any, Final

from fauna.catalog.charsets import find_charset
from fauna.catalog.literals import quote_for_any_mode, quote_name
from fauna.errors import NO_SUCH_TABLE, error
from fauna.foreign import Tree
from fauna.foreign.portable import portable_table
from fauna.link.exact_definition import STRING, DefinitionValues, decoded, exact_table, misprinted_literals
from fauna.link.exceptions import Error, InterfaceError, from_sql_error
from fauna.link.interface import Link
from fauna.link.server_kind import is_cluster, is_faunadb, is_mariadb
from fauna.link.server_link import ServerLink
from fauna.link.sql_text import masked
from fauna.sqltypes import FLOAT_MAX

_IDLE_TIMEOUT_S: Final = 7 * 86_400
_WRITE_TIMEOUT_S: Final = 3600
_BINARY: Final = frozenset("binary varbinary tinyblob blob mediumblob longblob vector".split())
_SHAPES: Final = frozenset({"geometry", "point", "linestring", "polygon"})
NUMBERS: Final = frozenset("tinyint smallint mediumint int bigint decimal double year float bit".split())
_GENERATED: Final = re.compile(r"\b(?:GENERATED|VIRTUAL|PERSISTENT)\b", re.IGNORECASE)
_SCALE: Final = re.compile(r",(\d+)\)")
NEUTRAL_SETTINGS: Final = "sql_select_limit = 18446744073709551615, sql_big_selects = 1, completion_type = 'NO_CHAIN'"
"""The assignments that keep a server's global settings from limiting a query's rows, or changing what COMMIT does."""
READ_ROUTINES: Final = "SHOW_ROUTINE ON *.* (MySQL) or SELECT ON mysql.proc (MariaDB)"
_GRANTS: Final = {"VIEW": "SELECT and SHOW VIEW", "TRIGGER": "TRIGGER"}
NOT_SUPPORTED: Final = 1235
_DENIED: Final = frozenset({1142, 1143, 1227, 1305, 1370})  # MariaDB denies that a hidden routine exists
_LOCK_ATTEMPTS: Final = 10
_LOCK_TIMEOUT, _DEADLOCK = 1205, 1213
_BYPASSES_POLICIES: Final = re.compile(r"GRANT ALL PRIVILEGES ON \*\.\* .* WITH GRANT OPTION")
_ROOT_AS_DEFINER: Final = re.compile(r"\A(CREATE(?:\s+ALGORITHM=\w+)?)\s+DEFINER=([`\"]?)root\2@\S+", re.I)


class HiddenDefinition(InterfaceError):
    """The account may list an object, but not read its definition."""


def is_generated(extra: str) -> bool:
    """Tell a generated column by information_schema's EXTRA, where MySQL's DEFAULT_GENERATED marks an ordinary one."""
    return _GENERATED.search(extra) is not None


@dataclass(frozen=True, slots=True)
class Column:
    """A column of a source table.

    data_type    MySQL's type name in lower case
    column_type  the full type, with sizes and attributes
    is_json      the column is JSON, which MariaDB stores as text with a CHECK constraint
    generated    the column is a generated column
    """

    name: str
    data_type: str
    column_type: str
    is_json: bool = False
    generated: bool = False

    @property
    def selected(self) -> str:
        """Return the SELECT expression whose text result represents the value exactly."""
        name = quote_name(self.name)
        exact = {"float": f"CAST({name} AS DOUBLE)", "bit": f"{name} + 0", "vector": f"CAST({name} AS BINARY)"}
        return f"YEAR({name})" if self.column_type == "year(2)" else exact.get(self.data_type, name)

    def float_text(self, value: str) -> str:
        """Return a FLOAT with its declared decimals, or else with the fewest digits that give the same FLOAT."""
        scale = _SCALE.search(self.column_type)
        if scale is None:
            return short_float(value)
        text = f"{float(value):.{scale[1]}f}"
        return text.rstrip("0").rstrip(".") if "." in text else text

    @property
    def is_number(self) -> bool:
        return self.data_type in NUMBERS

    @property
    def is_floating(self) -> bool:
        return self.data_type in ("float", "double")

    @property
    def is_geometry(self) -> bool:
        return self.data_type in _SHAPES or self.data_type.startswith("multi") or "collection" in self.data_type

    @property
    def is_binary(self) -> bool:
        return self.data_type in _BINARY or self.is_geometry


def is_pass_through_only(link: Link, table: str) -> bool:
    """Tell whether only the MariaDB servers of a cluster support the definition of a table, whose name is quoted."""
    try:
        link.run(f"SELECT @probe FROM {table} LIMIT 1")  # a user variable prevents pass-through
    except Error as problem:
        return problem.errno == NOT_SUPPORTED
    return False


def sequence_position(link: Link, name: str) -> str:
    """Return the statement that moves a copy of the sequence past the values that this one may have given.  name is quoted."""
    (row,) = link.run(f"SELECT next_not_cached_value, minimum_value, maximum_value, start_value, increment FROM {name}").rows
    following, minimum, maximum, start, increment = map(int, row)
    if (following - start) * (increment or 1) < 0:  # SETVAL only moves forward
        return f"ALTER SEQUENCE {name} RESTART WITH {following}"
    value = min(max(following, minimum), maximum)  # MariaDB 11 ignores a value beyond the bounds
    return f"SELECT SETVAL({name}, {value}, {int(value != following)})"


def is_json_column(name: str, data_type: str, definition: str) -> bool:
    """Tell whether a column has the type JSON, which MariaDB and FaunaDB define as LONGTEXT with a check."""
    return data_type.lower() == "json" or data_type.lower() == "longtext" and name in _json_columns(definition)


@lru_cache(1)
def _json_columns(definition: str) -> set[str]:
    return {column.name.value for column in Tree(definition).columns if column.is_json}


def definer_clause(definer: str) -> str:
    """Return the clause for a definer as information_schema writes it."""
    user, _, host = definer.rpartition("@")
    return f"DEFINER={quote_name(user)}{f'@{quote_name(host)}' if host else ''} "


class Snapshot:
    """A snapshot transaction, which needs exclusive use of `link` until it is closed.

    tables  the tables and views that will be read, if not all of the database
    as_of   the past time to read, in UTC
    """

    def __init__(self, link: Link, database: str, tables: Collection[str] | None = None, as_of: str | None = None) -> None:
        self.link = link
        self.database = database
        self.as_of = as_of
        self.is_mariadb = is_mariadb(link)
        self.is_faunadb = is_faunadb(link)
        link.run(f"SET sql_mode = '', time_zone = '+00:00', sql_quote_show_create = 1, {NEUTRAL_SETTINGS}")
        with contextlib.suppress(Error):  # MySQL has no history
            link.run("SET system_versioning_asof = DEFAULT")
        with contextlib.suppress(Error):
            # The server must wait for a slow consumer, also between tables.
            link.run(f"SET net_write_timeout = {_WRITE_TIMEOUT_S}, wait_timeout = {_IDLE_TIMEOUT_S}")
        if not self.is_faunadb:  # a query of information_schema that times out returns a partial result
            with contextlib.suppress(Error):
                link.run(f"SET {'max_statement_time' if self.is_mariadb else 'max_execution_time'} = 0")
            with contextlib.suppress(Error):  # only MariaDB has these
                link.run("SET idle_transaction_timeout = 0, idle_readonly_transaction_timeout = 0")
        if not self.is_mariadb:
            with contextlib.suppress(Error):  # MySQL has generated primary keys since 8.0.30
                link.run("SET show_gipk_in_create_table_and_information_schema = ON")
        link.run(f"USE {quote_name(database)}")
        if self.is_faunadb and not is_cluster(link):  # its snapshot covers DDL, or a read fails
            self._begin()
        elif not any(self._begin_with_locks(tables) for _ in range(_LOCK_ATTEMPTS)):
            raise InterfaceError(0, f"the tables of {database} keep being created, renamed or dropped; try again later")
        if as_of is not None and not self.is_faunadb:
            raise InterfaceError(0, "--as-of needs FaunaDB's history, which this server does not have")
        if as_of is not None:
            link.run(f"SET system_versioning_asof = {quote_for_any_mode(as_of)}")

    def _begin(self) -> None:
        """Start the transaction.  FaunaDB takes the snapshot of all shards now, other servers at the first read."""
        self.link.run("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ")
        self.link.run("START TRANSACTION WITH CONSISTENT SNAPSHOT" if self.is_faunadb else "START TRANSACTION")

    def _begin_with_locks(self, tables: Collection[str] | None) -> bool:
        """Take a shared metadata lock on each table, and the snapshot; return False if DDL has interfered.

        InnoDB's snapshot does not cover RENAME TABLE or DDL on partitions, so these must wait until the transaction ends.
        """
        engines = self._engines(tables)
        self.link.run("COMMIT")
        self._begin()
        try:
            locked = [name for name in engines if self._reads(name, 0)]  # LIMIT 0 opens a table without taking a snapshot
            for name in {engines[name]: name for name in locked if engines[name]}.values():
                self._reads(name, 1)  # each engine takes its snapshot at its first read
        except Error as problem:
            if problem.errno not in (NO_SUCH_TABLE, _DEADLOCK):
                raise
            return False
        return self._engines(tables) == engines

    def _engines(self, tables: Collection[str] | None) -> dict[str, str]:
        """Return the engine of each of `tables`, or of all tables; '' for a view."""
        engines = {name: engine for name, (_, engine) in sorted(self.sizes().items())}
        kinds = self.objects()
        return {
            name: engine
            for name, engine in engines.items()
            if kinds.get(name) != "SEQUENCE" and (engine if tables is None else name in tables)
        }

    def _reads(self, table: str, count: int) -> bool:
        """Read `count` rows; return False if the table is damaged or forbidden, which matters only once it is copied."""
        try:
            self.link.run(f"SELECT 1 FROM {quote_name(table)} LIMIT {count}")
        except Error as problem:
            if not self.link.open or problem.errno in (NO_SUCH_TABLE, _LOCK_TIMEOUT, _DEADLOCK):
                raise
            return False
        return True

    def objects(self) -> dict[str, str]:
        """Return the type of each object by name: 'BASE TABLE', 'VIEW', 'SEQUENCE' …"""
        return {str(name): str(kind) for name, kind in self.link.run("SHOW FULL TABLES").rows}

    def must_have(self, names: Iterable[str]) -> None:
        """Raise error 1146 for a name that is not one of `objects`."""
        if missing := sorted(set(names) - self.objects().keys()):
            raise from_sql_error(error("NO_SUCH_TABLE", self.database, missing[0]))

    def versioned(self) -> list[str]:
        """Return the tables WITH SYSTEM VERSIONING, which SHOW FULL TABLES does not tell from others."""
        return self.strings(
            "SELECT table_name FROM information_schema.tables WHERE table_schema = DATABASE() AND table_type = 'SYSTEM VERSIONED'"
        )

    def shown(self, what: str, name: str, place: int = 1) -> str:
        """Return a column of SHOW CREATE.  Raises HiddenDefinition if the account may not read the definition."""
        try:
            row = self._show_create(what, name)
            found = row[place]
            if what == "VIEW" and isinstance(found, bytes):  # in the character set of the client that created the view
                charset = find_charset(row[2].decode())
                found = found if charset is None or charset.codec == "utf-8" else found.decode(charset.codec, "replace")
        except Error as problem:
            if what == "TABLE" and problem.errno in _DENIED:
                raise Error(problem.errno, f"{problem.message}; grant the source account SELECT on the whole table") from None
            if what not in (*_GRANTS, "FUNCTION", "PROCEDURE") or problem.errno not in _DENIED:
                raise
            found = None
        if found is None:
            grant = _GRANTS.get(what, READ_ROUTINES)
            raise HiddenDefinition(0, f"the {what.lower()} {name}: the source account cannot read its definition without {grant}")
        return decoded(found) if isinstance(found, bytes) else str(found)

    def _show_create(self, what: str, name: str) -> Sequence[Any]:
        """Read tables and views as bytes: conversion from utf8mb3 damages four-byte characters and binary strings."""
        sql = f"SHOW CREATE {what} {quote_name(name)}"
        if what in ("TABLE", "VIEW") and not self.is_faunadb and isinstance(self.link, ServerLink):
            (row,) = self.link.raw_rows(sql, stored=True)
            return row
        return next(iter(self.link.run(sql).rows))

    def definition(self, what: str, name: str, place: int = 1) -> str:
        """Return `shown`, without the DEFINER clause if that names root. Any account can then run it, and gains nothing."""
        return _ROOT_AS_DEFINER.sub(r"\1", self.shown(what, name, place))

    def definer_clause(self, definer: str) -> str:
        """Return the DEFINER clause for a statement that is rebuilt, as in `definition`."""
        return "" if definer.startswith("root@") else definer_clause(definer)

    def table_definition(self, table: str, notes: list[str]) -> str:
        """Return a CREATE TABLE that the server's own kind and MySQL 8 accept; add what may be inexact to `notes`."""
        shown = self.shown("TABLE", table)
        doubts = misprinted_literals(shown) if self.is_mariadb and not self.is_faunadb else []
        is_exact = "?" not in shown or self.is_faunadb and not is_pass_through_only(self.link, quote_name(table))
        shown = exact_table(DefinitionValues(self._value, quote_name(table)), shown, doubts, exact_texts=is_exact)
        notes += [f"{table}: {doubt}" for doubt in doubts]
        return portable_table(shown) if self.is_mariadb else shown

    def views(self, names: Iterable[str], left_out: list[str]) -> dict[str, str]:
        """Return the definitions that the account may read, and add the other views to `left_out`."""
        found = {}
        for name in names:
            try:
                found[name] = self.definition("VIEW", name)
            except HiddenDefinition as hidden:
                left_out.append(hidden.message)
        return found

    def _value(self, sql: str) -> object:
        try:
            return next(iter(self.link.run(sql, as_text=True).rows), (None,))[0]
        except Error:
            if not self.link.open:
                raise
            return None

    def strings(self, sql: str) -> list[str]:
        """Return the first column of a query's result."""
        return [str(row[0]) for row in self.link.run(sql).rows]

    def sizes(self) -> dict[str, tuple[int, str]]:
        """Return the approximate row count and the storage engine of each table."""
        rows = self.link.run(
            "SELECT table_name, table_rows, engine FROM information_schema.tables WHERE table_schema = DATABASE()"
        ).rows
        return {str(table): (int(count or 0), str(engine or "").lower()) for table, count, engine in rows}

    def columns(self, table: str, *, computed: bool = False) -> list[Column]:
        """Return the table's columns; generated columns only if `computed`.  ROW START and ROW END are always included."""
        rows: Iterable[Sequence[Any]] = self.link.run(
            "SELECT column_name, data_type, column_type, extra, generation_expression FROM information_schema.columns "
            f"WHERE table_schema = DATABASE() AND table_name = {quote_for_any_mode(table)} ORDER BY ordinal_position"
        ).rows
        if self.as_of is not None:  # information_schema has no history
            shown = self.link.run(f"SHOW COLUMNS FROM {quote_name(table)}").rows
            rows = [(row[0], re.split(r"\W", row[1])[0], row[1], row[5], "") for row in shown]
        checks = self.shown("TABLE", table) if computed else ""
        return [
            Column(
                str(name),
                str(data_type).lower(),
                str(column_type),
                is_json_column(str(name), str(data_type), checks),
                is_generated(str(extra)),
            )
            for name, data_type, column_type, extra, expression in rows
            if computed or not is_generated(str(extra)) or expression in ("ROW START", "ROW END")
        ]

    def collation(self) -> str:
        return self.strings("SELECT @@collation_database")[0]

    def inexact_values(self, table: str) -> list[str]:
        """Report the values that `rows` omits or does not return exactly."""
        return self.unreadable(table) + self.unconvertible(table) + self.empty_members(table)

    def unreadable(self, table: str) -> list[str]:
        """Report the columns and rows of a table that the account may not read."""
        try:
            tree = Tree(self.shown("TABLE", table))
        except Error as problem:
            if problem.errno not in _DENIED:
                raise
            return [
                f"{table}: its other columns, if there are any: the source account cannot see them without SELECT on the table"
            ]
        visible = len(self.columns(table, computed=True))
        if not visible:
            raise InterfaceError(0, f"the source account cannot read any column of {table}; grant it SELECT on the table")
        hidden = len(tree.columns) - visible
        notes = [f"{table}: the values of {hidden} of its columns, on which the source account lacks SELECT"] * (hidden > 0)
        if tree.options.has("SECURITY") and not any(map(_BYPASSES_POLICIES.match, self.strings("SHOW GRANTS"))):
            notes.append(f"{table}: any rows that its policies hide from the source account")
        return notes

    def empty_members(self, table: str) -> list[str]:
        """Report the ENUM and SET values that change their number, because rows are read as texts."""
        notes = []
        for column in self.columns(table):
            members = STRING.findall(masked(column.column_type)) if column.data_type in ("enum", "set") else []
            if "''" not in members:
                continue
            name = quote_name(column.name)
            if column.data_type == "enum":
                holds, change = f"{name} + 0 = 0", "the invalid ENUM value (index 0) becomes the member ''"
            else:
                empty = 1 << members.index("''")
                holds, change = f"{name} & {empty}", "SET values may lose the member '', which changes their numeric value"
            if self.strings(f"SELECT 1 FROM {quote_name(table)} WHERE {holds} LIMIT 1"):
                notes.append(f"{table}.{column.name}: {change}")
        return notes

    def unconvertible(self, table: str) -> list[str]:
        """Report the text columns with bytes that do not survive the conversion to Unicode, in which rows are read."""
        if self.is_faunadb:
            return []
        columns = list(
            self.link.run(
                "SELECT column_name, character_set_name FROM information_schema.columns "
                f"WHERE table_schema = DATABASE() AND table_name = {quote_for_any_mode(table)} "
                "AND character_set_name NOT IN ('utf8mb4', 'utf8mb3', 'utf8', 'latin1', 'binary') ORDER BY ordinal_position"
            ).rows
        )
        if not columns:
            return []
        changed = "SUM(CAST(CONVERT(CONVERT({0} USING utf8mb4) USING {1}) AS BINARY) <> CAST({0} AS BINARY))"
        sums = ", ".join(changed.format(quote_name(name), quote_name(charset)) for name, charset in columns)
        [counts] = self.link.run(f"SELECT {sums} FROM {quote_name(table)}").rows
        return [
            f"{table}.{name}: in {int(count):,} of its values, {charset} codes that have no Unicode character of their own; "
            "they become ? or an equivalent code; make the column binary in the source to keep them"
            for (name, charset), count in zip(columns, counts, strict=True)
            if count
        ]

    def position(self, sequence: str) -> str:
        return sequence_position(self.link, quote_name(sequence))

    @contextlib.contextmanager
    def rows(self, table: str, columns: list[Column]) -> Iterator[Iterator[tuple[Any, ...]]]:
        """Yield the table's rows, with values as str, bytes or None."""
        selected = ", ".join(column.selected for column in columns) or "1"
        answer = self.link.run(f"SELECT {selected} FROM {quote_name(table)}", stream=True, as_text=True)
        try:
            yield iter(answer.rows) if columns else (() for _ in answer.rows)
        except BaseException as problem:
            with contextlib.suppress(Error, UnicodeDecodeError):  # avoids reading the remaining rows
                self.link.interrupt()
                answer.close()
            if isinstance(problem, UnicodeDecodeError):
                hint = "correct it or make its column binary in the source"
                raise InterfaceError(0, f"{table}: the text {problem.object[:40]!r} is not valid Unicode; {hint}") from None
            raise
        answer.close()


def short_float(text: str) -> str:
    """Return the shortest text that converts to the same FLOAT."""
    value = float(text)
    for digits in range(6, 9):
        short = f"{value:.{digits}g}"
        if abs(float(short)) <= FLOAT_MAX and struct.pack("f", float(short)) == struct.pack("f", value):
            return short
    return f"{value:.9g}" if abs(value) < FLOAT_MAX else repr(value)  # servers refuse a literal that is rounded up


def in_database(column: str) -> str:
    """Return the condition on information_schema for the current database. Some of its tables compare names without case."""
    return f"{column} = DATABASE() AND (@@lower_case_table_names OR HEX({column}) = HEX(DATABASE()))"
