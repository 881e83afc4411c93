"""BoundedCache against a list as its model, and under concurrent use."""

from __future__ import annotations

import random
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest

from fauna.bounded_cache import BoundedCache


@pytest.mark.parametrize("limit", [1, 2, 7, 16, 50])
@pytest.mark.parametrize("seed", range(3))
def test_against_a_model(limit: int, seed: int) -> None:
    draw = random.Random(seed)
    cache: BoundedCache[int, int] = BoundedCache(limit)
    model: list[tuple[int, int]] = []
    for action in draw.choices(["get", "put", "discard", "clear"], [200, 200, 20, 1], k=2000):
        key, value = draw.randrange(limit * 3), draw.randrange(5)  # 0 is false, and yet a hit
        others = [entry for entry in model if entry[0] != key]
        if action == "get":
            expected = dict(model).get(key)
            assert cache.get(key) == expected
        elif action == "put":
            assert cache.put(key, value) == value
            evicted = max(limit // 8, 1) if len(others) == limit else 0
            model = [*others[evicted:], (key, value)]
        elif action == "discard":
            cache.discard(key)
            model = others
        else:
            cache.clear()
            model = []
        assert cache.values() == [each for _, each in model]
        assert len(cache) == len(model) <= limit


def test_threads_need_no_lock() -> None:
    cache: BoundedCache[int, int] = BoundedCache(16)

    def use(seed: int) -> None:
        draw = random.Random(seed)
        for _ in range(10_000):
            key = draw.randrange(64)
            assert cache.get(key) in (None, -key)
            cache.put(key, -key)

    interval = sys.getswitchinterval()
    sys.setswitchinterval(1e-6)
    try:
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(use, range(4)))
    finally:
        sys.setswitchinterval(interval)
    cache.put(64, -64)
    assert len(cache) <= 16
