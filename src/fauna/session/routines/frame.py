"""The stack frame of a running routine: its variables, cursors and position."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Any, NamedTuple

from fauna.plan.context import Warning_
from fauna.result import Result
from fauna.sql.routines.code import Code, Row
from fauna.sqltypes import NULL_TYPE, SqlType, Stored

if TYPE_CHECKING:
    from fauna.session.routines.conditions import Caught
    from fauna.session.routines.cursors import OpenCursor
    from fauna.session.routines.linked import Linked
    from fauna.session.statement import Statement

Value = tuple[SqlType, Stored]
_NOTHING: Value = (NULL_TYPE, None)


class Handling(NamedTuple):
    """A running handler: where the body continues after it, its condition, and its first instruction.

    raised: all conditions of the statement that activated the handler, which are removed when the handler ends."""

    resume_at: int
    caught: Caught
    entry: int
    raised: tuple[Warning_, ...]


class Frame:
    """The stack frame of a running body.

    at        the next or current instruction
    values    the variables by slot, each with its type
    handled   the running handlers
    invoker   the definer of the calling view, whose privileges an INVOKER function has; "" means the session's
    fields    all fields, in order, of row variables typed by a table or query; a field with a slot has its value there
    typed     the row variables typed by a table, whatever is fetched into them
    leaves    the caller's action when the body ends
    around    the enclosing statement
    caller    the frame that started this one, by CALL or inside a statement
    group     for an aggregate function, the parameters of the remaining rows
    inner     produces the next result of a CALL that the current instruction started by EXECUTE
    waiting   that CALL, if it waits before its first result
    used      the database that dynamic SQL has chosen with USE; the body's own statements keep the body's database
    """

    __slots__ = (
        "around", "at", "caller", "code", "cursors", "fields", "group", "handled", "inner", "invoker", "leaves", "linked",
        "typed", "used", "values", "waiting",
    )  # fmt: skip

    def __init__(self, linked: Linked, given: list[Value]) -> None:
        """Create a frame.  `given` holds the initial variables."""
        code: Code = linked.code
        self.linked = linked
        self.code = code
        self.at = 0
        self.values: list[Value] = [*given, *[_NOTHING] * (len(code.names) - len(given))]
        self.cursors: list[OpenCursor | None] = [None] * code.cursors
        self.handled: list[Handling] = []
        self.fields: dict[Row, dict[str, Value]] = {}
        self.typed: set[Row] = set()
        self.invoker = ""
        self.leaves: Any = None
        self.around: Statement | None = None
        self.caller: Frame | None = None
        self.group: Iterator[list[Value]] | None = None
        self.inner: Callable[..., Result] | None = None
        self.waiting: Any = None
        self.used: str | None = None

    @property
    def position(self) -> tuple[str, int]:
        return self.linked.name, self.at

    def close(self) -> None:
        for cursor in self.cursors:
            if cursor is not None:
                cursor.close()
