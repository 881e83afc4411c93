"""Differential test of writes: random statements on random schemas, on MariaDB, one shard and four shards.

    python -m tests.generators.writes --seed 1 --writes 20000 [--json] [--ports MARIADB ONE FOUR]

A seed decides a schema and its statements; a run takes consecutive seeds.  After each statement the outcome (the number of affected
rows, the returned rows, or that it was refused) and all tables are compared.  A difference is shrunk to a short script.

Left out, because SQL does not define the result or MariaDB's depends on its query plan:

- Which constraint is reported when a statement breaks several.  All constraint errors count as "refused".
- The order of rows.  A statement that changes keys of several rows has ORDER BY; a table that refers to itself loses one row at a
  time; multi-table statements change no keys, and delete only from tables that no foreign keys connect.
- Two paths of foreign keys between the same tables: the order of their actions decides.
- Subqueries on a table that the statement changes through a cascade.
- A statement with IGNORE that MariaDB refuses with 1761, because InnoDB cascades a key before it sees that the key is a duplicate.
  FaunaDB skips the duplicate.  Such a statement runs on MariaDB only.
- DELETE IGNORE with RETURNING: MariaDB also returns the rows that it has not deleted.
- UPDATE IGNORE with LIMIT on a table with a CHECK: whether a skipped row counts depends on MariaDB's plan.
- Changing the case of a row's key and making the row refer to itself in one statement: InnoDB allows it, FaunaDB refuses.
- AUTO_INCREMENT, because a failed insert uses up any number of values.
"""

from __future__ import annotations

import argparse
import json
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from dataclasses import asdict, dataclass, field
from random import Random
from typing import Any

import pymysql

from tests.generators.shrinking import shrink
from tests.generators.writes_schema import LOG, Table, for_mariadb, random_schema
from tests.generators.writes_statements import Contents, Statements, Step
from tests.harness import faunadb, mariadb
from tests.harness.server import PASSWORD

SERVERS = ("MariaDB", "one shard", "four shards")
DATABASE = "generated_writes"
WRITES_PER_SCHEMA = 500
_CONSTRAINT_ERRORS = {1048, 1062, 1451, 1452, 1644, 4025}
_CASCADE_DUPLICATE = "error 1761"


@dataclass
class Difference:
    """`script` ends with the statement after which the servers differ; `found` has what differs, by server."""

    seed: int
    script: list[str]
    found: dict[str, str]

    def __str__(self) -> str:
        answers = [f"-- {server}: {text}" for server, text in self.found.items()]
        return "\n".join([f"-- seed {self.seed}", *[f"{sql};" for sql in self.script], *answers])


@dataclass
class Report:
    """`refused` counts the writes that failed on a constraint, `changing` those that changed a table."""

    writes: int = 0
    refused: int = 0
    changing: int = 0
    schemas: int = 0
    differences: list[Difference] = field(default_factory=list)


class Client:
    """A connection that reads all tables with one statement, which returns one row per table."""

    def __init__(self, port: int, is_mariadb: bool, user: str = "root") -> None:
        self.connection = pymysql.connect(
            host="127.0.0.1", port=port, user=user, password=PASSWORD, autocommit=True, ssl_disabled=True, conv={},
            read_timeout=120,
        )  # fmt: skip
        self.is_mariadb = is_mariadb

    def close(self) -> None:
        self.connection.close()

    def reset(self) -> None:
        with self.connection.cursor() as cursor:
            for sql in ("ROLLBACK", f"DROP DATABASE IF EXISTS {DATABASE}", f"CREATE DATABASE {DATABASE}", f"USE {DATABASE}"):
                cursor.execute(sql)

    def outcome(self, sql: str) -> str:
        try:
            with self.connection.cursor() as cursor:
                affected = cursor.execute(for_mariadb(sql) if self.is_mariadb else sql)
                rows = cursor.fetchall()  # MariaDB sends no result set if it knows that RETURNING has no rows
                return f"rows {sorted(rows, key=repr)}" if rows else f"{affected} affected"
        except pymysql.MySQLError as problem:
            return "refused" if problem.args[0] in _CONSTRAINT_ERRORS else f"error {problem.args[0]}"

    def contents(self, columns: dict[str, list[str]]) -> Contents:
        """Return the rows of the tables that `columns` names, sorted."""
        selects = [
            f"SELECT '{table}', GROUP_CONCAT(CONCAT_WS(',', {', '.join(f'IFNULL({name}, 0x2d)' for name in names)}) SEPARATOR ';') "
            f"FROM {table}"
            for table, names in columns.items()
        ]
        with self.connection.cursor() as cursor:
            cursor.execute(" UNION ALL ".join(selects).replace("0x2d", "'-'"))
            return {
                table: [[None if value == "-" else value for value in row.split(",")] for row in sorted(text.split(";"))] if text else []
                for table, text in cursor.fetchall()
            }  # fmt: skip


