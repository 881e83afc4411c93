"""Every registered function, called with extreme arguments.

python -m tests.limits.sweep [--bytes N] [--every N] [PATTERN]    prints the calls that exceed a bound, and the worst figures
"""

from __future__ import annotations

import argparse
import re
import threading
import time
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from typing import Any, NamedTuple

import pymysql

from fauna.sql.functions import load
from fauna.sql.functions.registry import AGGREGATES, Arg, Function
from tests.harness import Server
from tests.limits.capped import CAP_BYTES, Neighbour, capped_server, cpu_clock, peak_bytes

NEIGHBOUR_MAX_S = 0.2
_SECONDS_PER_CPU_SECOND = 5  # max_statement_time ends what the server's CPU time does not show, such as a helper process
NUMBERS = ("-1", "60000000", "2147483647", "9223372036854775807", "18446744073709551615", "-9223372036854775808", "1e308")
_NUMERIC = (Arg.INTEGER, Arg.BITS, Arg.REAL, Arg.DECIMAL)
_TEMPORAL = (Arg.DATE, Arg.DATETIME, Arg.TIME, Arg.TEMPORAL)
# Start, repeated part and end of a long value, and a short value that makes work with it.
_TEXTS = (("", "ab,", "", "','"), ("", "ä1 ", "", "'ä'"), ("", "1", "", "'1'"), ("", "%W", "", "'%W'"))
_JSON = (
    ("[", "1,", "1]", "'$[*]'"), ("{", '"a":{"b":[]},', '"c":1}', "'$**.b'"), ("[", '"ab",', '""]', "'$'"),
    ('"', "\\\\n", '"', "'one'"), ("[", "[],", "[]]", "'[[]]'"),
)  # fmt: skip
_XML = (("<r>", "<a>x</a>", "</r>", "'//a'"), ("", "<a>", "", "'//a//a'"))
_WKT = (
    ("LINESTRING(", "0 0,1 1,1 0,", "0 1)", "1"),
    ("MULTIPOINT(", "0 0,", "0 1)", "1"),
    ("POLYGON((", "0 0,1 1,1 0,", "0 0))", "1"),
)
# Operators, and functions with a syntax of their own; {0} is a long text.
_OTHERS = (
    "{0} LIKE CONCAT('%', {0}, 'x%')", "{0} LIKE CONCAT('%', LEFT({0}, LENGTH({0}) / 4), '_x%')",
    "BINARY {0} LIKE CONCAT('%', LEFT({0}, LENGTH({0}) / 4), '_x')", "{0} REGEXP '.*.*[xy]'", "{0} REGEXP '^(.|..)*[xy]'",
    "TRIM(LEADING LEFT({0}, 3) FROM {0})", "TRIM(TRAILING RIGHT({0}, 3) FROM {0})", "{0} = CONCAT({0}, ' ')", "{0} + 0", "{0} | 0",
    "CAST({0} AS DECIMAL(65))", "CAST({0} AS SIGNED)", "CAST({0} AS DATETIME)", "CAST({0} AS TIME)", "CAST({0} AS JSON)",
    "CAST({0} AS BINARY(4000000000))", "CAST({0} AS CHAR(4000000000))", "CONVERT({0} USING utf32)", "CONVERT({0} USING latin1)",
    "NOW() + INTERVAL {0} DAY_SECOND", "EXTRACT(DAY FROM {0})", "WEIGHT_STRING({0} AS CHAR(60000000))", "GREATEST({0}, {0})",
    "LOCATE(CONCAT(LEFT({0}, LENGTH({0}) / 4), 'x'), {0})", "{0} COLLATE utf8mb4_unicode_ci < CONCAT({0}, 'x')",
    "CONCAT(" + ", ".join(["{0}"] * 40) + ")", "COALESCE(NULLIF({0}, {0}), {0})",
    "CONVERT(REPEAT(X'FF', LENGTH({0})) USING utf8mb4)", "CONVERT({0} USING sjis)", "{0} LIKE '%a_x%'",
)  # fmt: skip


