"""What is measured and compared of geometries, and how they are combined: by shapely, which is GEOS in Python.

For: accessors, measures, relations and operations over geometries as MySQL stores them, and GeoJSON.
Not for: their text and binary forms and the constructors, which need no library (see `geometry`).

shapely is an extra of the package and loaded when it is first asked for: it takes 30 MB of memory.  Without it these functions
are error 1235, which says how to get it.

Where MariaDB differs from the standard it is followed: what lies on a border is contained, and what has no such measure is NULL.
"""

from __future__ import annotations

import importlib.util
import json
import math
import struct
from collections.abc import Callable, Sequence
from typing import Any, Final

from fauna.answer import BYTES_MAX, Kind, SqlType
from fauna.errors import error, unsupported
from fauna.plan.context import current
from fauna.sql.functions.information import leave_the_event_loop
from fauna.sql.functions.registry import Arg, Function
from fauna.sql.functions.registry import register_of_shapes as register
from fauna.sql.functions.results import BLOB_WIDTH, fixed, int_type, text_of

Shape = Any  # shapely has no types
EARTH_RADIUS_M: Final = 6370986.0
_GEOMETRY: Final = fixed(SqlType(Kind.LONGBLOB, BYTES_MAX[Kind.LONGBLOB]))
_DOUBLE: Final = fixed(SqlType(Kind.DOUBLE, 23, 31))
_BOOL: Final = int_type(1)
_COUNT: Final = int_type(10)
_BLOB: Final = Arg.BYTES


_loaded: list[Any] = []
"""shapely, once all of it is there: while one thread loads it, `sys.modules` has a part of it."""


def _library() -> Any:
    if _loaded:
        return _loaded[0]
    if importlib.util.find_spec("shapely") is None:
        raise unsupported("geometry functions without shapely; install it: pip install 'faunasql[geometry]'")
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
    found: bytes = _library().to_wkb(shape, byte_order=1, output_dimension=2)
    return struct.pack("<I", srid) + found


def _of_one(work: Callable[[Shape], Any], *kinds: str) -> Callable[..., Any]:
    """Of a geometry of one of these kinds; NULL for any other."""

    def call(data: bytes, *more: Any) -> Any:
        shape = _shape(data)
        return None if shape is None or kinds and shape.geom_type not in kinds else work(shape, *more)

    return call


def _made(work: Callable[..., Any], *kinds: str) -> Callable[..., bytes | None]:
    """The same, which makes another geometry in the same system."""
    found = _of_one(work, *kinds)
    return lambda data, *more: _stored(found(data, *more), int.from_bytes(data[:4], "little"))


def _of_two(work: Callable[[Shape, Shape], Any]) -> Callable[..., Any]:
    def call(one: bytes, other: bytes, *more: Any) -> Any:
        first, second = _shape(one), _shape(other)
        return None if first is None or second is None else work(first, second, *more)

    return call


def _nth(parts: Sequence[Shape], number: int) -> Shape | None:
    return parts[number - 1] if 0 < number <= len(parts) else None


# ── what a shape is made of ──

_LINES: Final = ("LineString", "LinearRing")
_MANY: Final = ("MultiPoint", "MultiLineString", "MultiPolygon", "GeometryCollection")


def _point_at(line: Shape, number: int) -> Shape | None:
    coordinates = list(line.coords)
    return _library().Point(coordinates[number - 1]) if 0 < number <= len(coordinates) else None


def _line(ring: Shape | None) -> Shape | None:
    return None if ring is None else _library().LineString(ring.coords)


def _envelope(shape: Shape) -> Shape:
    left, low, right, high = shape.bounds
    return _library().Polygon([(left, low), (right, low), (right, high), (left, high), (left, low)])


def _length(shape: Shape) -> float | None:
    if shape.geom_type in ("Polygon", "MultiPoint", "MultiPolygon"):
        return None
    return float(shape.length)


