"""Geometry values: as MySQL stores them (four bytes of SRID, then well-known binary), and to and from text.

Not for: measuring, relations between shapes, spatial indexes.  Coordinates are pairs of doubles.
"""

from __future__ import annotations

import re
import struct
from collections.abc import Callable, Iterator
from typing import Any, Final

from fauna import deferred
from fauna.catalog.values import format_double
from fauna.errors import error
from fauna.sql.functions.figures import (
    COLLECTION,
    DEPTH_MAX,
    LINE,
    MULTIPOINT,
    POINT,
    POLYGON,
    Figure,
    Line,
    figure_of,
    srid_of,
    stored,
)
from fauna.sql.functions.measures import box_of
from fauna.sql.functions.registry import Arg, Function
from fauna.sql.functions.registry import register_geometry_function as register
from fauna.sql.functions.results import BLOB_WIDTH, fixed, text_of
from fauna.sqltypes import BYTES_MAX, Kind, SqlType

_TYPES: Final = {
    "POINT": 1, "LINESTRING": 2, "POLYGON": 3, "MULTIPOINT": 4, "MULTILINESTRING": 5, "MULTIPOLYGON": 6, "GEOMETRYCOLLECTION": 7,
}  # fmt: skip
_NAMES: Final = {number: name for name, number in _TYPES.items()}
_TOKEN: Final = deferred.pattern(r"\s*(?:([A-Za-z]+)|([-+]?(?:\d+\.?\d*|\.\d+)(?:[eE][-+]?\d+)?)|(\(\)|[(),]))", re.ASCII)
_GEOMETRY: Final = SqlType(Kind.LONGBLOB, BYTES_MAX[Kind.LONGBLOB])
_BOUNDS: Final = ("x0", "y0", "x1", "y1")
# ST_PointFromText and its like: in MariaDB they take any geometry.
_SAME_FROM_TEXT: Final = tuple(
    [
        f"{prefix}{word}FROMTEXT"
        for prefix in ("ST_", "")
        for word in (
            "POINT", "LINE", "LINESTRING", "POLY", "POLYGON", "MPOINT", "MULTIPOINT", "MLINE", "MULTILINESTRING", "MPOLY",
            "MULTIPOLYGON", "GEOMCOLL", "GEOMETRYCOLLECTION",
        )
    ]
)  # fmt: skip


class _Malformed(Exception):
    """An invalid geometry, for which functions return NULL."""


# ── text to binary ──


class _Text:
    def __init__(self, text: str) -> None:
        self._tokens = self._read(text)
        self.next = next(self._tokens)

    @staticmethod
    def _read(text: str) -> Iterator[str]:
        position, text = 0, text.rstrip()
        while position < len(text):
            found = _TOKEN.match(text, position)
            if found is None:
                raise _Malformed
            position = found.end()
            yield found[found.lastindex or 0].upper()
        yield ""
        raise _Malformed

    def take(self) -> str:
        token, self.next = self.next, next(self._tokens)
        return token

    def expect(self, token: str) -> None:
        if self.take() != token:
            raise _Malformed

    def coordinate(self) -> bytes:
        try:
            return struct.pack("<dd", float(self.take()), float(self.take()))
        except ValueError:
            raise _Malformed from None

    def listed(self, read: Any, least: int = 1) -> bytes:
        """Parse a parenthesized list, and encode it as a count followed by the items."""
        self.expect("(")
        items = [read()]
        while self.next == ",":
            self.take()
            items.append(read())
        self.expect(")")
        if len(items) < least:
            raise _Malformed
        return struct.pack("<I", len(items)) + b"".join(items)

    def geometry(self, depth: int = 0) -> bytes:
        kind = _TYPES.get(self.take())
        if kind is None or depth > DEPTH_MAX:
            raise _Malformed
        return self.body(kind, depth)

    def body(self, kind: int, depth: int) -> bytes:
        head = struct.pack("<BI", 1, kind)
        if kind == 1:
            self.expect("(")
            point = self.coordinate()
            self.expect(")")
            return head + point
        if kind == 2:
            return head + self.listed(self.coordinate)
        if kind == 3:
            return head + self.listed(self._ring)
        if kind == 4:
            return head + self.listed(self._bare_point)
        if kind == 7:
            if self.next in ("EMPTY", "()"):
                self.take()
                return head + struct.pack("<I", 0)
            return head + self.listed(lambda: self.geometry(depth + 1))
        return head + self.listed(lambda: self.body(kind - 3, depth + 1))

    def _ring(self) -> bytes:
        ring = self.listed(self.coordinate, 4)
        if ring[4:20] != ring[-16:]:
            raise _Malformed  # a ring ends where it begins
        return ring

    def _bare_point(self) -> bytes:
        wrapped = self.next == "("
        if wrapped:
            self.take()
        point = struct.pack("<BI", 1, 1) + self.coordinate()
        if wrapped:
            self.expect(")")
        return point


def _from_text(text: str, srid: int = 0) -> bytes | None:
    try:
        reader = _Text(text)
        found = reader.geometry()
    except _Malformed, StopIteration, RuntimeError:
        return None
    return struct.pack("<I", srid & 0xFFFFFFFF) + found


