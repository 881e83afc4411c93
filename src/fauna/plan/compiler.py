"""What planning asks of an engine: typed statements in its words, ready to run."""

from __future__ import annotations

from typing import Final

from fauna.ir.dialect import Dialect
from fauna.ir.statements import Statement
from fauna.plan.parameters import ShardStatement, parameters


class Compiler:
    """row_statement, expression: as in `Dialect`"""

    def __init__(self, dialect: Dialect) -> None:
        self._dialect: Final = dialect
        self.row_statement: Final = dialect.row_statement
        self.expression: Final = dialect.expression

    def statement(self, statement: Statement) -> ShardStatement:
        """Ready to run any number of times; its parameters come from each run's arguments."""
        text, sources = self._dialect.statement(statement)
        return ShardStatement(text, parameters(sources))

    def noting(self) -> RecordingCompiler:
        return RecordingCompiler(self._dialect)


class RecordingCompiler(Compiler):
    """For the planning of one statement that is explained.  written: what each text was made of"""

    def __init__(self, dialect: Dialect) -> None:
        super().__init__(dialect)
        self.written: Final[dict[str, Statement]] = {}

    def statement(self, statement: Statement) -> ShardStatement:
        made = super().statement(statement)
        self.written[made.sql] = statement
        return made
