"""Library-wide guarantees: cheap registration, bounded results, locks, time zones, regular expressions."""

from __future__ import annotations

import json
import random
import threading
import time
from collections.abc import Callable
from typing import Any

import apsw
import pytest

from fauna.errors import SqlError, error
from fauna.plan.context import SessionCalls, SizeLimits, StatementContext, using
from fauna.shard.sqlite.compile.table import expression
from fauna.sql.functions import json_validity, load
from fauna.sql.functions.json_text import DEPTH_MAX, JsonError, is_json, parse_carefully
from fauna.sql.functions.regex import compile_pattern, regexp_like
from fauna.sql.functions.registry import Arg, ArgInfo, Function
from fauna.sql.functions.sqlite import register_all, wrapped
from fauna.sql.functions.temporal_parse import Fields, datetime_fields, fields_from_number, fields_of, time_fields
from fauna.sql.functions.time_zone import convert, zone_of
from fauna.sql.functions.user_locks import LockRegistry
from fauna.sqltypes import Kind, SqlType
from tests.extent import extent
from tests.unit.sql.functions.evaluate import COLLATION, SESSION, evaluate


def test_registration_is_cheap() -> None:
    register_all(apsw.Connection(":memory:"))
    started = time.thread_time()
    register_all(apsw.Connection(":memory:"))
    assert time.thread_time() - started < 0.05  # it takes a tenth of a millisecond


def test_what_engines_do_themselves_agrees_with_the_call() -> None:
    connection = apsw.Connection(":memory:")
    register_all(connection)
    for name, values in {
        "YEAR": ("2024-02-03",), "MONTH": ("2024-02-03",), "DAYOFMONTH": ("2024-02-03",), "QUARTER": ("2024-12-03",),
        "DATE": ("2024-02-03 10:00:00",), "CONCAT": ("a", "é", None), "LENGTH": ("é",), "BIT_LENGTH": ("é",),
    }.items():  # fmt: skip
        function = load()[name]
        assert function.native is not None
        text = expression(function.native, ["?"] * len(values))
        called = connection.execute(f"SELECT f_{name.lower()}({','.join('?' * len(values))})", values).get
        assert connection.execute(f"SELECT {text}", values).get == called, name


@pytest.mark.parametrize(
    "expression",
    ["repeat('a',2000)", "space(2000)", "lpad('a',2000,'x')", "rpad('a',2000,'x')", "replace('aaaaaaaaaa','a',repeat('b',500))"],
)
def test_results_are_bounded(expression: str) -> None:
    """Longer than max_allowed_packet: NULL, with a warning."""
    answer = evaluate(expression, StatementContext(limits=SizeLimits(max_allowed_packet=1000)))
    assert answer.value is None
    name = expression.partition("(")[0]
    assert answer.warnings == [("Warning", 1301, f"Result of {name}() was larger than max_allowed_packet (1000) - truncated")]


# ── locks ─────────────────────────────────────────────────────────────────────────────────────────────────────────


def test_locks_belong_to_connections_and_are_counted() -> None:
    locks = LockRegistry()
    assert locks.acquire("a", 1, 0) and locks.acquire("A", 1, 0)
    assert not locks.acquire("a", 2, 0)
    assert locks.owner("a") == 1
    assert locks.release("a", 2) == 0
    assert locks.release("a", 1) == 1 and locks.owner("a") == 1
    assert locks.release("a", 1) == 1 and locks.owner("a") is None
    assert locks.release("a", 1) is None
    assert locks.acquire("a", 2, 0) and locks.acquire("b", 2, 0)
    assert locks.release_all(2) == 2


def test_a_waiting_lock_is_handed_over() -> None:
    locks = LockRegistry()
    locks.acquire("a", 1, 0)
    got: list[bool] = []
    waiter = threading.Thread(target=lambda: got.append(locks.acquire("a", 2, 10)))
    waiter.start()
    locks.release("a", 1)
    waiter.join(5)
    assert got == [True]


def _refused(wait: Callable[[], object]) -> int:
    with pytest.raises(SqlError) as caught:
        wait()
    return caught.value.errno


