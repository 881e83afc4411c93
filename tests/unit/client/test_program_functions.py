"""Functions in Python that SQL calls."""

from __future__ import annotations

import datetime
from collections.abc import Iterator
from decimal import Decimal

import pytest

import fauna
from fauna import database
from fauna.database import Database


@pytest.fixture
def db() -> Iterator[Database]:
    with database.connect(path=":memory:", database="shop") as db:
        db.execute("CREATE TABLE t (id INT PRIMARY KEY, s VARCHAR(30), n DECIMAL(10,2))")
        db.execute("INSERT INTO t VALUES (1, 'Hello World', 10), (2, 'B c', 3.5), (3, NULL, NULL)")
        yield db


def slug(title: str | None) -> str | None:
    return title and title.lower().replace(" ", "-")


def test_wherever_an_expression_may_stand(db: Database) -> None:
    db.create_function("slug", slug)
    assert [row.s for row in db.query("SELECT slug(s) AS s FROM t WHERE slug(s) <> 'x' ORDER BY slug(s)")] == [
        "b-c",
        "hello-world",
    ]
    assert db.execute("UPDATE t SET s = SLUG(s) WHERE id < 3") == 2
    for number in (10, 11, 12):  # the second time a kept plan serves it
        db.execute("INSERT INTO t VALUES (%s, slug(%s), 0)", (number, f"New {number}"))
    with db.transaction() as tx:
        tx.execute("UPDATE t SET s = slug(%s) WHERE id = %s", ("In Here", 12))
        tx.execute("UPDATE t SET s = slug(%s) WHERE id = %s", ("In There", 11))
    assert db.query("SELECT s FROM t ORDER BY id") == [
        ("hello-world",),
        ("b-c",),
        (None,),
        ("new-10",),
        ("in-there",),
        ("in-here",),
    ]


def test_types(db: Database) -> None:
    seen: list[object] = []

    def noted(*values: object) -> int:
        seen.extend(values)
        return len(values)

    db.create_function("noted", noted)
    db.query("SELECT noted(1, 1.5, 2.5e0, 'a', x'00', DATE '2026-01-02', TIMESTAMP '2026-01-02 03:04:05', NULL)")
    assert seen == [1, Decimal("1.5"), 2.5, "a", b"\0", datetime.date(2026, 1, 2), datetime.datetime(2026, 1, 2, 3, 4, 5), None]
    db.create_function(
        "gross", lambda net, rate: net * (100 + rate) / 100, arguments=["DECIMAL(10,2)", int], returns="DECIMAL(10,2)"
    )
    assert db.query("SELECT gross('10', 7.4)").scalar() == Decimal("10.70")
    db.create_function("tags", lambda: ["a", "b"], returns=list)
    assert db.query("SELECT JSON_VALUE(tags(), '$[1]')").scalar() == "b"


def test_errors(db: Database) -> None:
    db.create_function("boom", lambda n: 1 // n, arguments=[int], returns=int)
    with pytest.raises(fauna.Error, match="boom UDF failed; ZeroDivisionError") as raised:
        db.execute("UPDATE t SET n = boom(id - 2)")
    assert raised.value.errno == 3200
    assert db.query("SELECT n FROM t WHERE id = 1").scalar() == 10  # nothing of it was done
    for sql in ("SELECT boom()", "SELECT boom(1, 2)"):
        with pytest.raises(fauna.Error, match="Incorrect parameter count"):
            db.query(sql)
    with pytest.raises(fauna.Error, match="cannot be used in the CHECK clause"):
        db.execute("CREATE TABLE c (a INT CHECK (boom(a) = 1))")


def test_what_cannot_be_one(db: Database) -> None:
    for name, call, told in (
        ("concat", slug, "is a built-in function"),
        ("a b", slug, "not a valid function name"),
        ("f", lambda: 1, "specify the return type"),
        ("f", 5, "expected a function"),
    ):
        with pytest.raises(fauna.InterfaceError, match=told):
            db.create_function(name, call)  # type: ignore[arg-type]


def test_all_connections_have_it_until_it_is_taken_away() -> None:
    with (
        database.connect(path=":memory:functions", database="a") as one,
        database.connect(path=":memory:functions", database="b") as two,
    ):
        one.create_function("answer", lambda: 42, returns=int)
        assert two.query("SELECT answer()").scalar() == 42
        one.create_function("answer", lambda: "forty-two", returns=str)
        assert two.query("SELECT answer()").scalar() == "forty-two"
        two.create_function("answer", None)
        with pytest.raises(fauna.Error, match="does not exist"):
            one.query("SELECT answer()")


def test_a_function_that_queries_and_returns_numpy_values(tmp_path):
    numpy = pytest.importorskip("numpy")
    with database.connect(path=tmp_path, database="d") as db, database.connect(path=tmp_path) as other:
        db.execute("CREATE TABLE u SELECT seq AS n FROM seq_1_to_3")
        db.create_function("f", lambda: numpy.int64(other.query("SELECT 1").scalar()), returns=int)
        assert db.execute("UPDATE u SET n = n + f() WHERE n IN %s", (range(1, 4),)) == 3
        assert db.query("SELECT n FROM u") == [(2,), (3,), (4,)]
