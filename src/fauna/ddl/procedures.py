"""CREATE, ALTER and DROP of procedures and functions.  The body is kept as text; tables that it names are looked up when it
runs, as in MySQL."""

from __future__ import annotations

from dataclasses import replace
from typing import Literal as OneOf

from fauna.catalog.literals import NAME_MAX
from fauna.catalog.schema import Database, Parameter, Procedure
from fauna.ddl.column_definition import define_type
from fauna.ddl.ddl_work import DdlWork
from fauna.errors import error
from fauna.parser import ast
from fauna.parser.ast.routines import AlterRoutine
from fauna.sql.routines.allowed import Place, must_be_definable
from fauna.sql.routines.compiling import compile_body
from fauna.sql.sql_modes import in_order
from fauna.sqltypes import NULL_TYPE

Kind = OneOf["PROCEDURE", "FUNCTION"]


def create_routine(work: DdlWork, statement: ast.CreateProcedure) -> None:
    database = work.catalog.databases[work.writable_schema(statement.procedure)]
    name = statement.procedure.name
    if not name or name.endswith(" ") or len(name) > NAME_MAX:
        raise error("TOO_LONG_IDENT" if len(name) > NAME_MAX else "SP_WRONG_NAME", name)
    kind, existing = statement.kind, database.routines(statement.kind)
    seen: set[str] = set()
    for parameter in statement.parameters:
        if parameter.name.lower() in seen:
            raise error("SP_DUP_PARAM", parameter.name)
        seen.add(parameter.name.lower())
    names = [(each.name, each.type if isinstance(each.type, ast.RowType) else None) for each in statement.parameters]
    must_be_definable(statement.body)
    place = Place(kind, f"{database.name}.{name}")
    code = compile_body(statement.body, place, names, must_be_setting=work.context.must_be_setting, is_new=True)
    if code.is_aggregate != statement.aggregate:
        raise error("INVALID_AGGREGATE_FUNCTION" if statement.aggregate else "NOT_AGGREGATE_FUNCTION")
    if name.lower() in existing and not statement.or_replace:
        if not statement.if_not_exists:
            raise error("SP_ALREADY_EXISTS", kind, name)
        work.notes.add("SP_ALREADY_EXISTS", kind, name)
        return
    asked = statement.characteristics
    procedure = Procedure(
        database.name,
        name,
        tuple(_parameter(work, database, each) for each in statement.parameters),
        statement.text,
        in_order(work.context.sql_mode),
        asked.security,
        asked.comment,
        "@".join(work.context.user),
        work.context.now_utc[:19],
        statement.parameter_list,
        asked.deterministic,
        asked.data_access,
        work.context.character_set_client,
        work.context.collation_connection,
        database.collation,
        _parameter(work, database, statement.returns) if statement.returns is not None else None,
        hides_builtin=name.lower() in existing and existing[name.lower()].hides_builtin,
    )
    _put(work, database, kind, {**existing, name.lower(): procedure})


def _parameter(work: DdlWork, database: Database, parameter: ast.ProcedureParameter) -> Parameter:
    if isinstance(parameter.type, ast.RowType):
        return Parameter(parameter.name, NULL_TYPE, parameter.text, parameter.mode)
    if isinstance(parameter.type, tuple):
        return Parameter(parameter.name, NULL_TYPE, parameter.text, parameter.mode, parameter.type)
    sql_type = define_type(parameter.type, parameter.name, database.collation, work.context, work.notes)
    return Parameter(parameter.name, sql_type, parameter.text, parameter.mode)


def drop_routine(work: DdlWork, statement: ast.DropProcedure) -> None:
    schema, name, kind = work.schema_of(statement.procedure), statement.procedure.name, statement.kind
    database = work.catalog.database(schema)
    if database is None or name.lower() not in database.routines(kind):
        if not statement.if_exists:
            raise error("SP_DOES_NOT_EXIST", kind, f"{schema}.{name}")
        work.notes.add("SP_DOES_NOT_EXIST", kind, f"{schema}.{name}")
        return
    _put(work, database, kind, {key: value for key, value in database.routines(kind).items() if key != name.lower()})


def alter_routine(work: DdlWork, statement: AlterRoutine) -> None:
    schema, name = work.schema_of(statement.routine), statement.routine.name
    database = work.catalog.database(schema)
    found = work.catalog.routine(statement.kind, schema, name)
    if database is None or found is None:
        raise error("SP_DOES_NOT_EXIST", statement.kind, f"{schema}.{name}")
    changed = replace(
        found,
        altered=work.context.now_utc[:19],
        comment=found.comment if statement.comment is None else statement.comment,
        security=statement.security or found.security,
        data_access=statement.data_access or found.data_access,
    )
    _put(work, database, statement.kind, {**database.routines(statement.kind), name.lower(): changed})


def _put(work: DdlWork, database: Database, kind: Kind, routines: dict[str, Procedure]) -> None:
    changed = replace(database, procedures=routines) if kind == "PROCEDURE" else replace(database, functions=routines)
    work.catalog = work.catalog.with_database(changed)
