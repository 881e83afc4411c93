"""Expression text for error 1690, as MariaDB prints it (`shop`.`item`.`price` * 1000), and the text of function calls.

A plan serves every statement with its digest, so arguments are marked (`\\x01integer:0\\x02`) and filled in by
`with_arguments` when the error has happened.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from typing import Any, Final

from fauna import deferred
from fauna.catalog.values import text_of
from fauna.errors import SqlError
from fauna.ir.expressions import ColumnRef, Op, Typed
from fauna.ir.operations import Arithmetic
from fauna.nodes import replace
from fauna.parser import ast
from fauna.parser.deparse import deparse, quote_string
from fauna.parser.trees import replaced
from fauna.sql.bind.context import SlotTypes
from fauna.sql.bind.scope import STORED_CLAUSE, Scope
from fauna.sqltypes import BYTES, CHARS, SqlType, Stored

LENGTH_MAX: Final = 400  # MariaDB cuts its messages at 512 bytes
CALL_LENGTH_MAX: Final = 64
CHAIN_MAX: Final = 50  # operators
_ARGUMENT: Final = deferred.pattern("\x01(\\w+):(\\d+)\x02")
_MARKER: Final = "marker"
_OUT_OF_RANGE: Final = 1690


def with_overflow_text(bound: Typed, node: ast.Expr, scope: Scope, slots: SlotTypes) -> Typed:
    """Attach the text of `node` to `bound`, if it may raise error 1690 and has no text yet.

    ROUND of an integer, for example, is that integer and keeps its text.  Expressions in a table's definition get none,
    because the names would become outdated.
    """
    if scope.clause == STORED_CLAUSE:
        return bound
    operation = bound.operation if isinstance(bound, Op) else None
    if not isinstance(operation, Arithmetic) or not operation.names_itself or _is_long_chain(node):
        return bound
    text = deparse(_shown(node, scope, slots))[:LENGTH_MAX]  # type: ignore[arg-type]
    return replace(bound, operation=replace(operation, shown=text))  # type: ignore[call-arg]


def _is_long_chain(node: ast.Expr) -> bool:
    """Return whether an operator chain is so long that building the text of each prefix would cost too much."""
    length = 0
    while isinstance(node, ast.Binary) and length < CHAIN_MAX:
        node = node.left
        length += 1
    return length == CHAIN_MAX


def _shown(node: object, scope: Scope, slots: SlotTypes) -> object:
    """Return the tree with fully qualified columns and marked arguments."""

    def change(part: object) -> object | None:
        if isinstance(part, ast.Name):
            return _full_name(part, scope)
        if isinstance(part, ast.Literal) and part.index is not None and slots.literals:
            return ast.Literal(ast.LiteralKind.INTEGER, f"\x01{part.kind.value}:{part.index}\x02")
        if isinstance(part, ast.Marker):
            return ast.Literal(ast.LiteralKind.INTEGER, f"\x01{_MARKER}:{part.index}\x02")
        return part if isinstance(part, ast.Query) else None

    return replaced(node, change)


def _full_name(node: ast.Name, scope: Scope) -> ast.Name:
    found: Scope | None = scope
    column = None
    while found is not None and column is None:
        try:
            column = found.lookup_local(node.parts)
        except SqlError:  # ambiguous among the tables, but the binder has read it as an alias or in VALUES()
            return node
        found = found.parent
    while isinstance(column, Op) and len(column.args) == 1:  # a TIMESTAMP in the session's zone
        column = column.args[0]
    if not isinstance(column, ColumnRef):
        return node
    if column.table is not None:
        return ast.Name((column.table.schema, column.source_name, column.name))
    return ast.Name((column.source_name, column.name)) if column.source_name else node


def with_arguments(problem: SqlError, arguments: Callable[[], Sequence[Stored]], types: Sequence[SqlType] = ()) -> SqlError:
    """Fill the statement's arguments into an error 1690; return other errors unchanged.  types: those of the markers."""
    if problem.errno != _OUT_OF_RANGE:
        return problem
    args = arguments()

    def shown(match: re.Match[str]) -> str:
        index = int(match[2])
        if index >= len(args):
            return "?"
        value = args[index]
        if match[1] != _MARKER:
            return deparse(ast.Literal(ast.LiteralKind(match[1]), value))
        return _marker_text(value, types[index]) if index < len(types) else "?"

    return SqlError(problem.errno, problem.sqlstate, _ARGUMENT.sub(shown, problem.message))


def with_names(problem: SqlError, names: Sequence[str]) -> SqlError:
    """Fill the names of a routine's variables into an error 1690, in place of the markers."""
    if problem.errno != _OUT_OF_RANGE:
        return problem
    return SqlError(problem.errno, problem.sqlstate, _ARGUMENT.sub(lambda found: names[int(found[2])], problem.message))


def call_text(node: ast.Call, slots: SlotTypes) -> str:
    """Return the text by which errors name a stored function call.  It omits the planned statement's literals, which may be
    another session's: a literal argument is marked for `with_values`, and one inside an argument becomes `?`.
    """

    def is_normalized(part: object) -> bool:
        return isinstance(part, ast.Literal) and part.index is not None and bool(slots.literals)

    def shown(place: int, arg: ast.Expr) -> str:
        if is_normalized(arg.operand if isinstance(arg, ast.Unary) and arg.op == "-" else arg):
            return f"\x01{_MARKER}:{place}\x02"
        without: Any = replaced(arg, lambda part: ast.Marker(0) if is_normalized(part) else None)
        return deparse(without)[:CALL_LENGTH_MAX]

    return f"{node.written or node.name}({', '.join([shown(*each) for each in enumerate(node.args)])})".replace("`", "")


def with_values(call: str, values: Sequence[Stored], types: Sequence[SqlType]) -> str:
    """Fill the function's arguments into a `call_text`."""

    def shown(match: re.Match[str]) -> str:
        place = int(match[2])
        if place >= len(values):
            return "?"
        value = values[place]
        return _marker_text(value[:CALL_LENGTH_MAX] if isinstance(value, str) else value, types[place])

    return _ARGUMENT.sub(shown, call)[:CALL_LENGTH_MAX]


def _marker_text(value: Stored, sql_type: SqlType) -> str:
    if value is None:
        return "NULL"
    text = text_of(sql_type)(value)
    if isinstance(text, bytes):
        return f"0x{text.hex().upper()}"
    return quote_string(text) if sql_type.kind in CHARS or sql_type.kind in BYTES else text
