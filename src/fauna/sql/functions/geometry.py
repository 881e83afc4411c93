"""Geometry values: as MySQL stores them (four bytes of SRID, then well-known binary), and to and from text.

Not for: measuring, relations between shapes, spatial indexes.  Coordinates are pairs of doubles.
"""

from __future__ import annotations

import re
import struct
from collections.abc import Callable, Iterator
from typing import Any, Final

from fauna.catalog.values import format_double
from fauna.errors import error
from fauna.sql.functions.figures import DEPTH_MAX, POINT, figure_of
from fauna.sql.functions.measures import box_of
from fauna.sql.functions.registry import Arg, Function
from fauna.sql.functions.registry import register_geometry_function as register
from fauna.sql.functions.results import BLOB_WIDTH, fixed, text_of
from fauna.sqltypes import BYTES_MAX, Kind, SqlType

COORDINATES_MAX: Final = 1_000_000
_TYPES: Final = {
    "POINT": 1, "LINESTRING": 2, "POLYGON": 3, "MULTIPOINT": 4, "MULTILINESTRING": 5, "MULTIPOLYGON": 6, "GEOMETRYCOLLECTION": 7,
}  # fmt: skip
_NAMES: Final = {number: name for name, number in _TYPES.items()}
_TOKEN: Final = re.compile(r"\s*(?:([A-Za-z]+)|([-+]?(?:\d+\.?\d*|\.\d+)(?:[eE][-+]?\d+)?)|(\(\)|[(),]))", re.ASCII)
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


class _Binary:
    def __init__(self, data: bytes, position: int) -> None:
        self.data, self.position, self._order = data, position, "<"

    def _unpack(self, form: str) -> Any:
        try:
            values = struct.unpack_from(self._order + form, self.data, self.position)
        except struct.error:
            raise _Malformed from None
        self.position += struct.calcsize(self._order + form)
        return values

    def head(self) -> int:
        if self.position >= len(self.data) or self.data[self.position] > 1:
            raise _Malformed
        self._order = "<" if self.data[self.position] else ">"
        self.position += 1
        (kind,) = self._unpack("I")
        return int(kind)

    def coordinate(self) -> str:
        x, y = self._unpack("dd")
        return f"{_number(x)} {_number(y)}"

    def listed(self, read: Any) -> str:
        (count,) = self._unpack("I")
        if count > COORDINATES_MAX:
            raise _Malformed
        return "(" + ",".join([read() for _ in range(count)]) + ")"

    def text(self, depth: int = 0) -> str:
        kind = self.head()
        if kind not in _NAMES or depth > DEPTH_MAX:
            raise _Malformed
        return _NAMES[kind] + self._body(kind, depth)

    def _body(self, kind: int, depth: int) -> str:
        if kind == 1:
            return f"({self.coordinate()})"
        if kind == 2:
            return self.listed(self.coordinate)
        if kind == 3:
            return self.listed(lambda: self.listed(self.coordinate))
        if kind == 7:
            return self.listed(lambda: self.text(depth + 1)).replace("()", " EMPTY")
        return self.listed(lambda: self._member(kind - 3, depth))

    def _member(self, kind: int, depth: int) -> str:
        if self.head() != kind:
            raise _Malformed
        return self.coordinate() if kind == 1 else self._body(kind, depth + 1)


def _number(value: float) -> str:
    return format_double(value + 0.0)  # without the sign of -0


def well_known_text(data: bytes) -> str | None:
    try:
        reader = _Binary(data, 4)
        text = reader.text()
    except _Malformed:
        return None
    return text if reader.position == len(data) else None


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
    text = well_known_text(data)
    return None if text is None else re.split(r"[ (]", text, maxsplit=1)[0]


def _srid(data: bytes) -> int | None:
    return int.from_bytes(data[:4], "little") if well_known_text(data) is not None else None


def _coordinate(data: bytes, place: int) -> float | None:
    figure = figure_of(data)
    return float(figure.parts[place]) if figure is not None and figure.kind == POINT else None


# ── made of others ──


def _gathered(kind: int, *parts: int) -> Callable[..., bytes | None]:
    """Build a constructor such as LINESTRING(point, …). `parts` are the allowed argument types; none means any."""

    def make(*shapes: bytes | None) -> bytes | None:
        if any(shape is None for shape in shapes):
            return None
        given = [shape for shape in shapes if shape is not None]
        if any(well_known_text(shape) is None for shape in given):
            raise error("ILLEGAL_VALUE_FOR_TYPE", "non geometric", "")
        if parts and any(_kind_of(shape) not in parts for shape in given):
            return None
        bare = 9 if kind in (2, 3) else 4  # the points of a line and the rings of a polygon stand without a head
        members = [_little_endian(shape)[bare:] for shape in given]
        if kind == 3 and any(not _is_ring(member) for member in members):
            return None
        return struct.pack("<IBII", 0, 1, kind, len(members)) + b"".join(members)

    return make


def _kind_of(shape: bytes) -> int:
    return int.from_bytes(shape[5:9], "little" if shape[4] else "big")


def _little_endian(shape: bytes) -> bytes:
    if shape[4]:
        return shape
    text = well_known_text(shape)
    assert text is not None
    return _from_text(text) or shape


def _is_ring(points: bytes) -> bool:
    """Tell whether an encoded point list is a closed ring."""
    return len(points) >= 4 + 4 * 16 and points[4:20] == points[-16:]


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
    Function("ST_ASWKB", _BLOB, 1, 1, fixed(_GEOMETRY), lambda data: data[4:] if well_known_text(data) is not None else None),
    "ASWKB", "ST_ASBINARY", "ASBINARY",
)  # fmt: skip
register(Function("ST_GEOMETRYTYPE", _BLOB, 1, 1, text_of(20), _geometry_type), "GEOMETRYTYPE")
register(Function("ST_SRID", _BLOB, 1, 1, fixed(SqlType(Kind.INT, 10)), _srid), "SRID")
register(Function("ST_X", _BLOB, 1, 1, _DOUBLE, lambda data: _coordinate(data, 0)), "X")
register(Function("ST_Y", _BLOB, 1, 1, _DOUBLE, lambda data: _coordinate(data, 1)), "Y")
register(
    Function("POINT", (Arg.REAL,), 2, 2, fixed(_GEOMETRY), lambda x, y: struct.pack("<IBIdd", 0, 1, 1, x, y)),
)
