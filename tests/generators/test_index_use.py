"""Index use, for each column type, predicate form and way of passing a constant.

Each case must return MariaDB's rows.  Where MariaDB searches an index and few rows match, the work on FaunaDB must not grow with
the table.  Work is the number of pages requested plus the number of rows scanned, as the status counters have them.

A table has a few edge values, below and above a filler of any size.  CI runs a seeded sample of the cases.
"""

from __future__ import annotations

import contextlib
import datetime
import ipaddress
import itertools
import math
import os
import random
import socket
import time
import uuid
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from decimal import Decimal
from typing import Any, NamedTuple

import mysql.connector
import pytest

from tests.extent import extent
from tests.harness import Server

SEED = int(os.environ.get("FAUNA_SEED", "1"))
DATABASE = "index_use"
SMALL, LARGE = 200, 3000  # rows of filler
SAMPLE = extent(15, 80)  # cases of each column type
FEW_ROWS = 20
LITTLE_WORK = 60
MEASURING_S = 5
_PADDING = "x" * 200
_START = datetime.datetime(2020, 1, 1)


@dataclass(frozen=True)
class Column:
    """edges: stored values, as SQL.  constants: Python values; their types decide the literal and the wire type."""

    declaration: str
    filler: Callable[[int], object]
    edges: tuple[str, ...]
    constants: tuple[object, ...]
    patterns: tuple[str, ...] = ()
    zone: str = "+00:00"
    forms: tuple[str, ...] = ()
    key: str = "c"
    connection_collation: str = "utf8mb4_general_ci"


def _numbers(*texts: str) -> tuple[object, ...]:
    """Return each number as a string, a decimal, a double and, if whole, an integer, plus some non-numeric strings."""
    whole = [int(text) for text in texts if "." not in text and -(2**63) <= int(text) < 2**64]
    doubles = [float(text) for text in texts if len(text) < 15]
    return (*texts, *map(Decimal, texts), *doubles, *whole, "7abc", "", " 7", "7e0", 1e30, -1e30)


def _moments(*texts: str) -> tuple[object, ...]:
    moments = [datetime.datetime.fromisoformat(text) for text in texts]
    return (*texts, *moments, *[moment.date() for moment in moments], *[int(f"{moment:%Y%m%d%H%M%S}") for moment in moments])


def _quoted(*texts: str) -> tuple[str, ...]:
    return tuple(f"'{text}'" for text in texts)


def _day(number: int) -> object:
    return _START + datetime.timedelta(days=number)


_SMALL_NUMBERS = ("7", "7.5", "7.125", "0", "-1", "-7.5", "99999", "99999.5", "100000000000")
_HUGE = ("9007199254740993", "9223372036854775807", "9223372036854775808", "18446744073709551615", "18446744073709551616")
_INSTANTS = _quoted("2001-01-01 00:00:00", "2001-01-01 12:30:00", "2001-01-02 00:00:00", "2035-06-01 00:00:00")
_TIMES = _moments("2001-01-01", "2001-01-01 12:30:00", "2001-01-01 12:30:00.5", "2035-06-01", "1950-01-01", "2100-01-01")
_WORDS = _quoted("a", "ab", "AB", "ab ", "ab\\t", "abc", "äb", "a_b", "a%b", "aß", "ass", "ab😀", "zz", "zzz", "Zy", "я", "яя")
_TEXTS = ("ab", "AB", "ab ", "ÄB", "zz", "", "ass", "я")
_PATTERNS = ("ab%", "AB%", "ab", "a_", "a\\_%", "a\\%%", "äb%", "aß%", "as%", "zz%", "z%y", "я%", "%b", "_b", "", "ab😀%", "ab %")


def _text(collation: str) -> Column:
    return Column(f"VARCHAR(20) COLLATE {collation}", lambda n: f"m{n}", _WORDS, _TEXTS, _PATTERNS)


def _declared(word: str, filler: Callable[[int], object], *values: str) -> Column:
    return Column(word, filler, _quoted(*values), (*values, values[0].upper()))


