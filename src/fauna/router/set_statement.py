"""SET on a cluster: variables set in the local session are also set on the data node."""

from __future__ import annotations

from collections.abc import Iterable
from decimal import Decimal
from typing import Final, NamedTuple, TypeGuard

from fauna.catalog.collation_revisions import public_name
from fauna.catalog.values import to_python
from fauna.errors import unsupported
from fauna.parser import ast
from fauna.parser.deparse import quote_name, quote_string
from fauna.parser.trees import walk
from fauna.session.state import State
from fauna.session.variables import SYNONYMS, VARIABLES, SessionVariables, must_variable
from fauna.sql.bind.functions import is_native
from fauna.sqltypes import FLOATS, SqlType, Stored

# Variables that control replication, the binary log or table storage; on a cluster only the agents set them.
STEERING: Final = frozenset({
    "sql_log_bin", "server_id", "binlog_format", "gtid_mode", "gtid_domain_id", "gtid_seq_no", "pseudo_thread_id",
    "wsrep_on", "default_storage_engine", "default_tmp_storage_engine", "read_only",
    "system_versioning_asof", "system_versioning_alter_history",
})  # fmt: skip
# Variables that MariaDB 10.11 lacks or names differently.
_NAMES_THERE: Final = {"transaction_isolation": "tx_isolation", "transaction_read_only": "tx_read_only"}
_HERE_ONLY: Final = frozenset({
    "read_from", "max_execution_time", "show_compatibility_56", "idle_transaction_timeout", "innodb_strict_mode", "wait_timeout",
    "interactive_timeout", "net_read_timeout", "net_write_timeout", "session_track_system_variables", "session_track_schema",
    "session_track_state_change", "session_track_transaction_info", "net_buffer_size", "explicit_defaults_for_timestamp",
    "max_allowed_packet", "net_buffer_length", "note_verbosity", "standard_compliant_cte", "mask_secrets", "slow_query_log",
    "log_slow_filter", "log_slow_verbosity",
})  # fmt: skip
COLLATIONS_THERE: Final = {
    "utf8mb4_0900_ai_ci": "utf8mb4_unicode_520_nopad_ci",
    "utf8mb4_0900_as_ci": "utf8mb4_uca1400_nopad_as_ci",
    "utf8mb4_0900_as_cs": "utf8mb4_uca1400_nopad_as_cs",
    "utf8mb4_0900_bin": "utf8mb4_nopad_bin",
}
"""Collations that MariaDB 10.11 lacks, each with an equivalent."""
_CHARSETS: Final = ("character_set_client", "character_set_results", "collation_connection")
NAMES: Final = "names"
"""The pseudo-variable for these three when set together, in which case results are announced in that collation."""
_OF_SESSIONS: Final = frozenset({name for name, variable in VARIABLES.items() if variable.scope != "global"})
KNOWN_THERE: Final = _OF_SESSIONS - _HERE_ONLY - STEERING - {*_NAMES_THERE}
"""System variables that have the same value in the local and the backend session."""
_ONCE: Final = frozenset({"insert_id", "last_insert_id", "rand_seed1", "rand_seed2"})  # for the next statement, or from the last
_OF_THE_SERVER: Final = (ast.Query, ast.NextValue, ast.SetValue)
_CALLS_OF_THE_SERVER: Final = frozenset({
    "LAST_INSERT_ID", "FOUND_ROWS", "ROW_COUNT", "GET_LOCK", "RELEASE_LOCK", "RELEASE_ALL_LOCKS", "IS_FREE_LOCK", "IS_USED_LOCK",
})  # fmt: skip


class Assigned(NamedTuple):
    """The targets of a SET.

    of_all      cluster-wide variables (SET GLOBAL)
    settings    system variables, by their local names
    once        those of them that are not restored on another connection
    variables   user variables
    known_here  the local session can compute the values: they use no table and no state of the backend session
    """

    of_all: tuple[str, ...]
    settings: tuple[str, ...]
    once: tuple[str, ...]
    variables: tuple[str, ...]
    known_here: bool


