"""The compiler from typed statements to executable engine statements."""

from __future__ import annotations

from typing import Final

from fauna.ir.dialect import Dialect
from fauna.ir.expressions import BoundSelect
from fauna.ir.statements import Statement
from fauna.plan.fixed_columns import fixed_columns
from fauna.plan.parameters import Grouping, ShardStatement, parameters


class Compiler:
    """A compiler for one dialect.  row_statement, expression: as in `Dialect`."""

    def __init__(self, dialect: Dialect) -> None:
        self._dialect: Final = dialect
        self.row_statement: Final = dialect.row_statement
        self.expression: Final = dialect.expression

    def statement(self, statement: Statement) -> ShardStatement:
        """Compile a reusable statement whose parameters come from each run's arguments."""
        text, sources = self._dialect.statement(statement)
        grouping = None
        if isinstance(statement, BoundSelect) and (statement.aggregate or statement.group_by):
            grouping = Grouping(statement, tuple(sources))
        return ShardStatement(text, parameters(sources), grouping, fixed_columns(self._dialect, statement, sources))

    def recording(self) -> RecordingCompiler:
        return RecordingCompiler(self._dialect)


class RecordingCompiler(Compiler):
    """A compiler for EXPLAIN.  written: the typed statement behind each SQL text."""

    def __init__(self, dialect: Dialect) -> None:
        super().__init__(dialect)
        self.written: Final[dict[str, Statement]] = {}

    def statement(self, statement: Statement) -> ShardStatement:
        made = super().statement(statement)
        self.written[made.sql] = statement
        return made
