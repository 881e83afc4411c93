"""Each SQL function in C against the Python function that gets the calls it declines."""

from __future__ import annotations

import datetime
import json
import random
from collections import Counter
from collections.abc import Callable, Iterator
from typing import Any, Final, NamedTuple

import apsw
import pytest

from fauna import native
from fauna.execute.engine import configure
from fauna.plan.context import SizeLimits, StatementContext, using
from fauna.shard.interrupt import Watch
from fauna.shard.work_meter import work_meter_of
from fauna.sql.convert import Mode, StoreLabel, spec
from fauna.sql.runtime.arithmetic import _any_integer, _wide
from fauna.sqltypes import INTEGERS, Kind, MustMove, SqlType, integer_range, to_unsigned, to_wide

Maker = Callable[[random.Random], Any]


def one_of(*choices: Any) -> Maker:
    """Return a maker of one of these values, or of a value from one of these makers."""
    return lambda dice: made(dice.choice(choices), dice)


def made(choice: Any, dice: random.Random) -> Any:
    return choice(dice) if callable(choice) else choice


def joined(pieces: Any, most: int) -> Maker:
    return lambda dice: "".join(dice.choices(pieces, k=dice.randint(0, most)))


def damaged(maker: Maker) -> Maker:
    """Return a maker that sometimes inserts, replaces or removes a character."""

    def make(dice: random.Random) -> str:
        text = maker(dice)
        at = dice.randint(0, len(text))
        new = dice.choice(["", *' "\\,:.-019eT[]{}*\0\n\x0c\xa0é'])
        return text if dice.random() < 0.85 else text[:at] + new + text[at + dice.choice((0, 1, 1, 99)) :]

    return make


