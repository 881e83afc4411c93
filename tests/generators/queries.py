"""Differential test of queries: random typed expressions as results, conditions and keys, on MariaDB and on FaunaDB.

python -m tests.generators.queries --ports MARIADB ONE FOUR --seed 1 --queries 5000

About one query in a thousand differs by a quirk of MariaDB, so a long run's report needs reading: REPLACE ignores a NULL
replacement when nothing matches, and a division takes its digits from the branch of IF that was chosen.
"""

from __future__ import annotations

import argparse
import re
import sys
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing
from random import Random
from typing import NamedTuple

import pymysql
from pymysql.constants import FIELD_TYPE

from tests.generators.queries_grammar import Node, query, simpler, table_script
from tests.generators.writes import Client

QUERIES_PER_TABLE = 100
_OUT_OF_RANGE = ["error 1690"]
_MIXED_COLLATIONS = (["error 1267"], ["error 1270"], ["error 1271"])
_NEGATIVE_ZERO = re.compile(r"-(0(\.0*)?)")


class Difference(NamedTuple):
    seed: int
    sql: str
    expected: list[str]
    found: list[str]

    def __str__(self) -> str:
        return f"seed {self.seed}: {self.sql}\n  expected: {self.expected[:3]}\n  found:    {self.found[:3]}"


def answer(client: Client, sql: str) -> list[str]:
    """Return the sorted rows, with doubles rounded to 12 digits: sums depend on their order."""
    try:
        with client.connection.cursor() as cursor:
            cursor.execute(sql)
            doubles = [column[1] == FIELD_TYPE.DOUBLE for column in cursor.description]
            return sorted(repr([*map(_shown, row, doubles, strict=False)]) for row in cursor.fetchall())
    except pymysql.MySQLError as problem:
        return [f"error {problem.args[0]}"]


def _shown(value: str | None, is_double: bool) -> str | None:
    if not isinstance(value, str):
        return value
    return f"{float(value) + 0.0:.12g}" if is_double else value.removeprefix("-") if _NEGATIVE_ZERO.fullmatch(value) else value


def compare(clients: Sequence[Client], seed: int, node: Node) -> Difference | None:
    """An overflow on either side is no difference, because it is open which branches and rows are evaluated.  Neither is
    MariaDB's refusal of a computed text beside a latin1 column, which differences.md lists."""
    sql = str(node)
    expected = answer(clients[0], sql)
    for client in clients[1:]:
        found = answer(client, sql)
        if found != expected and _OUT_OF_RANGE not in (found, expected) and expected not in _MIXED_COLLATIONS:
            only = [[row for row in one if row not in other] for one, other in ((expected, found), (found, expected))]
            return Difference(seed, sql, *only)
    return None


def shrunk(clients: Sequence[Client], node: Node, difference: Difference) -> Difference:
    for smaller in simpler(node):
        if (found := compare(clients, difference.seed, smaller)) is not None:
            return shrunk(clients, smaller, found)
    return difference


def differences(ports: Sequence[int], first_seed: int, queries: int) -> Iterator[Difference]:
    """ports: MariaDB's first."""
    with ExitStack() as stack:
        clients = [stack.enter_context(closing(Client(port, is_mariadb=not place))) for place, port in enumerate(ports)]
        for seed in range(first_seed, first_seed + queries // QUERIES_PER_TABLE):
            dice = Random(seed)
            script = table_script(dice)
            for client in clients:
                client.reset()
                assert all(client.outcome(sql).endswith("affected") for sql in script)
            for node in [query(dice) for _ in range(QUERIES_PER_TABLE)]:
                if (found := compare(clients, seed, node)) is not None:
                    yield shrunk(clients, node, found)


def main() -> int:
    parser = argparse.ArgumentParser(description="Compare random queries on MariaDB and FaunaDB.")
    parser.add_argument("--ports", type=int, nargs="+", required=True, help="of running test servers, MariaDB's first")
    parser.add_argument("--seed", type=int, default=1, help=f"the first seed; each serves for {QUERIES_PER_TABLE} queries")
    parser.add_argument("--queries", type=int, default=5000)
    options = parser.parse_args()
    count = 0
    for difference in differences(options.ports, options.seed, options.queries):
        print(difference, flush=True)
        count += 1
    print(f"{options.queries} queries, {count} differences")
    return 1 if count else 0


if __name__ == "__main__":
    sys.exit(main())
