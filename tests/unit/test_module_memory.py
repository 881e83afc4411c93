"""Functions and frozen dataclasses behave the same after a server has compacted them."""

import gc
import weakref
from dataclasses import FrozenInstanceError, dataclass, field, replace
from types import ModuleType

import pytest

from fauna.module_memory import compact, compact_module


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


def test_keys_keep_their_hash_and_equality():
    @dataclass(frozen=True, slots=True)
    class One:
        x: int

    @dataclass(frozen=True, slots=True)
    class Two(One):
        y: int
        note: str = field(default="", compare=False)

    @dataclass(frozen=True, slots=True)
    class Other(Two):
        pass

    found = {One(1): "one", Two(1, 2): "two", Other(1, 2): "other"}
    for cls in (One, Two, Other):
        compact(cls)
    assert [found.get(key) for key in (One(1), Two(1, 2, "a"), Other(1, 2), Two(1, 3), (1, 2))] == [
        "one",
        "two",
        "other",
        None,
        None,
    ]


def test_a_function_works_without_its_annotations_and_docstring():
    module = ModuleType("fauna.example")
    exec('def greet(name: str = "you") -> str:\n    """Greet."""\n    return f"hello, {name}"', vars(module))
    compact_module(module)
    assert (module.greet(), module.greet.__annotations__, module.greet.__doc__) == ("hello, you", {}, None)
