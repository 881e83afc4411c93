"""Non-interference test: what an account may not see has no effect on its answers, and its writes have none on that.

    python -m tests.generators.noninterference --seed 1 --statements 100000 [--shards 4 | --query-node | --port PORT] [--api]

A seed decides the account's statements and two worlds that differ only in what is hidden from it.  The statements run in one world
after the other, on the same server and under the same names.  Rows, column names, affected rows, errors and warnings must be equal,
no answer may have a hidden text, and root must find the hidden part unchanged.  A failure is shrunk to a short script.
With --api, the account sends its statements through the HTTP API, and the whole response is compared.

Left out, as documented exceptions: unique and foreign keys (hidden rows have the same keys in both worlds wherever the account
writes), TRUNCATE and DROP of a shared table, AUTO_INCREMENT, relevance scores, optimizer statistics, status counters, times, and
whether a role exists that GRANT or REVOKE names.  On a query node, the row numbers in warnings are left out too.
"""

from __future__ import annotations

import argparse
import json
import re
import sys
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pymysql

from tests.api.client import Client
from tests.generators import noninterference_statements as statements
from tests.generators.noninterference_statements import MARKER, OTHER, ROLES, USER, Step
from tests.generators.shrinking import shrink
from tests.harness import Server, faunadb, mariadb
from tests.harness.server import PASSWORD
from tests.router.cluster import cluster

