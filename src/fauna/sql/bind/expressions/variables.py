"""User variables and system variables in expressions."""

from __future__ import annotations

from contextlib import suppress
from typing import Final

from fauna.errors import SqlError
from fauna.ir.expressions import Const, Op, SessionValue, Typed
from fauna.ir.operations import CallbackFunction
from fauna.parser import ast
from fauna.parser.trees import walk
from fauna.sql.bind.binder import Binder
from fauna.sql.bind.bound_trees import contains
from fauna.sql.bind.expressions.coerce import converted, shown, to_text, unrounded
from fauna.sql.bind.expressions.instants import in_session_zone
from fauna.sql.bind.expressions.literals import marker
from fauna.sql.bind.expressions.merge import value_type, with_implicit_collation
from fauna.sql.user_variables import BINARY, UNDEFINED, assignment_type, type_in_variable
from fauna.sqltypes import (
    BIGINT_TYPE,
    DECIMAL_DIGITS_MAX,
    DECIMAL_SCALE_MAX,
    FLOATS,
    UBIGINT_TYPE,
    Kind,
    SqlType,
    decimal_type,
    to_unsigned,
)

_GROWING_SCALE: Final = 20
_COUNTS: Final = ("warning_count", "error_count")
_MOVING = frozenset(
    {
        "timestamp", "last_insert_id", "identity", "insert_id", "warning_count", "error_count", "in_transaction", "last_commit",
        "pseudo_thread_id", "rand_seed1", "rand_seed2",
    }
)  # fmt: skip


def user_variable(binder: Binder, node: ast.UserVariable) -> Typed:
    """Bind `@name`.  Where it decides the type of a column, a DECIMAL is as wide as in MariaDB."""
    value = _variable_value(binder, node)
    if not binder.context.users.define_columns or value.type.kind is not Kind.DECIMAL:
        return value
    return converted(value, decimal_type(DECIMAL_DIGITS_MAX, DECIMAL_SCALE_MAX))


def _variable_value(binder: Binder, node: ast.UserVariable) -> Typed:
    context, users = binder.context, binder.context.users
    context.volatile = True
    name = node.name.lower()
    if name not in users.are_set_by(context.statement) and "@" + name not in users.given_back and not users.may_change:
        return with_implicit_collation(SessionValue(users.type_now(name), True, "@" + name))
    sql_type = _type_to_read(binder, name)
    read = CallbackFunction("uv_get", (name, type_key(sql_type)))
    return with_implicit_collation(Op(sql_type, True, "@", (), read, deterministic=False))


def _type_to_read(binder: Binder, name: str) -> SqlType:
    """Return a type for a variable that changes during the statement: one that also holds the columns assigned to it."""
    users = binder.context.users
    sql_type = users.assigned.get(name) or users.type_now(name)
    for value in users.are_set_by(binder.context.statement).get(name, ()):
        if isinstance(value, ast.Name):  # as in `@previous := amount`
            with suppress(SqlError):
                later = type_in_variable(binder.scalar(value).type)
                if _has_more_digits(later, sql_type) or later.kind is Kind.LONGTEXT and users.type_now(name) == UNDEFINED:
                    sql_type = later
                elif later == BINARY and sql_type.kind in (Kind.LONGTEXT, Kind.LONGBLOB):  # bytes hold text, but not the reverse
                    sql_type = later
    if sql_type == UNDEFINED:
        return SqlType(Kind.LONGTEXT, (1 << 32) - 1, collation=binder.context.scope.collation)
    return decimal_type(DECIMAL_DIGITS_MAX, sql_type.scale) if sql_type.kind is Kind.DECIMAL else sql_type


