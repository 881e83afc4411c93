"""SQLite text for the queries that belong to a search (`shard.searches`)."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from fauna.catalog.sqlite.columns import column_class, column_collation
from fauna.ir.expressions import DIRECT_MAX, BoundQuery, ColumnRef, ParamSource, Typed
from fauna.shard.sqlite.compile.queries import Emitter


class _Borrowing(Emitter):
    """An emitter whose parameters are among those of another statement.  taken: their numbers here, by their positions there."""

    def __init__(self, places: Mapping[Typed, int], *, has_barrier: bool) -> None:
        super().__init__(has_barrier=has_barrier)
        self._places = places
        self.taken: dict[int, int] = {}

    def place(self, source: ParamSource) -> str:
        place = self._places[source]
        number = self.taken.setdefault(min(place, DIRECT_MAX), len(self.taken) + 1)
        return f"?{number}" if place < DIRECT_MAX else f"pick(?{number}, {place - DIRECT_MAX})"


def side_query(query: BoundQuery, places: Mapping[Typed, int], *, distinct: bool) -> tuple[str, Sequence[int]]:
    emitter = _Borrowing(places, has_barrier=False)
    text = emitter.query(query)
    return f"SELECT DISTINCT * FROM ({text})" if distinct else text, tuple(emitter.taken)


def row_test(
    alias: str, columns: Sequence[ColumnRef], condition: Typed, places: Mapping[Typed, int]
) -> tuple[str, Sequence[int]]:
    emitter = _Borrowing(places, has_barrier=True)
    test = emitter.condition(condition)
    values = [f"{_as_stored(column, f'?{at}')} AS {column.physical}" for at, column in enumerate(columns, len(emitter.taken) + 1)]
    return f"SELECT 1 FROM (SELECT {', '.join(values)}) AS {alias} WHERE {test}", tuple(emitter.taken)


def _as_stored(node: ColumnRef, value: str) -> str:
    """Give a value the affinity and the collation of its column."""
    column = node.column
    if column is None:
        return value if node.table is None else f"CAST({value} AS INTEGER)"
    kind = column_class(column)
    return value if kind in ("ANY", "BLOB") else f"CAST({value} AS {kind}){column_collation(column)}"
