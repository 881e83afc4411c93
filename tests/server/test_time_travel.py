"""AS OF returns the state recorded at that moment, for random times and queries with concurrent writes and DDL."""

from __future__ import annotations

import random
import threading
from bisect import bisect_right
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import Any

import pymysql
import pytest

from tests.extent import extent
from tests.harness import Server, faunadb
from tests.router.shards.support import run

WRITERS = 4
READERS = 2
DEFINITIONS = (
    "ALTER TABLE {0} ADD COLUMN c INT DEFAULT 7",
    "ALTER TABLE {0} DROP COLUMN c",
    "ALTER TABLE {0} MODIFY a BIGINT",
    "ALTER TABLE {0} ADD UNIQUE KEY (b)",
    "ALTER TABLE {0} DROP KEY b",
    "TRUNCATE TABLE {0}",
)
Row = tuple[Any, ...]


@dataclass(frozen=True)
class Moment:
    """The rows that the table had from `since` to `until`."""

    since: datetime
    until: datetime
    rows: tuple[Row, ...]

    def any_time(self, dice: random.Random) -> datetime:
        return self.since + timedelta(microseconds=dice.randint(0, round((self.until - self.since) / timedelta(microseconds=1))))


@dataclass
class Book:
    """The states that a table's only writer has seen, in time order."""

    table: str
    moments: list[Moment] = field(default_factory=list)

    def at(self, time: datetime) -> Moment | None:
        """The moment that includes a time; None: something was being written just then."""
        place = bisect_right([each.since for each in self.moments], time)
        found = self.moments[place - 1] if place else None
        return found if found is not None and time <= found.until else None


def write(server: Server, book: Book, steps: int, seed: int) -> None:
    dice = random.Random(seed)
    table = book.table
    with server.connect(database="d", autocommit=True) as connection, connection.cursor() as cursor:

        def ask(sql: str) -> list[Row]:
            cursor.execute(sql)
            return list(cursor.fetchall())

        def attempt(sql: str) -> None:
            try:
                ask(sql)
            except Exception as problem:
                assert problem.args[0] in (1062, 1060, 1061, 1091), problem  # the state is read again in any case

        ask(f"CREATE TABLE {table} (id INT PRIMARY KEY, a INT, b VARCHAR(20))")
        for step in range(steps):
            key = dice.randint(1, 20)
            if step % 12 == 11:
                attempt(dice.choice(DEFINITIONS).format(table))
            else:
                attempt(dice.choice([
                    f"INSERT INTO {table} (id, a, b) VALUES ({key}, {step}, 'b{step}') ON DUPLICATE KEY UPDATE a = {step}",
                    f"INSERT INTO {table} (id, a, b) VALUES ({key + 20}, {step}, 'é{step}')",
                    f"REPLACE INTO {table} (id, a, b) VALUES ({key}, {step}, 'r{step}'), ({key + 1}, {step}, NULL)",
                    f"UPDATE {table} SET a = a + 1 WHERE id < {key}",
                    f"DELETE FROM {table} WHERE id = {key}",
                ]))  # fmt: skip
            [(since,)] = ask("SELECT NOW(6)")
            rows = ask(f"SELECT * FROM {table} ORDER BY id")
            [(until,)] = ask("SELECT NOW(6)")
            book.moments.append(Moment(since, until, tuple(rows)))