COLUMNS = {
    "int": Column("INT", lambda n: 1000 + n, ("-8", "0", "7", "8", "99999", "2147483647"), _numbers(*_SMALL_NUMBERS)),
    "int_unsigned": Column("INT UNSIGNED", lambda n: 1000 + n, ("0", "7", "8", "99999"), _numbers(*_SMALL_NUMBERS)),
    "bigint": Column(
        "BIGINT",
        lambda n: 1000 + n,
        ("-9223372036854775808", "7", "9007199254740992", "9007199254740993", "9223372036854775807"),
        _numbers("7", "7.5", "9007199254740992.5", "-9223372036854775809", *_HUGE),
    ),
    "bigint_unsigned": Column(
        "BIGINT UNSIGNED",
        lambda n: 1000 + n,
        ("0", "7", "8", *_HUGE[:-1]),
        _numbers("7", "7.5", "-1", "9223372036854775807.5", *_HUGE),
    ),
    "decimal": Column("DECIMAL(10,2)", lambda n: 1000 + n, ("-7.5", "0", "7", "7.12", "7.5", "99999.5"), _numbers(*_SMALL_NUMBERS)),
    "wide": Column("DECIMAL(19,4)", lambda n: 1000 + n, ("-7.5", "0", "7", "7.125", "7.5", "99999.5"), _numbers(*_SMALL_NUMBERS)),
    "double": Column("DOUBLE", lambda n: 1000 + n, ("-7.5", "0", "7", "7.125", "99999.5"), _numbers(*_SMALL_NUMBERS)),
    "date": Column("DATE", _day, _quoted("2001-01-01", "2001-01-02", "2035-06-01"), _TIMES),
    "datetime": Column("DATETIME", _day, _INSTANTS, _TIMES),
    "datetime_as_text": Column(
        "DATETIME", _day, _INSTANTS, (), ("2001%", "2001-01-0%", "2001-01-01 1%", "2035-%", "2%0"),
        connection_collation="utf8mb4_unicode_ci",
    ),
    "datetime_3": Column("DATETIME(3)", _day, (*_INSTANTS, "'2001-01-01 12:30:00.5'"), _TIMES),
    "timestamp": Column("TIMESTAMP NULL", _day, _INSTANTS, _TIMES),
    "timestamp_east": Column("TIMESTAMP(1) NULL", _day, (*_INSTANTS, "'2001-01-01 12:30:00.5'"), _TIMES, zone="+05:30"),
    "time": Column(
        "TIME",
        lambda n: datetime.timedelta(hours=5, seconds=n),
        _quoted("-01:00:00", "00:00:07", "01:00:00", "100:00:00"),
        ("01:00:00", "00:00:07.5", "100:00:00", datetime.timedelta(hours=1)),
    ),
    "general_ci": _text("utf8mb4_general_ci"),
    "unicode_ci": _text("utf8mb4_unicode_ci"),
    "bin": _text("utf8mb4_bin"),
    "nopad": _text("utf8mb4_general_nopad_ci"),
    "text": Column("TEXT", lambda n: f"m{n}", _WORDS, _TEXTS, forms=("c = {0}", "{0} = c"), key="c(4)"),
    "uuid": _declared("UUID", lambda n: uuid.UUID(int=n + 9, version=4), str(uuid.UUID(int=7, version=1)), str(uuid.UUID(int=2**127))),
    "inet4": _declared("INET4", lambda n: ipaddress.IPv4Address(2**31 + n), "9.0.0.1", "10.0.0.1", "200.1.1.1"),
    "inet6": _declared("INET6", lambda n: ipaddress.IPv6Address(2**127 + n), "::1", "2001:db8::1", "ff00::"),
    "varbinary": Column("VARBINARY(20)", lambda n: f"m{n}", _WORDS, (*_TEXTS, b"ab", b"\xff"), _PATTERNS),
}  # fmt: skip

FORMS = (
    "c = {0}", "{0} = c", "c <=> {0}", "c < {0}", "c <= {0}", "c > {0}", "{0} <= c", "c <> {0}", "c BETWEEN {0} AND {1}",
    "c NOT BETWEEN {0} AND {1}", "c IN ({0}, {1})", "c NOT IN ({0}, {1})", "c = {0} OR c = {1}", "NOT (c < {0})",
    "c < {0} OR (c = {1} AND id < 3)",
)  # fmt: skip
TEXT_FORMS = ("c = BINARY {0}", "c = CONVERT({0} USING utf8mb4) COLLATE utf8mb4_bin")
PATTERN_FORMS = ("c LIKE {0}", "c LIKE CONCAT({0}, '%')", "c LIKE BINARY {0}", "c LIKE {0} ESCAPE 'a'", "c NOT LIKE {0}")
EXCLUDING_FORMS = ("c <> {0}", "c NOT BETWEEN {0} AND {1}", "c NOT IN ({0}, {1})", "c NOT LIKE {0}")
"""FaunaDB scans for these: one plan serves all constants, and for most of them most rows match."""
MIXED_COLLATIONS = (1267, 1270)  # MariaDB 10.11 refuses a user variable beside a column of another collation
WAYS = ("literal", "parameter", "user variable", "function", "routine variable")


