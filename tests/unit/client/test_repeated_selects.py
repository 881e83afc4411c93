"""The fast path for repeated embedded SELECTs returns the same results as the first execution."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from datetime import date
from decimal import Decimal

import pytest

from fauna import Error, database
from tests.native.random_statements import COLUMNS, filling

VALUES = (
    1,
    5,
    2**63 - 1,
    -(2**63),
    2**63,
    7,
    True,
    1.5,
    None,
    3,
    "a",
    "ZOË",
    "",
    "12abc",
    "\ud800",
    "hello",
    b"ab",
    "2024-02-29",
)


@pytest.fixture
def db(tmp_path):
    with database.connect(path=tmp_path, database="d") as opened:
        opened.execute("CREATE TABLE p (id INT PRIMARY KEY, price DECIMAL(6,2), day DATE)")
        opened.execute("INSERT INTO p SELECT seq, seq / 4, '2024-02-29' FROM seq_1_to_1000")
        yield opened


def outcome(db, sql, params):
    try:
        rows = db.query(sql, params)
    except Error as problem:
        return type(problem).__name__, str(problem)
    return repr(rows), rows.columns, rows.rowcount, rows.warnings, tuple(db.query("SELECT FOUND_ROWS(), ROW_COUNT()")[0])


def test_every_column(db):
    for statement in filling():
        db.execute(statement)
    for column in COLUMNS:
        text = f"SELECT id, {column.name}, {column.name} / 0 FROM t WHERE {column.name} >= %s ORDER BY id"
        for value in VALUES:
            by_name = outcome(db, text.replace("%s", "%(value)s"), {"value": value})  # which is never kept
            assert [outcome(db, text, (value,)), outcome(db, text, [value])] == [by_name] * 2, (column.type, value)
    assert len(db._link._place._statements._selects) > len(COLUMNS) / 2


def test_what_lies_between_two_of_them(db, tmp_path):
    sql = "SELECT * FROM p WHERE id = %s"

    def twice():
        one, other = (tuple(db.query(sql, (2,))[0]) for _ in range(2))
        assert one == other
        return one

    assert twice() == (2, Decimal("0.50"), date(2024, 2, 29))
    with database.connect(path=tmp_path, database="d") as other:
        other.execute("ALTER TABLE p DROP day")
        assert twice() == (2, Decimal("0.50"))
        with db.transaction():
            assert twice() == (2, Decimal("0.50"))
            other.execute("UPDATE p SET price = 1")
            assert twice() == (2, Decimal("0.50"))
        assert twice() == (2, 1)
    db.execute("CREATE TEMPORARY TABLE p SELECT 2 AS id")
    assert twice() == (2,)
    db.execute("CREATE DATABASE e")
    db.execute("USE e")
    assert "1146" in outcome(db, sql, (2,))[1]
    assert "2 values were given" in outcome(db, sql, (2, 3))[1]


def test_many_rows_and_lists(db):
    assert [len(db.query("SELECT * FROM p WHERE id <= %s", (most,))) for most in (1, 2, 1000, 300)] == [1, 2, 1000, 300]
    assert [len(db.query("SELECT id FROM p WHERE id IN %s", (keys,))) for keys in ([1], [2], [1, 2], [3])] == [1, 1, 2, 1]
    assert sum(1 for _ in db.stream("SELECT * FROM p WHERE id <= %s", (1000,))) == 1000


def test_it_is_interrupted(db):
    sql = "SELECT COUNT(*) FROM p a, p b, p c, p d WHERE a.id <= %s AND a.id < b.id AND b.id < c.id AND c.id < d.id"
    assert [db.query(sql, (0,)).scalar() for _ in range(2)] == [0, 0]
    with ThreadPoolExecutor(1) as thread:
        running = thread.submit(outcome, db, sql, (1000,))
        while True:
            db.interrupt()
            try:
                assert "1317" in running.result(0.05)[1]
                break
            except TimeoutError:
                continue
