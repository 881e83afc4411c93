"""The compiler from typed statements to executable engine statements."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from fauna.ir.dialect import Dialect
from fauna.ir.expressions import BoundSelect
from fauna.ir.statements import Statement, Update
from fauna.nodes import replace
from fauna.plan.parameters import ShardStatement, TypedQuery, parameters
from fauna.plan.searches import LazySearches
from fauna.shard.searches import Search

if TYPE_CHECKING:
    from fauna.plan.key_lookups import KeyStatement


class Compiler:
    """A compiler for one dialect.  row_statement, expression: as in `Dialect`."""

    def __init__(self, dialect: Dialect) -> None:
        self._dialect: Final = dialect
        self.row_statement: Final = dialect.row_statement
        self.expression: Final = dialect.expression

    def statement(self, statement: Statement, *, has_pure_calls: bool = False) -> ShardStatement:
        """Compile a reusable statement whose parameters come from each run's arguments.

        has_pure_calls: its stored functions are known to have no effects."""
        dialect = self._dialect
        emitted = dialect.statement(statement)
        text, sources, _, tables, is_pure, calls, reads_past, has_own_effects = emitted
        is_repeatable = has_pure_calls and not has_own_effects
        typed = TypedQuery(statement, sources) if isinstance(statement, BoundSelect) else None
        searches = LazySearches(dialect, statement, emitted) if emitted.references else tuple
        return ShardStatement(text, parameters(sources), typed, tables, searches, is_pure, calls, reads_past, is_repeatable)

    def among_rowids(self, update: Update) -> ShardStatement:
        """Compile an UPDATE without its condition, for the rows whose rowids follow its parameters as a JSON list."""
        statement = self.statement(replace(update, where=None))
        return replace(statement, sql=f"{statement.sql} AND _rowid_ IN (SELECT value FROM json_each(?))")

    def lookup_searches(self, statement: KeyStatement) -> tuple[Search, ...]:
        """Return a search for each key that a row statement looks up.  `places` refer to the statement's parameters."""
        from fauna.plan.key_lookups import lookup_searches

        return lookup_searches(self._dialect, statement)

    def recording(self) -> RecordingCompiler:
        return RecordingCompiler(self._dialect)


class RecordingCompiler(Compiler):
    """A compiler for EXPLAIN.  written: the typed statement behind each SQL text."""

    def __init__(self, dialect: Dialect) -> None:
        super().__init__(dialect)
        self.written: Final[dict[str, Statement]] = {}

    def statement(self, statement: Statement, *, has_pure_calls: bool = False) -> ShardStatement:
        made = super().statement(statement, has_pure_calls=has_pure_calls)
        self.written[made.sql] = statement
        return made
