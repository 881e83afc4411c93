"""Subqueries as values, EXISTS, IN and ANY."""

from __future__ import annotations

from fauna.errors import error, unsupported
from fauna.ir.expressions import (
    VARYING_CALL,
    AggregateOp,
    BoundQuery,
    BoundSelect,
    BoundValues,
    ColumnRef,
    Const,
    DerivedSource,
    Op,
    OutputColumn,
    QueryOp,
    TableSource,
    Typed,
    all_of,
    conjuncts,
    has_window_call,
    is_random_call,
    is_volatile_call,
)
from fauna.ir.operations import Among, AnyRow, Case, Comparison, Exists, Extreme, InSubquery, OneValue, OnlyValue
from fauna.nodes import replace
from fauna.parser import ast
from fauna.parser.trees import walk
from fauna.sql.bind.binder import Binder
from fauna.sql.bind.bound_trees import contains, everything, sources_read
from fauna.sql.bind.call_effects import has_call_with_effects
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.expressions.coerce import members_as_text, unrounded
from fauna.sql.bind.expressions.extracted import compared_as
from fauna.sql.bind.expressions.forms import output_form
from fauna.sql.bind.expressions.instants import INSTANT, column_in_session_zone, in_session_zone, with_instants
from fauna.sql.bind.expressions.merge import NOT_FIXED, is_coercible, is_explicit, is_implicit
from fauna.sql.bind.expressions.operators import any_of, compare, is_test, not_
from fauna.sql.bind.expressions.quotients import as_quotient, before_rounding, keeps_digits
from fauna.sql.bind.expressions.volatile import evaluated_once
from fauna.sql.bind.queries.outer_references import as_subquery_operand
from fauna.sql.bind.queries.terms import mentions
from fauna.sql.bind.security.barrier import as_materialized
from fauna.sql.bind.security.hashed import must_not_have
from fauna.sqltypes import BOOL_TYPE, CHARS, FLOATS

_SWAPPED = {"=": "<>", "<>": "=", "<": ">=", ">=": "<", ">": "<=", "<=": ">"}


def subquery(binder: Binder, node: ast.Subquery) -> Typed:
    return members_as_text(only_value(value_query(binder, node)))


def value_query(binder: Binder, node: ast.Subquery) -> BoundQuery:
    """Bind a subquery that gives a value or a row.  It runs for each row if its result may vary or it has an effect."""
    query = _bind_subquery(binder, node.query)
    is_volatile = any(_is_varying(part) or _has_effect(binder, part) for part in everything(query))
    return _for_each_row(binder, query) if is_volatile else query


def _is_varying(node: object) -> bool:
    return is_random_call(node) or isinstance(node, Op) and node.name == VARYING_CALL


def _bind_subquery(binder: Binder, node: ast.Query) -> BoundQuery:
    """Bind a subquery.  It runs for each row if it reads a user variable that the enclosing statement sets."""
    query = binder.bind_query(node, binder.scope)
    if not binder.context.volatile:
        return query
    changing = binder.context.users.are_set_by(binder.context.statement).keys()
    parts = list(walk(node)) if changing else []
    read = {part.name.lower() for part in parts if isinstance(part, ast.UserVariable)}
    own = {part.name.lower() for part in parts if isinstance(part, ast.AssignVariable)}
    return _for_each_row(binder, query) if changing & (read - own) else query


def _for_each_row(binder: Binder, query: BoundQuery) -> BoundQuery:
    """Correlate a subquery such as `(SELECT UUID())` with the enclosing row.  The engine would evaluate it once for all rows."""
    if binder.scope.clause not in ("SET", "SELECT", "WHERE", "ORDER") or not isinstance(query, BoundSelect):
        return query
    columns = [node for source in binder.scope.sources for _, node in source.columns if isinstance(node, ColumnRef)]
    column = next((each for each in columns if each.column is None or not each.column.secret), None)
    if column is None:
        return query
    outer = replace(column, outer=True)
    always = Op(BOOL_TYPE, False, "<=>", (outer, outer), Comparison("<=>"))
    return replace(query, where=always if query.where is None else all_of([query.where, always]))


