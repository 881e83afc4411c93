"""The dialect interface: how an engine compiles typed statements into its own SQL."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Protocol

from fauna.ir.expressions import ParamSource, Typed
from fauna.ir.row_statements import RowStatement
from fauna.ir.statements import Statement


class Dialect(Protocol):
    """A pure SQL generator, which makes no planning decisions and knows no shards."""

    def statement(self, statement: Statement) -> tuple[str, Sequence[ParamSource]]:
        """Return the SQL text and the sources of its parameters."""
        ...

    def row_statement(self, statement: RowStatement) -> str:
        """Return SQL whose parameters are the values of a row, which the caller supplies."""
        ...

    def expression(self, node: Typed) -> str | None:
        """Return SQL over a table's own columns, for its definition; None if the expression has parameters."""
        ...
