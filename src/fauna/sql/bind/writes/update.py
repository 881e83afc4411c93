"""Binding and planning of UPDATE."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from itertools import combinations

from fauna.catalog.schema import Column, Table
from fauna.catalog.values import implicit_default
from fauna.errors import error
from fauna.ir.expressions import (
    BoundSelect,
    ColumnRef,
    Const,
    JoinSource,
    Op,
    OrderKey,
    OutputColumn,
    Source,
    TableSource,
    Typed,
    has_query,
    has_window_call,
)
from fauna.ir.row_statements import UpdateRow
from fauna.ir.statements import Matching, NewValues, Sets, Update
from fauna.nodes import replace
from fauna.parser import ast
from fauna.parser.ast.routines import NoArgument
from fauna.parser.trees import walk
from fauna.plan.parameters import ShardStatement
from fauna.plan.plan import Plan
from fauna.plan.writing import RowwiseUpdatePlan, TargetUpdate, UpdatePlan
from fauna.sql.bind.bound_trees import contains, derived_sources, everything
from fauna.sql.bind.call_effects import calls_have_effects, calls_read_tables
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.expressions.assignment import assigned, with_on_update
from fauna.sql.bind.expressions.dispatch import ExpressionBinder, reads_row
from fauna.sql.bind.expressions.instants import in_session_zone, ordered_by_instants
from fauna.sql.bind.expressions.volatile import AssignedValues, any_volatile
from fauna.sql.bind.queries.inner_locks import reads_others
from fauna.sql.bind.queries.key_order import key_order, scan_order
from fauna.sql.bind.queries.query import QueryBinder
from fauna.sql.bind.queries.rownum import with_rownum_as_limit
from fauna.sql.bind.queries.sorted_first import sorted_first
from fauna.sql.bind.queries.variable_conditions import tests_of_write
from fauna.sql.bind.scope import Scope
from fauna.sql.bind.secrets.masks import check_conditions, check_written, without_mask
from fauna.sql.bind.security.barrier import fenced, is_leakproof, is_leakproof_over
from fauna.sql.bind.security.deferred_predicates import defer_hash_comparisons
from fauna.sql.bind.security.hashed import as_hash
from fauna.sql.bind.security.new_rows import Given, assigns_twice, checked_sets, columns_of, staying_in, with_new_values
from fauna.sql.bind.writes.in_turn import Split, is_stateful, late_terms, split_rows
from fauna.sql.bind.writes.row_defaults import default_in_row, is_strict, must_be_default
from fauna.sql.bind.writes.row_queries import if_present
from fauna.sql.bind.writes.target_rows import condition, differs_by_copy, place_of_rows, reads_rows, route_to, rowid_of, turns
from fauna.sql.bind.writes.target_table import reject_system_table, reject_virtual_table, table_sources
from fauna.sql.bind.writes.triggers import as_given, meets_triggers, needs_rows_before, update_if_assigned, with_assigned
from fauna.sql.bind.writes.view_writes import ViewMerger, WrittenTable, among_writable
from fauna.sql.distribute.other_shards import may_move, set_keys, set_references, sets_shard_key
from fauna.sql.distribute.place import row_move, spread_of
from fauna.sql.distribute.query import distribute

PREVIEW_ROWS_MAX = 10_000


def bind_update(context: BindContext, statement: ast.Update) -> Plan:
    """Plan an UPDATE as one SQLite statement if possible, otherwise as a SELECT followed by writes by rowid."""
    statement = with_rownum_as_limit(context, statement)
    queries, ctes = QueryBinder(context).bind_ctes(statement.with_ or ast.With(()), None)
    if isinstance(statement.source, ast.NamedTable):
        reject_system_table(context, statement.source.table, "UPDATE")
        reject_virtual_table(context, statement.source.table)
    several = not isinstance(statement.source, ast.NamedTable)
    reads = reads_rows(statement) or _assigns_row_default(context, statement)
    scope = Scope(clause="SET", commands=("SELECT",) if several else ("UPDATE", "SELECT") if reads else ("UPDATE",))
    source = queries.source(statement.source, scope, *(("SELECT", "UPDATE") if several else ("UPDATE",)))
    binder = ExpressionBinder(context, scope, queries.subquery)
    views = ViewMerger(context)
    # In the second attempt, a constant that does not convert is an error only for a row that is written.
    context.conditionals += context.again.constants_by_row
    users = context.users
    users.may_change = users.may_change or any(meets_triggers(each.table, "UPDATE") for each in table_sources(source))
    written, sets = _assignments(binder, views, source, statement)
    users.may_change = users.may_change and calls_have_effects(context)  # the search comes before all triggers
    context.conditionals -= context.again.constants_by_row
    tables = {alias: each.source for alias, each in written.items()}
    if several:
        _must_keep_keys(tables, sets)
        named, context.needed.columns = context.needed.columns, {}  # a table is refused before the columns of a join
        for table in table_sources(source):
            if table.alias not in written:
                context.needed.also("SELECT", table.table)
        for view in views.only_read(source, written):
            context.needed.also("SELECT", view)
        context.needed.columns.update(named)
    set_requirements, context.needed.columns = context.needed.columns, {}
    source, where = views.applied(source, condition(queries, scope, statement))
    where = defer_hash_comparisons(context, among_writable([*written.values()], source, where, "UPDATE", joined=several), source)
    sets = {alias: [(column, views.substituted(value)) for column, value in s] for alias, s in sets.items()}
    context.needed.columns.update(set_requirements)  # the columns of WHERE are refused first
    for alias, each in sets.items():
        outputs = tuple([OutputColumn("", "", value) for _, value in each])
        check_written(
            context, BoundSelect(outputs, source, where, ctes=ctes), tables[alias].table, [column for column, _ in each]
        )
    sets = {alias: with_on_update(context, tables[alias].table, s) for alias, s in sets.items()}
    sets = {alias: with_assigned(context, tables[alias], s) for alias, s in sets.items()}
    for alias, target in written.items():
        with target.as_writer():
            is_shared = sum(each.table.id == target.source.table.id for each in tables.values()) > 1
            sets[alias] = checked_sets(context, target.source, sets[alias], seen=reads, is_shared=is_shared)
    sets = {alias: staying_in(context, tables[alias], tables[alias].partitions, s) for alias, s in sets.items()}
    joins = several or len(list(table_sources(source))) > 1
    single = isinstance(source, TableSource) and not statement.order_by and statement.limit is None
    shift_order = () if several else _shift_order(source, sets)
    if not (several or shift_order or statement.ignore or statement.limit is not None):
        shift_order = _gap_closing_order(source, sets, where)
    single = single and not shift_order and not any(each.is_checked for each in written.values()) and not context.deferred_checks
    single = single and not any(map(assigns_twice, sets.values()))
    # An assignment to a user variable is computed once per row, in row order.
    single = single and not context.users.assignments
    single = single and not any(has_window_call(value) for s in sets.values() for _, value in s)  # ROWNUM()
    # Passwords are hashed and compared before anything is locked for long, each row's with a salt of its own.
    single = single and not context.needed.hashes.any
    # One statement computes a new value twice: to count the row as changed, and to store it.
    values = [value for each in sets.values() for _, value in each]
    volatile = any_volatile(values)
    single = single and not volatile and not calls_have_effects(context) and not differs_by_copy(context, source, where)
    single = single and not any(meets_triggers(tables[alias].table, "UPDATE") for alias in sets)
    # A row whose shard key is set may have to move to another shard; a unique key may be taken on another.
    single = single and not any(may_move(context, tables[alias].table, s) for alias, s in sets.items())
    late = late_terms(context, BoundSelect((), source, where), [each.table for each in tables.values()])
    if single and not late and not has_query(where) and not any(map(has_query, values)) and not statement.ignore:
        assert isinstance(source, TableSource)
        return _direct_update(context, source, tuple(sets[source.alias]), where, statement)
    order, limit = turns(queries, scope, statement)
    order = views.substituted(order) or next(iter(written.values())).order(limited=limit is not None) or shift_order
    if not order and limit is not None:
        order = scan_order(source, where)
    if context.guards and where is not None and not is_leakproof_over(where, source):
        source = fenced(source)
    rows = BoundSelect((), source, where, order_by=order, limit=limit, ctes=ctes)
    check_conditions(context, rows)
    plan = _rowwise_update(context, rows, written, sets, ignore=statement.ignore, is_sorted=bool(statement.order_by))
    return replace(plan, notes=tuple(context.notes), is_multi=several, joins=joins)


def _shift_order(source: Source, sets: dict[str, list[tuple[Column, Typed]]]) -> tuple[OrderKey, ...]:
    """Return InnoDB's row order for an UPDATE that shifts the clustered key, as `pos = pos - 1` does; otherwise ().

    The order decides whether a row meets the old key of its neighbour.  The engine would follow the rowids of each shard."""
    order = key_order(source)
    keyed = _columns_in([key.expr for key in order if key.expr is not None])
    values = [
        value for each in sets.values() for column, value in each if column.physical in keyed and not isinstance(value, ColumnRef)
    ]
    return () if keyed.isdisjoint(_columns_in(values)) else order


def _gap_closing_order(source: Source, sets: dict[str, list[tuple[Column, Typed]]], where: Typed | None) -> tuple[OrderKey, ...]:
    """Return the order of a unique key that the statement searches and lowers, as `pos = pos - 1 WHERE list = 1` does.

    InnoDB follows that index, so that each row finds its new value free."""
    if not isinstance(source, TableSource) or where is None:
        return ()
    table = source.table
    lowered = {
        column.physical for column, value in sets[source.alias] for node in everything(value)
        if isinstance(node, Op) and node.name == "-" and column.physical in _columns_in(node.args[:1])
    }  # fmt: skip
    searched = _columns_in([where]) if lowered else set()
    for index in table.indexes:
        columns = [table.by_name[part.column.lower()] for part in index.parts]
        is_plain = not any(column.is_encrypted or column.generated for column in columns)
        if index.unique and is_plain and columns[0].physical in searched and any(each.physical in lowered for each in columns):
            return tuple([OrderKey(_current_value(source, column)) for column in columns])
    return ()


def _columns_in(nodes: Sequence[Typed]) -> set[str]:
    return {part.physical for node in nodes for part in everything(node) if isinstance(part, ColumnRef)}


def _assignments(
    binder: ExpressionBinder, views: ViewMerger, source: Source, statement: ast.Update
) -> tuple[dict[str, WrittenTable], dict[str, list[tuple[Column, Typed]]]]:
    """Bind SET.  Return the tables that are written and their new values, both by SQL alias."""
    context, scope = binder.context, binder.scope
    several = not isinstance(statement.source, ast.NamedTable)
    written: dict[str, WrittenTable] = {}
    sets: dict[str, list[tuple[Column, Typed]]] = {}
    before = [list(each.columns) for each in scope.sources]
    shared = AssignedValues(context)
    seen: list[tuple[Column, Typed]] = []  # the assignments to a single table, as later ones read them
    named = [scope.resolve(assignment.column.parts) for assignment in statement.assignments]
    for assignment, ref in zip(statement.assignments, named, strict=True):
        if not isinstance(ref, ColumnRef):
            raise error("NON_UPDATABLE_TABLE", _source_of(scope, assignment.column), "UPDATE")
        target, column = _assigned_column(context, views, source, ref, written)
        alias, table = target.source.alias, target.source.table
        if several:
            target.require("UPDATE")
        target.require("UPDATE", column)
        earlier = sets.setdefault(alias, [])
        if isinstance(assignment.value, NoArgument):  # IGNORE: the column is named, so ON UPDATE does not set it either
            if column.on_update_now and all(each is not column for each, _ in earlier):
                earlier.append((column, _current_value(target.source, column)))
            continue
        # A view of a join is updated as the join is: every assignment reads the old row.
        in_order = not several and (target.view is None or not target.view.is_join)
        if in_order:
            _note_reads(target, assignment.value, [each for each, _ in earlier])
        if column.generated:
            must_be_default(context, table, column, assignment.value, ignore=statement.ignore)
            continue
        if in_order:
            seen += shared.references(table, earlier[len(seen) :])
        if isinstance(assignment.value, ast.DefaultValue) and assignment.value.column is None:
            value = _default(context, target.source, column, seen, ignore=statement.ignore)
        else:
            value = assigned(context, binder.scalar(assignment.value), table, as_given(table, column, "UPDATE"))
            value = without_mask(table, column, assignment.value, value)
        if in_order:
            value = views.substituted(value, {(alias, each.physical): new for each, new in seen})
        earlier.append((column, value))
        if in_order:
            held = shared.reference(table, column, value)
            _substitute(scope, before[0], ref, as_hash(held) if column.is_hashed else in_session_zone(context, held))
    scope.unassigned = None
    for each, columns in zip(scope.sources, before, strict=True):
        each.columns[:] = columns
    for alias, chosen in sets.items():
        if not chosen:  # only generated columns or IGNORE: the rows are matched, and stay as they are
            column = next(each for each in written[alias].source.table.columns if not each.generated)
            chosen.append((column, _current_value(written[alias].source, column)))
    return written, {alias: shared.saved(chosen) for alias, chosen in sets.items()}


def _assigned_column(
    context: BindContext, views: ViewMerger, source: Source, ref: ColumnRef, written: dict[str, WrittenTable]
) -> tuple[WrittenTable, Column]:
    """Find the base table and column that an assignment names, and add the table to `written`."""
    derived = next((each for each in derived_sources(source) if each.alias == ref.source), None)
    merged = views.merge(derived) if derived is not None else None
    base = ref if merged is None else merged.columns[ref.name]
    if base is None:
        raise error("NONUPDATEABLE_COLUMN", ref.name)
    if base.table is None or base.column is None:
        raise error("NON_UPDATABLE_TABLE", ref.source_name, "UPDATE")
    if base.source not in written:
        if merged is not None and any(each.view is merged for each in written.values()):
            raise error("VIEW_MULTIUPDATE", merged.view.schema, merged.view.name)
        table = next(each for each in table_sources(source if merged is None else merged.source) if each.alias == base.source)
        if table.past is not None:
            raise error("TABLE_NOT_LOCKED_FOR_WRITE", table.table.name)
        written[base.source] = WrittenTable(context, table, merged)
    return written[base.source], base.column


def _must_keep_keys(tables: dict[str, TableSource], sets: dict[str, list[tuple[Column, Typed]]]) -> None:
    """Refuse to update one table under two names if either changes its primary key or shard key: the other would miss the row."""
    for one, other in combinations(tables.values(), 2):
        table = one.table
        if table.id == other.table.id:
            parts = table.primary_key.parts if table.primary_key is not None else ()
            keyed = {name.lower() for name in (*table.shard_key, *[part.column for part in parts])}
            if any(column.name.lower() in keyed for column, _ in (*sets[one.alias], *sets[other.alias])):
                raise error("MULTI_UPDATE_KEY_CONFLICT", one.name, other.name)


def _source_of(scope: Scope, column: ast.Name) -> str:
    """Return the name of the view or derived table that has a column."""
    if len(column.parts) > 1:
        return column.parts[-2]
    name = column.parts[0].lower()
    return next((each.name for each in scope.sources if any(own.lower() == name for own, _ in each.columns)), name)


def _note_reads(target: WrittenTable, value: ast.Expr, assigned: list[Column]) -> None:
    """Require SELECT on columns assigned earlier that `value` names, although they stand for their new values."""
    if not assigned:
        return
    names = {node.parts[-1].lower() for node in walk(value, without=(ast.Query,)) if isinstance(node, ast.Name)}
    for column in assigned:
        if (column.name if target.view is None else target.view.name_of(target.source, column)).lower() in names:
            target.require("SELECT", column)


def _assigns_row_default(context: BindContext, statement: ast.Update) -> bool:
    """Tell whether an UPDATE of one table sets a column to a default that names other columns."""
    if not isinstance(statement.source, ast.NamedTable):
        return False
    name = statement.source.table
    table = context.catalog.relation(name.schema or context.scope.database or "", name.name)
    names = [each.column.parts[-1] for each in statement.assignments if isinstance(each.value, ast.DefaultValue)]
    return isinstance(table, Table) and any(column and reads_row(context, column) for column in map(table.column, names))


def _default(context: BindContext, source: TableSource, column: Column, earlier: Given, *, ignore: bool) -> Typed:
    """Bind SET column = DEFAULT, which sees the assignments before it."""
    if column.auto_increment:  # an update takes no new number
        return Const(column.sql_type, False, implicit_default(column))
    value = default_in_row(context, source.table, column, with_new_values(source, earlier))
    if value is not None:
        return value
    if is_strict(context, ignore=ignore):
        raise error("NO_DEFAULT_FOR_FIELD", column.name)
    context.notes.append(("NO_DEFAULT_FOR_FIELD", column.name))
    return Const(column.sql_type, False, implicit_default(column))


def _substitute(scope: Scope, original: list[tuple[str, Typed]], ref: ColumnRef, value: Typed) -> None:
    """Let later assignments of a one-table UPDATE see the new value, as MySQL's left-to-right rule has it."""
    columns = scope.sources[0].columns
    scope.unassigned = replace(scope.sources[0], columns=original)
    for index, (name, node) in enumerate(original):
        if node is ref:
            columns[index] = name, value


