"""Syntax tree nodes for CREATE and DROP TRIGGER."""

from __future__ import annotations

from typing import Literal

from fauna.nodes import immutable
from fauna.parser.ast import Statement, TableName
from fauna.parser.ast.accounts import AccountName

Time = Literal["BEFORE", "AFTER"]
RowEvent = Literal["INSERT", "UPDATE", "DELETE"]


@immutable
class CreateTrigger(Statement):
    """CREATE TRIGGER.

    lead, named, tail, text  the statement as written; see `catalog.triggers`
    order                    FOLLOWS or PRECEDES, and the other trigger's name
    """

    trigger: TableName
    time: Time
    event: RowEvent
    table: TableName
    body: Statement
    text: str
    lead: str
    named: str
    tail: str
    order: tuple[str, str] | None = None
    or_replace: bool = False
    if_not_exists: bool = False
    definer: AccountName | None = None


@immutable
class DropTrigger(Statement):
    trigger: TableName
    if_exists: bool = False
