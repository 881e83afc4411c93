"""Session values that a plan requests at run time, by the name of a SessionValue."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from fauna.access.subjects import current_role
from fauna.ir.expressions import OF_DEFINER
from fauna.plan.context import ROW_VALUE
from fauna.plan.distribution import SIZE
from fauna.plan.query import TAKEN
from fauna.session.diagnostics import known
from fauna.session.privileges.definers import as_definer
from fauna.session.status import information
from fauna.session.table_readers import table_estimate
from fauna.session.variable_definitions import SERVER_VERSION
from fauna.sql.user_variables import kept
from fauna.sqltypes import Stored, to_unsigned

if TYPE_CHECKING:
    from fauna.session.state import State


def _database(session: State) -> str | None:
    frame = session.bodies.frame
    name = (frame.used if frame is not None else None) or session.database
    return name if session.has_database(name) else None


def supplied(session: State, name: str) -> Any:
    """Return a stored value, or an object for the engine's functions."""
    if name[0] == "@":
        found = session.variables.user_defined.get(name[1:])
        return kept(*found)[1] if found is not None else None
    if name == "info":
        return information.info_argument(session)
    if name.startswith("info:"):
        return information.fauna_rows(name[5:], session)
    supply = _SUPPLIES.get(name)
    if supply is not None:
        return supply(session)
    if name.startswith(ROW_VALUE):
        return session.diagnostics.context.row_values[int(name.removeprefix(ROW_VALUE))]
    if name.startswith(OF_DEFINER):
        return _as_definer(session, name.removeprefix(OF_DEFINER))
    if name.startswith(SIZE):
        return table_estimate(session, int(name.removeprefix(SIZE)))
    if name.startswith(TAKEN):
        return (session.statement.taken or {}).get(name, "[]")
    return session.statement.times[int(name.removeprefix("moment:"))]


def _as_definer(session: State, asked: str) -> Any:
    name, _, definer = asked.partition(" ")
    with as_definer(session, definer):
        if name == "current_role":  # unlike a routine, a view never has the reader's active role
            return current_role(session.security.effective, "")
        return supplied(session, name)


_SUPPLIES: dict[str, Callable[[State], Stored]] = {
    "null": lambda s: None,
    "as_of": lambda s: s.variables.values["system_versioning_asof"],
    "now": lambda s: s.now(),
    "utc_now": lambda s: s.now(utc=True),
    "on_update_now": lambda s: f"{s.now()}|{s.now(utc=True)}",
    "time_zone": lambda s: s.variables.values["time_zone"],
    "connection_id": lambda s: s.variables.values["pseudo_thread_id"] or s.client.connection_id,
    "user": lambda s: f"{s.client.user}@{s.client.host}",
    "current_user": lambda s: s.security.definer or "@".join(s.security.account),
    "current_role": lambda s: current_role(s.security.effective, s.security.role),
    "database": _database,
    "version": lambda s: SERVER_VERSION,
    "last_insert_id": lambda s: to_unsigned(known(s.diagnostics.last_insert_id, "LAST_INSERT_ID")),
    "row_count": lambda s: known(s.diagnostics.row_count, "ROW_COUNT"),
    "found_rows": lambda s: known(s.diagnostics.found_rows, "FOUND_ROWS"),
    "collation_connection": lambda s: s.variables.values["collation_connection"],
    "lc_time_names": lambda s: s.variables.values["lc_time_names"],
    "default_week_format": lambda s: s.variables.values["default_week_format"],
    "max_recursive_iterations": lambda s: min(s.variables.values["max_recursive_iterations"], (1 << 63) - 1),
    "gather_rows_max": lambda s: s.variables.values["gather_rows_max"],
    "global_gather_rows_max": lambda s: s.instance.variables.values["gather_rows_max"],
    "sql_mode": lambda s: s.variables.values["sql_mode"],
    "max_allowed_packet": lambda s: s.variables.values["max_allowed_packet"],
    "block_encryption_mode": lambda s: s.variables.values["block_encryption_mode"],
    "div_precision_increment": lambda s: s.variables.values["div_precision_increment"],
    "timestamp": lambda s: s.variables.values["timestamp"] or s.statement.started_s,
}
