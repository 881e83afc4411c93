"""The plan scope: the session state that plans depend on."""

from __future__ import annotations

from dataclasses import dataclass

from fauna.catalog.schema import Catalog
from fauna.catalog.slot_map import SlotMap
from fauna.plan.context import DateModes
from fauna.session.prepared_statement import Home
from fauna.sql.bind.context import SessionScope


@dataclass(frozen=True, slots=True)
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
