"""Results as data frames, and `db.insert`, on MariaDB, on a server and embedded."""

from __future__ import annotations

import asyncio
import json
import random
import struct
import subprocess
import sys
from collections.abc import Callable
from datetime import datetime, time, timedelta
from decimal import Decimal
from typing import Any
from uuid import UUID

import pandas as pd
import polars as pl
import pyarrow as pa
import pytest

import fauna
from fauna import aio, database
from fauna.client import frame_insert

dice = random.Random()


def between(low: int, high: int) -> int:
    return dice.choice(
        [low, high, dice.randint(low, high), dice.randint(low, high) // 10 ** dice.randint(0, 18) if low <= 0 else low]
    )


def decimal(precision: int, scale: int) -> Decimal:
    return Decimal(f"{between(1 - 10**precision, 10**precision - 1)}e-{scale}")


def text() -> str:
    return "".join(
        dice.choices(
            ["'", '"', "\\", "%", "_", "\0", "\n", "\x1a", "?", "),(", "NULL", "é", "😀", "a", " "], k=dice.randint(0, 6)
        )
    )


def moment() -> datetime:
    return datetime.min + timedelta(microseconds=between(0, (datetime.max - datetime.min) // timedelta(microseconds=1)))


def floating(layout: str) -> float:
    value = struct.unpack(layout, dice.randbytes(struct.calcsize(layout)))[0]
    return value if value - value == 0 and dice.random() < 0.8 else dice.choice([0.0, 1.5, 3.4028234663852886e38])


VALUES: dict[str, Callable[[], Any]] = {
    "TINYINT": lambda: between(-128, 127), "INT UNSIGNED": lambda: between(0, 2**32 - 1), "BOOL": lambda: between(0, 1),
    "BIGINT": lambda: between(-(2**63), 2**63 - 1), "BIGINT UNSIGNED": lambda: between(0, 2**64 - 1),
    "DECIMAL(10,2)": lambda: decimal(10, 2), "DECIMAL(38,38)": lambda: decimal(38, 38), "DECIMAL(65,30)": lambda: decimal(65, 30),
    "DECIMAL(65,0)": lambda: decimal(65, 0), "DECIMAL(5,2) UNSIGNED": lambda: abs(decimal(5, 2)),
    "FLOAT": lambda: floating("f"), "FLOAT(7,3)": lambda: decimal(7, 3), "DOUBLE": lambda: floating("d"),
    "BIT(1)": lambda: between(0, 1), "BIT(64)": lambda: between(0, 2**64 - 1), "YEAR": lambda: dice.choice([0, between(1901, 2155)]),
    "DATE": lambda: moment().date(), "DATETIME": lambda: moment().replace(microsecond=0), "DATETIME(6)": moment,
    "DATE /* zero */": lambda: dice.choice(["0000-00-00", "2020-00-00", "0000-01-01", moment().date()]),
    "DATETIME(3) /* zero */": lambda: dice.choice(["0000-00-00", "2020-02-00 01:02:03.5", datetime(2020, 1, 2, 3, 4, 5, 6000)]),
    "TIMESTAMP(6) NULL": lambda: datetime(1970, 1, 3) + timedelta(microseconds=between(0, 2 * 10**15)),
    "TIME": lambda: timedelta(seconds=between(0, 86_399)),
    "TIME(6)": lambda: timedelta(microseconds=between(1 - 839 * 3600 * 10**6, 839 * 3600 * 10**6 - 1)),
    "CHAR(30)": text, "VARCHAR(30)": text, "TEXT": text, "VARCHAR(9) CHARACTER SET latin1": lambda: dice.choice(["é", "€"]),
    "BINARY(3)": lambda: dice.randbytes(3), "BLOB": lambda: dice.randbytes(between(0, 9)),
    "ENUM('2','1','it''s')": lambda: dice.choice(["1", "2", "it's"]), "SET('2','1')": lambda: dice.choice(["", "1", "2,1"]),
    "JSON": lambda: json.dumps({text(): [1.0, None]}), "UUID": lambda: UUID(int=dice.getrandbits(128), version=4),
    "INET6": lambda: f"::{between(0, 65535):x}", "POINT": lambda: struct.pack("<IBIdd", 0, 1, 1, dice.random(), -1.0),
}  # fmt: skip
FORMS: dict[str, Callable[[Any, Any], Any]] = {
    "arrow": lambda db, select: db.query(select).arrow(),
    "stream": lambda db, select: pa.table(db.stream(select)),
    "pandas": lambda db, select: db.query(select).df(),
}


@pytest.mark.parametrize("count", [0, 3, 120])
def test_every_type_goes_to_a_frame_and_back(db: database.Database, count: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(frame_insert, "BATCH_ROWS", 50)
    dice.seed(count)
    db.execute("SET time_zone = '+05:30'")
    db.execute(f"CREATE TABLE a (id INT PRIMARY KEY, {', '.join(f'c{n} {kind}' for n, kind in enumerate(VALUES))})")
    db.execute("CREATE TABLE b LIKE a")
    rows = [(n, *[make() if dice.random() < 0.85 else None for make in VALUES.values()]) for n in range(count)]
    db.execute_many(f"INSERT INTO a VALUES (%s{', %s' * len(VALUES)})", rows)
    same = ", ".join(
        f"a.c{n} <=> b.c{n} AND HEX(a.c{n}) <=> HEX(b.c{n})" if "CHAR" in kind else f"a.c{n} <=> b.c{n}"
        for n, kind in enumerate(VALUES)
    )
    for name, form in FORMS.items():
        db.execute("SET sql_mode = CONCAT(@@global.sql_mode, %s)", (",NO_BACKSLASH_ESCAPES" if name == "stream" else "",))
        db.execute("DELETE FROM b")
        assert db.insert("b", form(db, t"SELECT * FROM a WHERE id >= {0}")) == count
        compared = db.query(f"SELECT {same} FROM a JOIN b USING (id)")
        assert len(compared) == count
        assert {kind for row in compared for kind, is_same in zip(VALUES, row, strict=True) if not is_same} == set(), name


def test_columns_have_names_and_types(db: database.Database) -> None:
    db.execute(
        "CREATE TABLE t (i INT, u BIGINT UNSIGNED, n DECIMAL(10,2), w DECIMAL(65,30), f FLOAT, s TEXT, b BLOB, d DATE, at DATETIME, ti TIME)"
    )
    kinds = [pa.int64(), pa.uint64(), pa.decimal128(10, 2), pa.decimal256(65, 30), pa.float32(), pa.string(), pa.binary(),
             pa.date32(), pa.timestamp("us"), pa.duration("us")]  # fmt: skip
    assert pa.RecordBatchReader.from_stream(db.query("SELECT * FROM t")).schema.types == kinds
    db.execute("INSERT INTO t (i, n, f) VALUES (1, 2.50, 1.2345678), (NULL, 1, NULL)")
    rows = db.query("SELECT i, n AS `the price` FROM t")
    for frame in (
        pd.DataFrame(rows),
        rows.df(),
        pl.DataFrame(rows),
        pl.DataFrame(db.stream("SELECT i, n AS `the price` FROM t")),
    ):
        assert list(frame.columns) == ["i", "the price"] and list(frame["the price"]) == [Decimal("2.5"), 1]
    assert str(rows.df()["i"].dtype) == "Int64"
    assert pl.from_arrow(db.query("SELECT SUM(n * i) a, NULL a FROM t").arrow()).to_dicts() == [
        {"a": Decimal("2.5"), "a_2": None}
    ]
    assert db.query(t"SELECT f FROM t WHERE i = {1}") == [(1.23457,)]


def test_a_stream_is_exported_in_batches(db: database.Database, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(database, "ARROW_BATCH_ROWS", 40)
    stream = db.stream("SELECT seq FROM seq_1_to_100")
    assert "first 30 rows" in stream._repr_html_() and next(stream) == (1,)
    assert [len(batch) for batch in pa.RecordBatchReader.from_stream(stream)] == [40, 40, 19]
    with db.stream("SELECT CAST(IF(seq < 50, '2020-01-01', '0000-00-00') AS DATE) d FROM seq_1_to_60") as stream:
        with pytest.raises(pa.ArrowException, match="column 'd' has a value that does not fit"):
            pa.table(stream)


def test_the_display_is_escaped_and_bounded(db: database.Database) -> None:
    html = db.query("SELECT '<script>' AS `<b>`, REPEAT('x', 5000), NULL FROM seq_1_to_500")._repr_html_()
    assert "<script>" not in html and "&lt;b&gt;" in html and "first 30 of 500 rows, 3 columns" in html and len(html) < 6000
    assert db.query("DO 1")._repr_html_() is None


def test_the_types_of_each_library(db: database.Database) -> None:
    db.execute("SET time_zone = '+02:00'")
    db.execute(
        "CREATE TABLE t (id INT, ok BOOL, n INT, tag VARCHAR(9), at DATETIME(6), clock TIME(3), doc JSON, other INT DEFAULT 7)"
    )
    columns = {
        "id": [1, 2], "ok": [True, None], "n": [3.0, None], "tag": ["a", None], "clock": [time(1, 2, 3, 4000), None],
        "at": [datetime.fromisoformat("1969-12-31 23:00:00.000001Z"), None], "doc": [[1, 2], None],
    }  # fmt: skip
    with_nanoseconds = pd.DataFrame(columns).astype({"tag": "category", "at": "datetime64[ns, Asia/Tokyo]"}).set_index("id")
    with_nanoseconds["at"] += pd.Timedelta(999, "ns")
    for frame in (with_nanoseconds, pl.DataFrame(columns).cast({"tag": pl.Categorical}), pa.table(columns)):
        db.execute("DELETE FROM t")
        assert db.insert("t", frame) == 2
        first = (1, 1, 3, "a", datetime(1970, 1, 1, 1, 0, 0, 1), timedelta(seconds=3723, milliseconds=4), "[1, 2]", 7)
        assert db.query("SELECT * FROM t ORDER BY id") == [first, (2, *[None] * 6, 7)]


def test_a_failed_insert_leaves_nothing(db: database.Database, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(frame_insert, "BATCH_ROWS", 10)
    db.execute("CREATE TABLE t (id INT PRIMARY KEY, n TINYINT)")
    ids = list(range(25))
    mistakes = {
        "1264.*'n' at row 25": pa.table({"id": ids, "n": [*ids[1:], 999]}), "1062": pa.table({"id": [*ids, 3]}),
        "column 'n' cannot be inserted: nan": pl.DataFrame({"id": ids, "n": [1.0] * 24 + [float("nan")]}),
        "column 'n' cannot.*type object": pd.DataFrame({"id": [1], "n": [object()]}), "1054": pd.DataFrame({"di": []}),
        "must be named": pd.DataFrame([(1, 2)]), "not list": [(1, 2)], "as a table": pl.Series([1]),
    }  # fmt: skip
    for message, frame in mistakes.items():
        with pytest.raises(fauna.Error, match=message):
            db.insert("t", frame)
        with db.transaction() as tx:
            tx.execute("REPLACE INTO t VALUES (-1, 0)")
            with pytest.raises(fauna.Error, match=message):
                tx.insert("t", frame)
        assert db.query("SELECT id FROM t") == [(-1,)]


def test_long_rows_and_the_event_loop(connect_args: dict[str, Any]) -> None:
    frame = pa.table({"id": [1, 2, 3], "data": [b"a", dice.randbytes(1 << 20), None]})

    async def story() -> None:
        async with aio.connect(**connect_args) as db:
            await db.execute("CREATE TABLE `a.%s` (id INT PRIMARY KEY, data LONGBLOB)")
            assert await db.insert(f"{connect_args['database']}.`a.%s`", frame) == 3
            stream = db.stream("SELECT * FROM `a.%s` ORDER BY id")
            assert await anext(stream) == (1, b"a")
            assert await stream.arrow() == frame[1:]

    asyncio.run(story())


def test_pyarrow_is_optional() -> None:
    code = """if True:
        import sys; sys.modules["pyarrow"] = None
        from fauna import database
        rows = database.connect(path=":memory:").query("SELECT CURDATE() > 0 AS n")
        assert "pandas" not in sys.modules and "numpy" not in sys.modules and rows.df()["n"][0] == 1
        rows.arrow()"""
    assert "pip install 'faunasql[arrow]'" in subprocess.run([sys.executable, "-c", code], capture_output=True, text=True).stderr
