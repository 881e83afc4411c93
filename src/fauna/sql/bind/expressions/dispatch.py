"""The expression binder, which dispatches on the class of the syntax node."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import Any, Final

from fauna.catalog.expressions import with_sequences_in
from fauna.catalog.schema import Column, Table
from fauna.errors import error, unsupported
from fauna.ir.expressions import ColumnRef, Const, Typed
from fauna.nodes import replace
from fauna.parser import ast
from fauna.parser.trees import walk
from fauna.sql import parameter_substitution
from fauna.sql.bind.binder import Binder, BindQuery
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.expressions.forms import in_form_of
from fauna.sql.bind.expressions.fulltext import match
from fauna.sql.bind.expressions.instants import in_session_zone
from fauna.sql.bind.expressions.literals import known, literal, marker
from fauna.sql.bind.expressions.names import inserted_value, name
from fauna.sql.bind.expressions.operator_nodes import between_node, binary, case, is_node, like_node, unary
from fauna.sql.bind.expressions.row_values import in_list_node
from fauna.sql.bind.expressions.sequences import next_value, set_value
from fauna.sql.bind.expressions.subqueries import exists, in_query, quantified, subquery
from fauna.sql.bind.expressions.variables import assign_variable, body_variable, system_variable, user_variable
from fauna.sql.bind.expressions.windows import aggregate, window
from fauna.sql.bind.queries.functional_indexes import SEARCHING_CLAUSES, indexed_expression
from fauna.sql.bind.queries.grouping import grouping
from fauna.sql.bind.queries.rownum import rownum
from fauna.sql.bind.queries.select_names import SelectNames
from fauna.sql.bind.scope import Scope, ScopeSource
from fauna.sql.bind.security.hashed import check_call, check_uses, hidden, must_not_have
from fauna.sqltypes import Kind, Stored

_NO_ALIASES: Final = SelectNames()


class ExpressionBinder:
    """The binder for expressions within one scope.

    context       the statement's bind context
    scope         the visible names
    bind_query    binds a subquery inside a scope
    aliases       columns of the SELECT that may be named (ORDER BY, GROUP BY) where FROM has no such column
    aggregates    the list that collects aggregates; None refuses them (1111)
    """

    def __init__(
        self,
        context: BindContext,
        scope: Scope,
        bind_query: BindQuery,
        *,
        aliases: SelectNames | None = None,
        aggregates: list[Typed] | None = None,
        windows: dict[str, ast.WindowSpec] | None = None,
    ) -> None:
        self.context = context
        self.scope = scope
        self.bind_query = bind_query
        self.aliases = aliases or _NO_ALIASES
        self.aggregates = aggregates
        self.windows = windows or {}
        self.inserted: Callable[[str], Typed] | None = None
        self.default_of: Callable[[ast.Name], Typed] | None = None
        self._in_call = False  # no index helps there, and a function may examine its argument's expression

    def scalar(self, node: ast.Expr) -> Typed:
        """Bind `node`, which must be a single value; raise SqlError if it is invalid."""
        bind: Callable[[Any, Any], Typed] | None = SYNTAX.get(type(node))
        if bind is None:
            raise unsupported(type(node).__name__)
        bound = bind(self, node) if isinstance(node, (ast.Name, ast.Literal)) else self._computed(bind, node)
        if self.context.trace is not None:
            self.context.trace.values[id(node)] = node, bound
        return bound

    def _computed(self, bind: Callable[[Any, Any], Typed], node: ast.Expr) -> Typed:
        is_argument, self._in_call = self._in_call, isinstance(node, ast.Call)
        try:
            bound = bind(self, node)
        finally:
            self._in_call = is_argument
        if self.context.needed.hashes.named:
            check_uses(bound)
        return indexed_expression(self, node, bound) if self.scope.clause in SEARCHING_CLAUSES and not is_argument else bound

    def constant(self, node: ast.Expr) -> Stored:
        """Return the value of a literal and pin it; None if `node` is not a literal."""
        if isinstance(node, ast.Unary) and node.op == "-":
            value = self.constant(node.operand)
            return -value if isinstance(value, (int, float)) else None
        if isinstance(node, ast.Literal):
            self.pin(node)
            if node.kind is ast.LiteralKind.TRUE:
                return 1
            if node.kind is ast.LiteralKind.FALSE:
                return 0
            return node.value
        if isinstance(node, ast.Known):
            return self.constant(parameter_substitution.literal(node.sql_type, node.value))
        return None

    def pin(self, node: ast.Literal) -> None:
        if node.index is not None:
            self.context.slots.pinned.add(node.index)

    def conditional(self, nodes: Iterable[ast.Expr]) -> list[Typed]:
        """Bind expressions that may not all be evaluated."""
        self.context.conditionals += 1
        try:
            return [self.scalar(node) for node in nodes]
        finally:
            self.context.conditionals -= 1


def _default_value(binder: ExpressionBinder, node: ast.DefaultValue) -> Typed:
    return in_session_zone(binder.context, _stored_default(binder, node))


def _stored_default(binder: ExpressionBinder, node: ast.DefaultValue) -> Typed:
    if node.column is None or binder.default_of is None and not binder.scope.sources and binder.scope.parent is None:
        raise error("PARSE", "DEFAULT", 1)
    if binder.default_of is not None:
        return binder.default_of(node.column)
    column, assigned = binder.scope.before_assignments(node.column.parts)
    binder.context.needed.read(column)
    if not isinstance(column, ColumnRef) or column.column is None:
        raise error("BAD_FIELD", node.column.parts[-1], "field list")
    if not column.column.has_default and not column.column.nullable and not column.column.auto_increment:
        raise error("NO_DEFAULT_FOR_FIELD", column.column.name)
    if column.column.auto_increment:
        return Const(column.type, False, 0)
    if not column.column.default_expr:
        return in_form_of(Const(column.type, True, column.column.default), column.table, column.column)
    if column.table is None and reads_row(binder.context, column.column):
        raise unsupported("DEFAULT() of a view's column whose default names other columns (assign DEFAULT instead)")
    table = column.table or Table("", column.source_name, 0, ())  # of a view, whose row has other columns
    row: list[tuple[str, Typed]] = [
        (c.name, replace(column, type=c.sql_type, nullable=True, physical=c.physical, name=c.name, column=c))
        for c in table.columns
    ]
    value = default_value(binder.context, table, column.column, assigned if assigned and column.table else row)
    assert value is not None
    return in_form_of(value, column.table, column.column)


def _cast(binder: Binder, node: ast.Cast) -> Typed:
    from fauna.sql.bind.expressions import functions as core

    operand = binder.scalar(node.operand)
    must_not_have("CAST", [operand])
    return core.cast(binder.context, operand, node.to)


def _convert_using(binder: Binder, node: ast.ConvertUsing) -> Typed:
    from fauna.sql.bind.expressions import functions as core

    operand = binder.scalar(node.operand)
    must_not_have("CONVERT", [operand])
    return core.convert_using(binder.context, operand, node.charset)


def _collate(binder: Binder, node: ast.Collate) -> Typed:
    from fauna.sql.bind.expressions import functions as core

    operand = binder.scalar(node.operand)
    return operand if hidden(operand) is not None else core.collate(binder.context, operand, node.collation)


_OF_QUERY: Final = {"GROUPING": grouping, "ROWNUM": rownum}
"""Functions whose value depends on the query that they are in.  A stored function of the same name comes first."""


def _is_stored_function(context: BindContext, name: str) -> bool:
    return context.catalog.routine("FUNCTION", context.scope.database or "", name) is not None


def _call(binder: Binder, node: ast.Call) -> Typed:
    from fauna.sql.bind.expressions import functions as core
    from fauna.sql.bind.expressions.expression_text import with_overflow_text

    if node.schema is None and node.name in _OF_QUERY and not _is_stored_function(binder.context, node.name):
        return _OF_QUERY[node.name](binder, node)
    bound = check_call(node.name, core.bind_call(binder, node))
    return with_overflow_text(bound, node, binder.scope, binder.context.slots)


def _refused(binder: Binder, node: ast.Expr) -> Typed:
    if isinstance(node, ast.RowExpr):
        raise error("OPERAND_COLUMNS", 1)
    raise unsupported({"Star": "*"}.get(type(node).__name__, type(node).__name__))


SYNTAX: Final[dict[type[ast.Expr], Callable[[Any, Any], Typed]]] = {
    ast.Literal: literal,
    ast.Marker: marker,
    ast.Variable: body_variable,
    ast.Known: known,
    ast.Name: name,
    ast.UserVariable: user_variable,
    ast.AssignVariable: assign_variable,
    ast.SystemVariable: system_variable,
    ast.DefaultValue: _default_value,
    ast.InsertedValue: inserted_value,
    ast.NextValue: next_value,
    ast.SetValue: set_value,
    ast.Unary: unary,
    ast.Binary: binary,
    ast.IsTest: is_node,
    ast.Between: between_node,
    ast.InList: in_list_node,
    ast.InQuery: in_query,
    ast.Like: like_node,
    ast.Case: case,
    ast.Cast: _cast,
    ast.ConvertUsing: _convert_using,
    ast.Collate: _collate,
    ast.Call: _call,
    ast.AggregateCall: aggregate,
    ast.WindowCall: window,
    ast.Subquery: subquery,
    ast.Exists: exists,
    ast.Quantified: quantified,
    ast.RowExpr: _refused,
    ast.Match: match,
    ast.Star: _refused,
}


def _no_subquery(*_: object) -> Any:
    raise unsupported("a subquery in a DEFAULT")


def reads_row(context: BindContext, column: Column) -> bool:
    """Return whether the column's default names other columns."""
    if "`" not in column.default_expr:  # the catalog quotes every name
        return False
    return any(isinstance(node, ast.Name) for node in walk(context.parse_view(f"SELECT {column.default_expr}")))


def default_value(context: BindContext, table: Table, column: Column, row: Sequence[tuple[str, Typed]] = ()) -> Typed | None:
    """Return the column's DEFAULT, or None if it has none and must be given.  row: the columns that it may name."""
    from fauna.sql.bind.expressions.assignment import stored

    if column.default_expr:
        query = context.parse_view(f"SELECT {column.default_expr}")
        assert isinstance(query, ast.Select)
        if context.trace is not None:
            context.trace.stored.append(query)
        own = replace(context, slots=type(context.slots)(), scope=context.scope.for_stored_text())
        scope = Scope([ScopeSource(table.name, table.schema, "", list(row))])
        value = ExpressionBinder(own, scope, _no_subquery).scalar(with_sequences_in(query.items[0].expr, table.schema))
        return stored(context, value, table, column)
    if column.has_default:
        value = Const(column.sql_type, column.nullable, column.default)
        return stored(context, value, table, column, insert=True) if column.is_hashed else value
    if column.nullable or column.auto_increment:
        return Const(column.sql_type, True, None)
    if column.sql_type.kind is Kind.ENUM:
        return Const(column.sql_type, False, 1)
    return None