def _area(shape: Shape) -> float | None:
    return None if shape.geom_type in ("MultiPoint", "MultiLineString") else float(shape.area)


def _dimension(shape: Shape) -> int:
    return int(_library().get_dimensions(shape))


def _one(name: str, work: Callable[..., Any], result: Any, *synonyms: str, more: tuple[Arg, ...] = ()) -> None:
    register(Function(name, (_BLOB, *more), 1 + len(more), 1 + len(more), result, work), *synonyms)


_one("ST_DIMENSION", _of_one(_dimension), _COUNT, "DIMENSION")
_one("ST_ISEMPTY", _of_one(lambda shape: int(shape.is_empty)), _BOOL, "ISEMPTY")
_one("ST_ISSIMPLE", _of_one(lambda shape: int(shape.is_simple)), _BOOL, "ISSIMPLE")
_one("ST_ISCLOSED", _of_one(lambda shape: int(shape.is_closed), *_LINES, "MultiLineString"), _BOOL, "ISCLOSED")
_one("ST_ISRING", _of_one(lambda shape: int(shape.is_ring), *_LINES), _BOOL, "ISRING")
_one("ST_NUMPOINTS", _of_one(lambda shape: len(shape.coords), *_LINES), _COUNT, "NUMPOINTS")
_one("ST_NUMINTERIORRINGS", _of_one(lambda shape: len(shape.interiors), "Polygon"), _COUNT, "NUMINTERIORRINGS")
_one("ST_NUMGEOMETRIES", _of_one(lambda shape: len(shape.geoms), *_MANY), _COUNT, "NUMGEOMETRIES")
_one("ST_LENGTH", _of_one(_length), _DOUBLE, "GLENGTH")
_one("ST_AREA", _of_one(_area), _DOUBLE, "AREA")
_one("ST_STARTPOINT", _made(lambda shape: _point_at(shape, 1), *_LINES), _GEOMETRY, "STARTPOINT")
_one("ST_ENDPOINT", _made(lambda shape: _point_at(shape, len(shape.coords)), *_LINES), _GEOMETRY, "ENDPOINT")
_one("ST_POINTN", _made(_point_at, *_LINES), _GEOMETRY, "POINTN", more=(Arg.INTEGER,))
_one("ST_EXTERIORRING", _made(lambda shape: _line(shape.exterior), "Polygon"), _GEOMETRY, "EXTERIORRING")
_one(
    "ST_INTERIORRINGN", _made(lambda shape, number: _line(_nth(shape.interiors, number)), "Polygon"), _GEOMETRY,
    "INTERIORRINGN", more=(Arg.INTEGER,),
)  # fmt: skip
_one(
    "ST_GEOMETRYN", _made(lambda shape, number: _nth(shape.geoms, number), *_MANY), _GEOMETRY, "GEOMETRYN",
    more=(Arg.INTEGER,),
)  # fmt: skip
_one("ST_ENVELOPE", _made(_envelope), _GEOMETRY, "ENVELOPE")
_one("ST_CENTROID", _made(lambda shape: shape.centroid, "Polygon", "MultiPolygon"), _GEOMETRY, "CENTROID")
_one("ST_CONVEXHULL", _made(lambda shape: shape.convex_hull), _GEOMETRY, "CONVEXHULL")
_one("ST_BOUNDARY", _made(lambda shape: shape.boundary), _GEOMETRY, "BOUNDARY")
_one("ST_POINTONSURFACE", _made(lambda shape: shape.point_on_surface(), "Polygon", "MultiPolygon"), _GEOMETRY, "POINTONSURFACE")
_one("ST_BUFFER", _made(lambda shape, distance: shape.buffer(distance)), _GEOMETRY, "BUFFER", more=(Arg.REAL,))


# ── two of them ──


def _pair(name: str, work: Callable[[Shape, Shape], Any], result: Any, *synonyms: str) -> None:
    register(Function(name, (_BLOB,), 2, 2, result, _of_two(work)), *synonyms)


