"""The compilation of the queries that belong to a search, whose parameters are among those of its statement."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from fauna.ir.dialect import Dialect
from fauna.ir.expressions import BoundQuery, BoundSelect, ColumnRef, ParamSource, Typed
from fauna.plan.row_conditions import columns_in
from fauna.shard.searches import SideQuery


class SideQueries:
    """The compiler of one statement's side queries.  places: the position of each of the statement's parameters."""

    def __init__(self, dialect: Dialect, sources: Sequence[ParamSource]) -> None:
        self._dialect: Final = dialect
        self.places: Final[dict[Typed, int]] = {source: place for place, source in enumerate(sources)}

    def rows(self, query: BoundSelect) -> SideQuery:
        return _picking(*self._dialect.side_query(query, self.places, distinct=False))

    def distinct_rows(self, query: BoundQuery) -> SideQuery:
        return _picking(*self._dialect.side_query(query, self.places, distinct=True))

    def row_test(self, alias: str, condition: Typed, extra: Sequence[ColumnRef] = ()) -> SideQuery:
        """Compile a test of one row.  extra: columns that no table has, whose values follow the row's."""
        own = {column.physical: column for column in columns_in(condition) if column not in extra}
        # A node without its definition stands for the ciphertext of an encrypted column.
        own |= {column.physical: column for column in columns_in(condition) if column.column is not None}
        return _picking(*self._dialect.row_test(alias, [*own.values(), *extra], condition, self.places), tuple(own))


def _picking(sql: str, places: Sequence[int], columns: tuple[str, ...] = ()) -> SideQuery:
    return SideQuery(sql, lambda params: [params[place] for place in places], columns)