def _has_effect(binder: Binder, node: object) -> bool:
    return is_volatile_call(node) and isinstance(node, Op) and (node.name == ":=" or has_call_with_effects(binder.context, node))


def only_value(query: BoundQuery) -> Typed:
    """Return the value of a query of one column: NULL without a row, error 1242 with several."""
    if len(query.outputs) != 1:
        raise error("OPERAND_COLUMNS", 1)
    output = query.outputs[0]
    quotient = before_rounding(output.expr)
    if quotient is not None and isinstance(query, BoundSelect) and keeps_digits(quotient, query):
        return as_quotient(only_value(_unrounded_at(query, 0, quotient)), quotient.type)
    if at_most_one_row(query):
        value = QueryOp(output.expr.type, True, "SUBQUERY", (), OneValue(), query)
        # MariaDB replaces a subquery that has only a select list by its expression.
        return compared_as(output.expr, value) if query == BoundSelect(query.outputs) else value
    return QueryOp(output.expr.type, True, "SUBQUERY", (), OnlyValue(output.alias), query)


def _unrounded_at(query: BoundSelect, place: int, quotient: Typed) -> BoundSelect:
    """Return the query with all digits of the quotient that one of its columns displays.  Its order stays."""
    outputs = [replace(each, expr=unrounded(quotient)) if at == place else each for at, each in enumerate(query.outputs)]
    order = [replace(key, position=0) if key.expr is not None else key for key in query.order_by]
    return replace(query, outputs=tuple(outputs), order_by=tuple(order))


def _with_compared_digits(query: BoundQuery, operands: list[Typed]) -> BoundQuery:
    """Keep the hidden digits of the quotients that IN or ANY compares with a DOUBLE or a text."""
    for place, operand in enumerate(operands):
        quotient = before_rounding(query.outputs[place].expr)
        is_inexact = operand.type.kind in CHARS or operand.type.kind in FLOATS and operand.type.scale >= NOT_FIXED
        if is_inexact and quotient is not None and isinstance(query, BoundSelect) and keeps_digits(quotient, query):
            query = _unrounded_at(query, place, quotient)
    return query


def columns_of(context: BindContext, query: BoundQuery, alias: str) -> list[Typed]:
    """Return the columns of the query as those of a derived table, with TIMESTAMPs in the session's time zone."""
    return [column_in_session_zone(context, _column_of(output, alias, nullable=True)) for output in query.outputs]


def _column_of(output: OutputColumn, alias: str, *, nullable: bool) -> ColumnRef:
    return ColumnRef(
        output.expr.type, nullable, alias, output.alias, output.name,
        form=output_form(output), coercible=is_coercible(output), implicit=is_implicit(output), explicit=is_explicit(output),
    )  # fmt: skip


def _compared_value(context: BindContext, output: OutputColumn, column: ColumnRef) -> Typed:
    """Return the subquery's column in the form that IN and ANY compare."""
    return in_session_zone(context, column) if output.form == INSTANT else compared_as(output.expr, column)


def value_over(query: BoundQuery, alias: str, value: Typed) -> Typed:
    """Return an expression over the `columns_of` the only row of the query."""
    return only_value(BoundSelect((OutputColumn("", "k1", value),), DerivedSource(query, alias)))


def row_of(binder: Binder, query: BoundQuery) -> list[Typed]:
    """Return each value of a subquery that stands for a row."""
    if len(query.outputs) == 1:
        return [members_as_text(only_value(query))]
    alias, query = binder.context.new_alias(), with_instants(binder.context, query)
    return [value_over(query, alias, column) for column in columns_of(binder.context, query, alias)]


