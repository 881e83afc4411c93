"""Restore of stored routines from rows of `mysql.proc`.

A dump of all databases without --routines contains these rows, before it creates the routines' databases.
"""

from __future__ import annotations

import logging
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Final

from fauna.catalog.literals import definer_clause, quote_for_any_mode, quote_name, quote_plain, quote_text
from fauna.catalog.schema import is_reserved
from fauna.errors import SqlError
from fauna.parser import parse
from fauna.session.charset import UTF8MB4, charset_named

if TYPE_CHECKING:
    from fauna.session.state import State

log = logging.getLogger("fauna")
_DEFERRED_MAX: Final = 10_000
_SETTINGS: Final = ("sql_mode", "character_set_client", "collation_connection")
_NEEDED: Final = frozenset(
    {"definer", "sql_data_access", "returns", "param_list", "is_deterministic", "security_type", "body", "sql_mode"}
)


def take(session: State, row: Mapping[str, Any]) -> None:
    """Create the routine, or defer it until this session creates its database.  A failure is a warning."""
    database = str(row["db"])
    if is_reserved(database):
        return
    if row["type"] not in ("PROCEDURE", "FUNCTION"):
        _skip(session, row, "it is neither a procedure nor a function")
    elif not row.keys() >= _NEEDED:
        _skip(session, row, "its row lacks a required column")
    elif session.has_database(database):
        _make(session, row)
    elif sum(map(len, session.dump.procedures.values())) < _DEFERRED_MAX:
        session.dump.procedures.setdefault(database, []).append(row)
    else:
        _skip(session, row, f"more than {_DEFERRED_MAX} routines wait for their databases; dump with --routines")


def database_made(session: State, database: str) -> None:
    for row in session.dump.procedures.pop(database, ()):
        _make(session, row)


def _skip(session: State, row: Mapping[str, Any], reason: str) -> None:
    """Report a routine that was not created, also in the log, because clients that load a dump rarely show warnings."""
    session.diagnostics.context.warn("ROUTINE_NOT_TAKEN", row["type"], row["db"], row["name"], reason)
    log.warning("the routine %r of a dump was not created; a dump with --routines shows the error", f"{row['db']}.{row['name']}")


def _make(session: State, row: Mapping[str, Any]) -> None:
    """Create the routine under its original sql_mode, character set and collation."""
    original = {name: str(row[name]) for name in _SETTINGS if row.get(name) is not None}
    current = {name: str(session.variables.values[name]) for name in original}
    before, refused = list(session.diagnostics.context.warnings), ""
    try:
        _set(session, original)
        _run(session, _definition(row))
    except SqlError as problem:
        refused = problem.message
    except UnicodeError:
        refused = "its text is not valid in its character set"
    finally:
        _set(session, current)
    context = session.diagnostics.context
    context.warnings[:0] = before
    context.warnings_count += len(before)
    if refused:
        _skip(session, row, refused)


def _definition(row: Mapping[str, Any]) -> str:
    user, _, host = _text(row["definer"]).rpartition("@")
    charset = str(row.get("character_set_client"))
    data_access = str(row["sql_data_access"]).replace("_", " ")
    returns = f" RETURNS {_text(row['returns'])}" if row["type"] == "FUNCTION" else ""
    kind = "AGGREGATE FUNCTION" if row.get("aggregate") == "GROUP" else row["type"]
    quote = quote_plain if "NO_BACKSLASH_ESCAPES" in str(row["sql_mode"]) else quote_text
    return (
        f"CREATE OR REPLACE {definer_clause(user, host)} {kind} {quote_name(row['db'], row['name'])}"
        f"({_text(row['param_list'], charset)}){returns} {data_access} "
        f"{'' if row['is_deterministic'] == 'YES' else 'NOT '}DETERMINISTIC COMMENT {quote(_text(row.get('comment')))} "
        f"SQL SECURITY {row['security_type']}\n{_text(row['body'], charset)}"
    )


def _set(session: State, settings: Mapping[str, str]) -> None:
    for name, value in settings.items():
        _run(session, f"SET {name} = {quote_for_any_mode(value)}")


def _run(session: State, text: str) -> None:
    session.run_statement(parse(text, session.current_scope().flags), (), False)


def _text(value: Any, charset: str = "utf8mb4") -> str:
    """Decode a value of the row. A BLOB arrives as text unless the dump has it in hexadecimal."""
    data = value if isinstance(value, bytes) else str(value or "").encode("utf-8", "surrogateescape")
    return (charset_named(charset) or UTF8MB4).decode(data)
