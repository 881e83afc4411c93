"""Geometry functions that are computed from the coordinates without a library.

They cover parts, length, area, bounding rectangles, spherical distances, and the relation of a point to another geometry.
Relations between lines or surfaces, and operations on two geometries, are in `shapes`.

A geometry without the requested part or measure gives NULL, as in MariaDB.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from itertools import pairwise
from typing import TYPE_CHECKING, Any, Final

from fauna.errors import error
from fauna.sql.functions.figures import (
    COLLECTION,
    LINE,
    MULTILINE,
    MULTIPOINT,
    MULTIPOLYGON,
    POINT,
    POLYGON,
    Box,
    Figure,
    Line,
    Point,
    figure_of,
    srid_of,
    stored,
)
from fauna.sql.functions.registry import Arg, Function
from fauna.sql.functions.registry import register_geometry_function as register
from fauna.sql.functions.results import fixed, int_type
from fauna.sqltypes import BYTES_MAX, Kind, SqlType

if TYPE_CHECKING:
    from fractions import Fraction

EARTH_RADIUS_M: Final = 6370986.0
GEOMETRY: Final = fixed(SqlType(Kind.LONGBLOB, BYTES_MAX[Kind.LONGBLOB]))
DOUBLE: Final = fixed(SqlType(Kind.DOUBLE, 23, 31))
BOOL: Final = int_type(1)
_COUNT: Final = int_type(10)
_MANY: Final = (MULTIPOINT, MULTILINE, MULTIPOLYGON, COLLECTION)
_ROUNDING: Final = 1e-14  # relative error of a product of differences of doubles, with a margin


# ── one geometry ──


def _one(names: str, work: Callable[..., Any], result: Any, *kinds: int, numbered: bool = False) -> None:
    """Register a function of one geometry of these kinds, and with `numbered` of a number too. A result keeps the SRID."""

    def call(data: bytes, *more: Any) -> Any:
        figure = figure_of(data)
        found = None if figure is None or kinds and figure.kind not in kinds else work(figure, *more)
        return stored(found, srid_of(data)) if isinstance(found, Figure) else found

    name, *synonyms = names.split()
    register(Function(name, (Arg.BYTES, Arg.INTEGER)[: 1 + numbered], 1 + numbered, 1 + numbered, result, call), *synonyms)


def _nth(kind: int, parts: Sequence[Any], number: int) -> Figure | None:
    return Figure(kind, parts[number - 1]) if 0 < number <= len(parts) else None


def _member(figure: Figure, number: int) -> Figure | None:
    return figure.parts[number - 1] if 0 < number <= len(figure.parts) else None


def _envelope(figure: Figure) -> Figure:
    box = figure.box()
    if box is None:
        return Figure(COLLECTION, [])
    left, low, right, high = box
    return Figure(POLYGON, [[(left, low), (right, low), (right, high), (left, high), (left, low)]])


def _length(figure: Figure) -> float | None:
    if any(each.kind == POLYGON for each in figure.simple()):
        return None
    lines = [parts for kind, parts in figure.simple() if kind == LINE]
    return sum([sum([_point_distance(one, other) for one, other in pairwise(line)]) for line in lines], 0.0)


def _point_distance(one: Point, other: Point) -> float:
    across, up = one[0] - other[0], one[1] - other[1]
    return math.sqrt(across * across + up * up)


def _area(figure: Figure) -> float:
    polygons = [parts for kind, parts in figure.simple() if kind == POLYGON and parts]
    return sum([_enclosed(rings[0]) - sum(map(_enclosed, rings[1:])) for rings in polygons], 0.0)


def _enclosed(ring: Line) -> float:
    return abs(sum([(x0 + x1) * (y0 - y1) for (x0, y0), (x1, y1) in pairwise(ring)])) / 2


def _is_closed(figure: Figure) -> int:
    """Return whether a line is closed; -1 for any other geometry."""
    return int(all(line[:1] == line[-1:] for line in figure.lines())) if figure.kind in (LINE, MULTILINE) else -1


_one("ST_DIMENSION DIMENSION", lambda figure: max([each.kind - POINT for each in figure.simple()], default=0), _COUNT)
_one("ST_ISEMPTY ISEMPTY", lambda figure: int(figure.box() is None), BOOL)
_one("ST_ISCLOSED ISCLOSED", _is_closed, BOOL)
_one("ST_NUMPOINTS NUMPOINTS", lambda line: len(line.parts), _COUNT, LINE)
_one("ST_NUMINTERIORRINGS NUMINTERIORRINGS", lambda polygon: len(polygon.parts[1:]), _COUNT, POLYGON)
_one("ST_NUMGEOMETRIES NUMGEOMETRIES", lambda many: len(many.parts), _COUNT, *_MANY)
_one("ST_LENGTH GLENGTH", _length, DOUBLE, POINT, LINE, MULTILINE, COLLECTION)
_one("ST_AREA AREA", _area, DOUBLE, POINT, LINE, POLYGON, MULTIPOLYGON, COLLECTION)
_one("ST_STARTPOINT STARTPOINT", lambda line: _nth(POINT, line.parts, 1), GEOMETRY, LINE)
_one("ST_ENDPOINT ENDPOINT", lambda line: _nth(POINT, line.parts, len(line.parts)), GEOMETRY, LINE)
_one("ST_POINTN POINTN", lambda line, number: _nth(POINT, line.parts, number), GEOMETRY, LINE, numbered=True)
_one("ST_EXTERIORRING EXTERIORRING", lambda polygon: _nth(LINE, polygon.parts, 1), GEOMETRY, POLYGON)
_one("ST_INTERIORRINGN INTERIORRINGN", lambda polygon, at: _nth(LINE, polygon.parts[1:], at), GEOMETRY, POLYGON, numbered=True)
_one("ST_GEOMETRYN GEOMETRYN", _member, GEOMETRY, *_MANY, numbered=True)
_one("ST_ENVELOPE ENVELOPE", _envelope, GEOMETRY)


# ── the rectangles around two ──


def _touch(one: Box, other: Box) -> bool:
    if not _meet(one, other):
        return False
    return one[2] == other[0] or other[2] == one[0] or one[3] == other[1] or other[3] == one[1]


def _meet(one: Box, other: Box) -> bool:
    return one[0] <= other[2] and other[0] <= one[2] and one[1] <= other[3] and other[1] <= one[3]


def _holds(one: Box, other: Box) -> bool:
    return one[0] <= other[0] and one[1] <= other[1] and one[2] >= other[2] and one[3] >= other[3]


def _overlap(one: Box, other: Box) -> bool:
    """Return whether two rectangles share an area without either containing the other."""
    wide = min(one[2], other[2]) > max(one[0], other[0]) and min(one[3], other[3]) > max(one[1], other[1])
    return wide and not _holds(one, other) and not _holds(other, one)


def box_of(data: bytes) -> Box | None:
    figure = figure_of(data)
    return None if figure is None else figure.box()


def _boxes(names: str, test: Callable[[Box, Box], bool]) -> None:
    def call(one: bytes, other: bytes) -> int | None:
        first, second = box_of(one), box_of(other)
        return None if first is None or second is None else int(test(first, second))

    name, *synonyms = names.split()
    register(Function(name, (Arg.BYTES,), 2, 2, BOOL, call), *synonyms)


_boxes("MBRCONTAINS CONTAINS", _holds)
_boxes("MBRWITHIN WITHIN", lambda one, other: _holds(other, one))
_boxes("MBRINTERSECTS INTERSECTS", _meet)
_boxes("MBRDISJOINT DISJOINT", lambda one, other: not _meet(one, other))
_boxes("MBREQUAL MBREQUALS EQUALS", lambda one, other: one == other)
_boxes("MBRTOUCHES TOUCHES", _touch)
_boxes("MBROVERLAPS OVERLAPS", _overlap)


# ── a point and another geometry ──


def covers(figure: Figure, point: Point) -> bool:
    """Return whether the point is inside the figure or on its boundary, without rounding errors."""
    if any(_is_on(line, point) for line in figure.lines()):
        return True
    return any(sum([_crossings(ring, point) for ring in parts]) % 2 for kind, parts in figure.simple() if kind == POLYGON)


def _is_on(line: Line, point: Point) -> bool:
    x, y = point
    return point in line or any(
        (a[1] <= y <= b[1] or b[1] <= y <= a[1]) and (a[0] <= x <= b[0] or b[0] <= x <= a[0]) and not _side(a, b, point)
        for a, b in pairwise(line)
    )


def _crossings(ring: Line, point: Point) -> int:
    """Count how often a ray from the point to the right crosses the ring."""
    y = point[1]
    return sum([(_side(a, b, point) > 0) == (b[1] > y) for a, b in pairwise(ring) if (a[1] > y) != (b[1] > y)])


def _side(a: Point, b: Point, point: Point) -> float | Fraction:
    """Return the orientation of a point: positive if it is left of the line from a to b, 0 if it is collinear."""
    from fractions import Fraction

    left, right = (b[0] - a[0]) * (point[1] - a[1]), (b[1] - a[1]) * (point[0] - a[0])
    if abs(left - right) > _ROUNDING * (abs(left) + abs(right)) or not math.isfinite(left + right):
        return left - right
    ax, ay, bx, by, x, y = map(Fraction, (*a, *b, *point))
    return (bx - ax) * (y - ay) - (by - ay) * (x - ax)


def distance(figure: Figure, point: Point) -> float | None:
    """Return the distance to the figure's nearest point; None if the figure is empty."""
    if covers(figure, point):
        return 0.0
    ways = [way for line in figure.lines() for way in pairwise([*line, *line[-1:]])]
    return min([_to_way(a, b, point) for a, b in ways], default=None)


