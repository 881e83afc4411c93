"""The steps of a plan and their shards, given its arguments and the number of shards.  Row n is on shard n modulo 4."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

import pytest

from fauna.catalog.schema import Table
from fauna.plan.distribution import Distribution, Gather, Route
from fauna.plan.parameters import ShardStatement, parameters
from fauna.plan.steps import GatherAndFinish, GatherFrom, OnOneShard, ReadStep, WriteOnShards, to_read, to_write
from fauna.plan.writing import DeletePlan, RowwiseDeletePlan, UpdatePlan

SHARDS = 4
TABLE = Table("shop", "user", 1, ())
NOTHING = ShardStatement("", parameters(()))


def keys(args: Sequence[Any], supply: Callable[[str], Any]) -> frozenset[int] | None:
    """WHERE id IN (…)"""
    return frozenset([key % SHARDS for key in args])


def anywhere(args: Sequence[Any], supply: Callable[[str], Any]) -> frozenset[int] | None:
    return None


def no_matter_where(args: Sequence[Any], supply: Callable[[str], Any]) -> frozenset[int] | None:
    return frozenset()


def gather(table: str, route: Route) -> Gather:
    return Gather(table, (), NOTHING, route, "")


def read(distribution: Distribution | None, *args: int, in_transaction: bool = False) -> ReadStep:
    return to_read(distribution, args, lambda name: None, SHARDS, in_transaction=in_transaction)


# ── queries ──


def test_what_is_not_spread_is_on_the_first_shard() -> None:
    assert read(None) == OnOneShard(0)


@pytest.mark.parametrize(("route", "args", "shard"), [(keys, (6,), 2), (keys, (6, 2), 2), (no_matter_where, (), 0)])
def test_a_query_runs_on_the_shard_that_has_all_it_reads(route: Route, args: tuple[int, ...], shard: int) -> None:
    assert read(Distribution(route, (gather("g0", route),), None), *args) == OnOneShard(shard, is_any=route is no_matter_where)


def test_each_table_is_gathered_from_the_shards_that_may_have_its_rows() -> None:
    users, orders, countries = gather("g0", keys), gather("g1", anywhere), gather("g2", no_matter_where)
    step = read(Distribution(anywhere, (users, orders, countries), NOTHING), 7, 1)
    assert isinstance(step, GatherAndFinish)
    assert step.final is NOTHING
    assert [(each.gather.table, list(each.shards)) for each in step.gathers] == [
        ("g0", [1, 3]),
        ("g1", [0, 1, 2, 3]),
        ("g2", [0]),
    ]


def test_rows_of_two_shards_may_be_the_answer_as_they_are() -> None:
    rows = gather("g0", keys)
    assert read(Distribution(keys, (rows,), None, by_row=True), 1, 2) == GatherAndFinish((GatherFrom(rows, [1, 2]),), None, True)


def test_in_a_transaction_the_past_is_fetched_apart() -> None:
    rows = gather("g0", keys)
    distribution = Distribution(keys, (), None, apart=Distribution(anywhere, (rows,), NOTHING))
    assert read(distribution, 5) == OnOneShard(1)
    assert read(distribution, 5, in_transaction=True) == GatherAndFinish((GatherFrom(rows, [1]),), NOTHING, False)


# ── writes ──


def update(**more: Any) -> UpdatePlan:
    return UpdatePlan(TABLE, NOTHING, NOTHING, **more)


def delete(**more: Any) -> DeletePlan:
    return DeletePlan(TABLE, NOTHING, NOTHING, **more)


@pytest.mark.parametrize(
    ("plan", "args", "shards", "copies"),
    [
        (update(), (5,), [0], False),
        (update(spread="HASH", route=keys), (5,), [1], False),
        (delete(spread="HASH", route=keys), (7, 5), [1, 3], False),
        (update(spread="HASH", route=anywhere), (5,), [0, 1, 2, 3], False),
        (delete(spread="BROADCAST"), (5,), [0, 1, 2, 3], True),
        (RowwiseDeletePlan(NOTHING, ()), (), [0, 1, 2, 3], False),
    ],
)
def test_a_write_goes_to_the_shards_that_it_concerns(plan: Any, args: tuple[int, ...], shards: list[int], copies: bool) -> None:
    step = to_write(plan, args, lambda name: None, SHARDS)
    assert (list(step.shards), step.copies) == (shards, copies)


def test_one_shard_has_everything() -> None:
    assert to_write(update(), (), lambda name: None, 1) == WriteOnShards((0,))