class Case(NamedTuple):
    form: str
    way: str
    values: tuple[object, ...]


def cases(column: Column, rng: random.Random) -> list[Case]:
    # In a NO PAD index, MariaDB misses rows that a PAD SPACE collation calls equal.
    is_text = column.declaration.startswith("VARCHAR") and "nopad" not in column.declaration
    groups = [(column.forms or FORMS + (TEXT_FORMS if is_text else ()), column.constants), (PATTERN_FORMS, column.patterns)]
    found = []
    for forms, constants in groups:
        for form, way, value in itertools.product(forms, WAYS, constants):
            second = rng.choice([other for other in constants if type(other) is type(value)])
            if "BETWEEN" in form and any(_is_long_number(each) for each in (value, second)):
                continue
            found.append(Case(form, way, (value, second) if "{1}" in form else (value,)))
    rng.shuffle(found)
    return found


def _is_long_number(value: object) -> bool:
    """MariaDB's BETWEEN compares a string with a number as doubles, unlike its other operators; FaunaDB stays exact."""
    return isinstance(value, str) and len(value) > 15 and value.lstrip("-").replace(".", "").isdigit()


def literal(value: object) -> str:
    match value:
        case str():
            return "'" + value.replace("\\", "\\\\") + "'"
        case bytes():
            return f"_binary x'{value.hex()}'"
        case float():
            return f"{value:.17e}"
        case datetime.datetime():
            return f"TIMESTAMP '{value}'"
        case datetime.date():
            return f"DATE '{value}'"
        case datetime.timedelta():
            return f"TIME '{value}'"
    return str(value)


_VARIABLE_TYPES = {
    str: "VARCHAR(40)", bytes: "VARBINARY(40)", float: "DOUBLE", int: "DECIMAL(20,0)", Decimal: "DECIMAL(30,4)",
    datetime.datetime: "DATETIME(6)", datetime.date: "DATE", datetime.timedelta: "TIME",
}  # fmt: skip


class Client:
    def __init__(self, server: Server, zone: str, collation: str = "utf8mb4_general_ci") -> None:
        options = {key: value for key, value in server.connect_options().items() if key != "connect_timeout"}
        self.connection: Any = mysql.connector.connect(
            **options, database=DATABASE, use_pure=True, ssl_disabled=True, collation=collation, time_zone=zone
        )
        self.connection._socket.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)  # else each parameter waits 40 ms

    def run(self, sql: str, params: tuple[object, ...] = ()) -> list[Any]:
        with self.connection.cursor(prepared=bool(params)) as cursor:
            cursor.execute(sql, params)
            rows = cursor.fetchall() if cursor.description else []
            while not params and cursor.nextset():
                pass
            return list(rows)

    def fill(self, table: str, column: Column, filler: int) -> None:
        self.run(create_table(table, column))
        values = [*column.edges, "NULL", *[f"'{column.filler(n)}'" for n in range(filler)]]
        rows = ", ".join(f"({n}, {value}, '{_PADDING}')" for n, value in enumerate(values))
        self.run(f"INSERT IGNORE INTO {table} VALUES {rows}")
        self.run(f"ANALYZE TABLE {table}")

    def answer(self, case: Case, source: str, verb: str = "") -> object:
        """Return the sorted rows, or the error's number."""
        *before, (sql, params) = statements(case, source, verb)
        try:
            for each in before:
                self.run(*each)
            return sorted(self.run(sql, params), key=str)
        except mysql.connector.Error as problem:
            return problem.errno

    def work(self, case: Case, table: str) -> int:
        before = self.work_so_far()
        self.answer(case, table)
        return self.work_so_far() - before

    def work_so_far(self) -> int:
        names = "Innodb_buffer_pool_read_requests", "Handler_read_rnd_next"
        return sum(int(self.run(f"SHOW STATUS LIKE '{name}'")[0][1]) for name in names)


