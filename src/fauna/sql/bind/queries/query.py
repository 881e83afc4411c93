"""Queries: FROM, WHERE, GROUP BY, HAVING, ORDER BY, set operations, CTEs, views."""

from __future__ import annotations

from collections.abc import Callable, Container, Mapping
from dataclasses import field
from functools import partial
from typing import Final

from fauna.catalog.schema import Catalog, Sequence, Table, View
from fauna.errors import SqlError, error, unsupported
from fauna.ir.expressions import (
    AggregateOp,
    BoundCte,
    BoundQuery,
    BoundSelect,
    BoundSetOperation,
    BoundValues,
    ColumnRef,
    Const,
    CteSource,
    DerivedSource,
    JoinSource,
    Op,
    OrderKey,
    OutputColumn,
    QueryOp,
    Slot,
    Source,
    TableSource,
    Typed,
    WindowOp,
    all_of,
    has_aggregate,
    has_lateral,
    has_window_call,
    is_random_call,
    same_value,
)
from fauna.ir.operations import Named
from fauna.nodes import immutable, mutable, replace
from fauna.parser import ast
from fauna.parser.trees import walk
from fauna.sql.bind.bound_trees import everything, is_correlated, sources_read
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.expressions.coerce import coercible_as_text, shown, to_boolean, to_integer
from fauna.sql.bind.expressions.declared import as_declared, common_word
from fauna.sql.bind.expressions.dispatch import ExpressionBinder
from fauna.sql.bind.expressions.extracted import merged_form
from fauna.sql.bind.expressions.forms import JSON_TYPED, common_form, exact_form, output_form
from fauna.sql.bind.expressions.fulltext import most_relevant_first
from fauna.sql.bind.expressions.instants import (
    INSTANT,
    column_in_session_zone,
    instant_places,
    ordered_by_instants,
    with_instants,
)
from fauna.sql.bind.expressions.json_comparison import grouped_by_json_value
from fauna.sql.bind.expressions.merge import aggregate_collation, is_coercible, is_explicit, is_implicit, with_own_coercibility
from fauna.sql.bind.expressions.names import loaded
from fauna.sql.bind.expressions.operators import compare
from fauna.sql.bind.expressions.ordering import sorted_by
from fauna.sql.bind.expressions.quotients import (
    as_stored_item,
    before_rounding,
    item_quotient,
    keeps_digits,
    read_column,
    with_hidden_digits,
)
from fauna.sql.bind.expressions.sequences import sequence_row
from fauna.sql.bind.expressions.subqueries import at_most_one_row
from fauna.sql.bind.expressions.unify import unified
from fauna.sql.bind.expressions.volatile import any_volatile, has_random_column
from fauna.sql.bind.expressions.windows import check_unused_windows, named_windows, select_item
from fauna.sql.bind.queries.grouping import check_grouping, with_shared_literals
from fauna.sql.bind.queries.index_conditions import with_index_conditions, with_zero_dates_as_null
from fauna.sql.bind.queries.info_lookups import info_source, with_lookups
from fauna.sql.bind.queries.joins import expand_star, merge_columns
from fauna.sql.bind.queries.key_order import with_ordered_values
from fauna.sql.bind.queries.lateral import by_position, check_reach, is_lateral, lateral_scope, lateral_source, packed_rows
from fauna.sql.bind.queries.number_rows import number_rows
from fauna.sql.bind.queries.outer_references import selected_column, with_anchor
from fauna.sql.bind.queries.select_names import HavingNames, SelectNames
from fauna.sql.bind.queries.select_stages import in_stages
from fauna.sql.bind.queries.sorted_first import may_sort_first, sorted_first
from fauna.sql.bind.queries.spatial import nearby
from fauna.sql.bind.queries.ties import with_ties
from fauna.sql.bind.queries.times import Period
from fauna.sql.bind.queries.variable_conditions import depends_on_plan, is_fed_back, tests_of_query
from fauna.sql.bind.queries.view_order import inherited_order
from fauna.sql.bind.scope import Allowed, Scope, ScopeSource, SelectState
from fauna.sql.bind.security.barrier import (
    after_grouping,
    allowed_or_none,
    among_allowed,
    as_materialized,
    behind,
    fenced,
    is_leakproof_over,
    reads_computed,
)
from fauna.sql.bind.security.contexts import VIEW_DEPTH_MAX, in_view, past_of_table, past_of_view
from fauna.sql.bind.security.deferred_predicates import defer_hash_comparisons
from fauna.sql.bind.security.hashed import kept, must_not_have, origin_of
from fauna.sql.bind.security.required_privileges import INFORMATION_SCHEMA
from fauna.sql.bind.security.row_policies import CHANGES, LOCKING_READ, allowed, has_hidden_rows, reject_if_policies_apply
from fauna.sql.bind.table_columns import TableColumns, table_columns
from fauna.sql.functions.letters import is_merged_boolean
from fauna.sql.information_schema.performance_schema import no_rows
from fauna.sql.runtime.declared import DECLARED, TEXTUAL
from fauna.sqltypes import BIGINT_TYPE, CHARS, INT64_MAX, Kind, SqlType, Stored

NON_UNIQ: Final = 1052


@immutable
class VisibleCte:
    """A CTE in scope.  cte, ctes: its definition and the CTEs visible there, for FOR SYSTEM_TIME; None if it is recursive."""

    sql_name: str
    columns: tuple[OutputColumn, ...]
    cte: ast.Cte | None = None
    ctes: Mapping[str, VisibleCte] = field(default_factory=dict)
    body: BoundQuery | None = None


