"""Conditions in a routine body: handler lookup, and the data for GET DIAGNOSTICS and RESIGNAL."""

from __future__ import annotations

from typing import Final, NamedTuple

from fauna.errors import CONDITIONS, SqlError
from fauna.parser.ast.routines import Condition
from fauna.plan.context import Warning_
from fauna.sql.routines.code import Handler, Handlers

_STATES: Final = {errno: sqlstate for errno, sqlstate, _ in CONDITIONS.values()}


class Caught(NamedTuple):
    """A condition that a handler may catch.  level: 'Note', 'Warning' or 'Error'.  items: further items set by SIGNAL."""

    level: str
    errno: int
    sqlstate: str
    message: str
    items: tuple[tuple[str, str], ...] = ()


def of_error(problem: SqlError) -> Caught:
    return Caught("Error", problem.errno, problem.sqlstate, problem.message, getattr(problem, "items", ()))


def of_warning(warning: Warning_) -> Caught:
    sqlstate = warning.sqlstate or _STATES.get(warning.errno, "HY000")
    return Caught(warning.level, warning.errno, sqlstate, warning.message, warning.items)


def handler_for(caught: Caught, handlers: Handlers | None) -> Handler | None:
    """Return the matching handler of the innermost block, preferring an error number to an SQLSTATE, and that to a class."""
    while handlers is not None:
        found, best = None, 0
        for handler in handlers.own:
            for condition in handler.conditions:
                rank = _rank(condition, caught)
                if rank > best:
                    found, best = handler, rank
        if found is not None:
            return found
        handlers = handlers.around
    return None


def _rank(condition: Condition, caught: Caught) -> int:
    """Return how specifically the condition matches; 0 means no match."""
    kind, state = condition.kind, caught.sqlstate[:2]
    if kind == "ERROR":
        return 3 if condition.value == caught.errno else 0
    if kind == "SQLSTATE":
        return 2 if condition.value == caught.sqlstate else 0
    if kind == "SQLWARNING":
        return int(state == "01" or caught.level == "Warning")
    if kind == "NOT FOUND":
        return int(state == "02")
    return int(caught.level == "Error" and state not in ("00", "01", "02"))
