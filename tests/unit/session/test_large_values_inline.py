"""Large values are never processed on the event loop: the call is repeated in a worker thread."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from fauna.result import Result
from fauna.session.client_info import ClientInfo
from fauna.session.instance.instance import Instance
from fauna.session.session import Session
from fauna.settings import Settings
from fauna.sqltypes import MustMove
from tests.unit.session.running import run_on

pytestmark = pytest.mark.configurations("session")

LARGE = 2_000_000
ROWS = [(1, 10, 1), (2, 20, LARGE), (3, 30, 1)]


@pytest.fixture(params=[1, 4])
def session(tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[Session]:
    node = Instance.open(tmp_path, Settings(data=tmp_path, shards=request.param))
    session = Session(node, ClientInfo(1, "root", "localhost", None, False, False, True, 45, {}))
    for statement in (
        "CREATE DATABASE large",
        "USE large",
        "CREATE TABLE t (id INT PRIMARY KEY, n INT, v LONGTEXT, j JSON)",
        f"INSERT INTO t VALUES (1, 10, 'a', '[1]'), (2, 20, REPEAT('a', {LARGE}), '[1]'), (3, 30, 'a', '[1]')",
    ):
        run_on(session, statement)
    yield session
    session.close()
    node.close()


def on_the_loop(session: Session, text: str) -> list[tuple[object, ...]]:
    result = session.execute(text, inline=True)
    assert isinstance(result, Result)
    if result.durable is not None:
        result.durable.wait()
    return list(result.rows)


def rows(session: Session) -> list[tuple[object, ...]]:
    return list(run_on(session, "SELECT id, n, LENGTH(v) FROM t ORDER BY id").rows)


READS = [
    "SELECT v FROM t WHERE id = 2",
    "SELECT MD5(v) FROM t WHERE id = 2",
    "SELECT LENGTH(HEX(v)) FROM t WHERE id = 2",
    "SELECT id FROM t WHERE v LIKE '%b%'",
    "SELECT COUNT(*) FROM t AS x JOIN t AS y ON x.v = y.v",
    f"SELECT LENGTH(REPEAT('a', {LARGE}))",
]
WRITES = [
    "UPDATE t SET v = CONCAT(v, 'b') WHERE id = 2",
    "UPDATE t SET v = CONCAT(v, 'b')",
    "UPDATE t SET n = n + 1 WHERE id = 2",
    "UPDATE t SET n = 7",
    f"UPDATE t SET v = REPEAT('b', {LARGE}) WHERE id = 1",
    "DELETE FROM t WHERE id = 2",
    "DELETE FROM t WHERE n > 1",
    "DELETE FROM t",
    "REPLACE INTO t VALUES (4, 0, '', '[]'), (2, 0, '', '[]')",
    "INSERT INTO t VALUES (2, 0, '', '[]') ON DUPLICATE KEY UPDATE n = n + 1",
]


@pytest.mark.parametrize("text", READS)
def test_reading_moves(session: Session, text: str) -> None:
    with pytest.raises(MustMove):
        session.execute(text, inline=True)
    assert len(list(run_on(session, text).rows)) <= 5


@pytest.mark.parametrize("text", WRITES)
def test_writing_moves_and_has_done_nothing(session: Session, text: str) -> None:
    with pytest.raises(MustMove):
        session.execute(text, inline=True)
    session.transactions.statement_failed()
    assert rows(session) == ROWS
    run_on(session, text)
    assert rows(session) != ROWS


@pytest.mark.parametrize("text", WRITES)
def test_what_the_transaction_has_written_before_stays(session: Session, text: str) -> None:
    on_the_loop(session, "BEGIN")
    on_the_loop(session, "UPDATE t SET n = 11 WHERE id = 1")
    with pytest.raises(MustMove):
        session.execute(text, inline=True)
    before = [(1, 11, 1), *ROWS[1:]]
    assert rows(session) == before
    session.execute(text, inline=False)
    assert rows(session) != before
    with pytest.raises(MustMove):
        session.execute("COMMIT", inline=True)
    run_on(session, "COMMIT")
    assert rows(session) != before


def test_no_number_is_left_out(session: Session) -> None:
    run_on(session, "CREATE TABLE a (id INT AUTO_INCREMENT PRIMARY KEY, k INT UNIQUE, v LONGTEXT)")
    run_on(session, f"INSERT INTO a (k, v) VALUES (1, REPEAT('a', {LARGE}))")
    for text in ("REPLACE INTO a (k, v) VALUES (1, 'b')", "INSERT INTO a (k, v) VALUES (2, 'c')"):
        try:
            session.execute(text, inline=True).durable.wait()
        except MustMove:
            run_on(session, text)
    assert sorted(run_on(session, "SELECT id, k, v FROM a").rows) == [(2, 1, "b"), (3, 2, "c")]


def test_what_is_small_stays(session: Session) -> None:
    assert on_the_loop(session, "SELECT n, LENGTH(v), j FROM t WHERE id = 2") == [(20, LARGE, "[1]")]
    on_the_loop(session, "UPDATE t SET v = CONCAT(v, 'b'), j = '[2]' WHERE id = 1")
    on_the_loop(session, "DELETE FROM t WHERE id = 3")
    assert rows(session) == [(1, 10, 2), ROWS[1]]


def test_a_commit_of_much_that_was_small_moves(session: Session) -> None:
    run_on(session, "CREATE TABLE s (id INT PRIMARY KEY, v TEXT)")
    on_the_loop(session, "BEGIN")
    for id_ in range(300):
        on_the_loop(session, f"INSERT INTO s VALUES ({id_}, REPEAT('a', 30000))")
    with pytest.raises(MustMove):
        session.execute("COMMIT", inline=True)
    run_on(session, "COMMIT")
    assert list(run_on(session, "SELECT COUNT(*) FROM s").rows) == [(300,)]
