"""Differential test of query structure: derived tables, groups, windows, joins and set operations nested in each other.

python -m tests.generators.nesting --ports MARIADB ONE FOUR --seed 1 --queries 5000

Every query has the integer columns a, b and c, and every ORDER BY leaves no ties that show, so rows are compared in order.
"""

from __future__ import annotations

import argparse
import sys
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing
from random import Random

import pymysql

from tests.generators.queries import Difference
from tests.generators.writes import Client

QUERIES_PER_SCHEMA = 100
TABLES = ("t", "u", "v")
_KEYS = ("", "", ", KEY (b)", ", KEY (b, c)", ", KEY (c DESC, b)", ", KEY (b, a)")
# MariaDB has its own faults in these optimizations.
_PLAIN_PLANS = "SET optimizer_switch = 'derived_merge=off,split_materialized=off,condition_pushdown_for_derived=off,semijoin=off'"


def schema(dice: Random) -> Iterator[str]:
    for table in TABLES:
        yield f"CREATE TABLE {table} (a INT PRIMARY KEY, b INT, c INT{dice.choice(_KEYS)})"
        values = ("NULL", "0", "1", "1", "2", "3", "4")
        rows = [f"({key}, {dice.choice(values)}, {dice.choice(values)})" for key in dice.sample(range(9), dice.randint(1, 6))]
        yield f"INSERT INTO {table} VALUES {', '.join(rows)}"


class Writer:
    def __init__(self, dice: Random) -> None:
        self.dice = dice
        self.aliases = 0

    def source(self, depth: int) -> tuple[str, str]:
        """Return a table reference and its alias."""
        self.aliases += 1
        alias = f"x{self.aliases}"
        if depth <= 0 or self.dice.random() < 0.15:
            return f"{self.dice.choice(TABLES)} {alias}", alias
        return f"({self.query(depth - 1, is_sorted=self.dice.random() < 0.5)}) {alias}", alias

    def column(self, alias: str) -> str:
        return f"{alias}.{self.dice.choice('abc')}"

    def order(self, keys: Sequence[str]) -> str:
        return ", ".join(key + self.dice.choice(("", " DESC")) for key in keys)

    def condition(self, alias: str, depth: int) -> str:
        dice, column = self.dice, self.column(alias)
        simple = (f"= {dice.randint(0, 3)}", "> 1", "<= 2", "IS NULL", "IS NOT NULL", "IN (1, 2)", f"= {self.column(alias)}")
        if dice.random() < 0.65:
            return f"{column} {dice.choice(simple)}" + f" OR {self.column(alias)} {dice.choice(simple)}" * (dice.random() < 0.2)
        source, inner = self.source(depth - 1)
        related = f"FROM {source} WHERE {self.column(inner)} {dice.choice(('=', '=', '<'))} {self.column(alias)}"
        return dice.choice((
            f"EXISTS (SELECT 1 {related})", f"NOT EXISTS (SELECT 1 {related})", f"EXISTS (SELECT 1 {related} LIMIT 1 OFFSET 1)",
            f"{column} IN (SELECT {self.column(inner)} FROM {source})", f"{column} NOT IN (SELECT {self.column(inner)} {related})",
            f"{column} >= (SELECT MAX({self.column(inner)}) {related})", f"(SELECT COUNT(*) {related}) = 0",
            f"{column} > ALL (SELECT {self.column(inner)} {related})",
        ))  # fmt: skip

    def rows(self, depth: int) -> tuple[str, list[str]]:
        """Return FROM and WHERE, and three expressions over them."""
        dice = self.dice
        text, alias = self.source(depth)
        aliases = [alias]
        while len(aliases) < 3 and dice.random() < 0.3:
            source, other = self.source(depth - 1)
            on = f"{self.column(dice.choice(aliases))} {dice.choice(('=', '=', '=', '<=>', '<'))} {self.column(other)}"
            on += f" AND ({self.condition(dice.choice((alias, other)), 0)})" * (dice.random() < 0.25)
            text += f" {dice.choice(('JOIN', 'LEFT JOIN', 'LEFT JOIN', 'RIGHT JOIN'))} {source} ON {on}"
            aliases.append(other)
        text += f" WHERE {self.condition(dice.choice(aliases), depth)}" * (dice.random() < 0.35)
        columns = dice.sample([f"{each}.{name}" for each in aliases for name in "abc"], 3)
        return f"FROM {text}", columns

    def select(self, depth: int) -> tuple[str, str]:
        """Return a query, and the result columns that order its rows completely."""
        dice = self.dice
        rows, (a, b, c) = self.rows(depth)
        total = dice.choice(("COUNT(*)", f"MAX({c})", f"MIN({c})", f"COUNT({c})", f"COUNT(DISTINCT {c})"))
        having = f" HAVING {dice.choice(('COUNT(*) > 1', f'MAX({c}) > 1', f'{a} > 0'))}" * (dice.random() < 0.2)
        window = dice.choice((f"ORDER BY {self.order([b])}", f"PARTITION BY {a} ORDER BY {self.order([b])}", f"PARTITION BY {b}"))
        ranked = dice.choice(("COUNT(*)", f"MAX({c})", *["RANK()", "DENSE_RANK()"] * ("ORDER" in window)))
        computed = dice.choice((c, c, "1", f"COALESCE({c}, 2)", f"{c} + 1", f"{c} IS NULL"))
        ranked_groups = f"SELECT {a} AS a, {total} AS b, RANK() OVER (ORDER BY {self.order([a])}) AS c {rows} GROUP BY {a}"
        return dice.choice((
            (f"SELECT {a} AS a, {b} AS b, {computed} AS c {rows}", "abc"),
            (f"SELECT {a} AS a, {b} AS b, {computed} AS c {rows}", "abc"),
            (f"SELECT DISTINCT {a} AS a, {b} AS b, {computed} AS c {rows}", "abc"),
            (f"SELECT {a} AS a, COUNT({b}) AS b, {total} AS c {rows} GROUP BY {a}{having}", "a"),
            (f"SELECT {a} AS a, {b} AS b, {total} AS c {rows} GROUP BY {a}, {b}{having}", "ab"),
            (f"SELECT MIN({a}) AS a, COUNT({b}) AS b, {total} AS c {rows}", "a"),
            (f"SELECT {a} AS a, {b} AS b, {ranked} OVER ({window}) AS c {rows}", "abc"),
            (f"SELECT * FROM ({ranked_groups}) w", "a"),  # MariaDB can ignore an ORDER BY of the inner query
        ))  # fmt: skip

    def query(self, depth: int, *, is_sorted: bool) -> str:
        dice = self.dice
        text, keys = self.select(depth)
        if dice.random() < 0.15:
            operator = dice.choice(("UNION", "UNION ALL", "UNION ALL", "EXCEPT", "INTERSECT"))
            text, keys = f"({text}) {operator} ({self.query(depth - 1, is_sorted=dice.random() < 0.4)})", "abc"
        if not is_sorted:
            return text
        ordered = list(keys) if dice.random() < 0.6 else dice.sample(keys, len(keys))
        limit = dice.choice(("", "", " LIMIT 99", " LIMIT 3", " LIMIT 1", " LIMIT 3 OFFSET 1"))
        return f"{text} ORDER BY {self.order([str('abc'.index(key) + 1) for key in ordered])}{limit}"