def number(dice: random.Random, digits: int = 18) -> int:
    limit = 10 ** dice.randint(0, digits)
    return dice.choice((1, 1, -1)) * dice.choice((dice.randrange(limit), dice.randrange(limit), limit - 1, limit // 2, limit))


def valid_date(dice: random.Random) -> str:
    year = dice.choice([dice.randint(1969, 2039)] * 6 + [dice.randint(1, 9999), 1000, 1900, 1970, 2038, 9999])
    day = dice.choice([dice.randrange(365), dice.randrange(-8, 20) % 365, dice.randrange(57, 92), dice.randrange(296, 311)])
    return str(datetime.date(year, 1, 1) + datetime.timedelta(day))


def clock(dice: random.Random, digits: int | None = None) -> str:
    text = f" {dice.randrange(24):02}:{dice.randrange(60):02}:{dice.randrange(60):02}.{dice.randrange(10**6):06}"
    text = dice.choice([text, text, " 00:00:00.000000", " 23:59:59.999999", " 02:30:00.500000"])
    return text[: 10 + (dice.choice((0, 0, 1, 3, 6)) if digits is None else digits)].rstrip(".")


def document(dice: random.Random, depth: int = 0) -> str:
    space, kind, items = one_of("", "", " ", "\n\t"), dice.random() + depth / 4, range(dice.randint(0, 4))
    if kind < 0.55:
        return "{" + ",".join(f"{space(dice)}{KEY(dice)}{space(dice)}:{document(dice, depth + 1)}" for _ in items) + "}"
    if kind < 0.85:
        return "[" + ",".join(document(dice, depth + 1) for _ in items) + space(dice) + "]"
    return space(dice) + JSON_SCALAR(dice) + space(dice)


def nested(dice: random.Random) -> str:
    depth = dice.randint(28, 34)
    return "[" * depth + "1" + "]" * depth


SMALL: Final = one_of(*range(-4, 9))
INTEGER: Final = one_of(SMALL, SMALL, number, number, one_of(2**63 - 1, -(2**63), 2**31, 1024, 1025, to_unsigned(2**63)))
WIDE: Final = one_of(lambda dice: to_wide(number(dice)), lambda dice: to_wide(number(dice, 42)))
EXACT: Final = one_of(INTEGER, WIDE, WIDE, one_of(*map(to_wide, (2**127, -(2**127), 2**127 - 1, 10**65, -1, 0))))
REAL: Final = one_of(
    lambda dice: dice.uniform(-999, 999), lambda dice: number(dice) / 8, one_of(0.0, -0.0, -0.3, 2.5, 1e308, float("inf"), 5e-324)
)
SCALE: Final = one_of(0, 0, 1, 2, 4, 9, 18, 30, 38)
DIGITS: Final = one_of(0, 0, 1, 3, 6)
FLAG: Final = one_of(0, 1)
WORD: Final = joined("abAB ,", 2)
PRINTABLE: Final = [chr(code) for code in range(32, 127)]
TEXT: Final = one_of(
    WORD, joined("aab, B", 12), joined("aab, B", 12), joined('aA éßİ€😀\0\t"\\/\x1f', 8), joined(PRINTABLE, 9),
    one_of(WORD, WORD, "a" * 512, "ab" * 512, "é" * 513, "ab " * 11_000),
)  # fmt: skip
NEEDLE: Final = one_of(WORD, WORD, TEXT)
SIMPLE_COLLATIONS: Final = [
    "utf8mb4_0900_ai_ci",
    *[f"utf8mb{n}_{name}" for n in "34" for name in ("general_ci", "unicode_ci", "unicode_520_ci", "uca1400_ai_ci", "bin")],
]
COLLATION: Final = one_of(*SIMPLE_COLLATIONS, "utf8mb4_turkish_ci", "utf8mb4_danish_ci", "latin1_swedish_ci")
ANY_DATE: Final = one_of(*[valid_date] * 9, one_of("0000-00-00", "2024-00-10", "2023-02-29", "2024-02-29", "2024-12-31"))
DATE: Final = damaged(ANY_DATE)
DATETIME: Final = damaged(lambda dice: ANY_DATE(dice) + clock(dice))
NOW: Final = "2024-05-06 07:08:09.123456"
UNIT: Final = one_of("MICROSECOND", "SECOND", "MINUTE", "HOUR", "DAY", "WEEK", "MONTH", "QUARTER", "YEAR", "YEAR_MONTH")
QUANTITY: Final = damaged(lambda dice: str(SMALL(dice)))
ZONE: Final = one_of(
    "SYSTEM", "+05:45", "-12:59", "Europe/Berlin", "America/New_York", "Australia/Lord_Howe", "Pacific/Apia",
    one_of("-08:00", "+14:00", "Nowhere", "Africa/Monrovia"),
)  # fmt: skip
FORMAT: Final = one_of(joined([*["%" + each for each in PRINTABLE[33:]], "%", "é", "-"], 14), TEXT, "%M" * 200)
UNIX: Final = one_of(lambda dice: dice.randrange(2**31), INTEGER)
KEY: Final = one_of('"a"', '"a"', '"b"', '"b"', '"a b"', '"é"', '""', '"\\u0061"')
JSON_SCALAR: Final = one_of(
    "1", "1", "10", '"a"', '"a"', '"1"', "true", "false", "null", lambda dice: json.dumps(TEXT(dice)[:20]),
    one_of("0", "-0", "1.0", "1e1", "-2.5E-3", "1.", '"\\u0061"', '"\\/\\q"', '"\\ud83d"', '"é, :"'),
)  # fmt: skip
JSON: Final = damaged(one_of(*[document] * 20, nested))
ARRAY: Final = damaged(one_of(JSON_SCALAR, lambda dice: f"[{','.join(JSON_SCALAR(dice) for _ in range(dice.randint(0, 3)))}]"))
STEPS: Final = joined([*[".a", ".b", "[0]", "[1]"] * 5, '."a b"', '."é"', ".a b", "[last]", "[*]", "**.a", "[01]", "[0]" * 31], 2)
PATH: Final = damaged(lambda dice: "$" + STEPS(dice))
TYPED: Final = [(TEXT, "s"), (INTEGER, "i"), (FLAG, "b"), ("1.50", "d"), (JSON, "j"), (DATETIME, "T"), (None, "n"), (SMALL, "t")]
ODD: Final = one_of(None, None, b"", b"a\xff", "", 1, 1.5)

# The argument lists of each function, as makers or fixed values.
CALLS: Final[dict[str, list[tuple[Any, ...]]]] = {
    "ck i_abs": [(INTEGER,), (INTEGER, "text")],
    "ckd": [(INTEGER,), (REAL,)],
    "ckr f_sqrt": [(REAL,)],
    "rdiv": [(REAL, REAL), (REAL, REAL, "text")],
    "idiv u_add u_sub u_mul u_div": [(INTEGER, INTEGER), (INTEGER, INTEGER, "text")],
    "imod u_mod u_and u_or u_xor": [(INTEGER, INTEGER)],
    "dec_add dec_sub dec_mod": [(EXACT, EXACT)],
    "dec_mul": [(EXACT, EXACT, "text"), (EXACT, EXACT, SCALE, SCALE)],
    "dec_abs": [(EXACT,)],
    "dn_div": [(INTEGER, INTEGER, SMALL), (number, INTEGER, SCALE)],
    "dec_div": [(EXACT, SCALE, EXACT, SCALE, SCALE)],
    "dn_round d_arg": [(EXACT, SCALE), (INTEGER, SCALE)],
    "dn_real": [(INTEGER, SCALE), (number, SCALE)],
    "dec_rescale": [(EXACT, SCALE, SCALE)],
    "dn_rt dec_rt": [(EXACT, SCALE, INTEGER, SCALE, FLAG), (number, SCALE, SMALL, SCALE, FLAG)],
    "dn_cf dec_cf": [(EXACT, SCALE, FLAG)],
    "r_round r_truncate": [(REAL, INTEGER), (REAL, SCALE)],
    "f_to_days f_to_seconds f_weekday f_dayofweek f_dayofyear f_weekofyear f_dayname f_monthname f_last_day": [(DATE,), (DATETIME,)],
    "f_week f_yearweek": [(DATE,), (DATE, SMALL), (DATE, INTEGER, SMALL)],
    "f_extract": [(UNIT, DATE, "", "sD"), (UNIT, DATETIME, "", "sT"), (UNIT, DATETIME, "", "ss")],
    "f_time f_time_to_sec": [(DATE, DIGITS, "D"), (DATETIME, DIGITS, "T"), (number, DIGITS, "t"), (number, DIGITS, "i")],
    "f_now f_utc_timestamp": [(NOW, DIGITS), (DIGITS, NOW, DIGITS)],
    "f_date_add f_adddate f_date_sub f_subdate": [
        (DATE, INTEGER, UNIT, DIGITS, "Dis"), (DATETIME, INTEGER, UNIT, DIGITS, "Tis"), (DATETIME, QUANTITY, UNIT, DIGITS, "Tss"),
        (DATE, QUANTITY, UNIT, DIGITS, "Dds"), (DATE, SMALL, UNIT, DIGITS, "sis"),
    ],
    "f_timestampadd": [(UNIT, INTEGER, DATE, DIGITS, "siD"), (UNIT, QUANTITY, DATETIME, DIGITS, "ssT")],
    "f_datediff": [(DATE, DATE), (DATETIME, DATE)],
    "f_timestampdiff": [(UNIT, DATETIME, DATETIME)],
    "f_date_format": [(DATE, FORMAT, "Ds"), (DATETIME, FORMAT, "Ts"), (DATETIME, FORMAT, "de_DE", "Tss")],
    "f_convert_tz": [(DATETIME, ZONE, ZONE, DIGITS)],
    "tsl": [(DATETIME, ZONE, DIGITS)],
    "f_unix_timestamp": [(DATE, NOW, ZONE, 1.5, DIGITS, "D"), (DATETIME, NOW, ZONE, 1.5, DIGITS, "T")],
    "f_from_unixtime": [(UNIX, ZONE, DIGITS), (UNIX, FORMAT, ZONE, DIGITS)],
    "f_lower f_upper": [(TEXT,), (TEXT, COLLATION), (TEXT, "utf8mb4_turkish_ci")],
    "f_char_length f_ascii f_reverse f_md5 f_sha1": [(TEXT,)],
    "f_sha2": [(TEXT, one_of(256, 256, 0, 512, 7))],
    "f_hex": [(TEXT, "s"), (WIDE, "x"), (INTEGER, "i"), ("1.5", "d")],
    "f_left f_right f_repeat": [(TEXT, INTEGER)],
    "f_substring": [(TEXT, INTEGER), (TEXT, INTEGER, INTEGER)],
    "f_substring_index": [(TEXT, NEEDLE, INTEGER), (TEXT, WORD, SMALL), (TEXT, WORD, SMALL, 1)],
    "f_trim f_ltrim f_rtrim f_trim_leading f_trim_trailing": [(TEXT,), (TEXT, NEEDLE)],
    "f_replace f_concat f_concat_ws": [(TEXT, NEEDLE, NEEDLE)],
    "f_lpad f_rpad": [(TEXT, INTEGER, NEEDLE)],
    "f_instr": [(TEXT, NEEDLE, COLLATION)],
    "f_locate": [(NEEDLE, TEXT, COLLATION), (NEEDLE, TEXT, INTEGER, COLLATION)],
    "f_find_in_set": [(NEEDLE, TEXT, COLLATION)],
    "count_item_": [(one_of(TEXT, TEXT, b"", b"\0\xff", SMALL), SMALL, SMALL)],
    "f_field": [(WORD, WORD, NEEDLE, COLLATION, "sss"), (SMALL, SMALL, SMALL, COLLATION, "iii"), (SMALL, "1", COLLATION, "is")],
    "f_json_valid f_json_type f_json_unquote json_number": [(JSON,), (damaged(JSON_SCALAR),), (TEXT,)],
    "f_json_extract f_json_value f_json_query f_json_exists": [(JSON, PATH)],
    "f_json_length": [(JSON,), (JSON, PATH)],
    "f_json_contains_path": [(JSON, one_of("one", "all", "some"), PATH)],
    "f_json_contains": [(ARRAY, ARRAY), (JSON, ARRAY, PATH), (JSON, JSON)],
    "f_json_array f_json_object": [("",), *[(TEXT, value, WORD, SMALL, f"s{letter}si") for value, letter in TYPED]],
    "f_json_set f_json_replace": [(JSON, PATH, value, f"js{letter}") for value, letter in TYPED],
}  # fmt: skip
ARGUMENTS: Final = {name: lists for names, lists in CALLS.items() for name in names.split()}
ROUNDS: Final = [300, pytest.param(10_000, marks=pytest.mark.long)]


class Twins(NamedTuple):
    """A connection with the functions in C, one without, and the number of calls that C has declined."""

    in_c: apsw.Connection
    in_python: apsw.Connection
    declined: Counter[str]

    def compare(self, sql: str, values: Any) -> None:
        assert outcome(self.in_c, sql, values) == outcome(self.in_python, sql, values), (sql, values)


def outcome(connection: apsw.Connection, sql: str, values: Any) -> tuple[str, list[Any]]:
    context = StatementContext(strict=False, limits=SizeLimits(max_allowed_packet=1024))
    with using(context):
        try:
            return repr(connection.execute(sql, values).fetchall()), context.warnings
        except Exception as problem:  # noqa: BLE001 (an argument of a type that the binder never passes must fail alike too)
            return type(problem).__name__ + str(getattr(problem, "message", "")), context.warnings


class ExactSum:
    """The oracle of dec_sum."""

    def __init__(self) -> None:
        self._values: list[Any] = []

    def step(self, value: Any) -> None:
        self._values.append(value)

    def inverse(self, value: Any) -> None:
        self._values.remove(value)

    def value(self) -> bytes | None:
        numbers = [_any_integer(each) for each in self._values if each is not None]
        return _wide(sum(numbers)) if numbers else None

    final = value


@pytest.fixture
def twins(monkeypatch: pytest.MonkeyPatch) -> Iterator[Twins]:
    found = Twins(apsw.Connection(":memory:"), apsw.Connection(":memory:"), Counter())
    library: Any = native.compiled()
    register = library.register_scalar

    def register_counted(*arguments: Any) -> None:
        def counted(*values: Any) -> Any:
            found.declined[arguments[1]] += 1
            return arguments[5](*values)

        register(*arguments[:5], counted, *arguments[6:])

    monkeypatch.setattr(library, "register_scalar", register_counted)
    configure(found.in_c)
    with monkeypatch.context() as patch:
        patch.setattr(library, "SCALARS", frozenset())
        patch.setattr("fauna.sql.functions.sqlite.VARIANCES", {})
        configure(found.in_python)
    found.in_python.create_window_function("dec_sum", ExactSum, 1)
    yield found
    found.in_c.close()
    found.in_python.close()


def test_every_function_in_c_is_compared() -> None:
    assert {*ARGUMENTS, "cv"} == native.compiled().SCALARS


@pytest.mark.parametrize("rounds", ROUNDS)
@pytest.mark.parametrize("name", ARGUMENTS)
def test_function(twins: Twins, name: str, rounds: int) -> None:
    dice = random.Random(name)
    for _ in range(rounds):
        makers = dice.choice(ARGUMENTS[name])
        values = [made(ODD if callable(each) and dice.random() < 0.03 else each, dice) for each in makers]
        if name in ("dn_div", "dn_rt"):  # they take only integers: Python would repeat a string by a power of ten
            values = [7 if isinstance(each, bytes) else each for each in values]
        twins.compare(f"SELECT {name}({', '.join('?' * len(values))})", values)
    assert 0 < twins.declined[name] < rounds * 0.9


def any_type(dice: random.Random) -> SqlType:
    unsigned, length = dice.random() < 0.25, dice.choice((3, 10, 18, 19, 40, 65))
    zerofill, scale = unsigned and dice.random() < 0.3, min(SCALE(dice), length)
    collation = dice.choice(("utf8mb4_general_ci", "utf8mb3_bin", "latin1_swedish_ci"))
    return dice.choice([
        SqlType(dice.choice(sorted(INTEGERS)), 11, 0, unsigned, zerofill),
        SqlType(Kind.DECIMAL, length, scale, unsigned, zerofill, wide=length > 18),
        SqlType(Kind.DOUBLE, 22, dice.choice((31, 31, 2)), unsigned),
        SqlType(dice.choice((Kind.VARCHAR, Kind.VARCHAR, Kind.CHAR, Kind.LONGTEXT)), dice.choice((0, length)), collation=collation),
        dice.choice((SqlType(Kind.DATE), SqlType(Kind.DATETIME, 0, DIGITS(dice)), SqlType(Kind.TIMESTAMP, 0, DIGITS(dice)))),
    ])  # fmt: skip


def value_of(dice: random.Random, source: SqlType) -> Any:
    if source.kind in INTEGERS:
        low, high = integer_range(source)
        edge = dice.choice((1, -1)) * 2 ** dice.choice((7, 8, 15, 16, 23, 24, 31, 32, 63)) - dice.randint(0, 1)
        return to_unsigned(min(max(dice.choice((number(dice), edge)), low), high))
    if source.kind is Kind.DECIMAL:
        return to_wide(number(dice, source.length)) if source.wide else number(dice, source.length)
    if source.kind in (Kind.DATE, Kind.DATETIME, Kind.TIMESTAMP):
        return ANY_DATE(dice) + ("" if source.kind is Kind.DATE else clock(dice, source.scale))
    numeric = damaged(one_of(str(number(dice, 22)), f"{number(dice, 9)}.{abs(number(dice, 9))}", "-0", "007"))
    return made(REAL if source.kind is Kind.DOUBLE else one_of(TEXT, DATE, DATETIME, numeric, numeric), dice)


@pytest.mark.parametrize("rounds", ROUNDS)
def test_conversions(twins: Twins, rounds: int) -> None:
    dice = random.Random(1)
    for _ in range(20 * rounds):
        source = any_type(dice)
        rule = spec(source, any_type(dice), dice.choice([*Mode]), StoreLabel("d", "t", "c"))
        twins.compare("SELECT cv(?, ?)", (rule, value_of(dice, source)))
    assert twins.declined["cv"] < 18 * rounds
    for end in range(10):
        twins.compare("SELECT cv(?, 1)", ("s;4,11,0,,,;4,11,0,,,"[: 2 * end],))


@pytest.mark.parametrize("collation", SIMPLE_COLLATIONS)
def test_equality_of_all_printable_characters(twins: Twins, collation: str) -> None:
    characters = ",".join(PRINTABLE)
    twins.compare(
        "SELECT f_find_in_set(value, ?1, ?2), f_locate(value, ?1, ?2) FROM json_each(?3)",
        (characters, collation, json.dumps(["", *PRINTABLE])),
    )


@pytest.mark.parametrize("name", ["dec_sum", "a_std", "a_stddev_samp", "a_var_pop", "a_var_samp"])
def test_aggregates(twins: Twins, name: str) -> None:
    dice = random.Random(name)
    value = one_of(EXACT, EXACT, None, to_wide(2**223 - 1), to_wide(-(2**223))) if name == "dec_sum" else one_of(REAL, REAL, None)
    windows = ("OVER (ROWS 2 PRECEDING)", "OVER (ROWS BETWEEN 1 FOLLOWING AND 2 FOLLOWING)")
    for _ in range(300):
        values = [value(dice) for _ in range(dice.randint(1, 7))]
        for window in ("", *windows * (name == "dec_sum")):  # a variance over a window has no version in C
            twins.compare(f"SELECT {name}(column1) {window} FROM (VALUES {', '.join(['(?)'] * len(values))})", values)


def test_invalid_text_is_declined(twins: Twins) -> None:
    for data in (b"\xff", b"a\xc3", b"\xed\xa0\x80"):
        twins.compare("SELECT f_left(CAST(? AS TEXT), 1)", (data,))


def test_much_work_in_c_leaves_the_event_loop(twins: Twins) -> None:
    meter = work_meter_of(twins.in_c)
    meter.watch, meter.inline = Watch(), True
    with pytest.raises(MustMove):
        twins.in_c.execute("SELECT f_lower(value) FROM json_each(?)", (json.dumps(["a" * 1000] * 200),)).fetchall()
    assert not twins.declined
