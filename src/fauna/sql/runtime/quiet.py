"""Evaluation of a row policy's condition without warnings, which would quote rows that the policy hides.

`quiet_end_(quiet_begin_(), condition)` evaluates the condition in a statement context whose warnings are discarded.  After an
error in between, the executor sets the thread's context again before any further work.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Any, Final

import apsw

from fauna.plan.context import DateModes, StatementContext, current, this_thread
from fauna.plan.hidden_values import IN_POLICY

_QUIET: Final = "quiet"


def _contexts(context: StatementContext) -> tuple[StatementContext, StatementContext]:
    """Return a statement's own context and its quiet copy, given either."""
    pair = context.scratch.get((_QUIET, id(context)))
    if not isinstance(pair, tuple):
        quiet = replace(context, storing=False, warnings=[], dates=DateModes())  # the reader's sql_mode must not apply
        pair = context.scratch[_QUIET, id(context)] = context.scratch[_QUIET, id(quiet)] = (context, quiet)
    return pair


def _begin() -> int:
    """Switch to the quiet context.  Return whether it was in use already, as in a policy inside another one."""
    context = current()
    quiet = this_thread.context = _contexts(context)[1]
    context.scratch[IN_POLICY] = None
    return int(quiet is context)


def _end(was_quiet: Any, value: Any) -> Any:
    if not was_quiet:
        context = this_thread.context = _contexts(current())[0]
        context.scratch.pop(IN_POLICY, None)
    return value


def register_quiet(connection: apsw.Connection) -> None:
    """Make both functions known to `connection`."""
    functions: dict[str, tuple[Any, int]] = {"quiet_begin_": (_begin, 0), "quiet_end_": (_end, 2)}
    for name, (function, arguments) in functions.items():
        connection.create_scalar_function(name, function, arguments)