def _direct_update(
    context: BindContext, source: TableSource, sets: Sets, where: Typed | None, statement: ast.Update
) -> UpdatePlan:
    table, compiler = source.table, context.compiler
    auto_column, update = table.auto_column, Update(source, sets, where)
    return UpdatePlan(
        table,
        compiler.statement(update),
        compiler.statement(Matching(source, where)),
        statement.ignore,
        next((i for i, (column, _) in enumerate(sets) if column is auto_column), -1),
        *_preview(context, source, sets, where),
        spread=spread_of(context.catalog, table),
        route=route_to(context, source, where),
        notes=tuple(context.notes),
        typed=update if context.remote else None,
        among_rowids=None if context.remote else partial(compiler.among_rowids, update),
    )


def _preview(
    context: BindContext, source: TableSource, sets: Sets, where: Typed | None
) -> tuple[ShardStatement | None, tuple[str, ...]]:
    """Plan the query for the entry in error 1062: the rows' new values of the unique key columns.  Also return those columns."""
    table = source.table
    names = dict.fromkeys(part.column.lower() for index in table.indexes if index.unique for part in index.parts)
    assigned = {column.name.lower(): value for column, value in sets}
    computed = [name for name in names if table.by_name[name].generated]
    if not computed and not any(name in assigned for name in names):
        return None, ()
    row = {
        name: assigned.get(name) or _current_value(source, table.by_name[name]) for name in (table.by_name if computed else names)
    }
    if computed:
        given = [(table.by_name[name], value) for name, value in row.items()]
        row |= {name.lower(): value for name, value in columns_of(context, table, given) if name.lower() in computed}
    values = tuple([row[name] for name in names])
    return context.compiler.statement(NewValues(source, values, where, PREVIEW_ROWS_MAX)), tuple(names)


