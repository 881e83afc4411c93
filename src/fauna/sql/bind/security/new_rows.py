"""Row policy checks on written rows, which run after the values are computed and before they are written.

The values become a derived table, so that each is computed once.  The first output raises an error if a policy forbids the
row.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from fauna.catalog.schema import Column, Table
from fauna.catalog.triggers import of
from fauna.errors import unsupported
from fauna.ir.expressions import (
    BoundSelect,
    ColumnRef,
    Const,
    DerivedSource,
    Op,
    OutputColumn,
    QueryOp,
    SessionValue,
    Slot,
    TableSource,
    Typed,
    all_of,
    has_query,
)
from fauna.ir.operations import CallbackFunction, Case, Exists
from fauna.ir.row_statements import is_on_update
from fauna.parser.trees import walk
from fauna.sql.bind.context import BindContext, DeferredCheck
from fauna.sql.bind.expressions.instants import in_session_zone
from fauna.sql.bind.expressions.operators import any_of, compare, is_test
from fauna.sql.bind.queries.partitions import in_partitions
from fauna.sql.bind.queries.query import subqueries
from fauna.sql.bind.scope import Scope
from fauna.sql.bind.security.hashed import as_hash
from fauna.sql.bind.security.row_policies import Command, allowed, may_be_written, may_differ
from fauna.sql.bind.writes.generated_columns import bind_row, generated_value
from fauna.sqltypes import BIGINT_TYPE, BOOL_TYPE, SqlType

ROW: Final = "row"
CHANGE: Final = "change"
PARTITION: Final = "partition"
Given = Sequence[tuple[Column, Typed]]


def refusing(asked: Typed, value: Typed, table: Table, what: str = ROW) -> Typed:
    """Return an expression for `value` that raises error 1369 unless `asked` holds."""
    refused = Op(
        value.type, True, "REFUSE", (), CallbackFunction("refuse_row", (table.schema, table.name, what)), deterministic=False
    )
    return Op(value.type, value.nullable, "CASE", (asked, value, refused), Case())


def columns_of(context: BindContext, table: Table, given: Given) -> list[tuple[str, Typed]]:
    """Return the columns of a new row; those that are not given are NULL or computed."""
    known = {column.number: node for column, node in given}

    def value(column: Column, scope: Scope) -> Typed:
        if column.generated:
            return in_session_zone(context, generated_value(context, table, column, scope))
        return known.get(column.number) or Const(column.sql_type, True, None)

    return bind_row(table, value)


def new_row_condition(context: BindContext, table: Table, given: Given, command: Command, *, seen: bool) -> Typed | None:
    """Return the policy condition for a new row.  seen: the row is returned or was found by its values, so it must be visible."""
    if not table.row_security.enabled:
        return None
    columns = columns_of(context, table, given)
    asked = may_be_written(context, table, columns, command, subqueries)
    if asked is None:
        return None
    visible = allowed(context, table, columns, "SELECT", subqueries) if seen else None
    return asked if visible is None else all_of([asked, visible])


# ── INSERT ───────────────────────────────────────────────────────────────────────────────────────────────────────


def checked_row(
    context: BindContext, table: Table, written: Sequence[Column], row: BoundSelect, *, first: int, seen: bool, replaces: bool
) -> BoundSelect:
    """Return `row` with its policy check, or defer the check until BEFORE triggers have run.

    The rows that REPLACE deletes are checked once they are locked and the new row has its AUTO_INCREMENT value."""
    has_triggers = bool(of(table.triggers, "BEFORE", "INSERT"))
    if has_triggers or replaces:
        context.deferred_checks.append(DeferredCheck(table.id, "INSERT", context.needed, context.policies, seen, replaces))
    return row if has_triggers else with_row_check(context, table, written, row, first=first, seen=seen, replaces=False)


def with_row_check(
    context: BindContext, table: Table, written: Sequence[Column], row: BoundSelect, *, first: int, seen: bool, replaces: bool
) -> BoundSelect:
    """Add the policy check to `row`, whose outputs from number `first` on are the values for `written`."""
    alias = context.new_alias()
    outputs = [replace(output, expr=of_derived(output, alias)) for output in row.outputs]
    given = [(column, as_column(each.expr, table, column)) for column, each in zip(written, outputs[first:], strict=False)]
    known = [(column, _unless_generated(context, table, value) if column.auto_increment else value) for column, value in given]
    asked = new_row_condition(context, table, known, "INSERT", seen=seen)
    if asked is None:
        return row
    value = refusing(asked, outputs[first].expr, table)
    stays = _protected_conflict(context, table, given) if replaces else None
    if stays is not None:
        value = refusing(is_test(stays, "FALSE", False), value, table, CHANGE)
    outputs[first] = replace(outputs[first], expr=value)
    return BoundSelect(tuple(outputs), DerivedSource(row, alias, materialized=True))


def only_into(
    context: BindContext, table: Table, partitions: Sequence[str], written: Sequence[Column], row: BoundSelect, *, first: int
) -> BoundSelect:
    """Add the check for INSERT INTO … PARTITION (…) to `row`: error 1748 for a row of another partition."""
    alias = context.new_alias()
    outputs = [replace(output, expr=of_derived(output, alias)) for output in row.outputs]
    given = [(column, as_column(each.expr, table, column)) for column, each in zip(written, outputs[first:], strict=False)]
    asked = in_partitions(context, table, table.name, columns_of(context, table, given), partitions, written_by="INSERT")
    outputs[first] = replace(outputs[first], expr=refusing(asked, outputs[first].expr, table, PARTITION))
    return BoundSelect(tuple(outputs), DerivedSource(row, alias, materialized=True))


def of_derived(output: OutputColumn, alias: str) -> Typed:
    return ColumnRef(output.expr.type, output.expr.nullable, alias, output.alias, output.name)


def as_column(node: Typed, table: Table, column: Column) -> Typed:
    """Present a value as the column that will store it: hashed, but not yet encrypted."""
    assert isinstance(node, ColumnRef)
    plain = replace(column, secret="") if column.is_encrypted else column
    named = replace(node, type=column.sql_type, name=column.name, source_name=table.name)
    return replace(named, table=table, column=plain, unwritten=True)


def _unless_generated(context: BindContext, table: Table, value: Typed) -> Typed:
    """Return the value of an AUTO_INCREMENT column, or raise error 1235 for a row whose number is not generated yet."""
    if "NO_AUTO_VALUE_ON_ZERO" in context.scope.sql_mode:
        is_given = is_test(value, "NULL", True)
    else:
        is_given = compare(context, "<>", value, Const(BIGINT_TYPE, False, 0))
    refused = Op(value.type, True, "REFUSE", (), CallbackFunction("refuse_auto", (table.schema, table.name)), deterministic=False)
    return Op(value.type, True, "CASE", (is_given, value, refused), Case())


def _protected_conflict(context: BindContext, table: Table, given: Given) -> Typed | None:
    """Return the test for a row that REPLACE would delete but policies protect."""
    alias, values = context.new_alias(), {column.name.lower(): node for column, node in given}
    columns: list[tuple[str, Typed]] = [
        (c.name, ColumnRef(c.sql_type, c.nullable, alias, c.physical, c.name, table.name, table, c)) for c in table.columns
    ]
    may = [allowed(context, table, columns, command, subqueries) for command in ("DELETE", "SELECT")]
    asked = [each for each in may if each is not None]
    by_name = {name.lower(): node for name, node in columns}
    keys = []
    for index in table.indexes:
        if index.unique:
            names = [part.column.lower() for part in index.parts]
            if any(part.length is not None for part in index.parts) or any(name not in values for name in names):
                raise unsupported(
                    "REPLACE into this table (it has both row policies and a unique key on a column prefix or generated column)"
                )
            keys.append(all_of([compare(context, "=", by_name[name], values[name]) for name in names]))
    if not keys or not asked:
        return None
    where = all_of([any_of(keys), is_test(all_of(asked), "TRUE", True)])
    one = OutputColumn("1", "k1", Const(BIGINT_TYPE, False, 1))
    return QueryOp(BOOL_TYPE, False, "EXISTS", (), Exists(), BoundSelect((one,), TableSource(table, alias, table.name), where))


# ── UPDATE ───────────────────────────────────────────────────────────────────────────────────────────────────────


def with_new_values(source: TableSource, sets: Given) -> list[tuple[Column, Typed]]:
    """Return the row after the update: the assigned values and its other columns."""
    table, set_ = source.table, {column.number: value for column, value in sets}
    return [
        (c, set_[c.number] if c.number in set_ else
         ColumnRef(c.sql_type, c.nullable, source.alias, c.physical, c.name, source.name, table, c))
        for c in table.columns if not c.generated
    ]  # fmt: skip


def assigns_twice(sets: Given) -> bool:
    """Tell whether a column is set more than once.  One SQLite statement would compute only its last value."""
    return len({column.number for column, _ in sets}) < len(sets)


def checked_sets(
    context: BindContext, source: TableSource, sets: list[tuple[Column, Typed]], *, seen: bool, is_shared: bool = False
) -> list[tuple[Column, Typed]]:
    """Return what UPDATE sets with the policies' check of the new row, or defer the check until the row is written.

    The check in the statement computes the values a second time, so it is used only where they are certain to be the same.
    is_shared: the statement also writes the table under another alias."""
    table = source.table
    if not table.row_security.enabled or not sets:
        return sets
    is_triggered = bool(of(table.triggers, "BEFORE", "UPDATE"))  # also without assignments: NOT NULL is settled after them
    if not is_triggered and not may_differ(context, table, {column.name.lower() for column, _ in sets}, seen=seen):
        return sets
    if is_triggered or is_shared or assigns_twice(sets) or not all(_is_repeatable(context, value) for _, value in sets):
        context.deferred_checks.append(DeferredCheck(table.id, "UPDATE", context.needed, context.policies, seen))
        return sets
    given = [(column, _repeated(context, column, value)) for column, value in with_new_values(source, sets)]
    asked = new_row_condition(context, table, given, "UPDATE", seen=seen)
    if asked is None:
        return sets
    column, value = sets[0]
    return [(column, refusing(asked, value, source.table)), *sets[1:]]


def staying_in(
    context: BindContext, source: TableSource, partitions: Sequence[str], sets: list[tuple[Column, Typed]]
) -> list[tuple[Column, Typed]]:
    """Make the first assignment of UPDATE … PARTITION (…) raise error 1748 for a row that would leave those partitions."""
    if not partitions:
        return sets
    given = [(column, _repeated(context, column, value)) for column, value in with_new_values(source, sets)]
    asked = in_partitions(
        context, source.table, source.name, columns_of(context, source.table, given), partitions, written_by="UPDATE"
    )
    if not _is_fixed(asked, variables=not context.users.assignments):  # the test would see another value than the row gets
        raise unsupported("a random or stored function's value for a partitioning column under PARTITION (…); omit that clause")
    column, value = sets[0]
    return [(column, refusing(asked, value, source.table, PARTITION)), *sets[1:]]


def checked_changes(context: BindContext, source: TableSource, sets: list[tuple[Column, Typed]]) -> list[tuple[Column, Typed]]:
    """Add the policy checks to ON DUPLICATE KEY UPDATE, including an error if the existing row may not be changed."""
    table = source.table
    if not table.row_security.enabled or not sets:
        return sets
    sets = checked_sets(context, source, sets, seen=True)
    columns = columns_of(context, table, with_new_values(source, ()))
    for command in ("UPDATE", "SELECT"):
        asked = allowed(context, table, columns, command, subqueries)
        if asked is not None:  # before each value: the engine chooses their order, and an error could quote a hidden row
            sets = [(column, value if is_on_update(value) else refusing(asked, value, table, CHANGE)) for column, value in sets]
    return sets


def _repeated(context: BindContext, column: Column, value: Typed) -> Typed:
    """Return an assigned value in the form in which a condition on the new row reads its column."""
    if isinstance(value, ColumnRef):
        return value
    return in_session_zone(context, as_hash(value) if column.is_hashed else value)


def _is_repeatable(context: BindContext, value: Typed) -> bool:
    """Tell whether a check that computes `value` again sees the stored value.

    ON UPDATE CURRENT_TIMESTAMP does not qualify, because a row that does not change keeps its old time."""
    variables = not context.users.assignments and not context.users.may_change
    return not has_query(value) and not is_on_update(value) and _is_fixed(value, variables=variables)


def _is_fixed(node: Typed, *, variables: bool) -> bool:
    """Return whether the value is the same each time the statement computes it.  variables: user variables are constant."""
    if isinstance(node, QueryOp):
        inside = walk(node.query, without=(Table, Column, SqlType))
        return all(_repeats(each, variables) for each in inside if isinstance(each, Op)) and all(
            _is_fixed(each, variables=variables) for each in node.args
        )
    if isinstance(node, Op):
        return _repeats(node, variables) and all(_is_fixed(each, variables=variables) for each in node.args)
    return isinstance(node, (ColumnRef, Const, Slot, SessionValue))


def _repeats(node: Op, variables: bool) -> bool:
    """Return whether a call is repeatable.  CURRENT_USER() and NOW() are, because they only pass on session values."""
    if node.deterministic or node.name == "NOT NULL" or node.name == "@" and variables:
        return True
    return bool(node.args) and all(isinstance(each, SessionValue) for each in node.args)
