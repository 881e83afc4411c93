"""User-defined functions that an embedding program has registered."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from types import MappingProxyType
from typing import Any, Final, NamedTuple

from fauna.parser.ast import call_name
from fauna.sqltypes import SqlType


class ProgramFunction(NamedTuple):
    """A registered Python function.

    call        the callable, which takes Python values
    parameters  the type of each parameter, where known; None passes the value unconverted
    returns     the result type
    low, high   the minimum and maximum number of arguments
    """

    name: str
    call: Callable[..., Any]
    parameters: tuple[SqlType | None, ...]
    returns: SqlType
    low: int
    high: int


class ProgramFunctions:
    """A registry of functions.

    by_name     has `call_name` keys, and is never mutated
    signatures  all that a plan depends on, so that sessions with like functions share plans
    """

    def __init__(self) -> None:
        self.by_name: Mapping[str, ProgramFunction] = NONE
        self.signatures: frozenset[tuple[object, ...]] = frozenset()

    def put(self, name: str, function: ProgramFunction | None) -> bool:
        """Add, replace or remove a function, and return whether the signatures have changed."""
        found = {key: each for key, each in self.by_name.items() if key != call_name(name)}
        self.by_name = MappingProxyType(found if function is None else {**found, call_name(name): function})
        before, self.signatures = self.signatures, frozenset((each.name, *each[2:]) for each in self.by_name.values())
        return self.signatures != before


NONE: Final[Mapping[str, ProgramFunction]] = MappingProxyType({})
