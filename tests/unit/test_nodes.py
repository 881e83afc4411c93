"""The engine's dataclasses, compared with those of the standard library."""

from __future__ import annotations

import copy
import dataclasses
import inspect
import itertools
from random import Random
from typing import ClassVar

import pytest

from fauna import nodes

_DEFAULTS = (
    " = 1",
    " = field(default=2, compare=False)",
    " = field(default=3, kw_only=True)",
    " = field(default=4, init=False)",
    " = field(default=5, repr=False)",
    " = field(default_factory=tuple)",
    " = field(default_factory=frozenset, init=False, compare=False)",
)


def _source(dice: Random) -> str:
    """Return a class and a subclass, which may declare some of its fields again."""
    lines = ["from __future__ import annotations", "@decorator", "class Base:", "    shared: ClassVar[int] = 7"]
    lines += [f"    {name}: int" for name in "ab"[: dice.randrange(3)]]
    lines += [f"    {name}: int{dice.choice(_DEFAULTS)}" for name in "cd"[: dice.randrange(3)]]
    lines += ["@decorator", "class Child(Base):", "    e: int = 0"]
    lines += [f"    {name}: int{dice.choice(_DEFAULTS)}" for name in dice.sample("cdfg", dice.randrange(4))]
    lines += dice.choice(([], ["    def __post_init__(self): self.e += 10"], ["    def __repr__(self): return 'own'"]))
    return "\n".join(lines)


def _outcome(call, *arguments, **keywords):
    try:
        return call(*arguments, **keywords)
    except TypeError, ValueError:
        return "refused"


def _behaviour(source: str, decorator) -> list:
    scope = {"decorator": decorator, "field": dataclasses.field, "ClassVar": ClassVar, "__name__": __name__}
    exec(source, scope)
    kinds = scope["Child"], scope["Base"]
    calls = itertools.product(kinds, [range(count) for count in range(6)] * 2, ({}, {"c": 9}))
    made = [found for kind, values, named in calls if (found := _outcome(kind, *values, **named)) != "refused"]
    return [
        [(kind.shared, kind.__match_args__, kind.__slots__, [*inspect.signature(kind).parameters]) for kind in kinds],
        [[(each.name, each.default, each.type) for each in dataclasses.fields(kind)] for kind in kinds],
        [(repr(each), _outcome(hash, each), dataclasses.asdict(each), copy.deepcopy(each) == each) for each in made],
        [repr(_outcome(dataclasses.replace, each, c=8)) for each in made],
        [one == other for one in made for other in made],
    ]


@pytest.mark.parametrize(("ours", "is_hashed"), [(nodes.immutable, True), (nodes.mutable, False)])
def test_classes_behave_like_dataclasses(ours, is_hashed):
    for seed in range(40):
        source = _source(Random(seed))
        assert _behaviour(source, ours) == _behaviour(source, dataclasses.dataclass(slots=True, unsafe_hash=is_hashed)), source
