"""Row policies (row-level security): the condition that a table's rows must meet for a given reader or writer.

The condition is bound where the table is named and becomes part of the statement, so it applies wherever the rows go.  As in
PostgreSQL, a row is allowed if any permissive policy allows it and no restrictive one forbids it; without a permissive policy
no row is allowed.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Final, Literal

from fauna.access.subjects import Subject, current_role
from fauna.catalog.lineage import present_table
from fauna.catalog.policies import Policy
from fauna.catalog.schema import Column, Table
from fauna.errors import CONDITIONS, SqlError, error
from fauna.ir.expressions import ColumnRef, Const, QueryOp, Typed, all_of
from fauna.parser import ast
from fauna.parser.trees import replaced, walk
from fauna.sql.bind.binder import BindQuery
from fauna.sql.bind.bound_trees import everything
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.expressions.coerce import to_boolean
from fauna.sql.bind.expressions.dispatch import ExpressionBinder
from fauna.sql.bind.expressions.instants import in_session_zone
from fauna.sql.bind.expressions.operators import any_of
from fauna.sql.bind.scope import Scope, ScopeSource
from fauna.sql.bind.security.barrier import quietly
from fauna.sql.bind.security.contexts import in_policy
from fauna.sql.convert.specs import rounding_fractions
from fauna.sql.runtime.declared import TEXTUAL
from fauna.sqltypes import BOOL_TYPE

Command = Literal["SELECT", "INSERT", "UPDATE", "DELETE"]
Columns = Sequence[tuple[str, Typed]]
BindIn = Callable[[BindContext], BindQuery]
"""A factory for the binder of a policy's subqueries, which have their own context."""

CHANGES: Final = ("fauna", "changes")
LOCKING_READ: Final[tuple[Command, ...]] = ("SELECT", "UPDATE")  # the commands whose policies apply to it
_RECURSION: Final = CONDITIONS["POLICY_RECURSION"][0]
_UNSUPPORTED: Final = CONDITIONS["NOT_SUPPORTED_YET"][0]
_NOTHING: Final = Const(BOOL_TYPE, False, 0)
_NO_COLUMNS: Final[Mapping[int, Typed]] = {}
_OWN: Final = frozenset({"CURRENT_USER", "CURRENT_ROLE"})


def allowed(context: BindContext, table: Table, columns: Columns, command: Command, bind_in: BindIn) -> Typed | None:
    """Return the USING condition for existing rows; None if all are allowed.  columns: by their current names."""
    policies = _that_hold(context, table, command)
    if policies is not None and _computes(table):
        context.needed.concealed.add(table.id)
    return None if policies is None else _met(context, table, columns, [(each, each.using) for each in policies], bind_in)


def _computes(table: Table) -> bool:
    """Tell whether reading a row may compute a column.  The history computes even stored ones that were added later."""
    return any(column.generated for column in table.columns)


def may_be_written(context: BindContext, table: Table, columns: Columns, command: Command, bind_in: BindIn) -> Typed | None:
    """Return the WITH CHECK condition for new rows.  columns: their values."""
    policies = _that_hold(context, table, command)
    if policies is None:
        return None
    return _met(context, table, columns, [(each, each.check or each.using) for each in policies], bind_in)


def may_differ(context: BindContext, table: Table, set_: set[str], *, seen: bool) -> bool:
    """Return whether the policies' verdict on a row may change when these columns (lower-case names) are set."""
    found = list(_that_hold(context, table, "UPDATE") or ())
    if any(policy.check not in ("", policy.using) for policy in found):
        return True
    found += _that_hold(context, table, "SELECT") or () if seen else ()
    generated = {column.name.lower() for column in table.columns if column.generated}
    return not names_read(context, found).isdisjoint(set_ | generated)


def names_read(context: BindContext, policies: Iterable[Policy]) -> set[str]:
    """Return the lower-case column names in the USING conditions."""
    return {node.parts[-1].lower() for p in policies for node in walk(_parsed(context, p.using)) if isinstance(node, ast.Name)}


def _parsed(context: BindContext, text: str) -> ast.Expr:
    query = context.parse_view(f"SELECT {text or 0}")
    assert isinstance(query, ast.Select)
    return query.items[0].expr


