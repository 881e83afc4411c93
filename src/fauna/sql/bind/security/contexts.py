"""The security context of binding.  The text of a view and the condition of a row policy are bound in a context made here.

Names in either never resolve to temporary tables, which the reader could fill with arbitrary rows.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from fauna.access.privileges import RequiredPrivilege
from fauna.catalog.collation_revisions import current_revision
from fauna.catalog.lineage import Fate
from fauna.catalog.schema import Table, View
from fauna.ir.expressions import Const, SessionValue, Typed, of_definer
from fauna.parser import ast
from fauna.parser.trees import walk
from fauna.sql.bind.context import BindContext, RowPolicies, SessionScope, SlotTypes
from fauna.sql.bind.queries.times import Period
from fauna.sql.functions.settings import DEFAULT_SETTINGS, FIXED_IN_POLICIES
from fauna.sqltypes import DEFAULT_COLLATION, SqlType

VIEW_DEPTH_MAX: Final = 32


def in_view(context: BindContext, view: View, period: Period | None, *, locked: bool = False) -> BindContext:
    """Return the context for a view's text: its database and collation, and its definer's privileges and row policies."""
    collation = current_revision(view.collation_connection) or context.scope.collation
    scope = replace(context.scope.for_stored_text(collation), database=view.schema)
    return replace(
        context, scope=scope, slots=SlotTypes(), view_depth=context.view_depth + 1, notes=[],
        times=replace(context.times, period=period, of_session=False), needed=context.needed.inside(view),
        policies=replace(policies_in(view, context.policies), locked=locked), catalog=context.catalog.without_temporaries(),
    )  # fmt: skip


def policies_in(view: View, policies: RowPolicies) -> RowPolicies:
    if policies.subject and view.security == "DEFINER":
        return replace(policies, subject=policies.subject.definer(view.definer))
    return policies


def in_policy(context: BindContext, table: Table) -> BindContext:
    """Return the context for a policy's condition: the table's database, the present and the default settings."""
    scope = replace(
        context.scope, database=table.schema, collation=DEFAULT_COLLATION, sql_mode=frozenset(), functions=DEFAULT_SETTINGS,
        div_precision_increment=SessionScope().div_precision_increment,
    )  # fmt: skip
    return replace(
        context, scope=scope, slots=SlotTypes(), notes=[], catalog=context.catalog.without_temporaries(),
        policies=replace(context.policies, applying=(*context.policies.applying, table.id)),
        needed=context.needed.apart(), times=replace(context.times, period=context.policies.latest, of_session=False),
    )  # fmt: skip


def session_value(context: BindContext, name: str, sql_type: SqlType) -> Typed:
    """Return a value of the session as this part of the statement sees it."""
    if context.policies.applying and name in FIXED_IN_POLICIES:
        return Const(sql_type, True, FIXED_IN_POLICIES[name])
    is_own = name in ("current_user", "current_role")
    return SessionValue(sql_type, True, of_definer(name, context.needed.definer) if is_own else name)


def past_of_table(context: BindContext, then: Table, alias: str, period: Period) -> Fate:
    """Require the privileges for a table's past, which are those on what it is today.  Return what has become of it."""
    from fauna.access.history_privileges import required_for_history

    assert context.times.past is not None
    fate = context.times.past.fate(then)
    now, needed = fate.granted, context.needed
    needed.tables[required_for_history(fate, ())] = None
    is_renamed = (now.schema, now.name) != (then.schema, then.name)
    if fate.level or is_renamed and needed is not period.asker:  # a view does not pass on a table that it no longer reads
        period.asker.tables[required_for_history(fate)] = None
    needed.past[alias] = {column.number: column.name for column in now.columns}
    return fate


def past_of_view(context: BindContext, then: View, period: Period) -> tuple[BindContext, View]:
    """Return the context of a past view's reader, and the view as it is read.

    A former text runs with the rights of the account that chose the time.  Neither today's grants on its name, nor its definer,
    nor that of a view around it stand for it.  The same holds for a range over several tables, which combines versions that never
    existed together, such as a revoked membership and a later row."""
    past, now = context.times.past, context.catalog.relation(then.schema, then.name)
    if past is not None and not (isinstance(now, View) and _meaning(now) == _meaning(then)):
        level = "SERVER" if past.was_database_dropped(then.schema, period.until) else "DATABASE"
        period.asker.tables[RequiredPrivilege("SELECT", then.schema, then.name, level=level)] = None
    elif period.kind == "AS OF" or not _combines_tables(context, then, period):
        return context, then
    asker = replace(context, needed=period.asker, policies=replace(context.policies, subject=period.subject))
    return asker, replace(then, security="INVOKER")


def _combines_tables(context: BindContext, view: View, period: Period, depth: int = 0) -> bool:
    """Tell whether a view names several tables, itself or through the one view that it reads."""
    names = [node.table for node in walk(context.parse_view(view.text)) if isinstance(node, ast.NamedTable)]
    if len(names) != 1 or depth >= VIEW_DEPTH_MAX:
        return bool(names)
    inner = period.catalog.relation(names[0].schema or view.schema, names[0].name)
    return isinstance(inner, View) and _combines_tables(context, inner, period, depth + 1)


def _meaning(view: View) -> tuple[object, ...]:
    return view.text, view.columns, view.security, view.definer
