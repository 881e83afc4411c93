"""One routine that is running: its variables, its cursors, and where it is."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Any, NamedTuple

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
    """A running handler: where the body continues after it, its condition, and its first instruction."""

    goes_on: int
    caught: Caught
    entry: int


class Frame:
    """at       the instruction that is next, or under way
    values    of the variables, by slot, each with its type
    handled   the handlers that are running
    invoker   the definer of the view that calls it, whose rights an INVOKER function has; "": the session's
    fields    of variables that have those of a table or a query: all, in that order; one that has a slot has its value there
    typed     those of them whose fields are a table's, whatever is fetched into them
    leaves    what the caller does when it is over
    around    the statement in which it runs
    caller    the frame that has begun it, by CALL or in the middle of a statement
    group     of an aggregate function: the parameters of the rows that are left
    inner     a CALL that the present instruction has begun by EXECUTE: what gives its next result
    waiting   that CALL, when it waits before its first result
    """

    __slots__ = (
        "around", "at", "caller", "code", "cursors", "fields", "group", "handled", "inner", "invoker", "leaves", "linked",
        "typed", "values", "waiting",
    )  # fmt: skip

    def __init__(self, linked: Linked, given: list[Value]) -> None:
        """given: the first variables."""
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

    def close(self) -> None:
        for cursor in self.cursors:
            if cursor is not None:
                cursor.close()
