"""UPDATE as a plan."""

from __future__ import annotations

from dataclasses import replace

from fauna.catalog.schema import Column, Table
from fauna.errors import error
from fauna.plan.parameters import ShardStatement
from fauna.plan.plan import Plan
from fauna.plan.query import accesses
from fauna.plan.writing import RowwiseUpdatePlan, TargetUpdate, UpdatePlan
from fauna.shard.operations import Case
from fauna.shard.row_statements import UpdateRow
from fauna.shard.statements import Matching, NewValues, Sets, Update
from fauna.shard.typed import BoundSelect, ColumnRef, Const, JoinSource, Op, OrderKey, OutputColumn, TableSource, Typed, has_query
from fauna.sql import ast
from fauna.sql.bind.access import access_rules
from fauna.sql.bind.asked_last import asked_last
from fauna.sql.bind.assignment import assigned, with_on_update
from fauna.sql.bind.barrier import fenced, is_silent
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.distribute import distribute
from fauna.sql.bind.expressions import ExpressionBinder, default_value
from fauna.sql.bind.inner_locks import locks_found_alone, reads_others
from fauna.sql.bind.instants import in_session_zone
from fauna.sql.bind.new_rows import checked_sets, staying_in
from fauna.sql.bind.operators import is_test
from fauna.sql.bind.other_shards import may_move, set_keys, set_references, sets_shard_key
from fauna.sql.bind.place import row_move, spread_of
from fauna.sql.bind.point import point_update
from fauna.sql.bind.query import QueryBinder
from fauna.sql.bind.scope import Scope
from fauna.sql.bind.secret_values import check_written
from fauna.sql.bind.sorted_first import sorted_first
from fauna.sql.bind.stored_functions import calls_have_effects
from fauna.sql.bind.target_rows import condition, may_change, place_of_rows, reads_rows, route_to, rowid_of, turns
from fauna.sql.bind.target_table import must_be_a_users, must_be_made, table_sources
from fauna.sql.bind.triggers import as_given, matching_alone, meets_triggers, with_assigned
from fauna.sql.parse.trees import walk

PREVIEW_ROWS_MAX = 10_000


def bind_update(context: BindContext, statement: ast.Update) -> Plan:
    """In one SQLite statement where one table is changed row by row, else rows first, then writes by rowid."""
    queries, ctes = QueryBinder(context).bind_ctes(statement.with_ or ast.With(()), None)
    if isinstance(statement.source, ast.NamedTable):
        must_be_a_users(context, statement.source.table, "UPDATE")
        must_be_made(context, statement.source.table)
    several, reads = not isinstance(statement.source, ast.NamedTable), reads_rows(statement)
    scope = Scope(clause="SET", commands=("SELECT",) if several else ("UPDATE", "SELECT") if reads else ("UPDATE",))
    source = queries.source(statement.source, scope, *(("SELECT", "UPDATE") if several else ("UPDATE",)))
    binder = ExpressionBinder(context, scope, queries.subquery)
    sets: dict[str, list[tuple[Column, Typed]]] = {}
    tables = {s.alias: s for s in table_sources(source)}
    for assignment in statement.assignments:
        ref = scope.resolve(assignment.column.parts)
        if not isinstance(ref, ColumnRef) or ref.table is None or ref.column is None or ref.outer:
            raise error("NON_UPDATABLE_TABLE", _source_of(scope, assignment.column), "UPDATE")
        if tables[ref.source].past is not None:
            raise error("TABLE_NOT_LOCKED_FOR_WRITE", ref.table.name)
        if several:
            context.needed.also("UPDATE", ref.table)
        context.needed.column("UPDATE", ref.table, ref.column.name)
        if not several:
            _note_reads(context, assignment.value, [column for each in sets.values() for column, _ in each], ref.table)
        sets.setdefault(ref.source, []).append((ref.column, _update_value(context, binder, assignment.value, ref)))
        _substitute(scope, ref, in_session_zone(context, sets[ref.source][-1][1]), len(tables) == 1)
    scope = _fresh_scope(scope, tables)
    if several:
        for alias, table in tables.items():
            if alias not in sets:
                context.needed.also("SELECT", table.table)
        scope.allowed += may_change(context, source, [tables[alias] for alias in sets], "UPDATE")
    set_needs, context.needed.columns = context.needed.columns, {}
    where = asked_last(context, condition(queries, scope, statement), source)
    context.needed.columns.update(set_needs)  # the columns of WHERE are refused first
    for each in sets.values():
        outputs = tuple([OutputColumn("", "", value) for _, value in each])
        check_written(context, BoundSelect(outputs, source), [column for column, _ in each])
    sets = {alias: with_on_update(context, tables[alias].table, s) for alias, s in sets.items()}
    sets = {alias: with_assigned(context, tables[alias], s) for alias, s in sets.items()}
    sets = {alias: checked_sets(context, tables[alias], s, seen=reads) for alias, s in sets.items()}
    if isinstance(statement.source, ast.NamedTable):
        sets = {alias: staying_in(context, tables[alias], statement.source.partitions, s) for alias, s in sets.items()}
    single = isinstance(source, TableSource) and not statement.order_by and statement.limit is None
    # What sets a user variable is computed once a row, in the order of the rows.
    single = single and not context.users.assignments
    # Passwords are hashed and compared before anything is locked for long, each row's with a salt of its own.
    single = single and not context.needed.hashes.any
    # One statement computes a new value twice: to count the row as changed, and to store it.
    single = single and not calls_have_effects(context)
    single = single and not any(meets_triggers(tables[alias].table, "UPDATE") for alias in sets)
    # A row whose shard key is set may have to move to another shard; a unique key may be taken on another.
    single = single and not any(may_move(context, tables[alias].table, s) for alias, s in sets.items())
    if single and not has_query(where) and not any(has_query(v) for s in sets.values() for _, v in s) and not statement.ignore:
        assert isinstance(source, TableSource)
        return _direct_update(context, source, tuple(sets[source.alias]), where, statement)
    match = matching_alone(context, source, where, statement)
    order, limit = turns(queries, scope, statement)
    if context.guards and where is not None and not is_silent(where):
        source = fenced(source)
    rows = BoundSelect((), source, where, order_by=order, limit=limit, ctes=ctes)
    plan = _rowwise_update(context, rows, tables, sets, ignore=statement.ignore)
    return replace(plan, notes=tuple(context.notes), match=match, is_multi=not isinstance(statement.source, ast.NamedTable))