@mutable
class QueryBinder:
    """The binder for the queries of one statement.  ctes: the common table expressions in scope, by lower-case name."""

    context: BindContext
    ctes: dict[str, VisibleCte] = field(default_factory=dict)

    # ── entry ──

    def bind(self, query: ast.Query, parent: Scope | None = None) -> BoundQuery:
        """Bind `query`, inside `parent` if it is a subquery."""
        with_: ast.With | None = getattr(query, "with_", None)
        if with_ is not None:
            bound = self._bind_with(with_, query, parent)
        elif isinstance(query, (ast.Select, ast.SetOperation, ast.ValuesQuery)):
            bound = ordered_by_instants(self.context, self._bind_body(query, parent))
            bound = with_ties(self.context, bound) if query.limit is not None and query.limit.ties else bound
        else:
            raise unsupported(type(query).__name__)
        if self.context.trace is not None:
            self.context.trace.queries[id(query)] = query, bound
        return bound

    def _bind_body(self, query: ast.Select | ast.SetOperation | ast.ValuesQuery, parent: Scope | None) -> BoundQuery:
        if isinstance(query, ast.Select):
            return self._bind_select(query, parent)
        if any(isinstance(node, ast.Query) for node in walk(query.order_by)):  # a subquery needs an alias to name the columns
            rows = ast.DerivedTable(replace(query, order_by=(), limit=None, with_=None), ast.PARENTHESIZED)
            items = (ast.SelectItem(ast.Star(), None, "*"),)
            return self._bind_select(ast.Select(items, rows, order_by=query.order_by, limit=query.limit), parent)
        if isinstance(query, ast.SetOperation):
            return self._bind_set_operation(query, parent)
        return self._bind_values(query, parent)

    def _bind_with(self, with_: ast.With, query: ast.Query, parent: Scope | None) -> BoundQuery:
        inner, bound = self.bind_ctes(with_, parent)
        result = inner.bind(replace(query, with_=None), parent)  # type: ignore[call-arg]
        return replace(result, ctes=(*bound, *result.ctes))

    def bind_ctes(self, with_: ast.With, parent: Scope | None) -> tuple[QueryBinder, tuple[BoundCte, ...]]:
        """Bind a WITH clause.  Return a binder that sees its common table expressions, and their definitions."""
        from fauna.sql.bind.queries.recursion import bind_recursive, in_binding_order, is_recursive, own_ctes

        inner = QueryBinder(self.context, dict(self.ctes))
        bound: list[BoundCte] = []
        for cte in in_binding_order(with_):
            sql_name = f"w{self.context.new_alias()}"
            if with_.recursive and is_recursive(cte):
                members, operators = _chain(cte.query)
                of_body, own = inner.bind_ctes(own_ctes(cte), parent)
                bound += own
                body, outputs = bind_recursive(of_body, cte, members, operators, sql_name, parent)
                if isinstance(cte.query, ast.SetOperation) and cte.query.limit is not None:
                    limit, offset = self._limit(cte.query.limit, Scope(parent=parent))
                    body = replace(body, limit=limit, offset=offset)
                visible_cte = VisibleCte(sql_name, outputs)
                outputs = body.outputs
            else:
                guards, assignments = self.context.guards, self.context.users.assignments
                body = with_instants(self.context, kept(inner.bind(cte.query, parent)))
                if self.context.guards > guards or self.context.users.assignments > assignments or has_random_column(body):
                    body = as_materialized(self.context, body)
                else:
                    body = with_hidden_digits(body)
                outputs = _renamed(body.outputs, cte.columns)
                visible_cte = VisibleCte(sql_name, outputs, cte, dict(inner.ctes), body)
                body = self.context.searched.with_row_numbers(body)
                outputs = body.outputs
            bound.append(BoundCte(sql_name, tuple(o.alias for o in outputs), body))
            self.context.locking.ctes[sql_name] = bound[-1]
            inner.ctes[cte.name.lower()] = visible_cte
        return inner, tuple(bound)

    def see_recursive(self, cte: ast.Cte, sql_name: str, seed: tuple[OutputColumn, ...]) -> tuple[OutputColumn, ...]:
        """Make `cte` visible to its recursive members, with the types of its seed, and return its columns."""
        outputs = tuple(replace(o, expr=_nullable(o.expr)) for o in _renamed(seed, cte.columns))
        self.ctes[cte.name.lower()] = VisibleCte(sql_name, outputs)
        return outputs

    # ── SELECT ──

    def _bind_select(self, select: ast.Select, parent: Scope | None) -> BoundQuery:
        if select.rollup or select.group_by and "ONLY_FULL_GROUP_BY" in self.context.scope.sql_mode:
            select = with_shared_literals(select, self.context.slots)
        state = SelectState(select.items, select.rollup)
        scope = Scope(parent=parent, clause="FROM", select=state, selected=partial(selected_column, self.context))
        needed = self.context.needed
        before, needed.columns = needed.columns, {}
        if select.locking is not None or self.context.policies.locked and parent is None:
            scope.commands = LOCKING_READ
        guards = self.context.guards
        source = self.source(select.source, scope) if select.source is not None else None
        windows, aggregates = named_windows(select), state.aggregates
        where = None
        if select.where is not None:
            scope.clause = "WHERE"
            where = to_boolean(ExpressionBinder(self.context, scope, self.subquery).scalar(select.where))
            where = with_lookups(where, source)
            if source is not None and self.context.guards > guards and not is_leakproof_over(where, source):
                source = fenced(source)
        where = among_allowed(scope, where)
        where = defer_hash_comparisons(self.context, where and with_index_conditions(self.context, where), source)
        where_requirements, needed.columns = needed.columns, before  # the columns of the SELECT are refused first
        if select.rollup:
            _make_nullable(scope.sources)
        scope.clause = "SELECT"
        items = ExpressionBinder(self.context, scope, self.subquery, aggregates=aggregates, windows=windows)
        outputs = self._outputs(select.items, scope, items)
        needed.columns.update(where_requirements)
        columns = SelectNames(outputs if select.group_by or select.having or select.order_by or windows else ())
        group_by = tuple([self._group_key(item, scope, outputs, columns) for item in select.group_by])
        having = None
        if select.having is not None:
            scope.clause = "HAVING"
            binder = ExpressionBinder(self.context, scope, self.subquery, aliases=columns, aggregates=aggregates, windows=windows)
            keys = [key.expr for key in group_by if key.expr is not None]
            known = HavingNames(columns, outputs, keys, partial(self._note_hidden, "HAVING"))
            scope.narrowed, scope.grouped = known.find, bool(group_by)
            having = with_zero_dates_as_null(to_boolean(binder.scalar(select.having)))
            scope.narrowed = None
            if has_window_call(having):
                raise error("WRONG_PLACEMENT_OF_WINDOW_FUNCTION")
            if source is not None and self.context.guards > guards and not is_leakproof_over(having, source):
                source = fenced(source) if not group_by or reads_computed(having, source) else source
                having = after_grouping(binder, having) if group_by else having
        scope.clause = "ORDER"
        order = ExpressionBinder(self.context, scope, self.subquery, aliases=columns, aggregates=aggregates, windows=windows)
        order_by = tuple([self._order_key(item, order, outputs, columns) for item in select.order_by])
        if windows:
            unused = ExpressionBinder(self.context, scope, self.subquery, aliases=columns, aggregates=[], windows=windows)
            check_unused_windows(unused, select)
        if group_by and not order_by and not select.rollup:
            order_by = _order_of_groups(group_by, outputs)
        limit, offset = self._limit(select.limit, scope)
        aggregate = bool(aggregates) or bool(group_by)
        if not (order_by or aggregate or select.distinct):
            order_by = inherited_order(self.context, select, source, scope)
        self._check_group_mode(select, outputs, group_by, aggregates)
        if state.anchor:
            source = with_anchor(source, state.anchor)
        bound = BoundSelect(
            tuple(outputs),
            source,
            where,
            group_by,
            having,
            order_by,
            limit,
            offset,
            select.distinct,
            (),
            select.rollup,
            aggregate,
        )
        if select.rollup:
            check_grouping(bound)
        if not state.rownum:
            bound = with_ordered_values(self.context, bound, aggregates)
        ties = select.limit is not None and select.limit.ties
        sorts_first = may_sort_first(self.context, bound)
        staged = in_stages(self.context, bound, scope, partial(self._as_first_stage, select))
        tests = tests_of_query(self.context, bound, is_sorted=bool(select.order_by), is_subquery=parent is not None)
        if tests is not None and staged is None and not ties:
            late = [behind(scope.outer, term) for term in tests.late]
            rest = replace(tests.select, having=tests.select.having and behind(scope.outer, tests.select.having))
            return tests._replace(select=rest, late=late).staged(self.context, partial(self._as_first_stage, select))
        if tests is not None and is_fed_back(bound):
            raise depends_on_plan()
        if staged is not None:
            return sorted_first(self.context, staged) if sorts_first else staged
        if having is not None and not aggregate:
            having = behind([each.condition for each in scope.allowed] + scope.outer, having)
            bound = replace(bound, where=having if where is None else all_of([where, having]), having=None)
        bound = nearby(self.context, most_relevant_first(grouped_by_json_value(bound)))
        if select.locking is not None and not self.context.view_depth:
            bound = self.context.locking.met(bound, select.locking, ties=ties, is_wrapped=sorts_first)
        return sorted_first(self.context, bound) if sorts_first else bound

    def _as_first_stage(self, select: ast.Select, first: BoundSelect) -> BoundSelect:
        """Finish the stage of a SELECT that reads its FROM, and so locks its rows."""
        by_instants = ordered_by_instants(self.context, first)
        assert isinstance(by_instants, BoundSelect)
        first = nearby(self.context, most_relevant_first(by_instants))
        if select.locking is None or self.context.view_depth:
            return first
        return self.context.locking.met(first, select.locking, ties=False, is_wrapped=True)

    def _check_group_mode(
        self, select: ast.Select, outputs: list[OutputColumn], group_by: tuple[OrderKey, ...], aggregates: list[Typed]
    ) -> None:
        if "ONLY_FULL_GROUP_BY" not in self.context.scope.sql_mode or not (aggregates or group_by):
            return
        keys = [k.expr and (before_rounding(k.expr) or k.expr) for k in group_by]
        for output in outputs:
            column = _bare_column(output.expr, keys)
            if column is not None:
                if not group_by:
                    raise error("MIX_OF_GROUP_FUNC_AND_FIELDS")
                name = f"{column.table.schema}.{column.source_name}.{column.name}" if column.table else column.name
                raise error("WRONG_FIELD_WITH_GROUP", name)

    def subquery(self, query: ast.Query, scope: Scope | None) -> BoundQuery:
        return self.bind(query, scope)

    def _outputs(self, items: tuple[ast.SelectItem, ...], scope: Scope, binder: ExpressionBinder) -> list[OutputColumn]:
        outputs: list[OutputColumn] = [] if scope.select is None else scope.select.outputs
        for item in items:
            if isinstance(item.expr, ast.Star):
                found = expand_star(item.expr, scope)
                if not found:
                    raise error("NO_TABLES_USED")
                for named in [[node] for _, node in found] if scope.merged else [[node for _, node in found]]:
                    self.context.needed.read_all(named)
                start = len(outputs) + 1
                for place, (name, node) in enumerate(found, start):
                    outputs.append(OutputColumn(name, f"k{place}", self._item(items, loaded(self.context, node))))
                continue
            if item.alias is None and isinstance(item.expr, (ast.Literal, ast.Unary, ast.Binary, ast.Call, ast.Case, ast.Cast)):
                if not isinstance(self.context.statement, ast.Insert):  # the parser tells if its names matter
                    pin_all(item.expr, binder)
            bound = select_item(binder, item.expr)
            if type(bound) is ColumnRef and bound.table is not None and type(item.expr) is ast.Name:
                name = item.alias if item.alias is not None else item.expr.parts[-1]
                outputs.append(OutputColumn(name, f"k{len(outputs) + 1}", bound))
                continue
            expr = self._item(items, bound)
            name = item.alias if item.alias is not None else _headed(scope, bound) or _column_name(item)
            outputs.append(OutputColumn(name, f"k{len(outputs) + 1}", expr))
        return outputs

    def _item(self, items: tuple[ast.SelectItem, ...], value: Typed) -> Typed:
        if type(value) is ColumnRef:
            return value
        return as_stored_item(value) if self._is_stored(items, value) else shown(value)

    def _is_stored(self, items: tuple[ast.SelectItem, ...], item: Typed) -> bool:
        """Return whether `item` goes straight to a variable or a column, which rounds a quotient to its own scale."""
        statement = self.context.statement
        if isinstance(statement, ast.Insert):
            rows = statement.query
            # An upsert appends items to the list, so the first item identifies it.
            return isinstance(rows, ast.Select) and rows.items[0] is items[0] and keeps_digits(item, rows)
        if not isinstance(statement, ast.QueryStatement):
            return False
        query = statement.query
        if not (statement.is_value or statement.is_into or isinstance(query, ast.Select) and query.into_variables):
            return False
        if isinstance(query, ast.Select) and query.items is not items and isinstance(query.items[0].expr, ast.Subquery):
            query = query.items[0].expr.query
        return isinstance(query, ast.Select) and query.items is items

    def _group_key(self, item: ast.OrderItem, scope: Scope, outputs: list[OutputColumn], columns: SelectNames) -> OrderKey:
        scope.clause = "GROUP"
        if isinstance(item.expr, ast.Literal) and item.expr.kind is ast.LiteralKind.INTEGER:
            binder = ExpressionBinder(self.context, scope, self.subquery)
            expr = self._at_position(binder.constant(item.expr), outputs, "GROUP BY")
        else:
            binder = ExpressionBinder(self.context, scope, self.subquery, aliases=columns)
            expr = shown(_grouped(item.expr, binder))
            if isinstance(item.expr, ast.Name) and len(item.expr.parts) == 1:
                if columns.hides(item.expr.parts[0], expr):
                    self._note_hidden("GROUP BY", item.expr.parts[0])
        if scope.select is not None and scope.select.rollup:  # a total row has NULL for every use of the key, rounded or not
            expr = item_quotient(expr) or expr
        must_not_have("GROUP BY", [expr])
        if has_window_call(expr):
            raise error("WRONG_PLACEMENT_OF_WINDOW_FUNCTION")
        groups = scope.select.groups if scope.select is not None else None
        if has_aggregate(expr) or groups is not None and groups.alias in sources_read(expr):
            raise error("WRONG_GROUP_FIELD", next((o.name for o in outputs if o.expr == expr), "expression"))
        return OrderKey(expr, 0, item.descending, expr.type.collation if expr.type.kind in CHARS else "")

    def _note_hidden(self, clause: str, name: str) -> None:
        """Warn that a name means a column of FROM, but also names a different column of the SELECT."""
        self.context.notes.append(("NON_UNIQ", name, clause))

    def _at_position(self, position: object, outputs: list[OutputColumn], clause: str) -> Typed:
        if not isinstance(position, int) or not 1 <= position <= len(outputs):
            raise error("BAD_FIELD", position, clause)
        return outputs[position - 1].expr

    def _order_key(
        self, item: ast.OrderItem, binder: ExpressionBinder, outputs: list[OutputColumn], columns: SelectNames
    ) -> OrderKey:
        position = 0
        expr: Typed | None = None
        if isinstance(item.expr, ast.Literal) and item.expr.kind is ast.LiteralKind.INTEGER:
            value = binder.constant(item.expr)
            expr = self._at_position(value, outputs, "ORDER BY")
            position = int(value)  # type: ignore[arg-type]
        elif isinstance(item.expr, ast.Name) and len(item.expr.parts) == 1:
            expr = columns.find(item.expr.parts[0], "ORDER")
        expr = expr or shown(binder.scalar(item.expr))
        must_not_have("ORDER BY", [expr])
        if not position:
            position = _position(expr, outputs)
        collation = expr.type.collation if expr.type.kind in CHARS else ""
        if expr.type.kind is Kind.NULL or isinstance(expr, Const):
            position = position or 0
        return sorted_by(OrderKey(expr, position, item.descending, collation))

    def _limit(self, limit: ast.Limit | None, scope: Scope) -> tuple[Typed | None, Typed | None]:
        if limit is None:
            return None, None
        binder = ExpressionBinder(self.context, scope, self.subquery)
        count = _row_count(to_integer(binder.scalar(limit.count)))
        offset = _row_count(to_integer(binder.scalar(limit.offset))) if limit.offset is not None else None
        if isinstance(limit.offset, ast.Literal) and isinstance(limit.offset.value, int) and limit.offset.value > INT64_MAX:
            binder.pin(limit.offset)
            offset = Const(BIGINT_TYPE, False, INT64_MAX)
        if isinstance(limit.count, ast.Literal) and limit.count.value in (0, 1):
            binder.pin(limit.count)
            count = Const(count.type, False, limit.count.value)
        elif isinstance(limit.count, ast.Literal) and isinstance(limit.count.value, int) and limit.count.value > (1 << 63) - 1:
            binder.pin(limit.count)
            count = Const(SqlType(Kind.BIGINT, 20), False, -1)
        return count, offset

    # ── VALUES and set operations ──

    def _bind_values(self, query: ast.ValuesQuery, parent: Scope | None) -> BoundQuery:
        scope = Scope(parent=parent)
        binder = ExpressionBinder(self.context, scope, self.subquery)
        rows = []
        for row in query.rows:
            scope.row_number += 1
            rows.append([shown(binder.scalar(v)) for v in row])
        scope.row_number = 0
        if len({len(r) for r in rows}) != 1:
            raise error("WRONG_NUMBER_OF_VALUES_IN_TVC")
        must_not_have("VALUES", [value for row in rows for value in row])
        names = [_value_name(query, place, binder) for place in range(len(rows[0]))]
        if any(value.type.kind is Kind.TIMESTAMP or exact_form(value) in TEXTUAL for row in rows for value in row):
            return self.bind(_as_union(query, names), parent)  # it keeps instants, and converts to UUID and the INET types
        columns = [unified(self.context, [row[i] for row in rows], "VALUES") for i in range(len(rows[0]))]
        typed_rows = tuple(tuple(columns[c][0][r] for c in range(len(columns))) for r in range(len(rows)))
        outputs = []
        for i, (_, sql_type) in enumerate(columns):
            alias, given = f"k{i + 1}", [OutputColumn("", "", row[i]) for row in rows]
            value = Op(sql_type, any(row[i].nullable for row in typed_rows), "VALUE", (), Named(alias))
            outputs.append(OutputColumn(
                names[i], alias, value, form=common_form(given), coercible=all(map(is_coercible, given)),
                implicit=any(map(is_implicit, given)), explicit=any(map(is_explicit, given)),
            ))  # fmt: skip
        order_by = tuple(self._output_order(item, outputs, binder) for item in query.order_by)
        limit, offset = self._limit(query.limit, scope)
        return BoundValues(typed_rows, tuple(outputs), order_by, limit, offset)

    def _bind_set_operation(self, query: ast.SetOperation, parent: Scope | None) -> BoundQuery:
        """Bind a chain of set operations, merging the types of all members at once, as MySQL does."""
        from fauna.sql.bind.queries.union_types import as_member, union_type

        members, operators = _chain(query)
        bound = [self.bind(member, parent) for member in members]
        if len({len(b.outputs) for b in bound}) != 1:
            raise error("WRONG_NUMBER_OF_COLUMNS_IN_SELECT")
        for operator in operators:
            if not operator.startswith("UNION"):
                must_not_have(operator, [output.expr for member in bound for output in member.outputs])
        types = []
        forms = []
        coercible = []
        conversions: list[Callable[[Typed], Typed]] = []
        for column in zip(*[b.outputs for b in bound], strict=True):
            exprs = [with_own_coercibility(output) for output in column]
            word = common_word(exprs, [output_form(output) for output in column], "UNION")
            forms.append(word or common_form(column))
            coercible.append((all(map(is_coercible, column)), any(map(is_implicit, column)), any(map(is_explicit, column))))
            if word:
                types.append(DECLARED[word.upper()])
                conversions.append(partial(as_declared, word=word, quiet=True))
                continue
            collation = aggregate_collation(exprs, "UNION", self.context.scope.collation)
            types.append(union_type(coercible_as_text(exprs), collation))
            conversions.append(partial(as_member, target=types[-1]))
        bound = [_with_outputs(self.context, b, conversions) for b in bound]
        # UNION ALL is streamed; other results come from a temporary table, which the metadata reflects.
        aliases = [f"k{i}" for i in range(1, len(types) + 1)]
        kind = "UNION ALL" if not query.order_by and set(operators) == {"UNION ALL"} else "UNION"
        result = bound[0]
        for operator, member in zip(operators, bound[1:], strict=True):
            outputs = tuple(
                OutputColumn(o.name, a, Op(t, left.expr.nullable or right.expr.nullable, kind, (), Named(a)))
                for a, o, left, right, t in zip(aliases, bound[0].outputs, result.outputs, member.outputs, types, strict=True)
            )
            result = BoundSetOperation(operator, result, member, outputs)
        described = zip(result.outputs, forms, coercible, strict=True)
        outputs = tuple(
            [replace(o, form=form, coercible=weak, implicit=own, explicit=named) for o, form, (weak, own, named) in described]
        )
        result = replace(result, outputs=outputs)
        assert isinstance(result, BoundSetOperation)
        scope = Scope(parent=parent, clause="ORDER")
        binder = ExpressionBinder(self.context, scope, self.subquery)
        instants = instant_places(self.context, result)
        order_by = tuple(self._output_order(item, list(result.outputs), binder, instants) for item in query.order_by)
        limit, offset = self._limit(query.limit, scope)
        return replace(result, order_by=order_by, limit=limit, offset=offset)

    def _output_order(
        self, item: ast.OrderItem, outputs: list[OutputColumn], binder: ExpressionBinder, instants: Container[int] = ()
    ) -> OrderKey:
        """Bind an ORDER BY key of a set operation.  Only output columns can be named; expressions over them are sorted
        outside.

        instants: the places of the outputs that hold UTC when the rows are sorted.
        """
        position = 0
        if isinstance(item.expr, ast.Literal) and item.expr.kind is ast.LiteralKind.INTEGER:
            value = binder.constant(item.expr)
            self._at_position(value, outputs, "ORDER BY")
            position = int(value)  # type: ignore[arg-type]
        elif isinstance(item.expr, ast.Name):
            if len(item.expr.parts) > 1:
                raise error("TABLENAME_NOT_ALLOWED_HERE", item.expr.parts[-2], "ORDER BY")
            wanted = item.expr.parts[-1].lower()
            positions = [i for i, o in enumerate(outputs, 1) if o.name.lower() == wanted]
            if len(positions) != 1:
                raise error("NON_UNIQ" if positions else "BAD_FIELD", item.expr.parts[-1], "ORDER BY")
            (position,) = positions
        else:
            columns: list[tuple[str, Typed]] = [
                (o.name, ColumnRef(o.expr.type, o.expr.nullable, "", o.alias, o.name, form=INSTANT if i in instants else ""))
                for i, o in enumerate(outputs)
            ]
            scope = Scope([ScopeSource("", "", "", columns)], binder.scope.parent, clause="ORDER")
            expr = shown(ExpressionBinder(self.context, scope, self.subquery).scalar(item.expr))
            return OrderKey(expr, 0, item.descending, expr.type.collation if expr.type.kind in CHARS else "")
        output = outputs[position - 1]
        expr = output.expr
        if output.form in TEXTUAL or output.form == JSON_TYPED:
            column = ColumnRef(expr.type, expr.nullable, "", output.alias, output.name, form=output.form)
            return sorted_by(OrderKey(column, 0, item.descending))
        return OrderKey(expr, position, item.descending, expr.type.collation if expr.type.kind in CHARS else "")

    # ── FROM ──

    def source(self, ref: ast.TableRef, scope: Scope, *privileges: str) -> Source:
        """Bind one item of FROM, and add its columns to `scope`.

        privileges: any one of them is required on its tables; SELECT by default.
        """
        if isinstance(ref, ast.NamedTable):
            return self._named(ref, scope, *privileges or ("SELECT",))
        if isinstance(ref, ast.DerivedTable):
            return self._derived(ref, scope)
        from fauna.sql.bind.queries.json_table import bind_json_table

        if isinstance(ref, ast.JsonTable):
            binder = ExpressionBinder(self.context, lateral_scope(scope, "JSON_TABLE"), self.subquery)
            packed, outputs = bind_json_table(binder, ref)
            return self._add_columns(scope, ref.alias, "", outputs, partial(lateral_source, scope, packed, len(outputs)))
        if isinstance(ref, ast.Join):
            return self._join(ref, scope, *privileges)
        raise unsupported(type(ref).__name__)

    def _named(self, ref: ast.NamedTable, scope: Scope, privilege: str, *instead: str) -> Source:
        name = ref.table.name
        if ref.table.schema is None and name.lower() in self.ctes:
            cte = self.ctes[name.lower()]
            if ref.system_time is not None:
                return self._past_cte(cte, ref, scope)
            return self._add_columns(scope, ref.alias or name, "", cte.columns, partial(CteSource, cte.sql_name), query=cte.body)
        schema = ref.table.schema or self.context.scope.database
        if schema is None:
            raise error("NO_DB")
        temporary = self._is_temporary(schema, name)
        if not temporary:
            self.context.needed.table(privilege, schema, name, *instead)
        system = self.context.catalog.system_schema(schema)
        info = self.context.info_tables.get((system, name.lower()))
        if info is not None and self.context.catalog.relation(system, name.lower()) is None:
            if ref.system_time is not None:
                raise error("VERS_NOT_VERSIONED", name.lower())
            if (schema.lower(), name.lower()) == CHANGES:
                reject_if_policies_apply(self.context)
            outputs = tuple(
                OutputColumn(c.name, f'"{c.name}"', Op(c.sql_type, c.nullable, "INFO", (), Named(c.name))) for c in info
            )
            columns, definer = tuple(o.alias for o in outputs), self.context.needed.definer

            def read(alias: str) -> Source:
                if schema.lower() != INFORMATION_SCHEMA:
                    self.context.needed.system[alias] = schema, name
                return info_source(name.lower(), alias, columns, definer)

            return self._add_columns(scope, ref.alias or name, schema, outputs, read)
        if temporary and ref.system_time is not None:
            raise error("VERS_NOT_VERSIONED", name)
        period = self._period(ref.system_time) if not temporary else None
        catalog = self.context.catalog if period is None else period.catalog
        if catalog.relation(schema, name) is None and (numbers := number_rows(self.context, schema, name)) is not None:
            if ref.system_time is not None:
                raise error("VERS_NOT_VERSIONED", name)
            return self._add_columns(scope, ref.alias or name, schema, numbers.outputs, partial(DerivedSource, numbers))
        if (nothing := no_rows(system, name.lower())) is not None:
            return self._add_columns(scope, ref.alias or name, schema, nothing.outputs, partial(DerivedSource, nothing))
        relation = find_relation(catalog, schema, name)
        if isinstance(relation, View):
            return self._view(relation, ref, scope, period)
        if isinstance(relation, Sequence):
            if ref.system_time is not None:
                raise error("VERS_NOT_VERSIONED", name)
            row = sequence_row(relation)
            return self._add_columns(scope, ref.alias or name, schema, row.outputs, partial(DerivedSource, row))
        _check_hints(relation, ref)
        if ref.system_time is None and period is not None:
            self.context.times.uses += 1
        return self._table(relation, ref.alias or name, scope, period, ref.partitions)

    def _period(self, clause: ast.SystemTime | None) -> Period | None:
        """Return the period that a table with this clause is read as of; None for its current rows."""
        times = self.context.times
        if clause is None:
            if times.period is None and times.of_session:
                from fauna.sql.bind.queries.system_time import session_period

                times.period = session_period(self.context)
            return times.period
        from fauna.sql.bind.queries.system_time import bind_period

        return bind_period(self.context, clause, self.subquery)

    def _is_temporary(self, schema: str, name: str) -> bool:
        relation = self.context.catalog.relation(schema, name)
        return isinstance(relation, Table) and relation.temporary

    def _past_cte(self, cte: VisibleCte, ref: ast.NamedTable, scope: Scope) -> Source:
        """Bind a common table expression again, over its tables as of another time."""
        if cte.cte is None:
            raise unsupported("FOR SYSTEM_TIME of a recursive common table expression")
        derived = ast.DerivedTable(cte.cte.query, ref.alias or ref.table.name, cte.cte.columns, system_time=ref.system_time)
        return QueryBinder(self.context, dict(cte.ctes))._derived(derived, scope)

    def _table(self, table: Table, name: str, scope: Scope, period: Period | None, partitions: tuple[str, ...]) -> Source:
        alias = self.context.new_alias()
        known = table_columns(table)
        self.context.needed.secrets.update(known.secrets)
        past, fate, schema = None, None, table.schema
        if period is not None:
            fate = past_of_table(self.context, table, alias, period)
            from fauna.sql.bind.queries.system_time import past_table

            table, past = past_table(self.context, table, period, fate)
            known = TableColumns(table)
        columns = list(known.references(alias, name))
        scope.add(ScopeSource(name, schema, alias, [each for each in columns if each[0]], set(), known.invisible, known.places))
        self.context.tables[alias] = table, name
        if partitions:
            from fauna.sql.bind.queries.partitions import in_partitions

            scope.allowed.append(Allowed(alias, in_partitions(self.context, table, name, columns, partitions)))
        if fate is None:
            commands = scope.commands if table.row_security.enabled else ()
            conditions = [allowed(self.context, table, columns, command, subqueries) for command in commands]
        else:
            from fauna.sql.bind.security.past_policies import visible_version

            conditions = [visible_version(self.context, fate, table, columns, subqueries)]
        scope.allowed += [Allowed(alias, condition) for condition in conditions if condition is not None]
        return TableSource(table, alias, name, past, partitions)

    def _view(self, view: View, ref: ast.NamedTable, scope: Scope, period: Period | None) -> Source:
        from fauna.sql.bind.secrets.conditions import view_on_authority

        context = self.context
        if context.view_depth >= VIEW_DEPTH_MAX:
            raise error("VIEW_INVALID", view.schema, view.name)
        reader, view = (context, view) if period is None else past_of_view(context, view, period)
        inner = in_view(reader, view, period, locked=scope.commands == LOCKING_READ)
        times = inner.times
        try:
            text = context.parse_view(view.text)
            if context.trace is not None:
                context.trace.stored.append(text)
            query = with_instants(context, kept(QueryBinder(inner).bind(text)))
        except SqlError as err:
            if err.errno in (1146, 1054, 1049, 1305, 1356):
                raise error("VIEW_INVALID", view.schema, view.name) from err
            raise
        if ref.system_time is not None and times.uses == context.times.uses:
            raise error("VERS_NOT_VERSIONED", view.name)
        if view.security == "DEFINER" and inner.needed.has_secrets():
            query = view_on_authority(inner, query, view.definer)
        context.alias_count, context.times.uses = inner.alias_count, times.uses
        context.volatile, context.guards = context.volatile or inner.volatile, inner.guards
        context.tables.update(inner.tables)
        context.guards += has_hidden_rows(context)  # the definer may see them, and then the view's own condition hides them
        materialized = has_random_column(query, view)
        query = query if materialized else with_hidden_digits(query, view)
        outputs = _renamed(query.outputs, view.columns)
        query = replace(query, outputs=tuple(replace(o, alias=f"k{i + 1}") for i, o in enumerate(query.outputs)))
        query = context.searched.with_row_numbers(query)

        def read(alias: str) -> Source:
            context.needed.sources[alias] = view
            return DerivedSource(query, alias, materialized, view=ref.alias or view.name)

        return self._add_columns(scope, ref.alias or view.name, view.schema, outputs, read, view=view, query=query)

    def _derived(self, ref: ast.DerivedTable, scope: Scope) -> Source:
        if ref.alias is None:
            raise error("DERIVED_MUST_HAVE_ALIAS")
        assignments = self.context.users.assignments
        query = self._derived_query(ref, scope)
        assigns = self.context.users.assignments > assignments
        materialized = assigns or has_random_column(query)
        query = query if materialized or ref.lateral else with_hidden_digits(query)
        if ref.columns and len(ref.columns) != len(query.outputs):
            raise error("WRONG_NUMBER_OF_COLUMNS_IN_SELECT")
        outputs = _renamed(query.outputs, ref.columns)
        seen: set[str] = set()
        for output in outputs:
            if output.name.lower() in seen and ref.alias != ast.PARENTHESIZED:
                raise error("DUP_FIELDNAME", output.name)
            seen.add(output.name.lower())
        if ref.lateral and not scope.aliases().isdisjoint(sources_read(query)):
            ctes = [self.context.locking.ctes.get(part.cte) for part in everything(query) if isinstance(part, CteSource)]
            if any(map(is_random_call, everything(tuple([cte for cte in ctes if cte and cte not in query.ctes])))):
                raise unsupported("a common table expression with random values inside LATERAL; store it in a temporary table")
            read = partial(lateral_source, scope, packed_rows(self.context, query), len(outputs))
            return self._add_columns(scope, ref.alias, "", by_position(outputs), read)
        query = self.context.searched.with_row_numbers(query)
        initializes = assigns and at_most_one_row(query) and not is_correlated(query)
        stored = partial(DerivedSource, query, materialized=materialized, initializes=initializes)
        return self._add_columns(scope, ref.alias, "", outputs, stored, query=query)

    def _derived_query(self, ref: ast.DerivedTable, scope: Scope) -> BoundQuery:
        times = self.context.times
        period, uses = times.period, times.uses
        times.period = self._period(ref.system_time)
        try:
            around = lateral_scope(scope, "FROM") if ref.lateral else scope.parent
            query = with_instants(self.context, kept(self.bind(ref.query, around)))
        finally:
            times.period = period
        if ref.system_time is not None and times.uses == uses:
            raise error("VERS_NOT_VERSIONED", ref.alias)
        return query

    def _add_columns(
        self,
        scope: Scope,
        name: str,
        schema: str,
        outputs: tuple[OutputColumn, ...],
        make: Callable[[str], Source],
        *,
        view: View | None = None,
        query: BoundQuery | None = None,
    ) -> Source:
        alias = self.context.new_alias()
        columns: list[tuple[str, Typed]] = []
        for output in outputs:
            # A derived table needs the definition only of a date: IS NULL finds the zero date of a NOT NULL column.
            keeps_column = view is not None or output.expr.type.kind in (Kind.DATE, Kind.DATETIME)
            column = output.expr.column if keeps_column and isinstance(output.expr, ColumnRef) else None
            columns.append(
                (
                    output.name,
                    ColumnRef(
                        output.expr.type,
                        output.expr.nullable,
                        alias,
                        output.alias,
                        output.name,
                        name,
                        None,
                        column,
                        form=merged_form(output, query),
                        coercible=is_coercible(output),
                        explicit=is_explicit(output),
                        implicit=is_implicit(output),
                        boolean=is_merged_boolean(output, query, view),
                        shown_as=output.shown_as,
                        origin=origin_of(output.expr),
                    ),
                )
            )
        scope.add(ScopeSource(name, schema, alias, columns))
        self.context.searched.note(alias, outputs)
        return make(alias)

    def _join(self, join: ast.Join, scope: Scope, *privileges: str) -> Source:
        around, pending, guards = scope.allowed, scope.pending, self.context.guards
        # The inner side of an outer join may name the outer side, so a RIGHT JOIN with a lateral source is bound from the right.
        is_mirrored = join.kind == "RIGHT" and is_lateral(join)
        start = len(scope.sources)
        scope.allowed, scope.pending = [], (*pending, *around)
        left = self.source(join.right if is_mirrored else join.left, scope, *privileges)
        of_left, scope.allowed, scope.pending = scope.allowed, [], (*scope.pending, *scope.allowed)
        middle = len(scope.sources)
        right = self.source(join.left if is_mirrored else join.right, scope, *privileges)
        of_right, scope.allowed, scope.pending = scope.allowed, around, pending
        lefts, right_sources = scope.sources[start:middle], scope.sources[middle:]
        if is_mirrored:
            left, right, lefts, right_sources, of_left, of_right = right, left, right_sources, lefts, of_right, of_left
            scope.sources[start:] = [*lefts, *right_sources]
        if join.kind == "LEFT":
            _make_nullable(right_sources)
        elif join.kind == "RIGHT":
            _make_nullable(lefts)
        on = None
        if join.using or join.natural:
            scope.merged = True
            tests = [self._joined_by(*pair) for pair in merge_columns(join, lefts, right_sources)]
            on = all_of(tests) if tests else None
        elif join.on is not None:
            inner = Scope([*lefts, *right_sources], scope.parent, clause="ON")
            on = to_boolean(ExpressionBinder(self.context, inner, self.subquery).scalar(join.on))
        # Rows that policies hide do not exist, so an outer join has NULLs in their place.
        if on is not None and self.context.guards > guards:
            on = behind([each.condition for each in (*of_left, *of_right)] + scope.outer, on)
            is_harmless = is_leakproof_over(on, left) and is_leakproof_over(on, right)
            left, right = (left, right) if is_harmless else (fenced(left), fenced(right))
        if self.context.guards > guards and (has_lateral(left) or has_lateral(right)):
            left, right = fenced(left), fenced(right)
        asked = of_right if join.kind == "LEFT" else of_left if join.kind == "RIGHT" else []
        scope.allowed += [*(of_left if join.kind != "RIGHT" else []), *(of_right if join.kind != "LEFT" else [])]
        scope.outer += [allowed_or_none(each) for each in asked]
        if asked:
            on = all_of([*[each.condition for each in asked], *([on] if on is not None else [])])
        on = on and with_index_conditions(self.context, on, of_outer_join=join.kind != "INNER")
        # SQLite runs a RIGHT JOIN from the left, without the left table's indexes.  A nested join would be materialized.
        is_swapped = is_mirrored or join.kind == "RIGHT" and not isinstance(left, JoinSource)
        joined = JoinSource(right, left, "LEFT", on) if is_swapped else JoinSource(left, right, join.kind, on)
        check_reach(joined, {source.alias for source in (*scope.sources[:start], *(right_sources if is_mirrored else lefts))})
        return joined

    def _joined_by(self, left: Typed, right: Typed) -> Typed:
        """Compare two columns that USING or NATURAL makes one."""
        self.context.needed.read(left)
        self.context.needed.read(right)
        return compare(self.context, "=", *[read_column(column_in_session_zone(self.context, side)) for side in (left, right)])


