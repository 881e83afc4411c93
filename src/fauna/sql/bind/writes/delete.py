"""Binding and planning of DELETE."""

from __future__ import annotations

from functools import partial

from fauna.catalog.schema import Table, View
from fauna.errors import error
from fauna.ir.expressions import BoundSelect, DerivedSource, OutputColumn, Source, TableSource, Typed, has_query
from fauna.ir.row_statements import DeleteRow
from fauna.ir.statements import Delete, Matching
from fauna.nodes import replace
from fauna.parser import ast
from fauna.parser.trees import walk
from fauna.plan.plan import Plan
from fauna.plan.writing import DeletePlan, RowwiseDeletePlan, TargetDelete
from fauna.sql.bind.bound_trees import derived_sources
from fauna.sql.bind.call_effects import calls_have_effects, calls_read_tables
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.expressions.instants import ordered_by_instants
from fauna.sql.bind.queries.key_order import key_order, scan_order
from fauna.sql.bind.queries.query import QueryBinder
from fauna.sql.bind.queries.rownum import with_rownum_as_limit
from fauna.sql.bind.queries.sorted_first import sorted_first
from fauna.sql.bind.queries.variable_conditions import tests_of_write
from fauna.sql.bind.scope import Scope
from fauna.sql.bind.secrets.masks import check_conditions
from fauna.sql.bind.security.barrier import fenced, is_leakproof_over
from fauna.sql.bind.security.deferred_predicates import defer_hash_comparisons
from fauna.sql.bind.writes.in_turn import late_terms, split_rows
from fauna.sql.bind.writes.returning import needs_query, returned_columns, unqualified
from fauna.sql.bind.writes.target_rows import condition, differs_by_copy, place_of_rows, reads_rows, route_to, rowid_of, turns
from fauna.sql.bind.writes.target_table import reject_system_table, reject_virtual_table, table_sources
from fauna.sql.bind.writes.triggers import meets_triggers
from fauna.sql.bind.writes.view_writes import ViewMerger, WrittenTable, among_writable
from fauna.sql.distribute.place import spread_of
from fauna.sql.distribute.query import distribute
from fauna.sql.distribute.references import children_of
from fauna.sqltypes import ResultColumn


def bind_delete(context: BindContext, statement: ast.Delete) -> Plan:
    """Plan a DELETE as one SQLite statement if possible, otherwise as a SELECT followed by deletes by rowid."""
    statement = with_rownum_as_limit(context, statement)
    queries, ctes = QueryBinder(context).bind_ctes(statement.with_ or ast.With(()), None)
    if isinstance(statement.source, ast.NamedTable):
        reject_system_table(context, statement.source.table, "DELETE")
        reject_virtual_table(context, statement.source.table)
    scope = Scope(commands=("SELECT",) if statement.targets else ("DELETE", "SELECT") if reads_rows(statement) else ("DELETE",))
    source = queries.source(statement.source, scope, "SELECT" if statement.targets else "DELETE")
    views = ViewMerger(context)
    chosen = _delete_targets(context, views, source, statement)
    targets = [each.source for each in chosen]
    where = condition(queries, scope, statement)
    source, where = views.applied(source, where)
    where = defer_hash_comparisons(
        context, among_writable(chosen, source, where, "DELETE", joined=bool(statement.targets)), source
    )
    check_conditions(context, BoundSelect((), source, where, ctes=ctes))
    returning: tuple[ResultColumn, ...] | None = None
    returned: tuple[Typed, ...] = ()
    if statement.returning:
        returning, returned = returned_columns(context, queries, scope.sources[0], statement.returning)
        returned = views.substituted(returned)
    direct = not (statement.order_by or statement.limit or statement.targets or ctes or needs_query(returned))
    if isinstance(source, TableSource) and direct and not (returned and (context.remote or context.users.assignments)):
        compiler = context.compiler
        written = compiler.statement(Delete(source, where, unqualified(returned)))
        match = compiler.statement(Matching(source, where, deletes=True))
        spread = spread_of(context.catalog, source.table)
        # With several shards a subquery cannot run on the row's shard, and a writing connection cannot read history.
        apart = bool(context.catalog.slots.shards > 1 or context.times.moments or statement.ignore) and has_query(where)
        # Hashes are compared before anything is locked for long.
        apart = apart or context.needed.hashes.any and not statement.returning
        apart = apart or meets_triggers(source.table, "DELETE") or calls_have_effects(context)
        apart = apart or differs_by_copy(context, source, where)
        apart = apart or bool(late_terms(context, BoundSelect((), source, where), [source.table]))
        apart = apart or bool(returned) and calls_read_tables(context)
        # IGNORE skips a row that has children, and deletes the others.
        apart = apart or statement.ignore and bool(context.catalog.children_of(source.table))
        if not apart and not children_of(context.compiler, context.catalog, source.table):
            route = route_to(context, source, where)
            return DeletePlan(
                source.table, written, match, returning, statement.ignore, spread=spread, route=route,
                typed=Delete(source, where) if context.remote else None,
            )  # fmt: skip
    order, limit = turns(queries, scope, statement)
    order = views.substituted(order) or chosen[0].order(limited=limit is not None)
    check_conditions(context, BoundSelect((), source, order_by=order, limit=limit, ctes=ctes))
    if not order and limit is not None:
        order = scan_order(source, where)
    rows = BoundSelect((), source, where, order_by=order, limit=limit, ctes=ctes)
    return replace(_rowwise_delete(context, statement, rows, targets, returned), returning=returning)