def _operands(binder: Binder, node: ast.Expr) -> list[Typed]:
    """Bind the left side of IN, which may be a row."""
    if isinstance(node, ast.Subquery):
        return row_of(binder, value_query(binder, node))
    items = node.items if isinstance(node, ast.RowExpr) else (node,)
    return [as_subquery_operand(binder.context, binder.scope, binder.scalar(item)) for item in items]


def exists(binder: Binder, node: ast.Exists) -> Typed:
    query = _bind_subquery(binder, _without_star(node.query))
    return QueryOp(BOOL_TYPE, False, "EXISTS", (), Exists(), query)


def _without_star(query: ast.Query) -> ast.Query:
    """Replace the `*` of an EXISTS, which reads no column and so requires no privilege on all of them."""
    if not isinstance(query, ast.Select) or query.source is None or [item.expr for item in query.items] != [ast.Star()]:
        return query
    if query.distinct or query.group_by or query.having is not None or query.order_by:
        return query
    return replace(query, items=(ast.SelectItem(ast.Literal(ast.LiteralKind.NULL, None), "1", "1"),))


def in_query(binder: Binder, node: ast.InQuery) -> Typed:
    operands = _operands(binder, node.operand)
    query = with_instants(binder.context, _bind_subquery(binder, node.query))
    if len(query.outputs) != len(operands):
        raise error("OPERAND_COLUMNS", len(operands))
    query = _with_compared_digits(query, operands)
    alias = binder.context.new_alias()
    left: list[Typed] = []
    right: list[Typed] = []
    collations: list[str] = []
    plain = True
    for given, output in zip(operands, query.outputs, strict=True):
        column = _column_of(output, alias, nullable=output.expr.nullable)
        value = _compared_value(binder.context, output, column)
        must_not_have("IN (SELECT …)", [given, output.expr])
        test = compare(binder.context, "=", given, value)
        assert isinstance(test, Op) and isinstance(test.operation, Comparison)
        left.append(test.args[0])
        collations.append(test.operation.collation)
        right.append(test.args[1])
        plain = plain and test.args[1] is column
    word = "NOT IN" if node.negated else "IN"
    among = InSubquery(Among(tuple(collations), node.negated), "" if plain else alias)
    return QueryOp(BOOL_TYPE, True, word, tuple(left if plain else left + right), among, query)


def quantified(binder: Binder, node: ast.Quantified) -> Typed:
    if node.op == "=" and node.quantifier == "ANY":
        return in_query(binder, ast.InQuery(node.left, node.query))
    if node.op == "<>" and node.quantifier == "ALL":
        return in_query(binder, ast.InQuery(node.left, node.query, True))
    if node.quantifier == "ALL":
        return not_(quantified(binder, ast.Quantified(_SWAPPED[node.op], node.left, "ANY", node.query)))
    guards = binder.context.guards
    query = with_instants(binder.context, _bind_subquery(binder, node.query))
    if len(query.outputs) != 1:
        raise error("OPERAND_COLUMNS", 1)
    is_guarded = binder.context.guards > guards
    given = as_subquery_operand(binder.context, binder.scope, binder.scalar(node.left))
    query = _with_compared_digits(query, [given])
    if is_guarded:  # the engine would test the comparison on rows that a policy hides
        query = as_materialized(binder.context, query)
    alias = binder.context.new_alias()
    output = query.outputs[0]
    column = _column_of(output, alias, nullable=True)
    must_not_have(node.quantifier, [given, output.expr])
    value = _compared_value(binder.context, output, column)
    if has_window_call(given) or contains(given, is_volatile_call):
        return evaluated_once(
            binder.context, given, lambda left: _by_extremes(compare(binder.context, node.op, left, value), query, alias)
        )
    test = compare(binder.context, node.op, given, value)
    if isinstance(test, Op) and isinstance(test.operation, Comparison) and _has_fixed_extremes(test, query):
        return _by_extremes(test, query, alias)
    return QueryOp(BOOL_TYPE, True, "ANY", (test,), AnyRow(alias), query)


