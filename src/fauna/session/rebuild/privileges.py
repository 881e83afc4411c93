"""The privileges for a goal: those to read what it brings back, and those of the DDL that would have the same effect."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Final

from fauna.access.privileges import ANY_OF_ROWS, RequiredPrivilege
from fauna.access.subjects import GOVERNING
from fauna.access.visibility import sees_all_routines
from fauna.catalog import difference
from fauna.catalog.lineage import lineage
from fauna.catalog.literals import quote_name
from fauna.catalog.past_columns import decrypt_place, protected_since
from fauna.catalog.schema import Catalog, Database, Relation, Table, View
from fauna.changes.later_secrets import masked_since
from fauna.ddl.rebuild.goal import Goal, plain
from fauna.errors import unsupported
from fauna.parser.privilege_words import DECRYPT
from fauna.session.accounts.names import could_hold, lacks
from fauna.session.flashback.steps import history_of
from fauna.session.privileges.check import hide_values, must_hold
from fauna.session.privileges.definers import definer_of
from fauna.session.privileges.required import SET_USER
from fauna.session.privileges.row_visibility import must_read_past, must_see_all
from fauna.session.system_time import fate_of

if TYPE_CHECKING:
    from fauna.session.state import State

_WHAT: Final = "FLASHBACK or FORK"
_OF_ROUTINES: Final = ("CREATE ROUTINE", "ALTER ROUTINE")


def must_read_database(session: State, past: Catalog, name: str, time_us: int) -> None:
    """Raise an error unless the session may read the definitions that a database had.  `must_allow` checks its tables."""
    granted, database = session.security.granted_privileges, past.databases[name]
    if granted is None:
        return
    level = "SERVER" if history_of(session).was_database_dropped(name, time_us) else ""
    relations = database.relations.values()
    names = [
        "SELECT",
        *["SHOW VIEW"] * any(isinstance(each, View) for each in relations),
        *["TRIGGER"] * any(isinstance(each, Table) and bool(each.triggers) for each in relations),
        *["EVENT"] * bool(database.events),
    ]
    must_hold(session, [RequiredPrivilege(each, name, level=level) for each in names])
    definers = {each.definer for each in (*database.procedures.values(), *database.functions.values())}
    if definers - {own_definer(session)} and not sees_all_routines(granted):
        must_hold(session, [RequiredPrivilege("SELECT", "mysql", "proc")])


def masked(session: State, then: Table) -> frozenset[str]:
    """Return the columns of an earlier definition whose values a preview must not show."""
    return masked_since(then, fate_of(session, then, session.storage.catalog).granted, session.security.may_decrypt)


def own_definer(session: State) -> str:
    return "@".join(definer_of(session, None))


def definer_in_fork(session: State, definer: str) -> str:
    """Return the definer of an object's copy: an account that may not name another definer gets objects of its own."""
    return own_definer(session) if lacks(session, SET_USER) else definer


def must_allow(session: State, goal: Goal) -> None:
    """Raise an error unless the session may reach the goal."""
    present = difference.lost_tables(goal.before, goal.after)
    if any(column.secret for table in (*present, *[each.source.table for each in goal.copies]) for column in table.columns):
        hide_values(session)
    for copy in goal.copies:
        _must_read(session, copy.source.table, copy.table)
    if session.security.granted_privileges is not None:
        must_hold(session, [*_of_relations(session, goal), *_of_databases(session, goal)])
        must_see_all(session, [*goal.discarded, *[child for child, _ in goal.unchecked if child in present]], _WHAT)


def _must_read(session: State, then: Table, table: Table) -> None:
    fate = must_read_past(session, then)
    must_see_all(session, [fate.table], _WHAT)
    numbers = {column.number for column in table.columns}
    for number, protection in protected_since(then, fate.table).items():
        if number in numbers and protection == "PASSWORD":
            name = next(column.name for column in then.columns if column.number == number)
            raise unsupported(f"restoring the values that {quote_name(then.name, name)} had before it was made secret")
        if number in numbers:
            must_hold(session, [_decrypt(fate.granted, number)])
    must_hold(session, _unmasking(session, fate.granted, table))


