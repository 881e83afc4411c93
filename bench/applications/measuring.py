"""Loading and measuring, shared by the application workloads."""

from __future__ import annotations

import statistics
import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any, Final

from bench.processor import cpu_at_rest_ns, cpu_ns
from tests.harness import Server

Pair = tuple[Server, Server]
"""MariaDB and FaunaDB."""
Query = Callable[[str], Any]
_CLOCK_DELAY_S: Final = 0.003  # a thread's CPU clock is current only once the thread sleeps


@dataclass(frozen=True)
class Cost:
    """The CPU time of one operation on each server, and FaunaDB's throughput relative to MariaDB's."""

    name: str
    mariadb_us: float
    faunadb_us: float
    speed: float

    @property
    def time(self) -> float:
        return self.faunadb_us / self.mariadb_us


def query(connection: Any, sql: str) -> Any:
    """Return the rows of a statement, or the number of rows that it changed."""
    with connection.cursor() as cursor:
        cursor.execute(sql)
        return cursor.fetchall() if cursor.description else cursor.rowcount


def statements(file: str) -> dict[str, str]:
    """Return the paragraphs of an SQL file, each under the comment in its first line or else under its own text."""
    found = {}
    for paragraph in Path(__file__).with_name(file).read_text().strip().split("\n\n"):
        name, text = paragraph[3:].split("\n", 1) if paragraph.startswith("-- ") else (paragraph, paragraph)
        found[name] = text.removesuffix(";")
    return found


def load(servers: Iterable[Server], database: str, tables: Iterable[tuple[str, list[tuple[Any, ...]]]]) -> None:
    """Create a database from `<database>_schema.sql` on the servers, fill it and gather statistics."""
    tables = list(tables)
    for server in servers:
        server.query(f"CREATE DATABASE {database}")
        with server.connect(database=database) as connection, connection.cursor() as cursor:
            fill(cursor, database, tables)
        cpu_at_rest_ns(server, 1.5)


def fill(
    cursor: Any, database: str, tables: Iterable[tuple[str, list[tuple[Any, ...]]]], placed: Callable[[str], str] = str
) -> None:
    """Create and fill the tables.  placed: adds a placement to each CREATE TABLE."""
    for sql in statements(f"{database}_schema.sql").values():
        cursor.execute(placed(sql))
    for table, rows in tables:
        cursor.executemany(f"INSERT INTO {table} VALUES ({', '.join(['%s'] * len(rows[0]))})", rows)
        cursor.execute(f"ANALYZE TABLE {table}")


def compare(servers: Pair, name: str, work: Callable[[Server, int], Any], operations: int, rounds: int) -> Cost:
    """Run `work(server, round)` on the servers in turn, and return the medians after one round of warming up.

    Raise RuntimeError if it returns different results for the two."""
    cpu_us: tuple[list[float], list[float]] = ([], [])
    wall_s: tuple[list[float], list[float]] = ([], [])
    for turn in range(rounds + 1):
        results = []
        for side in (0, 1) if turn % 2 else (1, 0):
            before_ns, start_s = cpu_ns(servers[side]), time.perf_counter()
            results.append(work(servers[side], turn))
            wall_s[side].append(time.perf_counter() - start_s)
            time.sleep(_CLOCK_DELAY_S)
            cpu_us[side].append((cpu_ns(servers[side]) - before_ns) / 1000 / operations)
        if results[0] != results[1]:
            raise RuntimeError(f"{name}: the servers returned different results: {results[0]!s:.300} and {results[1]!s:.300}")
    return medians(name, cpu_us, wall_s)


def medians(name: str, cpu_us: tuple[list[float], list[float]], wall_s: tuple[list[float], list[float]]) -> Cost:
    """Print and return the medians of MariaDB's and FaunaDB's rounds, without the first."""
    theirs_us, ours_us, theirs_s, ours_s = (statistics.median(each[1:]) for each in (*cpu_us, *wall_s))
    cost = Cost(name, theirs_us, ours_us, theirs_s / ours_s)
    print(f"{name:44}{theirs_us:10,.0f} µs{ours_us:10,.0f} µs  time {cost.time:5.2f}  speed {cost.speed:5.2f}", flush=True)
    return cost


def compare_statements(servers: Pair, database: str, name: str, text_of: Callable[[int], str], count: int, rounds: int) -> Cost:
    """Measure `count` texts in each round, on one connection.  A text may have several statements, each ending a line."""
    with servers[0].connect(database=database) as theirs, servers[1].connect(database=database) as ours:

        def work(server: Server, turn: int) -> list[Any]:
            run = partial(query, theirs if server is servers[0] else ours)
            return [run(sql) for number in range(turn * count, (turn + 1) * count) for sql in text_of(number).split(";\n")]

        return compare(servers, name, work, count, rounds)


def mean(name: str, costs: list[Cost]) -> Cost:
    columns = zip(*[(each.mariadb_us, each.faunadb_us, each.speed) for each in costs], strict=True)
    return Cost(name, *map(statistics.geometric_mean, columns))


def worst(name: str, costs: list[Cost]) -> Cost:
    found = max(costs, key=lambda each: each.time)
    return Cost(f"{name} ({found.name})", found.mariadb_us, found.faunadb_us, found.speed)
