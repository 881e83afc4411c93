"""Procedure lookup for CALL: privileges, and input and output parameters."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, NamedTuple

from fauna.access.privileges import RequiredPrivilege
from fauna.catalog.charsets import charset_of
from fauna.catalog.literals import NAME_MAX
from fauna.catalog.schema import Parameter, Procedure
from fauna.errors import error, unsupported
from fauna.session.privileges.check import must_hold
from fauna.session.privileges.definers import as_definer
from fauna.session.routines import rows
from fauna.session.routines.anchors import column_type
from fauna.session.routines.frame import Frame, Value
from fauna.session.routines.linked import Linked, RoutineEnvironment
from fauna.sql.bind.expressions.stored_functions import variable_type
from fauna.sql.information_schema import routines
from fauna.sql.routines.code import Target
from fauna.sql.routines.stored import code_of
from fauna.sqltypes import NULL_TYPE

if TYPE_CHECKING:
    from fauna.session.state import State


def linked(session: State, routine: Procedure) -> Linked:
    """Return the routine linked for this session."""
    return session.bodies.of(routine, lambda: _linked(session, routine))


def _linked(session: State, routine: Procedure) -> Linked:
    returns = variable_type(routine.returns.sql_type, routine.returns.text) if routine.returns is not None else None
    return Linked(code_of(routine), surroundings_of(session, routine), routine.name, returns)


def surroundings_of(session: State, routine: Procedure) -> RoutineEnvironment:
    """Return the routine's environment, with the caller's settings if none were stored."""
    connection = routine.collation_connection
    settings = None
    if connection:
        settings = (routines.sql_mode_of(routine), routine.character_set_client, charset_of(connection).name, connection)
    definer = routine.definer if routine.security == "DEFINER" else ""
    collation = routine.database_collation or session.storage.catalog.databases[routine.schema].collation
    return RoutineEnvironment(routine.schema, settings, definer, collation)


class Called(NamedTuple):
    """A resolved call.  `given` holds the initial variables; `targets` are the caller's variables for output parameters."""

    linked: Linked
    given: list[Value]
    parameters: Sequence[Parameter]
    targets: Sequence[Target | None]

    def given_back(self, over: Frame) -> Iterator[tuple[Target, str, Value]]:
        for slot, (parameter, target) in enumerate(zip(self.parameters, self.targets, strict=True)):
            if parameter.mode != "IN" and target is not None:
                row = over.code.rows[parameter.name.lower()] if parameter.is_row else None
                yield target, parameter.name, over.values[slot] if row is None else rows.whole(over, row)


def called(session: State, name: tuple[str, ...], values: Sequence[Value], targets: Sequence[Target | None]) -> Called:
    """Look up the procedure and convert the arguments to its parameter types."""
    schema = name[0] if len(name) > 1 else session.database
    if schema is None:
        raise error("NO_DB")
    if len(name[-1]) > NAME_MAX or len(schema) > NAME_MAX:
        raise error("WRONG_DB_NAME", schema) if len(schema) > NAME_MAX else error("TOO_LONG_IDENT", name[-1])
    if session.catalog.system_schema(schema) == "fauna" and len(name) > 1:
        raise unsupported(f"CALL fauna.{name[-1]} inside a routine or compound statement")
    must_hold(session, (RequiredPrivilege("EXECUTE", schema, name[-1].lower(), None, "PROCEDURE"),))
    procedure = session.catalog.procedure(schema, name[-1])
    if procedure is None:
        raise error("SP_DOES_NOT_EXIST", "PROCEDURE", f"{schema}.{name[-1]}")
    full_name = f"{schema}.{procedure.name}"
    if len(values) != len(procedure.parameters):
        raise error("SP_WRONG_NO_OF_ARGS", "PROCEDURE", full_name, len(procedure.parameters), len(values))
    given = []
    found = linked(session, procedure)
    _must_not_be_too_deep(session, found)
    for number, (parameter, target, value) in enumerate(zip(procedure.parameters, targets, values, strict=True), 1):
        if parameter.mode != "IN" and target is None:
            raise error("SP_NOT_VAR_ARG", number, full_name)
        given.append(parameter_value(session, found, parameter, value))
    return Called(found, given, procedure.parameters, targets)


def _must_not_be_too_deep(session: State, called: Linked) -> None:
    """Raise error 1456 if the procedure exceeds max_sp_recursion_depth."""
    depth, frame, most = 0, session.bodies.frame, session.variables.values["max_sp_recursion_depth"]
    while frame is not None:
        depth += frame.linked is called
        frame = frame.caller
    if depth > most:
        raise error("SP_RECURSION_LIMIT", most, called.name)


def parameter_value(session: State, found: Linked, parameter: Parameter, value: Value) -> Value:
    """Convert an argument as an assignment would; an OUT parameter starts as NULL."""
    if parameter.is_row and (parameter.mode == "IN" or rows.is_packed(value)):
        return (NULL_TYPE, None) if parameter.mode == "OUT" else value
    if rows.is_packed(value):
        raise error("ILLEGAL_PARAMETER_DATA_TYPES", parameter.text.lower(), "row", "SET")
    if parameter.is_row:
        raise error("OPERAND_COLUMNS", 1)
    if parameter.type_of:
        with as_definer(session, found.surroundings.definer):
            sql_type = column_type(session, found.surroundings.database or "", parameter.type_of)
    else:
        sql_type = variable_type(parameter.sql_type, parameter.text)
    return sql_type, None if parameter.mode == "OUT" else found.stored(session, value[0], sql_type, parameter.name, value[1])
