"""SHOW statements for definitions, under `system_versioning_asof`."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from fauna.access.history_privileges import required_for_history
from fauna.access.privileges import RequiredPrivilege
from fauna.access.visibility import seen_by
from fauna.catalog.schema import Catalog, Database, Relation, Table
from fauna.clock import parsed_us
from fauna.errors import unsupported
from fauna.parser import ast
from fauna.session.accounts.names import lacks
from fauna.session.system_time import fate_of
from fauna.sql.information_schema import InfoContext, TableStatistics
from fauna.sqltypes import MustMove

if TYPE_CHECKING:
    from fauna.session.state import State

_OF_DEFINITIONS: Final = frozenset({
    "DATABASES", "TABLES", "COLUMNS", "INDEX", "TRIGGERS", "EVENTS", "PROCEDURE STATUS", "FUNCTION STATUS",
    *[f"CREATE {each}" for each in ("DATABASE", "TABLE", "VIEW", "SEQUENCE", "TRIGGER", "PROCEDURE", "FUNCTION", "EVENT")],
})  # fmt: skip


def at_session_time(session: State, statement: ast.Show | ast.Describe, info: InfoContext) -> InfoContext:
    """Return the context with the definitions of the session's time.  It has no sizes and counters."""
    if isinstance(statement, ast.Show) and statement.what not in _OF_DEFINITIONS:
        return info
    past, time_us = session.instance.past, parsed_us(session.variables.values["system_versioning_asof"])
    if past is None:
        raise unsupported("system_versioning_asof")
    if session.statement.inline:
        raise MustMove
    past.catch_up(time_us, session.watch.stop_reason)
    catalog, granted = past.catalog_at(time_us), session.security.granted_privileges
    if granted is not None:
        databases = [_readable(session, each, time_us) for each in seen_by(granted, catalog).databases.values()]
        catalog = Catalog(catalog.version, catalog.next_id, {each.name: each for each in databases if each}, catalog.slots)
    return replace(
        info, catalog=catalog, statistics=lambda table: TableStatistics(), next_auto_increment=lambda table: 1,
        view_columns=lambda view: view.result_columns,
    )  # fmt: skip


def _readable(session: State, then: Database, time_us: int) -> Database | None:
    """Leave out what is gone or has changed, unless the session may read its history.  A grant on a name may be younger."""
    past, present = session.instance.past, session.storage.catalog
    assert past is not None
    if past.was_database_dropped(then.name, time_us):
        return None if lacks(session, RequiredPrivilege("SELECT", then.name, level="SERVER")) else then
    now = present.database(then.name) or Database(then.name)
    if not lacks(session, RequiredPrivilege("SELECT", then.name)):
        return then

    def is_readable(relation: Relation) -> bool:
        if relation == now.relations.get(relation.name):
            return True
        return isinstance(relation, Table) and not lacks(session, required_for_history(fate_of(session, relation, present)))

    return replace(
        then, relations={name: each for name, each in then.relations.items() if is_readable(each)},
        procedures={name: each for name, each in then.procedures.items() if now.procedures.get(name) == each},
        functions={name: each for name, each in then.functions.items() if now.functions.get(name) == each},
        events={name: each for name, each in then.events.items() if now.events.get(name) == each},
    )  # fmt: skip