class Comparison:
    """Runs statements on all servers and compares them."""

    def __init__(self, clients: Sequence[Client]) -> None:
        self.clients = clients
        self.columns: dict[str, list[str]] = {}
        self.outcome = ""
        self.contents: Contents = {}

    def create(self, tables: Sequence[Table], definitions: Sequence[str]) -> None:
        self.columns = {table.name: [column.name for column in table.columns] for table in tables} | {LOG: ["what", "was", "n"]}
        self.contents = {name: [] for name in self.columns}
        for client in self.clients:
            client.reset()
            for sql in definitions:
                outcome = client.outcome(sql)
                assert outcome == "0 affected", f"{sql}: {outcome}"

    def run(self, step: Step) -> dict[str, str]:
        """Run one statement; return what differs afterwards, by server."""
        outcomes = self._outcomes(step)
        contents = [client.contents(self.columns) for client in self.clients]
        self.outcome, self.contents = outcomes[0], contents[0]
        differing = [name for name in self.columns if any(each[name] != contents[0][name] for each in contents)]
        if not differing and len(set(outcomes)) == 1 and not self.outcome.startswith("error"):
            return {}
        return {
            server: "; ".join([outcome, *[f"{name} = {_shown(tables[name])}" for name in differing]])
            for server, outcome, tables in zip(SERVERS, outcomes, contents, strict=True)
        }

    def _outcomes(self, step: Step) -> list[str]:
        first = self.clients[0].outcome(step.sql)
        if first == _CASCADE_DUPLICATE and " IGNORE " in step.sql:
            return ["refused"] * len(self.clients)
        return [
            "refused" if each == _CASCADE_DUPLICATE else each
            for each in (first, *[c.outcome(step.sql) for c in self.clients[1:]])
        ]

    def replay(self, steps: Sequence[Step]) -> dict[str, str]:
        """Empty the tables, run `steps`, and return what differs after the last."""
        for client in self.clients:
            for sql in ("ROLLBACK", "SET foreign_key_checks = 0", *[f"DELETE FROM {name}" for name in self.columns]):
                client.outcome(sql)
            client.outcome("SET foreign_key_checks = 1")
        for step in steps[:-1]:
            self._outcomes(step)
        return self.run(steps[-1])


def _shown(rows: Sequence[Sequence[str | None]]) -> str:
    return " ".join(f"({','.join(value or 'NULL' for value in row)})" for row in rows) or "empty"


def run_seed(comparison: Comparison, seed: int, writes: int, report: Report, shrink_attempts: int) -> None:
    """Run up to `writes` writes on the schema of `seed`, until the first difference."""
    random = Random(seed)
    tables, definitions = random_schema(random)
    comparison.create(tables, definitions)
    report.schemas += 1
    statements, steps, end = Statements(random, tables), [], report.writes + writes
    while report.writes < end:
        before = comparison.contents
        steps.append(statements.next(before))
        found = comparison.run(steps[-1])
        if steps[-1].is_write:
            report.writes += 1
            report.refused += comparison.outcome == "refused"
            report.changing += comparison.contents != before
        if found:
            report.differences.append(_shrunk(comparison, seed, definitions, steps, found, shrink_attempts))
            return


