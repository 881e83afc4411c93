"""The settings that a backend connection needs so that a passed-through statement means what it does in the local session."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Set
from functools import lru_cache
from typing import Any, Final

from fauna.catalog.mariadb import server_collation, server_zone
from fauna.ddl.mariadb.system_zone import checked_system_zone
from fauna.parser.deparse import quote_string
from fauna.session.remote.limits import STEERING
from fauna.session.state import State
from fauna.session.variable_definitions import VARIABLES

NAMES: Final = "names"
"""The pseudo-variable for the client's character sets and collation, which are set together."""
UTF8MB4: Final = "NAMES utf8mb4 COLLATE utf8mb4_general_ci"
_SERVER_NAMES: Final = {"transaction_isolation": "tx_isolation", "transaction_read_only": "tx_read_only"}
# Variables that MariaDB lacks, or that affect only statements of the local session.
_LOCAL: Final = STEERING | {
    "read_from", "max_execution_time", "show_compatibility_56", "innodb_strict_mode", "wait_timeout",
    "interactive_timeout", "net_read_timeout", "net_write_timeout", "net_buffer_size", "explicit_defaults_for_timestamp",
    "max_allowed_packet", "net_buffer_length", "note_verbosity", "standard_compliant_cte", "mask_secrets", "completion_type",
    "default_storage_engine", "default_tmp_storage_engine", "insert_id", "last_insert_id", "identity", "rand_seed1",
    "rand_seed2", "sql_if_exists", "long_query_time", "slow_query_log", "plan_all_statements", "tx_isolation", "tx_read_only",
    "single_shard_snapshots",
    # Without unique and foreign key checks, InnoDB loads an empty table in bulk. A failed statement then also undoes the
    # transaction's earlier rows, but the binlog keeps them, so the replicas and the chain would differ from the primary.
    "unique_checks",
}  # fmt: skip
_LOCAL_PREFIXES: Final = ("character_set_", "collation_", "session_track_", "log_slow_", "innodb_ft_", "idle_")
SHARED: Final = frozenset([
    name for name, variable in VARIABLES.items()
    if variable.scope != "global" and not variable.read_only and name not in _LOCAL and not name.startswith(_LOCAL_PREFIXES)
]) | {"character_set_database"}  # fmt: skip
_READ_ONLY: Final = "transaction_read_only"
_SNAPSHOT_CHECK: Final = "innodb_snapshot_isolation"
_ALWAYS: Final = ("sql_mode", "time_zone", _SNAPSHOT_CHECK, "autocommit", "transaction_isolation")


class SharedSettings:
    """The assignments for one session: the variables that may differ from the servers' defaults."""

    def __init__(self, session: State) -> None:
        self._session = session
        self._names: dict[str, None] = dict.fromkeys(_ALWAYS)
        self._seen: Mapping[str, Any] = {}
        self._assignments: dict[str, str] = {}

    def for_pass_through(self) -> dict[str, str]:
        """Return the assignments by name, in the order in which they must be made."""
        values = self._session.variables.values
        if values != self._seen:
            self._seen = dict(values)
            changed = [name for name in SHARED if values[name] != VARIABLES[name].default]
            self._names |= dict.fromkeys([*changed, *["sql_big_selects"] * ("max_join_size" in changed)])
            # Setting max_join_size also changes sql_big_selects.
            self._assignments = self._assigned(sorted(self._names, key=lambda name: name == "sql_big_selects"))
            if "max_join_size" in self._names:
                self._assignments["max_join_size"] += f", {self._assignments.pop('sql_big_selects')}"
        return {NAMES: self._charsets(), **self._assignments}

    def note_changed(self, names: Set[str]) -> None:
        """Have `for_pass_through` also restore these variables, which the row store sets."""
        if not names <= self._names.keys():
            self._names |= dict.fromkeys(names)
            self._seen = {}

    def for_row_store(self, current: Mapping[str, str], *, in_transaction: bool) -> Mapping[str, str]:
        """Return the assignments that the row store's statements depend on, which are always valid."""
        # ON is recorded too: a SET STATEMENT of this variable ends an earlier OFF, which must then be sent again.
        names = [_SNAPSHOT_CHECK]
        if not in_transaction:
            names += "autocommit", "transaction_isolation"
            if _READ_ONLY in current:  # a sequence is written outside the row store's transactions
                names.append(_READ_ONLY)
        values = self._session.variables.values
        return _of_row_store(current.get(NAMES, ""), *[(name, values[name]) for name in names])

    def _assigned(self, names: Iterable[str]) -> dict[str, str]:
        values = self._session.variables.values
        zone = server_zone(self._session.zone())
        zone_sql = checked_system_zone() if zone == "SYSTEM" else f"_utf8mb4{_written(zone)}"  # a utf16 literal would fail
        return {name: _assignment(name, zone_sql if name == "time_zone" else _written(values[name])) for name in names}

    def _charsets(self) -> str:
        variables = self._session.variables
        client, results = variables.values["character_set_client"], variables.values["character_set_results"]
        connection = server_collation(variables.values["collation_connection"])
        collation = server_collation(variables.results_collation) if variables.results_collation else ""
        is_own = collation.partition("_")[0] == client
        parts = [f"NAMES {client}" + f" COLLATE {collation}" * is_own]
        parts += [f"character_set_results={results or 'NULL'}"] * (results != client)
        parts += [f"collation_connection={connection}"] * (not is_own or connection != collation)
        return ", ".join(parts).replace("utf8mb3", "utf8mb4")  # the local session lets four-byte characters through too


@lru_cache(maxsize=64)
def _of_row_store(names: str, *variables: tuple[str, object]) -> Mapping[str, str]:
    """Return the assignments of these variables, and of utf8mb4 unless the connection's `names` already select it."""
    is_utf8 = names.startswith("NAMES utf8mb4 ") and "character_set_results" not in names
    is_utf8 = is_utf8 and ("collation_connection" not in names or "collation_connection=utf8mb4" in names)
    wanted = {name: _assignment(name, _written(value)) for name, value in variables}
    return wanted if is_utf8 else {NAMES: UTF8MB4, **wanted}


def _assignment(name: str, value: str) -> str:
    return f"{_SERVER_NAMES.get(name, name)}={value}"


def _written(value: object) -> str:
    if value is None:
        return "NULL"
    if isinstance(value, (int, float)):
        return str(int(value) if isinstance(value, bool) else value)
    return quote_string(str(value)) if value else "X''"  # '' may be NULL in the mode that is being replaced
