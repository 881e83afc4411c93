"""The arguments of functions."""

from __future__ import annotations

import pytest

from fauna.errors import SqlError
from fauna.session.session import Session
from fauna.sqltypes import BIGINT_TYPE, Kind, decimal_type
from tests.unit.session.conftest import rows
from tests.unit.session.running import run_on


# Arguments of temporal functions and comparisons whose type or value decides how they are read.
@pytest.mark.parametrize(
    ("name", "width"), [("NOW", 19), ("SYSDATE", 19), ("UTC_TIMESTAMP", 19), ("CURTIME", 8), ("UTC_TIME", 8)]
)
def test_the_precision_of_a_clock_takes_effect(session, name, width):
    for digits in (6, 2, 4):
        expected = [(width + 1 + digits,)]
        assert rows(session, f"SELECT LENGTH({name}(1 + {digits - 1}))") == expected
        assert list(run_on(session, f"SELECT LENGTH({name}(?))", [(BIGINT_TYPE, digits)]).rows) == expected
    with pytest.raises(SqlError) as refused:
        rows(session, f"SELECT {name}(seq) FROM seq_1_to_3")
    assert refused.value.errno == 1064


def test_a_number_is_a_constant_format(session):
    result = session.execute("SELECT STR_TO_DATE('2020', 2020)", inline=False)
    assert result.columns[0].sql_type.kind is Kind.DATE


@pytest.mark.parametrize(("condition", "years"), [("> {}", [2030]), ("= {}", [2024]), ("IN ({}, 99)", [1999, 2024])])
def test_a_whole_number_of_any_type_is_a_two_digit_year(session, condition, years):
    run_on(session, "CREATE TABLE d.t (y YEAR, KEY (y))")
    run_on(session, "INSERT INTO d.t VALUES (1999), (2024), (2030)")
    query, expected = f"SELECT y FROM d.t WHERE y {condition} ORDER BY y", [(year,) for year in years]
    for literal in ("24", "24.0", "24e0", "2024.0"):
        assert rows(session, query.format(literal)) == expected
    assert list(run_on(session, query.format("?"), [(decimal_type(2, 0), 24)]).rows) == expected


@pytest.mark.parametrize("value", ["50", "FLOOR(1.5)"])
def test_a_year_as_a_bound_converts_no_constant(session, value):
    run_on(session, "CREATE TABLE d.t (y YEAR)")
    run_on(session, "INSERT INTO d.t VALUES (1999), (2020)")
    assert rows(session, f"SELECT y FROM d.t WHERE {value} BETWEEN 1 AND y ORDER BY y") == [(1999,), (2020,)]
    assert rows(session, "SELECT y FROM d.t WHERE 20 IN (y, 7)") == []


def test_a_zero_fraction_is_not_shown(session: Session) -> None:
    """FROM_UNIXTIME of a DOUBLE or a text shows a fraction only if there is one.  The values are MariaDB's."""
    session.execute("SET time_zone = '+00:00'", inline=False)
    found = rows(session, "SELECT FROM_UNIXTIME(1e0), FROM_UNIXTIME(CONCAT(1)), FROM_UNIXTIME(1.5e0)")
    assert found == [("1970-01-01 00:00:01", "1970-01-01 00:00:01", "1970-01-01 00:00:01.500000")]


@pytest.mark.parametrize("call", ["SUM(u)", "ABS(i)", "CAST(i AS SIGNED)", "u & 1", "-u", "YEAR(u)"])
def test_the_conversion_is_refused(session, call):
    """Functions that need a number or a date refuse a UUID or an address, with MariaDB's error number."""
    run_on(session, "CREATE DATABASE ids")
    run_on(session, "CREATE TABLE ids.t (u UUID, i INET4)")
    with pytest.raises(SqlError) as raised:
        rows(session, f"SELECT {call} FROM ids.t")
    assert raised.value.errno == 4079
