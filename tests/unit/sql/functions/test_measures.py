"""A point's position relative to a geometry: the built-in computation agrees with the geometry library."""

from __future__ import annotations

import random
import subprocess
import sys

import pytest

from fauna.sql.functions.figures import POLYGON, Figure, figure_of, stored
from fauna.sql.functions.measures import covers, distance

WITHOUT = """
import sys
sys.modules["shapely"] = None
from fauna import database

with database.connect(path=sys.argv[1], database="d") as db:
    db.query("CREATE TABLE t (id INT PRIMARY KEY, p POINT NOT NULL, SPATIAL KEY (p))")
    db.query("INSERT INTO t VALUES (1, POINT(3, 4)), (2, POINT(30, 40))")
    box = "ST_Envelope(LINESTRING(POINT(0, 0), POINT(9, 9)))"
    what = "ST_X(p), ST_Distance(p, POINT(0, 0)), ROUND(ST_Distance_Sphere(p, POINT(3, 5))), ST_AsGeoJSON(p)"
    print(*db.query(f"SELECT {what} FROM t WHERE MBRContains({box}, p) AND ST_Within(p, {box})")[0])
"""


def test_the_commonest_searches_need_no_library(tmp_path: object) -> None:
    done = subprocess.run([sys.executable, "-c", WITHOUT, f"{tmp_path}/data"], capture_output=True, text=True, timeout=60)
    assert done.stdout == '3.0 5.0 111195.0 {"type": "Point", "coordinates": [3, 4]}\n', done.stdout + done.stderr


def test_points_at_corners_and_on_edges_are_where_the_library_finds_them() -> None:
    shapely = pytest.importorskip("shapely")
    dice = random.Random(1)
    for _ in range(60):
        hull = shapely.MultiPoint([(dice.randrange(8) / 10, dice.randrange(8) / 10) for _ in range(7)]).convex_hull
        shape = hull.difference(shapely.box(0.2, 0.3, 0.4, 0.5))
        figure = figure_of(bytes(4) + shapely.to_wkb(shape))
        assert figure is not None
        for point in [(x / 10, y / 10) for x in range(8) for y in range(8)]:
            assert covers(figure, point) == shape.covers(shapely.Point(point)), (shape, point)
            assert distance(figure, point) == pytest.approx(shape.distance(shapely.Point(point)), abs=1e-12)


def test_bytes_that_are_no_geometry() -> None:
    whole = stored(Figure(POLYGON, [[(0.0, 0.0), (1.0, 0.0), (1.0, 1.0), (0.0, 0.0)]]))
    assert all(figure_of(whole[:end]) is None for end in range(len(whole)))
    assert figure_of(whole[:9] + b"\xff\xff\xff\xff" + whole[13:]) is None
