"""Strict evaluation of the select list of SELECT … INTO a routine's variables.

Strict mode applies to the selected values, but neither to WHERE nor to the rows that are sorted out.  The engine computes a
select list before it sorts, so `assigned_(assigning_(), value)` does not fail.  It returns a token in place of a value that a
strict statement would refuse, and `must_be_assignable` raises the error if that row is the result.
"""

from __future__ import annotations

import os
from collections.abc import Iterable
from threading import get_ident
from typing import Any, Final

import apsw

from fauna.errors import SqlError
from fauna.plan.context import StatementContext, current
from fauna.sql.convert.modes import REFUSALS

_REFUSED: Final = "refused"


def _begin(*arguments: Any) -> None:
    context = current()
    if context.strict:
        context.scratch[REFUSALS, get_ident()] = []


def _end(*arguments: Any) -> Any:
    scratch = current().scratch
    refusals = scratch.pop((REFUSALS, get_ident()), None)
    if not isinstance(refusals, list) or not refusals:
        return arguments[1]
    # Equal errors share a token, so that many refused rows take no memory.
    token = scratch.setdefault((REFUSALS, refusals[0].errno), os.urandom(16))
    scratch[_REFUSED, token] = refusals[0]
    return token


def must_be_assignable(context: StatementContext, row: Iterable[object]) -> None:
    """Raise the error of the row's first value that strict mode refuses."""
    for value in row if context.scratch else ():
        if isinstance(value, bytes) and isinstance(problem := context.scratch.get((_REFUSED, value)), SqlError):
            raise problem


def register_assigned_values(connection: apsw.Connection) -> None:
    """Make both functions known to the connection."""
    connection.create_scalar_function("assigning_", _begin, 0)
    connection.create_scalar_function("assigned_", _end, 2)
