"""Immutable values that are made in great numbers: the nodes of syntax trees and of bound statements, and types.

A frozen dataclass sets each field through `object.__setattr__`, which makes it five times as slow to construct.  These classes
are therefore frozen only for the type checker.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field, fields
from functools import cache
from operator import attrgetter
from typing import TYPE_CHECKING, Any, dataclass_transform

__all__ = ["immutable", "replace"]


@dataclass_transform(frozen_default=True, field_specifiers=(field,))
def immutable[Node](kind: type[Node]) -> type[Node]:
    """Make a dataclass with slots that is compared and hashed by its fields, unless it defines that itself."""
    return dataclass(slots=True, unsafe_hash="__hash__" not in vars(kind))(kind)


@cache
def _layout(kind: Any) -> tuple[Callable[[object], tuple[object, ...]], dict[str, int]]:
    names = [each.name for each in fields(kind)]
    return attrgetter("__class__", *names), {name: place for place, name in enumerate(names, 1)}


if TYPE_CHECKING:
    from dataclasses import replace  # whose calls the type checker understands
else:

    def replace(node, /, **changes):
        """Do as `dataclasses.replace`, faster, for a class whose constructor takes every field by position."""
        read, places = _layout(type(node))
        values = list(read(node))
        for name, value in changes.items():
            values[places[name]] = value
        return values[0](*values[1:])
