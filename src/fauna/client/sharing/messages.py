"""What an owner and a joined connection tell each other, as plain values.

    owner    Greeting
    joiner   (request, proof, *arguments): OPEN, INTERRUPT or STEP_DOWN
    owner    reply
    joiner   (name of a call, arguments), after OPEN
    owner    reply, preceded by any CALLBACKs, each of which the joiner answers with (RETURNED or RAISED, value)

A reply is (kind, value, new shapes, flags, results, settings or None if unchanged); the last three are `moves.Remains`.
An owner that leaves sends FAREWELL last, unasked, so a joiner that reads it knows that its call has not run.
"""

from __future__ import annotations

import datetime
import re
import uuid
from collections.abc import Callable, Mapping
from decimal import Decimal
from enum import Enum
from typing import Any, Final, NamedTuple

from fauna.link import exceptions
from fauna.link.exceptions import Error

PROTOCOL: Final = 2
"""Raise it with any change here or in `session.portable_state`. The first three fields of Greeting never change."""
OPEN, INTERRUPT, STEP_DOWN = "open", "interrupt", "step down"
RETURNED, RAISED, CALLBACK, FAREWELL = range(4)
SHAPES_MAX: Final = 1024


class Greeting(NamedTuple):
    """An owner's first message.

    owner       differs for each time that the directory is opened
    keys        the names of the keys whose proof it asks for, in answer to `challenge`
    steps_down  it hands the directory to a server that asks for it
    archives    it has an `archive_target`
    """

    protocol: int
    version: str
    pid: int
    owner: bytes
    keys: tuple[str, ...]
    challenge: bytes
    steps_down: bool
    archives: bool


class Options(NamedTuple):
    """The options of an embedded connection that its session needs."""

    database: str | None
    local_infile: bool
    multi_statements: bool
    found_rows: bool
    pid: int


def packed_error(problem: Error) -> tuple[str, int, str, str]:
    return type(problem).__name__, problem.errno, problem.message, problem.sqlstate


def unpacked_error(packed: tuple[str, int, str, str]) -> Error:
    kind = getattr(exceptions, packed[0])
    assert issubclass(kind, Error)
    return kind(*packed[1:])  # type: ignore[no-any-return]


# ── parameters ──


def unrepresentable(type_name: str) -> object:
    """Return a value that the owner refuses as it would refuse one of this type."""
    return type(type_name, (), {})()


class _Unrepresentable(NamedTuple):
    type_name: str

    def __reduce__(self) -> tuple[Any, ...]:
        return unrepresentable, (self.type_name,)


_NAMED: Final = re.compile(r"%(?=\(([^)]*)\)s)")  # every name that may be a placeholder's
_UNCHANGED: Final = frozenset({type(None), bool, int, float, str, bytes, Decimal, datetime.date, datetime.timedelta})
_TO_BASE: Final[dict[type | tuple[type, ...], Callable[[Any], Any]]] = {
    Enum: lambda value: portable(value.value),
    str: lambda value: str.__str__(str(value)),
    int: int,
    float: float,
    Decimal: Decimal,
    (bytes, bytearray, memoryview): bytes,
    datetime.datetime: lambda value: datetime.datetime.combine(value.date(), value.time()),
    datetime.date: lambda value: datetime.date(value.year, value.month, value.day),
    datetime.time: lambda value: datetime.time(value.hour, value.minute, value.second, value.microsecond),
    datetime.timedelta: lambda value: datetime.timedelta(value.days, value.seconds, value.microseconds),
    uuid.UUID: str,
    (list, tuple, set, frozenset): lambda value: [portable(item) for item in value],
}


def portable(value: Any) -> Any:
    """Return a value of a standard type that `catalog.values.from_python` converts as it converts this one."""
    if type(value) in _UNCHANGED:
        return value
    for base, convert in _TO_BASE.items():
        if isinstance(value, base):
            return convert(value)
    return _Unrepresentable(type(value).__name__)


def portable_params(sql: str, params: Any) -> Any:
    if type(params) is tuple and _UNCHANGED.issuperset(map(type, params)):
        return params
    if isinstance(params, Mapping):
        named = {str.__str__(name): value for name, value in params.items() if isinstance(name, str)}
        used = _NAMED.findall(sql)
        return {name: portable(named[name]) for name in used if name in named}
    if isinstance(params, (tuple, list)):
        return tuple(map(portable, params))
    return None if params is None else (portable(params),)