def _source_of(scope: Scope, column: ast.Name) -> str:
    """The name of the view or derived table that has a column."""
    if len(column.parts) > 1:
        return column.parts[-2]
    name = column.parts[0].lower()
    return next((each.name for each in scope.sources if any(own.lower() == name for own, _ in each.columns)), name)


def _note_reads(context: BindContext, value: ast.Expr, assigned: list[Column], table: Table) -> None:
    """A column that was assigned before stands for its new value; it is read all the same."""
    if not assigned:
        return
    names = {node.parts[-1].lower() for node in walk(value, without=(ast.Query,)) if isinstance(node, ast.Name)}
    for column in assigned:
        if column.name.lower() in names:
            context.needed.column("SELECT", table, column.name)


def _update_value(context: BindContext, binder: ExpressionBinder, expr: ast.Expr, ref: ColumnRef) -> Typed:
    assert ref.table is not None and ref.column is not None
    if isinstance(expr, ast.DefaultValue) and expr.column is None:
        if ref.column.generated:
            return Const(ref.type, True, None)
        value = default_value(context, ref.table, ref.column)
        if value is None:
            raise error("NO_DEFAULT_FOR_FIELD", ref.column.name)
        return value
    if ref.column.generated:
        raise error("GENERATED_COLUMN_NON_DEFAULT", ref.column.name, ref.table.name)
    return assigned(context, binder.scalar(expr), ref.table, as_given(ref.table, ref.column, "UPDATE"))


def _substitute(scope: Scope, ref: ColumnRef, value: Typed, single: bool) -> None:
    """Later assignments of a one-table UPDATE see the new value, as MySQL's left-to-right rule has it; not that of a HASHED
    column, which is no hash yet."""
    if not single or ref.column is not None and ref.column.is_hashed:
        return
    for source in scope.sources:
        source.columns[:] = [
            (n, value if isinstance(c, ColumnRef) and c.source == ref.source and c.physical == ref.physical else c)
            for n, c in source.columns
        ]


