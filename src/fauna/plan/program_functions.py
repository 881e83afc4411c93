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
    """The function registry of one instance.  `by_name` has `call_name` keys and is never mutated; `version` counts changes."""

    def __init__(self) -> None:
        self.by_name: Mapping[str, ProgramFunction] = NONE
        self.version = 0

    def add(self, function: ProgramFunction) -> None:
        self.by_name = MappingProxyType({**self.by_name, call_name(function.name): function})
        self.version += 1

    def remove(self, name: str) -> bool:
        """Remove a function and return whether it existed."""
        left = {key: function for key, function in self.by_name.items() if key != call_name(name)}
        found = len(left) < len(self.by_name)
        self.by_name = MappingProxyType(left)
        self.version += found
        return found


NONE: Final[Mapping[str, ProgramFunction]] = MappingProxyType({})
