"""ROUTINES and PARAMETERS, and `mysql.proc`: the procedures and functions of the catalog."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from fauna.catalog.literals import quote_name
from fauna.catalog.schema import Column, Parameter, Procedure
from fauna.parser import parse_flags_of, parse_row_type
from fauna.parser.ast import TableName
from fauna.sql.information_schema.creation_context import creation_settings, database_collation
from fauna.sql.information_schema.info_context import InfoContext
from fauna.sql.information_schema.objects import CATALOG, column_row, databases
from fauna.sql.runtime.declared import DECLARED
from fauna.sql.sql_modes import bits_of, in_order
from fauna.sqltypes import Row


def _all(context: InfoContext) -> Iterator[Procedure]:
    """Yield the routines in order of database and name."""
    for database in databases(context):
        found = [*database.procedures.values(), *database.functions.values()]
        yield from sorted(found, key=lambda each: (each.name.lower(), each.kind))


def routines(context: InfoContext) -> Iterator[Row]:
    for routine in _all(context):
        body = routine.body if context.sees_body(routine) else None
        returns = _typed(routine.returns, 0, routine.sql_mode) if routine.returns is not None else ("", *(None,) * 8)
        yield (
            routine.name,
            CATALOG,
            routine.schema,
            routine.name,
            routine.kind,
            *returns,
            "SQL",
            body,
            None,
            None,
            "SQL",
            "YES" if routine.deterministic else "NO",
            routine.data_access,
            None,
            routine.security,
            routine.created,
            routine.altered or routine.created,
            sql_mode_of(routine),
            routine.comment,
            routine.definer,
            *creation_settings(routine),
            database_collation(routine, context.catalog),
        )


def _typed(parameter: Parameter, at: int, sql_mode: str) -> Row:
    """Return the columns that describe a parameter's type."""
    if parameter.is_row:
        return _of_row(parse_row_type(parameter.text, parse_flags_of(sql_mode)).like)
    if parameter.type_of:
        return ("TYPE OF", *(None,) * 7, "TYPE OF " + ".".join(map(quote_name, parameter.type_of)))
    declared = parameter.text.lower() if parameter.text.upper() in DECLARED else ""
    return column_row("", "", at, Column(parameter.name, at, parameter.sql_type, declared=declared), "")[7:16]


def _of_row(like: TableName | None) -> Row:
    if like is None:
        return ("ROW", *(None,) * 7, "ROW")
    table = ".".join([quote_name(part) for part in (like.schema, like.name) if part])
    return ("ROW TYPE OF", *(None,) * 7, f"ROW TYPE OF {table}")


def sql_mode_of(procedure: Procedure) -> str:
    """Return the modes it was made under, in MySQL's order."""
    return in_order(procedure.sql_mode.split(","))


def parameters(context: InfoContext) -> Iterator[Row]:
    for routine in _all(context):
        named = (CATALOG, routine.schema, routine.name)
        if routine.returns is not None:
            yield (*named, 0, None, None, *_typed(routine.returns, 0, routine.sql_mode), routine.kind)
        for at, parameter in enumerate(routine.parameters, 1):
            yield (*named, at, parameter.mode, parameter.name, *_typed(parameter, at, routine.sql_mode), routine.kind)


def proc(context: InfoContext) -> Iterator[Row]:
    """Yield the rows of `mysql.proc` for the routines whose bodies the session may see."""
    from fauna.sql.routines.stored import is_aggregate
    from fauna.sql.show.routines import parameters_text, returns_text

    for routine in _all(context):
        if not context.sees_body(routine):
            continue
        client, connection = creation_settings(routine)
        returns = returns_text(routine.returns).encode() if routine.returns is not None else b""
        body = routine.body.encode()
        yield (
            routine.schema,
            routine.name,
            KINDS.index(routine.kind) + 1,
            routine.name,
            1,
            ACCESS.index(routine.data_access) + 1,
            1 if routine.deterministic else 2,
            1 if routine.security == "INVOKER" else 2,
            parameters_text(routine).encode(),
            returns,
            body,
            routine.definer,
            routine.created,
            routine.altered or routine.created,
            bits_of(routine.sql_mode),
            routine.comment,
            client,
            connection,
            database_collation(routine, context.catalog),
            body,
            2 if is_aggregate(routine) else 1,
        )


KINDS: Final = ("FUNCTION", "PROCEDURE")
ACCESS: Final = ("CONTAINS SQL", "NO SQL", "READS SQL DATA", "MODIFIES SQL DATA")
