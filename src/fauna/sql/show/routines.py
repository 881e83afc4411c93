"""The text of CREATE PROCEDURE and CREATE FUNCTION for stored routines."""

from __future__ import annotations

from fauna.catalog.charsets import charset_of
from fauna.catalog.collation_revisions import public_name
from fauna.catalog.literals import definer_clause, quote_name, quote_text, sqlite_name
from fauna.catalog.schema import Parameter, Procedure
from fauna.catalog.values import type_text
from fauna.sql.routines.stored import is_aggregate
from fauna.sqltypes import CHARS


def show_create_routine(procedure: Procedure, name: str) -> str:
    """Return SHOW CREATE for a routine.  As in MariaDB, it shows `name` as the statement spells it."""
    user, _, host = procedure.definer.partition("@")
    quote = sqlite_name if "ANSI_QUOTES" in procedure.sql_mode.split(",") else quote_name
    returns = f" RETURNS {returns_text(procedure.returns)}" if procedure.returns is not None else ""
    parameters = parameters_text(procedure)
    kind = "AGGREGATE FUNCTION" if is_aggregate(procedure) else procedure.kind
    lines = [f"CREATE {definer_clause(user, host, quote)} {kind} {quote(name)}({parameters}){returns}"]
    lines += [f"    {procedure.data_access}"] if procedure.data_access != "CONTAINS SQL" else []
    lines += ["    DETERMINISTIC"] if procedure.deterministic else []
    lines += ["    SQL SECURITY INVOKER"] if procedure.security == "INVOKER" else []
    lines += [f"    COMMENT {quote_text(procedure.comment)}"] if procedure.comment else []
    return "\n".join([*lines, procedure.body])


def parameters_text(routine: Procedure) -> str:
    """Return the parameter list as written, or rebuild it for routines from older data directories."""
    return routine.parameter_list or ", ".join(f"IN {quote_name(p.name)} {p.text}" for p in routine.parameters)


def returns_text(returns: Parameter) -> str:
    """Return the type as MariaDB writes it."""
    sql_type = returns.sql_type
    collation = public_name(sql_type.collation)
    charset = f" CHARSET {charset_of(collation).name} COLLATE {collation}" if sql_type.kind in CHARS else ""
    return type_text(sql_type) + charset
