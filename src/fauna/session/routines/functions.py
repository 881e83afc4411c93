"""Stored functions, called back by the engine during a statement."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from functools import lru_cache
from itertools import chain
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from fauna.catalog.schema import Procedure
from fauna.errors import SqlError, error, unsupported
from fauna.parser.ast import call_name
from fauna.plan.context import current
from fauna.session.function_calls import pinned_catalog
from fauna.session.privileges.definers import must_exist
from fauna.session.routines import python_functions
from fauna.session.routines.frame import Frame, Value
from fauna.session.routines.isolation import isolated
from fauna.session.routines.linked import Linked
from fauna.session.routines.nested_calls import run_within
from fauna.session.routines.procedures import Called, linked, parameter_value
from fauna.session.routines.values import FITS, SLOWLY, give_back, quickly
from fauna.sql.bind.expressions.expression_text import with_values
from fauna.sql.routines.code import Return, Target
from fauna.sql.runtime.group_rows import rows_in
from fauna.sql.runtime.statement_callbacks import type_of_key
from fauna.sqltypes import Row, SqlType, Stored

if TYPE_CHECKING:
    from fauna.session.state import State

# Errors that would name a view's underlying objects: missing columns, tables and routines, and refused access to them.
_HIDDEN_BY_VIEWS: Final = frozenset({1054, 1142, 1143, 1146, 1305, 1370})


def _at_once(found: Linked, given: list[Value]) -> Any:
    """Return the value of a function that only returns simple arithmetic, or SLOWLY."""
    [only] = found.code.instructions
    returns = found.returns
    if not isinstance(only, Return) or returns is None or returns.kind not in FITS or returns.unsigned:
        return SLOWLY
    value = quickly(Frame(found, given), only.value)
    return value if value is None or value is not SLOWLY and abs(value) < FITS[returns.kind] else SLOWLY


class _Signature(NamedTuple):
    """The signature of a call: the argument types, and the target of each output parameter (empty if there are none).

    view            the schema, name and definer of the calling view, or None
    in_policy       a row policy makes the call
    of_history      that policy is applied to history, and the function reads tables: it gets their latest commits
    """

    types: tuple[SqlType, ...]
    targets: tuple[Target | None, ...]
    view: tuple[str, ...] | None
    in_policy: bool
    of_history: bool


@lru_cache(maxsize=1024)
def _signature(text: str) -> _Signature:
    keys, targets, view, in_policy, of_history = json.loads(text)
    gives_back = any(target is not None for target in targets)
    types = tuple([type_of_key(key) for key in keys])
    return _Signature(types, tuple(targets) if gives_back else (), view and tuple(view), in_policy, of_history)


def value_of(session: State, schema: str, name: str, label: str, signature: str, values: tuple[Any, ...]) -> Stored:
    """Run a function.  Its errors and waits apply to the whole statement."""
    call = _signature(signature)
    if not schema:
        return python_functions.value_of(session.functions.by_name[call_name(name)], list(zip(call.types, values, strict=True)))
    if call.of_history and session.remote is not None and session.transactions.explicit:  # its connections have a snapshot
        raise unsupported("on a cluster, reading history inside a transaction if a row policy's function reads tables")
    security, before = session.security, session.security.policy_for
    transactions, read_latest = session.transactions, session.transactions.reads_latest
    try:
        transactions.reads_latest |= call.of_history
        if call.in_policy:
            security.policy_for = security.principal_of(call.view[2] if call.view is not None else "")
        if call.view is None and not call.in_policy:
            return _stored_value(session, schema, name, label, call, values)
        with isolated(session, in_policy=call.in_policy):
            return _stored_value(session, schema, name, label, call, values)
    except SqlError as problem:
        if call.view is not None and problem.errno in _HIDDEN_BY_VIEWS:
            raise error("VIEW_INVALID", *call.view[:2]) from None
        raise
    finally:
        security.policy_for, transactions.reads_latest = before, read_latest


def _stored_value(session: State, schema: str, name: str, label: str, call: _Signature, values: tuple[Any, ...]) -> Stored:
    types, targets, invoker = call.types, call.targets, call.view[2] if call.view is not None else ""
    function = session.bodies.merged(pinned_catalog(session), session.storage.catalog).routine("FUNCTION", schema, name)
    if function is None:
        raise error("SP_DOES_NOT_EXIST", "FUNCTION", f"{schema}.{name}")
    found = linked(session, function)
    if found.code.is_aggregate:
        return _of_group(session, function, types, rows_in(values[0]), label, invoker)
    first = _parameters(session, found, function, types, values)
    if len(found.code.instructions) == 1 and not targets:
        value = _at_once(found, first)
        if value is not SLOWLY:
            if found.surroundings.definer:
                must_exist(session.instance.accounts.acl, found.surroundings.definer)
            return value  # type: ignore[no-any-return]
    frame = Frame(found, first)
    frame.invoker = invoker
    over, returned = run_within(session, frame, "function", with_values(label, values, types))
    if targets:
        give_back(session, session.bodies.frame, Called(found, first, function.parameters, targets).given_back(over))
    assert returned is not None
    return returned[1]


def _parameters(
    session: State, found: Linked, function: Procedure, types: Sequence[SqlType], values: Sequence[Stored]
) -> list[Value]:
    """Convert the arguments under the caller's sql_mode, which the IGNORE of its statement does not relax."""
    context = current()
    was_strict, context.strict = context.strict, session.scope.strict
    try:
        return [
            parameter_value(session, found, parameter, (sql_type, value))
            for parameter, sql_type, value in zip(function.parameters, types, values, strict=True)
        ]
    finally:
        context.strict = was_strict


def _of_group(
    session: State, function: Procedure, types: Sequence[SqlType], rows: Iterator[Row], label: str, invoker: str
) -> Stored:
    """Run an aggregate function, starting with the first row's parameters.  Without rows, the result is NULL."""
    found, first = linked(session, function), next(rows, None)
    if first is None:
        return None
    frame = Frame(found, _parameters(session, found, function, types, first))
    frame.invoker = invoker
    frame.group = (_parameters(session, found, function, types, row) for row in chain([first], rows))
    _, returned = run_within(session, frame, "function", with_values(label, first, types))
    assert returned is not None
    return returned[1]