def create_table(table: str, column: Column) -> str:
    return f"CREATE TABLE {table} (id INT PRIMARY KEY, c {column.declaration}, padding VARCHAR(200), KEY ({column.key}))"


def statements(case: Case, source: str, verb: str = "") -> list[tuple[str, tuple[object, ...]]]:
    """Return the statements of a case with their parameters; the last one gives the rows."""
    literals = [literal(value) for value in case.values]

    def select(operands: list[str]) -> str:
        return f"{verb}SELECT id, LENGTH(padding) FROM {source} WHERE {case.form.format(*operands)}"

    if case.way == "parameter":
        return [(select(["?", "?"]), case.values)]
    if case.way == "user variable":
        return [(f"SET @v0 = {literals[0]}, @v1 = {literals[-1]}", ()), (select(["@v0", "@v1"]), ())]
    if case.way == "routine variable":
        kind = _VARIABLE_TYPES[type(case.values[0])]
        declare = f"DECLARE v0 {kind} DEFAULT {literals[0]}; DECLARE v1 {kind} DEFAULT {literals[-1]}"
        return [(f"BEGIN NOT ATOMIC {declare}; {select(['v0', 'v1'])}; END", ())]
    return [(select([f"COALESCE({each}, NULL)" for each in literals] if case.way == "function" else literals), ())]


def searches_index(oracle: Client, case: Case) -> bool:
    plan = oracle.answer(case, "large", "EXPLAIN ")
    return isinstance(plan, list) and plan[0][3] in ("const", "ref", "range") and int(plan[0][8]) <= FEW_ROWS


def problem_of(oracle: Client, ours: Client, case: Case) -> str:
    # For a constant that the column cannot hold, MariaDB's index may give other rows than its scan; either is accepted.
    expected = [oracle.answer(case, source) for source in ("small IGNORE INDEX (c)", "small")]
    actual = ours.answer(case, "small")
    if expected[0] in MIXED_COLLATIONS and isinstance(actual, list):
        return ""
    if actual not in expected:
        return f"MariaDB: {str(expected[0])[:200]}\n-- FaunaDB: {str(actual)[:200]}"
    if isinstance(actual, list) and len(actual) <= FEW_ROWS and case.form not in EXCLUDING_FORMS and searches_index(oracle, case):
        return growth(ours, case)
    return ""


def growth(ours: Client, case: Case) -> str:
    """Compare the least work of repeated measurements: the page counter also includes bursts of the statistics thread."""
    small = large = math.inf
    deadline = time.monotonic() + MEASURING_S
    while (large := min(large, ours.work(case, "large"))) > LITTLE_WORK:
        small = min(small, ours.work(case, "small"), ours.work(case, "small"))
        if large <= 2 * small:
            break
        if time.monotonic() > deadline:
            return f"the work grows from {small} at {SMALL} rows to {large} at {LARGE} rows; MariaDB searches the index"
    return ""


def reproduction(column: Column, case: Case, problem: str) -> str:
    lines = [f"SET time_zone = '{column.zone}';", create_table("t", column) + ";"]
    lines += ["INSERT IGNORE INTO t (id, c) VALUES " + ", ".join(f"({n}, {v})" for n, v in enumerate(column.edges)) + ";"]
    lines += [f"{sql};" + (f"  -- prepared, with {params!r}" if params else "") for sql, params in statements(case, "t")]
    return "\n".join([*lines, f"-- {problem}"])


@contextlib.contextmanager
def loaded(server: Server, column: Column) -> Iterator[Client]:
    with server.database(DATABASE):
        client = Client(server, column.zone, column.connection_collation)
        try:
            client.fill("small", column, SMALL)
            client.fill("large", column, LARGE)
            yield client
        finally:
            client.connection.close()


@pytest.mark.parametrize("count", [pytest.param(SAMPLE, id="sample"), pytest.param(None, id="all", marks=pytest.mark.long)])
@pytest.mark.parametrize("name", COLUMNS)
def test_index_use(mariadb_server: Server, faunadb_server: Server, name: str, count: int | None) -> None:
    column = COLUMNS[name]
    with loaded(mariadb_server, column) as oracle, loaded(faunadb_server, column) as ours:
        found = [
            reproduction(column, case, problem)
            for case in cases(column, random.Random(f"{SEED} {name}"))[:count]
            if (problem := problem_of(oracle, ours, case))
        ]
    assert not found, f"{len(found)} cases fail with FAUNA_SEED={SEED}:\n\n" + "\n\n".join(found[:10])