def check(server: Server, books: list[Book], pairs: int, seed: int, asked: list[int]) -> None:
    """Compare so many random (time, query) pairs; raises where an answer is another."""
    dice = random.Random(seed)
    with server.connect(database="d", autocommit=True) as connection, connection.cursor() as cursor:

        def ask(sql: str) -> list[Row]:
            cursor.execute(sql)
            return list(cursor.fetchall())

        while asked[0] < pairs:
            book, other = dice.sample(books, 2)
            if not book.moments:
                continue
            moment = dice.choice(book.moments)
            time = moment.any_time(dice)
            clause = f"FOR SYSTEM_TIME AS OF TIMESTAMP '{time:%Y-%m-%d %H:%M:%S.%f}'"
            past, rows = f"{book.table} {clause}", moment.rows
            beside = other.at(time)
            kind = dice.randrange(6)
            if kind == 0:
                sql, expected = f"SELECT * FROM {past} ORDER BY id", list(rows)
            elif kind == 1:
                key = dice.randint(1, 40)
                sql, expected = f"SELECT * FROM {past} WHERE id = {key}", [row for row in rows if row[0] == key]
            elif kind == 2:
                sql, expected = f"SELECT COUNT(*), COUNT(b), MAX(id) FROM {past}", [
                    (len(rows), sum(row[2] is not None for row in rows), max((row[0] for row in rows), default=None))
                ]  # fmt: skip
            elif kind == 3:
                word = dice.choice([row[2] for row in rows] or ["x"]) or "x"
                sql, expected = (
                    f"SELECT id FROM {past} WHERE b = '{word}' ORDER BY id",
                    [(row[0],) for row in rows if row[2] == word],
                )
            elif kind == 4 and beside is not None:
                sql = f"SELECT x.id, y.a FROM {book.table} {clause} x JOIN {other.table} {clause} y ON y.id = x.id ORDER BY x.id"
                values = {row[0]: row[1] for row in beside.rows}
                expected = [(row[0], values[row[0]]) for row in rows if row[0] in values]
            else:
                variable = f"system_versioning_asof = '{time:%Y-%m-%d %H:%M:%S.%f}'"
                sql, expected = f"SET STATEMENT {variable} FOR SELECT * FROM {book.table} ORDER BY id DESC", list(rows[::-1])
            found = ask(sql)
            assert found == expected, f"{sql}\nfound    {found}\nexpected {expected}\nfrom {moment.since} to {moment.until}"
            asked[0] += 1


def check_states(shards: int, steps: int, pairs: int) -> None:
    books = [Book(f"w{number}") for number in range(WRITERS)]
    problems: list[BaseException] = []

    def guarded(work: Any, *args: Any) -> threading.Thread:
        def body() -> None:
            try:
                work(*args)
            except BaseException as problem:
                problems.append(problem)

        thread = threading.Thread(target=body)
        thread.start()
        return thread

    with faunadb.start("--shards", str(shards)) as server:
        server.query("CREATE DATABASE d")
        writers = [guarded(write, server, book, steps, seed) for seed, book in enumerate(books)]
        counts = [[0] for _ in range(READERS)]
        readers = [guarded(check, server, books, pairs // 2, 100 + i, counts[i]) for i in range(READERS)]
        for thread in writers + readers:
            thread.join()
        if problems:
            raise problems[0]
        assert sum(len(book.moments) for book in books) == WRITERS * steps
        server.kill()  # what was is on disk
        server.restart()
        check(server, books, pairs // 4, 7, [0])


@pytest.mark.parametrize("shards", [pytest.param(1, marks=pytest.mark.long), 4])
def test_as_of_is_what_was(shards: int) -> None:
    check_states(shards, steps=40, pairs=200)


@pytest.mark.long
@pytest.mark.parametrize("shards", [1, 4])
def test_as_of_is_what_was_long(shards: int) -> None:
    check_states(shards, steps=600, pairs=8_000)


EARLIER = (
    "SELECT SUM(a.id) FROM big a JOIN big b ON b.id < {n} % 9",  # ends near the budget of the event loop
    "SELECT MD5(id), id + 9223372036854775804 FROM big LIMIT 9",  # fails between rows
    "SELECT MD5(id) FROM big WHERE id % 499 = 1",
    "SELECT MD5(id), (SELECT id FROM big b WHERE b.id < a.id - 2) FROM big a LIMIT 9",
    "SET STATEMENT max_statement_time = 0.0005 FOR SELECT n FROM t",  # its deadline passes before the next statement
)


@pytest.mark.parametrize("reads_history", [False, True])
def test_no_snapshot_outlives_a_commit(reads_history):
    """A read sees the latest commit, however the previous statement on its read connection has ended."""
    with faunadb.start() as server, server.connect() as other, server.connect() as client:
        run(client, "CREATE DATABASE d", "USE d", "CREATE TABLE t (id INT PRIMARY KEY, n INT)", "INSERT INTO t VALUES (1, 0)")
        run(other, "USE d", "CREATE TABLE big (id INT PRIMARY KEY) SELECT seq AS id FROM seq_1_to_1000", "SET @t = NOW(6)")
        for n in range(extent(25, 2000)):
            if reads_history:
                assert run(other, "SELECT n FROM t FOR SYSTEM_TIME AS OF @t WHERE id = 1") == [(0,)]
            with suppress(pymysql.MySQLError):
                run(other, EARLIER[n % len(EARLIER)].format(n=n))
            assert run(client, f"UPDATE t SET n = {n} WHERE id = 1", "SELECT n FROM t LIMIT 1") == [(n,)]
