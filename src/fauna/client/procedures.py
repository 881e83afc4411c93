"""Stored procedure calls, including the values of OUT and INOUT parameters."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import tzinfo
from typing import Any, Final, NamedTuple

from fauna.catalog.literals import quote_name
from fauna.client.queries import plain_query
from fauna.link.exceptions import InterfaceError, ProgrammingError
from fauna.link.interface import Answer, Link
from fauna.link.sql_text import name_parts

_OUT: Final = (
    "SELECT ORDINAL_POSITION FROM information_schema.PARAMETERS WHERE SPECIFIC_SCHEMA = COALESCE(%s, DATABASE()) "
    "AND SPECIFIC_NAME = %s AND PARAMETER_MODE IN ('OUT', 'INOUT') ORDER BY ORDINAL_POSITION"
)


class Called(NamedTuple):
    """The outcome of a call: the first result, and a copy of the parameters with their OUT values."""

    answer: Answer
    parameters: Sequence[Any]


def call(link: Link, name: str, parameters: Sequence[Any], zone: tzinfo | None = None) -> Called:
    """Call the procedure `name`, or `database.name`, each plain or between backticks."""
    if isinstance(parameters, (str, bytes)) or not isinstance(parameters, Sequence):
        raise ProgrammingError(0, f"the parameters of a procedure must be a sequence, not {type(parameters).__name__}")
    *schema, procedure = name_parts(name, "procedure")
    sql = f"CALL {quote_name(*schema, procedure).replace('%', '%%')}({', '.join(['%s'] * len(parameters))})"
    answer, out = _without_out(link.run(*plain_query(link, sql, tuple(parameters), zone)))
    values = list(parameters)
    if out is not None:
        positions = [row[0] for row in link.run(_OUT, (schema[0] if schema else None, procedure)).rows]
        assert out.shape is not None
        (row,) = map(out.shape.row, out.rows)
        if len(positions) != len(row):
            raise InterfaceError(0, f"the server does not report which parameters of {name} are OUT parameters")
        for position, value in zip(positions, row, strict=True):
            values[position - 1] = value
    return Called(answer, values if isinstance(parameters, list) else tuple(values))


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
