"""The dialect interface: how an engine compiles typed statements into its own SQL."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple, Protocol

from fauna.ir.expressions import BoundQuery, ColumnRef, ParamSource, TableSource, Typed
from fauna.ir.row_statements import RowStatement
from fauna.ir.statements import Statement


class Emitted(NamedTuple):
    """A statement's SQL, with what was recorded while it was written.  The other fields are as in `ShardStatement`.

    sources     of its parameters
    references  each mention of a table's present rows, apart from the target of an upsert
    has_own_effects  something other than a stored function makes it impure
    """

    sql: str
    sources: Sequence[ParamSource]
    references: Sequence[TableSource]
    tables: tuple[str, ...]
    is_pure: bool
    calls: bool
    reads_past: bool
    has_own_effects: bool


class Dialect(Protocol):
    """A pure SQL generator, which makes no planning decisions and knows no shards."""

    def statement(self, statement: Statement) -> Emitted: ...
    def row_statement(self, statement: RowStatement) -> str:
        """Return SQL whose parameters are the values of a row, which the caller supplies."""
        ...

    def expression(self, node: Typed) -> str | None:
        """Return SQL over a table's own columns, for its definition; None if the expression has parameters."""
        ...

    def side_query(self, query: BoundQuery, places: Mapping[Typed, int], *, distinct: bool) -> tuple[str, Sequence[int]]:
        """Return the SQL of a query whose parameters another statement has at `places`, and which of that one's it takes."""
        ...

    def row_test(
        self, alias: str, columns: Sequence[ColumnRef], condition: Typed, places: Mapping[Typed, int]
    ) -> tuple[str, Sequence[int]]:
        """Return a `side_query` that has a row if a condition is true.  Its last parameters are the values of `columns`."""
        ...
