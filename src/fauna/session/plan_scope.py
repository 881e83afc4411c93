"""The plan scope: the session state that plans depend on."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import lru_cache
from operator import itemgetter
from typing import Any, Final

from fauna.catalog.collation_revisions import current_revision
from fauna.catalog.schema import Catalog
from fauna.catalog.slot_map import SlotMap
from fauna.nodes import immutable
from fauna.parser import parse_flags_of
from fauna.parser.lexer import AS_SENT
from fauna.plan.context import DateModes
from fauna.session.as_of import DEFAULT
from fauna.session.prepared_statement import Home
from fauna.sql.bind.context import SessionScope
from fauna.sql.functions.settings import FunctionSettings

SELECT_LIMIT_NONE: Final = (1 << 63) - 1


@immutable
class PlanScope:
    """The plan scope, rebuilt when a variable, the database, the temporary tables or the catalog change.

    settings   the settings that the binder reads
    key        identifies the scope in the plan cache
    catalog    the instance's catalog when the scope was built
    slots      the slot map for plans: that of the open snapshot, if there is one
    old_slots  rows have moved since that snapshot was taken
    flags      the parser flags for the sql_mode
    status     the protocol status flags outside a transaction
    home       the context that a statement prepared now keeps
    """

    settings: SessionScope
    key: int
    catalog: Catalog
    slots: SlotMap
    old_slots: bool
    flags: int
    status: int
    home: Home
    strict: bool
    division_by_zero: bool
    dates: DateModes


_READ: Final = (
    "collation_connection", "sql_mode", "div_precision_increment", "sql_select_limit", "sql_safe_updates", "max_join_size",
    "sql_big_selects", "system_versioning_asof", "character_set_client", "lc_time_names", "default_regex_flags",
    "default_week_format", "max_allowed_packet",
)  # fmt: skip
variables_of_plans: Final[Callable[[Mapping[str, Any]], tuple[Any, ...]]] = itemgetter(*_READ)


@lru_cache(maxsize=1024)
def meaning_of(
    variables: tuple[Any, ...], database: str | None, collation: str | None, zone: str, found_rows: bool
) -> tuple[SessionScope, int, Home, bool, bool, DateModes]:
    """Return the fields of `PlanScope` that do not depend on the catalog.  An application's sessions all share them.

    variables: from `variables_of_plans`.  collation: that of literals, if it is not the connection's."""
    values = dict(zip(_READ, variables, strict=True))
    home = Home(database, collation or values["collation_connection"])
    modes = frozenset(values["sql_mode"].split(",")) - {""}
    settings = SessionScope(
        database,
        modes,
        current_revision(home.literal_collation),
        zone,
        values["div_precision_increment"],
        found_rows,
        select_limit=None if values["sql_select_limit"] >= SELECT_LIMIT_NONE else values["sql_select_limit"],
        safe_updates=values["sql_safe_updates"],
        max_join_size=None if values["sql_big_selects"] else values["max_join_size"],
        as_of=values["system_versioning_asof"] != DEFAULT,
        client=values["character_set_client"],
        functions=FunctionSettings(values["lc_time_names"], values["default_regex_flags"], values["default_week_format"]),
        max_allowed_packet=values["max_allowed_packet"],
    )
    dates = DateModes(
        "NO_ZERO_DATE" in modes, "NO_ZERO_IN_DATE" in modes, "ALLOW_INVALID_DATES" in modes, "TIME_ROUND_FRACTIONAL" in modes
    )
    strict = bool({"STRICT_TRANS_TABLES", "STRICT_ALL_TABLES"} & modes)
    return settings, parse_flags_of(values["sql_mode"]) | AS_SENT, home, strict, "ERROR_FOR_DIVISION_BY_ZERO" in modes, dates
