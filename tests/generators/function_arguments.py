"""Test of scalar functions on many spellings of their arguments, compared with MariaDB.

python -m tests.generators.function_arguments --ports MARIADB ONE --seed 1 --calls 50000

Where `queries` combines few values in many ways, this generator gives one function many values: rounding ties such as
9.575, dates with every separator, and intervals with every number of parts.  The values leave out what
docs/reference/differences.md lists, and trailing zeros of a fraction are not compared.
"""

from __future__ import annotations

import argparse
import re
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, closing
from datetime import date, timedelta
from random import Random
from typing import NamedTuple

import pymysql

from tests.generators.writes import Client

SIMPLE_UNITS = "MICROSECOND SECOND MINUTE HOUR DAY WEEK MONTH QUARTER YEAR".split()
COMPOUND_UNITS = (
    "SECOND_MICROSECOND MINUTE_MICROSECOND MINUTE_SECOND HOUR_MICROSECOND HOUR_SECOND HOUR_MINUTE DAY_SECOND DAY_MINUTE "
    "DAY_HOUR YEAR_MONTH"
).split()
# Each <name> is replaced by a value of `VALUES[name]`, and each [a|b] by one of its alternatives.
CALLS = (
    "FORMAT(<number>, [0|1|2|2|3|5])",
    "[ROUND|TRUNCATE](<number>, [0|1|2|2|5|-1|-2])",
    "[FLOOR|CEIL|ABS|SIGN|ROUND|BIN|HEX|BIT_COUNT](<number>)",
    "(<number>) [+|-|*|/|DIV|%|&|<|=] (<number>)",
    "CAST(<number> AS [SIGNED|UNSIGNED|DECIMAL(12,2)|DECIMAL|DOUBLE|FLOAT|CHAR])",
    "CONV(<number>, [2|10|16|-10], [2|10|16|-10])",
    "[LEFT|RIGHT|REPEAT|SUBSTRING]('abcdéf', <count>)",
    "[YEAR|DAY|WEEK|YEARWEEK|DAYOFYEAR|LAST_DAY|TO_DAYS|TO_SECONDS|UNIX_TIMESTAMP|DATE](<moment>)",
    "EXTRACT(<unit> FROM <moment>)",
    "CAST(<moment> AS [DATE|DATETIME|DATETIME(6)])",
    "[WEEK|YEARWEEK](<moment>, [0|1|2|3|4|5|6|7])",
    "TIMESTAMPDIFF(<simple>, <moment>, <moment>)",
    "TIMESTAMP'2020-01-31 10:00:00' [+|-] INTERVAL (<amount>) <unit>",
    "<moment> [+|-] INTERVAL <count> <simple>",
    "DATE_FORMAT(<moment>, '%[a|b|D|e|f|h|j|l|M|r|T|U|u|V|v|X|x|y] %[c|H|i|k|p|s|w|Y]')",
    "[HOUR|MINUTE|SECOND|MICROSECOND|TIME|TIME_TO_SEC]([<time>|<datetime>])",
    "[ADDTIME|SUBTIME]([<time>|<datetime>], <time>)",
    "TIMEDIFF([<datetime>, <datetime>|<time>, <time>])",
)
_CALLS_PER_QUERY = 20


def _decimal(dice: Random) -> str:
    whole = dice.choice(("", "", "-")) + str(dice.randint(0, dice.choice((9, 99, 99_999))))
    return whole + dice.choice((".0", ".5", f".{dice.randint(0, 99):02}5", f".{dice.randint(0, 999_999)}"))


def _date(dice: Random) -> tuple[int, int, int]:
    """Return a day near the end of a month."""
    day = date(dice.randint(1971, 2036), dice.choice((1, 1, 2, 3, 10, 12)), 1) + timedelta(dice.randint(-4, 6))
    return day.year, day.month, day.day


def _clock(dice: Random) -> tuple[int, int, int, str]:
    fraction = dice.choice(("", "", "", ".5", ".123", ".000000", ".1234567", ".123456789"))
    return dice.choice((0, 1, 9, 12, 13, 23)), dice.choice((0, 5, 30, 59)), dice.choice((0, 7, 59)), fraction


def _spelled(*spellings: str) -> Callable[[Random], str]:
    """Return a generator that writes the fields y, m, d, h, i, s and the fraction f in one of these ways."""
    return lambda dice: dice.choice(spellings).format(**dict(zip("ymdhisf", (*_date(dice), *_clock(dice)), strict=True)))


