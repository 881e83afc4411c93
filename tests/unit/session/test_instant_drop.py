"""Instant DROP COLUMN: when it applies, and what writes, history, proofs and rebuilds make of the column that stays."""

from __future__ import annotations

import json
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

import fauna
from fauna import database
from fauna.catalog.schema import Table
from fauna.database import Database
from fauna.ddl.sqlite.instant_drop import DROPPED_COLUMNS_MAX
from fauna.link.exceptions import Error
from fauna.settings import Settings
from tests.generators import instant_drop
from tests.unit.changes.streams import check, node_of, read

pytestmark = pytest.mark.configurations("db")


@pytest.fixture(params=[1, 4], ids=["1 shard", "4 shards"])
def db(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Database]:
    settings = Settings(data=tmp_path / "data", shards=request.param)
    with database.connect(path=tmp_path / "data", database="d", settings=settings) as connection:
        yield connection
        assert {row[0] for row in connection.query("CALL fauna.verify()")} == {"ok"}


def rows(db: Database, sql: str) -> list[tuple[Any, ...]]:
    return [tuple(row) for row in db.query(sql)]


def run(db: Database, script: str) -> None:
    for sql in script.split("; "):
        db.execute(sql)


def table(db: Database, name: str = "t") -> Table:
    found = node_of(db).storage.catalog.relation("d", name)
    assert isinstance(found, Table)
    return found


def is_instant(db: Database, actions: str) -> bool:
    before = table(db).id
    db.execute(f"ALTER TABLE t {actions}" if "ALGORITHM" in actions else f"ALTER TABLE t {actions}, ALGORITHM=INSTANT")
    return table(db).id == before


def stored(db: Database) -> str:
    sql = f"SELECT * FROM {table(db).physical}"
    return repr([list(shard.autocommit_query(sql, (), inline=False)) for shard in node_of(db).storage.shards])


def now(db: Database) -> str:
    moment = str(db.query("SELECT NOW(6)").scalar())
    time.sleep(0.002)
    return moment


def fill(db: Database, options: str = "") -> None:
    db.execute(f"CREATE TABLE t (id INT PRIMARY KEY, x VARCHAR(9) NOT NULL, n INT) {options}")
    db.execute("INSERT INTO t VALUES (1, 'hidden', 10), (2, 'hidden', 20)")


@pytest.mark.parametrize("null", ["NULL", "NOT NULL"])
def test_columns_of_every_type_are_dropped_at_once(db: Database, null: str) -> None:
    kinds = instant_drop.TYPES
    db.execute(f"CREATE TABLE t (id INT PRIMARY KEY, {', '.join(f'x{at} {kind} {null}' for at, (kind, _) in enumerate(kinds))})")
    db.execute(f"INSERT INTO t SELECT n, {', '.join(value for _, value in kinds)} FROM (SELECT 1 AS n) AS s")
    assert is_instant(db, ", ".join(f"DROP x{at}" for at in range(len(kinds))))
    run(db, "INSERT INTO t VALUES (2); BEGIN; INSERT INTO t VALUES (3); INSERT INTO t VALUES (4); COMMIT")
    db.execute("INSERT INTO t SELECT seq FROM seq_5_to_3000")
    assert rows(db, "SELECT * FROM t ORDER BY id") == [(number,) for number in range(1, 3001)]
    check(db, "d.t")


@pytest.mark.parametrize(
    ("items", "actions", "instant"),
    [
        ("x INT, KEY (x), KEY (n, x)", "DROP x", True),
        ("x INT NOT NULL UNIQUE", "DROP x", True),
        ("x TEXT, FULLTEXT (x)", "DROP x", True),
        ("x INT, CONSTRAINT f FOREIGN KEY (x) REFERENCES t (id)", "DROP FOREIGN KEY f, DROP x", True),
        ("x INT, g INT AS (n + 1) STORED, CHECK (n > 0)", "DROP x, ADD y INT, RENAME COLUMN id TO k, ADD KEY (n)", True),
        ("x INT AS (n + 1) VIRTUAL", "DROP x", False),
        ("x INT, g INT AS (x + 1) STORED", "DROP x, ADD x INT FIRST", False),
        ("x INT, CHECK (x > 0)", "DROP x", False),
        ("x INT CHECK (n > 0)", "DROP x", False),
        ("x INT, CHECK (x < n)", "DROP x, ADD x INT", False),
        ("x INT AUTO_INCREMENT, KEY (x)", "DROP x", False),
        ("x VARCHAR(200) HASHED", "DROP x", False),
        ("x INT", "DROP id", False),
        ("x INT", "DROP x, MODIFY n VARCHAR(20)", False),
        ("x INT", "DROP x, ALGORITHM=COPY", False),
        ("x INT", "DROP x, ALGORITHM=DEFAULT", False),
    ],
)
def test_which_drops_are_instant(db: Database, items: str, actions: str, instant: bool) -> None:
    db.execute(f"CREATE TABLE t (id INT PRIMARY KEY, n INT, {items})")
    assert is_instant(db, actions) == instant
    assert bool(table(db).dropped_columns) == instant