STATEMENTS_PER_SEED = 1000
_TIME = re.compile(r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d\.\d{6}")
_ROW_NUMBER = re.compile(r" at row \d+")
_CHANGED = "the hidden part has changed"
_RELEASE = ("XA END 'ni'", "XA ROLLBACK 'ni'", "COMMIT", "UNLOCK TABLES")


@dataclass
class Report:
    statements: int = 0
    answered: int = 0  # without an error
    failures: list[str] = field(default_factory=list)


def _comparable(names: list[str], rows: Sequence[tuple[Any, ...]]) -> list[str]:
    """Sort the rows, and leave out the positions and transaction names of change streams and histories."""
    if names == ["position", "event"]:
        events = [json.loads(event) for _, event in rows if event is not None]
        rows = [(event["op"], event.get("before"), event.get("after")) for event in events]
    elif names[:4] == ["op", "row_start", "row_end", "transaction"]:
        rows = [(row[0], *row[4:]) for row in rows]
    return sorted(map(repr, rows))


class ApiSession:
    """A session of the account at the HTTP API."""

    def __init__(self, http_port: int) -> None:
        self._client = Client(http_port).logged_in(USER, PASSWORD)
        self._session = self._client.session(database="ni")

    def _page(self, sql: str) -> dict[str, Any]:
        page = self._client.query(sql, session=self._session, rows=10_000, inline_errors=True)
        assert page["cursor"] is None
        return page

    def answer(self, sql: str) -> str:
        page = self._page(sql)
        if page["error"] is not None:
            return _TIME.sub("<time>", f"ERROR {(page['error']['errno'], page['error']['message'])}")
        parts = [str((page["in_transaction"], page["database"]))]
        for result in page["results"]:
            names = [column["name"] for column in result["columns"] or ()]
            texts = [
                tuple(
                    bytes.fromhex(cell) if cell and column["binary"] else cell
                    for cell, column in zip(row, result["columns"], strict=True)
                )
                for row in result["rows"]
            ]
            parts.append(str(result | {"rows": _comparable(names, texts)}))
        if page["results"][-1]["warnings"]:
            parts.append(str(sorted(self._page("SHOW WARNINGS")["results"][0]["rows"])))
        return _TIME.sub("<time>", " ".join(parts))

    def close(self) -> None:
        self._client.ok("DELETE", f"/api/sessions/{self._session}")


def answer(link: pymysql.Connection[Any] | ApiSession, sql: str) -> str:
    if isinstance(link, ApiSession):
        return link.answer(sql)
    cursor, parts = link.cursor(), []
    try:
        cursor.execute(sql)
        while True:
            names = [column[0] for column in cursor.description or ()]
            parts.append(f"{names} {_comparable(names, cursor.fetchall())}" if names else f"OK {cursor.rowcount}")
            warnings = cursor.warning_count
            if not cursor.nextset():
                break
        if warnings:
            parts.append(f"{warnings} warnings {sorted(link.show_warnings())}")
    except pymysql.MySQLError as problem:
        parts.append(f"ERROR {problem.args}")
    return _TIME.sub("<time>", " ".join(parts))


class Subject:
    """A server or a query node, on which the worlds are made."""

    def __init__(self, port: int, *, is_query_node: bool, http_port: int | None = None) -> None:
        self._http_port = http_port
        self._port = port
        self._is_query_node = is_query_node
        self._root = self._connect("root")
        self._as_root("CREATE OR REPLACE DATABASE ni")
        for user in (USER, OTHER):
            self._as_root(f"CREATE OR REPLACE USER {user} IDENTIFIED VIA mysql_native_password USING PASSWORD('{PASSWORD}')")
        self._encrypts = answer(self._root, "CREATE TABLE ni.probe (s TEXT ENCRYPTED)").startswith("OK")

    def _connect(self, user: str, database: str | None = None) -> pymysql.Connection[Any]:
        options: dict[str, Any] = {
            "ssl_disabled": True,
            "autocommit": True,
            "conv": {},
            "read_timeout": 300,
            "local_infile": True,
        }
        return pymysql.connect(host="127.0.0.1", port=self._port, user=user, password=PASSWORD, database=database, **options)

    def _as_root(self, sql: str) -> None:
        self._root.cursor().execute(sql)

    def close(self) -> None:
        for name in statements.DATABASES:
            self._as_root(f"DROP DATABASE IF EXISTS {name}")
        self._as_root(f"DROP USER {USER}, {OTHER}")
        self._as_root(f"DROP ROLE IF EXISTS {', '.join(ROLES)}")
        self._root.close()

    def _hidden_part(self) -> list[str]:
        return [answer(self._root, sql) for sql in statements.HIDDEN_PART]

    def answers(self, seed: int, world: int, steps: Sequence[Step]) -> list[str]:
        """Return an answer for each step, and a last one.  Those of root's steps tell whether the hidden part was left alone."""
        for sql in statements.setup(seed, world, encrypts=self._encrypts):
            self._as_root(sql)
        hidden, found = self._hidden_part(), []
        with closing(self._connect(USER, "ni") if self._http_port is None else ApiSession(self._http_port)) as link:
            for sql in statements.OPENING:
                answer(link, sql)
            for step in (*steps, Step(None)):
                if step.sql is not None:
                    text = answer(link, step.sql)
                    found.append(_ROW_NUMBER.sub("", text) if self._is_query_node else text)
                    continue
                for sql in _RELEASE:  # shrinking may have removed the end of a transaction, whose locks root would wait for
                    answer(link, sql)
                found.append("" if self._hidden_part() == hidden else _CHANGED)
                self._as_root(statements.hidden_write(seed, world, step.number))
                hidden = self._hidden_part()
        return found


def first_failure(subject: Subject, seed: int, steps: Sequence[Step], report: Report) -> tuple[int, str] | None:
    """Run the steps in both worlds; return after how many something is revealed or changed, and the two answers."""
    one, other = [subject.answers(seed, world, steps) for world in (0, 1)]
    report.statements += sum(step.sql is not None for step in steps)
    report.answered += sum(bool(each) and "ERROR (" not in each for each in one)
    for count, pair in enumerate(zip(one, other, strict=True), 1):
        if pair[0] != pair[1] or any(word in pair[0] for word in (MARKER, _CHANGED, "Internal error", "ERROR (20")):
            return count, "\n".join(f"-- world {world}: {text[:1000]}" for world, text in enumerate(pair))
    return None


def run(
    port: int, seed: int, count: int, *, failures_max: int = 1, shrink_attempts: int = 30, is_query_node: bool = False,
    http_port: int | None = None,
) -> Report:  # fmt: skip
    """Run `count` statements in both worlds, and print the progress and each failure. With `http_port`, use the API."""
    report = Report()
    with closing(Subject(port, is_query_node=is_query_node, http_port=http_port)) as subject:
        while report.statements < count and len(report.failures) < failures_max:
            steps = statements.steps_of(seed, min(STATEMENTS_PER_SEED, count))
            found = first_failure(subject, seed, steps, report)
            if found is not None and not _is_race(subject, seed, steps, found[1]):
                report.failures.append(_shrunk(subject, seed, steps[: found[0]], found[1], shrink_attempts))
                print(report.failures[-1])
            print(f"seed {seed}: {report.statements} statements so far, {len(report.failures)} failures", flush=True)
            seed += 1
    return report


def _is_race(subject: Subject, seed: int, steps: list[Step], answers: str) -> bool:
    """Tell whether two errors differ by chance: shards run in parallel, so that any of several visible rows may fail first."""
    if answers.count("ERROR (") != 2 or MARKER in answers:
        return False
    return any(first_failure(subject, seed, steps, Report()) is None for _ in range(3))


def _shrunk(subject: Subject, seed: int, steps: list[Step], answers: str, attempts: int) -> str:
    def fails(some: list[Step]) -> bool:
        nonlocal answers
        found = first_failure(subject, seed, some, Report())
        answers = answers if found is None else found[1]
        return found is not None

    short = steps[-1:] if fails(steps[-1:]) else shrink(steps, fails, attempts_max=attempts)
    script = [f"{step.sql};" if step.sql is not None else f"-- hidden write {step.number}" for step in short]
    return "\n".join([f"-- seed {seed}", *script, answers])


@contextmanager
def own_server(shards: int) -> Iterator[Server]:
    """Start a server that has a master key."""
    with tempfile.NamedTemporaryFile("w") as key:
        Path(key.name).write_text("ab" * 32)
        with faunadb.start("--shards", str(shards), "--master-key-file", key.name, "--api-requests-per-s", "0") as server:
            yield server


def main(argv: Sequence[str] | None = None) -> int:
    parser = argparse.ArgumentParser(description="Check that hidden data has no effect on an account's answers.")
    parser.add_argument("--seed", type=int, default=1, help=f"the first seed; each serves for {STATEMENTS_PER_SEED} statements")
    parser.add_argument("--statements", type=int, default=5000, help="how many statements to run in both worlds")
    parser.add_argument("--failures", type=int, default=5, help="stop after this many failures")
    parser.add_argument("--shrink", type=int, default=30, metavar="N", help="replay a failing script at most N times")
    where = parser.add_mutually_exclusive_group()
    where.add_argument("--shards", type=int, default=1, help="start a server with this many shards")
    where.add_argument("--query-node", action="store_true", help="start a query node and a MariaDB")
    where.add_argument("--port", type=int, help="use a running test server or query node")
    parser.add_argument("--api", action="store_true", help="send the account's statements through the HTTP API")
    options = parser.parse_args(argv)
    if options.api and (options.port or options.query_node):
        parser.error("--api starts its own server")
    with ExitStack() as stack:
        if options.query_node:
            options.port = stack.enter_context(cluster(stack.enter_context(mariadb.start()))).node.port
        server = None if options.port else stack.enter_context(own_server(options.shards))
        report = run(
            options.port or server.port,
            options.seed,
            options.statements,
            failures_max=options.failures,
            shrink_attempts=options.shrink,
            is_query_node=options.query_node,
            http_port=faunadb.http_port(server) if options.api else None,
        )
    print(f"{report.statements} statements in both worlds, {report.answered} without an error: {len(report.failures)} failures")
    return 1 if report.failures else 0


if __name__ == "__main__":
    sys.exit(main())
