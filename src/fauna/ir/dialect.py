"""How an engine writes typed statements in its own words."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Protocol

from fauna.ir.expressions import ParamSource, Typed
from fauna.ir.row_statements import RowStatement
from fauna.ir.statements import Statement


class Dialect(Protocol):
    """Pure: it decides nothing, and knows no shard."""

    def statement(self, statement: Statement) -> tuple[str, Sequence[ParamSource]]:
        """Its text, and what its parameters are made of for each run."""
        ...

    def row_statement(self, statement: RowStatement) -> str:
        """Its parameters are the values of a row, which whoever runs it has."""
        ...

    def expression(self, node: Typed) -> str | None:
        """Over a table's own columns, for the table's definition; None: it has parameters."""
        ...