def _current_value(source: TableSource, column: Column) -> Typed:
    return ColumnRef(
        column.sql_type, column.nullable, source.alias, column.physical, column.name, source.name, source.table, column
    )


def _rowwise_update(
    context: BindContext,
    rows: BoundSelect,
    written: dict[str, WrittenTable],
    sets: dict[str, list[tuple[Column, Typed]]],
    *,
    ignore: bool,
    is_sorted: bool,
) -> RowwiseUpdatePlan:
    """Plan a row-by-row UPDATE.  rows: selects the rows to change, without outputs.  written, sets: by table alias."""
    tables = {alias: each.source for alias, each in written.items()}
    outputs: list[OutputColumn] = []
    targets = []

    def add(node: Typed) -> int:
        outputs.append(OutputColumn("", f"k{len(outputs) + 1}", node))
        return len(outputs) - 1

    new_values = {alias: [value for _, value in chosen] for alias, chosen in sets.items()}
    splits = _splits(context, rows, tables, new_values)
    whole = replace(rows, outputs=tuple([OutputColumn("", "", value) for each in new_values.values() for value in each]))
    for alias, chosen in sets.items():
        first = len(outputs)
        add(rowid_of(alias))
        for value in () if alias in splits else new_values[alias]:
            add(if_present(alias, value) if isinstance(rows.source, JoinSource) and isinstance(value, Op) else value)
        table = tables[alias].table
        text = context.compiler.row_statement(UpdateRow(table, tuple(chosen)))
        width, columns = len(outputs) - first, [column for column, _ in chosen]
        moves = sets_shard_key(context, table, chosen)
        move = row_move(context.compiler, context.catalog, table, columns) if moves else None
        place = place_of_rows(context, tables[alias], outputs)
        names = tuple([column.name.lower() for column in columns])
        keys, references = set_keys(context, table, chosen), set_references(context, table, chosen)
        triggered = meets_triggers(table, "UPDATE")
        check = written[alias].check(add)
        later = None
        if (split := splits.get(alias)) is not None:
            later, rows = split.plan(context, len(outputs)), split.found
            for output in split.found.outputs:
                add(
                    if_present(alias, output.expr)
                    if isinstance(rows.source, JoinSource) and isinstance(output.expr, Op)
                    else output.expr
                )
        target = TargetUpdate(table, text, first, width, names, place, move, keys, *references, triggered, check, later)
        changing = {column.name.lower() for column, value in chosen if not _is_unchanged(alias, column, value)}
        carried = tuple([name for name in names if triggered and name not in changing])
        if triggered:
            needs_old_row = ignore or move is not None or table.rowid_column in columns or needs_rows_before(table)
            sql = update_if_assigned(context, table, chosen)
            target = replace(target, carried=carried, sql_if_assigned=sql, needs_old_row=needs_old_row)
        targets.append(target)
    targets = sorted(targets, key=lambda each: not _is_renumbered(each, targets))
    select = replace(rows, outputs=tuple(outputs))
    volatile = any_volatile([value for chosen in sets.values() for _, value in chosen])
    # A value that does not fit its column is no error in a row that LIMIT leaves out.
    limited = rows.limit is not None and bool(rows.order_by) and not all(is_leakproof(output.expr) for output in outputs)
    assigned = [column for alias, chosen in sets.items() for column, value in chosen if not _is_unchanged(alias, column, value)]
    if (tests := tests_of_write(context, select, is_sorted=is_sorted, assigned=assigned)) is not None:
        select = tests.staged(context, partial(ordered_by_instants, context))
    elif context.users.assignments or volatile or limited or splits:
        order = rows.order_by or tuple(key for alias in sets for key in scan_order(tables[alias]) or [OrderKey(rowid_of(alias))])
        select = sorted_first(context, replace(select, order_by=order), always=volatile or limited)
    sources = [tables[alias] for alias in sets]
    read = whole if splits else select
    return RowwiseUpdatePlan(
        context.compiler.statement(select),
        tuple(targets),
        ignore,
        distribution=distribute(context, select),
        reads_others=reads_others(context, read, sources),
    )


