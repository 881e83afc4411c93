"""Restore of stored routines from rows of `mysql.proc`.

A dump of all databases without --routines contains these rows, before it creates the routines' databases.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Final

from fauna.catalog.literals import definer_clause, quote_name
from fauna.catalog.schema import is_reserved
from fauna.errors import SqlError
from fauna.parser import parse

if TYPE_CHECKING:
    from fauna.session.state import State

_PUT_OFF_MAX: Final = 10_000
_NEEDED: Final = frozenset(
    {"definer", "sql_data_access", "returns", "param_list", "is_deterministic", "security_type", "body", "sql_mode"}
)


def take(session: State, row: Mapping[str, Any]) -> None:
    """Create the routine, or defer it until this session creates its database.  A failure is a warning."""
    database = str(row["db"])
    if is_reserved(database):
        return
    if row["type"] not in ("PROCEDURE", "FUNCTION"):
        session.diagnostics.context.warn(
            "ROUTINE_NOT_TAKEN", row["type"], database, row["name"], "it is neither a procedure nor a function"
        )
    elif not row.keys() >= _NEEDED:
        session.diagnostics.context.warn(
            "ROUTINE_NOT_TAKEN", row["type"], database, row["name"], "its row lacks a required column"
        )
    elif session.has_database(database):
        _make(session, row)
    elif sum(map(len, session.dump.procedures.values())) < _PUT_OFF_MAX:
        session.dump.procedures.setdefault(database, []).append(row)


def database_made(session: State, database: str) -> None:
    for row in session.dump.procedures.pop(database, ()):
        _make(session, row)


def _make(session: State, row: Mapping[str, Any]) -> None:
    """Create the routine under its original sql_mode."""
    user, _, host = _text(row["definer"]).rpartition("@")
    data_access = str(row["sql_data_access"]).replace("_", " ")
    returns = f" RETURNS {_text(row['returns'])}" if row["type"] == "FUNCTION" else ""
    kind = "AGGREGATE FUNCTION" if row.get("aggregate") == "GROUP" else row["type"]
    text = (
        f"CREATE OR REPLACE {definer_clause(user, host)} "
        f"{kind} {quote_name(row['db'])}.{quote_name(row['name'])}"
        f"({_text(row['param_list'])}){returns} {data_access} {'' if row['is_deterministic'] == 'YES' else 'NOT '}DETERMINISTIC "
        f"SQL SECURITY {row['security_type']}\n{_text(row['body'])}"
    )
    mode, before = str(session.variables.values["sql_mode"]), list(session.diagnostics.context.warnings)
    refused = ""
    try:
        _run(session, f"SET sql_mode = '{row['sql_mode']}'")
        _run(session, text)
    except SqlError as problem:
        refused = problem.message
    _run(session, f"SET sql_mode = '{mode}'")
    context = session.diagnostics.context
    context.warnings[:0] = before
    context.warnings_count += len(before)
    if refused:
        context.warn("ROUTINE_NOT_TAKEN", row["type"], row["db"], row["name"], refused)


def _run(session: State, text: str) -> None:
    session.run_statement(parse(text, session.current_scope().flags), (), False)


def _text(value: Any) -> str:
    return value.decode("utf-8", "replace") if isinstance(value, bytes) else str(value or "")