def test_waiting_is_interrupted() -> None:
    locks = LockRegistry()
    locks.acquire("a", 1, 0)
    assert locks.acquire("a", 2, 60, stopped=lambda: True) is None
    sleep = load()["SLEEP"].call
    assert sleep is not None
    with using(StatementContext(session=SessionCalls(interrupted=lambda: error("STATEMENT_TIMEOUT")))):
        assert _refused(lambda: sleep(60.0)) == 1969


# ── dates ─────────────────────────────────────────────────────────────────────────────────────────────────────────


def test_parsing() -> None:
    assert datetime_fields("2024-01-02T03:04:05.25") == Fields(2024, 1, 2, 3, 4, 5, 250_000, digits=2, has_time=True)
    assert datetime_fields("24-1-2 3:4:5 x") == Fields(2024, 1, 2, 3, 4, 5, has_time=True, truncated=True)
    assert datetime_fields("2024-02-30") is None
    assert datetime_fields("20240102030405") == Fields(2024, 1, 2, 3, 4, 5, has_time=True)
    assert time_fields("-1 02:03:04.5").microseconds == -(26 * 3600 + 184) * 1_000_000 - 500_000
    assert time_fields("10:60:00") is None
    assert fields_from_number(240102) == Fields(2024, 1, 2)
    assert fields_from_number(20241301) is None


def to_time_zone(text: str, source: str, target: str) -> str | None:
    zones = zone_of(source), zone_of(target)
    return None if None in zones else convert(fields_of(text), *zones).text()


def test_time_zones() -> None:
    assert to_time_zone("2024-07-01 12:00:00.5", "UTC", "Europe/Berlin") == "2024-07-01 14:00:00.5"
    assert to_time_zone("2024-03-31 02:30:00", "europe/berlin", "UTC") == "2024-03-31 01:00:00"  # an hour that was skipped
    assert to_time_zone("2024-10-27 02:30:00", "Europe/Berlin", "UTC") == "2024-10-27 00:30:00"  # the first of two
    assert to_time_zone("2024-01-01 00:00:00", "UTC", "Nowhere/Land") is None
    assert to_time_zone("2024-01-01 00:00:00", "UTC", "../etc/passwd") is None


def test_stored_datetimes_survive_the_system_zone() -> None:
    assert to_time_zone("2024-01-01 00:00:00", "SYSTEM", "SYSTEM") == "2024-01-01 00:00:00"


# ── regular expressions ───────────────────────────────────────────────────────────────────────────────────────────


@pytest.mark.parametrize(
    ("pattern", "text", "matches"),
    [
        ("^[[:alpha:]]+$", "abcé", True),
        ("^[[:alpha:]]+$", "ab1", False),
        ("[[:digit:][:space:]]", "a b", True),
        (r"\Qa.b\E", "a.b", True),
        (r"\Qa.b\E", "axb", False),
        (r"(?<year>\d{4})-\k", "2024-", None),
        ("[[a]", "[", True),
        ("[]a]", "]", True),
        ("[^]a]", "b", True),
        ("[[:<:]]b", "a b", True),
        ("A", "a", True),
        ("[[:wrong:]]", "a", None),
    ],
)
def test_pcre_syntax(pattern: str, text: str, matches: bool | None) -> None:
    if matches is None:
        assert _refused(lambda: compile_pattern(pattern, "utf8mb4_general_ci")) == 1139
    else:
        assert regexp_like(text, pattern, "utf8mb4_general_ci") == matches


def test_case_follows_the_collation() -> None:
    assert not regexp_like("a", "A", "utf8mb4_bin")
    assert regexp_like("a", "A", "i", "utf8mb4_bin")