def _combined(name: str, work: Callable[[Shape, Shape], Shape]) -> None:
    register(Function(name, (_BLOB,), 2, 2, _GEOMETRY, lambda one, other: _stored(_of_two(work)(one, other))))


_pair("ST_DISTANCE", lambda one, other: float(one.distance(other)), _DOUBLE)
_combined("ST_UNION", lambda one, other: one.union(other))
_combined("ST_INTERSECTION", lambda one, other: one.intersection(other))
_combined("ST_DIFFERENCE", lambda one, other: one.difference(other))
_combined("ST_SYMDIFFERENCE", lambda one, other: one.symmetric_difference(other))
_pair("ST_CONTAINS", lambda one, other: int(one.covers(other)), _BOOL)
_pair("ST_WITHIN", lambda one, other: int(one.covered_by(other)), _BOOL)
_pair("ST_INTERSECTS", lambda one, other: int(one.intersects(other)), _BOOL)
_pair("ST_DISJOINT", lambda one, other: int(one.disjoint(other)), _BOOL)
_pair("ST_EQUALS", lambda one, other: int(one.equals(other)), _BOOL)
_pair("ST_TOUCHES", lambda one, other: int(one.touches(other)), _BOOL)
_pair("ST_OVERLAPS", lambda one, other: int(one.overlaps(other)), _BOOL)


def _crosses(one: Shape, other: Shape) -> int | None:
    """Of a surface that is not said."""
    return None if one.geom_type in ("Polygon", "MultiPolygon") else int(one.crosses(other))


_pair("ST_CROSSES", _crosses, _BOOL, "CROSSES")


def _relate(one: Shape, other: Shape, pattern: str) -> int:
    return int(one.relate_pattern(other, pattern.upper()))


register(Function("ST_RELATE", (_BLOB, _BLOB, Arg.STRING), 3, 3, _BOOL, _of_two(_relate)))  # type: ignore[arg-type]


# ── the rectangles around them ──

Box = tuple[float, float, float, float]  # left, low, right, high


def _touch(one: Box, other: Box) -> bool:
    if not _meet(one, other):
        return False
    return one[2] == other[0] or other[2] == one[0] or one[3] == other[1] or other[3] == one[1]


def _meet(one: Box, other: Box) -> bool:
    return one[0] <= other[2] and other[0] <= one[2] and one[1] <= other[3] and other[1] <= one[3]


def _holds(one: Box, other: Box) -> bool:
    return one[0] <= other[0] and one[1] <= other[1] and one[2] >= other[2] and one[3] >= other[3]


def _overlap(one: Box, other: Box) -> bool:
    """They share a surface, and neither holds the other."""
    wide = min(one[2], other[2]) > max(one[0], other[0]) and min(one[3], other[3]) > max(one[1], other[1])
    return wide and not _holds(one, other) and not _holds(other, one)


def _boxes(test: Callable[[Box, Box], bool]) -> Callable[[Shape, Shape], int | None]:
    def work(one: Shape, other: Shape) -> int | None:
        return None if one.is_empty or other.is_empty else int(test(one.bounds, other.bounds))

    return work


_pair("MBRCONTAINS", _boxes(_holds), _BOOL, "CONTAINS")
_pair("MBRWITHIN", _boxes(lambda one, other: _holds(other, one)), _BOOL, "WITHIN")
_pair("MBRINTERSECTS", _boxes(_meet), _BOOL, "INTERSECTS")
_pair("MBRDISJOINT", _boxes(lambda one, other: not _meet(one, other)), _BOOL, "DISJOINT")
_pair("MBREQUAL", _boxes(lambda one, other: one == other), _BOOL, "MBREQUALS", "EQUALS")
_pair("MBRTOUCHES", _boxes(_touch), _BOOL, "TOUCHES")
_pair("MBROVERLAPS", _boxes(_overlap), _BOOL, "OVERLAPS")


