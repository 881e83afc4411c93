"""Lock holders and waiters in information_schema, SHOW ENGINE INNODB STATUS and SHOW PROCESSLIST."""

from __future__ import annotations

import threading
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

import fauna
from fauna import database
from fauna.settings import Settings

WAITS = "SELECT trx_mysql_thread_id FROM information_schema.INNODB_TRX WHERE trx_state = 'LOCK WAIT'"
BY_WHOM = """
    SELECT r.trx_mysql_thread_id AS waiting, b.trx_mysql_thread_id AS blocking, r.trx_query AS query, l.lock_table, l.lock_data
    FROM information_schema.INNODB_LOCK_WAITS w
    JOIN information_schema.INNODB_TRX b ON b.trx_id = w.blocking_trx_id
    JOIN information_schema.INNODB_TRX r ON r.trx_id = w.requesting_trx_id
    JOIN information_schema.INNODB_LOCKS l ON l.lock_id = w.requested_lock_id"""


@pytest.fixture(params=[1, 4])
def directory(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Path]:
    with database.connect(path=tmp_path, settings=Settings(data=tmp_path, shards=request.param)) as db:
        db.query("CREATE DATABASE shop")
        db.query("CREATE TABLE shop.stock (id INT PRIMARY KEY, n INT)")
        db.query("INSERT INTO shop.stock VALUES (1, 10), (2, 20), (3, 30)")
        yield tmp_path


def test_who_waits_for_whom(directory: Path) -> None:
    holder, waiter, looker = (database.connect(path=directory, database="shop") for _ in range(3))
    with holder, waiter, looker:
        assert not looker.query("SELECT * FROM information_schema.INNODB_TRX")
        ours, theirs = (db.query("SELECT CONNECTION_ID() AS id")[0].id for db in (holder, waiter))
        with holder.transaction() as tx:
            tx.query("UPDATE stock SET n = 11 WHERE id = 1")
            asked = threading.Thread(target=waiter.query, args=("UPDATE stock SET n = n + 1 WHERE id = 1",))
            asked.start()
            _until(lambda: looker.query(WAITS))
            (found,) = looker.query(BY_WHOM)
            assert tuple(found) == (theirs, ours, "UPDATE stock SET n = n + 1 WHERE id = 1", "`shop`.`stock`", "1")
            rows = {row.trx_mysql_thread_id: row for row in looker.query("SELECT * FROM information_schema.INNODB_TRX")}
            assert (rows[ours].trx_state, rows[ours].trx_rows_locked, rows[ours].trx_rows_modified) == ("RUNNING", 1, 1)
            assert rows[ours].trx_wait_started is None and rows[theirs].trx_wait_started >= rows[ours].trx_started
            states = {row.Id: row.State for row in looker.query("SHOW PROCESSLIST")}
            assert states[theirs] == f"Waiting for lock of {ours}" and states[ours] == f"Has a lock that {theirs} waits for"
            status = looker.query("SHOW ENGINE INNODB STATUS")[0].Status
            assert f"MySQL thread id {theirs}," in status and "UPDATE stock SET n = n + 1 WHERE id = 1" in status
            assert f"MySQL thread id {ours}\n" in status
        asked.join(10)
        assert not looker.query("SELECT * FROM information_schema.INNODB_TRX")
        assert looker.query("SELECT n FROM stock WHERE id = 1")[0].n == 12


def test_workers_take_other_rows(directory: Path) -> None:
    one, two = (database.connect(path=directory, database="shop") for _ in range(2))
    take = "SELECT id FROM stock WHERE n >= %s ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED"
    with one, two, one.transaction() as first, two.transaction() as second:
        assert [row.id for row in first.query(take, (10,))] == [1]
        assert [row.id for row in second.query(take, (10,))] == [2]
        started = time.monotonic()
        with pytest.raises(fauna.OperationalError, match="1205"):
            second.query("SELECT id FROM stock WHERE id = 1 FOR UPDATE NOWAIT")
        assert time.monotonic() - started < 5  # innodb_lock_wait_timeout is 50


def test_what_a_serializable_worker_reads_stays_so(directory: Path) -> None:
    worker, other = (database.connect(path=directory, database="shop") for _ in range(2))
    with worker, other:
        other.query("CREATE TABLE prices (id INT PRIMARY KEY, cents INT)")
        other.query("SET innodb_lock_wait_timeout = 0")
        worker.query("SET TRANSACTION ISOLATION LEVEL SERIALIZABLE")
        worker.query("BEGIN")
        worker.query("SELECT id FROM stock ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED")
        worker.query("UPDATE stock SET n = 0 WHERE id = 1")
        other.query("INSERT INTO prices VALUES (1, 5)")
        assert worker.query("SELECT COUNT(*) AS n FROM prices")[0].n == 1
        with pytest.raises(fauna.OperationalError, match="1205"):
            other.query("INSERT INTO prices VALUES (2, 5)")
        worker.query("COMMIT")
        assert other.query("SELECT n FROM stock WHERE id = 1")[0].n == 0


def _until(happened: object) -> None:
    deadline = time.monotonic() + 20
    while not happened():  # type: ignore[operator]
        assert time.monotonic() < deadline
        time.sleep(0.01)
