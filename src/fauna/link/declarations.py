"""The declaration of a Python function that SQL can call, as plain values: it may have to go to another process."""

from __future__ import annotations

import datetime
import types
import typing
from collections.abc import Callable, Sequence
from decimal import Decimal
from typing import Any, Final, NamedTuple

from fauna.link.exceptions import InterfaceError

ANY_COUNT: Final = 1 << 30
_PYTHON_TYPES: Final = (int, bool, float, str, bytes, Decimal, datetime.datetime, datetime.date, datetime.timedelta, dict, list)

DeclaredType = tuple[bool, str]
"""Whether it is a Python type, and its name in Python or its text in SQL."""


class Declaration(NamedTuple):
    """parameters: their types, or None where a value is passed unconverted.  low, high: the bounds of the argument count."""

    parameters: tuple[DeclaredType | None, ...]
    returns: DeclaredType
    low: int
    high: int


def declared(name: str, call: Callable[..., Any], arguments: Sequence[object] | None, returns: object) -> Declaration:
    """Declare a function. `arguments` and `returns` are Python types or SQL type names; None uses its annotations."""
    if not callable(call):
        raise InterfaceError(0, f"{name}: expected a function, not {call!r}")
    if not name.isidentifier():
        raise InterfaceError(0, f"{name!r} is not a valid function name")
    low, high, annotated = _signature(call)
    found = [_type(name, each) for each in (arguments if arguments is not None else annotated[:-1])]
    if arguments is not None:
        low = high = len(found)
    result = _type(name, returns if returns is not None else annotated[-1])
    if result is None:
        raise InterfaceError(0, f"{name}: specify the return type with an annotation or returns=")
    return Declaration(tuple(found), result, low, high)


def as_returned(result: Any) -> Any:
    """Return a function's result as SQL gets it: a dict or a list is JSON."""
    if not isinstance(result, (dict, list)):
        return result
    import json

    return json.dumps(result, ensure_ascii=False)


def _signature(call: Callable[..., Any]) -> tuple[int, int, list[object]]:
    """Return the minimum and maximum argument counts, and the annotations of the arguments and the result."""
    import inspect

    try:
        signature = inspect.signature(call, eval_str=True)
    except TypeError, ValueError, NameError:  # for example, a C function
        return 0, ANY_COUNT, [None]
    annotations: list[object] = []
    low = high = 0
    for parameter in signature.parameters.values():
        if parameter.kind in (parameter.KEYWORD_ONLY, parameter.VAR_KEYWORD):
            continue
        if parameter.kind is parameter.VAR_POSITIONAL:
            high = ANY_COUNT
            continue
        annotations.append(None if parameter.annotation is parameter.empty else parameter.annotation)
        low += parameter.default is parameter.empty
        high += high < ANY_COUNT
    returned = signature.return_annotation
    return low, high, [*annotations, None if returned is signature.empty else returned]


def _type(name: str, given: object) -> DeclaredType | None:
    if isinstance(given, str):
        return False, given
    if typing.get_origin(given) in (typing.Union, types.UnionType):  # X | None
        left = [each for each in typing.get_args(given) if each is not type(None)]
        given = left[0] if len(left) == 1 else None
    given = typing.get_origin(given) or given
    if given is None or given is Any or given is object:
        return None
    if not isinstance(given, type) or given not in _PYTHON_TYPES:
        raise InterfaceError(0, f"{name}: {given!r} has no SQL equivalent; give the type as a string, such as 'INT'")
    return True, given.__name__