# ── on the globe ──


def _on_sphere(one: Shape, other: Shape, radius: float = EARTH_RADIUS_M) -> float:
    """Metres along the surface between the nearest of their points, given as longitude and latitude."""
    if one.geom_type not in ("Point", "MultiPoint") or other.geom_type not in ("Point", "MultiPoint"):
        raise error("GIS_UNSUPPORTED_ARGUMENT", "st_distance_sphere")
    return min(_arc(a, b) for a in _points(one) for b in _points(other)) * radius


def _points(shape: Shape) -> list[tuple[float, float]]:
    return [(point.x, point.y) for point in getattr(shape, "geoms", [shape])]


def _arc(one: tuple[float, float], other: tuple[float, float]) -> float:
    """The angle between two places, by the haversine formula."""
    (x1, y1), (x2, y2) = [[math.radians(each) for each in place] for place in (one, other)]
    half = math.sin((y2 - y1) / 2) ** 2 + math.cos(y1) * math.cos(y2) * math.sin((x2 - x1) / 2) ** 2
    return 2 * math.asin(min(1.0, math.sqrt(half)))


register(Function("ST_DISTANCE_SPHERE", (_BLOB, _BLOB, Arg.REAL), 2, 3, _DOUBLE, _of_two(_on_sphere)))


# ── GeoJSON ──


def _as_geojson(data: bytes, digits: int | None = None) -> str | None:
    shape = _shape(data)
    if shape is None:
        return None
    return json.dumps(_written(shape.__geo_interface__, digits))


def _written(node: Any, digits: int | None) -> Any:
    """Numbers as short as they are, as MariaDB writes them."""
    if isinstance(node, dict):
        return {name: _written(value, digits) for name, value in node.items()}
    if isinstance(node, (list, tuple)):
        return [_written(each, digits) for each in node]
    if isinstance(node, float):
        rounded = node if digits is None else round(node, digits)
        return int(rounded) if rounded.is_integer() and abs(rounded) < 1e15 else rounded
    return node


def _from_geojson(text: str, option: int = 1, srid: int = 0) -> bytes | None:
    library = _library()
    try:
        tree = json.loads(text)
    except (ValueError, RecursionError) as problem:
        position = getattr(problem, "pos", 0) + 1
        current().warn("JSON_SYNTAX", 1, "st_geomfromgeojson", position)
        return None
    try:
        return _stored(_read(library, tree), srid)
    except Exception:  # noqa: BLE001 (whatever shapely says of what is no geometry)
        current().warn("GEOJSON_INCORRECT", "st_geomfromgeojson")
        return None


def _read(library: Any, tree: Any) -> Shape:
    if tree["type"] == "Feature":
        return _read(library, tree["geometry"])
    if tree["type"] == "FeatureCollection":
        return library.GeometryCollection([_read(library, each) for each in tree["features"]])
    return library.geometry.shape(tree)


register(
    Function(
        "ST_ASGEOJSON", (_BLOB, Arg.INTEGER, Arg.INTEGER), 1, 3, text_of(BLOB_WIDTH),
        lambda data, *digits: _as_geojson(data, *digits[:1]),
    )
)  # fmt: skip
register(Function("ST_GEOMFROMGEOJSON", (Arg.STRING, Arg.INTEGER, Arg.INTEGER), 1, 3, _GEOMETRY, _from_geojson))
GEOMETRIES: Final = frozenset(
    """ST_STARTPOINT ST_ENDPOINT ST_POINTN ST_EXTERIORRING ST_INTERIORRINGN ST_GEOMETRYN ST_ENVELOPE ST_CENTROID ST_CONVEXHULL
    ST_BOUNDARY ST_POINTONSURFACE ST_BUFFER ST_UNION ST_INTERSECTION ST_DIFFERENCE ST_SYMDIFFERENCE ST_GEOMFROMGEOJSON""".split()
)
"""Functions that give one."""