class Outcome(NamedTuple):
    """errno: 0 for a result.  neighbour_s, neighbour_wall_s: see `Wait`."""

    call: str
    errno: int
    seconds: float
    neighbour_s: float
    peak_bytes: int
    cpu_s: float
    neighbour_wall_s: float

    @property
    def is_clear(self) -> bool:
        """Return whether the outcome is a result or an SQL error, rather than an internal error or a lost connection."""
        return self.errno != 1105 and not 2000 <= self.errno < 3000

    def is_late(self, limit_s: float) -> bool:
        """Return whether the call exceeded its limit by a second of CPU time, or delayed the neighbour."""
        return self.cpu_s > limit_s + 1 or self.neighbour_s > NEIGHBOUR_MAX_S


def _long(start: str, part: str, end: str, size: int) -> str:
    repeated = f"REPEAT('{part}', {size // len(part.encode())})"
    return f"CONCAT('{start}', {repeated}, '{end}')" if start or end else repeated


def _values(name: str, function: Function, size: int) -> Iterator[tuple[str, str]]:
    """Yield pairs of a long and a short argument."""
    if function.of_shapes:
        for start, part, end, _ in _WKT:
            text = _long(start, part, end, min(size, 1 << 20))
            yield text if Arg.STRING in function.args[:1] else f"ST_GeomFromText({text})", "POINT(1, 1)"
        return
    kinds = _JSON if "JSON" in name else _XML if name in ("EXTRACTVALUE", "UPDATEXML") else _TEXTS
    is_converted = all(form in (*_NUMERIC, *_TEMPORAL) for form in function.args)  # `_OTHERS` has the conversions
    for start, part, end, short in kinds[2:3] if is_converted else kinds:
        yield _long(start, part, end, size), short


def _calls_of(name: str, function: Function, size: int) -> Iterator[str]:
    most = function.max_args if function.max_args is not None else function.min_args + 2
    for count in {function.min_args, most} - {0}:
        forms = [function.args[min(place, len(function.args) - 1)] for place in range(count)]
        for number in NUMBERS:
            usual = {**dict.fromkeys(_TEMPORAL, "'2020-01-31 10:00:00'"), Arg.JSON: "'[1]'", Arg.STRING: "'ab'"}
            usual |= {Arg.BYTES: "LINESTRING(POINT(0, 0), POINT(1, 1))"} if function.of_shapes else {}
            yield f"{name}({', '.join(usual.get(form, number) for form in forms)})"
            yield f"{name}({', '.join([number] * count)})"
        for long, short in _values(name, function, size) if size else ():
            yield f"{name}({', '.join('3' if form in _NUMERIC else long for form in forms)})"
            others = [NUMBERS[1] if form in _NUMERIC else short for form in forms[1:]]
            yield f"{name}({', '.join([long, *others])})"
            if count > 1 and forms[0] not in _NUMERIC:
                first = "'2020-01-31 10:00:00'" if forms[0] in _TEMPORAL else short
                yield f"{name}({', '.join([first, *['3' if form in _NUMERIC else long for form in forms[1:]]])})"


def calls(size: int) -> list[str]:
    """Return expressions with extreme numbers, and with strings of `size` bytes unless that is 0."""
    library = {id(function): function for function in load().values() if not function.blocking}
    found = [call for function in library.values() for call in _calls_of(function.name, function, size)]
    for start, part, end, _ in _TEXTS[:3] if size else ():
        long = _long(start, part, end, size)
        found += [other.format(long) for other in _OTHERS]
        found += [f"{name}({', '.join([long] * (2 if name == 'JSON_OBJECTAGG' else 1))})" for name in AGGREGATES]
    return list(dict.fromkeys(found))