def subqueries(context: BindContext) -> Callable[[ast.Query, Scope | None], BoundQuery]:
    """Return a function that binds subqueries without the statement's common table expressions."""
    return QueryBinder(context).subquery


# ── helpers ──────────────────────────────────────────────────────────────────────────────────────────────────────


def _grouped(node: ast.Expr, binder: ExpressionBinder) -> Typed:
    """Bind a GROUP BY expression.  A name that is ambiguous in FROM means the column of the SELECT."""
    try:
        return binder.scalar(node)
    except SqlError as problem:
        alone = isinstance(node, ast.Name) and len(node.parts) == 1 and problem.errno == NON_UNIQ
        shown = binder.aliases.find(node.parts[0], "GROUP") if alone and isinstance(node, ast.Name) else None
        if shown is None:
            raise
        return shown


def _order_of_groups(group_by: tuple[OrderKey, ...], outputs: list[OutputColumn]) -> tuple[OrderKey, ...]:
    """Return the ORDER BY that GROUP BY implies in MariaDB.  An index or a shard may deliver groups in any other order."""
    if any_volatile([key.expr for key in group_by if not _position(key.expr, outputs)]):  # sorting would evaluate it again
        return ()
    return tuple([sorted_by(replace(key, position=_position(key.expr, outputs))) for key in group_by])


