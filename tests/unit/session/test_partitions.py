"""Partitions combined with shards, transactions, time travel, verification and prepared statements."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

import fauna
from fauna import database
from fauna.database import Database
from fauna.settings import Settings

MONTHS = ", ".join(f"PARTITION m{m} VALUES LESS THAN (TO_DAYS('2026-{m + 1:02}-01'))" for m in range(1, 7))
ROWS = "INSERT INTO log SELECT seq, DATE('2026-01-01') + INTERVAL seq DAY, seq % 10 FROM seq_1_to_170"


@pytest.fixture(scope="module", params=[1, 4])
def db(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Database]:
    path: Path = tmp_path_factory.mktemp("data")
    with database.connect(path=path, settings=Settings(data=path, shards=request.param)) as found:
        found.query("CREATE DATABASE d")
        found.query("USE d")
        yield found


@pytest.fixture(autouse=True)
def _a_table(db: Database) -> None:
    db.query("DROP TABLE IF EXISTS log, spare")
    db.query(
        f"CREATE TABLE log (id INT NOT NULL, at DATE NOT NULL, v INT, PRIMARY KEY (id, at)) PARTITION BY RANGE (TO_DAYS(at)) ({MONTHS})"
    )
    db.query(ROWS)


def counted(db: Database) -> dict[str, int]:
    sql = "SELECT PARTITION_NAME AS name, TABLE_ROWS AS n FROM information_schema.PARTITIONS WHERE TABLE_NAME = 'log'"
    return {row.name: row.n for row in db.query(sql)}


def test_a_month_is_dropped_and_still_found_in_the_past(db: Database) -> None:
    assert counted(db) == {"m1": 30, "m2": 28, "m3": 31, "m4": 30, "m5": 31, "m6": 20}
    before = db.query("SELECT NOW(6) AS now")[0].now
    db.query("ALTER TABLE log DROP PARTITION m1")
    db.query("ALTER TABLE log TRUNCATE PARTITION m2")
    assert counted(db) == {"m2": 0, "m3": 31, "m4": 30, "m5": 31, "m6": 20}
    assert db.query("SELECT COUNT(*) AS n FROM log")[0].n == 112
    then = f"SELECT COUNT(*) AS n FROM log FOR SYSTEM_TIME AS OF TIMESTAMP '{before}' WHERE at < '2026-02-01'"
    assert db.query(then)[0].n == 30
    assert {row.state for row in db.verify()} == {"ok"}


@pytest.mark.parametrize(
    ("where", "read"),
    [
        ("at = '2026-02-03'", "m2"),
        ("at BETWEEN '2026-02-03' AND '2026-04-01'", "m2,m3,m4"),
        ("at >= '2026-05-01' AND v = 3", "m5,m6"),
        ("'2026-01-31' >= at", "m1"),
        ("at IN ('2026-01-05', '2026-06-07')", "m1,m6"),
        ("at = '2027-01-01'", None),
        ("v = 3", "m1,m2,m3,m4,m5,m6"),
        ("at = '2026-02-03' OR v = 1", "m1,m2,m3,m4,m5,m6"),
    ],
)
def test_explain_tells_what_is_read(db: Database, where: str, read: str | None) -> None:
    first = db.query(f"EXPLAIN PARTITIONS SELECT * FROM log WHERE {where}")[0]
    assert first.partitions == read
    if "BETWEEN" in where:
        assert first.type == "range"  # by an index, so the others' rows are not read


def test_no_way_leads_past_the_partitions(db: Database) -> None:
    """Neither a program's own values, many times over, nor transactions, nor many rows at once."""
    db.query("CREATE TABLE spare (id INT PRIMARY KEY, v INT) PARTITION BY RANGE (id) (PARTITION p0 VALUES LESS THAN (100))")
    for number in range(5):
        db.query("INSERT INTO spare VALUES (%s, %s)", (number, 1))
    for number in range(100, 103):
        refused(db, "INSERT INTO spare VALUES (%s, %s)", (number, 1))
    with db.transaction() as tx:
        tx.query("INSERT INTO spare VALUES (%s, %s)", (50, 1))
        refused(tx, "INSERT INTO spare VALUES (%s, %s)", (100, 1))
        refused(tx, "UPDATE spare SET id = %s WHERE id = %s", (100, 1))
    refused(db, "INSERT INTO spare SELECT seq, 2 FROM seq_60_to_3000", None)
    assert db.query("SELECT COUNT(*) AS n, MAX(id) AS top FROM spare")[0] == (6, 50)


