"""SELECT @n := @n + 1, … ORDER BY …: the variable counts the rows in the order of the result.

SQLite computes what is selected before it sorts. Where that has side effects (`:=`, NEXTVAL or a stored function),
the sorted rows become a derived table and the select list is computed over it, as MySQL computes it when it sends the rows.
"""

from __future__ import annotations

from dataclasses import replace

from fauna.ir.expressions import (
    BoundSelect,
    ColumnRef,
    Const,
    DerivedSource,
    JoinSource,
    Op,
    OutputColumn,
    Source,
    Typed,
    has_window_call,
    is_volatile_call,
)
from fauna.ir.operations import Among, Comparison
from fauna.sql.bind.bound_trees import computed_outputs, contains, everything, rewritten
from fauna.sql.bind.call_effects import has_call_with_effects
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.expressions.instants import ordered_by_instants
from fauna.sqltypes import BOOL_TYPE


def sorted_first(context: BindContext, select: BoundSelect, *, always: bool = False) -> BoundSelect:
    """Return `select` in two steps if it sorts and its list has side effects, or `always`."""
    if not select.order_by or select.aggregate or select.distinct or select.source is None:
        return select
    if not always and not _outputs_have_effects(context, select):
        return select
    if any(k.expr is None or has_effect(context, k.expr) for k in select.order_by):
        return select
    if any(has_window_call(o.expr) for o in select.outputs):
        return select
    carried: dict[Typed, OutputColumn] = {}
    alias = context.new_alias()
    own = set(source_aliases(select.source))
    outputs = rewritten(select.outputs, lambda node: carry(node, own, alias, carried, "k"))
    columns = tuple(carried.values()) or (OutputColumn("", "k1", Const(BOOL_TYPE, False, 1)),)
    order_by = tuple(replace(key, position=0) for key in select.order_by)
    inner = ordered_by_instants(context, replace(select, outputs=columns, order_by=order_by, ctes=()))
    context.limited[alias] = inner
    return BoundSelect(outputs, DerivedSource(inner, alias, materialized=True), ctes=select.ctes)


def may_sort_first(context: BindContext, select: BoundSelect) -> bool:
    """Return whether a SELECT must be passed to `sorted_first`."""
    return bool(context.users.assignments) or bool(select.order_by) and _outputs_have_effects(context, select)


def _outputs_have_effects(context: BindContext, select: BoundSelect) -> bool:
    """Return whether the select list sets a user variable, uses a sequence or calls a stored function with side effects."""
    return any(has_effect(context, node) for node in computed_outputs(select))


def has_effect(context: BindContext, node: Typed) -> bool:
    """Tell whether an expression, subqueries aside, has a side effect."""
    return isinstance(node, Op) and (_assigns(node) or has_call_with_effects(context, node))


def _assigns(node: Typed) -> bool:
    """Return whether an expression sets a user variable or the insert id, or uses a sequence."""
    return isinstance(node, Op) and (node.name in (":=", "NEXTVAL", "LAST_INSERT_ID") or any(_assigns(a) for a in node.args))


def source_aliases(source: Source) -> list[str]:
    return [*source_aliases(source.left), *source_aliases(source.right)] if isinstance(source, JoinSource) else [source.alias]


def carry(node: object, own: set[str], alias: str, carried: dict[Typed, OutputColumn], prefix: str) -> Typed | None:
    """Add a column of the sources `own` to `carried`, and return what reads it from the derived table.  None: another node.

    prefix  begins the names of the derived table's columns"""
    if isinstance(node, ColumnRef) and node.source in own:
        column = replace(node, outer=False)
        output = carried.setdefault(column, OutputColumn(node.name, f"{prefix}{len(carried) + 1}", column))
        return replace(already_decrypted(node), source=alias, physical=output.alias)
    if isinstance(node, Op) and compares_ciphertext(node):
        if all(part.source in own and not part.outer for part in everything(node) if isinstance(part, ColumnRef)):
            output = carried.setdefault(node, OutputColumn(node.name, f"{prefix}{len(carried) + 1}", node))
            return ColumnRef(node.type, node.nullable, alias, output.alias, node.name)
    return None


def already_decrypted(node: ColumnRef) -> ColumnRef:
    """Return a table's column for reading it from a derived table, which has decrypted it."""
    is_encrypted = node.column is not None and node.column.is_encrypted
    return replace(node, table=None, authority="") if is_encrypted else node


def compares_ciphertext(node: Op) -> bool:
    """Tell whether a DETERMINISTIC column is compared, which needs no DECRYPT privilege only where its table is read."""
    if not isinstance(node.operation, (Comparison, Among)) or contains(node, is_volatile_call):
        return False
    return any(isinstance(each, ColumnRef) and each.column is not None and each.column.is_deterministic for each in node.args)
