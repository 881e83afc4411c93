"""Binding of INSERT and REPLACE, with every value converted for its column."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any

from fauna.catalog.mariadb import has_generated_key
from fauna.catalog.schema import Column, Index, Table
from fauna.catalog.sqlite.columns import column_collation, key_collation
from fauna.catalog.values import has_implicit_member, implicit_default
from fauna.errors import SqlError, error, unsupported
from fauna.ir import statements
from fauna.ir.expressions import (
    AggregateOp,
    BoundQuery,
    BoundSelect,
    ColumnRef,
    Const,
    DerivedSource,
    JoinSource,
    Op,
    OutputColumn,
    SessionValue,
    Slot,
    TableSource,
    Typed,
    has_aggregate,
    has_query,
    is_random_call,
    is_volatile_call,
)
from fauna.ir.operations import CallbackFunction, Converted
from fauna.ir.row_statements import DeleteDuplicates, Insert, ReadIdentical, ReadKey, ReadReturned, UpdateRow
from fauna.nodes import replace
from fauna.parser import ast
from fauna.parser.ast.triggers import RowEvent
from fauna.parser.trees import walk
from fauna.plan.parameters import ShardStatement, parameters
from fauna.plan.placement import CrossShardKey
from fauna.plan.writing import (
    InsertPlan,
    KeyLookup,
    Replacement,
    RowProgram,
    RowQuery,
    SelectedRows,
    TargetUpdate,
    Upsert,
    UpsertByRow,
)
from fauna.sql.bind.bound_trees import everything, reads_table, rewritten
from fauna.sql.bind.call_effects import calls_have_effects, calls_read_tables
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.expressions.assignment import as_selected, assigned, stored, with_on_update
from fauna.sql.bind.expressions.coerce import hex_to_store, holds_numbers, is_hex
from fauna.sql.bind.expressions.dispatch import ExpressionBinder, reads_row
from fauna.sql.bind.expressions.forms import (
    HASH,
    HASHED,
    column_value,
    exact_form,
    in_form,
    in_form_of,
    output_form,
    read_as_column,
)
from fauna.sql.bind.expressions.instants import INSTANT, in_session_zone, with_instants
from fauna.sql.bind.expressions.merge import is_coercible
from fauna.sql.bind.expressions.names import loaded
from fauna.sql.bind.expressions.operators import compare
from fauna.sql.bind.expressions.quotients import as_quotient, item_quotient
from fauna.sql.bind.expressions.volatile import AssignedValues, any_volatile
from fauna.sql.bind.queries.key_order import with_ordered_rows
from fauna.sql.bind.queries.query import QueryBinder
from fauna.sql.bind.scope import Scope, ScopeSource
from fauna.sql.bind.secrets.masks import check_written, without_mask
from fauna.sql.bind.security.hashed import as_hash, carried, kept
from fauna.sql.bind.security.new_rows import (
    Given,
    assigns_twice,
    checked_changes,
    checked_row,
    columns_of,
    only_into,
    staying_in,
    with_new_values,
)
from fauna.sql.bind.writes.in_turn import Split, split_rows, with_calls_outermost
from fauna.sql.bind.writes.insert_target import InsertTarget
from fauna.sql.bind.writes.returning import echoed_positions, needs_query, returned_columns, unqualified
from fauna.sql.bind.writes.row_defaults import default_in_row, is_strict, must_be_default, with_row_defaults
from fauna.sql.bind.writes.row_queries import generated_query, row_query, row_value
from fauna.sql.bind.writes.target_rows import rowid_of
from fauna.sql.bind.writes.triggers import as_given, meets_triggers, update_if_assigned, with_assigned
from fauna.sql.convert import StoreLabel, conversion_of
from fauna.sql.convert.temporal import with_digits
from fauna.sql.convert.timestamp import store_timestamp
from fauna.sql.distribute.other_shards import set_keys, set_references, sets_shard_key
from fauna.sql.distribute.place import keys_in_order, row_move, row_place, spread_keys
from fauna.sql.distribute.query import distribute
from fauna.sql.distribute.query_parts import mentions_of
from fauna.sql.distribute.references import children_of, parents_indexed_by, parents_of
from fauna.sqltypes import CHARS, NULL_TYPE, Kind, ResultColumn

Constant = (Slot, Const, SessionValue)
_AGGREGATING = (ast.AggregateCall, ast.WindowCall)


class InsertBinder:
    """The binder of one INSERT or REPLACE."""

    def __init__(self, context: BindContext, statement: ast.Insert) -> None:
        self.context = context
        self.statement = statement
        self.queries = QueryBinder(context)
        self.target = InsertTarget(context, statement)
        self.table = self.target.table
        self._values: list[list[Typed]] = []  # of each row
        self._parents = parents_of(context.compiler, context.catalog, self.table)
        self._children = children_of(context.compiler, context.catalog, self.table)
        self._query: DerivedSource | None = None
        self._extras: list[tuple[tuple[str, ...], Typed]] = []
        self._extra_columns: dict[str, Typed] = {}  # the column of the query behind each parameter of `_extras`
        also: RowEvent = "UPDATE" if statement.on_duplicate else "DELETE" if statement.replace else "INSERT"
        self._triggered = meets_triggers(self.table, "INSERT", also)
        if self._triggered:  # a trigger may set a user variable between two rows
            context.users.may_change = True
        self._undefaulted: set[str] = set()
        self._pending: list[Column] = []  # of the current row: columns whose default names other columns
        self.strict = is_strict(context, ignore=statement.ignore)

    def bind(self) -> InsertPlan:
        statement, table = self.statement, self.table
        if statement.columns and statement.rows and len(statement.rows[0]) != len(statement.columns):
            raise error("WRONG_VALUE_COUNT_ON_ROW", 1)
        named = self._named_columns()
        # In the order of the statement: values are converted, and warned about, in that order.
        given = [c for c in named if not c.generated]
        numbers = {c.number for c in given}
        written = given + [c for c in table.columns if not c.generated and c.number not in numbers]
        rows, selected = self._rows(named, written)
        auto_column = table.auto_column
        auto = next((i for i, c in enumerate(written) if c is auto_column), -1)
        place = row_place(self.context.catalog, table, written)
        numbers_rows = place is not None and table.rowid_column is None
        returning: tuple[ResultColumn, ...] | None = None
        returned: tuple[Typed, ...] = ()
        returns_last = False
        returned_by_query = None
        echoed: tuple[int, ...] = ()
        if statement.returning:
            source = TableSource(table, self.context.new_alias(), table.name)
            returning, returned = returned_columns(self.context, self.queries, self.target.row(source.alias), statement.returning)
            returned = tuple([self.target.of_row(value, source.alias) for value in returned])
            echoed = echoed_positions(returned, written) if self._writes_rows_as_given() else ()
            if echoed:
                returned = ()
            # A subquery may read other shards, and a function cannot write while the engine's INSERT is running.
            elif (returns_last := needs_query(returned) or calls_have_effects(self.context)) or self.context.remote:
                returned_by_query, returned = row_query(self.context, source, returned), (rowid_of(""),)
            returned = unqualified(returned)
        row = Insert(table, tuple(written), numbers_rows, returned)
        insert = self.context.compiler.row_statement(row)
        upsert = self._upsert(row) if statement.on_duplicate else None
        replacement = self._replacement(written) if statement.replace else None
        keys = spread_keys(self.context.compiler, self.context.catalog, table)
        # REPLACE and upserts look for the row in the way first.  A plain INSERT checks computed keys afterwards.
        looks = has_generated_key(table) and (replacement is not None or upsert is not None and (bool(keys) or upsert.by_row))
        late = [] if looks else [key for key in keys if _is_computed(table, key)]
        return InsertPlan(
            table,
            tuple(written),
            rows,
            selected,
            insert,
            upsert,
            replacement,
            statement.ignore,
            auto,
            returning,
            tuple(self.context.notes),
            place=place,
            numbers_rows=numbers_rows,
            spread_keys=tuple([key for key in keys if key not in late]),
            late_keys=tuple(late),
            parents=self._parents,
            children=self._children,
            triggered=self._triggered,
            undefaulted=frozenset(self._undefaulted),
            returned=returned_by_query,
            returns_last=returns_last,
            view_check=self.target.written.check(),
            generated=generated_query(self.context, table, written) if looks else None,
            has_unbounded_cost=_computes_on_write(table),
            echoed=echoed,
        )

    def _writes_rows_as_given(self) -> bool:
        """Tell whether each row is inserted with the values that the plan computes, or else the statement fails."""
        statement, table = self.statement, self.table
        if statement.ignore or statement.replace or statement.on_duplicate or self.target.is_view:
            return False
        return not table.triggers and table.partitioning is None  # a data node may number a row that fits no partition again

    def _named_columns(self) -> list[Column]:
        if self.statement.columns is None:
            shown = [c for c in self.target.columns.values() if self.target.is_view or not c.invisible]
            if self.statement.query is not None or any(self.statement.rows):  # VALUES () names no column
                self.target.written.require("INSERT", *shown)
            return shown
        for parts in self.statement.qualified:
            if not self.target.matches_qualifier(parts):
                raise error("BAD_FIELD", ".".join(parts), "INSERT INTO")
        named: dict[int, Column] = {}
        for name in self.statement.columns:
            column = self.target.column(name)
            if column is None:
                raise error("BAD_FIELD", name, "INSERT INTO")
            if column.number in named:
                raise error("FIELD_SPECIFIED_TWICE", column.name)
            named[column.number] = column
            if self.statement.query is None:
                self._assigns(column)
        return list(named.values())

    def _assigns(self, column: Column) -> None:
        for privilege in ("INSERT", "UPDATE") if self.statement.on_duplicate else ("INSERT",):
            self.target.written.require(privilege, column)

    def _rows(self, named: list[Column], written: list[Column]) -> tuple[tuple[RowProgram, ...], SelectedRows | None]:
        if self.statement.query is not None:
            return (), self._from_query(named, written)
        programs = []
        for number, row in enumerate(self.statement.rows, 1):
            if len(row) != len(self.statement.rows[0]):
                raise error("WRONG_VALUE_COUNT_ON_ROW", number)
            if not row and self.statement.columns is None or not row and not named:
                row = ()
                values: dict[str, Typed] = {}
            elif len(row) != len(named):
                raise error("WRONG_VALUE_COUNT_ON_ROW", number)
            else:
                try:
                    values = self._row_values(named, row, number)
                except SqlError as problem:
                    problem.in_row = number
                    raise
            self._values.append([values[c.name] if c.name in values else self._default(c) for c in written])
            programs.append(self._program(self._values[-1], written))
        return tuple(programs), None

    def _row_values(self, named: list[Column], row: tuple[ast.Expr, ...], number: int) -> dict[str, Typed]:
        # ROWNUM() does not count a row that is skipped, and which rows are is not known yet.
        may_skip = self.statement.ignore or bool(self.statement.on_duplicate)
        scope = Scope(clause="VALUES", row_number=0 if may_skip else number)
        source = ScopeSource(self.target.name, self.target.schema, "", [])
        may_name_columns = not all(isinstance(expr, (ast.Literal, ast.Marker)) for expr in row)
        for name, column in self.target.columns.items():
            if may_name_columns and not column.is_hashed:  # its value is not hashed yet
                held = read_as_column(self._placeholder(column), self.table, column)
                source.columns.append((name, in_session_zone(self.context, held)))
        scope.add(source)
        values: dict[str, Typed] = {}
        shared = AssignedValues(self.context)
        for place, (column, expr) in enumerate(zip(named, row, strict=True), 1):
            if column.generated:
                must_be_default(self.context, self.table, column, expr, ignore=self.statement.ignore)
                continue
            if isinstance(expr, ast.DefaultValue) and expr.column is None:
                is_read = bool(column.default_expr) and self._is_named(column, row[place:])
                so_far = shared.references(self.table, self._so_far(values)) if is_read else None
                value = self._default(column, asked=True, row=so_far)
            else:
                self._note_named(expr)
                binder = ExpressionBinder(self.context, scope, self.queries.subquery)
                binder.default_of = lambda name: self._default_of(
                    name, shared.references(self.table, self._so_far(values)), "INSERT"
                )
                value = stored(self.context, binder.scalar(expr), self.table, as_given(self.table, column, "INSERT"), insert=True)
                value = without_mask(self.table, column, expr, value) if self.statement.replace else value
            values[column.name] = value
            if column.auto_increment and isinstance(value, Const) and value.value is None:
                continue  # later values still read the placeholder, 0
            for i, (name, _) in enumerate(source.columns):
                if name == self.target.name_of(column):
                    source.columns[i] = (name, in_session_zone(self.context, shared.reference(self.table, column, value)))
        given = shared.saved([(column, values[column.name]) for column in named if column.name in values])
        return {column.name: value for column, value in given}

    def _note_named(self, expr: ast.Expr) -> None:
        """Require INSERT on the columns that an expression of VALUES names."""
        for name in () if isinstance(expr, (ast.Literal, ast.Marker)) else _names_in(expr):
            if (column := self.target.column(name.parts[-1])) is not None:
                self.target.written.require("INSERT", column)

    def _so_far(self, values: dict[str, Typed]) -> Given:
        return [(c, values.get(c.name) or self._placeholder(c)) for c in self.table.columns if not c.generated]

    def _is_named(self, column: Column, values: tuple[ast.Expr, ...]) -> bool:
        return any(self.target.column(name.parts[-1]) is column for name in _names_in(values))

    def _default_of(self, name: ast.Name, row: Given, privilege: str) -> Typed:
        """Bind DEFAULT(name), which needs `privilege` on the column."""
        if self.statement.query is not None and not self.target.matches_qualifier(name.parts):
            raise unsupported(
                "DEFAULT() of a column that INSERT … SELECT reads, in ON DUPLICATE KEY UPDATE; select it in a derived table"
            )
        column = self.target.column(name.parts[-1])
        if column is None:
            raise error("BAD_FIELD", name.parts[-1], "VALUES")
        self.target.written.require(privilege, column)
        if column.auto_increment:
            return Const(column.sql_type, False, 0)
        return in_form_of(self._default(column, asked=True, row=row), self.table, column)

    def _placeholder(self, column: Column) -> Typed:
        """Return the value of a column that VALUES names before assigning it: its default."""
        if column.has_default and not column.default_expr:
            return Const(column.sql_type, column.nullable, column.default)
        return Const(column.sql_type, column.nullable, None if column.nullable else implicit_default(column))

    def _default(self, column: Column, asked: bool = False, row: Given | None = None) -> Typed:
        """Return the default of a column.  Without `row`, one that names other columns is left to `_checked`."""
        if column.auto_increment:
            # `undefaulted` holds for all rows, so DEFAULT in one of them is written as the 0 that a trigger must see.
            if asked and self._triggered and "NO_AUTO_VALUE_ON_ZERO" not in self.context.scope.sql_mode:
                return Const(column.sql_type, False, 0)
            self._undefaulted.add(column.name.lower())
        if row is None and reads_row(self.context, column):
            self._pending.append(column)
            return Const(column.sql_type, True, None)
        value = default_in_row(self.context, self.table, column, row or ())
        is_undeclared = value is None or has_implicit_member(column)
        if is_undeclared and not asked and as_given(self.table, column, "INSERT") is not column:
            self._undefaulted.add(column.name.lower())
            return Const(column.sql_type, True, None)
        if value is not None:
            return value
        if asked or not self._is_updated(column):
            target = self.target
            condition: tuple[str, ...] = ("NO_DEFAULT_FOR_FIELD", column.name)
            if target.is_view:
                condition = ("NO_DEFAULT_FOR_VIEW_FIELD", target.schema, target.name)
            if self.strict:
                raise error(*condition)
            self.context.notes.append(condition)
        return Const(column.sql_type, False, implicit_default(column))

    def _is_updated(self, column: Column) -> bool:
        """Return whether ON DUPLICATE KEY UPDATE sets the column.  MariaDB then lets VALUES leave it out, unless the table
        has a BEFORE UPDATE trigger."""
        if as_given(self.table, column, "UPDATE") is not column:
            return False
        names = [assignment.column.parts[-1] for assignment in self.statement.on_duplicate]
        return self.statement.query is None and any(self.target.column(name) is column for name in names)

    def _program(self, values: list[Typed], written: list[Column]) -> RowProgram:
        row = BoundSelect(tuple([OutputColumn("", f"k{i + 1}", value) for i, value in enumerate(values)]))
        checked = self._checked(written, row, 0)
        nodes = tuple([_current_time(value) or value for value in values]) if checked is row else ()
        if checked is row and all(isinstance(node, Constant) for node in nodes):
            return RowProgram(parameters(nodes), None, nodes=nodes)  # type: ignore[arg-type]
        check_written(self.context, row, self.table, written)
        row = checked
        reads_target = self._is_read_by(row)
        assigns = self.context.users.assignments > 0
        evaluate = self.context.compiler.statement(row)
        return RowProgram(None, evaluate, distribute(self.context, row), reads_target, assigns, nodes)

    def _checked(self, written: list[Column], row: BoundSelect, first: int) -> BoundSelect:
        """Add the defaults that name other columns, and the row policy checks of the values from number `first` on."""
        statement = self.statement
        row = with_row_defaults(self.context, self.table, written, row, self._pending, first=first)
        self._pending.clear()
        if self.target.partitions:
            row = only_into(self.context, self.table, self.target.partitions, written, row, first=first)
        if not self.table.row_security.enabled or not written:
            return row
        seen = bool(statement.returning or statement.on_duplicate)
        with self.target.written.as_writer() as context:
            return checked_row(context, self.table, written, row, first=first, seen=seen, replaces=statement.replace)

    def _from_query(self, named: list[Column], written: list[Column]) -> SelectedRows:
        assert self.statement.query is not None
        source, extra_names = self._with_extras(self.statement.query)
        query = kept(self.queries.bind(source))
        if self.statement.columns is not None:
            for column in named:
                self._assigns(column)
        if len(query.outputs) - len(extra_names) != len(named):
            raise error("WRONG_VALUE_COUNT_ON_ROW", 1)
        check_written(self.context, query, self.table, named)
        timestamps = [place for place, column in enumerate(named) if column.sql_type.kind is Kind.TIMESTAMP]
        query = with_instants(self.context, _hex_as_numbers(query, named), timestamps)
        if self.context.catalog.slots.shards == 1:
            query = with_ordered_rows(query)
        alias = self.context.new_alias()
        self._query = DerivedSource(query, alias)
        values: dict[str, Typed] = {}
        # ON DUPLICATE KEY may read further names of the query, whose columns come after those inserted.
        for column, output in zip(named, query.outputs, strict=False):
            if column.generated:
                if output.expr.type.kind is not Kind.NULL:
                    must_be_default(self.context, self.table, column, ast.Name((output.name,)), ignore=self.statement.ignore)
                continue
            ref = ColumnRef(output.expr.type, output.expr.nullable, alias, output.alias, output.name, form=output_form(output))
            given = as_given(self.table, column, "INSERT")
            origin = output.expr if isinstance(source, ast.Select) and not _is_materialized(source, output.expr) else ref
            value = as_selected(loaded(self.context, ref), origin, column.sql_type)
            if ref.form == HASHED and not column.is_hashed:
                value = carried(ref, output.expr)  # DECRYPT on the source column decides
            value = stored(self.context, value, self.table, given, insert=True)
            values[column.name] = without_mask(self.table, column, None, value) if self.statement.replace else value
        nodes = [values[c.name] if c.name in values else self._default(c) for c in written]
        for parts, output in zip(extra_names, query.outputs[len(named) :], strict=True):
            nodes.append(ColumnRef(output.expr.type, output.expr.nullable, alias, output.alias, output.name))
            extra = row_value(output.expr.type, len(nodes) - 1)
            self._extras.append((parts, self._as_extra(extra, output)))
            self._extra_columns[extra.name] = nodes[-1]
        outputs = (
            OutputColumn("", "k0", Op(NULL_TYPE, True, "TICK", (), CallbackFunction("tick"), deterministic=False)),
            *[OutputColumn("", f"k{i + 1}", node) for i, node in enumerate(nodes)],
        )
        return self._selected(query, written, BoundSelect(outputs, DerivedSource(query, alias)))

    def _selected(self, query: BoundQuery, written: list[Column], converted: BoundSelect) -> SelectedRows:
        """Plan the reading of the rows.  converted: selects the values to write from `query`."""
        context, reads_target = self.context, self._is_read_by(query)
        split = None if reads_target else self._split(query)
        if split is not None:
            assert isinstance(converted.source, DerivedSource)
            row = self._checked(written, replace(converted, source=replace(converted.source, query=split.completed)), 1)
            in_turn = split._replace(completed=row).plan(context)
            found = context.compiler.statement(split.found)
            return SelectedRows(found, False, distribute(context, split.found), True, in_turn)
        outer = self._checked(written, converted, 1)
        distribution = distribute(context, outer)
        volatile = [node for node in everything(outer) if is_volatile_call(node)]
        statement, has_effects = context.compiler.statement(outer), not all(map(is_random_call, volatile))
        return SelectedRows(statement, reads_target, distribution, has_effects)

    def _is_read_by(self, query: BoundQuery) -> bool:
        return any(each.table.id == self.table.id and each.past is None for each, _ in mentions_of(query))

    def _split(self, query: BoundQuery) -> Split | None:
        """Split the query if its rows depend on the earlier ones, or hand user variables to triggers or to the upsert."""
        context = self.context
        if context.needed.functions and not context.guards and not context.needed.has_secrets():
            query = with_calls_outermost(query)
        if not isinstance(query, BoundSelect):
            return None
        hands_over = any(isinstance(node, ast.UserVariable) for node in walk(self.statement.on_duplicate))
        for_outputs = hands_over or self._triggered or calls_read_tables(context)
        return split_rows(context, query, [self.table], for_outputs=for_outputs)

    def _as_extra(self, value: Typed, output: OutputColumn) -> Typed:
        """Return the parameter that holds a column of the query as ON DUPLICATE KEY UPDATE reads it."""
        form = output_form(output)
        if form == HASHED:
            return carried(value, output.expr)
        if form == HASH:
            return in_form(value, HASH)
        if output.form == INSTANT:
            return in_session_zone(self.context, value)
        if (quotient := item_quotient(output.expr)) is not None:
            return as_quotient(value, quotient.type)
        if isinstance(output.expr, ColumnRef) and output.expr.boolean:
            return compare(self.context, "<>", value, Const(value.type, False, 0))
        form = exact_form(output.expr)
        is_literal = value.type.kind in CHARS and is_coercible(output)
        return in_form(value, form) if is_literal else column_value(value, value.type, form)

    def _check_updated(self, column: Column, value: Typed) -> None:
        """Check the secrets that an assignment of ON DUPLICATE KEY UPDATE writes, those from the query included."""
        if self._extras:
            value = rewritten(value, lambda part: self._extra_columns.get(part.name) if isinstance(part, SessionValue) else None)
        values = BoundSelect((OutputColumn("", "", value),), self._query if self._extras else None)
        check_written(self.context, values, self.table, [column])

    def _with_extras(self, query: ast.Query) -> tuple[ast.Query, list[tuple[str, ...]]]:
        """Add to `query` the columns of its own tables that ON DUPLICATE KEY UPDATE names."""
        if not isinstance(query, ast.Select) or query.group_by or query.distinct:
            return query, []
        # As in MariaDB, a name of the target is not ambiguous after an aggregate or a window function.
        is_aggregated = any(isinstance(node, _AGGREGATING) for node in walk(query.items, without=(ast.Query,)))
        named: dict[tuple[str, ...], ast.Name] = {}
        for assignment in self.statement.on_duplicate:
            for name in _names_in(assignment.value):
                qualifier = name.parts[-2] if len(name.parts) > 1 else ""
                is_elsewhere = len(name.parts) > 2 and name.parts[-3] != self.target.row("a0").schema
                if is_elsewhere or (qualifier != self.target.name if qualifier else self.target.column(name.parts[-1]) is None):
                    named.setdefault(name.parts, name)
                elif not qualifier and query.source is not None and not is_aggregated:
                    self._must_be_of_one(name, query.source)
        # The empty alias keeps ORDER BY and HAVING from finding these items.
        items = tuple(ast.SelectItem(name, "", ".".join(parts)) for parts, name in named.items())
        return replace(query, items=query.items + items), list(named)

    def _must_be_of_one(self, name: ast.Name, source: ast.TableRef) -> None:
        """Raise error 1052 for a column of the target table that FROM also has."""
        scope = Scope()
        QueryBinder(replace(self.context, tables={})).source(source, scope)
        if any(each.find(name.parts[0]) is not None for each in scope.sources):
            raise error("NON_UNIQ", name.parts[0], "UPDATE")

    def _upsert(self, insert: Insert) -> Upsert:
        table = self.table
        scope = Scope(clause="SET")
        own = self.target.row("a0")
        scope.add(own)

        def inserted(name: str) -> Typed:
            column = self.target.column(name)
            if column is None:
                raise error("BAD_FIELD", name, "field list")
            if column.generated:
                return dict(columns_of(self.context, table, [(each, given(each)) for each in insert.columns]))[column.name]
            return given(column)

        def given(column: Column) -> Typed:
            return ColumnRef(
                column.sql_type, column.nullable, "excluded", column.physical, column.name, table.name, table, column,
                unwritten=True, unmasked=True,  # the current user supplied the value
            )  # fmt: skip

        if self.statement.row_alias:
            names = self.statement.row_alias_columns or [self.target.name_of(c) for c in self._named_columns()]
            alias_columns = [(n, inserted(self.target.name_of(c))) for n, c in zip(names, self._named_columns(), strict=False)]
            scope.add(ScopeSource(self.statement.row_alias, "", "excluded", alias_columns))
        elif self._query is not None:
            # Columns of the SELECT's tables may be named; their values come with each row.
            for qualifier in dict.fromkeys(parts[:-1] for parts, _ in self._extras):
                of_source: list[tuple[str, Typed]] = [
                    (parts[-1], value) for parts, value in self._extras if parts[:-1] == qualifier
                ]
                schema = qualifier[-2] if len(qualifier) > 1 else ""
                name, hidden = (qualifier[-1], {each.lower() for each, _ in of_source}) if qualifier else ("", set())
                scope.add(ScopeSource(name, schema, "", of_source, hidden))
        source = TableSource(table, "a0", table.name)
        sets: list[tuple[Column, Typed]] = []
        seen: list[tuple[Column, Typed]] = []  # `sets` as later assignments read them
        row = {pair[0].number: pair for pair in with_new_values(source, ())}
        shared = AssignedValues(self.context)
        for assignment in self.statement.on_duplicate:
            column = self.target.column(assignment.column.parts[-1])
            if column is None or not self.target.matches_qualifier(assignment.column.parts):
                raise error("BAD_FIELD", ".".join(assignment.column.parts), "field list")
            for privilege in ("SELECT", "UPDATE"):
                self.target.written.require(privilege, column)
            if column.generated:
                must_be_default(self.context, table, column, assignment.value, ignore=self.statement.ignore)
                continue
            value = self._assigned(scope, assignment.value, column, inserted, list(row.values()))
            value = self.target.of_row(value, "a0", seen)
            if isinstance(value, Slot) and not (column.is_hashed or self.context.again.constants_by_row):
                value = replace(value, conditional=True)  # it may warn only for a row that has a duplicate
            value = without_mask(table, column, assignment.value, value)
            sets.append((column, value))
            self._check_updated(column, value)
            name = self.target.name_of(column)
            new = shared.reference(table, column, value)
            seen.append((column, new))
            row[column.number] = column, new
            new = as_hash(new) if column.is_hashed else in_session_zone(self.context, new)
            own.columns[:] = [(n, new if n == name else v) for n, v in own.columns]
        sets = shared.saved(sets) or with_new_values(source, ())[:1]
        changing = [pair for pair in sets if not _is_itself(*pair) and not self._is_same_key(*pair)]
        changing += with_on_update(self.context, table, sets)[len(sets) :]
        keys = set_keys(self.context, table, changing)
        parents, children = set_references(self.context, table, changing)
        # The engine's own upsert sees one shard: it neither moves a row, nor cascades, nor reads other shards.
        by_row = sets_shard_key(self.context, table, changing) or bool(children)
        with self.target.written.as_writer() as context:
            sets = checked_changes(context, source, with_on_update(context, table, sets))
        sets = staying_in(self.context, source, self.target.partitions, sets)
        returned = list(insert.returning)
        if table.auto_column is not None:
            returned.append(ColumnRef(table.auto_column.sql_type, True, "", table.auto_column.physical, table.auto_column.name))
        if keys or parents:
            returned.append(rowid_of(""))
        written = self.context.compiler.statement(statements.Upsert(replace(insert, returning=tuple(returned)), tuple(sets)))
        order = keys_in_order(self.context.compiler, self.context.catalog, table)
        # One statement computes a new value twice: to count the row as changed, and to store it.
        self._triggered = self._triggered or calls_have_effects(self.context)
        by_row = by_row or self.target.written.is_checked or self._triggered or self._needs_own_query(sets)
        by_row = by_row or self.context.remote or bool(self.context.deferred_checks) or assigns_twice(sets)
        # A constant that does not fit its column is converted for each row (see `assigned`), and would warn twice.
        by_row = by_row or self.context.again.constants_by_row or any(_converts_constant(value) for _, value in sets)
        # The engine tries its newest index first; MariaDB tries the keys in the order of the definition.
        by_row = by_row or sum(index.unique and bool(index.physical) for index in table.indexes) > 1
        # Error 1062 of the engine's upsert would name the value of the new row, not the one that is set.
        by_row = by_row or any(_is_keyed(table, column) and not _is_inserted(column, value) for column, value in changing)
        # The engine's RETURNING leaves out a row that does not change.
        by_row = by_row or any_volatile([value for _, value in sets]) or bool(self.statement.returning)
        alternative = self._by_row(insert, sets) if by_row else None
        return Upsert(written.sql, written.params, written.searches, keys, parents, order, self._finds(), alternative)

    def _needs_own_query(self, sets: list[tuple[Column, Typed]]) -> bool:
        """Tell whether the assignments have subqueries that must read other shards, or lock the written table."""
        values = [value for _, value in sets if has_query(value)]
        return bool(values) and (self.context.catalog.slots.shards > 1 or reads_table(values, self.table))

    def _is_same_key(self, column: Column, value: Typed) -> bool:
        """Return whether `c = VALUES(c)` cannot change the column, because the rows collide on it.  Text may change its case."""
        if not _is_inserted(column, value):
            return False
        return column.sql_type.kind not in CHARS and all(
            any(part.column.lower() == column.name.lower() and part.length is None for part in index.parts)
            for index in _unique_keys(self.table)
        )

    def _finds(self) -> tuple[KeyLookup, ...]:
        compiler = self.context.compiler
        reads = [ReadKey(self.table, index, self.context.remote) for index in _unique_keys(self.table)]
        return tuple([
            KeyLookup(
                tuple([part.column.lower() for part in read.key.parts]), compiler.row_statement(read),
                compiler.lookup_searches(read)[0],
            )
            for read in reads
        ])  # fmt: skip

    def _by_row(self, insert: Insert, sets: list[tuple[Column, Typed]]) -> UpsertByRow:
        table, context = self.table, self.context
        sets = with_assigned(context, TableSource(table, "a0", table.name), sets)
        sets = [(column, rewritten(value, _not_yet_encrypted)) for column, value in sets]
        values: ShardStatement | RowQuery
        if self._needs_own_query(sets):
            given = [OutputColumn("", c.physical, row_value(c.sql_type, i)) for i, c in enumerate(insert.columns)]
            row = TableSource(table, "a0", table.name)
            both = JoinSource(row, DerivedSource(BoundSelect(tuple(given)), "excluded"), "INNER", None)
            values = row_query(context, row, [value for _, value in sets], both)
        else:
            values = context.compiler.statement(statements.UpsertValues(insert, tuple(sets)))
        columns = [column for column, _ in sets]
        move = row_move(context.compiler, context.catalog, table, columns) if sets_shard_key(context, table, sets) else None
        target = TargetUpdate(
            table, context.compiler.row_statement(UpdateRow(table, tuple(sets))), 0, len(sets) + 1,
            tuple([column.name.lower() for column, _ in sets]), None, move, set_keys(context, table, sets),
            *set_references(context, table, sets), meets_triggers(table, "UPDATE"), self.target.written.check(),
            sql_if_assigned=update_if_assigned(context, table, sets),
        )  # fmt: skip
        returned = context.compiler.row_statement(ReadReturned(table, insert.returning)) if insert.returning else ""
        keys = _unique_keys(table)
        parents = [parents_indexed_by(context.compiler, context.catalog, table, keys[:place]) for place in range(len(keys))]
        return UpsertByRow(values, target, returned, tuple(parents))

    def _assigned(self, scope: Scope, expr: ast.Expr, column: Column, inserted: Any, row: Given) -> Typed:
        if isinstance(expr, ast.DefaultValue) and expr.column is None:
            return self._placeholder(column) if column.auto_increment else self._default(column, asked=True, row=row)
        binder = ExpressionBinder(self.context, scope, self.queries.subquery)
        binder.inserted = scope.inserted = inserted
        binder.default_of = lambda name: self._default_of(name, row, "SELECT")
        if column.is_hashed:
            return stored(self.context, binder.scalar(expr), self.table, column, insert=True)
        value = binder.scalar(expr)
        if column.auto_increment and value.type.kind is Kind.NULL:  # as in MariaDB; an update takes no new number
            return Const(column.sql_type, False, implicit_default(column))
        return assigned(self.context, value, self.table, as_given(self.table, column, "UPDATE"))

    def _replacement(self, written: list[Column]) -> Replacement | None:
        """Plan the deletion of rows that share a unique key with the new one; None without such keys.

        In a table with one unique key that no foreign key refers to, MariaDB does not count a row identical to the new one as
        deleted.  There the deletion returns for each row whether it is identical.
        """
        table = self.table
        positions = {column.name.lower(): i for i, column in enumerate(written)}
        keys = tuple(_unique_keys(table))
        if not keys:
            return None
        met = self.context.catalog.children_of(table) or meets_triggers(table, "DELETE")
        # Deleting the row of one key may cascade to that of another, which then does not count.
        parts = [table.by_name[part.column.lower()] for key in keys for part in key.parts]
        differs = any(key_collation(table, each, on_cluster=self.context.remote) != column_collation(each) for each in parts)
        if differs or has_generated_key(table) or met and table.foreign_keys and len(keys) > 1:
            return Replacement("", (), (), self._finds())
        used = list(dict.fromkeys(positions[part.column.lower()] for key in keys for part in key.parts))
        compares = len(keys) == 1 and not met
        if compares:
            used += [i for i in range(len(written)) if i not in used]
        given, compiler = tuple([written[position] for position in used]), self.context.compiler
        delete, identical = DeleteDuplicates(table, keys, given, compares), ""
        searches = compiler.lookup_searches(delete)
        if compares and self.context.remote:
            delete, identical = replace(delete, compares=False), compiler.row_statement(ReadIdentical(delete))
        return Replacement(compiler.row_statement(delete), tuple(used), searches, self._finds(), identical)


def _is_materialized(select: ast.Select, item: Typed) -> bool:
    """Tell whether MariaDB usually stores the item in a temporary table first, which makes it a column."""
    return select.distinct or bool(select.group_by) and (isinstance(item, AggregateOp) or not has_aggregate(item))


def _hex_as_numbers(query: BoundQuery, columns: list[Column]) -> BoundQuery:
    """Convert hex literals for numeric columns, so that SELECT 0x31 selects 49."""
    if not isinstance(query, BoundSelect) or not any(is_hex(output.expr) for output in query.outputs):
        return query
    outputs = [
        replace(output, expr=hex_to_store(output.expr)) if is_hex(output.expr) and holds_numbers(column.sql_type) else output
        for column, output in zip(columns, query.outputs, strict=False)
    ]
    return replace(query, outputs=(*outputs, *query.outputs[len(outputs) :]))


def _names_in(node: Any) -> list[ast.Name]:
    """Return the columns that an expression names, outside VALUES(…), DEFAULT(…) and subqueries."""
    parts = walk(node, without=(ast.InsertedValue, ast.DefaultValue, ast.Query))
    return [part for part in parts if isinstance(part, ast.Name)]


def _unique_keys(table: Table) -> list[Index]:
    """Return the unique keys in the order in which a new row meets them."""
    return sorted([index for index in table.indexes if index.unique], key=lambda index: index.kind != "PRIMARY")


def _computes_on_write(table: Table) -> bool:
    has_full_text = any(index.kind == "FULLTEXT" for index in table.indexes)
    return has_full_text or bool(table.checks) or any(column.generated for column in table.columns)


def _not_yet_encrypted(node: object) -> Typed | None:
    """Make VALUES(column) read the value as given: a row-by-row upsert evaluates it before the row is encrypted."""
    if isinstance(node, ColumnRef) and node.source == "excluded" and node.column is not None and node.column.is_encrypted:
        return replace(node, column=replace(node.column, secret=""))
    return None


def _current_time(node: Typed) -> SessionValue | None:
    """Return NOW() for a DATETIME or TIMESTAMP column as a parameter, which spares the row a query; None for any other value."""
    if not isinstance(node, Op) or node.type.kind not in (Kind.DATETIME, Kind.TIMESTAMP):
        return None
    step: Callable[[Any], Any]
    match node.operation:
        case CallbackFunction("f_now" | "f_utc_timestamp", (int(digits),)) if not any(arg.nullable for arg in node.args[:-1]):
            time: Typed | None = node.args[-1]
            step = partial(with_digits, digits=digits)
        case Converted(rule) if node.name == "STORE":
            time, step = _current_time(node.args[0]), conversion_of(rule)
        case CallbackFunction("ts_utc", (str(zone), *names)):
            time, step = _current_time(node.args[0]), partial(store_timestamp, tz_name=zone, label=StoreLabel(*map(str, names)))
        case _:
            return None
    return SessionValue(node.type, False, time.name, (*time.convert, step)) if isinstance(time, SessionValue) else None


def _converts_constant(value: Typed) -> bool:
    return any(isinstance(part, Op) and part.name == "STORE" and isinstance(part.args[0], Const) for part in everything(value))


def _is_itself(column: Column, value: Typed) -> bool:
    """Return whether an assignment leaves a column unchanged: `id = id`, `id = LAST_INSERT_ID(id)`."""
    if isinstance(value, Op) and value.args:
        return _is_itself(column, value.args[0]) if value.name in ("LAST_INSERT_ID", "CONVERT", "STORE", "NOT NULL") else False
    return isinstance(value, ColumnRef) and value.source == "a0" and value.physical == column.physical


def _is_inserted(column: Column, value: Typed) -> bool:
    """Tell whether an assignment is `c = VALUES(c)`."""
    while isinstance(value, Op) and value.args and value.name in ("CONVERT", "STORE", "NOT NULL"):
        value = value.args[0]
    return isinstance(value, ColumnRef) and (value.source, value.physical) == ("excluded", column.physical)


def _is_keyed(table: Table, column: Column) -> bool:
    return any(part.column.lower() == column.name.lower() for index in _unique_keys(table) for part in index.parts)


def _is_computed(table: Table, key: CrossShardKey) -> bool:
    return any(table.by_name[name].generated for name in key.columns)