def _that_hold(context: BindContext, table: Table, command: Command) -> list[Policy] | None:
    """Return the table's policies for the current user or the enclosing view's definer; None if access is unrestricted."""
    subject = context.policies.subject
    found = policies_for(subject, table, command) if subject is not None else None
    if found is None:
        return None
    if table.id in context.policies.applying:
        raise error("POLICY_RECURSION", f"{table.schema}.{table.name}")
    return found


def policies_for(subject: Subject, table: Table, command: Command) -> list[Policy] | None:
    """Return the policies that apply to the subject; None if access is unrestricted."""
    if not table.row_security.enabled or table.temporary:
        return None
    if subject.bypasses_policies(table):
        return None
    return [
        policy for policy in table.row_security.policies
        if policy.command in (command, "ALL") and (not policy.to or subject.is_among(policy.to, restrictive=policy.restrictive))
    ]  # fmt: skip


def updates_hidden_rows(subject: Subject, table: Table) -> bool:
    """Tell whether the subject may be able to update rows that it cannot read."""
    updating = policies_for(subject, table, "UPDATE")
    return bool(updating) and updating != policies_for(subject, table, "SELECT")


def _met(context: BindContext, table: Table, columns: Columns, policies: Iterable[tuple[Policy, str]], bind_in: BindIn) -> Typed:
    permissive: list[Typed] = []
    restrictive: list[Typed] = []
    for policy, text in policies:
        if text:
            (restrictive if policy.restrictive else permissive).append(_bound(context, table, columns, policy, text, bind_in))
    context.guards += 1
    if not permissive:
        return _NOTHING
    return all_of([permissive[0] if len(permissive) == 1 else any_of(permissive), *restrictive])


def _bound(context: BindContext, table: Table, columns: Columns, policy: Policy, text: str, bind_in: BindIn) -> Typed:
    from fauna.sql.bind.secrets.conditions import policy_on_authority

    inner = in_policy(context, table)
    scope = Scope(clause="POLICY")
    scope.add(ScopeSource(table.name, table.schema, "", [(name, _unmasked(node)) for name, node in columns]))
    expr = _of_reader(context, _parsed(context, text))
    try:
        with rounding_fractions(False):
            node = to_boolean(ExpressionBinder(inner, scope, bind_in(inner)).scalar(expr))
    except SqlError as problem:
        if problem.errno in (_RECURSION, _UNSUPPORTED):
            raise
        raise error("POLICY_INVALID", policy.name, table.schema, table.name, problem.message) from None
    if _may_be_captured(table, columns, expr, node):
        raise error("POLICY_INVALID", policy.name, table.schema, table.name, f"a subquery reuses the name '{table.name}'")
    if inner.needed.has_side_effects:  # the conversion of a function's argument can quote a hidden row's value
        context.needed.concealed.add(table.id)
    if inner.needed.has_secrets():
        node = policy_on_authority(inner, node, policy.author)
        if inner.needed.has_side_effects:
            context.needed.policy_secrets += [(policy.author, each) for each in inner.needed.secrets_read()]
    context.alias_count, context.volatile = inner.alias_count, context.volatile or inner.volatile
    context.needed.take(inner.needed, besides=table)
    return quietly(node)


def _may_be_captured(table: Table, columns: Columns, expr: ast.Expr, bound: Typed) -> bool:
    """Tell whether a secret column of the table may stand in for a column that a subquery's table of the same name has lost.

    The author's DECRYPT was checked only for the names that meant the table's columns when the policy was defined."""
    named = [each for each in walk(expr) if isinstance(each, (ast.NamedTable, ast.DerivedTable, ast.JsonTable))]
    aliases = {each.alias or isinstance(each, ast.NamedTable) and each.table.name for each in named}
    if table.name not in aliases:
        return False
    secrets = [node for name, node in columns if (column := table.column(name)) is not None and column.secret]
    places = {(each.source, each.physical) for each in everything(tuple(secrets)) if isinstance(each, ColumnRef)}
    inner = [part for each in everything(bound) if isinstance(each, QueryOp) for part in everything(each.query)]
    return any(isinstance(each, ColumnRef) and (each.source, each.physical) in places for each in inner)


def _unmasked(node: Typed) -> Typed:
    return replace(node, unmasked=True) if isinstance(node, ColumnRef) else node


