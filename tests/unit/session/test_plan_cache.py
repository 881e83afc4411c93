"""The plan cache is bounded by the size of its plans as well as their number."""

from __future__ import annotations

from fauna.parser.normalize import Normalized
from fauna.plan.parameters import ShardStatement, parameters
from fauna.plan.plan import CachedPlan, Plan
from fauna.plan.query import QueryPlan
from fauna.session.plan_cache import LONG_CHARACTERS_MAX, PlanCache


def plan() -> Plan:
    return QueryPlan(ShardStatement("SELECT 1", parameters(())), (), lambda args, supply: [], ())


def test_long_shapes_push_out_long_shapes_alone() -> None:
    cache = PlanCache(10_000)
    cache.add("short", 1, CachedPlan(plan()))
    digests = [f"{i}" + "x" * 50_000 for i in range(100)]
    for digest in digests:
        cache.add(digest, 1, CachedPlan(plan()))
    kept = [digest for digest in digests if cache.find(digest, 1, Normalized(digest, (), digest)) is not None]
    assert kept == digests[-len(kept) :]
    assert LONG_CHARACTERS_MAX // 2 < sum(map(len, kept)) <= LONG_CHARACTERS_MAX
    assert cache.find("short", 1, Normalized("short", (), "short")) is not None


def test_a_plan_for_a_long_value_is_not_kept() -> None:
    cache = PlanCache(10)
    cache.add("select ?", 1, CachedPlan(plan(), ((0, "x" * 1_000_000),)))
    assert cache.find("select ?", 1, Normalized("select ?", ("x" * 1_000_000,), "")) is None