@pytest.mark.parametrize(
    "condition",
    [
        "EXISTS (SELECT 1 FROM t p WHERE p.n = o.id)",
        "EXISTS (SELECT 1 FROM (SELECT n, MAX(id) m FROM t GROUP BY n) g WHERE g.m = o.id)",
        "EXISTS (WITH g AS (SELECT DISTINCT n FROM t) SELECT 1 FROM g WHERE g.n = o.id)",
        "id > ALL (SELECT n / 2 FROM t)",
        "id < ANY (SELECT n FROM t)",
    ],
)
def test_a_subquery_without_an_index_is_linear(faunadb_server: Server, condition: str) -> None:
    with faunadb_server.database(DATABASE):
        client = Client(faunadb_server, "+00:00")
        with contextlib.closing(client.connection):
            client.run(f"CREATE TABLE t (id INT PRIMARY KEY, n INT) SELECT seq id, -seq n FROM seq_1_to_{LARGE}")
            before = client.work_so_far()
            client.run(f"SELECT COUNT(*) FROM t o WHERE {condition}")
            assert client.work_so_far() - before < 20 * LARGE


@pytest.mark.parametrize(
    ("left", "right"), [("DECIMAL(8,2)", "BIGINT"), ("BIGINT UNSIGNED", "DECIMAL(12,4)"), ("CHAR(9)", "INT")]
)
@pytest.mark.parametrize("source", ["t", "(SELECT b, RANK() OVER (ORDER BY id) r FROM t)"])
def test_a_join_of_two_number_types_without_an_index_is_linear(
    faunadb_server: Server, left: str, right: str, source: str
) -> None:
    with faunadb_server.database(DATABASE):
        client = Client(faunadb_server, "+00:00")
        with contextlib.closing(client.connection):
            client.run(
                f"CREATE TABLE t (id INT PRIMARY KEY, a {left}, b {right}) SELECT seq id, seq a, seq b FROM seq_1_to_{LARGE}"
            )
            before = client.work_so_far()
            client.run(f"SELECT COUNT(x.b) FROM t LEFT JOIN {source} x ON t.a = x.b")
            assert client.work_so_far() - before < 20 * LARGE


@pytest.mark.parametrize("key", ["id BIGINT UNSIGNED PRIMARY KEY", "id CHAR(9) PRIMARY KEY", "id INT, PRIMARY KEY (id, n)"])
def test_the_order_of_a_scan_costs_no_sort_and_no_index(faunadb_server: Server, key: str) -> None:
    with faunadb_server.database(DATABASE):
        client = Client(faunadb_server, "+00:00")
        with contextlib.closing(client.connection):
            client.run(f"CREATE TABLE t (n INT, k INT, {key}, KEY (k)) SELECT seq n, seq k, seq id FROM seq_{LARGE}_to_1")
            for rest in ("LIMIT 2", "WHERE n > 0 LIMIT 2", "WHERE k = 7", "WHERE k > 2998 LIMIT 5", "WHERE k = 7 OR k < 2"):
                works = []
                for _ in range(3):
                    before = client.work_so_far()
                    client.run(f"SELECT * FROM t {rest}")
                    works.append(client.work_so_far() - before)
                assert min(works) < LITTLE_WORK, rest


def test_a_join_searches_a_timestamp_index_in_a_named_zone(faunadb_server: Server) -> None:
    with faunadb_server.database(DATABASE):
        client = Client(faunadb_server, "Europe/Berlin")
        with contextlib.closing(client.connection):
            rows = f"SELECT seq id, CONCAT('user', seq) name, FROM_UNIXTIME(1700000000 + seq * 600) t FROM seq_1_to_{LARGE}"
            client.run(f"CREATE TABLE u (id INT PRIMARY KEY, name VARCHAR(30) UNIQUE, t TIMESTAMP NULL, KEY (t)) {rows}")
            client.run(f"CREATE TABLE o (id INT PRIMARY KEY, t DATETIME) {rows}")
            client.run("ANALYZE TABLE u, o")
            before = client.work_so_far()
            client.run("SELECT COUNT(u.id) FROM o LEFT JOIN u ON o.t = u.t AND u.name LIKE 'user2%'")
            assert client.work_so_far() - before < 20 * LARGE
