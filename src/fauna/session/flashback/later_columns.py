"""Conversion of a commit's rows to today's columns, by the steps that the ALTER TABLE statements since then have taken.

A value that does not convert becomes a placeholder (`undo.unknown`), which is an error only if it has to be written.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from itertools import pairwise
from typing import TYPE_CHECKING, Final, NamedTuple

from fauna.catalog.expressions import names_in
from fauna.catalog.schema import Column, Table
from fauna.catalog.type_changes import changes_between
from fauna.ddl.ddl_work import DdlWork
from fauna.ddl.sqlite.rebuild import keeps_ciphertext, rebuilt_value
from fauna.ddl.sqlite.stored_expressions import stored_expression
from fauna.errors import SqlError
from fauna.parser import ast
from fauna.parser.trees import walk
from fauna.plan.context import StatementContext, current, using
from fauna.session.ddl.ddl_context import ddl_context
from fauna.session.flashback import cells
from fauna.session.flashback.undo import Undo, is_stored, is_unknown_sql, unknown
from fauna.sqltypes import Stored

if TYPE_CHECKING:
    from fauna.session.state import State

_UNKNOWN: Final = "unknown_(NULL)"
_STOPS: Final = (1021, 1041, 1317, 1969)  # errors that say nothing about a value


class _Form(NamedTuple):
    """A column in one definition of its table, and the place of that definition."""

    place: int
    table: Table
    column: Column


def convert(session: State, undo: Undo) -> None:
    """Give `was` and `made` today's columns, and set the undo's `cells` and `opaque`."""
    had = {name for _, name, *_ in undo.space.rows(f"PRAGMA table_info({undo.was})")}
    forms = _forms(undo.definitions)
    undo.cells = {each.physical: each for each in undo.written if each.physical in had and forms[each.physical][0].place == 0}
    for table in (undo.was, undo.made):
        for name in [name for name in undo.names if name not in had]:
            undo.space.run(f"ALTER TABLE {table} ADD COLUMN {name}")
    steps: list[tuple[_Form | None, _Form]] = []
    for column in undo.columns if len(undo.definitions) > 1 else ():
        own = forms[column.physical]
        if not column.generated:
            steps += [(None, own[0])] if own[0].place else []
            steps += pairwise(own)
        elif own[0].place or len(own) > 1 or own[0].column.generated != column.generated:
            steps.append((None, _Form(len(undo.definitions), undo.table, column)))
    steady = {name for name, column in undo.cells.items() if len(forms[name]) == 1 and not column.secret}
    undo.space.define("unknown_", unknown)
    with using(StatementContext(strict=True, storing=True, session=current().session)):
        for earlier, later in sorted(steps, key=lambda step: step[1].place):
            name = later.column.physical
            sql = _added(session, undo, later, steady) if earlier is None else _converted(session, undo, earlier, later)
            for table in (undo.was, undo.made) if sql != name else ():
                _assign(undo, table, name, sql)


def generate(session: State, undo: Undo) -> None:
    """Compute the generated columns of the targets, for their keys and the preview.  The shard does so again, with its errors."""
    context = ddl_context(session)
    with using(StatementContext(strict=False, muted=True, session=current().session)):
        for column in [each for each in undo.table.columns if each.generated]:
            if column.physical not in undo.names:  # another generated column may read it
                undo.space.run(f"ALTER TABLE {undo.target} ADD COLUMN {column.physical}")
            undo.space.run(cells.computing(undo, column, stored_expression(context, undo.table, column.generated, column)))


def has_form_of(column: Column, other: Column) -> bool:
    """Tell whether two definitions of a column store a value in the same way."""
    return _stored_form(column) == _stored_form(other)


def _stored_form(column: Column) -> object:
    return column.sql_type, column.declared, column.secret, is_stored(column)


def _forms(definitions: Sequence[Table]) -> dict[str, list[_Form]]:
    """Return the forms that each column has had, without those between two equal ones.

    An old value is then restored exactly after a lossy ALTER TABLE has been undone."""
    found: dict[str, list[_Form]] = {}
    for place, table in enumerate(definitions):
        for column in table.columns:
            forms = found.setdefault(column.physical, [])
            forms.append(_Form(place, table, column))
            first = next((at for at, each in enumerate(forms[:-1]) if _stores_alike(each, forms[-1])), len(forms))
            del forms[first + 1 :]
    return found


def _stores_alike(one: _Form, other: _Form) -> bool:
    is_alike = has_form_of(one.column, other.column)
    return is_alike and (not one.column.is_encrypted or _keeps_secret(one, other))


def _keeps_secret(earlier: _Form, later: _Form) -> bool:
    if earlier.column.is_encrypted:
        return keeps_ciphertext(earlier.table, later.table, earlier.column, replace(later.column, nullable=True))
    return earlier.column.secret == later.column.secret


def _added(session: State, undo: Undo, form: _Form, steady: set[str]) -> str:
    """Return the SQL for the value of an added column.  steady: the columns whose values a default may read."""
    table, column = form.table, form.column
    if column.default_expr or column.auto_increment or column.secret or column.generated:
        undo.opaque.add(column.physical)
    if column.auto_increment:
        return "NULL"  # see `cells.numbering`
    if column.secret and column.nullable and column.default is None and not column.default_expr:
        return "NULL"
    work = _work(session, "")
    default = work.context.parse_expression(column.default_expr or "NULL")
    reads_others = any(each is not None and each.physical not in steady for each in map(table.column, names_in(default)))
    if column.secret or column.generated or reads_others or any(isinstance(each, ast.NextValue) for each in walk(default)):
        return _UNKNOWN
    return rebuilt_value(work, table, table, column, {})


def _converted(session: State, undo: Undo, earlier: _Form, later: _Form) -> str:
    """Return the SQL that takes a column's value from one form to the next."""
    name, column = later.column.physical, later.column
    if not is_stored(earlier.column) or not is_stored(column):
        undo.opaque.add(name)
        return _UNKNOWN
    if not _keeps_secret(earlier, later):  # hashing and encrypting again would make keys, and not give the stored values
        undo.opaque.add(name)
        return f"iif({name} IS NULL, NULL, unknown_({name}))"
    work = _work(session, next((change.time_zone for change in changes_between(earlier.column, column)), ""))
    lenient = replace(column, nullable=True, auto_increment=False)  # NULL is refused only if it has to be written
    return rebuilt_value(work, earlier.table, later.table, lenient, {column.number: earlier.column})


def _work(session: State, time_zone: str) -> DdlWork:
    context = ddl_context(session)
    context = replace(context, sql_mode=context.sql_mode | {"STRICT_ALL_TABLES"}, time_zone=time_zone or context.time_zone)
    return DdlWork(session.storage.catalog, context)


def _assign(undo: Undo, table: str, name: str, sql: str) -> None:
    """Compute a column for all rows at once, or else one by one, to find the values that do not convert."""
    known = f"NOT {is_unknown_sql(name)}"
    try:
        undo.space.run(f"UPDATE {table} SET {name} = {sql} WHERE {known}")
    except SqlError as problem:
        if problem.errno in _STOPS:
            raise
    else:
        return

    def converted(n: int, value: Stored) -> Stored:
        try:
            [(found,)] = undo.space.rows(f"SELECT {sql} FROM {table} WHERE n = ?", (n,))
        except SqlError as problem:
            if problem.errno in _STOPS:
                raise
            return unknown(value)
        return found  # type: ignore[no-any-return]

    undo.space.define("converted_", converted)
    undo.space.run(f"UPDATE {table} SET {name} = converted_(n, {name}) WHERE {known}")
