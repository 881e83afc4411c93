"""Geometries to and from GeoJSON."""

from __future__ import annotations

import json
import math
from typing import Any, Final

from fauna.catalog.values import format_double
from fauna.plan.context import current
from fauna.sql.functions.figures import COLLECTION, DEPTH_MAX, LINE, POINT, POLYGON, Figure, Line, Point, figure_of, stored
from fauna.sql.functions.measures import GEOMETRY
from fauna.sql.functions.registry import Arg, Function
from fauna.sql.functions.registry import register_geometry_function as register
from fauna.sql.functions.results import BLOB_WIDTH, text_of

_TYPES: Final = ("", "Point", "LineString", "Polygon", "MultiPoint", "MultiLineString", "MultiPolygon", "GeometryCollection")


def _as_geojson(data: bytes, digits: int | None = None, options: int = 0) -> str | None:
    """Compute ST_AsGeoJSON. Odd `options` add the bounding box."""
    figure = figure_of(data)
    if figure is None:
        return None
    box = figure.box() if options & 1 else None
    head = f'"bbox": {_numbers(box, None)}, ' if box is not None else ""
    return f"{{{head}{_members(figure, digits)}}}"


def _members(figure: Figure, digits: int | None) -> str:
    if figure.kind != COLLECTION:
        return f'"type": "{_TYPES[figure.kind]}", "coordinates": {_numbers(figure, digits)}'
    members = ", ".join([f"{{{_members(each, digits)}}}" for each in figure.parts])
    return f'"type": "GeometryCollection", "geometries": [{members}]'


def _numbers(node: Any, digits: int | None) -> str:
    if isinstance(node, float):
        return format_double(node if digits is None else round(node, digits))
    return f"[{', '.join([_numbers(each, digits) for each in (node.parts if isinstance(node, Figure) else node)])}]"


def _from_geojson(text: str, option: int = 1, srid: int = 0) -> bytes | None:
    try:
        tree = json.loads(text)
    except (ValueError, RecursionError) as problem:
        current().warn("JSON_SYNTAX", 1, "st_geomfromgeojson", getattr(problem, "pos", 0) + 1)
        return None
    try:
        return stored(_read(tree, 0), srid)
    except KeyError, TypeError, ValueError, OverflowError:
        current().warn("GEOJSON_INCORRECT", "st_geomfromgeojson")
        return None


def _read(tree: Any, depth: int) -> Figure:
    if depth >= DEPTH_MAX:
        raise ValueError("the GeoJSON is nested too deeply")
    if tree["type"] == "Feature":
        return _read(tree["geometry"], depth + 1)
    members = {"FeatureCollection": "features", "GeometryCollection": "geometries"}.get(tree["type"])
    if members is not None:
        return Figure(COLLECTION, [_read(each, depth + 1) for each in tree[members]])
    return _figure(_TYPES.index(tree["type"], POINT), tree["coordinates"])


def _figure(kind: int, coordinates: Any) -> Figure:
    if not isinstance(coordinates, list) or not coordinates:
        raise ValueError("invalid coordinates")
    if kind <= LINE:
        return Figure(kind, _point(coordinates) if kind == POINT else [_point(each) for each in coordinates])
    return Figure(kind, [_ring(each) if kind == POLYGON else _figure(kind - POLYGON, each) for each in coordinates])


def _point(numbers: Any) -> Point:
    """Read a point, ignoring a third coordinate."""
    x, y = numbers[:2]
    if not (math.isfinite(x) and math.isfinite(y)):
        raise ValueError("a coordinate is not a number")
    return float(x), float(y)


def _ring(coordinates: Any) -> Line:
    """Read a ring, which must end where it begins."""
    ring: list[Point] = _figure(LINE, coordinates).parts
    return ring if ring[0] == ring[-1] else [*ring, ring[0]]


register(Function("ST_ASGEOJSON", (Arg.BYTES, Arg.INTEGER, Arg.INTEGER), 1, 3, text_of(BLOB_WIDTH), _as_geojson))
register(Function("ST_GEOMFROMGEOJSON", (Arg.STRING, Arg.INTEGER, Arg.INTEGER), 1, 3, GEOMETRY, _from_geojson))
