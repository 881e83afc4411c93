"""Cached plans answer as statements that are planned from scratch."""

from __future__ import annotations

import contextlib
import random

import pytest

from tests.generators import plan_cache
from tests.golden.sampling import sampled


@pytest.fixture(scope="module")
def databases(tmp_path_factory):
    with contextlib.closing(plan_cache.Databases(tmp_path_factory.mktemp("plan_cache"))) as opened:
        yield opened


@pytest.mark.parametrize("name", sampled("plan cache", plan_cache.script_names()))
def test_golden_statements_after_a_twin(databases, name):
    report = databases.check(name, seed=1)
    assert report is None, report


@pytest.mark.long
@pytest.mark.parametrize("name", plan_cache.script_names())
def test_golden_statements_after_new_twins(databases, name):
    for _ in range(10):
        report = databases.check(name, random.randrange(1 << 32))
        assert report is None, report
