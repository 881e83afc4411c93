"""Valid statements by the hundred: FaunaDB answers as MariaDB does, as text and prepared, with one shard and with four."""

from __future__ import annotations

import contextlib
import random
import re
import time
from collections.abc import Iterator
from typing import Any, Final

import pymysql
import pytest

from tests.extent import extent
from tests.harness import Server, faunadb
from tests.server.fuzz_statements import FORBIDDEN
from tests.server.valid_statements import SETUP, Valid

SEED: Final = 8
STATEMENTS: Final = extent(100, 250)
CHANGES: Final = extent(40, 100)
ROWS_MAX: Final = 40  # then the table that is changed is emptied
DATABASE: Final = "valid"
SHOWN: Final = "SELECT n, i, t, d, h, e FROM c"
# Plans of MariaDB's differ from row to row in what they make of NULL and of the order of equals; random seeds meet that now and then.
DIFFERENT_MAX: Final = 0.01

Answer = list[Any] | tuple[int, str]


class Client:
    """A connection whose answers can be compared."""

    def __init__(self, server: Server) -> None:
        self.connection = server.connect(conv={})
        self.run(f"USE {DATABASE}")
        self.run("SET sql_mode = CONCAT(@@sql_mode, ',NO_UNSIGNED_SUBTRACTION'), max_statement_time = 20")

    def run(self, sql: str, *, prepared: bool = False) -> Answer:
        """Return a statement's rows in any order, or its error number and message."""
        with self.connection.cursor() as cursor:
            try:
                if prepared:
                    text = sql.replace("\\", "\\\\").replace("'", "''")
                    cursor.execute(f"PREPARE valid FROM '{text}'")
                    sql = "EXECUTE valid"
                cursor.execute(sql)
                return sorted([tuple(map(_comparable, row)) for row in cursor.fetchall()], key=repr)
            except pymysql.MySQLError as problem:
                return problem.args[0], str(problem.args[1])


def _comparable(value: Any) -> Any:
    """A DOUBLE by its first digits, a time without zeros behind the second."""
    if not isinstance(value, str):
        return value
    value = re.sub(r"(:\d\d)\.0+$", r"\1", value)
    return f"{float(value):.10g}" if re.fullmatch(r"-?\d+(\.\d+(e[-+]?\d+)?|e[-+]?\d+)", value) else value


def _folded(row: Any) -> str:
    return repr(row).casefold()


class Pair:
    """Both servers, and what they answered differently."""

    def __init__(self, mariadb: Server, own: Server, shards: int) -> None:
        self.clients = Client(mariadb), Client(own)
        self.shards = shards
        self.sent = 0
        self.broken: list[str] = []
        self.different: list[str] = []
        for sql in SETUP:
            assert self.ask(sql), self.different or self.broken

    def ask(self, sql: str, *, prepared: bool = False) -> bool:
        self.sent += 1
        right, given = [client.run(sql, prepared=prepared) for client in self.clients]
        if isinstance(given, tuple) and (given[0] == 1105 or any(word in given[1] for word in FORBIDDEN)):
            self.broken.append(f"{sql}\n    {given}")
        elif not self._is_same(given, right):
            self.different.append(f"{sql}\n    MariaDB {str(right)[:300]}\n    FaunaDB {str(given)[:300]}")
        else:
            return True
        return False

    def _is_same(self, given: Answer, right: Answer) -> bool:
        """Compare two results.  Any of a statement's errors may be reported, and with several shards any of several equal
        strings.
        """
        if isinstance(given, tuple) or isinstance(right, tuple):
            return type(given) is type(right)
        return given == right or self.shards > 1 and sorted(map(_folded, given)) == sorted(map(_folded, right))

    def change(self, sql: str) -> None:
        """A change of `c`, and what is in it then."""
        if not self.ask(sql) or not self.ask(SHOWN) or len(self.clients[0].run(SHOWN)) > ROWS_MAX:
            self.ask("TRUNCATE c")


@pytest.fixture(params=[1, 4])
def pair(request: pytest.FixtureRequest, mariadb_server: Server) -> Iterator[Pair]:
    with faunadb.start("--shards", str(request.param)) as own, contextlib.ExitStack() as stack:
        for server in (mariadb_server, own):
            stack.enter_context(server.database(DATABASE))
        yield Pair(mariadb_server, own, request.param)


def test_answers(pair: Pair) -> None:
    valid = Valid(random.Random(SEED))
    for number in range(STATEMENTS):
        pair.ask(valid.statement(), prepared=number % 2 == 1)
    for _ in range(CHANGES):
        pair.change(valid.change())
    wrong = pair.broken + pair.different
    assert not wrong, "\n".join(wrong[:10])


@pytest.mark.long
def test_answers_to_many(pair: Pair) -> None:
    seed = random.randrange(1 << 30)
    print(f"seed {seed}")
    valid = Valid(random.Random(seed))
    end = time.monotonic() + 240
    while time.monotonic() < end:
        for prepared in (False, True):
            pair.ask(valid.statement(), prepared=prepared)
        pair.change(valid.change())
    print("\n".join(pair.different))
    assert not pair.broken, "\n".join(pair.broken[:10])
    assert len(pair.different) <= DIFFERENT_MAX * pair.sent, f"{len(pair.different)} of {pair.sent}"