def test_a_small_table_among_many_is_rebuilt(db: Database) -> None:
    fill(db)
    run(db, "; ".join(f"CREATE TABLE other{number} (a INT)" for number in range(50)))
    assert not is_instant(db, "DROP x")
    db.execute("INSERT INTO t SELECT seq, seq FROM seq_3_to_1000")
    assert is_instant(db, "DROP n")


@pytest.mark.parametrize(
    "actions", ["FORCE", "ALGORITHM=COPY", "ENGINE=InnoDB", "MODIFY n VARCHAR(9)", "SYSTEM_VERSIONING_RETENTION = '1 day'"]
)
def test_a_rebuild_removes_the_values(db: Database, actions: str) -> None:
    fill(db)
    assert is_instant(db, "DROP x") and "hidden" in stored(db)
    assert not is_instant(db, actions) and "hidden" not in stored(db)
    db.execute("INSERT INTO t VALUES (3, 30)")
    assert rows(db, "SELECT id, n + 0 FROM t ORDER BY id") == [(1, 10), (2, 20), (3, 30)]


def test_a_table_with_a_retention_period_is_rebuilt(db: Database) -> None:
    fill(db, "SYSTEM_VERSIONING_RETENTION = '1 day'")
    assert not is_instant(db, "DROP x")


def test_the_number_of_dropped_columns_is_bounded(db: Database) -> None:
    fill(db)
    outcomes = [is_instant(db, f"DROP x, ADD x INT NOT NULL DEFAULT {number}") for number in range(DROPPED_COLUMNS_MAX + 2)]
    assert outcomes == [True] * DROPPED_COLUMNS_MAX + [False, True]
    assert rows(db, "SELECT DISTINCT x FROM t") == [(DROPPED_COLUMNS_MAX + 1,)]


def test_new_tables_do_not_inherit_dropped_columns(db: Database) -> None:
    fill(db)
    run(
        db,
        "ALTER TABLE t DROP x, ALGORITHM=INSTANT; CREATE TABLE u LIKE t; INSERT INTO u SELECT * FROM t; TRUNCATE t; INSERT INTO t VALUES (3, 30)",
    )
    assert rows(db, "SELECT * FROM t UNION ALL SELECT * FROM u ORDER BY id") == [(1, 10), (2, 20), (3, 30)]


@pytest.mark.parametrize("key", ["INT", "VARCHAR(9)"])
def test_a_bulk_insert_meets_a_duplicate(db: Database, key: str) -> None:
    run(db, f"CREATE TABLE t (id {key} PRIMARY KEY, x DOUBLE NOT NULL, n INT); INSERT INTO t VALUES (2500, 1, 0)")
    db.execute("ALTER TABLE t DROP x, ALGORITHM=INSTANT")
    insert = "INSERT INTO t SELECT seq, 1 FROM seq_1_to_3000"
    with pytest.raises(Error, match="Duplicate entry '2500'"):
        db.execute(insert)
    assert db.execute(f"{insert} ON DUPLICATE KEY UPDATE n = 7") == 3001
    assert rows(db, "SELECT n, COUNT(*) FROM t GROUP BY n ORDER BY n") == [(1, 2999), (7, 1)]
    check(db, "d.t")


def test_a_row_may_have_no_given_values(db: Database) -> None:
    run(
        db,
        "CREATE TABLE t (x INT NOT NULL, g INT AS (7) STORED); ALTER TABLE t DROP x, ALGORITHM=INSTANT; INSERT INTO t VALUES ()",
    )
    assert rows(db, "SELECT * FROM t") == [(7,)]


def test_history_shows_the_values_only_before_the_drop(db: Database) -> None:
    fill(db)
    before = now(db)
    db.execute("ALTER TABLE t DROP x, ALGORITHM=INSTANT")
    position = read(db)[-1]["source"]["sequence"]
    between = now(db)
    run(db, "UPDATE t SET n = 11 WHERE id = 1; ALTER TABLE t ADD x INT; DELETE FROM t WHERE id = 2")
    assert rows(db, f"SELECT * FROM t FOR SYSTEM_TIME AS OF '{before}' WHERE id = 1") == [(1, "hidden", 10)]
    assert rows(db, f"SELECT * FROM t FOR SYSTEM_TIME AS OF '{between}' WHERE id = 1") == [(1, 10)]
    assert rows(db, "SELECT DISTINCT x FROM t FOR SYSTEM_TIME ALL") == [(None,)]
    assert [(row[0], *row[5:]) for row in rows(db, "CALL fauna.history('t', 1)")] == [
        ("UPDATE", 1, 11, None, None), ("ALTER", 1, 10, None, None), ("INSERT", 1, 10, None, "hidden"),
    ]  # fmt: skip
    assert "hidden" not in json.dumps(read(db, position))
    assert [event["after"] for event in check(db, "d.t") if event["op"] == "r" and event["key"] == {"id": 1}] == [
        {"id": 1, "n": 10}, {"id": 1, "n": 11, "x": None},
    ]  # fmt: skip


