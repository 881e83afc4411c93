"""A trigger's `SET NEW.t = …` of a TIMESTAMP in the hour that occurs twice, where the local time does not tell the instant."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from fauna.session.routines.frame import Frame
from fauna.sql import ast
from fauna.sql.convert.timestamp import RepeatedTime, shown_with_instant
from fauna.sql.parse.trees import walk
from fauna.sql.routines.code import Expression

if TYPE_CHECKING:
    from fauna.session.state import State

_NOW: Final = frozenset({"NOW", "CURRENT_TIMESTAMP", "LOCALTIME", "LOCALTIMESTAMP"})


def repeated_times(session: State, frame: Frame, expression: Expression) -> list[RepeatedTime]:
    """Return the values in the second pass of that hour that an expression reads: OLD's and NEW's, and the current time."""
    zone = session.zone()
    if zone == "UTC":
        return []
    values = [frame.values[slot][1] for slot in expression.slots if isinstance(slot, int)]
    now = shown_with_instant(session.now(utc=True), zone, 6)
    if isinstance(now, RepeatedTime) and any(isinstance(node, ast.Call) and node.name in _NOW for node in walk(expression.node)):
        values.append(now)
    return [value for value in values if isinstance(value, RepeatedTime)]


def keep_instant(frame: Frame, slot: int, sources: list[RepeatedTime]) -> None:
    """Give a TIMESTAMP that has just been assigned the instant of the source that it equals."""
    sql_type, value = frame.values[slot]
    for source in sources:
        if isinstance(value, str) and value[:19] == source[:19]:
            kept = RepeatedTime(value)
            kept.utc = source.utc[:19] + value[19:]
            frame.values[slot] = sql_type, kept
