"""Values that are made on first use, so that a process pays at its start only for what its first statement needs.

A module that few programs need is imported inside the functions that use it, or named with `function` in a dispatch table.
Importing takes none of the engine's locks, so it may happen while one is held.  A server imports the whole engine at its
start (`server/preloading.py`).
"""

from __future__ import annotations

import gc
import re
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import cache, cached_property
from importlib import import_module
from typing import TYPE_CHECKING, Any, cast


def function(module: str, name: str) -> Callable[..., Any]:
    """Return a stand-in for a function, which imports its module when it is first called."""
    found = cache(lambda: getattr(import_module(module), name))
    return lambda *arguments: found()(*arguments)


def pattern(source: str, flags: int = 0) -> re.Pattern[str]:
    """Return a stand-in for `re.compile(source, flags)`, which has the same attributes."""
    return cast("re.Pattern[str]", _Pattern(source, flags))


class _Pattern:
    def __init__(self, source: str, flags: int) -> None:
        self.pattern, self._flags = source, flags

    def __getattr__(self, name: str) -> Any:
        found = vars(self)[name] = getattr(re.compile(self.pattern, self._flags), name)
        return found


class component[Value](cached_property[Value]):
    """A `cached_property` that gives all threads the same value.  Others may be made and dropped, so making one has no effect."""

    if not TYPE_CHECKING:  # which keeps the base class's overloads

        def __get__(self, instance, owner=None):
            return self if instance is None else vars(instance).setdefault(self.attrname, self.func(instance))


def close_components(owner: object, *names: str) -> None:
    """Close those of these components that have been made."""
    for name in names:
        if name in vars(owner):
            vars(owner)[name].close()


@contextmanager
def importing() -> Iterator[None]:
    """Keep the garbage collector from scanning the objects of a large import in each generation, since they all stay."""
    was_enabled, modules = gc.isenabled(), len(sys.modules)
    gc.disable()
    try:
        yield
    finally:
        if len(sys.modules) > modules and not gc.get_freeze_count():  # what the program has frozen must remain so
            gc.freeze()
            gc.unfreeze()  # into the oldest generation
        if was_enabled:
            gc.enable()