def _splits(
    context: BindContext, rows: BoundSelect, tables: dict[str, TableSource], values: dict[str, list[Typed]]
) -> dict[str, Split]:
    """Split the search for each table whose new values are computed just before a row is written."""
    written = [each.table for each in tables.values()]
    stateful = [alias for alias, each in values.items() if any(contains(value, is_stateful) for value in each)]
    # Tables are written one after the other.  They share the rows that are found, and a row's user variables.
    if len(values) > 1 and (late_terms(context, rows, written) or len(stateful) > 1 and context.users.assignments):
        return {}
    for_outputs = isinstance(rows.source, JoinSource) or calls_read_tables(context) or any(table.triggers for table in written)
    splits = {}
    for alias, each in values.items():
        outputs = tuple([OutputColumn("", f"k{number}", value) for number, value in enumerate(each, 1)])
        if (split := split_rows(context, replace(rows, outputs=outputs), written, for_outputs=for_outputs)) is not None:
            splits[alias] = split
    return splits


def _is_unchanged(alias: str, column: Column, value: Typed) -> bool:
    return isinstance(value, ColumnRef) and (value.source, value.physical) == (alias, column.physical)


def _is_renumbered(target: TargetUpdate, targets: Sequence[TargetUpdate]) -> bool:
    """Tell whether another table's new key may cascade to the rowids by which the target's rows were found.

    Such a target must be written first."""
    number = target.table.rowid_column
    if number is None or number.name.lower() in target.columns:
        return False
    keys = [key for key in target.table.foreign_keys if key.on_update == "CASCADE"]
    follows = any(number.name.lower() in map(str.lower, key.columns) for key in keys)
    keyed = {(each.table.id, part.column.lower()) for each in targets for index in each.table.indexes for part in index.parts}
    return follows and any((each.table.id, name) in keyed for each in targets if each is not target for name in each.columns)
