"""Memory accounting for select lists and argument lists that have many long strings.

SQLite computes a whole list before any callback sees it, so a list that names one 30 MB value fifty times would be copied before
max_statement_memory applies.  Such items pass through `count_item_`; see `WorkMeter.count_item`.
"""

from __future__ import annotations

from collections.abc import Hashable, Sequence
from typing import Final

from fauna.ir.expressions import ColumnRef, Const, Slot, Typed
from fauna.sqltypes import Kind

UNCOUNTED_MAX: Final = 8
"""The number of long items that a list may have without accounting."""
_LONG: Final = frozenset({Kind.MEDIUMTEXT, Kind.LONGTEXT, Kind.MEDIUMBLOB, Kind.LONGBLOB})


def counted_places(items: Sequence[Typed]) -> list[int]:
    """Return the positions of the items that need accounting.

    The first mention of a column or a parameter needs none: any row that could be stored must remain readable."""
    mentioned: set[Hashable] = set()
    places = []
    for place, item in enumerate(items):
        if isinstance(item, Const) or item.type.kind not in _LONG:
            continue
        origin = _origin(item)
        if origin is None or origin in mentioned:
            places.append(place)
        mentioned.add(origin)
    return places if len(places) > UNCOUNTED_MAX else []


def _origin(item: Typed) -> Hashable:
    if isinstance(item, ColumnRef):
        return item.source if item.table is None else item.table.id, item.physical
    return item.index if isinstance(item, Slot) else None
