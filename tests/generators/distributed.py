"""Differential test of distributed queries: random joins, groups and subqueries, on one shard and on several.

python -m tests.generators.distributed --seed 1 --schemas 50 [--ports ONE SEVERAL]

Each schema has tables of random sizes, placements and indexes.  Every query has one right answer: LIMIT comes with a total order,
and texts that a group may spell in several ways are compared without regard to their spelling.
"""

from __future__ import annotations

import argparse
import sys
import unicodedata
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing
from itertools import count
from random import Random
from typing import Any, NamedTuple

import pymysql

from tests.harness import faunadb
from tests.harness.server import PASSWORD

DATABASE = "distributed"
TABLES = 5
_TEXTS = ["a", "A", "á", "a ", "b", "B", "", "10", "1", "x\\0y", '"', "ß", "c", "d", "e", "f", "g", "😀"]
# Name -> type, and the kind of columns that it is usually compared with.
COLUMNS = {
    "id": ("INT NOT NULL", "number"),
    "a": ("INT", "number"),
    "b": ("BIGINT NOT NULL", "number"),
    "u": ("BIGINT UNSIGNED", "number"),
    "d": ("DECIMAL(8,2)", "number"),
    "w": ("DECIMAL(30,2)", "number"),
    "s": ("VARCHAR(8) COLLATE utf8mb4_general_ci", "text"),
    "e": ("VARCHAR(8) COLLATE utf8mb4_bin", "text"),
    "y": ("VARBINARY(4)", "bytes"),
    "t": ("DATE", "time"),
    "m": ("DATETIME", "time"),
}
_USUAL = ["id"] * 5 + ["a"] * 5 + ["b"] * 3 + ["s"] * 3 + list(COLUMNS)
_PLACEMENTS = [""] * 3 + ["BROADCAST", "SINGLE", "PARTITION BY KEY (a, b)"] + [f"PARTITION BY KEY ({c})" for c in "aaabssudyt"]
Connection = pymysql.Connection  # type: ignore[type-arg]


def constant(random: Random, name: str) -> str:
    number = random.randrange(random.choice([4, 12, 60]))
    if name in ("s", "e"):
        return f"'{random.choice(_TEXTS)}'"
    if name == "y":
        return f"x'{'ff00'[: number % 3 * 2]}{number:02x}'"
    if name in ("t", "m"):
        return f"'2024-01-{number % 28 + 1:02}{' 10:00:00' if name == 'm' and number % 3 == 0 else ''}'"
    if name == "u" and number % 7 == 6:
        return str(2**64 - number)
    if name in ("d", "w") and number % 4 == 3:
        return f"{number}.50"
    return str(-number if name in ("a", "b") and number % 11 == 6 else number)


def schema_script(random: Random) -> Iterator[str]:
    yield from (f"DROP DATABASE IF EXISTS {DATABASE}", f"CREATE DATABASE {DATABASE}", f"USE {DATABASE}")
    for number in range(TABLES):
        keys = [random.choice(["PRIMARY KEY (id)"] * 4 + ["PRIMARY KEY (b, id)", "UNIQUE KEY (id)", "KEY (id)"])]
        keys += [f"KEY ({each})" for each in (*list(COLUMNS)[1:], "b, a") if random.random() < 0.4]
        columns = [f"{name} {sql_type}" for name, (sql_type, _) in COLUMNS.items()]
        yield f"CREATE TABLE t{number} ({', '.join(columns + keys)}) {random.choice(_PLACEMENTS)}"
        rows = [
            ", ".join([str(key), *[_value(random, name) for name in list(COLUMNS)[1:]]])
            for key in random.sample(range(200), random.choice([0, 3, 10, 10, 30, 30, 60, 60, 120]))
        ]
        if rows:
            yield f"INSERT INTO t{number} VALUES ({'), ('.join(rows)})"


def _value(random: Random, name: str) -> str:
    return "NULL" if name != "b" and random.random() < 0.12 else constant(random, name)