@pytest.mark.parametrize("options", ["", "BROADCAST"])
def test_flashback_transaction_ignores_the_dropped_column(db: Database, options: str) -> None:
    fill(db, options)
    earlier = db.query("SELECT @@last_commit").scalar()
    run(
        db, "ALTER TABLE t DROP x, ALGORITHM=INSTANT; BEGIN; UPDATE t SET n = 11 WHERE id = 1; DELETE FROM t WHERE id = 2; COMMIT"
    )
    undo = f"FLASHBACK TRANSACTION '{db.query('SELECT @@last_commit').scalar()}'"
    run(db, "DELETE FROM t; INSERT INTO t VALUES (1, 11)")
    assert "hidden" not in repr(rows(db, f"{undo} DRY RUN"))
    db.execute(undo)
    assert rows(db, "SELECT * FROM t ORDER BY id") == [(1, 10), (2, 20)]
    assert "hidden" not in repr(rows(db, f"FLASHBACK TRANSACTION '{earlier}' DRY RUN"))
    db.execute(f"FLASHBACK TRANSACTION '{earlier}'")
    assert rows(db, "SELECT * FROM t") == []


@pytest.mark.parametrize("later", ["COMMENT 'x'", "FORCE", "ADD y INT NOT NULL, FORCE; ALTER TABLE t DROP y, ALGORITHM=INSTANT"])
def test_flashback_table_restores_rows_with_other_dropped_columns(db: Database, later: str) -> None:
    fill(db)
    db.execute("ALTER TABLE t DROP x, ALGORITHM=INSTANT")
    moment = now(db)
    run(db, f"ALTER TABLE t {later}; DELETE FROM t; INSERT INTO t VALUES (1, 10)")
    assert db.execute(f"FLASHBACK TABLE t TO TIMESTAMP '{moment}'") == (2 if "COMMENT" in later else 1)  # a rebuild, or not
    assert rows(db, "SELECT * FROM t ORDER BY id") == [(1, 10), (2, 20)]


def test_a_proof_names_the_remaining_values(db: Database) -> None:
    fill(db)
    run(
        db,
        "ALTER TABLE t ADD y INT DEFAULT 5, ADD z INT DEFAULT 6; ALTER TABLE t DROP y, DROP x, ADD x INT DEFAULT 7 FIRST, ALGORITHM=INSTANT",
    )
    db.execute("UPDATE t SET n = 11 WHERE id = 1")
    with pytest.raises(Error, match="would disclose"):
        db.query(f"CALL fauna.change_proof('{read(db)[-1]['source']['sequence']}')")
    db.execute("INSERT INTO t (id, n) VALUES (3, 11)")
    [(proof, checkpoint)] = rows(db, f"CALL fauna.change_proof('{read(db)[-1]['source']['sequence']}')")
    assert [(each["name"], each["type"] == "dropped") for each in json.loads(proof)["table"]["columns"]] == [
        ("id", False), ("c2", True), ("n", False), ("c4", True), ("z", False), ("x", False),
    ]  # fmt: skip
    assert fauna.verify_proof(proof, checkpoint).change.values_after == {"id": 3, "n": 11, "z": 6, "x": 7}


@pytest.mark.parametrize("options", ["", "BROADCAST"])
def test_rows_move_to_a_new_shard(db: Database, options: str) -> None:
    fill(db, options)
    run(db, "INSERT INTO t SELECT seq, 'hidden', seq * 10 FROM seq_3_to_200; ALTER TABLE t DROP x, ALGORITHM=INSTANT")
    db.execute("CALL fauna.shards_add(1)")
    assert node_of(db).mover.wait(60) and node_of(db).mover.progress().state == "done"
    run(db, "INSERT INTO t VALUES (0, 0); UPDATE t SET id = id + 1000, n = n + 10000")
    assert rows(db, "SELECT * FROM t ORDER BY id") == [(number, number * 10) for number in range(1000, 1201)]
    check(db, "d.t")


def test_a_partition_is_exchanged_with_a_table(db: Database) -> None:
    fill(db, "PARTITION BY RANGE (id) (PARTITION low VALUES LESS THAN (10), PARTITION high VALUES LESS THAN MAXVALUE)")
    run(
        db,
        "CREATE TABLE u (id INT PRIMARY KEY, n INT, y BLOB NOT NULL); INSERT INTO u VALUES (3, 30, 'y'); ALTER TABLE u DROP y, ALGORITHM=INSTANT",
    )
    assert is_instant(db, "DROP x")
    db.execute("ALTER TABLE t EXCHANGE PARTITION low WITH TABLE u")
    assert (rows(db, "SELECT * FROM t"), rows(db, "SELECT * FROM u ORDER BY id")) == ([(3, 30)], [(1, 10), (2, 20)])


@pytest.mark.parametrize(("seed", "shards"), [(1, 1), (2, 3)])
def test_random_statements_give_the_results_of_a_rebuild(tmp_path: Path, seed: int, shards: int) -> None:
    assert instant_drop.compare(tmp_path, seed, 2, shards)["done"] > 5
