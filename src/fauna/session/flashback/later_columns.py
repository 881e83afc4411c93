"""Conversion of a commit's rows to today's columns, by the steps that the ALTER TABLE statements since then have taken.

A value that does not convert becomes a placeholder (`undo.unknown`), which is an error only if it has to be written.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from itertools import pairwise
from typing import TYPE_CHECKING, Final, NamedTuple

from fauna.catalog.schema import Column, Table
from fauna.catalog.type_changes import changes_between
from fauna.ddl.ddl_work import DdlWork
from fauna.ddl.sqlite.rebuild import keeps_ciphertext, rebuilt_value
from fauna.ddl.sqlite.stored_expressions import stored_expression
from fauna.errors import SqlError
from fauna.plan.context import StatementContext, current, using
from fauna.session.ddl.ddl_context import ddl_context
from fauna.session.flashback import cells
from fauna.session.flashback.undo import Undo, is_stored, is_unknown_sql, unknown
from fauna.sqltypes import Stored

if TYPE_CHECKING:
    from fauna.session.state import State

_STOPS: Final = (1021, 1041, 1317, 1969)  # errors that say nothing about a value


class _Form(NamedTuple):
    """A column in one definition of its table, and the place of that definition."""

    place: int
    table: Table
    column: Column


def convert(session: State, undo: Undo) -> None:
    """Give `was` and `made` today's columns, and set the undo's `cells` and `opaque`."""
    had = {name for _, name, *_ in undo.space.rows(f"PRAGMA table_info({undo.was})")}
    forms = {column.physical: _forms(undo.definitions, column.number) for column in undo.columns}
    undo.cells = [column for column in undo.written if column.physical in had and forms[column.physical][0].place == 0]
    for table in (undo.was, undo.made):
        for name in [name for name in undo.names if name not in had]:
            undo.space.run(f"ALTER TABLE {table} ADD COLUMN {name}")
    steps: list[tuple[_Form | None, _Form]] = []
    for column in undo.columns if len(undo.definitions) > 1 else ():
        own = forms[column.physical]
        if not column.generated:
            steps += [*[(None, own[0])] * (own[0].place > 0), *pairwise(own)]
        elif own[0].place or len(own) > 1 or own[0].column.generated != column.generated:
            undo.opaque.add(column.physical)
    undo.space.define("unknown_", unknown)
    with using(StatementContext(strict=True, storing=True, session=current().session)):
        for earlier, later in sorted(steps, key=lambda step: (step[1].place, step[0] is None)):  # defaults read other columns
            _take(session, undo, earlier, later)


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
    return column.sql_type, column.declared, column.secret, column.type_changes, is_stored(column)


def _forms(definitions: Sequence[Table], number: int) -> list[_Form]:
    """Return the forms that a column has had, without those that a later FLASHBACK has taken back."""
    forms: list[_Form] = []
    for place, table in enumerate(definitions):
        for column in [each for each in table.columns if each.number == number]:
            forms.append(_Form(place, table, column))
            first = next(at for at, each in enumerate(forms) if _stores_alike(each, forms[-1]))
            del forms[first + 1 :]
    return forms


def _stores_alike(one: _Form, other: _Form) -> bool:
    is_alike = has_form_of(one.column, other.column)
    return is_alike and (not one.column.is_encrypted or _keeps_secret(one, other))


def _keeps_secret(earlier: _Form, later: _Form) -> bool:
    if earlier.column.is_encrypted:
        return keeps_ciphertext(earlier.table, later.table, earlier.column, replace(later.column, nullable=True))
    return earlier.column.secret == later.column.secret


def _take(session: State, undo: Undo, earlier: _Form | None, later: _Form) -> None:
    """Convert one column by one step, or fill a column that was added."""
    name, column = later.column.physical, later.column
    if earlier is not None and not is_stored(earlier.column) or not is_stored(column) or earlier is None and column.generated:
        undo.opaque.add(name)
        sql = "unknown_(NULL)"
    elif earlier is None:
        if column.default_expr or column.auto_increment or column.secret:
            undo.opaque.add(name)
        is_secret = column.secret and (column.has_default and column.default is not None or not column.nullable)
        if column.auto_increment or column.secret and not column.default_expr and not is_secret:
            return  # NULL, which `cells.numbering` replaces in an AUTO_INCREMENT column
        sql = "unknown_(NULL)" if column.secret else _expression(session, None, later)
    elif not _keeps_secret(earlier, later):  # hashing and encrypting again would make keys, and not give the stored values
        undo.opaque.add(name)
        sql = f"iif({name} IS NULL, NULL, unknown_({name}))"
    elif (sql := _expression(session, earlier, later)) == name:
        return
    for table in (undo.was, undo.made):
        _assign(undo, table, name, sql)


def _expression(session: State, earlier: _Form | None, later: _Form) -> str:
    context, column = ddl_context(session), replace(later.column, auto_increment=False)
    context = replace(context, sql_mode=context.sql_mode | {"STRICT_ALL_TABLES"})
    if earlier is None:
        work = DdlWork(session.storage.catalog, context)
        return rebuilt_value(work, later.table, later.table, column, {})
    for change in changes_between(earlier.column, column)[-1:]:
        context = replace(context, time_zone=change.time_zone)
    work, before = DdlWork(session.storage.catalog, context), {column.number: earlier.column}
    return rebuilt_value(work, earlier.table, later.table, replace(column, nullable=True), before)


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