def assigned(statement: ast.SetStatement) -> Assigned:
    """Return the targets; raise error 1193 for an unknown variable, or 1235 for one that clients may not set on a cluster."""
    settings: dict[str, None] = {}
    variables: dict[str, None] = {}
    of_all = [must_be_cluster_settable(item.name) for item in statement.items if _is_global(item)]
    for item in statement.items:
        if _is_global(item):
            continue
        if isinstance(item, ast.SetNames):
            settings |= dict.fromkeys(_CHARSETS if item.character_set_only else (NAMES,))
        elif isinstance(item, ast.SetUserVariable):
            variables[item.name.lower()] = None
        else:
            settings |= dict.fromkeys(_setting(item))
    known_here = not any(isinstance(node, _OF_THE_SERVER) or _is_call_there(node) for node in walk(statement))
    lasting = [name for name in settings if name not in _ONCE]
    once = [name for name in settings if name in _ONCE]
    return Assigned(tuple(of_all), tuple(lasting), tuple(once), tuple(variables), known_here)


def _is_call_there(node: object) -> bool:
    return isinstance(node, ast.Call) and node.name in _CALLS_OF_THE_SERVER or is_stored_call(node)


def is_stored_call(node: object) -> bool:
    return isinstance(node, ast.Call) and (node.schema is not None or not is_native(node.name))


def name_there(name: str) -> str | None:
    """Return the server's name for a setting; None for one that only the query node has."""
    return None if name in _HERE_ONLY else _NAMES_THERE.get(name, name)


def _setting(item: ast.SetSystemVariable) -> tuple[str, ...]:
    name = must_variable(item.name).name
    must_be_client_settable(name)
    return ("collation_connection",) if name == "character_set_connection" else (name,)


def _is_global(item: object) -> TypeGuard[ast.SetSystemVariable]:
    return isinstance(item, ast.SetSystemVariable) and item.scope == "GLOBAL"


def must_be_cluster_settable(name: str) -> str:
    """Return the name of a variable that may be set cluster-wide; raise error 1193 or 1235 otherwise."""
    found = must_variable(name)
    if found.name.startswith("server_audit_") or found.name in ("init_connect", "max_prepared_stmt_count"):
        raise unsupported(f"SET GLOBAL {found.name} on a cluster")
    must_be_client_settable(found.name)
    return found.name


def must_be_client_settable(name: str) -> None:
    """Raise error 1235 for a variable that controls the data nodes."""
    name = name.lower()
    if name in STEERING or name.startswith(("gtid_", "binlog_", "rpl_", "wsrep_")) or SYNONYMS.get(name) in STEERING:
        raise unsupported(f"SET {name} on a cluster")


def assignments(session: State, names: Iterable[str]) -> dict[str, str]:
    """Return the assignments that give the data node the local values, omitting variables that it does not know."""
    found: dict[str, str] = {}
    for name in names:
        if name == NAMES:
            found |= dict.fromkeys(_CHARSETS, "") | {NAMES: _names(session.variables)}
        elif name not in _HERE_ONLY:
            found[name] = f"{_NAMES_THERE.get(name, name)}={_written(session.variables.values[name])}"
    return found


def _names(variables: SessionVariables) -> str:
    collation = variables.results_collation or str(variables.values["collation_connection"])
    return f"NAMES {variables.values['character_set_client']} COLLATE {COLLATIONS_THERE.get(collation, collation)}"


def _written(value: object) -> str:
    value = COLLATIONS_THERE.get(value, value) if isinstance(value, str) else value
    if value is None:
        return "NULL"
    if isinstance(value, bool):
        return str(int(value))
    return str(value) if isinstance(value, (int, float)) else quote_string(str(value))


def variable_assignments(session: State, names: Iterable[str]) -> dict[str, str]:
    """Return the assignments of user variables, preserving their types."""
    known = session.variables.user_defined
    return {name: f"@{quote_name(name)}={_collated(*known[name])}" for name in names if name in known}


def _collated(sql_type: SqlType, value: Stored) -> str:
    """Return `literal` with the collation of a utf8mb4 text."""
    name = public_name(sql_type.collation)
    collation = COLLATIONS_THERE.get(name, name)
    if isinstance(value, str) and collation.startswith("utf8mb4_"):
        return f"{literal(sql_type, value)} COLLATE {collation}"
    return literal(sql_type, value)


def literal(sql_type: SqlType, value: Stored) -> str:
    """Return a value as a literal of its type."""
    plain = to_python(sql_type)(value) if value is not None else None
    if plain is None:
        return "NULL"
    if isinstance(plain, (bytes, bytearray)):
        return f"X'{plain.hex()}'"
    if sql_type.kind in FLOATS:
        return f"{plain!r}e0" if "e" not in repr(plain) else repr(plain)
    if isinstance(plain, (int, Decimal)):
        return str(plain)
    return f"_utf8mb4 X'{str(plain).encode('utf-8', 'surrogateescape').hex()}'"
