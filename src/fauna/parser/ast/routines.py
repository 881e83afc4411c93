"""Syntax tree nodes specific to routine bodies: blocks, declarations, flow control, cursors and conditions.

A body is one statement.  Names are as written; `sql.routines` resolves them.  All other statements are in `parser.ast`.
"""

from __future__ import annotations

from typing import Literal as OneOf

from fauna.nodes import immutable
from fauna.parser.ast import Expr, Query, RowType, Statement, TableName, TypeName


class LocalName(str):
    """A local variable, where a user variable's name may stand: SELECT … INTO a, @b."""

    __slots__ = ()


# ── declarations ──


@immutable
class TypeOf:
    """TYPE OF t.c, TYPE OF variable"""

    name: tuple[str, ...]


VariableType = TypeName | TypeOf | RowType


@immutable
class DeclareVariables:
    names: tuple[str, ...]
    type: VariableType
    default: Expr | None = None


@immutable
class Condition:
    """A condition value in a handler or a condition declaration.

    kind   'ERROR' (value: the error number), 'SQLSTATE' (value: the five characters), 'NAME' (value: a declared condition),
           'SQLWARNING', 'NOT FOUND' or 'SQLEXCEPTION'
    """

    kind: OneOf["ERROR", "SQLSTATE", "NAME", "SQLWARNING", "NOT FOUND", "SQLEXCEPTION"]
    value: int | str = ""


@immutable
class DeclareCondition:
    name: str
    condition: Condition


@immutable
class DeclareCursor:
    name: str
    query: Query
    parameters: tuple[tuple[str, TypeName], ...] = ()


@immutable
class DeclareHandler:
    continues: bool  # CONTINUE, else EXIT
    conditions: tuple[Condition, ...]
    body: Statement


Declaration = DeclareVariables | DeclareCondition | DeclareCursor | DeclareHandler


# ── control ──


@immutable
class Block(Statement):
    declarations: tuple[Declaration, ...] = ()
    statements: tuple[Statement, ...] = ()
    label: str = ""


@immutable
class If(Statement):
    branches: tuple[tuple[Expr, tuple[Statement, ...]], ...]
    otherwise: tuple[Statement, ...] = ()


@immutable
class CaseStatement(Statement):
    """A CASE statement.  `otherwise` is None without ELSE; it is then error 1339 if no branch applies."""

    operand: Expr | None
    branches: tuple[tuple[Expr, tuple[Statement, ...]], ...]
    otherwise: tuple[Statement, ...] | None = None


@immutable
class Loop(Statement):
    """A loop.  `while_` is tested before each iteration, and `until` after it."""

    statements: tuple[Statement, ...]
    label: str = ""
    while_: Expr | None = None
    until: Expr | None = None


@immutable
class ForRange(Statement):
    """FOR i IN [REVERSE] low .. high DO … END FOR"""

    variable: str
    low: Expr
    high: Expr
    statements: tuple[Statement, ...]
    reverse: bool = False
    label: str = ""


@immutable
class ForRows(Statement):
    """FOR row IN cursor [(arguments)] DO …, FOR row IN (SELECT …) DO …"""

    variable: str
    cursor: str
    arguments: tuple[Expr, ...]
    query: Query | None
    statements: tuple[Statement, ...]
    label: str = ""


@immutable
class Leave(Statement):
    label: str


@immutable
class Iterate(Statement):
    label: str


@immutable
class Return(Statement):
    value: Expr


# ── cursors ──


@immutable
class OpenCursor(Statement):
    name: str
    arguments: tuple[Expr, ...] = ()


@immutable
class FetchCursor(Statement):
    name: str
    into: tuple[str, ...]


@immutable
class FetchGroup(Statement):
    """FETCH GROUP NEXT ROW, of an aggregate function."""


@immutable
class CloseCursor(Statement):
    name: str


# ── conditions ──


@immutable
class SignalCondition(Statement):
    """SIGNAL, and RESIGNAL, whose condition may be None; items: MESSAGE_TEXT and the like, with their values."""

    condition: Condition | None
    items: tuple[tuple[str, Expr], ...] = ()
    again: bool = False


@immutable
class GetDiagnostics(Statement):
    """GET DIAGNOSTICS.  `number` is the condition number, or None for the statement; `items` are (target, item name)."""

    number: Expr | None
    items: tuple[tuple[str, str], ...]


# ── making and changing ──


@immutable
class Compound(Statement):
    """A compound statement outside a routine, such as BEGIN NOT ATOMIC … END, IF … END IF or SIGNAL."""

    body: Statement


@immutable
class AlterRoutine(Statement):
    """ALTER PROCEDURE or ALTER FUNCTION. A characteristic that is None stays unchanged."""

    kind: OneOf["PROCEDURE", "FUNCTION"]
    routine: TableName
    comment: str | None = None
    security: str | None = None
    data_access: str | None = None


@immutable
class NoArgument(Expr):
    """DEFAULT or IGNORE in EXECUTE … USING."""

    ignore: bool