class Column(NamedTuple):
    """A column in scope.  like: the table column whose values it has.  is_spelled: a group may have chosen its spelling."""

    text: str
    like: str
    is_spelled: bool = False


class Grammar:
    """The generator of one query."""

    def __init__(self, random: Random) -> None:
        self.random = random
        self._aliases = count()
        self._ctes: list[tuple[str, str, list[Column]]] = []

    def chance(self, share: float) -> bool:
        return self.random.random() < share

    def query(self) -> str:
        if self.chance(0.12):
            text, columns = self.select([], 1)
            self._ctes.append(("cte", text, columns))
        if self.chance(0.08):
            likes = [self.random.choice(_USUAL) for _ in range(2)]
            operator = self.random.choice(["UNION", "UNION ALL", "EXCEPT", "INTERSECT"])
            text = f" {operator} ".join(f"({self.select([], 1, likes)[0]})" for _ in range(2))
        else:
            text = self.first_rows() if self.chance(0.15) else self.select([], 2)[0]
        return "".join(f"WITH {name} AS ({body}) " for name, body, _ in self._ctes) + text

    def pick(self, scope: Sequence[Column], like: str = "") -> Column:
        like = like or self.random.choice(_USUAL)
        return self.random.choice([each for each in scope if each.like == like] or scope)

    def partner(self, column: Column, scope: Sequence[Column]) -> Column | None:
        """Choose a column to compare with: usually of the same type, sometimes of another one of its kind."""
        like = column.like
        if like in ("id", "a", "b") and self.chance(0.6):
            like = self.random.choice(["id", "a", "b"])
        elif self.chance(0.2):
            like = self.random.choice([name for name, (_, kind) in COLUMNS.items() if kind == COLUMNS[like][1]])
        found = [
            each for each in scope if each.like == like and (like == column.like or not (column.is_spelled or each.is_spelled))
        ]
        return self.random.choice(found) if found else None

    def equality(self, left: Sequence[Column], right: Sequence[Column]) -> str:
        for _ in range(20):
            one = self.pick(left)
            other = self.partner(one, right)
            if other is not None:
                operator = self.random.choice(["="] * 20 + ["<=>"])
                return f" {operator} ".join(self.random.sample([one.text, other.text], 2))
        return "TRUE"

    def filter(self, scope: Sequence[Column]) -> str:
        column = self.pick(scope)
        one, other = constant(self.random, column.like), constant(self.random, column.like)
        tests = [f"= {one}", f"IN ({one}, {other})", f"< {one}", f">= {one}", f"<> {one}", f"BETWEEN {one} AND {other}"]
        return f"{column.text} {self.random.choice([*tests, 'IS NULL', 'IS NOT NULL'])}"

    def condition(self, scope: Sequence[Column], depth: int) -> str:
        if depth and self.chance(0.45):
            test = self.subquery_test(scope, depth - 1)
            return self.random.choice([test] * 6 + [f"({test} OR {self.filter(scope)})", f"NOT ({test})", f"({test}) IS NULL"])
        if self.chance(0.15):
            shared = f" AND {self.equality(scope, scope)}" if self.chance(0.3) else ""
            return f"({' OR '.join(f'({self.filter(scope)} AND {self.filter(scope)}{shared})' for _ in range(2))})"
        return self.equality(scope, scope) if self.chance(0.1) else self.filter(scope)

    def subquery_test(self, scope: Sequence[Column], depth: int) -> str:
        kind = self.random.choice(["EXISTS"] * 3 + ["IN"] * 4 + ["value"] * 2 + ["ANY"])
        negation = self.random.choice(["", "", "NOT "])
        if kind == "EXISTS":
            return f"{negation}EXISTS ({self.select(scope if self.chance(0.9) else [], depth)[0]})"
        outer = scope if self.chance(0.4) else []
        if kind == "value":
            column = self.pick(scope, "a")
            if COLUMNS[column.like][1] != "number":
                return self.filter(scope)
            return f"{column.text} {self.random.choice('=<>')} {self.value(outer, depth)}"
        operands = [self.pick(scope) for _ in range(2 if kind == "IN" and self.chance(0.15) else 1)]
        likes = [self.random.choice(["id", "a"]) if each.like in ("id", "a") else each.like for each in operands]
        operator = f"{negation}IN" if kind == "IN" else self.random.choice(["< ANY", ">= ALL"])
        if self.chance(0.2):
            query = f"SELECT * FROM ({self.select([], depth, likes)[0]}) z"
        else:
            query = self.select(outer, depth, likes, may_limit=False)[0]
        return f"({', '.join(each.text for each in operands)}) {operator} ({query})"

    def value(self, outer: Sequence[Column], depth: int) -> str:
        """Return a scalar subquery that gives a number."""
        rows, scope, _ = self.rows(outer, depth)
        numbers = [each for each in scope if each.like in ("id", "a", "b", "d")]
        if numbers and self.chance(0.3):
            return f"(SELECT {self.pick(numbers).text} {rows} ORDER BY 1 DESC LIMIT 1)"
        return f"(SELECT {self.aggregate(scope)} {rows})"

    def aggregate(self, scope: Sequence[Column]) -> str:
        numbers = [each for each in scope if each.like in ("id", "a", "b", "d", "w")]
        if not numbers or self.chance(0.25):
            return "COUNT(*)"
        value = self.pick(numbers).text
        if self.chance(0.2):
            value = self.random.choice([f"{value} * 2 + 1", f"COALESCE({value}, 7)", f"{value} + {self.pick(numbers).text}"])
        return f"{self.random.choice(['SUM(', 'SUM(', 'COUNT(', 'MIN(', 'MAX(', 'AVG(', 'COUNT(DISTINCT '])}{value})"

    def source(self, depth: int) -> tuple[str, list[Column]]:
        alias = f"x{next(self._aliases)}"
        if self._ctes and self.chance(0.35):
            text, _, columns = self._ctes[0]
        elif depth and self.chance(0.2):
            body, columns = self.select([], depth - 1)
            if self.chance(0.15):
                likes = [self.random.choice(_USUAL) for _ in range(2)]
                body = " UNION ALL ".join(f"({self.select([], 0, likes)[0]})" for _ in range(2))
                columns = [Column(f"c{place}", like, like == "s") for place, like in enumerate(likes)]
            text = f"({body})"
        else:
            text, columns = f"t{self.random.randrange(TABLES)}", [Column(name, name) for name in COLUMNS]
        return f"{text} {alias}", [each._replace(text=f"{alias}.{each.text}") for each in columns]

    def rows(
        self, outer: Sequence[Column], depth: int, first: tuple[str, list[Column]] | None = None
    ) -> tuple[str, list[Column], list[Column]]:
        """Return FROM and WHERE, the columns in scope, and those of one of the sources."""
        text, scope = first or self.source(depth)
        sources, terms = [scope], []
        for _ in range(self.random.choice([0, 0, 1, 1, 1, 2, 2, 3] if depth == 2 else [0, 0, 0, 1, 1, 2])):
            right, columns = self.source(depth)
            if self.chance(0.08):
                inner, more = self.source(0)
                right, columns = (
                    f"({right} {self.random.choice(['', 'LEFT'])} JOIN {inner} ON {self.equality(columns, more)})",
                    columns + more,
                )
            on = [self.equality(scope, columns)]
            scope = scope + columns
            on += [self.condition(scope, depth if self.chance(0.2) else 0)] if self.chance(0.3) else []
            kind = self.random.choice(["JOIN"] * 4 + ["LEFT JOIN"] * 3 + ["RIGHT JOIN", "CROSS JOIN"])
            terms += on if kind == "CROSS JOIN" else []
            text += f" {kind} {right}" + ("" if kind == "CROSS JOIN" else f" ON {' AND '.join(on)}")
            sources.append(columns)
        terms += [self.equality(outer, scope)] if outer else []
        terms += [
            self.condition([*scope, *outer] if self.chance(0.2) else scope, depth)
            for _ in range(self.random.choice([0, 1, 1, 2]))
        ]
        return f"FROM {text}" + (f" WHERE {' AND '.join(terms)}" if terms else ""), scope, self.random.choice(sources)

    def select(
        self, outer: Sequence[Column], depth: int, likes: Sequence[str] = (), *, may_limit: bool = True
    ) -> tuple[str, list[Column]]:
        """Return a SELECT and its columns.  likes: the columns that it must have."""
        rows, scope, one_source = self.rows(outer, depth, self.source_with_all_columns() if likes else None)
        shown = [self.pick(scope, like) for like in likes or [""] * self.random.randint(1, 3)]
        shape = self.random.choice(["rows"] * 5 + ["distinct"] + ["groups"] * 3 + ["total", "window"])
        tail = ""
        if shape == "total" and not likes:
            shown = [Column(self.aggregate(one_source), "w") for _ in range(2)]
        elif shape == "groups":
            shown = shown if likes else shown[: self.random.choice([1, 1, 2])]
            tail = f" GROUP BY {', '.join(dict.fromkeys(each.text for each in shown))}"
            tail += f" HAVING {self.aggregate(one_source)} > {self.random.randrange(4)}" if self.chance(0.3) else ""
            shown += [] if likes else [Column(self.aggregate(one_source if self.chance(0.8) else scope), "w")]
        elif shape == "window" and not likes:
            shown.append(Column(f"COUNT(*) OVER (PARTITION BY {self.pick(scope).text})", "a"))
        elif shape == "rows" and depth and not likes and self.chance(0.25):
            shown.append(Column(self.value(scope, depth - 1), "w"))
        is_limited = may_limit and self.chance(0.15)
        if is_limited:
            tail += f" ORDER BY {', '.join(str(place + 1) for place in range(len(shown)))} LIMIT {self.random.choice([1, 3, 10])}"
        is_spelled = is_limited or shape in ("groups", "distinct")
        columns = [
            Column(f"c{place}", each.like, each.is_spelled or is_spelled and each.like == "s") for place, each in enumerate(shown)
        ]
        outputs = ", ".join(f"{each.text} c{place}" for place, each in enumerate(shown))
        return f"SELECT {'DISTINCT ' if shape == 'distinct' else ''}{outputs} {rows}{tail}", columns

    def source_with_all_columns(self) -> tuple[str, list[Column]]:
        alias = f"x{next(self._aliases)}"
        return f"t{self.random.randrange(TABLES)} {alias}", [Column(f"{alias}.{name}", name) for name in COLUMNS]

    def first_rows(self) -> str:
        """Return a page of a join that is sorted by one table.  It shows only that table, so ties do not matter."""
        first = self.source_with_all_columns()
        rows, _, _ = self.rows([], 2, first)
        keys = [self.pick(first[1]).text + self.random.choice(["", " DESC"]), first[1][0].text]
        outputs = [first[1][0].text, self.value(first[1], 0) if self.chance(0.4) else self.pick(first[1]).text]
        page = f"LIMIT {self.random.choice([1, 2, 5])} OFFSET {self.random.choice([0, 0, 3])}"
        return f"SELECT {', '.join(outputs)} {rows} ORDER BY {', '.join(keys)} {page}"


