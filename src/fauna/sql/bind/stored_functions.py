"""Calls of stored functions: what the engine calls back for, with the types that its arguments have."""

from __future__ import annotations

from typing import Final

from fauna.answer import Kind, SqlType, datetime_type
from fauna.catalog.schema import Procedure
from fauna.errors import error
from fauna.plan.program_functions import ProgramFunction
from fauna.shard.operations import Ours
from fauna.shard.typed import Op, Typed
from fauna.sql import ast
from fauna.sql.bind.binder import Binder
from fauna.sql.bind.coerce import shown, to_text
from fauna.sql.bind.variables import type_key
from fauna.sql.parse.deparse import deparse

_TEXT_MAX: Final = 64


def bind_stored(binder: Binder, node: ast.Call) -> Typed | None:
    """None: there is no such function."""
    context = binder.context
    given = context.program.get(node.name) if node.schema is None else None
    if given is not None:
        return _of_program(binder, node, given)
    schema = node.schema or context.scope.database
    function = context.catalog.routine("FUNCTION", schema, node.name) if schema is not None else None
    if function is None:
        return None
    context.needed.function(function.schema, function.name)
    if len(node.args) != len(function.parameters):
        name = f"{function.schema}.{function.name}"
        raise error("SP_WRONG_NO_OF_ARGS", "FUNCTION", name, len(function.parameters), len(node.args))
    return _called(binder, node, function.schema, function.name.lower(), returned_type(function))


def _of_program(binder: Binder, node: ast.Call, function: ProgramFunction) -> Typed:
    """One in Python."""
    if not function.low <= len(node.args) <= function.high:
        raise error("WRONG_PARAMCOUNT_TO_NATIVE_FCT", function.name)
    binder.context.needed.functions.append(("", function.name))
    return _called(binder, node, "", function.name, function.returns)


def _called(binder: Binder, node: ast.Call, schema: str, name: str, returns: SqlType) -> Typed:
    """schema: "" for a function of the program."""
    args = tuple([_argument(binder.scalar(arg)) for arg in node.args])
    types = ";".join([type_key(arg.type) for arg in args])
    return Op(returns, True, name, args, Ours("routine_", first=(schema, name, _text(node), types)), deterministic=False)


def _text(node: ast.Call) -> str:
    """As errors name its value."""
    written = f"{node.written or node.name}({', '.join([deparse(arg) for arg in node.args])})"
    return written.replace("`", "")[:_TEXT_MAX]


def _argument(arg: Typed) -> Typed:
    """Members are handed over as their text, for the type that goes with them does not name them."""
    arg = shown(arg)
    return to_text(arg, arg.type.collation) if arg.type.kind in (Kind.ENUM, Kind.SET) else arg


def returned_type(function: Procedure) -> SqlType:
    """What it gives, as a variable holds it."""
    assert function.returns is not None
    return variable_type(function.returns.sql_type)


def variable_type(sql_type: SqlType) -> SqlType:
    """A TIMESTAMP is in UTC only where a table has it."""
    return datetime_type(sql_type.scale) if sql_type.kind is Kind.TIMESTAMP else sql_type