def refused(db: Any, sql: str, args: Any) -> None:
    with pytest.raises(fauna.Error, match="1526"):
        db.query(sql, args)


def test_exchange_and_other_alterations(db: Database) -> None:
    db.query("DROP TABLE log")
    db.query(
        "CREATE TABLE log (id INT PRIMARY KEY, v INT) PARTITION BY RANGE (id) (PARTITION m1 VALUES LESS THAN (10), PARTITION m2 VALUES LESS THAN (20))"
    )
    db.query("CREATE TABLE spare (id INT PRIMARY KEY, v INT)")
    db.query("INSERT INTO log VALUES (1, 1), (2, 2), (11, 11)")
    db.query("INSERT INTO spare VALUES (2, 20), (3, 30), (4, 40)")
    db.query("ALTER TABLE log EXCHANGE PARTITION m1 WITH TABLE spare")
    assert [tuple(row) for row in db.query("SELECT id, v FROM log ORDER BY id")] == [(2, 20), (3, 30), (4, 40), (11, 11)]
    assert [tuple(row) for row in db.query("SELECT id, v FROM spare ORDER BY id")] == [(1, 1), (2, 2)]
    db.query("INSERT INTO spare VALUES (15, 1)")
    with pytest.raises(fauna.Error, match="1737"):
        db.query("ALTER TABLE log EXCHANGE PARTITION m1 WITH TABLE spare")
    db.query("ALTER TABLE log CHANGE id number BIGINT, ADD COLUMN more INT")
    assert "PARTITION BY RANGE (`number`)" in db.query("SHOW CREATE TABLE log")[0][1]
    refused(db, "INSERT INTO log VALUES (20, 1, 1)", None)
    assert counted(db) == {"m1": 3, "m2": 1}
    assert {row.state for row in db.verify()} == {"ok"}


@pytest.mark.parametrize("shards", [1, 3])
def test_rows_that_go_between_partitions_and_tables_keep_ids_of_their_own(tmp_path: Path, shards: int) -> None:
    settings = Settings(data=tmp_path / "data", shards=shards)
    with database.connect(path=tmp_path / "data", database="shop", settings=settings) as db:
        db.query(
            "CREATE TABLE t (id INT, m INT, PRIMARY KEY (id, m)) PARTITION BY LIST (m) (PARTITION a VALUES IN (1), PARTITION b VALUES IN (2))"
        )
        db.query("INSERT INTO t SELECT seq, 1 + seq % 2 FROM seq_1_to_40")
        db.query("CREATE TABLE spare (id INT, m INT, PRIMARY KEY (id, m))")
        db.query("INSERT INTO spare SELECT seq, 1 FROM seq_101_to_107")
        db.query("ALTER TABLE t EXCHANGE PARTITION a WITH TABLE spare")
        db.query("INSERT INTO spare SELECT seq, 1 FROM seq_201_to_230")
        db.query("ALTER TABLE t CONVERT PARTITION b TO TABLE old")
        db.query("INSERT INTO old SELECT seq, 2 FROM seq_301_to_310")
        db.query("ALTER TABLE t CONVERT TABLE old TO PARTITION c VALUES IN (2)")
        db.query("INSERT INTO t SELECT seq, 1 FROM seq_401_to_403")
        for table, rows in (("t", 40), ("spare", 50)):  # rows that are gathered are told apart by their ids
            assert len(db.query(f"SELECT id FROM {table} UNION ALL SELECT 0 FROM seq_1_to_1")) == rows + 1
        assert {row.state for row in db.verify()} == {"ok"}


@pytest.mark.parametrize(
    "action", ["DROP PARTITION m1", "TRUNCATE PARTITION m1", "TRUNCATE PARTITION ALL", "CONVERT PARTITION m1 TO TABLE january"]
)
def test_a_referenced_partition_is_removed_only_without_foreign_key_checks(db: Database, action: str) -> None:
    db.query("CREATE TABLE spare (id INT, at DATE, FOREIGN KEY (id, at) REFERENCES log (id, at) ON DELETE CASCADE)")
    try:
        with pytest.raises(database.Error, match="referenced in a foreign key"):
            db.query(f"ALTER TABLE log {action}")
        db.query(f"SET STATEMENT foreign_key_checks = 0 FOR ALTER TABLE log {action}")
        assert not counted(db).get("m1")
    finally:
        db.query("DROP TABLE IF EXISTS spare, january")
