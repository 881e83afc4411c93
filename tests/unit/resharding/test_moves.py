"""Moving slots between shards."""

from __future__ import annotations

import itertools
import threading
from pathlib import Path

import apsw
import pytest

from fauna import database
from fauna.settings import Settings

# Slots move while tables and databases are made, changed and dropped: the move does not fail, and neither do they.
ROWS = ",".join(f"({n},{n})" for n in range(200))
DEFINITIONS = (
    "CREATE TABLE t{n} (id INT PRIMARY KEY, n INT, UNIQUE (n))", f"INSERT INTO t{{n}} VALUES {ROWS}", "ALTER TABLE t{n} ADD c INT",
    "INSERT INTO t{n} VALUES (1000, 1000, 1)", "RENAME TABLE t{n} TO u{n}", "TRUNCATE TABLE u{n}", "INSERT INTO u{n} VALUES (5, 5, 5)",
    "ALTER TABLE u{n} DROP COLUMN c", "DROP TABLE u{n}",
    "CREATE DATABASE d{n}", "CREATE TABLE d{n}.a (i INT PRIMARY KEY)", "INSERT INTO d{n}.a VALUES (1), (2), (3), (4)", "DROP DATABASE d{n}",
)  # fmt: skip


def test_a_move_beside_definitions(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    settings = Settings(data=tmp_path, shards=2)
    over, problems = threading.Event(), []

    def define() -> None:
        with database.connect(path=tmp_path, database="shop", settings=settings) as db:
            for number in itertools.count():
                for sql in DEFINITIONS:
                    if over.is_set():
                        return
                    try:
                        db.execute(sql.format(n=number))
                    except Exception as problem:
                        problems.append((sql[:40], problem))
                        return

    with database.connect(path=tmp_path, database="shop", settings=settings) as db:
        db.execute("CREATE TABLE kept (id INT PRIMARY KEY, s VARCHAR(20))")
        db.execute_many("INSERT INTO kept VALUES (%s, %s)", [(n, "x") for n in range(1000)])
        thread = threading.Thread(target=define)
        thread.start()
        states, mover = set(), db._link._place.session.instance.mover  # type: ignore[attr-defined]
        try:
            for slots, shard in (("0-1999", 1), ("6000-9999", 0)):
                db.query("CALL fauna.shards_move(%s, %s)", (slots, shard))
                while not mover.wait(0.01):  # asking without a rest would keep all threads of this process from their work
                    states.add(db.query("CALL fauna.shards_status()")[0].state)
                assert db.query("CALL fauna.shards_status()")[0].state == "done"
        finally:
            over.set()
            thread.join()
        assert problems == []
        assert "moving" in states and "failed" not in states and "resharding failed" not in caplog.text
        assert db.query("SELECT COUNT(*), SUM(id) FROM kept")[0] == (1000, 499_500)
        assert {row.state for row in db.verify()} == {"ok"}


def test_version_tables_of_layouts_before_the_shard_are_not_accepted(tmp_path):
    """A shard that is added later has no part in the earlier history, and verification accepts that."""
    with database.connect(path=tmp_path, database="shop") as db:
        db.execute("CREATE TABLE t (id INT PRIMARY KEY, a INT)")
        db.execute("INSERT INTO t SELECT seq, seq FROM seq_1_to_50")
        db.execute("ALTER TABLE t ADD b INT DEFAULT 3")
        db.query("CALL fauna.shards_add(1)")
        assert db._link._place.session.instance.mover.wait(60)
        db.query("SELECT * FROM t FOR SYSTEM_TIME ALL")
        assert {row.state for row in db.verify()} == {"ok"}
    history = apsw.Connection(str(tmp_path / "shard-1.history.db"))
    history.execute("CREATE TABLE h1_2 (c0, c1, row_start, row_end); INSERT INTO h1_2 VALUES (99, 99, 1, 2)")
    history.close()
    with database.connect(path=tmp_path, database="shop") as db:
        assert "unexpected table h1_2" in str([tuple(row) for row in db.verify()])


WAIT = "NEXTVAL(runs) + GET_LOCK('own', 0) + GET_LOCK('held', 60)"


@pytest.mark.parametrize("statement", [f"DO {WAIT}", f"SET @x = {WAIT}", f"SELECT {WAIT}"])
def test_it_runs_once(tmp_path, statement):
    """A statement that reads no table does not depend on the slot map, so moving rows does not restart it."""
    with database.connect(path=tmp_path, database="d") as db, database.connect(path=tmp_path, database="d") as waiter:
        db.execute("CREATE SEQUENCE runs")
        db.execute("CREATE TABLE t (id INT PRIMARY KEY)")
        db.execute("INSERT INTO t SELECT seq FROM seq_1_to_50")
        mover = db._link._place.session.instance.mover
        db.query("CALL fauna.shards_add(1)")
        assert mover.wait(60)
        db.query("SELECT GET_LOCK('held', 0)")
        thread = threading.Thread(target=waiter.execute, args=(statement,))
        thread.start()
        while db.query("SELECT IS_FREE_LOCK('own')").scalar():
            assert thread.is_alive()
        db.query("CALL fauna.shards_add(1)")
        assert mover.wait(60)
        db.query("SELECT RELEASE_LOCK('held')")
        thread.join()
        assert db.query("SELECT NEXTVAL(runs)").scalar() == 2
