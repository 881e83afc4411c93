"""The plan cache is shared by all sessions, and bounded by the size of its plans as well as their number."""

from __future__ import annotations

from fauna.parser.normalize import Normalized
from fauna.plan.parameters import ShardStatement, parameters
from fauna.plan.plan import CachedPlan, Plan
from fauna.plan.query import QueryPlan
from fauna.session.plan_cache import LONG_CHARACTERS_MAX, PlanCache
from fauna.sqltypes import BIGINT_TYPE
from tests.unit.session.conftest import Open
from tests.unit.session.running import run_on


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


def test_a_text_that_is_prepared_again_keeps_its_plan_until_its_table_changes(open_session: Open) -> None:
    one, other, text = open_session(), open_session(), "SELECT * FROM t WHERE id = ?"
    run_on(one, "CREATE TABLE t (id INT PRIMARY KEY)")
    first = one.prepare(text)
    one.execute_prepared(first.statement_id, [(BIGINT_TYPE, 1)], inline=False)
    assert other.prepare(text).last_plan is first.last_plan is not None
    run_on(one, "ALTER TABLE t ADD v INT")
    assert [column.name for column in other.prepare(text).columns or ()] == ["id", "v"]
    run_on(other, "CREATE TEMPORARY TABLE t (id INT, own INT)")
    assert [[column.name for column in each.prepare(text).columns or ()] for each in (other, one)] == [["id", "own"], ["id", "v"]]


def test_sessions_share_the_plans_of_the_embedded_api_where_their_scopes_agree(open_session: Open) -> None:
    one, other = open_session(), open_session()

    def run(session):
        statement = session.prepared.anonymous("SELECT * FROM t WHERE id = ?")
        return list(session.run_prepared(statement, [(BIGINT_TYPE, 1)], inline=False).rows), statement.last_plan

    run_on(one, "CREATE TABLE t (id INT PRIMARY KEY)")
    run_on(one, "INSERT INTO t VALUES (1)")
    rows, shared = run(one)
    assert rows == [(1,)] and run(other)[1] is shared
    run_on(other, "CREATE TEMPORARY TABLE t AS SELECT 1 AS id, 2 AS n")
    assert [run(each)[0] for each in (other, one, open_session())] == [[(1, 2)], [(1,)], [(1,)]]
    run_on(one, "ALTER TABLE t ADD n INT DEFAULT 3")
    assert run(open_session())[0] == [(1, 3)]
