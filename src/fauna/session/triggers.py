"""Trigger execution: row by row, with the definer's privileges."""

from __future__ import annotations

from collections.abc import Callable
from itertools import count
from time import monotonic
from typing import TYPE_CHECKING, Final, NamedTuple

from fauna.access import denied_errors
from fauna.access.acl import Name
from fauna.access.denied_errors import Who
from fauna.access.privileges import RequiredPrivilege
from fauna.catalog.charsets import charset_of
from fauna.catalog.expressions import names_in
from fauna.catalog.schema import Column, Table
from fauna.catalog.triggers import Trigger, of
from fauna.errors import SqlError
from fauna.execute.run import Counts, Run
from fauna.execute.triggers import RowValues, no_triggers
from fauna.parser import parse_expression
from fauna.parser.ast.triggers import RowEvent, Time
from fauna.plan.plan import Plan
from fauna.session.ddl.table_expressions import compile_generated
from fauna.session.function_calls import begin_bodies
from fauna.session.privileges.definers import must_exist
from fauna.session.routines.frame import Frame, Value
from fauna.session.routines.interpreter import CACHED
from fauna.session.routines.linked import Linked, RoutineEnvironment
from fauna.session.routines.nested_calls import run_within
from fauna.sql.bind.expressions.forms import column_form
from fauna.sql.bind.expressions.stored_functions import variable_type
from fauna.sql.routines import code
from fauna.sql.routines.triggers import Body, body_of, check_columns, columns_set
from fauna.sqltypes import BYTES_MAX, NULL_TYPE, Kind, MustMove, SqlType, Stored

if TYPE_CHECKING:
    from fauna.session.state import State

_INLINE_S: Final = 0.01  # the time after which a statement with triggers leaves the event loop
_INLINE_CHARACTERS_MAX: Final = 4096
_JSON: Final = SqlType(Kind.JSON, BYTES_MAX[Kind.LONGTEXT], collation="utf8mb4_bin")


class _Prepared(NamedTuple):
    """A trigger that its definer may run.  given: for each column that it names, whether of NEW, its name, slot and type."""

    body: Body
    linked: Linked
    given: tuple[tuple[bool, str, int, SqlType], ...]
    is_brief: bool


def with_triggers(session: State, plan: Plan, run: Run, write: Callable[[Run], Counts]) -> Counts:
    """Call `write` as one atomic unit with its triggers' writes.  If it restarts, user variables are restored.

    On the event loop it may have to move at any point, so it also gives back the AUTO_INCREMENT values of its triggers."""
    statement, variables, transactions = session.statement, session.variables, session.transactions
    undos: list[Callable[[], None]] = []
    if statement.inline and not transactions.within:
        if run.shards > 1 or session.remote is not None or session.security.audited or plan.requirements.hashes:
            raise MustMove
        statement.undos, statement.leaves_at_s = undos, monotonic() + _INLINE_S
    begin_bodies(session, plan)
    before, part = variables.save(), transactions.part
    transactions.part, run.fire = True, Firing(session)
    try:
        return write(run)
    except SqlError:
        raise
    except BaseException:
        variables.restore(before)
        for undo in reversed(undos):
            undo()
        raise
    finally:
        transactions.part, run.fire = part, no_triggers
        if not transactions.within:
            statement.undos = None


class Firing:
    """The `execute.triggers.Fire` of one statement."""

    __slots__ = ("_generated", "_prepared", "_session")

    def __init__(self, session: State) -> None:
        self._session = session
        self._prepared = session.bodies.triggers(session.bodies.pinned or session.storage.catalog, session.instance.accounts.acl)
        self._generated: dict[tuple[int, int], tuple[list[str], str, Callable[[Stored], Stored]]] = {}

    def __call__(self, table: Table, time: Time, event: RowEvent, old: RowValues | None, new: RowValues | None) -> set[str]:
        session, key = self._session, (table.id, time, event)
        known = self._prepared.get(key)
        if known is None or known[0] is not table:
            known = self._prepared[key] = table, [_prepared(session, table, each) for each in of(table.triggers, time, event)]
        if not known[1]:
            return set()
        diagnostics = session.diagnostics
        insert_id = diagnostics.last_insert_id
        diagnostics.keep_insert_id(diagnostics.context)
        try:
            return self._fire(table, known[1], old or {}, new or {})
        finally:
            diagnostics.last_insert_id = insert_id  # as in MariaDB, the triggers of one event share LAST_INSERT_ID()

    def _fire(self, table: Table, triggers: list[_Prepared], old: RowValues, new: RowValues) -> set[str]:
        """Run the triggers of one event.  As in MariaDB, NEW's generated columns are those of the row before the first."""
        session, assigned = self._session, set()
        initial = dict(new) if len(triggers) > 1 else new
        for body, linked, named, is_brief in triggers:
            if not is_brief and session.statement.inline:
                raise MustMove
            given: list[Value] = [(NULL_TYPE, None)] * len(body.code.names)
            for is_new, name, slot, sql_type in named:
                row = new if is_new else old
                value = row[name] if name in row else self._computed(table, table.by_name[name], dict(initial if is_new else old))
                given[slot] = sql_type, value
            over, _ = run_within(session, Frame(linked, given), "trigger")
            for name, slot in body.sets:
                column = table.by_name[name]
                if not column.generated:
                    new[name] = over.values[slot][1]
                    if over.values[slot] is not given[slot]:  # an assignment makes a new pair, even of the same value
                        assigned.add(name)
                        if given[slot][0].kind is Kind.JSON:  # the column may be shorter than the variable
                            new[name] = linked.stored(session, given[slot][0], column.sql_type, column.name, new[name])
        return assigned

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
        rows = list(
            session.instance.means.without_tables.query(sql, values, inline=session.statement.inline, watch=session.watch)
        )
        return held(rows[0][0])


def _type_in_body(table: Table, column: Column) -> SqlType:
    """Return the type of a column of NEW or OLD, which tells the binder the column's form."""
    if column_form(table, column) == "json":
        return _JSON.with_(collation=column.sql_type.collation or _JSON.collation)
    return variable_type(column.sql_type, column.declared)


def _prepared(session: State, table: Table, trigger: Trigger) -> _Prepared:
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

    given = tuple([(row == "NEW", name, slot, _type_in_body(table, table.by_name[name])) for row, name, slot in body.given])
    is_brief = len(trigger.body) <= _INLINE_CHARACTERS_MAX and all(map(_is_brief, count(), body.code.instructions))
    return _Prepared(body, session.bodies.of(trigger, link), given, is_brief)


def _is_brief(at: int, instruction: code.Instruction) -> bool:
    """Tell whether an instruction may run on the event loop: it is no loop, and all that it does can be undone."""
    if isinstance(instruction, (code.Jump, code.JumpUnless)):
        return instruction.to > at
    if isinstance(instruction, code.Run):
        return isinstance(instruction.statement, CACHED)
    return isinstance(instruction, (code.Declare, code.Assign, code.AssignUser, code.Keep, code.Signal, code.Fail))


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
