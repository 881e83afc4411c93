"""KILL and max_statement_time roll back the whole statement and nothing else in its transaction."""

from __future__ import annotations

import random
from collections.abc import Iterator
from typing import Any

import pytest

from fauna import database
from fauna.database import Database
from fauna.settings import Settings

pytestmark = pytest.mark.configurations("db")

ROWS = 300
ENDLESS = "(SELECT COUNT(*) FROM n a, n b, n c, n d WHERE a.id + b.id + c.id + d.id > {} - 5000)"
STATEMENTS = (
    "UPDATE parent JOIN child ON child.parent = parent.id SET parent.v = parent.v + 1, child.v = child.v + 1",
    "DELETE child, plain FROM child JOIN plain USING (id)",
    "UPDATE plain SET v = v + 1",
    "UPDATE plain SET id = id + 1000",
    "UPDATE plain SET v = v + 1 ORDER BY id DESC LIMIT 200",
    "DELETE FROM plain WHERE v >= 0",
    "DELETE FROM parent",
    "UPDATE parent SET id = id + 1000",
    "INSERT INTO plain SELECT id + 1000, id FROM n",
    "INSERT INTO plain SELECT id, id FROM n ON DUPLICATE KEY UPDATE v = plain.v + 1",
    "REPLACE INTO plain SELECT id, -id FROM n",
    "INSERT INTO logged SELECT id FROM n",
)
ENDLESS_WRITES = (
    f"UPDATE plain SET v = v + 1 WHERE id < 9 OR {ENDLESS.format('v')}",
    f"UPDATE plain SET v = IF(id < 9, 7, {ENDLESS.format('v')})",
    f"UPDATE plain SET v = {ENDLESS.format('v')} WHERE id = 9",
    f"DELETE FROM plain WHERE id < 9 OR {ENDLESS.format('v')}",
    f"DELETE FROM plain WHERE id = 9 AND {ENDLESS.format('v')}",
    f"INSERT INTO plain VALUES (9, 9) ON DUPLICATE KEY UPDATE v = {ENDLESS.format('v')}",
    f"INSERT INTO mark SELECT a.id * 1000 + b.id + 1000 FROM n a, n b WHERE a.id < 20 OR {ENDLESS.format('a.id')}",
    f"INSERT INTO plain VALUES (1000, 1), (1001, {ENDLESS.format(0)})",
)
# The first can be done again from its write set; the others cannot.
BEGINNINGS = {
    "small": ("BEGIN", "INSERT INTO mark VALUES (1)"),
    "large": ("BEGIN", "INSERT INTO mark SELECT id FROM n"),
    "serializable": ("SET TRANSACTION ISOLATION LEVEL SERIALIZABLE", "BEGIN", "INSERT INTO mark VALUES (1), (2), (3), (4)"),
}


@pytest.fixture(scope="module", params=[1, 4], ids=["1 shard", "4 shards"])
def db(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Database]:
    path = tmp_path_factory.mktemp("stopped") / "data"
    with database.connect(path=path, database="d", settings=Settings(data=path, shards=request.param)) as found:
        for text in (
            "CREATE TABLE n (id INT PRIMARY KEY)",
            "INSERT INTO n VALUES " + ", ".join(f"({number})" for number in range(ROWS)),
            "CREATE TABLE mark (id INT PRIMARY KEY)",
            "CREATE TABLE plain (id INT PRIMARY KEY, v INT)",
            "CREATE TABLE parent (id INT PRIMARY KEY, v INT)",
            "CREATE TABLE child (id INT PRIMARY KEY, parent INT, v INT, "
            "FOREIGN KEY (parent) REFERENCES parent (id) ON DELETE CASCADE ON UPDATE CASCADE)",
            "CREATE TABLE logged (id INT PRIMARY KEY)",
            "CREATE TRIGGER logs AFTER INSERT ON logged FOR EACH ROW UPDATE plain SET v = v + 1 WHERE id = NEW.id",
            "INSERT INTO plain SELECT id, id FROM n",
            "INSERT INTO parent SELECT id, id FROM n",
            "INSERT INTO child SELECT id, id, id FROM n",
        ):
            found.execute(text)
        yield found


def state(db: Database) -> list[Any]:
    sums = [f"(SELECT CONCAT(COUNT(*), ' ', SUM(id + v)) FROM {table})" for table in ("plain", "parent", "child")]
    counts = [f"(SELECT COUNT(*) FROM {table})" for table in ("mark", "logged")]
    return [tuple(row) for row in db.query(f"SELECT @@in_transaction, {', '.join([*sums, *counts])}")]


def is_stopped_alone(db: Database, beginning: str, text: str, limit_s: float) -> bool:
    """Return False if the statement has ended in time."""
    for each in BEGINNINGS[beginning]:
        db.execute(each)
    before = state(db)
    try:
        db.execute(f"SET STATEMENT max_statement_time = {limit_s:.6f} FOR {text}")
    except database.Error as problem:
        assert (problem.errno, state(db)) == (1969, before), (text, limit_s)  # noqa: PT017
        return True
    else:
        return False
    finally:
        db.execute("ROLLBACK")


@pytest.mark.parametrize(
    ("beginning", "rounds"), [("large", 1), *[pytest.param(each, 20, marks=pytest.mark.long) for each in BEGINNINGS]]
)
def test_a_statement_that_is_stopped_anywhere(db: Database, beginning: str, rounds: int) -> None:
    chance = random.Random(beginning)
    stopped = [is_stopped_alone(db, beginning, text, 10 ** chance.uniform(-3.5, -1.8)) for text in STATEMENTS * rounds]
    assert any(stopped)


@pytest.mark.parametrize("text", ENDLESS_WRITES, ids=range(len(ENDLESS_WRITES)))
def test_a_long_write_in_a_large_transaction(db: Database, text: str) -> None:
    assert is_stopped_alone(db, "large", text, 0.02)


def test_a_write_with_a_subquery_in_a_large_transaction_tells_of_its_rows(db: Database) -> None:
    for each in BEGINNINGS["large"]:
        db.execute(each)
    db.execute("DELETE FROM plain WHERE id IN (SELECT id FROM mark WHERE id < 100) OR id = 200")
    assert [tuple(row) for row in db.query("SELECT ROW_COUNT(), COUNT(*) FROM plain")] == [(101, ROWS - 101)]
    db.execute("ROLLBACK")


def test_a_stopped_create_table_select_leaves_no_table(db: Database) -> None:
    with pytest.raises(database.Error, match="1969"):
        db.execute("SET STATEMENT max_statement_time = 0.2 FOR CREATE TABLE copy SELECT a.id FROM n a, n b, n c, n d")
    assert not list(db.query("SHOW TABLES LIKE 'copy'"))


def test_a_stopped_copy_of_large_values_reports_its_time_limit(db: Database) -> None:
    db.execute("CREATE TABLE blobs (id INT PRIMARY KEY, v LONGBLOB) SELECT id, REPEAT('a', 100000) v FROM n")
    db.execute("CREATE TABLE copies LIKE blobs")
    db.execute("BEGIN")
    db.execute("INSERT INTO mark SELECT seq FROM seq_1_to_11000")  # from here on, rows are inserted in bulk
    found = set()
    for step in range(1, 16):
        try:
            db.execute(f"SET STATEMENT max_statement_time = {step / 100} FOR INSERT INTO copies SELECT * FROM blobs")
            db.execute("DELETE FROM copies")
        except database.Error as problem:
            found.add(problem.errno)
    assert (found, state(db)[0][0]) == ({1969}, 1)
    db.execute("ROLLBACK")
