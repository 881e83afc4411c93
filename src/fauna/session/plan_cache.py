"""Finished plans by statement shape, shared by all sessions; bounded, oldest out first."""

from __future__ import annotations

from collections.abc import Hashable, Sequence
from typing import Final

from fauna.bounded_cache import BoundedCache
from fauna.parser import ast
from fauna.parser.normalize import Normalized, Spelling
from fauna.plan.plan import CachedPlan, Plan
from fauna.session.parse_cache import ParseCache
from fauna.sql.bind.used_variables import VariableRead

VARIANTS_MAX: Final = 16  # plans of one shape that differ in the literals that they depend on
SCOPES_MAX: Final = 4096
LONG_CHARACTERS: Final = 4096  # of a shape and its pinned literals; a plan takes some 60 bytes for each
LONG_CHARACTERS_MAX: Final = 1_000_000  # of all long ones together


def with_variables(digest: str, values: Sequence[object]) -> str:
    """The shape under which the plan for these values of its system variables is kept; no text has it."""
    return f"{digest}\0{values!r}"


class PlanCache:
    """Used by one thread at a time under the GIL's atomic dictionary operations; a lost entry is only bound again."""

    def __init__(self, plans_max: int) -> None:
        self.texts = ParseCache()
        self._plans: BoundedCache[tuple[str, int], list[CachedPlan]] = BoundedCache(plans_max)
        self._past: BoundedCache[tuple[str, int], list[CachedPlan]] = BoundedCache(plans_max)  # of statements that name times
        self.settings: BoundedCache[tuple[str, int], tuple[tuple[ast.SetSystemVariable, ...] | None]] = BoundedCache(plans_max)
        """The settings of SET STATEMENT … FOR, by digest and parser flags; `(None,)` for any other text."""
        self.variables: BoundedCache[tuple[str, int], tuple[VariableRead, ...]] = BoundedCache(plans_max)
        """The system variables whose values the plans of a shape hold: these are kept under `with_variables`."""
        self._long: dict[tuple[str, int], int] = {}  # the characters of long ones, oldest first
        self._scopes: dict[Hashable, int] = {}
        self._next_scope = 1

    def scope_key(self, scope: Hashable) -> int:
        """A small number for a scope; equal scopes share it."""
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
        self._long.clear()

    def find(self, digest: str, scope: int, normalized: Normalized) -> Plan | None:
        """Find the plan that is cached under `digest` and valid for this text."""
        cached = self.kept(digest, scope, normalized)
        return cached.plan if cached is not None else None

    def kept(self, digest: str, scope: int, normalized: Normalized) -> CachedPlan | None:
        """The same with what it depends on."""
        variants = self._plans.get((digest, scope))
        if variants is not None:
            for cached in variants:
                if cached.serves(normalized.literals, normalized.text):
                    return cached
        return None

    def find_past(self, digest: str, scope: int) -> Sequence[CachedPlan]:
        """The plans of a shape that names times: which of them serves a text depends on those, too."""
        return tuple(self._past.get((digest, scope)) or [])

    def serves(self, normalized: Normalized, scope: int, plan: Plan, rows: Sequence[Sequence[object]]) -> bool:
        """Check whether `plan` is also valid for further rows of an INSERT; an uncached plan is valid only for its own."""
        for cached in self._plans.get((normalized.digest, scope)) or []:
            if cached.plan is plan:
                return all(cached.serves(row, normalized.text) for row in rows)
        return not rows

    def keep_variables(self, digest: str, scope: int, variables: tuple[VariableRead, ...]) -> None:
        self.variables.put((digest, scope), variables)

    def _has_room(self, key: tuple[str, int], characters: int) -> bool:
        """Whether a long plan may be kept; older ones go for it."""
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
