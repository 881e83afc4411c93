"""Row policy checks for row versions whose values are already known, as in a change stream or a history listing."""

from __future__ import annotations

from dataclasses import replace

from fauna.catalog.lineage import Fate
from fauna.catalog.schema import Column, Table
from fauna.errors import unsupported
from fauna.ir.expressions import BoundSelect, ColumnRef, Const, DerivedSource, OutputColumn, Slot, Typed
from fauna.plan.query import QueryPlan
from fauna.sql.bind.bound_trees import rewritten
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.expressions.operators import compare, is_test
from fauna.sql.bind.queries.metadata import result_columns
from fauna.sql.bind.queries.query import subqueries
from fauna.sql.bind.scope import Scope
from fauna.sql.bind.security.past_policies import Version, is_restricted, is_withdrawn, reading_latest, secured_since
from fauna.sql.bind.security.row_policies import allowed, as_now
from fauna.sql.bind.writes.generated_columns import bind_row, generated_value
from fauna.sql.distribute.query import distribute
from fauna.sqltypes import BIGINT_TYPE


def visibility_plan(context: BindContext, table: Table, fate: Fate) -> QueryPlan | None:
    """Plan three tests of a version: the policies allow it; its row has been withdrawn since; the table had policies then.

    Return None if all rows are visible.  The arguments are the stored values of the columns of `table`, which is the definition
    of that time, then the row id and a microsecond at which the version was valid.
    """
    alias, now = context.new_alias(), fate.table
    slots = {column.physical: Slot(column.sql_type, True, place, literal=False) for place, column in enumerate(table.columns)}
    columns = _columns(context, replace(table, schema=now.schema, name=now.name), alias)  # privileges follow the name
    computed = {column.number: node for column, (_, node) in zip(table.columns, columns, strict=True) if column.generated}
    home, known = as_now(context, now, columns, computed)
    if not is_restricted(context, home):
        return None

    def as_argument(node: object) -> Typed | None:  # so that each shard looks the key up
        if not isinstance(node, ColumnRef) or node.column is None or node.column.secret or node.column.declared:
            return None
        return replace(slots[node.physical], type=node.type, declared=True)

    row_id, time = (Slot(BIGINT_TYPE, True, len(slots) + place, literal=False) for place in range(2))
    version = Version([(name, rewritten(node, as_argument)) for name, node in known], row_id, time)
    with reading_latest(context):
        asked = allowed(context, home, known, "SELECT", subqueries)
        assert asked is not None
        is_secured = compare(context, ">=", time, Const(BIGINT_TYPE, False, secured_since(context, now, table)))
        answers = is_test(asked, "TRUE", False), is_withdrawn(context, fate, table, version, subqueries), is_secured
    if len(context.times.moments) > 1:
        raise unsupported("the history or the changes of a table whose row policy uses FOR SYSTEM_TIME")
    row = BoundSelect(tuple([OutputColumn(name, name, slot) for name, slot in slots.items()]))
    outputs = tuple([OutputColumn("", f"k{place + 1}", answer) for place, answer in enumerate(answers)])
    query = BoundSelect(outputs, DerivedSource(row, alias, materialized=True))
    return QueryPlan(
        context.compiler.statement(query), result_columns(outputs), (), past=True,
        distribution=distribute(context, query), requirements=context.needed.found(),
    )  # fmt: skip


def _columns(context: BindContext, table: Table, alias: str) -> list[tuple[str, Typed]]:
    """Return the columns of a row that is given as arguments: these have no collation, and no values of VIRTUAL columns."""

    def value(c: Column, scope: Scope) -> Typed:
        if c.generated and not c.stored:
            return generated_value(context, table, c, scope)
        return ColumnRef(c.sql_type, True, alias, c.physical, c.name, table.name, table, c, unmasked=True, unwritten=True)

    return bind_row(table, value)
