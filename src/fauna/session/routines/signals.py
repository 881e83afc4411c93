"""SIGNAL, RESIGNAL and GET DIAGNOSTICS."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, Any, Final

from fauna.catalog.values import text_of
from fauna.errors import SqlError, error
from fauna.plan.context import Warning_
from fauna.session.diagnostics import known
from fauna.session.routines.conditions import Caught, of_warning
from fauna.session.routines.frame import Frame, Handling, Value
from fauna.sql.routines.code import Diagnose, Signal, Target
from fauna.sqltypes import BIGINT_TYPE, UBIGINT_TYPE, SqlType, Stored, varchar

if TYPE_CHECKING:
    from fauna.session.state import State

_AT_ROW: Final = re.compile(r" at row (\d+)$")
_ERRNO_MAX: Final = 65535
_BY_CLASS: Final = {"01": "SIGNAL_WARN", "02": "SIGNAL_NOT_FOUND"}
_TEXT: Final = varchar(64, "utf8mb3_general_ci")
_MESSAGE: Final = varchar(512, "utf8mb3_general_ci")


class Signalled(SqlError):
    """An error raised by SIGNAL.  `items` holds the condition items other than number and message."""

    items: tuple[tuple[str, str], ...] = ()


def signal(session: State, frame: Frame, it: Signal, values: Mapping[str, Value]) -> None:
    """Raise the signalled error, or add a signalled warning to the warning list."""
    handled = frame.handled[-1].caught if frame.handled else None
    if it.again and handled is None:
        raise error("RESIGNAL_WITHOUT_ACTIVE_HANDLER")
    if it.condition is not None:
        state = str(it.condition.value)
        usual = error(_BY_CLASS.get(state[:2], "SIGNAL_EXCEPTION"))
        caught = Caught("Warning" if state[:2] == "01" else "Error", usual.errno, state, usual.message)
    else:
        assert handled is not None
        caught = handled
    caught = _with_signal_items(session, caught, values)
    if caught.level != "Error":
        context = session.diagnostics.context if it.again else session.new_context(storing=False)
        context.add(Warning_(caught.level, caught.errno, caught.message, caught.sqlstate, items=caught.items))
        return
    problem = Signalled(caught.errno, caught.sqlstate, caught.message)
    problem.items = caught.items
    if not it.again:
        session.new_context(storing=False)
    elif it.condition is None:
        _forget(session, handled)
    raise problem


def _with_signal_items(session: State, caught: Caught, values: Mapping[str, Value]) -> Caught:
    items = dict(caught.items)
    for name, (sql_type, value) in values.items():
        if value is None:
            raise error("WRONG_VALUE_FOR_VAR", name, "NULL")
        text = _text(sql_type, value)
        if name == "MYSQL_ERRNO":
            is_hex = isinstance(value, bytes) and sql_type.unsigned and len(value) <= 8
            number = str(int.from_bytes(value, "big")) if isinstance(value, bytes) and is_hex else text.partition(".")[0].strip()
            if not number.isdecimal() or len(number) > 5 or not 0 < int(number) < _ERRNO_MAX:
                raise error("WRONG_VALUE_FOR_VAR", name, text)
            caught = caught._replace(errno=int(number))
        elif name == "MESSAGE_TEXT":
            caught = caught._replace(message=_fitted(session, name, text, _MESSAGE.length))
        else:
            items[name] = _fitted(session, name, text, _TEXT.length)
    return caught._replace(items=tuple(items.items()))


def _text(sql_type: SqlType, value: Stored) -> str:
    text = text_of(sql_type)(value)
    return text if isinstance(text, str) else text.decode("utf-8", "replace")


def _fitted(session: State, name: str, text: str, length: int) -> str:
    """Truncate a condition item; in strict mode, raise error 1648 instead."""
    if len(text) > length and session.current_scope().strict:
        raise error("COND_ITEM_TOO_LONG", name)
    return text[:length]


def _forget(session: State, caught: Caught | None) -> None:
    """Remove the condition that RESIGNAL replaces from the warning list."""
    context = session.diagnostics.context
    left = [each for each in context.warnings if caught is None or (each.errno, each.message) != (caught.errno, caught.message)]
    context.warnings_count -= len(context.warnings) - len(left)
    context.warnings[:] = left
    if caught is not None and context.unlisted_error == caught.message:
        context.warnings_count -= 1
        context.unlisted_error = None


def forget_handled(session: State, ended: Handling) -> None:
    """Remove the conditions of the statement that activated a handler, and keep those that the handler raised."""
    context, raised = session.diagnostics.context, set(map(id, ended.raised))
    context.warnings[:] = [each for each in context.warnings if id(each) not in raised]
    context.warnings_count, context.unlisted_error = len(context.warnings), None


def _row_number(warning: Warning_) -> int:
    """Return the row that SIGNAL has set, or that the message names, or that was being stored."""
    named = _AT_ROW.search(warning.message)
    row = dict(warning.items).get("ROW_NUMBER", named[1] if named and not warning.row else "")
    return int(row) if row.isdecimal() and len(row) < 20 else warning.row


def diagnosed(session: State, number: Stored, it: Diagnose) -> Iterator[tuple[Target, Value]]:
    """Yield the target and value of each GET DIAGNOSTICS item."""
    warnings = session.diagnostics.context.conditions.listed
    if it.number is None:
        if any(what == "ROW_COUNT" for _, what in it.items):
            known(session.diagnostics.row_count, "ROW_COUNT")
        found: dict[str, tuple[SqlType, Any]] = {
            "NUMBER": (UBIGINT_TYPE, len(warnings)), "ROW_COUNT": (BIGINT_TYPE, session.diagnostics.row_count),
        }  # fmt: skip
    elif not isinstance(number, int) or not 0 < number <= len(warnings):
        raise error("DA_INVALID_CONDITION_NUMBER")
    else:
        caught = of_warning(warnings[number - 1])
        found = {name: (_TEXT, value) for name, value in caught.items}
        found["ROW_NUMBER"] = UBIGINT_TYPE, _row_number(warnings[number - 1])
        found |= {
            "RETURNED_SQLSTATE": (_TEXT, caught.sqlstate), "MYSQL_ERRNO": (UBIGINT_TYPE, caught.errno),
            "MESSAGE_TEXT": (_MESSAGE, caught.message),
        }  # fmt: skip
    for target, what in it.items:
        yield target, found.get(what, (_TEXT, ""))
