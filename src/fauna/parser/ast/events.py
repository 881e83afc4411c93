"""Syntax tree nodes for CREATE, ALTER and DROP EVENT."""

from __future__ import annotations

from typing import Literal

from fauna.nodes import immutable
from fauna.parser.ast import Expr, Statement, TableName
from fauna.parser.ast.accounts import AccountName

Status = Literal["ENABLED", "DISABLED", "SLAVESIDE_DISABLED"]


@immutable
class Schedule:
    """AT at, or EVERY interval unit."""

    at: Expr | None = None
    interval: Expr | None = None
    unit: str = ""
    starts: Expr | None = None
    ends: Expr | None = None


@immutable
class Times:
    """The evaluated times of a schedule, in the form of `catalog.events`."""

    execute_at: str = ""
    interval: str = ""
    unit: str = ""
    starts: str = ""
    ends: str = ""
    time_zone: str = "SYSTEM"


@immutable
class CreateEvent(Statement):
    """CREATE EVENT.  `text` is the body's text, and `times` the schedule once it is evaluated."""

    event: TableName
    schedule: Schedule
    body: Statement
    text: str
    preserve: bool | None = None
    status: Status | None = None
    comment: str | None = None
    or_replace: bool = False
    if_not_exists: bool = False
    definer: AccountName | None = None
    times: Times | None = None


@immutable
class AlterEvent(Statement):
    """ALTER EVENT.  A field that is None stays unchanged."""

    event: TableName
    schedule: Schedule | None = None
    preserve: bool | None = None
    new_name: TableName | None = None
    status: Status | None = None
    comment: str | None = None
    body: Statement | None = None
    text: str = ""
    definer: AccountName | None = None
    times: Times | None = None


@immutable
class DropEvent(Statement):
    event: TableName
    if_exists: bool = False