def short_query(random: Random) -> str:
    """Return a query of one table that needs only a merge: its order may have ties, and its texts several spellings."""
    names = [random.choice(_USUAL) for _ in range(random.randint(1, 3))]
    tests = [f"{name} {random.choice(['=', '=', '<', '>='])} {constant(random, name)}" for name in random.sample(_USUAL, 2)]
    tests = tests[: random.choice([0, 1, 1, 1, 2])]
    source = f"FROM t{random.randrange(TABLES)}" + f" WHERE {' AND '.join(tests)}" * bool(tests)
    kind = random.choice(["rows", "rows", "rows", "DISTINCT", "totals"])
    if kind == "totals":
        totals = [
            f"{random.choice(['COUNT', 'MIN', 'MAX', *['SUM'] * (COLUMNS[name][1] == 'number')])}({name})" for name in names
        ]
        return f"SELECT {', '.join(totals)} {source}"
    keys = random.sample(names if kind == "DISTINCT" else _USUAL, random.randint(0, len(names)))
    order = f" ORDER BY {', '.join([key + random.choice(['', ' DESC']) for key in keys])}" * bool(keys)
    limit = random.choice(["", "", f" LIMIT {random.randrange(9)}", f" LIMIT {random.randrange(9)}, {random.randrange(9)}"])
    return f"SELECT {'DISTINCT ' * (kind == 'DISTINCT')}{', '.join(names)} {source}{order}{limit}"