# No function fails in a way that SQL has no error for, whatever it is given.
ROUNDS = extent(300, 1500)
TEXTS = (
    "", " ", "a", "é", "😀", "\0", "abc\0def", "ß", "0", "-1", "12", "1e400", "2024-01-01", "2024-02-30 25:61:61", "0000-00-00",
    "10:11:12.123456", "-838:59:59", "99999999999999999999", "$", "$.a", "$[0]", "$**", "$[", "{", '{"a":1}', "[1,[2]]", '"\\u00', "null",
    "%Y-%m-%d", "%", "%%", "%q", "(", "[", "a*", "(a", "\\", "one", "all", "+25:00", "Europe/Berlin", "../../etc/passwd", "{:}", "{0:9}",
    "1.2.3.4", "::1", "x" * 300, "\ud7ff", "YYYY", "²", "١٢", "9" * 5000, "[" * 5000, '{"a":' * 5000, "$[" + "9" * 5000 + "]", "-" * 5000, "{:99999999999}",
    "2024-01-01 " * 100, "(" * 500, "1" * 20 + "-1-1", "last", "$[last-99]", "%f%j%U%X", "٣:٣:٣",
)  # fmt: skip
NUMBERS = (0, 1, -1, 2, 10, 36, 64, 65, 255, 256, 10**6, 20240101, 20240101101010, -(2**63), 2**63 - 1, 2**31, 99999999999999)
UNITS = ("DAY", "MONTH", "SECOND", "MICROSECOND", "DAY_MICROSECOND", "YEAR_MONTH", "WEEK", "HOUR_SECOND")
DATES = ("2024-02-29", "0000-00-00", "0001-01-01", "9999-12-31", "2024-00-10", "1970-01-01", "2038-01-19")
FLOATS = (0.0, -0.0, 1.5, -1e308, 1e308, 5e-324, 1e15, -2.5)


def _bytes_of(chance: random.Random) -> bytes:
    return chance.choice((b"", b"\0", b"\xff" * 16, bytes(16), b"abc", b"\xc3", b"\x03\0\0\0x\x9cK", b"1.2.3.4"))


def _value(form: Arg, chance: random.Random) -> tuple[Any, str]:
    """(a value of this form as SQLite would hand it over, its type letter)."""
    if chance.random() < 0.1:
        return None, "n"
    if form is Arg.ANY or form is Arg.TEMPORAL:
        form = chance.choice((Arg.STRING, Arg.BYTES, Arg.INTEGER, Arg.REAL, Arg.DECIMAL, Arg.DATETIME, Arg.DATE, Arg.TIME))
    date = chance.choice(DATES)
    match form:
        case Arg.INTEGER | Arg.BITS:
            return (chance.choice(NUMBERS), "i") if chance.random() < 0.9 else (b"\xff" * 8, "i")
        case Arg.REAL:
            return chance.choice(FLOATS), "r"
        case Arg.DECIMAL:
            return chance.choice(("0", "1.5", "-0.5", "123456789012345678901234567890.123", "0.000000001", "2024.5")), "d"
        case Arg.DATETIME:
            return f"{date} {chance.choice(('00:00:00', '23:59:59.999999', '10:11:12.5'))}", "T"
        case Arg.DATE:
            return date, "D"
        case Arg.TIME:
            return chance.choice((0, 1, -1, 3_020_399_000_000, -3_020_399_000_000, 36_000_000_000)), "t"
        case Arg.BYTES:
            # A function of bytes may say so of text: MAKE_SET, CONCAT_WS.
            return (_bytes_of(chance), "x") if chance.random() < 0.9 else (chance.choice(TEXTS), "s")
        case _:
            return chance.choice(TEXTS), "s"


def _arguments(function: Function, chance: random.Random) -> list[Any]:
    most = function.max_args if function.max_args is not None else function.min_args + 4
    count = chance.randint(function.min_args, most)
    if function.name.startswith("JSON_") and function.max_args is None and Arg.ANY in function.args:
        count += (count + function.min_args) % 2  # pairs
    values: list[Any] = []
    letters = ""
    for index in range(count):
        form = function.args[min(index, len(function.args) - 1)]
        keyword = function.name == "GET_FORMAT"
        value, letter = (
            (chance.choice(("DATE", "TIME") if keyword else UNITS), "s") if form is Arg.KEYWORD else _value(form, chance)
        )
        if form is Arg.STRING and function.bytes_too and chance.random() < 0.1:
            value = _bytes_of(chance)
        values.append(value)
        letters += letter
    values += [SESSION[name] for name in function.session]
    if function.pass_scale:
        values.append(chance.randint(0, 6))
    if function.collate_args:
        values.append(chance.choice((COLLATION, "utf8mb4_bin", "binary")))
    return [*values, letters] if function.pass_types else values