VALUES: dict[str, Callable[[Random], str]] = {
    "decimal": _decimal,
    "integer": lambda dice: str(dice.randint(-5, dice.choice((5, 70, 3000)))),
    "number": lambda _: "[<integer>|<integer>e0|<decimal>|<decimal>e0|<decimal>e0|'<decimal>'|<integer>/7]",
    "count": lambda dice: f"[{dice.randint(0, 7)}|{dice.randint(0, 6)}.5|{dice.randint(0, 6)}.5e0|'{dice.randint(0, 6)}.7']",
    "simple": lambda dice: dice.choice(SIMPLE_UNITS),
    "unit": lambda dice: dice.choice(SIMPLE_UNITS + COMPOUND_UNITS),
    "amount": lambda _: "[<integer>|<integer>e0|<decimal>|'<integer>'|'<integer>:<integer>'|'1 <integer>.123456789'|<time>]",
    "moment": lambda _: "[<date>|<datetime>]",
    "date": _spelled("'{y}-{m}-{d}'", "'{y}/{m:02}/{d:02}'", "'{y}.{m:02}.{d:02}'", "'{y}{m:02}{d:02}'", "DATE'{y}-{m}-{d}'"),
    "datetime": _spelled(
        "'{y}-{m:02}-{d:02} {h:02}:{i:02}:{s:02}{f}'", "'{y}.{m:02}.{d:02}T{h:02}:{i:02}:{s:02}{f}Z'", "'{y}-{m:02}-{d} {h:02}:{i}'",
        "'{y}{m:02}{d:02}T{h:02}{i:02}{s:02}{f}'", "{y}{m:02}{d:02}{h:02}{i:02}{s:02}{f}", "TIMESTAMP'{y}-{m}-{d} {h}:{i}:{s}'",
    ),
    "time": _spelled("'{h:02}:{i:02}:{s:02}{f}'", "'-1{h}:{i}'", "'{d} {h}:{i}:{s}{f}'", "{h}{i:02}{s:02}{f}", "TIME'{h}:{i}:{s}'"),
}  # fmt: skip


class Difference(NamedTuple):
    seed: int
    call: str
    expected: str | None
    actual: str | None


def call_of(seed: int) -> str:
    dice = Random(seed)
    text, changes = dice.choice(CALLS), 1
    while changes:
        text = re.sub(r"\[([^][]*)\]", lambda match: dice.choice(match[1].split("|")), text)
        text, changes = re.subn(r"<([a-z]+)>", lambda match: VALUES[match[1]](dice), text)
    return text


def _results(client: Client, calls: Sequence[str]) -> list[str | None]:
    """Return each call's value or error number."""
    try:
        with client.connection.cursor() as cursor:
            cursor.execute("SELECT " + ", ".join(f"{call} AS c{place}" for place, call in enumerate(calls)))
            return [value and re.sub(r"\.0*$|(\.\d*[1-9])0+$", r"\1", value) for value in cursor.fetchall()[0]]
    except pymysql.MySQLError as problem:
        return [f"error {problem.args[0]}"] if len(calls) == 1 else [_results(client, [call])[0] for call in calls]


def differences(ports: Sequence[int], first_seed: int, count: int) -> Iterator[Difference]:
    """ports: MariaDB's, then FaunaDB's.  Each seed gives one call."""
    with ExitStack() as stack:
        peer, server = [stack.enter_context(closing(Client(port, is_mariadb=False))) for port in ports]
        for start in range(first_seed, first_seed + count, _CALLS_PER_QUERY):
            seeds = range(start, min(start + _CALLS_PER_QUERY, first_seed + count))
            calls = [call_of(seed) for seed in seeds]
            outcomes = map(Difference, seeds, calls, _results(peer, calls), _results(server, calls), strict=False)
            yield from (each for each in outcomes if each.expected != each.actual)


def main() -> int:
    parser = argparse.ArgumentParser(description="Compare scalar functions with MariaDB on many spellings of their arguments.")
    parser.add_argument("--ports", type=int, nargs=2, required=True, help="of running test servers, MariaDB's first")
    parser.add_argument("--seed", type=int, default=1, help="the first seed; each serves for one call")
    parser.add_argument("--calls", type=int, default=50_000)
    options = parser.parse_args()
    count = 0
    for difference in differences(options.ports, options.seed, options.calls):
        print(difference, flush=True)
        count += 1
    print(f"{options.calls} calls, {count} differences")
    return 1 if count else 0


if __name__ == "__main__":
    sys.exit(main())
