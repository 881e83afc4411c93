"""An embedded database waits in the calling thread, whatever else that thread holds, until Ctrl-C."""

from __future__ import annotations

import asyncio
import gc
import os
import signal
import threading
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from fauna import database

ADD = "UPDATE t SET n = n + 1 WHERE id = 1"


@pytest.fixture
def two(tmp_path: Path) -> Iterator[tuple[database.Database, database.Database]]:
    with database.connect(path=tmp_path, database="d") as one, database.connect(path=tmp_path, database="d") as other:
        one.execute("CREATE TABLE t (id INT PRIMARY KEY, n INT)")
        one.execute("INSERT INTO t VALUES (1, 0)")
        yield one, other


def test_a_lock_is_waited_for_inside_a_running_event_loop(two: tuple[database.Database, database.Database]) -> None:
    one, other = two

    async def wait() -> None:
        one.execute("BEGIN")
        one.execute(ADD)
        timer = threading.Timer(0.1, lambda: one.execute("COMMIT"))
        timer.start()
        other.execute(ADD)
        timer.join()

    asyncio.run(wait())
    assert one.query("SELECT n FROM t").scalar() == 2


def test_several_threads(two: tuple[database.Database, database.Database], tmp_path: Path) -> None:
    def work() -> None:
        with database.connect(path=tmp_path, database="d") as mine:
            for _ in range(25):
                mine.execute(ADD)

    threads = [threading.Thread(target=work) for _ in range(4)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert two[0].query("SELECT n FROM t").scalar() == 100


def test_ctrl_c_ends_a_wait(two: tuple[database.Database, database.Database]) -> None:
    one, other = two
    one.execute("BEGIN")
    one.execute(ADD)
    timer = threading.Timer(0.1, os.kill, (os.getpid(), signal.SIGINT))
    timer.start()
    with pytest.raises(KeyboardInterrupt):
        other.execute(ADD)
    one.execute("COMMIT")
    other.execute(ADD)
    assert other.query("SELECT n FROM t").scalar() == 2


@pytest.mark.parametrize("sql, params", [("SELECT SLEEP(0.1)", None), ("SELECT SLEEP(%s)", (0.1,)), ("DO SLEEP(0.1)", None)])
def test_sleep_inside_a_running_event_loop(tmp_path: Path, sql: str, params: tuple[float] | None) -> None:
    async def ask() -> int:
        with database.connect(path=tmp_path) as db:
            return db.query(sql, params).scalar() if sql.startswith("SELECT") else db.execute(sql)

    begun = time.monotonic()
    assert asyncio.run(ask()) == 0
    assert time.monotonic() - begun >= 0.1


def test_a_lost_connection_lets_go_when_the_next_is_opened(tmp_path: Path) -> None:
    lost = database.connect(path=tmp_path, database="d")
    lost.execute("CREATE TABLE t (id INT PRIMARY KEY, n INT)")
    lost.execute("INSERT INTO t VALUES (1, 0)")
    lost.execute("BEGIN")
    lost.execute(ADD)
    del lost
    gc.collect()
    with database.connect(path=tmp_path, database="d") as db:
        assert db.execute(ADD) == 1  # and did not wait for the lock
        assert db.query("SELECT n FROM t").scalar() == 1


def test_matched_rows_are_counted_where_asked(tmp_path: Path) -> None:
    with database.connect(path=tmp_path, database="d", found_rows=True) as db:
        db.execute("CREATE TABLE t (id INT PRIMARY KEY, n INT)")
        db.execute("INSERT INTO t VALUES (1, 0)")
        assert db.execute("UPDATE t SET n = 0 WHERE id = 1") == 1
        assert db.execute("UPDATE t SET n = %s WHERE id = %s", (0, 1)) == 1
        assert db.execute("UPDATE t SET n = n") == 1