def _position(expr: Typed | None, outputs: list[OutputColumn]) -> int:
    """Return the 1-based position of `expr` among the outputs, or 0."""
    if isinstance(expr, ColumnRef):  # comparing all fields of each would be slow
        named = [(i, o) for i, o in enumerate(outputs, 1) if isinstance(o.expr, ColumnRef) and o.expr.physical == expr.physical]
        return next((i for i, output in named if output.expr == expr), 0)
    return next((i for i, output in enumerate(outputs, 1) if output.expr == expr), 0)


def _row_count(node: Typed) -> Typed:
    """Check a LIMIT parameter: NULL is 0, and a negative number is error 1210."""
    if node.type.kind is Kind.NULL or isinstance(node, Const) and node.value is None:
        return Const(BIGINT_TYPE, False, 0)
    return replace(node, convert=(*node.convert, _checked_row_count)) if isinstance(node, Slot) and not node.literal else node


def _checked_row_count(value: Stored) -> Stored:
    if isinstance(value, int) and value < 0:
        raise error("WRONG_ARGUMENTS", "EXECUTE")
    return value if isinstance(value, int) else 0 if value is None else INT64_MAX


def _value_name(query: ast.ValuesQuery, place: int, binder: ExpressionBinder) -> str:
    first = query.rows[0][place]
    if query.row_keyword or not isinstance(first, ast.Literal):
        return f"column_{place}" if query.row_keyword else f"col{place + 1}"
    binder.pin(first)
    return str(first.value)


