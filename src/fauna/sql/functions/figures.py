"""Decoded geometries, and their conversion from and to the stored form."""

from __future__ import annotations

import struct
from collections.abc import Iterator, Sequence
from functools import lru_cache
from typing import Any, Final, NamedTuple

POINT: Final = 1
LINE: Final = 2
POLYGON: Final = 3
MULTIPOINT: Final = 4
MULTILINE: Final = 5
MULTIPOLYGON: Final = 6
COLLECTION: Final = 7
DEPTH_MAX: Final = 32
_FEW_BYTES: Final = 25  # a point
_MANY_BYTES: Final = 1 << 18
Point = tuple[float, float]
Line = Sequence[Point]
Box = tuple[float, float, float, float]  # left, low, right, high


class Figure(NamedTuple):
    """A decoded geometry.  `parts` holds a point's x and y, a line's points, a polygon's rings, or a collection's figures."""

    kind: int
    parts: Any

    def simple(self) -> Iterator[Figure]:
        """Yield the points, lines and polygons that it consists of."""
        if self.kind <= POLYGON:
            yield self
        else:
            for member in self.parts:
                yield from member.simple()

    def lines(self) -> Iterator[Line]:
        """Yield the figure's lines and rings; a point is a line with one vertex."""
        for kind, parts in self.simple():
            yield from parts if kind == POLYGON else [parts] if kind == LINE else [[parts]]

    def box(self) -> Box | None:
        """Return the bounding box, or None for an empty geometry."""
        if self.kind == POINT:
            x, y = self.parts
            return x, y, x, y
        points = [point for line in self.lines() for point in line]
        if not points:
            return None
        xs, ys = zip(*points, strict=True)
        return min(xs), min(ys), max(xs), max(ys)


class _Reader:
    def __init__(self, data: bytes, position: int) -> None:
        self._data, self.position, self._order = data, position, "<"

    def _unpack(self, form: str, size: int) -> tuple[Any, ...]:
        if self.position + size > len(self._data):
            raise ValueError("the geometry is truncated")
        self.position += size
        return struct.unpack_from(self._order + form, self._data, self.position - size)

    def _count(self) -> int:
        return int(self._unpack("I", 4)[0])

    def _line(self) -> Line:
        count = self._count()
        numbers = self._unpack(f"{2 * count}d", 16 * count)
        return list(zip(numbers[::2], numbers[1::2], strict=True))

    def figure(self, depth: int = 0) -> Figure:
        (order,) = self._unpack("B", 1)
        self._order = "<" if order else ">"
        kind = self._count()
        if order > 1 or not POINT <= kind <= COLLECTION or depth > DEPTH_MAX:
            raise ValueError("invalid geometry")
        if kind <= LINE:
            return Figure(kind, self._unpack("dd", 16) if kind == POINT else self._line())
        if kind == POLYGON:
            return Figure(kind, [self._line() for _ in range(self._count())])
        members = [self.figure(depth + 1) for _ in range(self._count())]
        if kind != COLLECTION and any(member.kind != kind - POLYGON for member in members):
            raise ValueError("a member of the collection has the wrong geometry type")
        return Figure(kind, members)


def figure_of(data: bytes) -> Figure | None:
    """Decode a four-byte SRID and well-known binary; return None for other bytes.  The result must not be modified."""
    return _remembered(data) if _FEW_BYTES < len(data) <= _MANY_BYTES else _read(data)


@lru_cache(maxsize=8)
def _remembered(data: bytes) -> Figure | None:
    """Decode with a cache, because a statement often compares each row with the same geometry."""
    return _read(data)


def _read(data: bytes) -> Figure | None:
    reader = _Reader(data, 4)
    try:
        found = reader.figure()
    except ValueError:
        return None
    return found if reader.position == len(data) else None


def srid_of(data: bytes) -> int:
    return int.from_bytes(data[:4], "little")


def stored(figure: Figure, srid: int = 0) -> bytes:
    return struct.pack("<I", srid & 0xFFFFFFFF) + _binary(figure)


def _binary(figure: Figure) -> bytes:
    kind, parts = figure
    head = struct.pack("<BI", 1, kind)
    if kind <= LINE:
        return head + (struct.pack("<dd", *parts) if kind == POINT else _line(parts))
    members = [_line(part) if kind == POLYGON else _binary(part) for part in parts]
    return head + struct.pack("<I", len(members)) + b"".join(members)


def _line(points: Line) -> bytes:
    return struct.pack(f"<I{2 * len(points)}d", len(points), *[number for point in points for number in point])