@contextmanager
def _killed_after(server: Server, killer: Any, victim: int, cpu_s: float) -> Iterator[None]:
    """Send KILL QUERY once the server has computed for so long: a limit by the clock would end it early on a busy machine."""
    deadline, ended = cpu_clock(server) + cpu_s, threading.Event()

    def watch() -> None:
        while not ended.wait(0.02):
            if cpu_clock(server) > deadline:
                killer.execute(f"KILL QUERY {victim}")
                return

    thread = threading.Thread(target=watch)
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join()


def _outcome(server: Server, cursor: Any, neighbour: Neighbour, call: str) -> Outcome:
    began, cpu_s, errno = time.monotonic(), cpu_clock(server), 0
    try:
        cursor.execute(f"SELECT ({call}) IS NULL AS a")
    except pymysql.MySQLError as problem:
        errno = problem.args[0]
    seconds, wait = time.monotonic() - began, neighbour.worst()
    return Outcome(call, errno, seconds, wait.busy_s, peak_bytes(server), cpu_clock(server) - cpu_s, wait.wall_s)


def outcomes(server: Server, expressions: Iterable[str], limit_s: float, tries: int = 3) -> Iterator[Outcome]:
    """Run each beside a neighbour, for `limit_s` of CPU time at most.  Repeat a late one: the machine may have been busy."""
    with (
        server.connect(autocommit=True, read_timeout=120) as connection,
        server.connect(autocommit=True) as killer,
        Neighbour(server) as neighbour,
    ):
        cursor = connection.cursor()
        cursor.execute(f"SET max_statement_time = {limit_s * _SECONDS_PER_CPU_SECOND}")
        for call in expressions:
            for _ in range(tries):
                with _killed_after(server, killer.cursor(), connection.thread_id(), limit_s):
                    found = _outcome(server, cursor, neighbour, call)
                if not (found.is_late(limit_s) and found.is_clear and found.peak_bytes <= CAP_BYTES):
                    break
            yield found


def summary(found: list[Outcome]) -> str:
    slowest, worst, largest = [max(found, key=lambda each: each[field]) for field in (5, 3, 4)]  # noqa: B023
    late = sum(each.neighbour_s > NEIGHBOUR_MAX_S for each in found)
    late_by_clock = sum(each.neighbour_wall_s > NEIGHBOUR_MAX_S for each in found)
    return (
        f"{len(found)} calls, {sum(not each.is_clear for each in found)} without a result or a clear error, "
        f"{sum(each.cpu_s for each in found):.0f} CPU seconds\n"
        f"slowest {slowest.cpu_s:.2f} CPU seconds: {slowest.call[:120]}\n"
        f"the neighbour waited over 200 ms for the server in {late} calls, and by the clock in {late_by_clock}\n"
        f"its longest wait for the server {worst.neighbour_s * 1000:.0f} ms: {worst.call[:120]}\n"
        f"most memory {largest.peak_bytes >> 20} MiB: {largest.call[:120]}"
    )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("pattern", nargs="?", default="", help="a regular expression that chooses calls")
    parser.add_argument("--bytes", type=int, default=16_000_000)
    parser.add_argument("--seconds", type=float, default=0.3, help="CPU time after which a call is killed")
    parser.add_argument("--every", type=int, default=1, metavar="N", help="run only every Nth call")
    parser.add_argument("--tries", type=int, default=3, help="how often a call must be late to count as late")
    parser.add_argument("--all", action="store_true", help="print the calls within the bounds too")
    options = parser.parse_args()
    chosen = [call for call in calls(options.bytes) if re.search(options.pattern, call)][:: options.every]
    found = []
    with capped_server() as server:
        for each in outcomes(server, chosen, options.seconds, options.tries):
            found.append(each)
            if options.all or not each.is_clear or each.is_late(options.seconds) or each.peak_bytes > CAP_BYTES:
                times = f"{each.seconds:.2f} s ({each.cpu_s:.2f} CPU), neighbour {each.neighbour_s:.2f} s"
                print(f"{each.errno:4} {times}, {each.peak_bytes >> 20} MiB: {each.call[:160]}", flush=True)
    print(summary(found))


if __name__ == "__main__":
    main()