def _as_union(query: ast.ValuesQuery, names: list[str]) -> ast.Query:
    selects = [
        ast.Select(tuple([ast.SelectItem(value, name, name) for value, name in zip(row, names, strict=True)]))
        for row in query.rows
    ]
    union: ast.Select | ast.SetOperation = selects[0]
    for select in selects[1:]:
        union = ast.SetOperation("UNION", True, union, select)
    return replace(union, order_by=query.order_by, limit=query.limit)


def _chain(query: ast.Query) -> tuple[list[ast.Query], list[str]]:
    """Return the members of a left-deep chain and the operators between them."""
    if not isinstance(query, ast.SetOperation):
        return [query], []
    members: list[ast.Query] = [query.right]
    operators = [query.op + (" ALL" if query.all else "")]
    left = query.left
    while isinstance(left, ast.SetOperation) and not left.order_by and left.limit is None and left.with_ is None:
        members.append(left.right)
        operators.append(left.op + (" ALL" if left.all else ""))
        left = left.left
    members.append(left)
    return members[::-1], operators[::-1]


def find_relation(catalog: Catalog, schema: str, name: str) -> Table | View | Sequence:
    """Return the relation of that name, or raise error 1146."""
    relation = catalog.relation(schema, name)
    if relation is None:
        if schema.lower() == "information_schema":
            raise error("UNKNOWN_TABLE", name, "information_schema")
        raise error("NO_SUCH_TABLE", schema, name)
    return relation