def _shrunk(
    comparison: Comparison, seed: int, definitions: list[str], steps: list[Step], found: dict[str, str], attempts: int
) -> Difference:
    def fails(candidate: list[Step]) -> bool:
        differing = comparison.replay(candidate)
        return len(set(differing.values())) > 1 or bool(differing) and candidate[-1] == steps[-1]

    small = shrink(steps, fails, Step.simpler, attempts)
    return Difference(seed, [*definitions, *[step.sql for step in small]], comparison.replay(small) or found)


def run(
    ports: Sequence[int], seed: int, writes: int, *, differences_max: int = 5, shrink_attempts: int = 300,
    progress: Callable[[Report], None] = lambda report: None, last_user: str = "root",
) -> Report:  # fmt: skip
    """Compare `writes` writes on the servers at `ports`, which are in the order of `SERVERS`.  `last_user` logs in to the last."""
    report = Report()
    with ExitStack() as stack:
        users = [*["root"] * (len(ports) - 1), last_user]
        clients = [stack.enter_context(closing(Client(port, not i, users[i]))) for i, port in enumerate(ports)]
        comparison = Comparison(clients)
        while report.writes < writes and len(report.differences) < differences_max:
            run_seed(comparison, seed + report.schemas, min(WRITES_PER_SCHEMA, writes - report.writes), report, shrink_attempts)
            progress(report)
    return report


@contextmanager
def _own_servers() -> Iterator[list[int]]:
    with mariadb.start() as oracle, faunadb.start() as one, faunadb.start("--shards", "4") as four:
        yield [oracle.port, one.port, four.port]


def main(argv: Sequence[str] | None = None) -> int:
    parser = argparse.ArgumentParser(description="Compare random writes on MariaDB, one shard and four shards.")
    parser.add_argument("--seed", type=int, default=1, help=f"the first seed; each serves for {WRITES_PER_SCHEMA} writes")
    parser.add_argument("--writes", type=int, default=5000, help="how many writes to compare")
    parser.add_argument("--differences", type=int, default=5, help="stop after this many differences")
    parser.add_argument("--shrink", type=int, default=300, metavar="N", help="replay a failing script at most N times")
    parser.add_argument("--ports", type=int, nargs=3, metavar=("MARIADB", "ONE", "FOUR"), help="use running test servers")
    parser.add_argument("--json", action="store_true", help="print the report as JSON")
    options = parser.parse_args(argv)
    started = shown = time.monotonic()
    told = 0

    def progress(report: Report) -> None:
        nonlocal shown, told
        for difference in report.differences[told:]:  # at once, in case the run is interrupted
            print(difference, end="\n\n", file=sys.stderr if options.json else sys.stdout, flush=True)
        told = len(report.differences)
        if time.monotonic() - shown > 10:
            shown = time.monotonic()
            rate = report.writes / (shown - started)
            print(
                f"{report.writes} of {options.writes} writes, {rate:.0f}/s, {len(report.differences)} differences",
                file=sys.stderr,
            )

    with ExitStack() as stack:
        ports = options.ports or stack.enter_context(_own_servers())
        limits: dict[str, Any] = {"differences_max": options.differences, "shrink_attempts": options.shrink}
        report = run(ports, options.seed, options.writes, progress=progress, **limits)
    seconds = round(time.monotonic() - started, 1)
    if options.json:
        print(json.dumps({"seed": options.seed, "seconds": seconds, **asdict(report)}, indent=1))
    else:
        print(
            f"{report.writes} writes on {report.schemas} schemas in {seconds} s ({report.changing} changed rows, "
            f"{report.refused} were refused): {len(report.differences)} differences"
        )
    return 1 if report.differences else 0


if __name__ == "__main__":
    sys.exit(main())
