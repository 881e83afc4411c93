"""Binding of stored function calls, as engine callbacks that carry their argument types."""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import replace
from itertools import zip_longest
from typing import Final, NamedTuple

from fauna.catalog.schema import Parameter, Procedure
from fauna.errors import error
from fauna.ir.expressions import VARYING_CALL, AggregateOp, Op, Typed
from fauna.ir.operations import CallbackFunction, LibraryAggregate
from fauna.parser import ast
from fauna.plan.program_functions import ProgramFunction
from fauna.sql.bind.binder import Binder
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.expressions.coerce import exact_number, hex_to_store, holds_numbers, is_hex, shown, to_text, unrounded
from fauna.sql.bind.expressions.declared import as_declared
from fauna.sql.bind.expressions.expression_text import call_text
from fauna.sql.bind.expressions.forms import in_form
from fauna.sql.bind.expressions.instants import in_session_zone, instant_for_variable
from fauna.sql.bind.expressions.variables import type_key
from fauna.sql.routines.code import Target
from fauna.sql.routines.stored import has_changed_since, is_aggregate, is_varying, reads_tables, sets_user_variables
from fauna.sql.runtime.declared import IN_VARIABLES, TEXTUAL
from fauna.sqltypes import BYTES_MAX, Kind, SqlType

_GROUP: Final = SqlType(Kind.LONGBLOB, BYTES_MAX[Kind.LONGBLOB], collation="binary")


def bind_stored(binder: Binder, node: ast.Call) -> Typed | None:
    """Bind a call of a stored or program function; None if there is no such function."""
    context = binder.context
    given = context.program.get(node.name) if node.schema is None else None
    if given is not None:
        return _of_program(binder, node, given)
    schema = node.schema or context.scope.database
    function = context.catalog.routine("FUNCTION", schema, node.name) if schema is not None else None
    if function is None:
        if schema is not None and not context.policies.applying:  # only an account that may run it learns that it does not exist
            context.needed.missing_function(schema, node.name)
        return None
    context.needed.function(function.schema, function.name)
    if len(node.args) != len(function.parameters):
        name = f"{function.schema}.{function.name}"
        raise error("SP_WRONG_NO_OF_ARGS", "FUNCTION", name, len(function.parameters), len(node.args))
    targets = _targets(binder, node, function)
    args = (_gathered if is_aggregate(function) else _arguments)(binder, node, function.parameters)
    context.users.given_back.update([target for target in targets if target is not None])
    context.users.may_change = context.users.may_change or sets_user_variables(context.catalog, function)
    if _misses_period(context, function):
        raise error("FUNCTION_OF_PRESENT", function.schema, function.name)
    of_history = context.policies.latest is not None and reads_tables(context.catalog, function)
    called = _called(binder, node, function.schema, function.name.lower(), returned_type(function), args, targets, of_history)
    called = replace(called, name=VARYING_CALL) if is_varying(context.catalog, function) else called
    word = function.returns.text.lower() if function.returns is not None else ""
    return in_form(as_declared(called, word), word) if word in TEXTUAL else in_session_zone(context, called)


def _misses_period(context: BindContext, function: Procedure) -> bool:
    """Tell whether a call in a historical view or derived table may have another result than it had at that time."""
    period = context.times.period
    if period is None or context.times.of_session or period is context.policies.latest:
        return False
    return reads_tables(context.catalog, function) or has_changed_since(period.catalog, context.catalog, function)


def _targets(binder: Binder, node: ast.Call, function: Procedure) -> list[Target | None]:
    """Return the targets of OUT parameters, which only an expression outside any query may have."""
    statement = binder.context.statement
    found: list[Target | None] = []
    for number, (parameter, arg) in enumerate(zip(function.parameters, node.args, strict=True), 1):
        if parameter.mode == "IN":
            found.append(None)
        elif not isinstance(arg, (ast.Variable, ast.UserVariable)):
            raise error("SP_NOT_VAR_ARG", number, f"{function.schema}.{function.name}")
        elif not isinstance(statement, ast.QueryStatement) or not statement.is_value:
            raise error("SF_OUT_INOUT_ARG_NOT_ALLOWED", number, function.name)
        else:
            found.append(arg.target if isinstance(arg, ast.Variable) else "@" + arg.name.lower())
    return found


class _Arguments(NamedTuple):
    """The operands that the engine passes, and the types of the function's arguments."""

    operands: tuple[Typed, ...]
    types: tuple[SqlType, ...]


def _arguments(binder: Binder, node: ast.Call, parameters: Sequence[Parameter] = (), *, in_utc: bool = True) -> _Arguments:
    args = tuple([_argument(binder.scalar(arg), parameter) for arg, parameter in zip_longest(node.args, parameters)])
    if in_utc:
        args = tuple([instant_for_variable(binder.context, arg) for arg in args])
    return _Arguments(args, tuple([arg.type for arg in args]))


def _gathered(binder: Binder, node: ast.Call, parameters: Sequence[Parameter]) -> _Arguments:
    """Bind an aggregate function's arguments as one operand that holds those of all rows of the group."""
    outer, narrowed = binder.aggregates, binder.scope.narrowed
    if outer is None:
        raise error("INVALID_GROUP_FUNC_USE")
    binder.aggregates = binder.scope.narrowed = None
    try:
        args = _arguments(binder, node, parameters)
    finally:
        binder.aggregates, binder.scope.narrowed = outer, narrowed
    rows = AggregateOp(_GROUP, True, "GROUP_ROWS", args.operands, LibraryAggregate("GROUP_ROWS"))
    outer.append(rows)
    return _Arguments((rows,), args.types)


def _of_program(binder: Binder, node: ast.Call, function: ProgramFunction) -> Typed:
    """Bind a call of a Python function that the embedding program has registered."""
    if not function.low <= len(node.args) <= function.high:
        raise error("WRONG_PARAMCOUNT_TO_NATIVE_FCT", function.name)
    binder.context.needed.functions.append(("", function.name))
    return _called(binder, node, "", function.name, function.returns, _arguments(binder, node, in_utc=False))


def _called(
    binder: Binder,
    node: ast.Call,
    schema: str,
    name: str,
    returns: SqlType,
    args: _Arguments,
    targets: Sequence[Target | None] = (),
    of_history: bool = False,
) -> Op:
    """Build the call.  schema: "" for a function of the embedding program."""
    in_policy = bool(binder.context.policies.applying)
    signature = json.dumps([[type_key(each) for each in args.types], targets, binder.context.needed.view, in_policy, of_history])
    operation = CallbackFunction("routine_", first=(schema, name, call_text(node, binder.context.slots), signature))
    return Op(returns, True, name, args.operands, operation, deterministic=False)


def _argument(arg: Typed, parameter: Parameter | None) -> Typed:
    """Convert an ENUM, SET or hex literal to the number or text that the parameter takes; their own types are ambiguous."""
    arg = shown(unrounded(arg))
    takes_number = parameter is not None and holds_numbers(parameter.sql_type)
    if arg.type.kind in (Kind.ENUM, Kind.SET):
        return exact_number(arg) if takes_number else to_text(arg, arg.type.collation)
    return hex_to_store(arg) if takes_number and is_hex(arg) else arg


def returned_type(function: Procedure) -> SqlType:
    """Return the function's result type, as a variable holds it."""
    assert function.returns is not None
    return variable_type(function.returns.sql_type)


def variable_type(sql_type: SqlType, word: str = "") -> SqlType:
    """Return the type in which a variable holds its values.  word: as the type was written."""
    if word and word.upper() in IN_VARIABLES:
        return IN_VARIABLES[word.upper()]
    return sql_type
