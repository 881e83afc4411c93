"""Query push-down: a SELECT in MariaDB's dialect, so that only its result leaves the shard. Pure.

This is an allow-list: the columns of one table, joins that find at most one row, and groups with COUNT, SUM, MIN and MAX, as far
as `expressions` can write them. Any other query runs on the virtual tables. The text is written once for a plan, with gaps for
the constants.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Final, cast

from fauna.catalog.mariadb import ROW_KEY
from fauna.catalog.schema import is_reserved
from fauna.errors import SqlError
from fauna.execute.engine import COMPILER
from fauna.ir import operations as ops
from fauna.ir.expressions import (
    DIRECT_MAX,
    AggregateOp,
    BoundSelect,
    ColumnRef,
    Const,
    JoinSource,
    Op,
    OrderKey,
    Source,
    TableSource,
    Typed,
    conjuncts,
)
from fauna.plan.context import current
from fauna.plan.parameters import TypedQuery
from fauna.rowstore.expressions import BINARY_KINDS, EXACT_KINDS, ExpressionWriter, NotPushable, fixes_rows, require
from fauna.rowstore.layout import Layout, OrderPart, rowid_of
from fauna.rowstore.row_numbers import RowNumbers
from fauna.rowstore.scans import Condition, plan_scan
from fauna.rowstore.server import RawRow
from fauna.rowstore.values import Codec
from fauna.shard.engine_errors import EngineError
from fauna.shard.shard import Params, Rows
from fauna.sqltypes import DATETIMES, INT64_MAX, Row, Stored, to_wide

# A reply is held in memory. A query with more rows, or with a longer value, runs on the virtual tables.
GROUPS_MAX: Final = 20_000
ROWS_MAX: Final = 4096
_LONG_ROWS_MAX: Final = 256
_LONG_BYTES_MAX: Final = 8192
Evaluate = Callable[[str, Params], Rows]
"""A function that has the engine run a query without tables."""
_Decode = Callable[[bytes], Stored]
_Value = Callable[[Params, Evaluate], Stored]


def pushed_query(typed: TypedQuery, *, sharded: bool) -> PushedQuery | None:
    """Return a query as MariaDB can run it, or None."""
    if sharded not in typed.pushed:
        try:
            typed.pushed[sharded] = PushedQuery(typed, sharded)
        except NotPushable:
            typed.pushed[sharded] = None
    return cast("PushedQuery | None", typed.pushed[sharded])


class PushedQuery(ExpressionWriter[Params, Evaluate]):
    """A query for MariaDB.  Its methods raise NotPushable for arguments or results that are outside the allow-list.

    text         returns the text for one execution
    is_grouping  it returns groups
    is_point     it names one row of each table by a unique key
    """

    def __init__(self, typed: TypedQuery, sharded: bool) -> None:
        super().__init__()
        self._select = select = typed.select
        require(not (select.ctes or select.rollup or select.distinct) and len(typed.sources) < DIRECT_MAX)
        self._sharded = sharded
        self._places: dict[Typed, int] = {source: at for at, source in enumerate(typed.sources)}
        self._keys: list[str] | None = None  # once set, the only columns that may be named outside aggregates
        self._terms = list(conjuncts(select.where))  # the conditions that hold for all rows
        self._decoders: list[_Decode | None] = []  # None for a row number that the reader assigns
        self.is_grouping, self.is_point = bool(select.aggregate or select.group_by), False
        self.kinds = self.kinds if self.is_grouping else self.kinds | BINARY_KINDS
        self._rows_max = GROUPS_MAX if self.is_grouping else ROWS_MAX
        rows = self._source(select.source) + (f" WHERE {self._condition(select.where)}" if select.where is not None else "")
        self.text = self._template(
            f"{self._groups(rows) if self.is_grouping else self._plain(rows)} LIMIT {self._limit()}"
        ).filled

    def rows(self, reply: Sequence[RawRow], numbers: RowNumbers) -> list[Row]:
        """Convert MariaDB's reply to stored values."""
        require(len(reply) <= self._rows_max)
        if not reply:
            return []
        decoders = [decode or (lambda _: numbers.unused()) for decode in self._decoders]
        columns = [
            [raw if raw is None else decode(raw) for raw in column] if None in column else map(decode, column)
            for decode, column in zip(decoders, zip(*reply, strict=True), strict=True)
        ]
        return list(zip(*columns, strict=True))

    # ── clauses ──

    def _source(self, source: Source | None) -> str:
        if isinstance(source, JoinSource):
            require(self.is_grouping or source.kind == "INNER")
            self._terms += conjuncts(source.on)
            left, right = self._source(source.left), self._source(source.right)
            return f"({left} {source.kind} JOIN {right} ON {self._condition(source.on) if source.on is not None else 'TRUE'})"
        if not isinstance(source, TableSource) or source.past is not None:
            raise NotPushable
        table = source.table
        require(not (table.temporary or table.mariadb_only or is_reserved(table.schema)))
        layout = self.layouts[source.alias] = Layout(table, sharded=self._sharded)
        require(not layout.zoned)
        return f"{layout.name} AS {source.alias}"

    def _groups(self, rows: str) -> str:
        select = self._select
        self._keys = keys = [self._column(self._sorted_by(key), key.collation).text for key in select.group_by]
        outputs = self._outputs([self._output(output.expr) for output in select.outputs])
        having = f" HAVING {self._condition(select.having)}" if select.having is not None else ""
        order = [self._output(self._sorted_by(key), key.collation)[0] + " DESC" * key.descending for key in select.order_by]
        require(keys or any(isinstance(output.expr, AggregateOp) for output in select.outputs))
        grouped = f" GROUP BY {', '.join(keys)}{having} ORDER BY {', '.join([*order, *keys])}" if keys else having
        return f"SELECT {outputs} FROM {rows}{grouped}"

    def _plain(self, rows: str) -> str:
        require(self._select.having is None)
        self.is_point = fixes_rows({alias: layout.table for alias, layout in self.layouts.items()}, self._terms)
        outputs = self._outputs([self._stored(output.expr) for output in self._select.outputs])
        return f"SELECT {outputs} FROM {rows}{'' if self.is_point else self._order()}"

    def _outputs(self, outputs: Sequence[tuple[str, _Decode | None]]) -> str:
        self._decoders = [decode for _, decode in outputs]
        return ", ".join([text for text, _ in outputs])

    def _order(self) -> str:
        """Return a total order: the query's own, and then that in which a scan of the virtual table returns the rows."""
        (alias, layout), *others = self.layouts.items()
        require(layout.key and not others)
        wanted = []
        for key in self._select.order_by:
            position = layout.codecs.index(self._column(self._sorted_by(key), key.collation).codec)
            wanted.append(OrderPart(position, key.descending))
        conditions = [each for term in self._terms for each in self._conditions(layout, term)]
        order = dict[int, bool]()
        for position, descending in (*wanted, *plan_scan(layout, conditions, wanted, ()).order):
            order.setdefault(position, descending)
        require(order and order.keys().isdisjoint([*layout.long, *layout.prefixes, *layout.misordered]))
        keys = [f"{alias}.{layout.codecs[at].name}{' DESC' * descending}" for at, descending in order.items()]
        return f" ORDER BY {', '.join(keys)}"

    def _conditions(self, layout: Layout, term: Typed) -> list[Condition]:
        """Return what an index can do for a condition."""
        if not isinstance(term, Op) or not isinstance(term.args[0], ColumnRef) or not all(map(self._is_constant, term.args[1:])):
            return []
        position = layout.codecs.index(self._column(term.args[0]).codec)
        match term.operation:
            case ops.Comparison("=" | "<" | "<=" | ">" | ">=" as operator):
                return [Condition(position, operator)]
            case ops.Between(_, False):
                return [Condition(position, ">="), Condition(position, "<=")]
            case ops.Among(_, False):
                return [Condition(position, "IN")]
            case ops.Is("NULL", False):
                return [Condition(position, "IS NULL")]
        return []

    def _limit(self) -> str:
        select, most = self._select, self._rows_max + 1
        limit = str(most) if select.limit is None else self._gap(select.limit, lambda value: str(min(_count(value), most)))
        return limit if select.offset is None else f"{limit} OFFSET {self._gap(select.offset, lambda value: str(_count(value)))}"

    def _sorted_by(self, key: OrderKey) -> Typed:
        return _unwrapped(key.expr if key.expr is not None else self._select.outputs[key.position - 1].expr)

    # ── constants ──

    def _source_of(self, node: Typed) -> _Value:
        if isinstance(node, Const):
            return lambda params, evaluate: node.value
        if isinstance(node, Op) and self._is_constant(node):
            emitted = COMPILER.statement(BoundSelect((replace(self._select.outputs[0], expr=node),)))
            require(not emitted.calls)
            sources = [self._source_of(each) for each in emitted.params.sources]
            return lambda params, evaluate: _computed(evaluate, emitted.sql, [each(params, evaluate) for each in sources])
        require(node in self._places)
        place = self._places[node]
        return lambda params, evaluate: cast(Stored, params[place])

    # ── operands ──

    def _name(self, alias: str, codec: Codec) -> str:
        text = f"{alias}.{codec.name}"
        require(self._keys is None or text in self._keys)
        return text

    def _number(self, node: Typed, *, any_width: bool = False) -> str:
        if isinstance(node, AggregateOp):
            text, decode = self._aggregate(node)
            require(decode is _decode_narrow)
            return text
        return super()._number(node, any_width=any_width)

    def _stored(self, node: Typed) -> tuple[str, _Decode | None]:
        """Return an output of a query without groups, which need not be comparable."""
        if not isinstance(node, ColumnRef):
            return self._output(node)
        layout, position = self._position(node)
        if position < 0:
            require(node.physical == "_rowid_")
            return "0", None  # no write follows, so it only orders the rows
        codec = layout.codecs[position]
        require(not codec.column.secret)  # the engine decrypts or masks it
        text = codec.selected.replace(codec.name, self._name(node.source, codec))
        if position == layout.width:
            return text, rowid_of
        if position not in layout.long:
            return text, codec.decode
        require(not codec.column.declared)
        self._rows_max = _LONG_ROWS_MAX

        def decode(raw: bytes) -> Stored:
            require(len(raw) <= _LONG_BYTES_MAX)
            return codec.decode(raw)

        return f"LEFT({text}, {_LONG_BYTES_MAX + 1})", decode

    def _output(self, node: Typed, collation: str = "") -> tuple[str, _Decode | None]:
        node = _unwrapped(node)
        if isinstance(node, AggregateOp):
            return self._aggregate(node)
        if not isinstance(node, ColumnRef):
            return f"({self._number(node)} + 0)", _decode_narrow  # in ORDER BY, a bare number would be a position
        text, codec = self._column(node, collation)
        return codec.selected.replace(codec.name, text), codec.decode

    def _aggregate(self, node: AggregateOp) -> tuple[str, _Decode | None]:
        keys, self._keys = self._keys, None
        try:
            match node.operation, node.args:
                case ops.Count(False), []:
                    return "COUNT(*)", _decode_narrow
                case ops.Count(distinct, collations), [arg]:
                    counted = self._column(arg, "".join(collations)).text if isinstance(arg, ColumnRef) else self._number(arg)
                    return f"COUNT({'DISTINCT ' * distinct}{counted})", _decode_narrow
                case ops.Sum("NARROW", False), [arg]:
                    return f"SUM({self._number(arg)})", _decode_narrow
                case ops.Sum("WIDE", False), [ColumnRef() as arg]:
                    return f"SUM({self._number(arg, any_width=True)})", _decode_wide
                case ops.Extreme(False), [ColumnRef(physical="_rowid_", source=alias)] if self.layouts[alias].rowid < 0:
                    if self.layouts[alias].stores_rowid:
                        return f"MIN({alias}.{ROW_KEY})", rowid_of
                    return "MIN(0)", None  # rows are numbered as they arrive, and so are groups
                case ops.Extreme(greatest), [arg]:
                    text, codec = self._column(arg)
                    require(codec.column.sql_type.kind in EXACT_KINDS | DATETIMES)
                    return f"{'MAX' if greatest else 'MIN'}({text})", codec.decode
            raise NotPushable
        finally:
            self._keys = keys


def _computed(evaluate: Evaluate, sql: str, params: Params) -> Stored:
    """Return the value of a constant. One that fails or warns is left to the engine, which may never evaluate it."""
    context = current()
    count = context.warnings_count
    try:
        with suppress(SqlError, EngineError):
            ((value,),) = evaluate(sql, params)
            if context.warnings_count == count:
                return value
        raise NotPushable
    finally:
        context.discard_warnings(count)


def _count(value: Stored) -> int:
    if not isinstance(value, int) or value < 0:
        raise NotPushable
    return value


def _unwrapped(node: Typed) -> Typed:
    """Remove the COALESCE(column, NULL) by which the planner hides a group key from SQLite's indexes."""
    match node:
        case Op(operation=ops.Native("COALESCE"), args=[ColumnRef() as column, Const(value=None)]):
            return column
    return node


def _decode_wide(raw: bytes) -> bytes:
    return to_wide(int(raw.partition(b".")[0]))


def _decode_narrow(raw: bytes) -> int:
    number = int(raw.partition(b".")[0])
    require(abs(number) <= INT64_MAX)  # the engine then meets the overflow, and plans again with wide numbers
    return number
