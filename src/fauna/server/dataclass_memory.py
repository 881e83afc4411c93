"""Shared methods for frozen dataclasses, to keep a server small.

The decorator compiles `__repr__`, `__setattr__` and `__delattr__` separately for each class. With `slots=True` the last two also
keep the class alive that the decorator has replaced. A server has hundreds of such classes, so one shared function for each
method saves megabytes.
"""

from __future__ import annotations

import dataclasses
import gc
import sys
from typing import Any, NoReturn


def compact_dataclasses() -> None:
    """Give the shared methods to the frozen dataclasses that FaunaDB has imported so far."""
    for name, module in list(sys.modules.items()):
        if name.startswith("fauna.") and module is not None:  # None marks a module whose import is blocked
            for value in list(vars(module).values()):
                if isinstance(value, type) and value.__module__ == name and "__dataclass_fields__" in vars(value):
                    compact(value)
    gc.collect()


def compact(cls: Any) -> None:
    """Replace the generated methods of a frozen dataclass with slots by shared ones that behave the same."""
    if not cls.__dataclass_params__.frozen or "__slots__" not in vars(cls):
        return
    cls.__setattr__, cls.__delattr__ = _refuse_assignment, _refuse_deletion
    if _is_generated(vars(cls).get("__repr__")):
        cls.__repr__ = _describe


def _is_generated(method: Any) -> bool:
    return hasattr(method, "__wrapped__") and method.__wrapped__.__code__.co_filename == "<string>"


def _refuse_assignment(self: object, name: str, value: object) -> NoReturn:
    raise dataclasses.FrozenInstanceError(f"cannot assign to field {name!r}")


def _refuse_deletion(self: object, name: str) -> NoReturn:
    raise dataclasses.FrozenInstanceError(f"cannot delete field {name!r}")


def _describe(self: Any) -> str:
    """Return the same text as the generated `__repr__`; stored checksums depend on it."""
    shown = ", ".join([f"{field.name}={getattr(self, field.name)!r}" for field in dataclasses.fields(self) if field.repr])
    return f"{type(self).__qualname__}({shown})"
