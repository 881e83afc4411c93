"""Columns of FULLTEXT keys that a view, a common table expression or a derived table hands on as they are.

MATCH asks an index by the number of a row.  So a query that hands on such a column hands on that number, too, in a column that
no name means.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import Final, NamedTuple

from fauna.catalog.schema import Table
from fauna.ir.expressions import BoundQuery, BoundSelect, ColumnRef, JoinSource, OutputColumn, Source, TableSource, Typed
from fauna.sqltypes import BIGINT_TYPE

_ROWID: Final = "_rowid_"


class Origin(NamedTuple):
    """name: of the column in its table; number: the column of the row source that has the number of the table's row."""

    table: Table
    name: str
    number: str


@dataclass(slots=True)
class SearchedColumns:
    """Of one statement.

    origins   by the SQL alias of a row source that is no table, and the column's name there
    numbered  row sources whose SELECT hands on the numbers of their rows
    """

    origins: dict[tuple[str, str], Origin] = field(default_factory=dict)
    numbered: set[str] = field(default_factory=set)

    def origin_of(self, column: ColumnRef) -> Origin | None:
        """None: it is not simply the column of a table's row."""
        if column.table is not None:
            return Origin(column.table, column.name, _ROWID)
        return self.origins.get((column.source, column.physical))

    def with_row_numbers(self, query: BoundQuery) -> BoundQuery:
        """A query that another one reads.  Rows that are made of several have no number."""
        if not isinstance(query, BoundSelect) or query.distinct or query.aggregate:
            return query
        numbers: dict[str, OutputColumn] = {}
        for output in query.outputs:
            if (found := self._searched(output.expr)) is not None and self._has_numbers(query.source, found[0]):
                source, origin = found
                self.numbered.add(source)
                alias = _handed_on(source, origin)
                numbers[alias] = OutputColumn("", alias, ColumnRef(BIGINT_TYPE, True, source, origin.number, origin.number))
        return replace(query, outputs=(*query.outputs, *numbers.values())) if numbers else query

    def note(self, alias: str, outputs: Sequence[OutputColumn]) -> None:
        """The row source with that SQL alias has these columns of such a query."""
        for output in outputs if self.numbered else ():
            found = self._searched(output.expr)
            if found is not None and found[0] in self.numbered:
                self.origins[alias, output.alias] = found[1]._replace(number=_handed_on(*found))

    def _has_numbers(self, source: Source | None, alias: str) -> bool:
        """Not the rows of a query that binding has put inside of another: their columns still name their table."""
        if isinstance(source, JoinSource):
            return self._has_numbers(source.left, alias) or self._has_numbers(source.right, alias)
        return (
            source is not None
            and source.alias == alias
            and (isinstance(source, TableSource) or any(noted == alias for noted, _ in self.origins))
        )

    def _searched(self, node: Typed) -> tuple[str, Origin] | None:
        """The row source and the origin of a column that a FULLTEXT key has."""
        if not isinstance(node, ColumnRef) or node.outer or (origin := self.origin_of(node)) is None:
            return None
        keys = [index for index in origin.table.indexes if index.kind == "FULLTEXT"]
        is_in_key = any(part.column.lower() == origin.name.lower() for index in keys for part in index.parts)
        return (node.source, origin) if is_in_key else None


def _handed_on(source: str, origin: Origin) -> str:
    return f"n{source}{origin.number}"
