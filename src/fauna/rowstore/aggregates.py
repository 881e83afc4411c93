"""Aggregate push-down: a grouping query in MariaDB's dialect, so that only its groups leave the shard. Pure.

This is an allow-list: joins of base tables, COUNT, SUM, MIN, MAX and what `expressions` can write. Any other query runs on the
virtual tables.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Final

from fauna.catalog.mariadb import ROW_KEY
from fauna.catalog.schema import Table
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
)
from fauna.plan.parameters import Grouping
from fauna.rowstore.expressions import EXACT_KINDS, ExpressionWriter, NotPushable, require
from fauna.rowstore.layout import Layout, rowid_of
from fauna.rowstore.row_numbers import RowNumbers
from fauna.rowstore.server import RawRow
from fauna.rowstore.values import Codec
from fauna.shard.shard import Params
from fauna.sqltypes import DATETIMES, INT64_MAX, Row, Stored, to_wide

GROUPS_MAX: Final = 20_000  # the reply is held in memory
Compute = Callable[[BoundSelect, Callable[[Typed], Stored]], Stored]
"""A function that has the engine run a query for one value, given the values of its parameters."""
_Decode = Callable[[bytes], Stored]


class PushedQuery(ExpressionWriter):
    """One execution of a grouping query.

    text  the query for MariaDB
    """

    def __init__(
        self,
        grouping: Grouping,
        params: Params,
        layout_of: Callable[[Table], Layout],
        compute: Compute,
        numbers: RowNumbers,
    ) -> None:
        super().__init__()
        self._select = select = grouping.select
        require(not (select.ctes or select.rollup or select.distinct or select.offset) and len(params) < DIRECT_MAX)
        self._values: dict[Typed, Stored] = dict(zip(grouping.sources, params, strict=True))
        self._layout_of = layout_of
        self._compute = compute
        self._numbers = numbers
        self._keys: list[str] | None = None  # once set, the only columns that may be named outside aggregates
        source = self._source(select.source)
        where = f" WHERE {self._condition(select.where)}" if select.where is not None else ""
        self._keys = keys = [self._column(self._sorted_by(key), key.collation).text for key in select.group_by]
        outputs = [self._output(output.expr) for output in select.outputs]
        self._decoders = [decode for _, decode in outputs]
        having = f" HAVING {self._condition(select.having)}" if select.having is not None else ""
        order = [self._output(self._sorted_by(key), key.collation)[0] + " DESC" * key.descending for key in select.order_by]
        limit = self._integer(select.limit) if select.limit is not None else INT64_MAX
        require(limit >= 0 and (keys or any(isinstance(output.expr, AggregateOp) for output in select.outputs)))
        grouped = f" GROUP BY {', '.join(keys)}{having} ORDER BY {', '.join([*order, *keys])}" if keys else having
        self.text = (
            f"SELECT {', '.join([text for text, _ in outputs])} FROM {source}{where}{grouped} LIMIT {min(limit, GROUPS_MAX + 1)}"
        )

    def rows(self, reply: Sequence[RawRow]) -> list[Row]:
        """Convert MariaDB's reply to stored values."""
        require(len(reply) <= GROUPS_MAX)
        return [
            tuple([None if raw is None else decode(raw) for decode, raw in zip(self._decoders, row, strict=True)])
            for row in reply
        ]

    def _source(self, source: Source | None) -> str:
        if isinstance(source, JoinSource):
            left, right = self._source(source.left), self._source(source.right)
            return f"({left} {source.kind} JOIN {right} ON {self._condition(source.on) if source.on is not None else 'TRUE'})"
        if not isinstance(source, TableSource) or source.past is not None or source.table.temporary:
            raise NotPushable
        layout = self.layouts[source.alias] = self._layout_of(source.table)
        require(not layout.zoned)
        return f"{layout.name} AS {source.alias}"

    def _sorted_by(self, key: OrderKey) -> Typed:
        return _unwrapped(key.expr if key.expr is not None else self._select.outputs[key.position - 1].expr)

    # ── operands ──

    def _name(self, alias: str, codec: Codec) -> str:
        text = f"{alias}.{codec.name}"
        require(self._keys is None or text in self._keys)
        return text

    def _value(self, node: Typed) -> Stored:
        if isinstance(node, Const):
            return node.value
        if isinstance(node, Op) and self._is_constant(node):
            return self._compute(BoundSelect((replace(self._select.outputs[0], expr=node),)), self._value)
        require(node in self._values)
        return self._values[node]

    def _number(self, node: Typed, *, any_width: bool = False) -> str:
        if isinstance(node, AggregateOp):
            text, decode = self._aggregate(node)
            require(decode is _decode_narrow)
            return text
        return super()._number(node, any_width=any_width)

    def _output(self, node: Typed, collation: str = "") -> tuple[str, _Decode]:
        node = _unwrapped(node)
        if isinstance(node, AggregateOp):
            return self._aggregate(node)
        if not isinstance(node, ColumnRef):
            return f"({self._number(node)} + 0)", _decode_narrow  # in ORDER BY, a bare number would be a position
        text, codec = self._column(node, collation)
        return codec.selected.replace(codec.name, text), codec.decode

    def _aggregate(self, node: AggregateOp) -> tuple[str, _Decode]:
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
                    return "MIN(0)", lambda _: self._numbers.unused()  # rows are numbered as they arrive, and so are groups
                case ops.Extreme(greatest), [arg]:
                    text, codec = self._column(arg)
                    require(codec.column.sql_type.kind in EXACT_KINDS | DATETIMES)
                    return f"{'MAX' if greatest else 'MIN'}({text})", codec.decode
            raise NotPushable
        finally:
            self._keys = keys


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