def _of_reader(context: BindContext, expr: ast.Expr) -> ast.Expr:
    """Replace CURRENT_USER() and CURRENT_ROLE() with the subject's values, which in a view are the definer's."""
    subject = context.policies.subject
    assert subject is not None
    names = {"CURRENT_USER": "@".join(subject.name), "CURRENT_ROLE": current_role(subject.name, subject.role)}

    def own(node: object) -> object | None:
        if not isinstance(node, ast.Call) or node.name not in _OWN:
            return None
        name = names[node.name]
        return ast.Literal(ast.LiteralKind.NULL if name is None else ast.LiteralKind.STRING, name)

    changed = replaced(expr, own)
    assert isinstance(changed, ast.Expr)
    return changed


def has_hidden_rows(context: BindContext) -> bool:
    """Tell whether policies restrict the reader in any table that has been bound."""
    subject = context.policies.subject
    return subject is not None and any(policies_for(subject, table, "SELECT") is not None for table, _ in context.tables.values())


def reject_if_policies_apply(context: BindContext) -> None:
    """Raise error 1142 if policies restrict the subject on any table, for sources that expose the rows of all tables."""
    subject, past = context.policies.subject, context.times.past
    if subject is None or subject.holds_everything:
        return
    context.volatile = True  # without policies in the present catalog, plans are not cached by subject
    for table in (*context.catalog.secured_tables(), *(past.dropped_with_policies() if past is not None else ())):
        if not subject.bypasses_policies(table):
            raise error("POLICY_HOLDS", "fauna.changes", table.schema, table.name)


def as_now(
    context: BindContext, now: Table, columns: Columns, computed: Mapping[int, Typed] = _NO_COLUMNS
) -> tuple[Table, Columns]:
    """Return the table whose policies hold for rows of the past, and its columns in such a row.

    now: the latest definition of their table.  A dropped table without policies has those of the table that took its name.
    computed: those of `columns` that are expressions, by their numbers."""
    from fauna.sql.bind.writes.generated_columns import bind_row, generated_value

    named = context.catalog.relation(now.schema, now.name)
    home = named if not now.row_security.enabled and isinstance(named, Table) and named.row_security.enabled else now
    if not home.row_security.enabled:
        return home, columns
    if context.scope.subject is None:  # no table has policies now, so plans are not cached by subject
        context.volatile = True
    is_same = home is now
    if context.policies.subject is not None and present_table(context.catalog, home) is None:
        home = _with_lost_grantees(home, context.policies.subject)
    numbers = {**computed, **{node.column.number: node for _, node in columns if isinstance(node, ColumnRef) and node.column}}
    names = {name.lower(): node for name, node in columns}
    found = [numbers.get(c.number) if is_same else names.get(c.name.lower()) for c in home.columns]
    then = {c.name: _column_then(context, c, node, columns) for c, node in zip(home.columns, found, strict=True)}

    def value(column: Column, scope: Scope) -> Typed:
        if is_same and column.generated and not column.stored:  # adding or changing such a column writes no row version
            return generated_value(context, home, column, scope)
        return _unmasked(then[column.name])

    return home, bind_row(home, value)


def _with_lost_grantees(dropped: Table, subject: Subject) -> Table:
    """Apply a restrictive policy to everyone if an account that it names is gone: RENAME USER cannot update a dropped table."""
    security = dropped.row_security
    policies = [
        replace(each, to=()) if each.restrictive and not subject.knows_all(each.to) else each for each in security.policies
    ]
    return replace(dropped, row_security=replace(security, policies=tuple(policies)))


def _column_then(context: BindContext, column: Column, found: Typed | None, columns: Columns) -> Typed:
    """Return a column's value in a historical row, in its current type and collation; NULL if the row predates the column."""
    from fauna.sql.bind.expressions.later_types import in_later_type
    from fauna.sql.bind.queries.system_time import known_to_policies

    if found is None:
        return Const(column.sql_type, True, None)
    found = known_to_policies(found, columns)
    if found.type != column.sql_type or column.type_changes or column.declared in TEXTUAL:
        found = in_later_type(replace(found, unwritten=True, unmasked=True) if isinstance(found, ColumnRef) else found, column)
    return found if isinstance(found, ColumnRef) else in_session_zone(context, found)
