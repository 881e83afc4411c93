"""DELETE as a plan."""

from __future__ import annotations

from fauna.answer import ResultColumn
from fauna.errors import error, unsupported
from fauna.plan.plan import Plan
from fauna.plan.query import accesses
from fauna.plan.writing import DeletePlan, RowwiseDeletePlan, TargetDelete
from fauna.shard.row_statements import DeleteRow
from fauna.shard.statements import Delete, Matching
from fauna.shard.typed import BoundSelect, OutputColumn, Source, TableSource, Typed, has_query
from fauna.sql import ast
from fauna.sql.bind.access import access_rules
from fauna.sql.bind.asked_last import asked_last
from fauna.sql.bind.barrier import fenced, is_silent
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.distribute import distribute
from fauna.sql.bind.inner_locks import locks_found_alone, reads_others
from fauna.sql.bind.place import spread_of
from fauna.sql.bind.point import point_delete
from fauna.sql.bind.query import QueryBinder
from fauna.sql.bind.references import children_of
from fauna.sql.bind.returning import returned_columns, unqualified
from fauna.sql.bind.scope import Scope
from fauna.sql.bind.stored_functions import calls_have_effects
from fauna.sql.bind.target_rows import condition, may_change, place_of_rows, reads_rows, route_to, rowid_of, turns
from fauna.sql.bind.target_table import must_be_a_users, must_be_made, table_sources
from fauna.sql.bind.triggers import matching_alone, meets_triggers


def bind_delete(context: BindContext, statement: ast.Delete) -> Plan:
    """In one SQLite statement where one table's rows go as they are found, else rows first, then deletes by rowid."""
    queries, ctes = QueryBinder(context).bind_ctes(statement.with_ or ast.With(()), None)
    if isinstance(statement.source, ast.NamedTable):
        must_be_a_users(context, statement.source.table, "DELETE")
        must_be_made(context, statement.source.table)
    scope = Scope(commands=("SELECT",) if statement.targets else ("DELETE", "SELECT") if reads_rows(statement) else ("DELETE",))
    source = queries.source(statement.source, scope, "SELECT" if statement.targets else "DELETE")
    targets = _delete_targets(context, scope, source, statement) if statement.targets else []
    scope.allowed += may_change(context, source, targets, "DELETE")
    where = asked_last(context, condition(queries, scope, statement), source)
    returning: tuple[ResultColumn, ...] | None = None
    returned: tuple[Typed, ...] = ()
    if statement.returning:
        if not isinstance(source, TableSource):
            raise unsupported("RETURNING of a DELETE from a view")
        returning, returned = returned_columns(context, queries, scope.sources[0], statement.returning)
    direct = not (statement.order_by or statement.limit or statement.targets or ctes or any(map(has_query, returned)))
    if isinstance(source, TableSource) and direct:
        compiler = context.compiler
        written = compiler.statement(Delete(source, where, unqualified(returned)))
        reads = accesses(access_rules(BoundSelect((), source, where)))
        match = compiler.statement(Matching(source, where, deletes=True))
        point = None if statement.returning else point_delete(context, source, where, match)
        spread = spread_of(context.catalog, source.table)
        # With several shards a subquery cannot be asked on the shard where a row is; nor the past by who writes.
        apart = bool(context.catalog.slots.shards > 1 or context.times.moments) and has_query(where)
        # Hashes are compared before anything is locked for long.
        apart = apart or context.needed.hashes.any and not statement.returning
        apart = apart or meets_triggers(source.table, "DELETE") or calls_have_effects(context)
        # IGNORE skips a row that has children, and deletes the others.
        apart = apart or statement.ignore and bool(context.catalog.references_to(source.table.schema, source.table.name))
        if not apart and not children_of(context.compiler, context.catalog, source.table):
            route = route_to(context, source, where)
            return DeletePlan(
                source.table, written, match, reads, returning, statement.ignore, point, spread=spread, route=route
            )
    targets = targets or _delete_targets(context, scope, source, statement)
    order, limit = turns(queries, scope, statement)
    outputs: list[OutputColumn] = []
    deletes = []
    for target in targets:
        position = len(outputs)
        outputs.append(OutputColumn("", f"k{position + 1}", rowid_of(target.alias)))
        sql = context.compiler.row_statement(DeleteRow(target.table))
        place = place_of_rows(context, target, outputs)
        children = children_of(context.compiler, context.catalog, target.table)
        deletes.append(TargetDelete(target.table, sql, position, place, children, meets_triggers(target.table, "DELETE")))
    returned_from = len(outputs)
    outputs += [OutputColumn("", f"r{number}", value) for number, value in enumerate(returned)]
    if context.guards and where is not None and not is_silent(where):
        source = fenced(source)
    wanted = matching_alone(context, source, where, statement)
    select = BoundSelect(tuple(outputs), source, where, order_by=order, limit=limit, ctes=ctes)
    return RowwiseDeletePlan(
        context.compiler.statement(select),
        tuple(deletes),
        accesses(access_rules(select)),
        statement.ignore,
        distribution=distribute(context, select),
        match=wanted,
        returning=returning,
        is_multi=bool(statement.targets),
        returned_from=returned_from,
        found_alone=locks_found_alone(context, targets),
        reads_others=reads_others(context, select, targets),
    )


def _delete_targets(context: BindContext, scope: Scope, source: Source, statement: ast.Delete) -> list[TableSource]:
    tables = table_sources(source)
    if not statement.targets:
        if not isinstance(source, TableSource):
            raise error("NON_UPDATABLE_TABLE", scope.sources[0].name, "DELETE")
        return tables[:1]
    targets = []
    for name in statement.targets:
        found = [t for t in tables if t.name == name.name and (name.schema is None or t.table.schema == name.schema)]
        if not found:
            if any(each.name == name.name for each in scope.sources):
                raise error("NON_UPDATABLE_TABLE", name.name, "DELETE")
            raise error("UNKNOWN_TABLE", name.name, "MULTI DELETE")
        if found[0].past is not None:
            raise error("TABLE_NOT_LOCKED_FOR_WRITE", found[0].name)
        targets.append(found[0])
        context.needed.also("DELETE", found[0].table)
    return targets