def _make_nullable(sources: list[ScopeSource]) -> None:
    for source in sources:
        source.columns[:] = [(name, _nullable(node)) for name, node in source.columns]


def _nullable(node: Typed) -> Typed:
    return node if node.nullable else replace(node, nullable=True)


def _renamed(outputs: tuple[OutputColumn, ...], names: tuple[str, ...]) -> tuple[OutputColumn, ...]:
    if not names:
        return outputs
    if len(names) != len(outputs):
        raise error("WRONG_NUMBER_OF_COLUMNS_IN_SELECT")
    return tuple(replace(o, name=n) for o, n in zip(outputs, names, strict=True))


def _with_outputs(context: BindContext, query: BoundQuery, conversions: list[Callable[[Typed], Typed]]) -> BoundQuery:
    """Return `query` with each of its outputs converted."""
    exprs = [convert(o.expr) for convert, o in zip(conversions, query.outputs, strict=True)]
    if all(e is o.expr for e, o in zip(exprs, query.outputs, strict=True)):
        return query
    # Converting in place would change the type that identifies a group key, and the values that DISTINCT compares.
    if isinstance(query, BoundSelect) and not query.group_by and not query.distinct:
        outputs = tuple(replace(o, expr=e) for o, e in zip(query.outputs, exprs, strict=True))
        return replace(
            query, outputs=outputs, order_by=tuple(replace(k, position=0) if k.expr is not None else k for k in query.order_by)
        )
    alias = context.new_alias()
    columns = [ColumnRef(o.expr.type, o.expr.nullable, alias, o.alias, o.name) for o in query.outputs]
    rebuilt = [replace(o, expr=convert(c)) for convert, o, c in zip(conversions, query.outputs, columns, strict=True)]
    return BoundSelect(tuple(rebuilt), DerivedSource(query, alias))


