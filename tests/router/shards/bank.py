"""A bank whose clients run while a test injects faults or moves rows.

Each transfer changes two balances and inserts a row with a unique serial number, all of which may be on different shards.
"""

from __future__ import annotations

import itertools
import threading
import time
from collections import Counter
from contextlib import closing, suppress
from random import Random

import pymysql

from tests.router.shards.support import run

ACCOUNTS, OPENING = 40, 100
_RETRIED = {1205, 1213, 1290, 1412, 1429}
_LOST = {0, 1053, 1180, 2003, 2006, 2013}


def create(connection) -> None:
    run(
        connection,
        "CREATE TABLE kinds (name VARCHAR(9) PRIMARY KEY) BROADCAST",
        "INSERT INTO kinds VALUES ('wire')",
        "CREATE TABLE accounts (id INT PRIMARY KEY, balance INT NOT NULL)",
        f"INSERT INTO accounts VALUES {', '.join([f'({n}, {OPENING})' for n in range(ACCOUNTS)])}",
        "CREATE TABLE transfers (id INT AUTO_INCREMENT PRIMARY KEY, serial INT NOT NULL UNIQUE, source INT NOT NULL, target INT NOT NULL, "
        "amount INT NOT NULL, kind VARCHAR(9) DEFAULT 'wire', FOREIGN KEY (kind) REFERENCES kinds (name))",
        "CREATE TABLE notes (serial INT)",
        "CREATE TABLE tickets (owner VARCHAR(20) PRIMARY KEY, number INT UNIQUE)",
    )


class Bank:
    """The clients. `connect` returns a connection to any query node; `faults` says whether connections may be lost."""

    def __init__(self, connect, *, writers: int = 3, faults: bool = False) -> None:
        self.acknowledged: set[int] = set()
        self.doubtful: set[int] = set()
        self.problems: list[str] = []
        self.errors: Counter[int] = Counter()
        self.sums = 0
        self.longest_s = 0.0
        self._connect, self._faults = connect, faults
        self._serials = itertools.count(1)
        self._stopping = threading.Event()
        works = [*[self._transfer] * writers, self._sum, self._ticket]
        self._threads = [threading.Thread(target=self._client, args=(work, Random(n))) for n, work in enumerate(works)]

    def __enter__(self) -> Bank:
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *problem) -> None:
        self._stopping.set()
        for thread in self._threads:
            thread.join()

    def _client(self, work, random) -> None:
        while not self._stopping.is_set():
            try:
                with closing(self._connect()) as connection:
                    while not self._stopping.is_set():
                        self._attempt(work, connection, random)
            except pymysql.MySQLError as problem:
                errno = problem.args[0] if isinstance(problem.args[0], int) else 0
                self.errors[errno] += 1
                if not (self._faults and errno in _LOST):
                    self.problems.append(repr(problem))
                self._stopping.wait(0.2)

    def _attempt(self, work, connection, random) -> None:
        began_s = time.monotonic()
        try:
            work(connection, random)
        except pymysql.MySQLError as problem:
            if problem.args[0] not in _RETRIED:
                raise
            self.errors[problem.args[0]] += 1
            run(connection, "ROLLBACK")
        finally:
            self.longest_s = max(self.longest_s, time.monotonic() - began_s)

    def _transfer(self, connection, random) -> None:
        serial, (source, target), amount = next(self._serials), random.sample(range(ACCOUNTS), 2), random.randint(1, 9)
        run(connection, "BEGIN")
        for account, change in ((source, -amount), (target, amount)):
            found = run(connection, f"SELECT balance FROM accounts WHERE id = {account} FOR UPDATE")
            if len(found) != 1:
                self.problems.append(f"account {account} has the rows {found}")
            run(connection, f"UPDATE accounts SET balance = {found[0][0] + change} WHERE id = {account}")
        run(connection, f"INSERT INTO transfers (serial, source, target, amount) VALUES ({serial}, {source}, {target}, {amount})")
        run(connection, f"INSERT INTO notes VALUES ({serial})")
        try:
            run(connection, "COMMIT")
        except pymysql.MySQLError as problem:
            if problem.args[0] not in _RETRIED:
                self.doubtful.add(serial)
            raise
        self.acknowledged.add(serial)

    def _sum(self, connection, random) -> None:
        level = random.choice(["", "REPEATABLE READ", "READ COMMITTED"])
        run(connection, *[f"SET TRANSACTION ISOLATION LEVEL {level}", "BEGIN"] if level else ["DO 0"])
        found = run(connection, "SELECT SUM(balance), COUNT(*) FROM accounts")
        run(connection, "COMMIT")
        self.sums += 1
        if found != [(ACCOUNTS * OPENING, ACCOUNTS)]:
            self.problems.append(f"the sum is {found} at '{level}'")
        account = random.randrange(ACCOUNTS)
        if run(connection, f"SELECT id FROM accounts WHERE id = {account}") != [(account,)]:
            self.problems.append(f"account {account} was not found")
        self._stopping.wait(0.02)

    def _ticket(self, connection, random) -> None:
        """Change keys, which moves rows between shards, among few unique values."""
        owner, number = f"owner {random.randrange(30)}", random.randrange(8)
        with suppress(pymysql.IntegrityError):
            run(connection, random.choice([
                f"INSERT INTO tickets VALUES ('{owner}', {number})", f"DELETE FROM tickets WHERE number = {number}",
                f"UPDATE tickets SET owner = '{owner}' WHERE number = {number}",
            ]))  # fmt: skip
        self._stopping.wait(0.02)

    def audit(self, connection) -> None:
        """Check the final state against what the clients were told."""
        assert self.problems == [], self.problems[:5]
        transfers = run(connection, "SELECT serial, source, target, amount FROM transfers")
        serials = sorted([serial for serial, *_ in transfers])
        assert len(set(serials)) == len(serials) and self.acknowledged <= set(serials) <= self.acknowledged | self.doubtful
        assert sorted([serial for (serial,) in run(connection, "SELECT serial FROM notes")]) == serials
        balances = dict.fromkeys(range(ACCOUNTS), OPENING)
        for _, source, target, amount in transfers:
            balances[source] -= amount
            balances[target] += amount
        assert {n: run(connection, f"SELECT balance FROM accounts WHERE id = {n}")[0][0] for n in balances} == balances
        assert run(connection, "SELECT number FROM tickets GROUP BY number HAVING COUNT(*) > 1") == []
        for table, key in (("transfers", "id"), ("tickets", "owner")):  # a row on the wrong shard is not found by its key
            for (value,) in run(connection, f"SELECT {key} FROM {table}")[-300:]:
                assert run(connection, f"SELECT {key} FROM {table} WHERE {key} = {value!r}") == [(value,)]