def _has_fixed_extremes(test: Op, query: BoundQuery) -> bool:
    """Return whether the least and the greatest value of the query can be computed once, instead of a search for each row.

    `_by_extremes` repeats the query and the left operand, so both must be deterministic and without subqueries."""
    if test.name == "<=>" or not sources_read(test.args[0]):
        return False
    for part in everything((test, query)):
        if isinstance(part, QueryOp) or isinstance(part, Op) and not part.deterministic or getattr(part, "limit", None):
            return False
    return not any(isinstance(part, ColumnRef) and part.outer for part in everything(query))


def _by_extremes(test: Typed, query: BoundQuery, alias: str) -> Typed:
    """Bind `left op ANY (query)` with `left` outside the subquery, by comparing it with the least and the greatest value.

    test  the comparison of `left` with the query's column"""
    if not isinstance(test, Op) or not isinstance(test.operation, Comparison) or test.name == "<=>":
        raise unsupported("this comparison of a window function or a random value with ANY or ALL; compute it in a derived table")
    (operand, values), collation = test.args, _collation_of(test)

    def extreme(of: Typed, name: str, by: str) -> Typed:
        aggregate = AggregateOp(of.type, True, name, (of,), Extreme(name == "MAX", by))
        return only_value(BoundSelect((OutputColumn("", "k1", aggregate),), DerivedSource(query, alias), aggregate=True))

    ends = {">": ("MIN",), ">=": ("MIN",), "<": ("MAX",), "<=": ("MAX",)}.get(test.name, ("MIN", "MAX"))
    holds = any_of([replace(test, args=(operand, extreme(values, name, collation))) for name in ends])
    is_unknown = any_of([is_test(operand, "NULL", False), extreme(is_test(values, "NULL", False), "MAX", "")])
    is_empty = not_(QueryOp(BOOL_TYPE, False, "EXISTS", (), Exists(), query))
    results = [Const(BOOL_TYPE, True, each) for each in (0, 1, None, 0)]
    return Op(BOOL_TYPE, True, "CASE", (is_empty, holds, is_unknown, *results), Case())


def _collation_of(test: Op) -> str:
    """Return the collation by which a comparison of texts is made.  It names none if it uses that of its left column."""
    named, left = test.operation.collation if isinstance(test.operation, Comparison) else "", test.args[0].type
    return named or (left.collation if left.kind in CHARS else "")


def at_most_one_row(query: BoundQuery) -> bool:
    """Return whether `query` has at most one row: an aggregate without GROUP BY, LIMIT 1, no FROM, or a whole unique key
    fixed.
    """
    if isinstance(query, BoundValues):
        return len(query.rows) == 1
    if isinstance(query.limit, Const) and query.limit.value in (0, 1):
        return True
    if not isinstance(query, BoundSelect):
        return False
    if query.source is None or query.aggregate and not query.group_by:
        return True
    return is_unique_lookup(query)


def is_unique_lookup(query: BoundSelect) -> bool:
    """Tell whether the query reads one table, and its WHERE fixes a whole unique key."""
    if not isinstance(query.source, TableSource) or query.where is None or query.group_by:  # ROLLUP adds rows
        return False
    fixed = set()
    for term in conjuncts(query.where):
        if not isinstance(term, Op) or term.name != "=" or contains(term, is_volatile_call):
            continue
        for one, other in (term.args, term.args[::-1]):
            if isinstance(one, ColumnRef) and one.source == query.source.alias and not mentions(other, query.source.alias):
                # Under another collation, several values of the key can be equal.
                if one.type.kind not in CHARS or one.column is not None and _collation_of(term) == one.column.sql_type.collation:
                    fixed.add(one.name.lower())
    return any(
        index.unique and all(p.length is None and p.column.lower() in fixed for p in index.parts)
        for index in query.source.table.indexes
    )
