"""A frozen dataclass with slots behaves the same without the class that it replaced."""

import gc
import weakref
from dataclasses import FrozenInstanceError, dataclass, replace

import pytest

from fauna.server.dataclass_memory import forget_original


def test_the_original_is_freed_and_instances_stay_frozen():
    class Point:
        x: int

    original = weakref.ref(Point)
    Point = dataclass(frozen=True, slots=True)(Point)
    forget_original(Point)
    gc.collect()
    assert original() is None
    point = Point(1)
    assert replace(point, x=2) == Point(2) != point
    with pytest.raises(FrozenInstanceError):
        point.x = 2
    with pytest.raises(FrozenInstanceError):
        del point.x