SKIPPED = {"SLEEP", "GET_LOCK", "UUID_TO_BIN"}


@pytest.mark.parametrize("name", sorted(set(load()) - SKIPPED))
def test_any_input(name: str) -> None:
    function = load()[name]
    if function.call is None:
        return
    run = wrapped(function)
    chance = random.Random(name)
    with using(StatementContext(limits=SizeLimits(max_allowed_packet=100_000))):
        for _ in range(ROUNDS):
            values = _arguments(function, chance)
            try:
                result = run(*values)
            except SqlError:
                continue
            except Exception as err:
                raise AssertionError(f"{name}{tuple(values)!r}") from err
            assert result is None or isinstance(result, (int, float, str, bytes)), (name, values, result)
            if isinstance(result, int):
                assert -(2**63) <= result < 2**63, (name, values, result)
            if isinstance(result, str):
                result.encode("utf-8")


@pytest.mark.parametrize("name", sorted(load()))
def test_type_rules_take_any_type(name: str) -> None:
    function = load()[name]
    types = [SqlType(Kind.INT, 11), SqlType(Kind.VARCHAR, 5, collation=COLLATION), SqlType(Kind.NULL), SqlType(Kind.LONGBLOB, collation="binary"),
             SqlType(Kind.DECIMAL, 30, 10, wide=True), SqlType(Kind.DOUBLE, 22, 31), SqlType(Kind.TIME, 0, 3), SqlType(Kind.ENUM, members=("a",)),
             SqlType(Kind.BIT, 64), SqlType(Kind.JSON), SqlType(Kind.YEAR, 4)]  # fmt: skip
    count = function.min_args
    for sql_type in types:
        infos = [
            ArgInfo(
                sql_type,
                True,
                lambda index=index: "DAY" if function.args[min(index, len(function.args) - 1)] is Arg.KEYWORD else None,
            )  # type: ignore[misc]
            for index in range(count)
        ]
        try:
            result = function.result(infos)
        except SqlError:
            continue
        assert isinstance(result, SqlType)


# Long JSON documents are validated without being built, by the same rules as the full parser.
def document(rng: random.Random, depth: int) -> object:
    kind = rng.randrange(5 if depth else 2)
    if kind == 0:
        return rng.choice((1, -2.5e30, True, None))
    if kind == 1:
        return rng.choice(("", "[", '"', "\\", '\\"', "}{", "é漢", "a\nb"))
    if kind == 2:
        return {str(i): document(rng, depth - 1) for i in range(rng.randrange(3))}
    return [document(rng, depth - 1) for _ in range(rng.randrange(4))]


def is_json_by_the_parser(text: str) -> bool:
    try:
        parse_carefully(text)
    except JsonError:
        return False
    return True


def test_judges_as_the_parser_does(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(json_validity, "PIECE_BYTES", 5)
    monkeypatch.setattr("fauna.sql.functions.json_text._LONG", 0)
    rng = random.Random(7)
    for _ in range(1500):
        text = json.dumps(document(rng, 6), ensure_ascii=rng.random() < 0.5)
        if rng.random() < 0.5:
            at = rng.randrange(len(text))
            text = text[:at] + rng.choice(("", "]", "}", '"', "\\", "\0", ",", "1.", " ")) + text[at + 1 :]
        assert is_json(text) == is_json_by_the_parser(text), text


@pytest.mark.parametrize("pair", [("[", "]"), ('{"a":', "}"), ('[{"[":', "}]")])
def test_knows_how_deep_it_may_be(pair: tuple[str, str]) -> None:
    opening, closing = pair
    for depth in range(10, DEPTH_MAX + 3):
        text = "[" + opening * depth + '"x"' + closing * depth + "," + "0," * 800 + "1]"
        assert is_json(text) == is_json_by_the_parser(text), depth
