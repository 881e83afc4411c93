"""The aggregates, as plain aggregates and over sliding windows; expectations are MariaDB 10.11's."""

from __future__ import annotations

import random
import statistics
from typing import Any

import apsw
import pytest

from fauna.sql.functions.aggregates import WindowVariance
from fauna.sql.functions.registry import AGGREGATES, ArgInfo
from fauna.sql.functions.sqlite import register_all
from fauna.sqltypes import SqlType


@pytest.fixture
def connection() -> apsw.Connection:
    found = apsw.Connection(":memory:")
    register_all(found)
    found.execute("CREATE TABLE n (id INTEGER PRIMARY KEY, i, s)")
    rows = [(1, 5, "x"), (2, None, "é"), (3, 7, "X"), (4, 9, None)]
    found.executemany("INSERT INTO n VALUES (?,?,?)", rows)
    return found


def _value(connection: apsw.Connection, expression: str, where: str = "") -> Any:
    return connection.execute(f"SELECT {expression} FROM n {where}").get


@pytest.mark.parametrize(
    ("expression", "expected"),
    [
        ("a_bit_and(i)", 1),
        ("a_bit_or(i)", 15),
        ("a_bit_xor(i)", 11),
        ("a_var_pop(CAST(i AS REAL))", 2.6666666666666665),
        ("a_std(CAST(i AS REAL))", 1.632993161855452),
        ("a_var_samp(CAST(i AS REAL))", 4.0),
        ("a_stddev_samp(CAST(i AS REAL))", 2.0),
        ("a_json_arrayagg(i, 'i')", "[5,null,7,9]"),
        ("a_json_arrayagg(s, 's')", '["x","é","X",null]'),
        ("a_json_objectagg(s, i, 'si')", '{"x":5, "é":null, "X":7}'),
    ],
)
def test_aggregates(connection: apsw.Connection, expression: str, expected: Any) -> None:
    assert _value(connection, expression) == expected


@pytest.mark.parametrize(
    ("expression", "expected"),
    [
        ("a_bit_and(i)", b"\xff" * 8),
        ("a_bit_or(i)", 0),
        ("a_bit_xor(i)", 0),
        ("a_std(i)", None),
        ("a_var_samp(i)", None),
        ("a_json_arrayagg(i, 'i')", None),
        ("a_json_objectagg(s, i, 'si')", None),
    ],
)
def test_no_rows(connection: apsw.Connection, expression: str, expected: Any) -> None:
    assert _value(connection, expression, "WHERE id < 0") == expected


def test_windows(connection: apsw.Connection) -> None:
    """Rows leave a sliding window one by one; the answers are those of the rows that are left."""
    for expression in ("a_bit_or(i)", "a_bit_and(i)", "a_json_arrayagg(s, 's')"):
        sliding = [
            row[0]
            for row in connection.execute(
                f"SELECT {expression} OVER (ORDER BY id ROWS BETWEEN 1 PRECEDING AND CURRENT ROW) FROM n ORDER BY id"
            )
        ]
        for index, value in enumerate(sliding):
            assert value == _value(connection, expression, f"WHERE id BETWEEN {index} AND {index + 1}"), (expression, index)


def test_deviation_in_a_window(connection: apsw.Connection) -> None:
    connection.execute("DELETE FROM n WHERE i IS NULL")
    rows = connection.execute(
        "SELECT a_window_std(CAST(i AS REAL)) OVER (ORDER BY id ROWS BETWEEN 1 PRECEDING AND CURRENT ROW) FROM n"
    )
    assert [row[0] for row in rows] == pytest.approx([0.0, 1.0, 1.0])


@pytest.mark.parametrize("width", [1, 3, 50, 51, 120])
def test_a_moving_variance_forgets_outliers(width: int) -> None:
    dice, moving = random.Random(width), WindowVariance(sample=False, root=False)
    values = [dice.choices([dice.uniform(0, 9), None, 1e15], [200, 20, 1])[0] for _ in range(600)]
    for end, value in enumerate(values, 1):
        moving.step(value)
        if end > width:
            moving.inverse(values[end - width - 1])
        frame = [each for each in values[max(end - width, 0) : end] if each is not None]
        assert moving.value() == (pytest.approx(statistics.pvariance(frame), rel=1e-9) if frame else None)


def test_every_aggregate_has_a_type() -> None:
    from fauna.sqltypes import Kind

    for aggregate in AGGREGATES.values():
        infos = [ArgInfo(SqlType(Kind.INT, 11), True, lambda: None)] * len(aggregate.args)
        assert isinstance(aggregate.result(infos), SqlType)
