"""Differential test against MySQL of LATERAL and of WITH before UPDATE or DELETE, combined with JSON_TABLE and views.

python -m tests.generators.lateral --ports MYSQL ONE FOUR --seed 1 --queries 5000

The statements extend those of `nesting`.  A write is compared by the tables that it leaves, and is then rolled back.
"""

from __future__ import annotations

import argparse
import re
import sys
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing
from random import Random

from tests.generators import nesting
from tests.generators.nesting import QUERIES_PER_SCHEMA, TABLES, answer
from tests.generators.queries import Difference
from tests.generators.writes import Client

_TARGET = (
    "CREATE TABLE target (a INT PRIMARY KEY, b INT, c INT)",
    "INSERT INTO target VALUES (0, 1, NULL), (1, 1, 2), (2, NULL, 3), (3, 4, 0), (4, 2, 2)",
    "CREATE VIEW some_targets AS SELECT a, b, c FROM target WHERE a > 0",
)
# MySQL has its own faults in these optimizations.
_PLAIN_PLANS = "SET optimizer_switch = 'derived_merge=off,derived_condition_pushdown=off,semijoin=off,hash_set_operations=off'"
# MySQL 8.4 can take a correlated NOT IN over a CTE as false when the subquery has no rows.
_WRONG_IN_MYSQL = re.compile(r"NOT IN \(SELECT \S+ FROM w\d")


class Writer(nesting.Writer):
    def __init__(self, dice: Random) -> None:
        super().__init__(dice)
        self.tables = [*TABLES]
        self.outer: list[str] = []  # the aliases that the current query block may read from outside

    def source(self, depth: int) -> tuple[str, str]:
        outside, self.outer = self.outer, []  # MySQL reuses the rows of a correlated derived table within a lateral one
        text, alias = super().source(depth)
        self.outer = outside
        return (text if text.startswith("(") else f"{self.dice.choice(self.tables)} {alias}"), alias

    def lateral_source(self, depth: int, earlier: list[str]) -> tuple[str, str]:
        """Return a table reference that reads the sources before it, and its alias."""
        dice, outside = self.dice, self.outer
        self.aliases += 1
        alias, self.outer = f"x{self.aliases}", [*outside, *earlier]
        a, b, c = [self.column(dice.choice(self.outer)) for _ in range(3)]
        if dice.random() < 0.15:
            columns = "a FOR ORDINALITY, b INT PATH '$[0]', c INT PATH '$[1]'"
            text = f"JSON_TABLE(JSON_ARRAY(JSON_ARRAY({a}, {b}), JSON_ARRAY({c})), '$[*]' COLUMNS ({columns}))"
        elif dice.random() < 0.15:
            text = f"LATERAL (SELECT {a} AS a, COALESCE({b}, 1) AS b, 2 AS c)"
        else:
            text = f"LATERAL ({self.query(depth - 1, is_sorted=dice.random() < 0.5)})"
        self.outer = outside
        return f"{text} {alias}", alias

    def rows(self, depth: int) -> tuple[str, list[str]]:
        dice = self.dice
        text, alias = self.source(depth)
        aliases = [alias]
        while len(aliases) < 3 and depth >= 0 and dice.random() < 0.45:
            source, other = self.lateral_source(depth, aliases) if dice.random() < 0.7 else self.source(depth - 1)
            on = f"{self.column(dice.choice(aliases))} {dice.choice(('=', '<=>', '<'))} {self.column(other)}"
            text += f" {dice.choice(('JOIN', 'LEFT JOIN'))} {source} ON {dice.choice((on, 'TRUE'))}"
            aliases.append(other)
        terms = [f"({self.condition(dice.choice(aliases), depth)})"] * (dice.random() < 0.3)
        if self.outer and dice.random() < 0.7:
            own, outer = self.column(dice.choice(aliases)), self.column(dice.choice(self.outer))
            terms.append(f"{own} {dice.choice(('=', '<', '>='))} {outer}")
        text += f" WHERE {' AND '.join(terms)}" * bool(terms)
        return f"FROM {text}", dice.sample([f"{each}.{name}" for each in aliases for name in "abc"], 3)

    def select(self, depth: int) -> tuple[str, str]:
        text, keys = super().select(depth)
        ranks_groups = text.startswith("SELECT * FROM (")  # MySQL then miscounts distinct values
        return self.select(depth) if ranks_groups else (text, keys)

    def with_clause(self) -> str:
        self.aliases += 1
        name, outside, self.outer = f"w{self.aliases}", self.outer, []
        text = f"WITH {name} AS ({self.query(0, is_sorted=self.dice.random() < 0.3)}) "
        self.tables, self.outer = [*self.tables, name, name, name], outside
        return text

    def query(self, depth: int, *, is_sorted: bool) -> str:
        if depth < 0 or self.dice.random() < 0.85:
            return super().query(depth, is_sorted=is_sorted)
        visible = [*self.tables]
        text = self.with_clause() + super().query(depth, is_sorted=is_sorted)
        self.tables = visible
        return text

    def write(self) -> str:
        dice, with_ = self.dice, self.with_clause()
        target = f"{dice.choice(('target', 'some_targets'))} AS x0"
        source, alias = self.lateral_source(1, ["x0"])
        self.outer = ["x0"]
        value = f"(SELECT MAX(y.{dice.choice('abc')}) FROM ({self.query(0, is_sorted=False)}) y)"
        where = f" WHERE {self.condition('x0', 0)}" * (dice.random() < 0.6)
        limit = dice.choice(("", " ORDER BY a DESC LIMIT 2"))
        join = f"{target} {dice.choice(('JOIN', 'LEFT JOIN'))} {source} ON {self.condition(alias, -1)}"
        return with_ + dice.choice((
            f"UPDATE {target} SET b = {value}{where}{limit}", f"DELETE FROM {target}{where}{limit}",
            f"UPDATE {join} SET x0.b = x0.a + 7{where}", f"DELETE x0 FROM {join}{where}",
        ))  # fmt: skip