def _headed(scope: Scope, expr: Typed) -> str:
    """Return the heading that a view or derived table gives a column; "" for a table's column, which is headed as written."""
    if not isinstance(expr, ColumnRef) or expr.table is not None:
        return ""
    source = next((each for each in scope.sources if each.alias == expr.source), None)
    if source is None or (source.schema.lower() in _AS_WRITTEN and source.name.lower() != "user"):
        return ""
    return expr.name


_AS_WRITTEN: Final = frozenset({"information_schema", "mysql", "fauna"})


def _column_name(item: ast.SelectItem) -> str:
    if isinstance(item.expr, ast.Name):
        return item.expr.parts[-1]
    if isinstance(item.expr, ast.Literal) and item.expr.kind is ast.LiteralKind.STRING:
        return str(item.expr.value)
    if isinstance(item.expr, ast.Literal) and item.expr.kind is ast.LiteralKind.NULL:
        return "NULL"
    return item.text


def pin_all(node: object, binder: ExpressionBinder) -> None:
    """Pin every literal below `node`: the text is the column's name."""
    if isinstance(node, ast.Literal):
        binder.pin(node)
    elif isinstance(node, ast.Query):
        return
    elif isinstance(node, tuple):
        for item in node:
            pin_all(item, binder)
    elif isinstance(node, ast.Expr):
        for name in node.__dataclass_fields__:
            pin_all(getattr(node, name), binder)