class Difference(NamedTuple):
    seed: int
    sql: str
    expected: list[str]
    found: list[str]

    def __str__(self) -> str:
        missing, extra = (
            [row for row in self.expected if row not in self.found],
            [row for row in self.found if row not in self.expected],
        )
        return f"seed {self.seed}: {self.sql}\n  {len(self.expected)} rows on one shard, {len(self.found)} on several; missing {missing[:3]}, extra {extra[:3]}"


def _without_spelling(value: Any) -> Any:
    if not isinstance(value, str):
        return value
    return "".join(each for each in unicodedata.normalize("NFD", value.lower()) if not unicodedata.combining(each)).rstrip(" ")


def answer(connection: Connection, sql: str) -> list[str]:
    try:
        with connection.cursor() as cursor:
            cursor.execute(sql)
            rows = cursor.fetchall()
    except pymysql.MySQLError as problem:
        return [f"error {problem.args[0]}"]
    if any(word in sql for word in ("GROUP", "DISTINCT", "LIMIT", "UNION", "EXCEPT", "INTERSECT")):
        rows = [tuple(map(_without_spelling, row)) for row in rows]
    return list(map(repr, rows)) if " OFFSET " in sql else sorted(map(repr, rows))


def differences(one: Connection, several: Connection, seed: int, queries: int) -> Iterator[Difference]:
    """Run the queries of one schema.  A query that one shard needs long for is left out."""
    random = Random(seed)
    for statement in schema_script(random):
        for connection in (one, several):
            connection.query(statement)
    one.query("SET max_statement_time = 0.5")
    several.query("SET max_statement_time = 20")
    for number in range(queries):
        sql = Grammar(random).query()
        expected = answer(one, sql)
        if expected == ["error 1969"]:
            continue
        if number % 5 == 0:
            several.begin()
        found = answer(several, sql)
        several.commit()
        if found != expected or expected[:1] and expected[0].startswith("error"):
            yield Difference(seed, sql, expected, found)
    for connection in (one, several):
        connection.query("SET max_statement_time = 0")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seed", type=int, default=1, help="of the first schema")
    parser.add_argument("--schemas", type=int, default=20)
    parser.add_argument("--queries", type=int, default=100, help="for each schema")
    parser.add_argument("--ports", type=int, nargs=2, metavar=("ONE", "SEVERAL"), help="servers that already run")
    args = parser.parse_args()
    with ExitStack() as stack:
        ports = args.ports or [stack.enter_context(faunadb.start("--shards", shards)).port for shards in "14"]
        options = {"host": "127.0.0.1", "user": "root", "password": PASSWORD, "autocommit": True}
        one, several = (stack.enter_context(closing(pymysql.connect(port=port, **options))) for port in ports)
        failed = 0
        for seed in range(args.seed, args.seed + args.schemas):
            for difference in differences(one, several, seed, args.queries):
                failed += 1
                print(difference, flush=True)
    print(f"{args.schemas * args.queries} queries, {failed} different")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
