"""Spatial relations and operations, computed by shapely (the Python binding of GEOS).

Functions that need no library are elsewhere: formats and constructors in `geometry` and `geojson`; parts, measures, and a
point's distance and containment in `measures`.

shapely is an optional extra and is loaded on first use, because it takes 30 MB of memory.  Without it these functions raise
error 1235, which explains how to install it.

Where MariaDB differs from the standard, FaunaDB follows MariaDB: a boundary counts as contained, and an undefined measure is
NULL.
"""

from __future__ import annotations

import importlib.util
import re
import struct
from collections.abc import Callable
from typing import Any, Final

from fauna.errors import error, unsupported
from fauna.sql.functions.figures import POINT, Figure, Point, figure_of
from fauna.sql.functions.information import leave_the_event_loop
from fauna.sql.functions.measures import BOOL, DOUBLE, GEOMETRY, covers, distance
from fauna.sql.functions.registry import Arg, Function
from fauna.sql.functions.registry import register_geometry_function as register

Shape = Any  # shapely has no types
_BLOB: Final = Arg.BYTES
_POINT_BYTES: Final = 25


_loaded: list[Any] = []
"""shapely, once all of it is there: while one thread loads it, `sys.modules` has a part of it."""


def _library() -> Any:
    if _loaded:
        return _loaded[0]
    if importlib.util.find_spec("shapely") is None:
        raise unsupported("this geometry function without shapely; install it: pip install 'faunasql[geometry]'")
    leave_the_event_loop()  # others would wait while it is loaded
    import shapely

    _loaded.append(shapely)
    return shapely


def _shape(data: bytes) -> Shape | None:
    library = _library()
    try:
        return library.from_wkb(data[4:])
    except Exception:  # noqa: BLE001 (the library's errors have no common class but this): these bytes are no geometry
        return None


def _stored(shape: Shape | None, srid: int = 0) -> bytes | None:
    if shape is None:
        return None
    if shape.is_empty:  # only a collection can be empty in MySQL's format
        shape = _library().GeometryCollection()
    found: bytes = _library().to_wkb(shape, byte_order=1, output_dimension=2)
    return struct.pack("<I", srid) + found


def _computed(work: Callable[..., Any], *arguments: Any) -> Any:
    """Call GEOS, and raise error 1210 if it fails, as for overflowing coordinates or a self-intersecting polygon."""
    try:
        return work(*arguments)
    except _library().GEOSException as failure:
        raise error("WRONG_ARGUMENTS", f"a geometry function ({str(failure).strip()})") from None


def _bounded(work: Callable[..., Any], count: int) -> Callable[..., Any]:
    """Wrap an operation whose cost grows with the crossings of its first `count` arguments."""

    def call(*arguments: Any) -> Any:
        from fauna.sql.functions.crossings import SMALL_POINTS, check_crossings

        library, shapes = _library(), arguments[:count]
        if sum(library.get_num_coordinates(shape) for shape in shapes) > SMALL_POINTS:
            leave_the_event_loop()
            check_crossings(library, shapes)
        return work(*arguments)

    return call


def _of_one(work: Callable[[Shape], Any], *kinds: str) -> Callable[..., Any]:
    """Wrap a function of one geometry, so that it returns NULL unless the geometry is of one of `kinds`."""

    def call(data: bytes, *more: Any) -> Any:
        shape = _shape(data)
        return None if shape is None or kinds and shape.geom_type not in kinds else _computed(work, shape, *more)

    return call


def _made(work: Callable[..., Any], *kinds: str) -> Callable[..., bytes | None]:
    """Wrap, like `_of_one`, a function that returns a geometry in the same reference system."""
    found = _of_one(work, *kinds)
    return lambda data, *more: _stored(found(data, *more), int.from_bytes(data[:4], "little"))


def _of_two(work: Callable[[Shape, Shape], Any]) -> Callable[..., Any]:
    def call(one: bytes, other: bytes, *more: Any) -> Any:
        first, second = _shape(one), _shape(other)
        return None if first is None or second is None else _computed(_bounded(work, 2), first, second, *more)

    return call


# ── one of them ──


def _one(name: str, work: Callable[..., Any], result: Any, *synonyms: str, more: tuple[Arg, ...] = ()) -> None:
    register(Function(name, (_BLOB, *more), 1 + len(more), 1 + len(more), result, work), *synonyms)


def _buffer(shape: Shape, distance: float) -> Shape:
    return shape.buffer(distance) if distance else shape