def body_variable(binder: Binder, node: ast.Variable) -> Typed:
    """Bind a routine's variable: its value at the statement's start, or its current value after a function has assigned it."""
    given = marker(binder, node)
    users = binder.context.users
    if node.target not in users.given_back and not (users.may_change and isinstance(node.target, str)):
        return given
    if isinstance(node.target, str):
        return user_variable(binder, ast.UserVariable(node.target[1:]))
    read = Op(given.type, True, "VARIABLE", (), CallbackFunction("variable_", (node.target,)), deterministic=False)
    return in_session_zone(binder.context, read)


def assign_variable(binder: Binder, node: ast.AssignVariable) -> Typed:
    context = binder.context
    name = node.name.lower()
    value = shown(unrounded(binder.scalar(node.value)))
    users = context.users
    if name not in users.widened and contains(value, lambda part: _reads(part, name)):
        users.widened.add(name)
        # A running total that starts at 0 reads back its fraction; that of a running product grows with each row.
        for least_scale in (0, _GROWING_SCALE):
            if _has_more_digits(value.type, _type_to_read(binder, name)):
                is_float = value.type.kind in FLOATS
                wider = decimal_type(DECIMAL_DIGITS_MAX, max(value.type.scale, least_scale))
                users.assigned[name] = type_in_variable(value.type) if is_float else wider
                value = shown(unrounded(binder.scalar(node.value)))
    if value.type.kind in (Kind.ENUM, Kind.SET):
        value = to_text(value, value.type.collation)
    context.volatile = context.needed.assigns = True
    context.users.assigned[name] = type_in_variable(value.type)
    context.users.assignments += 1
    setting = CallbackFunction("uv_set", (type_key(value.type),), (name,))
    result = assignment_type(value_type(value))
    return with_implicit_collation(Op(result, value.nullable, ":=", (value,), setting, deterministic=False))


def _has_more_digits(new: SqlType, old: SqlType) -> bool:
    """Tell whether a number of type `new` would lose its fraction as one of type `old`."""
    is_exact = old.kind is Kind.BIGINT or old.kind is Kind.DECIMAL
    return is_exact and (new.kind in FLOATS or new.kind is Kind.DECIMAL and new.scale > old.scale)


def _reads(node: object, name: str) -> bool:
    return (
        isinstance(node, Op)
        and node.name == "@"
        and isinstance(node.operation, CallbackFunction)
        and node.operation.last[:1] == (name,)
    )


def system_variable(binder: Binder, node: ast.SystemVariable) -> Typed:
    context, read = binder.context, (node.name, node.scope)
    system = context.system
    if system.held is None or node.name.lower() in _MOVING:
        context.volatile = True
        value = system.value(*read)
        if node.name.lower() in _COUNTS and any(isinstance(each, ast.TableName) for each in walk(context.statement)):
            value = 0  # opening a table clears the previous statement's conditions
    else:
        if read not in system.held:  # another session may be setting it
            system.held[read] = system.value(*read)
        value = system.held[read]
    return session_constant(value, binder.context.scope.collation)


def session_constant(value: object, collation: str) -> Typed:
    """Return a system variable's value as a constant."""
    if value is None:
        return Const(SqlType(Kind.VARCHAR, 0, collation=collation), True, None)
    if isinstance(value, bool):
        return Const(SqlType(Kind.BIGINT, 1), False, int(value))
    if isinstance(value, int):
        return Const(UBIGINT_TYPE if value >= 0 else BIGINT_TYPE, False, to_unsigned(value) if value >= 0 else value)
    if isinstance(value, float):
        return Const(SqlType(Kind.DOUBLE, 17, 6), False, value)
    text = str(value)
    return Const(SqlType(Kind.VARCHAR, len(text), collation=collation), False, text)


def type_key(sql_type: SqlType) -> str:
    """Return a compact text for a type, which `uv_set` understands."""
    kind, unsigned, wide = int(sql_type.kind), int(sql_type.unsigned), int(sql_type.wide)
    return f"{kind}:{sql_type.length}:{sql_type.scale}:{unsigned}:{sql_type.collation}:{wide}"
