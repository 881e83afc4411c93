"""A frozen dataclass with slots behaves the same with shared methods."""

import gc
import weakref
from dataclasses import FrozenInstanceError, dataclass, field, replace

import pytest

from fauna.server.dataclass_memory import compact


def test_the_original_is_freed_and_instances_stay_frozen():
    class Point:
        x: int

    original = weakref.ref(Point)
    Point = dataclass(frozen=True, slots=True)(Point)
    compact(Point)
    gc.collect()
    assert original() is None
    point = Point(1)
    assert replace(point, x=2) == Point(2) != point
    with pytest.raises(FrozenInstanceError):
        point.x = 2
    with pytest.raises(FrozenInstanceError):
        del point.x


def test_the_representation_is_unchanged():
    @dataclass(frozen=True, slots=True)
    class Named:
        name: str
        password: str = field(repr=False)

    @dataclass(frozen=True, slots=True)
    class Nested(Named):
        parts: tuple

    @dataclass(frozen=True, slots=True)
    class Masked:
        key: bytes

        def __repr__(self):
            return "<masked>"

    value = Nested("a'", "secret", (Named("b", "secret"), Masked(b"k"), None, 1.5))
    before = repr(value)
    for cls in (Named, Nested, Masked):
        compact(cls)
    assert repr(value) == before
    assert "secret" not in before