def answer(client: Client, sql: str) -> list[str]:
    try:
        with client.connection.cursor() as cursor:
            cursor.execute(sql)
            return [repr(row) for row in cursor.fetchall()]
    except pymysql.MySQLError as problem:
        return [f"error {problem.args[0]}"]


def differences(ports: Sequence[int], first_seed: int, queries: int) -> Iterator[Difference]:
    """ports: MariaDB's first."""
    with ExitStack() as stack:
        clients = [stack.enter_context(closing(Client(port, is_mariadb=not place))) for place, port in enumerate(ports)]
        for seed in range(first_seed, first_seed + queries // QUERIES_PER_SCHEMA):
            dice = Random(seed)
            script = list(schema(dice))
            for client in clients:
                client.reset()
                assert all(client.outcome(sql).endswith("affected") for sql in script)
            clients[0].outcome(_PLAIN_PLANS)
            for _ in range(QUERIES_PER_SCHEMA):
                sql = Writer(dice).query(dice.choice((1, 1, 2)), is_sorted=True)
                expected, *answers = [answer(client, sql) for client in clients]
                if wrong := [found for found in answers if found != expected]:
                    yield Difference(seed, sql, expected, wrong[0])


def main() -> int:
    parser = argparse.ArgumentParser(description="Compare randomly nested queries on MariaDB and FaunaDB.")
    parser.add_argument("--ports", type=int, nargs="+", required=True, help="of running test servers, MariaDB's first")
    parser.add_argument("--seed", type=int, default=1, help=f"the first seed; each serves for {QUERIES_PER_SCHEMA} queries")
    parser.add_argument("--queries", type=int, default=5000)
    options = parser.parse_args()
    found = sorted(differences(options.ports, options.seed, options.queries), key=lambda each: len(each.sql))
    print(*found, f"{options.queries} queries, {len(found)} differences", sep="\n")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
