"""Stored procedure calls, including the values of OUT and INOUT parameters."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Any, Final, NamedTuple

from fauna.link.exceptions import InterfaceError, ProgrammingError
from fauna.link.interface import Answer, Link

_NAME: Final = re.compile(r"(?:(`(?:[^`]|``)+`|[^`.]+)\.)?(`(?:[^`]|``)+`|[^`.]+)")
_OUT: Final = (
    "SELECT ORDINAL_POSITION FROM information_schema.PARAMETERS WHERE SPECIFIC_SCHEMA = COALESCE(%s, DATABASE()) "
    "AND SPECIFIC_NAME = %s AND PARAMETER_MODE IN ('OUT', 'INOUT') ORDER BY ORDINAL_POSITION"
)


class Called(NamedTuple):
    """The outcome of a call: the first result, and a copy of the parameters with their OUT values."""

    answer: Answer
    parameters: Sequence[Any]


def call(link: Link, name: str, parameters: Sequence[Any]) -> Called:
    """Call the procedure `name`, or `database.name`, each plain or between backticks."""
    if isinstance(parameters, (str, bytes)) or not isinstance(parameters, Sequence):
        raise ProgrammingError(0, f"the parameters of a procedure must be a sequence, not {type(parameters).__name__}")
    match = _NAME.fullmatch(name) if isinstance(name, str) else None
    if match is None:
        raise ProgrammingError(0, f"{name!r} is not a valid procedure name")
    schema, procedure = (part and _plain(part) for part in match.groups())
    quoted = ".".join(f"`{part.replace('`', '``')}`" for part in (schema, procedure) if part)
    marks = ", ".join(["%s"] * len(parameters))
    answer, out = _without_out(link.run(f"CALL {quoted.replace('%', '%%')}({marks})", tuple(parameters)))
    values = list(parameters)
    if out is not None:
        positions = [row[0] for row in link.run(_OUT, (schema, procedure)).rows]
        (row,) = out.rows
        if len(positions) != len(row):
            raise InterfaceError(0, f"the server does not report which parameters of {name} are OUT parameters")
        for position, value in zip(positions, row, strict=True):
            values[position - 1] = value
    return Called(answer, values if isinstance(parameters, list) else tuple(values))


def _plain(name: str) -> str:
    return name[1:-1].replace("``", "`") if name.startswith("`") else name.strip()


def _without_out(first: Answer) -> tuple[Answer, Answer | None]:
    """Separate the result that holds the OUT parameters from the other results."""
    if first.out:
        assert isinstance(first.following, Answer)  # the OK of the CALL is always last
        return first.following, first
    before = first
    while isinstance(found := before.following, Answer):
        if found.out:
            before.following = found.following
            return first, found
        before = found
    return first, None
