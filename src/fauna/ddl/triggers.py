"""CREATE and DROP TRIGGER, and the effects of other DDL on a table's triggers."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from fauna.catalog import triggers as kept
from fauna.catalog.literals import NAME_MAX, quote_name
from fauna.catalog.schema import Table, View, is_reserved
from fauna.catalog.triggers import Trigger, Triggers
from fauna.ddl.ddl_work import DdlWork
from fauna.errors import error
from fauna.parser import ast
from fauna.parser.ast.triggers import CreateTrigger, DropTrigger
from fauna.sql.routines.allowed import must_be_definable
from fauna.sql.routines.triggers import check_columns, compiled
from fauna.sql.sql_modes import in_order

TRIGGERS_MAX: Final = 256  # of a table


def create_trigger(work: DdlWork, statement: CreateTrigger) -> None:
    name = statement.trigger.name
    if not name or len(name) > NAME_MAX:
        raise error("TOO_LONG_IDENT" if name else "SP_WRONG_NAME", name)
    table = _table(work, statement)
    existing = work.catalog.trigger(table.schema, name)
    if existing is not None and not statement.or_replace:
        if not statement.if_not_exists:
            raise error("TRG_ALREADY_EXISTS", f"{table.schema}.{name}")
        work.notes.add("TRG_ALREADY_EXISTS", f"{table.schema}.{name}")
        return
    if existing is not None and existing[0].name != table.name:
        raise error("TRG_ALREADY_EXISTS", f"{table.schema}.{name}")
    must_be_definable(statement.body)
    check_columns(table, compiled(name, statement.time, statement.event, statement.body, is_new=True))
    others = tuple([each for each in table.triggers if each.name != name])
    if len(others) >= TRIGGERS_MAX:
        raise error("UNKNOWN_ERROR", f"A table can have at most {TRIGGERS_MAX} triggers")
    context = work.context
    trigger = Trigger(
        name, statement.time, statement.event, statement.text, statement.lead, statement.named, statement.tail,
        "@".join(context.user), context.now_utc[:22], in_order(context.sql_mode), context.character_set_client,
        context.collation_connection, work.catalog.databases[table.schema].collation,
    )  # fmt: skip
    work.put(replace(table, triggers=_in_order(others, trigger, statement.order)))


def _table(work: DdlWork, statement: CreateTrigger) -> Table:
    """Return the trigger's table, which must be in the trigger's database."""
    schema = statement.trigger.schema or statement.table.schema or work.schema_of(statement.table)
    if schema == "mysql" or statement.table.schema == "mysql":
        raise error("NO_TRIGGERS_ON_SYSTEM_SCHEMA")
    if is_reserved(statement.table.schema or schema):
        raise error("DBACCESS_DENIED", *work.context.user, statement.table.schema or schema)
    if statement.table.schema not in (None, schema):
        raise error("TRG_IN_WRONG_SCHEMA")
    name = ast.TableName(statement.table.name, schema)
    relation = work.find(name)
    if relation is None:
        raise work.missing(name)
    if isinstance(relation, View):
        raise error("TABLE_NAME_NOT_BASE", schema, relation.name)
    if not isinstance(relation, Table) or relation.temporary:
        raise error("TRG_ON_VIEW_OR_TEMP_TABLE", relation.name)
    return relation


def _in_order(others: Triggers, trigger: Trigger, order: tuple[str, str] | None) -> Triggers:
    """Insert the trigger last, or next to the one that FOLLOWS or PRECEDES names."""
    if order is None:
        return (*others, trigger)
    side, name = order
    same = kept.of(others, trigger.time, trigger.event)
    at = next((i for i, each in enumerate(others) if each in same and each.name.lower() == name.lower()), None)
    if at is None:
        raise error("REFERENCED_TRG_DOES_NOT_EXIST", name)
    at += side == "FOLLOWS"
    return (*others[:at], trigger, *others[at:])


def drop_trigger(work: DdlWork, statement: DropTrigger) -> None:
    schema = work.schema_of(statement.trigger)
    found = work.catalog.trigger(schema, statement.trigger.name)
    if found is None:
        if not statement.if_exists:
            raise error("TRG_DOES_NOT_EXIST")
        work.notes.add("TRG_DOES_NOT_EXIST")
        return
    table, gone = found
    work.put(replace(table, triggers=tuple([each for each in table.triggers if each is not gone])))


def with_renamed_table(table: Table, schema: str, name: str) -> Table:
    """Update the triggers of a renamed table.  A table with triggers cannot move to another database."""
    if not table.triggers:
        return table
    if schema != table.schema:
        raise error("TRG_IN_WRONG_SCHEMA")
    return replace(table, triggers=kept.on_table(table.triggers, quote_name(name)))
