"""Searches by a SPATIAL key read its R*Tree, and what they find is what a scan finds."""

from __future__ import annotations

import random

import pytest

from fauna.session.session import Session
from tests.unit.session.running import run_on

from .conftest import rows

BOX = "ST_GeomFromText('POLYGON((10 10,10 20,20 20,20 10,10 10))')"


@pytest.fixture
def places(session: Session) -> Session:
    run_on(session, "CREATE TABLE places (id INT PRIMARY KEY, g GEOMETRY NOT NULL, SPATIAL KEY at (g))")
    chosen = random.Random(5)
    values = [(number, chosen.uniform(0, 100), chosen.uniform(0, 100)) for number in range(500)]
    run_on(session, f"INSERT INTO places VALUES {', '.join([f'({n}, POINT({x}, {y}))' for n, x, y in values])}")
    return session


def test_the_key_is_used(places: Session) -> None:
    [found] = rows(places, f"ANALYZE SELECT id FROM places WHERE MBRContains({BOX}, g)")
    assert found[2:6] == ("places", "range", "at", "at")
    assert 0 < float(str(found[9])) < 50  # of 500
    [found] = rows(places, f"ANALYZE SELECT id FROM places WHERE NOT MBRDisjoint(g, {BOX})")
    assert float(str(found[9])) == 500


@pytest.mark.parametrize("test", ["MBRContains({0}, g)", "ST_Within(g, {0})", "ST_Intersects(g, {0})", "ST_Contains({0}, g)"])
def test_it_finds_what_a_scan_finds(places: Session, test: str) -> None:
    condition = test.format(BOX)
    by_key = rows(places, f"SELECT id FROM places WHERE {condition} ORDER BY id")
    assert by_key == rows(places, f"SELECT id FROM places WHERE {condition} + 0 = 1 ORDER BY id") != []


def test_a_parameter_is_looked_up(places: Session) -> None:
    run_on(places, f"SET @box = {BOX}")
    run_on(places, "PREPARE near FROM 'SELECT COUNT(*) FROM places WHERE MBRContains(?, g)'")
    expected = rows(places, f"SELECT COUNT(*) FROM places WHERE MBRContains({BOX}, g)")
    assert rows(places, "EXECUTE near USING @box") == expected
    run_on(places, "SET @box = NULL")
    assert rows(places, "EXECUTE near USING @box") == [(0,)]


def test_what_is_no_json_is_no_geometry(session: Session) -> None:
    """A golden script cannot cover this, because MariaDB's result differs between runs."""
    assert rows(session, "SELECT ST_GeomFromGeoJSON('no json')") == [(None,)]
    assert [row[1] for row in rows(session, "SHOW WARNINGS")] == [4038]
