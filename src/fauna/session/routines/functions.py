"""Stored functions, as the engine calls back for one in the middle of a statement."""

from __future__ import annotations

from functools import lru_cache
from typing import TYPE_CHECKING, Any

from fauna.answer import SqlType, Stored
from fauna.errors import error
from fauna.session.routines import program
from fauna.session.routines.frame import Frame, Value
from fauna.session.routines.linked import Linked
from fauna.session.routines.procedures import linked, parameter_value
from fauna.session.routines.values import FITS, SLOWLY, quickly
from fauna.session.routines.within import run_within
from fauna.sql.routines.code import Return
from fauna.sql.statement_callbacks import type_of_key

if TYPE_CHECKING:
    from fauna.session.state import State


def _at_once(found: Linked, given: list[Value]) -> Any:
    """What a function gives that is no more than RETURN of some arithmetic."""
    [only] = found.code.instructions
    returns = found.returns
    if not isinstance(only, Return) or returns is None or returns.kind not in FITS or returns.unsigned:
        return SLOWLY
    value = quickly(Frame(found, given), only.value)
    return value if value is None or value is not SLOWLY and abs(value) < FITS[returns.kind] else SLOWLY


@lru_cache(maxsize=1024)
def _types(keys: str) -> tuple[SqlType, ...]:
    return tuple([type_of_key(key) for key in keys.split(";")]) if keys else ()


def value_of(session: State, schema: str, name: str, label: str, types: str, values: tuple[Any, ...]) -> Stored:
    """Run it.  Errors and waits are the whole statement's."""
    given = zip(_types(types), values, strict=True)
    if not schema:
        return program.value_of(session.node.functions.by_name[name.upper()], list(given))
    function = session.catalog.routine("FUNCTION", schema, name)
    if function is None:
        raise error("SP_DOES_NOT_EXIST", "FUNCTION", f"{schema}.{name}")
    found = linked(session, function)
    first: list[Value] = [
        parameter_value(found, parameter, value) for parameter, value in zip(function.parameters, given, strict=True)
    ]
    if len(found.code.instructions) == 1:
        value = _at_once(found, first)
        if value is not SLOWLY:
            return value  # type: ignore[no-any-return]
    _, returned = run_within(session, found, first, "function", label)
    assert returned is not None
    return returned[1]
