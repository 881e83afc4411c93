"""Statements that name every column of a table with more columns than SQLite's expressions have levels."""

from __future__ import annotations

import pytest

from fauna import database

NAMES = [f"c{number}" for number in range(1010)]


@pytest.mark.parametrize("key", ["", "PRIMARY KEY"])
@pytest.mark.configurations("key")
def test_every_column(tmp_path, key: str) -> None:
    with database.connect(path=tmp_path / "data") as db:
        db.execute("CREATE DATABASE wide")
        db.execute("USE wide")
        db.execute(f"CREATE TABLE t (id INT {key}, {', '.join(f'{name} TINYINT' for name in NAMES)})")
        db.execute(f"REPLACE INTO t VALUES (1{', 1' * len(NAMES)})")
        db.execute("SET @before = NOW(6)")
        assert db.execute(f"UPDATE t SET {', '.join(f'{name} = 2' for name in NAMES)}") == 1
        db.execute(f"INSERT INTO t (id) VALUES (1) ON DUPLICATE KEY UPDATE {', '.join(f'{name} = 3' for name in NAMES)}")
        db.execute("FLASHBACK TABLE t TO TIMESTAMP @before")
        assert [tuple(row) for row in db.query("SELECT c0, c1009 FROM t")] == [(1, 1)]
        assert [row["Rows"] for row in db.query("SHOW TABLE STATUS")] == [1]