_one("ST_ISSIMPLE", _of_one(lambda shape: int(shape.is_simple)), BOOL, "ISSIMPLE")
_one("ST_ISRING", _of_one(lambda shape: int(shape.is_ring), "LineString"), BOOL, "ISRING")
_one("ST_CENTROID", _made(lambda shape: shape.centroid, "Polygon", "MultiPolygon"), GEOMETRY, "CENTROID")
_one("ST_CONVEXHULL", _made(lambda shape: shape.convex_hull), GEOMETRY, "CONVEXHULL")
_one("ST_BOUNDARY", _made(lambda shape: shape.boundary), GEOMETRY, "BOUNDARY")
_one("ST_POINTONSURFACE", _made(lambda shape: shape.point_on_surface(), "Polygon", "MultiPolygon"), GEOMETRY, "POINTONSURFACE")
_one("ST_BUFFER", _made(_bounded(_buffer, 1)), GEOMETRY, "BUFFER", more=(Arg.REAL,))


# ── two of them ──


def _pair(name: str, work: Callable[[Shape, Shape], Any], result: Any, *synonyms: str) -> None:
    register(Function(name, (_BLOB,), 2, 2, result, _of_two(work)), *synonyms)


def _combined(name: str, work: Callable[[Shape, Shape], Shape]) -> None:
    register(Function(name, (_BLOB,), 2, 2, GEOMETRY, lambda one, other: _stored(_of_two(work)(one, other))))


def _mostly_of_points(
    name: str, work: Callable[[Shape, Shape], Any], result: Any, of_point: Callable[[Figure, Point], Any], *places: int
) -> None:
    """Wrap a function so that `of_point` replaces the library when an argument at one of these positions is a point."""
    of_shapes = _of_two(work)

    def call(*both: bytes) -> Any:
        for place in places:
            if len(both[place]) == _POINT_BYTES:
                point, figure = figure_of(both[place]), figure_of(both[1 - place])
                if point is not None and point.kind == POINT and figure is not None:
                    return of_point(figure, point.parts) if figure.parts else None
        return of_shapes(*both)

    register(Function(name, (_BLOB,), 2, 2, result, call))


def _covers(figure: Figure, point: Point) -> int:
    return int(covers(figure, point))


_mostly_of_points("ST_DISTANCE", lambda one, other: float(one.distance(other)), DOUBLE, distance, 0, 1)
_mostly_of_points("ST_CONTAINS", lambda one, other: int(one.covers(other)), BOOL, _covers, 1)
_mostly_of_points("ST_WITHIN", lambda one, other: int(one.covered_by(other)), BOOL, _covers, 0)
_mostly_of_points("ST_INTERSECTS", lambda one, other: int(one.intersects(other)), BOOL, _covers, 0, 1)
_mostly_of_points("ST_DISJOINT", lambda one, other: int(one.disjoint(other)), BOOL, lambda *both: 1 - _covers(*both), 0, 1)
_combined("ST_UNION", lambda one, other: one.union(other))
_combined("ST_INTERSECTION", lambda one, other: one.intersection(other))
_combined("ST_DIFFERENCE", lambda one, other: one.difference(other))
_combined("ST_SYMDIFFERENCE", lambda one, other: one.symmetric_difference(other))
_pair("ST_EQUALS", lambda one, other: int(one.equals(other)), BOOL)
_pair("ST_TOUCHES", lambda one, other: int(one.touches(other)), BOOL)
_pair("ST_OVERLAPS", lambda one, other: int(one.overlaps(other)), BOOL)


def _crosses(one: Shape, other: Shape) -> int | None:
    """Return whether `one` crosses `other`; NULL if `one` is a surface."""
    return None if one.geom_type in ("Polygon", "MultiPolygon") else int(one.crosses(other))


_pair("ST_CROSSES", _crosses, BOOL, "CROSSES")


def _relate(one: Shape, other: Shape, pattern: str) -> int | None:
    return int(one.relate_pattern(other, pattern.upper())) if re.fullmatch("[TFtf012*]{9}", pattern) else None


register(Function("ST_RELATE", (_BLOB, _BLOB, Arg.STRING), 3, 3, BOOL, _of_two(_relate)))  # type: ignore[arg-type]


GEOMETRIES: Final = frozenset(
    """ST_STARTPOINT ST_ENDPOINT ST_POINTN ST_EXTERIORRING ST_INTERIORRINGN ST_GEOMETRYN ST_ENVELOPE ST_CENTROID ST_CONVEXHULL
    ST_BOUNDARY ST_POINTONSURFACE ST_BUFFER ST_UNION ST_INTERSECTION ST_DIFFERENCE ST_SYMDIFFERENCE ST_GEOMFROMGEOJSON""".split()
)
"""Functions that give one."""
