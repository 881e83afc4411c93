"""Compilation of queries and expressions to SQLite's SQL, with the sources of their parameters.

Nothing is decided here: types, conversions and collations were settled when binding.  Parameters are numbered `?N`, so that
one used twice is bound once.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from fauna import deferred
from fauna.catalog.sqlite.columns import ROWID, column_collation
from fauna.catalog.sqlite.encrypted_columns import granted, looked_for, revealed
from fauna.ir.ciphertext import searched
from fauna.ir.expressions import (
    DIRECT_MAX,
    RECURSIVE,
    UNPACKED_WIDTHS,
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
    GatheredSource,
    InfoSource,
    JoinSource,
    Op,
    OrderKey,
    OutputColumn,
    ParamSource,
    QueryOp,
    SessionValue,
    Slot,
    Source,
    TableSource,
    Typed,
    ValueList,
    WindowOp,
    conjuncts,
    has_aggregate,
    has_lateral,
    has_varying_call,
    has_window,
    indexed,
    is_associative,
    is_stored_call,
    is_volatile_call,
    of_definer,
    place_of,
)
from fauna.ir.operations import (
    AND,
    SAME,
    Arithmetic,
    CallbackFunction,
    Case,
    Comparison,
    Count,
    GreatestOrLeast,
    Is,
    Named,
    Native,
    OnlyValue,
    Operation,
    ShortCircuit,
)
from fauna.nodes import replace
from fauna.shard.sqlite.compile.conditions import logic, planned_once, with_column_collation
from fauna.shard.sqlite.compile.distinct import counts_texts, prefilter_duplicates
from fauna.shard.sqlite.compile.effects import has_no_effect
from fauna.shard.sqlite.compile.exists_as_in import exists_as_in, hides_indexes
from fauna.shard.sqlite.compile.index_rewrites import for_indexes, keeps_join_order
from fauna.shard.sqlite.compile.initializers import has_initializer, initializers_first
from fauna.shard.sqlite.compile.merged_copies import MergedCopies
from fauna.shard.sqlite.compile.secrets import by_column, ciphertext, known, referring
from fauna.shard.sqlite.compile.set_operations import COMPOUND_MAX, compared, in_turn, united, without_duplicates
from fauna.shard.sqlite.compile.short_circuit import as_value
from fauna.shard.sqlite.compile.table import EXPRESSIONS, over_rows, subquery
from fauna.shard.sqlite.compile.text import definition_literal, sql_literal
from fauna.shard.sqlite.compile.wide_lists import UNCOUNTED_MAX, counted_places
from fauna.sqltypes import CHARS, INTEGERS, Kind, SqlType

_WHOLE: Final = INTEGERS | {Kind.YEAR, Kind.BIT}

_CALL: Final = deferred.pattern(r"\w\(")
# The operations that return a single operand unchanged.
_UNCONVERTED: Final = (SAME, Arithmetic("NEG", "FITTING"), Native("COALESCE"))


def _is_integer(node: Typed) -> bool:
    """Return whether SQLite's parser folds the node to an integer, as it does a signed one, a constant's NULL test and `0
    AND x`.
    """
    if isinstance(node, Const):
        return isinstance(node.value, int)
    if not isinstance(node, Op):
        return False
    if node.name == "AND" or isinstance(node.operation, Is) and node.operation.what == "NULL":
        return True
    return len(node.args) == 1 and node.operation in _UNCONVERTED and _is_integer(node.args[0])


def _has_volatile_call(node: Typed) -> bool:
    return isinstance(node, Op) and (is_volatile_call(node) or any(map(_has_volatile_call, node.args)))


def _equates_other_type(term: Typed) -> bool:
    """Return whether a term may compare a number column with a constant that is stored as another SQLite type."""
    if not isinstance(term, Op) or not isinstance(term.operation, Comparison):
        return False
    if term.name != "=" or len([arg for arg in term.args if isinstance(arg, ColumnRef)]) != 1:
        return False
    kinds = {arg.type.kind for arg in term.args}
    is_mixed = Kind.DECIMAL in kinds or Kind.DOUBLE in kinds and len(kinds) > 1
    return is_mixed or kinds <= _WHOLE and any(map(_may_be_fraction, term.args))


def _may_be_fraction(node: Typed) -> bool:
    """Tell whether a constant for an integer column may lie between two integers, because it was converted from another type."""
    return type(node.value) is float if isinstance(node, Const) else isinstance(node, (Slot, SessionValue)) and bool(node.convert)


def _no_position(text: str, node: Typed) -> str:
    """Return `text` as a sort or group key. SQLite would read a bare integer as a column number."""
    return f"({text})+0" if _is_integer(node) else text


class Emitter:
    """The SQL writer of one statement, which also collects its parameters.

    whole   the statement, if it is a query; unlike its subqueries, it is sure to run once
    params  the parameters in the order of their numbers
    given   the number of preceding parameters that the caller supplies: the values of a row
    has_barrier  the statement decrypts or has a CASE that is a barrier; its conditions are right only if this was known at first
    references, tables, is_pure, calls, reads_past, has_own_effects  as in `Emitted`
    """

    def __init__(self, whole: object = None, *, searches: bool = True, has_barrier: bool = False) -> None:
        """searches: false for an expression in a table's definition, which uses no index and has its constants inline."""
        self._searches = searches
        self._opaque = 0  # how many expressions have been written whose value SQLite's planner cannot compute
        self.whole = whole
        self.has_barrier = has_barrier
        self.params: list[ParamSource] = []
        self.given = 0
        self.references: list[TableSource] = []
        self.tables: dict[str, None] = {}
        self.is_pure, self.calls, self.reads_past = True, False, False
        self.has_own_effects = False
        self._numbers: dict[ParamSource, int] = {}
        self._copies = MergedCopies()
        self._unindexed_ctes: set[str] = set()
        self._rowid_columns: dict[str, str] = {}  # by alias: SQLite has no `_rowid_` for a table in nested parentheses
        self._cte_columns: dict[str, tuple[str, ...]] = {}
        self._has_sorted = False  # a query with ORDER BY has been written
        self._counted_lists = 0  # how many lists have been written with memory accounting
        self._volatile = 0  # how many volatile calls have been written

    def place(self, source: ParamSource) -> str:
        """Return the `?N` under which `source` will be bound."""
        known = len(self._numbers)
        number = self._numbers.setdefault(source, self.given + len(self.params) + 1)
        if len(self._numbers) > known:
            self.params.append(source)
        return f"?{number}" if number <= DIRECT_MAX else f"pick(?{DIRECT_MAX + 1}, {number - DIRECT_MAX - 1})"

    def table(self, source: TableSource) -> str:
        """Write a reference to a table's present rows, and record it."""
        name = source.table.physical
        self.references.append(source)
        self.tables[name] = None
        return f"{name} AS {source.alias}"

    # ── expressions ──

    def expr(self, node: Typed, over: str = "") -> str:
        """Write an expression. A function of constants is hidden from the planner.

        To look a value up in an index's histogram, the planner would call the function with arguments that it has converted
        to the type of the indexed column."""
        if isinstance(node, ColumnRef):
            self._opaque += 1
            return self._column(node)
        opaque = self._opaque
        text = self._expr(node, over)
        if isinstance(node, (ValueList, AggregateOp, WindowOp, QueryOp)) or over:
            self._opaque += 1
        elif self._searches and self._opaque == opaque and not isinstance(node, Const) and _CALL.search(text):
            self._opaque += 1
            return f"CASE WHEN 1 THEN {text} END"
        return text

    def condition(self, node: Typed, rows: Source | None = None) -> str:
        """Write a WHERE or ON condition.  rows: the source whose rows it filters.

        Given the term `column = constant`, SQLite puts the constant in place of the column in all other terms, and may test
        those first.  That would open a barrier, and would pass functions a value of another type.  COLLATE hides a term from
        this rewrite, but not from the choice of indexes."""
        given = list(conjuncts(node))
        terms = [(planned_once(term), self.has_barrier or _equates_other_type(term)) for term in given]
        columns: list[str] = []
        if rows is not None and not isinstance(rows, TableSource) and has_varying_call(node):
            columns = self._columns_of(rows)
        if not columns and not any(hidden or term is not before for (term, hidden), before in zip(terms, given, strict=True)):
            return self.expr(node)
        texts = [(self._for_each_row(term, columns), hidden) for term, hidden in terms]
        if len(texts) == 1 and not texts[0][1]:
            return texts[0][0]
        return logic(AND, [f"({text}) COLLATE BINARY" if hidden else text for text, hidden in texts])

    def _for_each_row(self, term: Typed, columns: list[str]) -> str:
        """Write a term of a condition.

        SQLite tests a term in the outermost loop that has its columns.  A varying term such as RAND() < 0.5 must be tested for
        each joined row, so it also names `columns`, in branches that are never evaluated."""
        text = self.expr(term)
        if not columns or not has_varying_call(term):
            return text
        return f"CASE WHEN 1 THEN {text} {' '.join([f'WHEN {column} THEN 0' for column in columns])} END"

    def _columns_of(self, source: Source) -> list[str]:
        """Return columns that together depend on every table of a source."""
        if isinstance(source, JoinSource):
            return self._columns_of(source.left) + self._columns_of(source.right)
        if isinstance(source, DerivedSource):
            names = ["k1"] if source.unpacked else [output.alias for output in source.query.outputs]
        elif isinstance(source, CteSource):
            names = list(self._cte_columns.get(source.cte, ()))
        elif isinstance(source, InfoSource):
            names = list(source.columns[:1])
        elif isinstance(source, TableSource):
            table = source.table
            names = [(table.rowid_column or next(each for each in table.columns if not each.generated)).physical]
        else:
            names = ["_rowid_"]
        return [f"{source.alias}.{name}" for name in names]

    def _column(self, node: ColumnRef) -> str:
        source = f"{node.source}." if node.source else ""
        if node.table is not None and node.column is not None and node.column.secret and node.column.is_encrypted:
            self.has_barrier = True  # a value decrypts only with its own row's key, for which no constant may stand
            if node.authority:
                return granted(node.table, node.column, source, node.authority)
            return (known if node.unmasked else revealed)(node.table, node.column, source)
        return source + (self._rowid_columns.get(node.source, "_rowid_") if node.physical == "_rowid_" else node.physical)

    def _expr(self, node: Typed, over: str) -> str:
        if isinstance(node, Op):
            operation = node.operation
            if isinstance(operation, Case) and operation.is_barrier:
                self.has_barrier = True
            column = None
            if [arg for arg in node.args if isinstance(arg, ColumnRef) and arg.column is not None and arg.column.secret]:
                if (pair := referring(operation, node.args)) is not None:
                    self._opaque += 1
                    return pair
                column = searched(operation, node.args)
            before = self._volatile
            operands = node.args
            if len(operands) > UNCOUNTED_MAX and self._searches and isinstance(operation, (CallbackFunction, GreatestOrLeast)):
                operands = self._with_tallies(operands)
            args = [self.expr(a) for a in operands] if column is None else self._looked_for(column, operands)
            if column is not None:
                operation = by_column(operation)
            elif args:
                operation = with_column_collation(operation, node.args, args)
            if over:
                return over_rows(operation, args, over, "")
            # ShortCircuit repeats an operand's text, but evaluates it at most once, and only if it is needed.
            if self._volatile == before or isinstance(operation, ShortCircuit):
                text = EXPRESSIONS[type(operation)](operation, args)
            else:
                text = self._once(node, operation, args)
            if not node.deterministic:
                self._volatile += is_volatile_call(node)

                self.is_pure = self.is_pure and has_no_effect(node)
                self.calls = self.calls or is_stored_call(node)
                self.has_own_effects = self.has_own_effects or not (has_no_effect(node) or is_stored_call(node))
            return text
        if isinstance(node, Const):
            literal = sql_literal(node.value) if self._searches else definition_literal(node.value)
            return literal if literal is not None else self.place(node)
        if isinstance(node, (Slot, SessionValue)):
            return self.place(node)
        if isinstance(node, ValueList):
            columns = ", ".join([f"value->>{i}" for i in range(node.width)]) if node.width > 1 else "value"
            if node.has_bytes:
                columns = "iif(type = 'array', unhex(value->>0), value)"
            return f"SELECT {columns} FROM json_each({self.place(node)})"
        if isinstance(node, AggregateOp):
            return self._aggregate(node, over)
        if isinstance(node, WindowOp):
            return self.expr(node.function, " OVER (" + self._window(node) + ")")
        if isinstance(node, QueryOp):
            lookup = exists_as_in(node, self._unindexed_ctes)
            return self._query_op(node) if lookup is None else self._expr(lookup, "")
        raise AssertionError(type(node).__name__)

    def _with_tallies(self, items: tuple[Typed, ...]) -> tuple[Typed, ...]:
        """Return a list's items, with memory accounting where `wide_lists` requires it."""
        places = counted_places(items) if len(items) > UNCOUNTED_MAX else ()
        if not places:
            return items
        self._counted_lists += 1
        found = list(items)
        for place in places:
            item, count_item = items[place], CallbackFunction("count_item_", last=(self._counted_lists, place))
            found[place] = Op(item.type, item.nullable, "COUNT ITEM", (item,), count_item)
        return tuple(found)

    def _once(self, node: Op, operation: Operation, args: list[str]) -> str:
        """Write an operation over volatile operands.  One that the operation's text repeats is evaluated once, before it."""
        write = EXPRESSIONS[type(operation)]
        saved = []
        for place, arg in enumerate(node.args):
            if _has_volatile_call(arg):
                self._volatile += 1
                recalled = f"recall_({self._volatile})"
                if write(operation, [*args[:place], recalled, *args[place + 1 :]]).count(recalled) > 1:
                    saved.append(f"save_({self._volatile}, {args[place]})")
                    args[place] = recalled
        text = write(operation, args)
        return f"CASE WHEN {' AND '.join(saved)} THEN {text} END" if saved else text

    def value(self, node: Typed) -> str:
        """Write an expression that is returned or stored, as opposed to a condition."""
        return self.expr(as_value(node))

    def _looked_for(self, column: ColumnRef, args: tuple[Typed, ...]) -> list[str]:
        """Write the operands of a search in a column whose values are compared in their stored form."""
        table, definition = column.table, column.column
        assert table is not None and definition is not None
        texts, collation = [], column_collation(definition)  # a COLLATE inside an operand would override the column's
        for arg in args:
            if arg is column:
                self._opaque += 1
                texts.append(ciphertext(column))
            elif isinstance(arg, ValueList):
                texts.append(f"SELECT {looked_for(table, definition, 'value')} FROM json_each({self.place(arg)})")
            else:
                texts.append(looked_for(table, definition, self.expr(arg)) + collation)
        return texts

    def _aggregate(self, node: AggregateOp, over: str) -> str:
        args = [self.expr(a) for a in node.args]
        order = " ORDER BY " + ", ".join(self.key(k) for k in node.order_by) if node.order_by else ""
        return over_rows(node.operation, args, over, order)

    def _window(self, node: WindowOp) -> str:
        parts = []
        if node.partition_by:
            parts.append("PARTITION BY " + ", ".join(self._collated(p) for p in node.partition_by))
        if node.order_by:
            parts.append("ORDER BY " + ", ".join(self.key(k) for k in node.order_by))
        if node.frame:
            parts.append(node.frame)
        return " ".join(parts)

    def _query_op(self, node: QueryOp) -> str:
        args, query = [self.expr(a) for a in node.args], node.query
        if isinstance(node.operation, OnlyValue) and query.limit is None and not isinstance(query, BoundValues):
            query = replace(query, limit=Const(SqlType(Kind.BIGINT), False, 2))  # a second row is enough to refuse it
        text = self.query(query)
        return subquery(with_column_collation(node.operation, node.args, [*args, f"({text})"]), args, text)

    def _collated(self, node: Typed) -> str:
        text = self.expr(node)
        if node.type.kind in CHARS and node.type.collation and not (isinstance(node, ColumnRef) and node.table is not None):
            return f"{text} COLLATE {node.type.collation}"
        return text

    def _sort_key(self, node: Typed) -> str:
        """Write text as its sort key, which is computed once per row; a collation would be called n log n times."""
        if node.type.kind in CHARS and node.type.collation and not indexed(node):
            return f"sk('{node.type.collation}', {self.expr(node)})"
        return self._collated(node)

    def key(self, key: OrderKey) -> str:
        """Write one term of ORDER BY."""
        if key.expr is not None and key.collation and not indexed(key.expr):
            text = self._sort_key(key.expr)
        elif key.position:
            text = str(key.position)
            if key.collation:
                text += f" COLLATE {key.collation}"
        else:
            assert key.expr is not None
            text = self._collated(key.expr)
            if isinstance(key.expr, Const):
                text = f"({text})+0" if key.expr.value is not None else "NULL"
            else:
                text = _no_position(text, key.expr)
        return text + (" DESC" if key.descending else "")

    def _compared(self, key: OrderKey) -> str:
        """Write one ORDER BY term of a top-N sort. Most rows are compared only once, which costs less in C than making a
        sort key.
        """
        node = key.expr
        if not isinstance(node, ColumnRef) or node.table is None or indexed(node):
            return self.key(key)
        return f"{self.expr(node)} COLLATE {key.collation}{' DESC' if key.descending else ''}" if key.collation else self.key(key)

    # ── row sources ──

    def source(self, source: Source) -> str:
        if isinstance(source, TableSource):
            if source.past is not None:
                self.reads_past = self.reads_past or bool(source.past.versions)
                from fauna.shard.sqlite.compile.past_rows import past_rows

                return f"({past_rows(source, source.past, self.place, self.expr)}) AS {source.alias}"
            return self.table(source)
        if isinstance(source, InfoSource):
            name = "info" if source.rows == "TABLE" else f"info:{source.name}"
            rows = self.place(SessionValue(SqlType(Kind.LONGTEXT), False, of_definer(name, source.definer)))
            if source.rows == "TABLE":
                return f"info_{source.name}({rows}) AS {source.alias}"
            if source.rows == "STREAM":
                columns = ", ".join([f"{c} AS {c}" for c in source.columns])
                return f"(SELECT {columns} FROM chain_{source.name}({rows})) AS {source.alias}"
            columns = ", ".join(f"json_extract(value, '$[{i}]') AS {c}" for i, c in enumerate(source.columns))
            return f"(SELECT {columns} FROM json_each({rows})) AS {source.alias}"
        if isinstance(source, CteSource):
            self._copies.alias(source.alias, source.cte)
            return f"{source.cte} AS {source.alias}"
        if isinstance(source, GatheredSource):
            return f"{source.table} AS {source.alias}"
        if isinstance(source, DerivedSource) and source.unpacked:
            width = next(width for width in UNPACKED_WIDTHS if width >= source.unpacked)
            return f"unpack_{width}(({self.query(source.query)})) AS {source.alias}"
        if isinstance(source, DerivedSource):
            return f"({self._derived(source)}) AS {source.alias}"
        return self._join(source)

    def _derived(self, source: DerivedSource) -> str:
        text = self.query(source.query)
        is_apart = source.materialized or not self._copies.may_merge(source.alias, text)
        return f"WITH m AS MATERIALIZED ({text}) SELECT * FROM m" if is_apart else text

    def _join(self, join: JoinSource, *, in_order: bool = False) -> str:
        right = self.source(join.right)
        if isinstance(join.right, JoinSource) and join.kind == "INNER" and has_lateral(join.right):
            if is_associative(join.right):  # parentheses would hide the left side from the lateral source
                on = f" JOIN (SELECT 1) ON {self.condition(join.on)}" if join.on is not None else ""
                return f"{self.source(join.left)} JOIN {right}{on}"
        if isinstance(join.right, JoinSource):
            right = f"({right})"
        left = self._join(join.left, in_order=True) if in_order and isinstance(join.left, JoinSource) else self.source(join.left)
        word = {"INNER": "CROSS JOIN" if in_order else "JOIN", "LEFT": "LEFT JOIN", "RIGHT": "RIGHT JOIN"}[join.kind]
        on = f" ON {self.condition(join.on, join)}" if join.on is not None else " ON 1" if join.kind != "INNER" else ""
        return f"{left} {word} {right}{on}"

    # ── queries ──

    def query(self, query: BoundQuery) -> str:
        """Write a query whose output columns are named by their aliases."""
        if isinstance(query, BoundSelect):
            select, initializers = initializers_first(for_indexes(query))
            self.whole = select if query is self.whole else self.whole
            with_ = self._ctes(query.ctes, initializers)
            return with_ + (self._rollup(select) if select.rollup and select.group_by else self._select(select))
        with_ = self._ctes(query.ctes)
        if isinstance(query, BoundSetOperation):
            return with_ + self._set_operation(query)
        return with_ + self._values(query)

    def _ctes(self, ctes: tuple[BoundCte, ...], materialized: Sequence[BoundCte] = ()) -> str:
        if not ctes and not materialized:
            return ""
        texts = []
        for place, cte in enumerate((*ctes, *materialized)):
            self._cte_columns[cte.name] = cte.columns
            text = self.query(cte.query)
            if hides_indexes(cte.query):
                self._unindexed_ctes.add(cte.name)
            hint = "" if self._copies.may_merge(cte.name, text) and place < len(ctes) else "MATERIALIZED "
            texts.append(f"{cte.name}({', '.join(cte.columns)}) AS {hint}({text})")
        return "WITH RECURSIVE " + ", ".join(texts) + " "

    def _note_nested_tables(self, source: Source | None, depth: int = 0) -> None:
        if isinstance(source, JoinSource):
            self._note_nested_tables(source.left, depth)
            self._note_nested_tables(source.right, depth + isinstance(source.right, JoinSource))
        elif isinstance(source, TableSource) and depth > 1 and source.past is None:
            column = source.table.rowid_column
            self._rowid_columns[source.alias] = column.physical if column is not None else ROWID
        elif isinstance(source, GatheredSource) and depth > 1:
            self._rowid_columns[source.alias] = source.rowid

    def _select(self, select: BoundSelect) -> str:
        self._note_nested_tables(select.source)
        if select is self.whole and counts_texts(select):
            return self._count_of_texts(select)
        grouped = select.distinct and not select.aggregate and self._distinct_by_key(select)
        if grouped and not select.order_by:
            return self._distinct_texts(select)
        if grouped and select is self.whole:
            places = [place_of(select, key) for key in select.order_by]
            if None not in places:
                return self._sorted_distinct_texts(select, places)
        distinct = select.distinct and not grouped
        outputs = ", ".join(self._outputs(self._first_of_group(select), distinct))
        one_group = not select.group_by and (select.aggregate or select.having is not None)
        if one_group and not any(has_aggregate(o.expr) for o in select.outputs):
            outputs = self._made_aggregate(select)
        text = f"SELECT {'DISTINCT ' if distinct else ''}{outputs}"
        if isinstance(select.source, JoinSource):
            text += f" FROM {self._join(select.source, in_order=keeps_join_order(select))}"
        elif select.source is not None:
            text += f" FROM {self.source(select.source)}"
        if select.where is not None:
            text += f" WHERE {self.condition(select.where, select.source)}"
        if grouped:
            text += " GROUP BY " + ", ".join(self._group_key(OrderKey(o.expr)) for o in select.outputs)
        if select.group_by:
            text += " GROUP BY " + ", ".join(self._group_key(k) for k in select.group_by)
        if select.having is not None:
            text += f" HAVING {self.expr(select.having)}"
        return text + self._tail(select)

    def _count_of_texts(self, select: BoundSelect) -> str:
        """Write COUNT(DISTINCT …) as a sort. The engine would look up each text in a tree, which may exceed its cache."""
        count = select.outputs[0].expr
        assert isinstance(count, AggregateOp) and isinstance(count.operation, Count)
        column = OutputColumn("", "d", count.args[0])
        rows = self._select(replace(select, outputs=(column,), aggregate=False, limit=None, offset=None))
        groups = f"SELECT d FROM ({prefilter_duplicates(rows, ['d'])}) GROUP BY sk('{count.operation.collations[0]}', d)"
        return f"SELECT count(d) AS {select.outputs[0].alias} FROM ({groups}){self._tail(select)}"

    def _distinct_texts(self, select: BoundSelect) -> str:
        """Write DISTINCT without ORDER BY."""
        rows, names, shown = self._before_distinct(select)
        return without_duplicates(rows, names, [self._sort_key(column) for column in shown]) + self._tail(select)

    def _sorted_distinct_texts(self, select: BoundSelect, places: list[int | None]) -> str:
        """Write DISTINCT, sorted by these result columns."""
        rows, names, shown = self._before_distinct(select)
        sorted_by = [shown[place] for place in places if place is not None]
        order = tuple([replace(key, expr=by, position=0) for key, by in zip(select.order_by, sorted_by, strict=True)])
        keys = ", ".join([self._unordered(self._sort_key(column), column) for column in shown])
        return f"SELECT {', '.join(names)} FROM ({rows}) GROUP BY {keys}{self._tail(replace(select, order_by=order))}"

    def _before_distinct(self, select: BoundSelect) -> tuple[str, list[str], list[Typed]]:
        """Return the query for the pre-filtered rows before DISTINCT, their column names, and the columns."""
        rows = self._select(replace(select, distinct=False, order_by=(), limit=None, offset=None))
        names = [o.alias for o in select.outputs]
        if select is self.whole:
            rows = prefilter_duplicates(rows, names)
        return rows, names, [Op(o.expr.type, o.expr.nullable, "DISTINCT", (), Named(o.alias)) for o in select.outputs]

    def _made_aggregate(self, select: BoundSelect) -> str:
        """Write the select list of a single-group query that has no aggregate in that list, adding the non-NULL one that
        SQLite needs.

        The query's aggregates are in HAVING or ORDER BY, or only their type was used.
        """
        first, *rest = select.outputs
        texts = [f"iif(count(*) IS NULL, NULL, {self.expr(first.expr)}) AS {first.alias}"]
        return ", ".join(texts + self._outputs(tuple(rest), False))

    def _first_of_group(self, select: BoundSelect) -> tuple[OutputColumn, ...]:
        """Make a group's key text come from its first row. Beside MIN or MAX, SQLite would take it from the row of the
        extreme.
        """
        keys = [k.expr for k in select.group_by]
        if not keys or not any(has_extreme(o.expr) for o in select.outputs):
            return select.outputs
        return tuple(
            replace(o, expr=Op(o.expr.type, o.expr.nullable, "FIRST", (o.expr,), CallbackFunction("first_")))
            if o.expr in keys and o.expr.type.kind in CHARS
            else o
            for o in select.outputs
        )

    def _distinct_by_key(self, select: BoundSelect) -> bool:
        """Return whether DISTINCT is over text, and so is written as GROUP BY of sort keys."""
        if any(isinstance(o.expr, (WindowOp, QueryOp)) for o in select.outputs) or select.source is None:
            return False
        return any(o.expr.type.kind in CHARS and not indexed(o.expr) for o in select.outputs) and not has_window(select)

    def _group_key(self, key: OrderKey) -> str:
        assert key.expr is not None
        text = self._sort_key(key.expr)
        return self._unordered(_no_position(text, key.expr), key.expr)

    def _unordered(self, text: str, node: Typed) -> str:
        """Keep SQLite from taking a subquery's order for that of a group key.

        It ignores the subquery's direction when it groups, and then skips an ORDER BY or a window's sort by the same keys."""
        is_stored = isinstance(node, ColumnRef) and node.table is not None
        return f"+({text})" if self._has_sorted and not is_stored else text

    def _tail(self, query: BoundQuery) -> str:
        text = ""
        if query.order_by:
            first = query.limit is not None and isinstance(query, BoundSelect) and not (query.group_by or query.distinct)
            terms = [self._compared(key) if first else self.key(key) for key in query.order_by]
            if self._has_sorted and isinstance(query, BoundSelect) and query.distinct:
                terms.append("NULL")  # or SQLite turns DISTINCT into GROUP BY; see `_unordered`
            self._has_sorted = True
            text += " ORDER BY " + ", ".join(terms)
        if query.limit is not None:
            # SQLite plans with the value of a bare parameter, and so prepares the statement again for each run.
            sign = "+" if query is self.whole and not isinstance(query.limit, Const) else ""
            text += f" LIMIT {sign}{self.expr(query.limit)}"
            if query.offset is not None:
                text += f" OFFSET {self.expr(query.offset)}"
            elif not query.order_by and query is not self.whole:
                text += " OFFSET 0"  # or SQLite merges the query into an outer one, whose ORDER BY would then choose the rows
        return text

    def _outputs(self, outputs: tuple[OutputColumn, ...], distinct: bool) -> list[str]:
        values = self._with_tallies(tuple([o.expr if type(o.expr) is ColumnRef else as_value(o.expr) for o in outputs]))
        texts = [self._collated(value) if distinct else self.expr(value) for value in values]
        return [f"{text} AS {output.alias}" for text, output in zip(texts, outputs, strict=True)]

    def _member(self, query: BoundQuery) -> str:
        """Write one side of a UNION ALL."""
        plain = query.limit is None and not query.order_by and not query.ctes
        if isinstance(query, BoundSelect):
            plain = plain and not query.rollup and not query.distinct and not has_initializer(query.source)
        else:
            plain = plain and isinstance(query, BoundSetOperation) and query.op == "UNION ALL"
        return self.query(query) if plain else f"SELECT * FROM ({self.query(query)})"

    def _set_operation(self, query: BoundSetOperation) -> str:
        if query.op.startswith(RECURSIVE):
            return self._recursion(query) + self._tail(query)
        if query.op == "UNION ALL":
            text = in_turn([self._member(member) for member in united(query, ("UNION ALL",))])
            if all(k.position and not k.collation for k in query.order_by):
                return text + self._tail(query)
            return f"SELECT * FROM ({text}){self._tail(query)}"
        names = [o.alias for o in query.outputs]
        keys = [self._sort_key(o.expr) for o in query.outputs]
        if query.op == "UNION":
            rows = in_turn([self._member(member) for member in united(query, ("UNION", "UNION ALL"))])
            if query is self.whole and names != keys:
                rows = prefilter_duplicates(rows, names)
            text = without_duplicates(rows, names, keys)
        else:
            text = compared(query.op, self.query(query.left), self.query(query.right), names, keys)
        return f"SELECT * FROM ({text}){self._tail(query)}" if query.order_by or query.limit is not None else text

    def _recursion(self, query: BoundSetOperation) -> str:
        left = query.left
        continues = isinstance(left, BoundSetOperation) and left.op == query.op
        operator = query.op.removeprefix(RECURSIVE).lstrip()
        seed = self.query(left) if continues else self._seed(query, operator)
        member = query.right
        if isinstance(member, BoundSelect) and member.limit is None:  # the order of a full-text search would apply to the union
            member = replace(member, order_by=())
        if isinstance(member, BoundSelect) and has_initializer(member.source):  # a member cannot have a WITH clause
            return f"{seed} {operator} {self._select(member)}"
        return f"{seed} {operator} {self.query(member)}"

    def _seed(self, query: BoundSetOperation, operator: str) -> str:
        """Write the seed of a recursion. SQLite removes duplicates itself, by the collations of the seed's columns."""
        text = self.query(query.left)
        if operator == "UNION" and any(o.expr.type.kind in CHARS for o in query.outputs):
            return f"SELECT {', '.join(f'{self._collated(o.expr)} AS {o.alias}' for o in query.outputs)} FROM ({text})"
        is_plain = isinstance(query.left, BoundSelect) and not has_initializer(query.left.source)
        return text if is_plain else f"SELECT * FROM ({text})"

    def _values(self, query: BoundValues) -> str:
        names = [o.alias for o in query.outputs]
        first, *rest = query.rows
        if len(rest) >= COMPOUND_MAX:
            columns = ", ".join([f"column{i} AS {name}" for i, name in enumerate(names, 1)])
            rows = ", ".join([f"({', '.join([self.value(v) for v in row])})" for row in query.rows])
            return f"SELECT {columns} FROM (VALUES {rows})" + self._tail(query)
        texts = ["SELECT " + ", ".join(f"{self.value(v)} AS {n}" for v, n in zip(first, names, strict=True))]
        texts += ["SELECT " + ", ".join(self.value(v) for v in row) for row in rest]
        return " UNION ALL ".join(texts) + self._tail(query)

    def _rollup(self, select: BoundSelect) -> str:
        """Write GROUP BY … WITH ROLLUP as one SELECT per level, with groups before their totals."""
        from fauna.shard.sqlite.compile.rollup import at_level

        levels = []
        keys = [k.expr for k in select.group_by if k.expr is not None]
        count = len(keys)
        for level in range(count, -1, -1):
            outputs = [replace(o, expr=at_level(o.expr, keys, level)) for o in select.outputs]
            for i, key in enumerate(keys):
                rolled = i >= level
                outputs.append(OutputColumn("", f"r{i}", Const(SqlType(Kind.INT), False, int(rolled))))
                value: Typed = Const(key.type, True, None) if rolled else key
                outputs.append(OutputColumn("", f"v{i}", value))
            having = at_level(select.having, keys, level) if select.having is not None else None
            part = replace(
                select,
                outputs=tuple(outputs),
                group_by=select.group_by[:level] or (OrderKey(Const(SqlType(Kind.NULL), True, None)),),
                having=having,
                order_by=(),
                limit=None,
                offset=None,
                rollup=False,
                distinct=False,
                ctes=(),
            )
            text = self._select(part)
            levels.append(f"SELECT * FROM ({text})")
        order = ", ".join(
            f"r{i}, v{i}" + (f" COLLATE {k.collation}" if k.collation else "") + (" DESC" if k.descending else "")
            for i, k in enumerate(select.group_by)
        )
        names = ", ".join(o.alias for o in select.outputs)
        distinct = "DISTINCT " if select.distinct else ""
        tail = self._tail(replace(select, order_by=()))
        self._has_sorted = True
        return f"SELECT {distinct}{names} FROM ({' UNION ALL '.join(levels)}) ORDER BY {order}{tail}"


def has_extreme(node: Typed) -> bool:
    """Return whether `node` contains MIN or MAX."""
    if isinstance(node, AggregateOp):
        return node.name in ("MIN", "MAX")
    return isinstance(node, Op) and any(has_extreme(a) for a in node.args)