def _check_hints(table: Table, ref: ast.NamedTable) -> None:
    """Raise error 1176 for a hint on an unknown index.  USE, FORCE and IGNORE INDEX have no other effect."""
    for hint in ref.index_hints:
        if not any(index.name.lower() == hint.lower() and not index.ignored for index in table.indexes):
            raise error("KEY_DOES_NOT_EXIST", hint, ref.alias or table.name)


def _bare_column(node: Typed, keys: list[Typed | None]) -> ColumnRef | None:
    """Return a column that is used outside aggregates and group keys, if there is one."""
    if isinstance(node, (AggregateOp, WindowOp, QueryOp)) or any(key is not None and same_value(node, key) for key in keys):
        return None
    if isinstance(node, ColumnRef):
        return None if node.outer or _dependent(node, keys) else node
    if isinstance(node, Op) and node.name != "ANY_VALUE":
        for arg in node.args:
            found = _bare_column(arg, keys)
            if found is not None:
                return found
    return None


def _dependent(node: ColumnRef, keys: list[Typed | None]) -> bool:
    """Return whether the group keys include the primary key of the column's table."""
    if node.table is None or node.table.primary_key is None:
        return False
    grouped = {k.name.lower() for k in keys if isinstance(k, ColumnRef) and k.source == node.source}
    return all(p.column.lower() in grouped for p in node.table.primary_key.parts)