def _to_way(a: Point, b: Point, point: Point) -> float:
    across, up = b[0] - a[0], b[1] - a[1]
    along, square = (point[0] - a[0]) * across + (point[1] - a[1]) * up, across * across + up * up
    if not 0 < along < square:
        return _point_distance(a if along <= 0 else b, point)
    return abs(float(_side(a, b, point))) / math.sqrt(square)


# ── on the globe ──


def _on_sphere(one: bytes, other: bytes, radius: float = EARTH_RADIUS_M) -> float | None:
    """Return the great-circle distance in metres between the nearest points, given as longitude and latitude."""
    first, second = figure_of(one), figure_of(other)
    if first is None or second is None:
        return None
    if radius <= 0 or not {first.kind, second.kind} <= {POINT, MULTIPOINT}:
        raise error("GIS_UNSUPPORTED_ARGUMENT", "st_distance_sphere")
    arcs = (_arc(_place(a.parts), _place(b.parts)) for a in first.simple() for b in second.simple())
    least = min(arcs, default=None)
    return None if least is None else least * radius


def _place(point: Point) -> Point:
    """Check a longitude and latitude, and convert them to radians."""
    for degrees, most, what in zip(point, (180, 90), ("Longitude", "Latitude"), strict=True):
        if not -most <= degrees <= most:
            raise error("GIS_OUT_OF_RANGE", f"{what} should be [-{most},{most}]", "ST_Distance_Sphere")
    return math.radians(point[0]), math.radians(point[1])


def _arc(one: Point, other: Point) -> float:
    """Return the angle between two places, by the haversine formula."""
    (x1, y1), (x2, y2) = one, other
    half = math.sin((y2 - y1) / 2) ** 2 + math.cos(y1) * math.cos(y2) * math.sin((x2 - x1) / 2) ** 2
    return 2 * math.asin(min(1.0, math.sqrt(half)))


register(Function("ST_DISTANCE_SPHERE", (Arg.BYTES, Arg.BYTES, Arg.REAL), 2, 3, DOUBLE, _on_sphere))