def _effect(client: Client, sql: str) -> list[str]:
    client.connection.begin()
    found = answer(client, sql) + answer(client, "SELECT * FROM target ORDER BY a")
    client.connection.rollback()
    return found


def differences(ports: Sequence[int], first_seed: int, queries: int, *, has_mysql: bool = True) -> Iterator[Difference]:
    """Compare the servers with the first.  If that is MySQL, skip what it refuses; otherwise every error is a difference."""
    with ExitStack() as stack:
        clients = [stack.enter_context(closing(Client(port, is_mariadb=False))) for port in ports]
        for seed in range(first_seed, first_seed + queries // QUERIES_PER_SCHEMA):
            dice = Random(seed)
            script = [*nesting.schema(dice), *_TARGET]
            for client in clients:
                client.reset()
                assert all(client.outcome(sql).endswith("affected") for sql in script)
            if has_mysql:
                clients[0].outcome(_PLAIN_PLANS)
            for _ in range(QUERIES_PER_SCHEMA):
                writer, writes = Writer(dice), dice.random() < 0.3
                sql = writer.write() if writes else writer.query(dice.choice((0, 1)), is_sorted=True)
                expected, *answers = [(_effect if writes else answer)(client, sql) for client in clients]
                if has_mysql and _WRONG_IN_MYSQL.search(sql):
                    expected = answers[0]  # the FaunaDB servers are still compared with each other
                is_refused = bool(expected) and expected[0].startswith("error")
                if is_refused and not has_mysql:
                    yield Difference(seed, sql, [], expected)
                elif not is_refused and (wrong := [found for found in answers if found != expected]):
                    yield Difference(seed, sql, expected, wrong[0])


def main() -> int:
    parser = argparse.ArgumentParser(description="Compare random statements with LATERAL and WITH on MySQL and FaunaDB.")
    parser.add_argument("--ports", type=int, nargs="+", required=True, help="of running test servers, MySQL's first")
    parser.add_argument("--seed", type=int, default=1, help=f"the first seed; each serves for {QUERIES_PER_SCHEMA} statements")
    parser.add_argument("--queries", type=int, default=5000)
    options = parser.parse_args()
    found = sorted(differences(options.ports, options.seed, options.queries), key=lambda each: len(each.sql))
    print(*found, f"{options.queries} statements, {len(found)} differences", sep="\n")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