def _fresh_scope(scope: Scope, tables: dict[str, TableSource]) -> Scope:
    """The scope with its columns as they were before the assignments."""
    for source in scope.sources:
        table = tables.get(source.alias)
        if table is None:
            continue
        nullable = {n: c.nullable for n, c in source.columns}
        source.columns[:] = [
            (
                c.name,
                ColumnRef(
                    c.sql_type,
                    c.nullable or nullable.get(c.name, False),
                    source.alias,
                    c.physical,
                    c.name,
                    source.name,
                    table.table,
                    c,
                ),
            )
            for c in table.table.columns
        ]
    return scope


def _direct_update(
    context: BindContext, source: TableSource, sets: Sets, where: Typed | None, statement: ast.Update
) -> UpdatePlan:
    table, compiler = source.table, context.compiler
    auto_column = table.auto_column
    return UpdatePlan(
        table,
        compiler.statement(Update(source, sets, where)),
        compiler.statement(Matching(source, where)),
        accesses(access_rules(BoundSelect((), source, where))),
        statement.ignore,
        next((i for i, (column, _) in enumerate(sets) if column is auto_column), -1),
        *_preview(context, source, sets, where),
        point_update(context, source, sets, where),
        spread=spread_of(context.catalog, table),
        route=route_to(context, source, where),
        notes=tuple(context.notes),
    )


def _preview(
    context: BindContext, source: TableSource, sets: Sets, where: Typed | None
) -> tuple[ShardStatement | None, tuple[str, ...]]:
    """What finds the entry that error 1062 shows: the rows' new values in the columns of unique keys, and those columns."""
    table = source.table
    names = dict.fromkeys(part.column.lower() for index in table.indexes if index.unique for part in index.parts)
    assigned = {column.name.lower(): value for column, value in sets}
    if not any(name in assigned for name in names):
        return None, ()
    values = tuple([assigned[name] if name in assigned else _as_it_is(source, table.by_name[name]) for name in names])
    return context.compiler.statement(NewValues(source, values, where, PREVIEW_ROWS_MAX)), tuple(names)


def _as_it_is(source: TableSource, column: Column) -> Typed:
    return ColumnRef(
        column.sql_type, column.nullable, source.alias, column.physical, column.name, source.name, source.table, column
    )


def _if_present(alias: str, value: Typed) -> Typed:
    """Return `value`, computed only where an outer join has a row of the table with that alias."""
    if not isinstance(value, Op):
        return value
    return Op(value.type, True, "CASE", (is_test(rowid_of(alias), "NULL", True), value), Case())


def _rowwise_update(
    context: BindContext,
    rows: BoundSelect,
    tables: dict[str, TableSource],
    sets: dict[str, list[tuple[Column, Typed]]],
    *,
    ignore: bool,
) -> RowwiseUpdatePlan:
    """rows: what selects those that change, without outputs.  tables, sets: by the alias of each table that is set."""
    outputs: list[OutputColumn] = []
    targets = []

    def add(node: Typed) -> None:
        outputs.append(OutputColumn("", f"k{len(outputs) + 1}", node))

    for alias, chosen in sets.items():
        first = len(outputs)
        add(rowid_of(alias))
        for _, value in chosen:
            add(_if_present(alias, value) if isinstance(rows.source, JoinSource) else value)
        table = tables[alias].table
        text = context.compiler.row_statement(UpdateRow(table, tuple(chosen)))
        width, columns = len(outputs) - first, [column for column, _ in chosen]
        moves = sets_shard_key(context, table, chosen)
        move = row_move(context.compiler, context.catalog, table, columns) if moves else None
        place = place_of_rows(context, tables[alias], outputs)
        names = tuple([column.name.lower() for column in columns])
        keys, references = set_keys(context, table, chosen), set_references(context, table, chosen)
        triggered = meets_triggers(table, "UPDATE")
        targets.append(TargetUpdate(table, text, first, width, names, place, move, keys, *references, triggered=triggered))
    select = replace(rows, outputs=tuple(outputs))
    if context.users.assignments:
        order = rows.order_by or tuple(OrderKey(rowid_of(alias)) for alias in sets)
        select = sorted_first(context, replace(select, order_by=order))
    written = [tables[alias] for alias in sets]
    return RowwiseUpdatePlan(
        context.compiler.statement(select),
        tuple(targets),
        accesses(access_rules(select)),
        ignore,
        distribution=distribute(context, select),
        found_alone=locks_found_alone(context, written),
        reads_others=reads_others(context, select, written),
    )
