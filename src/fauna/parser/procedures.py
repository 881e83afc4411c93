"""CREATE, ALTER and DROP of procedures and functions."""

from __future__ import annotations

from dataclasses import replace
from typing import Final
from typing import Literal as OneOf

from fauna.errors import unsupported
from fauna.parser.ast import Characteristics, CreateProcedure, DropProcedure, ProcedureParameter, RowType
from fauna.parser.ast.routines import AlterRoutine, Compound
from fauna.parser.core import Stream
from fauna.parser.names import identifier, identifier_after_dot, table_name
from fauna.parser.routine_bodies import body, row_type
from fauna.parser.types import type_name

Kind = OneOf["PROCEDURE", "FUNCTION"]
_MODES: Final[dict[str, OneOf["IN", "OUT", "INOUT"]]] = {"IN": "IN", "OUT": "OUT", "INOUT": "INOUT"}


def create_routine(p: Stream, or_replace: bool) -> CreateProcedure:
    """Parse PROCEDURE | FUNCTION [IF NOT EXISTS] name ([IN | OUT | INOUT] name type, …) [RETURNS type] [characteristics] body."""
    is_function = p.expect_any("PROCEDURE", "FUNCTION") == "FUNCTION"
    if_not_exists = p.if_not_exists()
    name = table_name(p)
    if is_function and p.at("RETURNS"):
        raise unsupported("CREATE FUNCTION … SONAME")
    p.expect("(")
    start = p.token.start
    parameters = () if p.at(")") else p.list_of(lambda: _parameter(p))
    parameter_list = p.source(start) if parameters else ""
    p.expect(")")
    if is_function and any(isinstance(each.type, RowType) for each in parameters):
        raise unsupported("ROW as the type of a function's parameter")
    returns = _returns(p) if is_function else None
    characteristics = _characteristics(p)
    start = p.token.start
    p.markers_allowed = False
    statement = body(p)
    return CreateProcedure(
        name, parameters, statement, p.source(start), or_replace, if_not_exists, parameter_list, characteristics, None, returns
    )


def _parameter(p: Stream) -> ProcedureParameter:
    mode = _MODES[p.accept_any("IN", "OUT", "INOUT") or "IN"]
    name = identifier(p)
    start = p.token.start
    type_ = row_type(p) if p.at("ROW") else _column(p) if p.accept_words("TYPE", "OF") else type_name(p)
    return ProcedureParameter(name, type_, p.source(start), mode)


def _column(p: Stream) -> tuple[str, ...]:
    """Parse [database.]table.column."""
    first = identifier(p)
    p.expect(".")
    parts = first, identifier_after_dot(p)
    return (*parts, identifier_after_dot(p)) if p.accept(".") else parts


def _returns(p: Stream) -> ProcedureParameter:
    p.expect("RETURNS")
    start = p.token.start
    type_ = type_name(p)
    return ProcedureParameter("", type_, p.source(start))


_DATA_ACCESS: Final = (("CONTAINS", "SQL"), ("NO", "SQL"), ("READS", "SQL", "DATA"), ("MODIFIES", "SQL", "DATA"))


def _data_access(p: Stream) -> str:
    return next((" ".join(words) for words in _DATA_ACCESS if p.accept_words(*words)), "")


def _characteristics(p: Stream) -> Characteristics:
    found = Characteristics()
    while True:
        if p.accept("COMMENT"):
            found = replace(found, comment=p.string())
        elif p.accept("LANGUAGE"):
            p.expect("SQL")
        elif p.accept_words("SQL", "SECURITY"):
            found = replace(found, security=p.expect_any("DEFINER", "INVOKER"))
        elif p.accept_words("NOT", "DETERMINISTIC"):
            found = replace(found, deterministic=False)
        elif p.accept("DETERMINISTIC"):
            found = replace(found, deterministic=True)
        elif access := _data_access(p):
            found = replace(found, data_access=access)
        else:
            return found


def drop_routine(p: Stream) -> DropProcedure:
    kind: Kind = "FUNCTION" if p.expect_any("PROCEDURE", "FUNCTION") == "FUNCTION" else "PROCEDURE"
    if_exists = p.if_exists()
    return DropProcedure(table_name(p), if_exists, kind)


def alter_routine(p: Stream) -> AlterRoutine:
    """Parse PROCEDURE | FUNCTION name [COMMENT '…'] [SQL SECURITY x] [READS SQL DATA …]."""
    kind: Kind = "FUNCTION" if p.expect_any("PROCEDURE", "FUNCTION") == "FUNCTION" else "PROCEDURE"
    found = AlterRoutine(kind, table_name(p))
    while not p.at_end():
        if p.accept("COMMENT"):
            found = replace(found, comment=p.string())
        elif p.accept("LANGUAGE"):
            p.expect("SQL")
        elif p.accept_words("SQL", "SECURITY"):
            found = replace(found, security=p.expect_any("DEFINER", "INVOKER"))
        elif access := _data_access(p):
            found = replace(found, data_access=access)
        else:
            p.fail()
    return found


def compound(p: Stream) -> Compound:
    """Parse a compound statement that a client sends outside a routine body."""
    found = Compound(body(p))
    if p.markers:
        raise unsupported("parameters in a compound statement; use user variables or a procedure")
    return found
