"""A bound on the work of GEOS, which cannot be interrupted.

GEOS splits geometries wherever two of their edges meet, so its time and memory grow with the number of such pairs.  That
number is counted first, in steps between which the statement can be stopped.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any, Final

from fauna.errors import error

SMALL_POINTS: Final = 48
"""Geometries with so few points in all take GEOS a few milliseconds at most."""
_PAIRS_MAX: Final = 20_000  # besides those of each edge
_PAIRS_PER_EDGE: Final = 8  # two equal rings have 3
_PAIRS_PER_STEP: Final = 200_000  # if every edge meets every other


def check_crossings(library: Any, shapes: Sequence[Any]) -> None:
    """Raise error 1210 if the edges of the shapes meet too often.  library: shapely."""
    import numpy  # shapely has loaded it

    lines = [library.get_coordinates(line) for shape in shapes for line in _lines(library, shape)]
    ends = [numpy.stack([line[:-1], line[1:]], axis=1) for line in lines if len(line) > 1]
    count = sum(map(len, ends))
    allowed = _PAIRS_MAX + _PAIRS_PER_EDGE * count
    if count * (count - 1) // 2 <= allowed:
        return
    edges = library.linestrings(numpy.concatenate(ends))
    tree, step = library.STRtree(edges), max(_PAIRS_PER_STEP // count, 8)
    found = 0
    for first in range(0, count, step):
        own, other = tree.query(edges[first : first + step], predicate="intersects")
        found += int((other > own + first).sum())
        if found > allowed:
            raise error(
                "WRONG_ARGUMENTS", f"a geometry function (more than {allowed} pairs of edges meet; simplify the geometry)"
            )


def _lines(library: Any, shape: Any) -> Iterator[Any]:
    if shape.geom_type == "Polygon":
        yield from library.get_rings(shape)
    elif shape.geom_type == "LineString":
        yield shape
    elif shape.geom_type not in ("Point", "MultiPoint"):
        for part in shape.geoms:
            yield from _lines(library, part)
