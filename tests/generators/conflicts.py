"""Conflict generator: one REPEATABLE READ transaction, interleaved with another client's commits, on MariaDB and FaunaDB.

With `innodb_snapshot_isolation=ON`, FaunaDB may raise error 1213 only where MariaDB refuses too, and writes must have the same
effect.  With OFF every answer must be equal.  The other client never waits: a statement for which MariaDB would make it wait is
left out, and a scenario ends where only FaunaDB would.

    python -m tests.generators.conflicts --seed 7 --scenarios 1000
"""

from __future__ import annotations

import argparse
import contextlib
import random
import sys
from collections.abc import Iterator, Sequence

import pymysql

from tests.generators.shrinking import shrink
from tests.harness import Server, faunadb, mariadb

Step = tuple[str, str]
"""The client ("a" is the transaction) and its statement."""

DATABASE = "conflicts"
LOCK_WAIT_TIMEOUT, DEADLOCK, RECORD_CHANGED = 1205, 1213, 1020
SCHEMA = (
    "CREATE TABLE post (id INT PRIMARY KEY, n INT NOT NULL)",
    "CREATE TABLE reply (id INT PRIMARY KEY, post INT, n INT NOT NULL, FOREIGN KEY (post) REFERENCES post (id))",
    "CREATE TABLE tag (id VARCHAR(5) PRIMARY KEY, n INT NOT NULL)",
)
RESET = (
    *(f"DELETE FROM {table}" for table in ("reply", "post", "tag")),
    "INSERT INTO post VALUES (1, 0), (2, 0), (3, 0)",
    "INSERT INTO reply VALUES (1, 1, 0)",
    "INSERT INTO tag VALUES ('1', 0), ('2', 0), ('3', 0)",
)
TABLES = " UNION ALL ".join(f"SELECT '{table}', id, n FROM {table}" for table in ("post", "reply", "tag"))


def _write(rng: random.Random) -> str:
    table, key, n = rng.choice(["post", "post", "tag"]), rng.randint(1, 4), rng.randint(1, 99)
    value = f"'{key}'" if table == "tag" else key
    return rng.choice([
        f"UPDATE {table} SET n = n + {n} WHERE id = {value}",
        f"UPDATE {table} SET n = n + {n} WHERE id = {value}",
        f"UPDATE {table} SET n = n + {n} WHERE id >= {value}",
        f"INSERT INTO {table} VALUES ({value}, {n})",
        f"INSERT INTO tag VALUES (CONCAT('n', {n}), LENGTH(REPEAT('x', {n})))",
        f"INSERT INTO {table} VALUES ({value}, {n}) ON DUPLICATE KEY UPDATE n = n + 1",
        f"INSERT INTO reply VALUES ({rng.randint(2, 99)}, {key}, {n})",
        f"DELETE FROM {table} WHERE id = {value}",
    ])  # fmt: skip


def _read(rng: random.Random) -> str:
    table, key = rng.choice(["post", "post", "tag"]), rng.randint(1, 4)
    where = rng.choice(["", f" WHERE id = '{key}'" if table == "tag" else f" WHERE id = {key}"])
    return f"SELECT id, n FROM {table}{where} ORDER BY id{rng.choice(['', '', ' FOR UPDATE', ' LOCK IN SHARE MODE'])}"


def scenario(rng: random.Random) -> list[Step]:
    steps: list[Step] = []
    for _ in range(rng.randint(3, 9)):
        kind = rng.random()
        if kind < 0.05:
            steps.append(("a", f"INSERT INTO reply SELECT id + {rng.randint(1, 99) * 100}, NULL, n FROM post"))
        elif kind < 0.1:
            steps.append(("a", "SELECT 1 + 1"))
        else:
            steps.append(("a", _read(rng)) if kind < 0.35 else ("a" if kind < 0.65 else "b", _write(rng)))
    return steps


def answer(connection: pymysql.Connection, sql: str) -> object:
    with connection.cursor() as cursor:
        try:
            count = cursor.execute(sql)
        except pymysql.MySQLError as problem:
            return f"ERROR {problem.args[0]}"
        return sorted(cursor.fetchall()) if cursor.description else count


@contextlib.contextmanager
def clients(server: Server, *, snapshot_isolation: bool) -> Iterator[dict[str, pymysql.Connection]]:
    settings = f"SET innodb_lock_wait_timeout = 0, innodb_snapshot_isolation = {int(snapshot_isolation)}"
    with server.database(DATABASE), contextlib.ExitStack() as stack:
        found = {name: stack.enter_context(server.connect(database=DATABASE, init_command=settings)) for name in "ab"}
        for sql in SCHEMA:
            found["b"].query(sql)
        yield found


def difference(oracle: dict, tested: dict, steps: Sequence[Step], *, snapshot_isolation: bool) -> str | None:
    """Run a scenario on the clients of both servers, and describe the first answer that is not allowed."""
    for each in (oracle, tested):
        each["a"].rollback()
        for sql in RESET:
            each["b"].query(sql)
        each["a"].begin()
    for client, sql in [*steps, ("a", "COMMIT"), ("b", TABLES)]:
        expected = answer(oracle[client], sql)
        if expected == f"ERROR {LOCK_WAIT_TIMEOUT}":
            continue
        actual = answer(tested[client], sql)
        if actual == f"ERROR {LOCK_WAIT_TIMEOUT}" or expected in (f"ERROR {RECORD_CHANGED}", f"ERROR {DEADLOCK}"):
            return None
        # With ON, MariaDB's snapshot begins with the first write, and FaunaDB's with the first plain read.
        may_differ = snapshot_isolation and sql.endswith("ORDER BY id") and isinstance(actual, list)
        if actual != expected and not may_differ:
            return f"{client}> {sql}\nMariaDB: {expected}\nFaunaDB: {actual}"
    return None


def check(oracle: Server, tested: Server, seed: int, scenarios: int, *, snapshot_isolation: bool) -> str | None:
    """Return the first failing scenario, shrunk."""
    rng, mode = random.Random(seed), {"snapshot_isolation": snapshot_isolation}
    with clients(oracle, **mode) as theirs, clients(tested, **mode) as ours:
        for _ in range(scenarios):
            steps = scenario(rng)
            if difference(theirs, ours, steps, **mode):
                steps = shrink(steps, lambda fewer: difference(theirs, ours, fewer, **mode) is not None)
                script = [f"{client}> {sql}" for client, sql in steps]
                return "\n".join([f"-- seed {seed}, {mode}", *script, "--", difference(theirs, ours, steps, **mode) or ""])
    return None


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--scenarios", type=int, default=300)
    args = parser.parse_args()
    failed = False
    with mariadb.start() as oracle:
        for shards in ("1", "4"):
            with faunadb.start("--shards", shards) as tested:
                for on in (True, False):
                    report = check(oracle, tested, args.seed, args.scenarios, snapshot_isolation=on)
                    failed = failed or report is not None
                    print(f"{shards} shards, innodb_snapshot_isolation={int(on)}: {report or 'no difference'}", flush=True)
    return int(failed)


if __name__ == "__main__":
    sys.exit(main())
