"""Trigger execution: row by row, with the definer's privileges."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, Final

from fauna.access import denied_errors
from fauna.access.acl import Name
from fauna.access.denied_errors import Who
from fauna.access.privileges import RequiredPrivilege
from fauna.catalog.charsets import charset_of
from fauna.catalog.expressions import names_in
from fauna.catalog.schema import Column, Table
from fauna.catalog.triggers import Trigger, of
from fauna.errors import SqlError
from fauna.execute.triggers import RowValues
from fauna.parser import parse_expression
from fauna.parser.ast.triggers import RowEvent, Time
from fauna.session.ddl.table_expressions import compile_generated
from fauna.session.privileges.definers import must_exist
from fauna.session.routines.frame import Frame, Value
from fauna.session.routines.linked import Linked, RoutineEnvironment
from fauna.session.routines.nested_calls import run_within
from fauna.sql.bind.expressions.forms import column_form
from fauna.sql.bind.expressions.stored_functions import variable_type
from fauna.sql.routines.triggers import Body, body_of, check_columns, columns_set
from fauna.sqltypes import BYTES_MAX, NULL_TYPE, Kind, SqlType, Stored

if TYPE_CHECKING:
    from fauna.session.state import State

_JSON: Final = SqlType(Kind.JSON, BYTES_MAX[Kind.LONGTEXT], collation="utf8mb4_bin")


class Firing:
    """The `execute.triggers.Fire` of one statement."""

    def __init__(self, session: State) -> None:
        self._session = session
        self._linked: dict[tuple[int, Time, RowEvent], list[tuple[Body, Linked]]] = {}
        self._generated: dict[tuple[int, int], tuple[list[str], str, Callable[[Stored], Stored]]] = {}

    def __call__(self, table: Table, time: Time, event: RowEvent, old: RowValues | None, new: RowValues | None) -> set[str]:
        diagnostics = self._session.diagnostics
        insert_id = diagnostics.last_insert_id
        diagnostics.keep_insert_id(diagnostics.context)
        try:
            return self._fire(table, time, event, old, new)
        finally:
            diagnostics.last_insert_id = insert_id  # as in MariaDB, the triggers of one event share LAST_INSERT_ID()

    def _fire(self, table: Table, time: Time, event: RowEvent, old: RowValues | None, new: RowValues | None) -> set[str]:
        assigned = set()
        key = table.id, time, event
        found = self._linked.get(key)
        if found is None:
            found = self._linked[key] = [_linked(self._session, table, trigger) for trigger in of(table.triggers, time, event)]
        initial = dict(new or {}) if len(found) > 1 else new or {}
        for body, linked in found:
            given = self._given(table, body, old or {}, new or {}, initial)
            over, _ = run_within(self._session, Frame(linked, list(given)), "trigger")
            for name, slot in body.sets:
                column = table.by_name[name]
                if new is not None and not column.generated:
                    new[name] = over.values[slot][1]
                    if over.values[slot] is not given[slot]:  # an assignment makes a new pair, even of the same value
                        assigned.add(name)
                        if given[slot][0].kind is Kind.JSON:  # the column may be shorter than the variable
                            new[name] = linked.stored(self._session, given[slot][0], column.sql_type, column.name, new[name])
        return assigned

    def _given(self, table: Table, body: Body, old: RowValues, new: RowValues, initial: RowValues) -> list[Value]:
        """Return the initial variables: the NEW and OLD columns that the body names, in their slots.

        As in MariaDB, NEW's generated columns are those of `initial`, the row before the event's first trigger."""
        values: list[Value] = [(NULL_TYPE, None)] * len(body.code.names)
        for row, name, slot in body.given:
            column, known = table.by_name[name], new if row == "NEW" else old
            value = known[name] if name in known else self._computed(table, column, dict(initial if row == "NEW" else old))
            values[slot] = _type_in_body(table, column), value
        return values

    def _computed(self, table: Table, column: Column, row: RowValues) -> Stored:
        """Compute a generated column of a row that is not written yet.  The generated columns that it names join `row`."""
        session = self._session
        key = table.id, column.number
        if key not in self._generated:
            names = [name.lower() for name in names_in(parse_expression(column.generated))]
            self._generated[key] = (names, *compile_generated(session, table, column))
        names, text, held = self._generated[key]
        for name in names:
            if name not in row and table.by_name[name].generated:
                row[name] = self._computed(table, table.by_name[name], row)
        known = [(each, row[each.name.lower()]) for each in table.columns if each.name.lower() in row]
        source = ", ".join([f"?{i + 1} AS {each.physical}" for i, (each, _) in enumerate(known)])
        values = [value for _, value in known]
        sql = f"SELECT {text} FROM (SELECT {source})"
        rows = list(session.instance.means.without_tables.query(sql, values, inline=False, watch=session.watch))
        return held(rows[0][0])


def _type_in_body(table: Table, column: Column) -> SqlType:
    """Return the type of a column of NEW or OLD, which tells the binder the column's form."""
    if column_form(table, column) == "json":
        return _JSON.with_(collation=column.sql_type.collation or _JSON.collation)
    return variable_type(column.sql_type, column.declared)


def _linked(session: State, table: Table, trigger: Trigger) -> tuple[Body, Linked]:
    """Link a trigger's body against the table's current definition."""
    body = body_of(trigger)
    body = body._replace(sets=columns_set(session.catalog, table, body))
    check_columns(table, body)
    _definer_must_hold(session, table, trigger, body)

    def link() -> Linked:
        connection = trigger.collation_connection
        settings = (trigger.sql_mode, trigger.character_set_client, charset_of(connection).name, connection)
        collation = trigger.database_collation or session.storage.catalog.databases[table.schema].collation
        environment = RoutineEnvironment(table.schema, settings, trigger.definer, collation, of_write=True)
        return Linked(body.code, environment, trigger.name)

    return body, session.bodies.of(trigger, link)


def _definer_must_hold(session: State, table: Table, trigger: Trigger, body: Body) -> None:
    """Check that the definer still has TRIGGER on the table and privileges on the columns that the trigger uses."""
    acl = session.instance.accounts.acl
    must_exist(acl, trigger.definer)
    granted_privileges = acl.definer_privileges(trigger.definer)
    if granted_privileges is None:
        return
    set_ = tuple([name for name, _ in body.sets])
    requirements = [RequiredPrivilege("TRIGGER", table.schema, table.name)]
    requirements += [RequiredPrivilege("UPDATE", table.schema, table.name, set_)] if set_ else []
    requirements += [RequiredPrivilege("SELECT", table.schema, table.name, body.reads)] if body.reads else []
    user, _, host = trigger.definer.rpartition("@")
    denied_errors.must_hold(granted_privileges, requirements, Who(Name(user, host), host))


@contextmanager
def atomic_with_triggers(session: State) -> Iterator[None]:
    """Make a statement and its triggers' writes one atomic unit.  If it restarts, user variables are restored."""
    variables, transactions = session.variables, session.transactions
    before, part = variables.save(), transactions.part
    transactions.part = True
    try:
        yield
    except SqlError:
        raise
    except BaseException:
        variables.restore(before)
        raise
    finally:
        transactions.part = part
