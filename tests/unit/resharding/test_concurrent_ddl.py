"""Slots move while tables and databases are made, changed and dropped: the move does not fail, and neither do they."""

from __future__ import annotations

import itertools
import threading
from pathlib import Path

import pytest

from fauna import database
from fauna.settings import Settings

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
        states, mover = set(), db._link._session.instance.mover  # type: ignore[attr-defined]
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