def _decrypt(table: Table, number: int) -> RequiredPrivilege:
    schema, name, column = decrypt_place(table, number)
    return RequiredPrivilege(DECRYPT, schema, name, (column,) if name else None)


def _unmasking(session: State, old: Table, new: Table) -> list[RequiredPrivilege]:
    """Require DECRYPT on each secret column that the session could read in its new place, or that is no longer secret."""
    secrets = {column.number for column in old.columns if column.secret}
    return [
        _decrypt(old, column.number) for column in new.columns
        if column.number in secrets and (not column.secret or could_hold(session, _decrypt(new, column.number)))
    ]  # fmt: skip


def _of_relations(session: State, goal: Goal) -> Iterator[RequiredPrivilege]:
    lost, made = difference.lost(goal.before, goal.after), difference.made(goal.before, goal.after)
    had = {lineage(each): each for each in lost if isinstance(each, Table)}
    kept = {(each.schema, each.name) for each in made if isinstance(each, Table) and lineage(each) in had}
    for old in lost:
        if (old.schema, old.name) not in kept:
            yield from _on(old, "DROP", "SELECT", *["SHOW VIEW"] * isinstance(old, View))
    for new in made:
        if isinstance(new, Table):
            yield from _of_table(session, had.get(lineage(new)), new)
        elif isinstance(new, View):
            yield from (*_on(new, "CREATE VIEW", "SHOW VIEW"), RequiredPrivilege("SELECT", new.schema))
            yield from _of_definer(session, new.definer)
        else:
            yield from _on(new, "CREATE", "INSERT", "SELECT")


def _of_table(session: State, old: Table | None, new: Table) -> Iterator[RequiredPrivilege]:
    if old is None or (old.schema, old.name) != (new.schema, new.name):
        yield from _on(new, "CREATE", "INSERT")
    if old is not None and old.id != new.id:
        yield from _on(old, *ANY_OF_ROWS)
    if old is not None and plain(old) != plain(new):
        yield from _on(old, "ALTER", "SELECT")
        yield from _unmasking(session, old, new)
        if old.row_security.enabled or old.row_security != new.row_security:
            yield from _on(old, *GOVERNING)
    if old is not None and old.retention != new.retention:
        yield from _on(old, "DELETE HISTORY")
    before = {(each.body, each.definer) for each in old.triggers} if old is not None else set()
    if before != {(each.body, each.definer) for each in new.triggers}:
        yield from _on(new, "TRIGGER")
    for trigger in new.triggers:
        if (trigger.body, trigger.definer) not in before:
            yield from _of_definer(session, trigger.definer)


def _of_databases(session: State, goal: Goal) -> Iterator[RequiredPrivilege]:
    for name in {**goal.before.databases, **goal.after.databases}:
        was, now = goal.before.database(name), goal.after.database(name)
        if was is None or now is None:
            yield RequiredPrivilege("CREATE" if was is None else "DROP", name)
        elif (was.collation, was.comment, was.retention) != (now.collation, now.comment, now.retention):
            yield RequiredPrivilege("ALTER", name)
            yield from [RequiredPrivilege("DELETE HISTORY", name)] * (was.retention != now.retention)
        was, now = was or Database(name), now or Database(name)
        for field, *needed in (("procedures", *_OF_ROUTINES), ("functions", *_OF_ROUTINES), ("events", "EVENT")):
            old, new = getattr(was, field), getattr(now, field)
            if old != new:
                yield from [RequiredPrivilege(each, name) for each in needed]
            for key, program in new.items():
                if old.get(key) != program:
                    yield from _of_definer(session, program.definer)


def _on(relation: Relation, *privileges: str) -> list[RequiredPrivilege]:
    return [RequiredPrivilege(each, relation.schema, relation.name) for each in privileges]


def _of_definer(session: State, definer: str) -> list[RequiredPrivilege]:
    return [] if definer == own_definer(session) else [SET_USER]


def must_be_able_to_hold(session: State, tables: list[Table]) -> None:
    """Keep an account from making the writers of a table wait that it may not even read."""
    must_hold(session, [each for table in tables for each in _on(table, "SELECT")])
