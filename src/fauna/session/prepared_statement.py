"""A prepared statement and its cached plans."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Final, NamedTuple

from fauna.bounded_cache import BoundedCache
from fauna.parser import ast
from fauna.plan.plan import CachedPlan, Plan
from fauna.session.plan_cache import LONG_CHARACTERS, Template
from fauna.sql.parameter_substitution import deciding, filled
from fauna.sqltypes import ResultColumn, SqlType, Stored

if TYPE_CHECKING:
    from fauna.session.arguments import Absent

PLANS_MAX: Final = 32  # combinations of parameter types kept for one statement
VARIANTS_MAX: Final = 64  # per statement, by the set of absent parameters
PAST_PLANS_MAX: Final = 16  # per combination of types, for the catalogs of the times that the statement names


class PreparedStatement:
    """A prepared statement, with plans by (scope, parameter types).  statement_id, param_count and columns are the
    protocol's.

    home      None if each execution uses the current database and collation
    deciding  parameters whose values the plan depends on; `decided` has a statement for each set of values
    template  what it shares with other sessions that have prepared its text
    """

    __slots__ = (
        "columns", "decided", "deciding", "home", "last_plan", "last_scope", "last_types", "param_count", "past_plans", "plans",
        "statement", "statement_id", "template", "text", "variants",
    )  # fmt: skip

    def __init__(
        self, statement_id: int, text: str, statement: ast.Statement, param_count: int, template: Template | None = None
    ) -> None:
        self.statement_id = statement_id
        self.text = text
        self.statement = statement
        self.param_count = param_count
        self.home: Home | None = None
        self.template = template
        self.deciding = template.deciding if template is not None else deciding(statement) if param_count else frozenset()
        self.decided: BoundedCache[tuple[tuple[SqlType, Stored], ...], PreparedStatement] = BoundedCache(PLANS_MAX)
        self.columns: tuple[ResultColumn, ...] | None = None
        self.plans: BoundedCache[tuple[int, tuple[SqlType, ...]], Plan] = (
            BoundedCache(PLANS_MAX) if template is None else template.plans
        )
        # The plan that ran last: a comparison is cheaper than a lookup.
        self.last_plan: Plan | None = None
        self.last_scope = 0
        self.last_types: tuple[SqlType, ...] = ()
        if template is not None and template.latest is not None:
            self.last_plan, (self.last_scope, self.last_types) = template.latest
        # The plans of a statement that reads past states.
        self.past_plans: BoundedCache[tuple[int, tuple[SqlType, ...]], list[CachedPlan]] = BoundedCache(PLANS_MAX)
        # The forms of a bulk statement, by the parameters that are absent; with none, the statement inside SET STATEMENT,
        # or the first row of a multi-row INSERT.
        self.variants: BoundedCache[frozenset[tuple[int, Absent]], PreparedStatement] = BoundedCache(VARIANTS_MAX)

    def like(self, statement: ast.Statement) -> PreparedStatement:
        """Return a prepared statement with the same parameters for another syntax tree."""
        return PreparedStatement(self.statement_id, self.text, statement, self.param_count)

    def with_values(self, types: Sequence[SqlType], args: Sequence[Stored]) -> PreparedStatement:
        """Return the statement with the values that decide its plan substituted."""
        params = {index: (types[index], args[index]) for index in self.deciding}
        found = self.decided.get(tuple(params.values()))
        if found is None:
            found = self.decided.put(tuple(params.values()), self.like(filled(self.statement, params)))
        return found

    def keep(self, key: tuple[int, tuple[SqlType, ...]], cached: CachedPlan) -> None:
        if not cached.moments:
            if len(self.text) > LONG_CHARACTERS:
                self.plans.clear()
            self.plans.put(key, cached.plan)
            self.last_plan, (self.last_scope, self.last_types) = cached.plan, key
            if self.template is not None:
                self.template.latest = cached.plan, key
            return
        others = [other for other in self.past_plans.get(key) or [] if other.key != cached.key]
        self.past_plans.put(key, [*others[1 - PAST_PLANS_MAX :], cached])


class Home(NamedTuple):
    """The database and literal collation in effect when a statement was prepared."""

    database: str | None
    literal_collation: str
