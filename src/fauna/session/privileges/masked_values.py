"""Taint tracking that keeps the mask of an ENCRYPTED column from being stored by way of a variable or a stored function.

A routine may hold a mask, in order to show it.  Variables are not tracked one by one: after a routine has taken a mask, no
routine variable may be written anywhere until the client's statement ends.  A user variable outlives the statement, so it never
takes a mask.  Each refusal is error 1143 for the column.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from fauna.errors import SqlError
from fauna.plan.required_privileges import RequiredPrivileges
from fauna.session.privileges.check import must_hold

if TYPE_CHECKING:
    from fauna.session.state import State


def check_query(session: State, requirements: RequiredPrivileges) -> None:
    """Refuse a query whose masks would be stored, and record those that a routine takes."""
    running = session.statement
    if requirements.assigns and running.params:
        must_hold_no_mask(session)
    if not running.takes:
        return
    try:
        must_hold(session, requirements.outputs)
    except SqlError as refusal:
        if running.writes or running.assigns:
            raise
        (running.outermost or running).mask = refusal


def must_hold_no_mask(session: State) -> None:
    """Raise error 1143 if a routine's variable may hold a mask."""
    refusal = (session.statement.outermost or session.statement).mask
    if refusal is not None:
        raise SqlError(refusal.errno, refusal.sqlstate, refusal.message)