def _rowwise_delete(
    context: BindContext, statement: ast.Delete, rows: BoundSelect, targets: list[TableSource], returned: tuple[Typed, ...]
) -> RowwiseDeletePlan:
    """Plan a row-by-row DELETE.  rows: selects the rows to delete, without outputs.  returned: the values of RETURNING."""
    source, where, limit = rows.source, rows.where, rows.limit
    assert source is not None
    outputs: list[OutputColumn] = []
    deletes = []
    for target in targets:
        position = len(outputs)
        outputs.append(OutputColumn("", f"k{position + 1}", rowid_of(target.alias)))
        sql = context.compiler.row_statement(DeleteRow(target.table))
        place = place_of_rows(context, target, outputs)
        children = children_of(context.compiler, context.catalog, target.table)
        deletes.append(TargetDelete(target.table, sql, position, place, children, meets_triggers(target.table, "DELETE")))
    limit_at = -1
    if limit is not None and statement.ignore and context.catalog.children_of(targets[0].table):
        limit_at = len(outputs)
        outputs.append(OutputColumn("", f"k{limit_at + 1}", limit))
        limit = None
    if context.guards and where is not None and not is_leakproof_over(where, source):
        source = fenced(source)
    returned_from = len(outputs)
    values = tuple([OutputColumn("", f"r{number}", value) for number, value in enumerate(returned)])
    whole = replace(rows, outputs=(*outputs, *values), source=source, limit=limit)
    asked = replace(whole, outputs=values or (outputs[0],))
    split = split_rows(context, asked, [targets[0].table], for_outputs=True) if len(targets) == 1 else None
    if split is None and (tests := tests_of_write(context, whole, is_sorted=bool(statement.order_by), assigned=())) is not None:
        select = tests.staged(context, partial(ordered_by_instants, context))
    elif split is None:
        select = sorted_first(context, whole) if returned else whole
    else:
        order = rows.order_by or key_order(targets[0])
        select = replace(split.found, outputs=(*outputs, *split.found.outputs), order_by=order)
    return RowwiseDeletePlan(
        context.compiler.statement(select),
        tuple(deletes),
        statement.ignore,
        distribution=distribute(context, select),
        is_multi=bool(statement.targets),
        returned_from=returned_from,
        limit_at=limit_at,
        in_turn=None if split is None else split.plan(context, returned_from),
    )


def _delete_targets(context: BindContext, views: ViewMerger, source: Source, statement: ast.Delete) -> list[WrittenTable]:
    if not statement.targets:
        assert isinstance(statement.source, ast.NamedTable)
        return [_target(context, views, source, statement.source.alias or statement.source.table.name)]
    refs = [ref for ref in walk(statement.source, without=(ast.Query, ast.Expr)) if isinstance(ref, ast.NamedTable)]
    targets: list[WrittenTable] = []
    for name in statement.targets:
        found = _named_source(context, source, name, refs)
        if found is None and name.name in _derived_names(statement.source) and not _named(context, source, name.name):
            raise error("NON_UPDATABLE_TABLE", name.name, "DELETE")
        if found is None:
            raise error("UNKNOWN_TABLE", name.name, "MULTI DELETE")
        if any(found is each.source for each in targets):
            raise error("NONUNIQ_TABLE", name.name)
        targets.append(_target(context, views, found, name.name))
        targets[-1].require("DELETE")
    return targets


def _named_source(context: BindContext, source: Source, name: ast.TableName, refs: list[ast.NamedTable]) -> Source | None:
    """Find a target by its alias, or by its name in the target's database, which defaults to the current one.

    Tables of different databases may have the same name or alias, so a target can be ambiguous (error 1066)."""
    database = context.scope.database
    if name.schema is None and database is None and not any(ref.alias == name.name for ref in refs):
        raise error("NO_DB")
    meant = {
        (ref.table.schema or database, ref.table.name)
        for ref in refs
        if ref.alias == name.name and name.schema is None
        or ref.table.name == name.name and (ref.table.schema or database) == (name.schema or database)
    }  # fmt: skip
    found = [each for each, key in _named(context, source, name.name) if key in meant]
    if len(found) > 1:
        raise error("NONUNIQ_TABLE", name.name)
    return found[0] if found else None


def _named(context: BindContext, source: Source, name: str) -> list[tuple[Source, tuple[str, str]]]:
    """Return the tables and views that FROM calls `name`, each with its database and its own name."""
    found: list[tuple[Source, Table | View]] = [(each, each.table) for each in table_sources(source) if each.name == name]
    found += [(each, context.needed.sources[each.alias]) for each in derived_sources(source) if each.view == name]
    return [(each, (relation.schema, relation.name)) for each, relation in found]


def _derived_names(source: ast.TableRef) -> list[str | None]:
    """Return the names in FROM, for those of them that are neither tables nor views."""
    if isinstance(source, ast.Join):
        return _derived_names(source.left) + _derived_names(source.right)
    return [source.alias or source.table.name] if isinstance(source, ast.NamedTable) else [getattr(source, "alias", None)]


def _target(context: BindContext, views: ViewMerger, source: Source, name: str) -> WrittenTable:
    if isinstance(source, TableSource):
        if source.past is not None:
            raise error("TABLE_NOT_LOCKED_FOR_WRITE", source.name)
        return WrittenTable(context, source)
    merged = views.merge(source) if isinstance(source, DerivedSource) else None
    if merged is None:
        raise error("NON_UPDATABLE_TABLE", name, "DELETE")
    if merged.is_join:
        raise error("VIEW_DELETE_MERGE_VIEW", merged.view.schema, merged.view.name)
    written = WrittenTable(context, merged.tables[0], merged)
    written.require("DELETE")
    return written
