"""The plan cache: plans by digest, shared by all sessions.  It is bounded and evicts the oldest first."""

from __future__ import annotations

from collections.abc import Hashable, Sequence
from typing import Final

from fauna.bounded_cache import BoundedCache
from fauna.nodes import mutable
from fauna.parser import ast
from fauna.parser.normalize import Normalized, Spelling
from fauna.plan.plan import CachedPlan, Plan
from fauna.plan.required_privileges import RequiredPrivileges
from fauna.session.parse_cache import ParseCache
from fauna.sql.bind.used_variables import VariableRead
from fauna.sqltypes import ResultColumn, SqlType

VARIANTS_MAX: Final = 16  # plans of one digest that differ in their pinned literals
SCOPES_MAX: Final = 4096
LONG_CHARACTERS: Final = 4096  # of a digest and its pinned literals; a plan takes about 60 bytes per character
LONG_CHARACTERS_MAX: Final = 1_000_000  # total for all long plans


def with_variables(digest: str, values: Sequence[object]) -> str:
    """Return the cache key of a plan for these system variable values; it equals no statement's digest."""
    return f"{digest}\0{values!r}"


@mutable
class Template:
    """What preparing a query or a write has given under one scope. Some drivers prepare each statement anew, in every session.

    requirements  the privileges that preparing it needs
    opens_tables  an XA transaction's state may forbid that
    plans         those of its executions, by scope and parameter types; latest: the newest of them, with that key
    """

    statement: ast.Statement
    param_count: int
    deciding: frozenset[int]
    columns: tuple[ResultColumn, ...] | None
    requirements: RequiredPrivileges
    opens_tables: bool
    plans: BoundedCache[tuple[int, tuple[SqlType, ...]], Plan]
    latest: tuple[Plan, tuple[int, tuple[SqlType, ...]]] | None = None


class PlanCache:
    """A cache of plans.  It relies on the GIL's atomic dictionary operations; a lost entry is only bound again."""

    def __init__(self, plans_max: int) -> None:
        self.texts = ParseCache()
        self._plans: BoundedCache[tuple[str, int], list[CachedPlan]] = BoundedCache(plans_max)
        self.variants = self._plans.get
        """Returns the plans of a digest and a scope, or None. Each is valid only for the texts that it `serves`."""
        self._past: BoundedCache[tuple[str, int], list[CachedPlan]] = BoundedCache(plans_max)  # for historical queries
        self.settings: BoundedCache[tuple[str, int], tuple[tuple[ast.SetSystemVariable, ...] | None]] = BoundedCache(plans_max)
        """The settings of SET STATEMENT … FOR, by digest and parser flags; `(None,)` for any other text."""
        self.variables: BoundedCache[tuple[str, int], tuple[VariableRead, ...]] = BoundedCache(plans_max)
        """The system variables whose values a digest's plans contain; such plans are cached under `with_variables`."""
        self.templates: BoundedCache[tuple[str, int, int], Template] = BoundedCache(plans_max)
        """By text, scope and parser flags."""
        self.anonymous: BoundedCache[tuple[str, int], Template] = BoundedCache(plans_max)
        """The embedded API's statements with parameters, by text and parser flags."""
        self._long: dict[tuple[str, int], int] = {}  # the lengths of long plans, oldest first
        self._scopes: dict[Hashable, int] = {}
        self._next_scope = 1

    def scope_key(self, scope: Hashable) -> int:
        """Return a small integer that identifies the scope; equal scopes share it."""
        key = self._scopes.get(scope)
        if key is None:
            if len(self._scopes) >= SCOPES_MAX:
                self._scopes.clear()
                self.clear()
            key = self._next_scope
            self._next_scope += 1
            self._scopes[scope] = key
        return key

    def clear(self) -> None:
        """Forget all plans."""
        self._plans.clear()
        self._past.clear()
        self.variables.clear()
        self.templates.clear()
        self.anonymous.clear()
        self._long.clear()

    def find(self, digest: str, scope: int, normalized: Normalized) -> Plan | None:
        """Find the plan that is cached under `digest` and valid for this text."""
        variants = self._plans.get((digest, scope))
        if variants is None:
            return None
        first = variants[0]
        if not (first.pinned or first.widths or first.spelling):
            return first.plan
        cached = self.kept(digest, scope, normalized)
        return cached.plan if cached is not None else None

    def kept(self, digest: str, scope: int, normalized: Normalized) -> CachedPlan | None:
        """Find a plan like `find`, and return it with its validity conditions."""
        variants = self._plans.get((digest, scope))
        if variants is not None:
            literals = normalized.first_row() if normalized.tail else normalized.literals
            for cached in variants:
                if cached.serves(literals, normalized.text):
                    return cached
        return None

    def find_past(self, digest: str, scope: int) -> Sequence[CachedPlan]:
        """Return the plans of a historical query; which of them is valid also depends on the times that it names."""
        return tuple(self._past.get((digest, scope)) or [])

    def serves(self, normalized: Normalized, scope: int, plan: Plan, rows: Sequence[Sequence[object]]) -> bool:
        """Check whether `plan` is also valid for further rows of an INSERT; an uncached plan is valid only for its own."""
        for cached in self._plans.get((normalized.digest, scope)) or []:
            if cached.plan is plan:
                return cached.serves_all(rows, normalized.text)
        return not rows

    def keep_variables(self, digest: str, scope: int, variables: tuple[VariableRead, ...]) -> None:
        self.variables.put((digest, scope), variables)

    def _has_room(self, key: tuple[str, int], characters: int) -> bool:
        """Return whether a long plan may be cached, evicting older ones for it."""
        if characters > LONG_CHARACTERS_MAX // 4:
            return False
        long = self._long
        while long and sum(list(long.values())) + characters > LONG_CHARACTERS_MAX:
            oldest = next(iter(list(long)), key)
            long.pop(oldest, None)
            self._plans.discard(oldest)
            self._past.discard(oldest)
        long[key] = long.get(key, 0) + characters
        return True

    def add(self, digest: str, scope: int, cached: CachedPlan) -> None:
        characters = len(digest) + sum([len(v) for _, v in cached.pinned if isinstance(v, (str, bytes))])
        characters += len(cached.spelling.text) if isinstance(cached.spelling, Spelling) else 0
        if characters > LONG_CHARACTERS and not self._has_room((digest, scope), characters):
            return
        plans = self._past if cached.moments else self._plans
        others = [other for other in plans.get((digest, scope)) or [] if other.key != cached.key]
        plans.put((digest, scope), [*others[1 - VARIANTS_MAX :], cached])
