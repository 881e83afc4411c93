"""FULLTEXT key columns that a view, a common table expression or a derived table passes through unchanged.

MATCH looks rows up in the index by rowid, so a query that passes such a column through also passes the rowid, in a hidden
column.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import field, replace
from typing import Final, NamedTuple

from fauna.catalog.schema import Table
from fauna.ir.expressions import BoundQuery, BoundSelect, ColumnRef, JoinSource, OutputColumn, Source, TableSource, Typed
from fauna.nodes import mutable
from fauna.sqltypes import BIGINT_TYPE

_ROWID: Final = "_rowid_"


class Origin(NamedTuple):
    """The base column behind a searched column.  name: its name in `table`; number: the source's column with the rowid."""

    table: Table
    name: str
    number: str


@mutable
class SearchedColumns:
    """The searched columns of one statement.

    origins   by the SQL alias of a row source that is not a table, and the column's name there
    numbered  row sources whose SELECT passes their rowids through
    """

    origins: dict[tuple[str, str], Origin] = field(default_factory=dict)
    numbered: set[str] = field(default_factory=set)

    def origin_of(self, column: ColumnRef) -> Origin | None:
        """Return the base column behind `column`, or None if it is not a plain column of a table row."""
        if column.table is not None:
            return Origin(column.table, column.name, _ROWID)
        return self.origins.get((column.source, column.physical))

    def with_row_numbers(self, query: BoundQuery) -> BoundQuery:
        """Add rowid columns to a query that another one reads.  Grouped or distinct rows have no rowid."""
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
        """Record the origins of the outputs of the row source with that SQL alias."""
        for output in outputs if self.numbered else ():
            found = self._searched(output.expr)
            if found is not None and found[0] in self.numbered:
                self.origins[alias, output.alias] = found[1]._replace(number=_handed_on(*found))

    def _has_numbers(self, source: Source | None, alias: str) -> bool:
        """Return whether the rowid is available.  It is not in a query that binding has nested, whose columns still name
        their table.
        """
        if isinstance(source, JoinSource):
            return self._has_numbers(source.left, alias) or self._has_numbers(source.right, alias)
        return (
            source is not None
            and source.alias == alias
            and (isinstance(source, TableSource) or any(known_alias == alias for known_alias, _ in self.origins))
        )

    def _searched(self, node: Typed) -> tuple[str, Origin] | None:
        """Return the row source and the origin of a column that is in a FULLTEXT key."""
        if not isinstance(node, ColumnRef) or node.outer or (origin := self.origin_of(node)) is None:
            return None
        keys = [index for index in origin.table.indexes if index.kind == "FULLTEXT"]
        is_in_key = any(part.column.lower() == origin.name.lower() for index in keys for part in index.parts)
        return (node.source, origin) if is_in_key else None


def _handed_on(source: str, origin: Origin) -> str:
    return f"n{source}{origin.number}"
