"""Functions that the program has given the database which it embeds."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from types import MappingProxyType
from typing import Any, Final, NamedTuple

from fauna.sqltypes import SqlType


class ProgramFunction(NamedTuple):
    """call        over Python values, as the program has it
    parameters   a type for each, as far as they are known; None: the value as it comes
    returns      what it gives
    low, high    how many arguments it takes
    """

    name: str
    call: Callable[..., Any]
    parameters: tuple[SqlType | None, ...]
    returns: SqlType
    low: int
    high: int


class ProgramFunctions:
    """Of one open database.  `by_name` (upper case) is never changed: another takes its place, and `version` counts them."""

    def __init__(self) -> None:
        self.by_name: Mapping[str, ProgramFunction] = NONE
        self.version = 0

    def add(self, function: ProgramFunction) -> None:
        self.by_name = MappingProxyType({**self.by_name, function.name.upper(): function})
        self.version += 1

    def remove(self, name: str) -> bool:
        """Whether there was one."""
        left = {key: function for key, function in self.by_name.items() if key != name.upper()}
        found = len(left) < len(self.by_name)
        self.by_name = MappingProxyType(left)
        self.version += found
        return found


NONE: Final[Mapping[str, ProgramFunction]] = MappingProxyType({})