# ── binary to text ──


def _text_of(figure: Figure) -> str:
    return _NAMES[figure.kind] + _body(figure)


def _body(figure: Figure) -> str:
    kind, parts = figure
    if kind <= LINE:
        return _points([parts] if kind == POINT else parts)
    if kind == MULTIPOINT:
        return _points([point.parts for point in parts])
    if kind == COLLECTION:
        return f"({','.join(map(_text_of, parts))})".replace("()", " EMPTY")
    return f"({','.join(map(_points if kind == POLYGON else _body, parts))})"


def _points(points: Line) -> str:
    pairs = [f"{format_double(x)} {format_double(y)}" for x, y in points]
    return f"({','.join(pairs)})"


def well_known_text(data: bytes) -> str | None:
    figure = figure_of(data)
    return None if figure is None else _text_of(figure)


def bound(which: str, data: bytes | None) -> float | None:
    """Return x0, x1, y0 or y1 of a geometry's bounding box, or None if the geometry is empty."""
    box = None if data is None else box_of(data)
    return None if box is None else box[_BOUNDS.index(which)]


def _from_binary(data: bytes, srid: int = 0) -> bytes | None:
    made = struct.pack("<I", srid & 0xFFFFFFFF) + data
    if figure_of(made) is not None:
        return made
    return made[:4] + data[4:] if figure_of(data) is not None else None  # a geometry is taken for its well-known binary


def _geometry_type(data: bytes) -> str | None:
    figure = figure_of(data)
    return None if figure is None else _NAMES[figure.kind]


def _srid(data: bytes) -> int | None:
    return srid_of(data) if figure_of(data) is not None else None


def _coordinate(data: bytes, place: int) -> float | None:
    figure = figure_of(data)
    return float(figure.parts[place]) if figure is not None and figure.kind == POINT else None


# ── made of others ──


def _gathered(kind: int, *parts: int) -> Callable[..., bytes | None]:
    """Build a constructor such as LINESTRING(point, …). `parts` are the allowed argument types; none means any."""

    def make(*shapes: bytes | None) -> bytes | None:
        if None in shapes:
            return None
        given = [figure for shape in shapes if shape and (figure := figure_of(shape))]
        if len(given) < len(shapes):
            raise error("ILLEGAL_VALUE_FOR_TYPE", "non geometric", "")
        if parts and any(figure.kind not in parts for figure in given):
            return None
        if kind == POLYGON and any(len(ring) < 4 or ring[0] != ring[-1] for _, ring in given):
            return None
        return stored(Figure(kind, [figure.parts for figure in given] if kind <= POLYGON else given))

    return make


_DOUBLE: Final = fixed(SqlType(Kind.DOUBLE, 23, 31))
_BLOB: Final = (Arg.BYTES,)
for _name, _maker in {
    "LINESTRING": _gathered(2, 1), "POLYGON": _gathered(3, 2), "MULTIPOINT": _gathered(4, 1), "MULTILINESTRING": _gathered(5, 2),
    "MULTIPOLYGON": _gathered(6, 3), "GEOMETRYCOLLECTION": _gathered(7),
}.items():  # fmt: skip
    register(Function(_name, _BLOB, 1, None, fixed(_GEOMETRY), _maker, null_aware=True))
register(
    Function("ST_GEOMFROMTEXT", (Arg.STRING, Arg.INTEGER), 1, 2, fixed(_GEOMETRY), _from_text),
    "GEOMFROMTEXT", "ST_GEOMETRYFROMTEXT", "GEOMETRYFROMTEXT", *_SAME_FROM_TEXT,
)  # fmt: skip
register(
    Function("ST_GEOMFROMWKB", (Arg.BYTES, Arg.INTEGER), 1, 2, fixed(_GEOMETRY), _from_binary),
    "GEOMFROMWKB", "ST_GEOMETRYFROMWKB", "GEOMETRYFROMWKB", *[name.replace("FROMTEXT", "FROMWKB") for name in _SAME_FROM_TEXT],
)  # fmt: skip
register(Function("ST_ASTEXT", _BLOB, 1, 1, text_of(BLOB_WIDTH), well_known_text), "ASTEXT", "ST_ASWKT", "ASWKT")
register(
    Function("ST_ASWKB", _BLOB, 1, 1, fixed(_GEOMETRY), lambda data: data[4:] if figure_of(data) is not None else None),
    "ASWKB", "ST_ASBINARY", "ASBINARY",
)  # fmt: skip
register(Function("ST_GEOMETRYTYPE", _BLOB, 1, 1, text_of(20), _geometry_type), "GEOMETRYTYPE")
register(Function("ST_SRID", _BLOB, 1, 1, fixed(SqlType(Kind.INT, 10)), _srid), "SRID")
register(Function("ST_X", _BLOB, 1, 1, _DOUBLE, lambda data: _coordinate(data, 0)), "X")
register(Function("ST_Y", _BLOB, 1, 1, _DOUBLE, lambda data: _coordinate(data, 1)), "Y")
register(
    Function("POINT", (Arg.REAL,), 2, 2, fixed(_GEOMETRY), lambda x, y: struct.pack("<IBIdd", 0, 1, 1, x, y)),
)
