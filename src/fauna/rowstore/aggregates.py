"""Aggregate push-down: a grouping query in MariaDB's dialect, so that only its groups leave the shard. Pure.

This is an allow-list: joins of base tables, comparisons, exact arithmetic, CASE, COUNT, SUM, MIN and MAX. The engine computes
the constants with which columns are compared. Any other query runs on the virtual tables.
Numbers are computed as the scaled integers of stored values, so MariaDB's rules for rounding never apply.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Final, NamedTuple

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
    SessionValue,
    Slot,
    Source,
    TableSource,
    Typed,
    ValueList,
)
from fauna.plan.parameters import Grouping
from fauna.rowstore.layout import Layout, rowid_of
from fauna.rowstore.row_numbers import RowNumbers
from fauna.rowstore.server import RawRow
from fauna.rowstore.values import Codec
from fauna.shard.shard import Params
from fauna.sqltypes import CHARS, DATETIMES, INT64_MAX, INTEGERS, Kind, Row, Stored, to_wide

GROUPS_MAX: Final = 20_000  # the reply is held in memory
_KEY_CHARACTERS_MAX: Final = 255
_SUMMED_DIGITS_MAX: Final = 30  # leaves room for a sum within DECIMAL's 65 digits
_EXACT: Final = INTEGERS | {Kind.DECIMAL}
_KINDS: Final = _EXACT | DATETIMES | {Kind.CHAR, Kind.VARCHAR, Kind.ENUM}
_IN_64_BITS: Final = ("FITTING", "NARROW")
Compute = Callable[[BoundSelect, Callable[[Typed], Stored]], Stored]
"""A function that has the engine run a query for one value, given the values of its parameters."""
_Decode = Callable[[bytes], Stored]


class NotPushable(Exception):
    """The signal that the query, its arguments or its result are outside the allow-list."""


def _require(condition: object) -> None:
    if not condition:
        raise NotPushable


class _Column(NamedTuple):
    text: str
    codec: Codec


class PushedQuery:
    """One execution of a grouping query.

    text     the query for MariaDB
    layouts  its tables by alias
    """

    def __init__(
        self,
        grouping: Grouping,
        params: Params,
        layout_of: Callable[[Table], Layout],
        compute: Compute,
        numbers: RowNumbers,
    ) -> None:
        self._select = select = grouping.select
        _require(not (select.ctes or select.rollup or select.distinct or select.offset) and len(params) < DIRECT_MAX)
        self._values: dict[Typed, Stored] = dict(zip(grouping.sources, params, strict=True))
        self._layout_of = layout_of
        self._compute = compute
        self._numbers = numbers
        self.layouts: dict[str, Layout] = {}
        self._keys: list[str] | None = None  # once set, the only columns that may be named outside aggregates
        source = self._source(select.source)
        where = f" WHERE {self._condition(select.where)}" if select.where is not None else ""
        self._keys = keys = [self._column(self._sorted_by(key), key.collation).text for key in select.group_by]
        outputs = [self._output(output.expr) for output in select.outputs]
        self._decoders = [decode for _, decode in outputs]
        having = f" HAVING {self._condition(select.having)}" if select.having is not None else ""
        order = [self._output(self._sorted_by(key), key.collation)[0] + " DESC" * key.descending for key in select.order_by]
        limit = self._integer(select.limit) if select.limit is not None else INT64_MAX
        _require(limit >= 0 and (keys or any(isinstance(output.expr, AggregateOp) for output in select.outputs)))
        grouped = f" GROUP BY {', '.join(keys)}{having} ORDER BY {', '.join([*order, *keys])}" if keys else having
        self.text = (
            f"SELECT {', '.join([text for text, _ in outputs])} FROM {source}{where}{grouped} LIMIT {min(limit, GROUPS_MAX + 1)}"
        )

    def rows(self, reply: Sequence[RawRow]) -> list[Row]:
        """Convert MariaDB's reply to stored values."""
        _require(len(reply) <= GROUPS_MAX)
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
        _require(not layout.zoned)
        return f"{layout.name} AS {source.alias}"

    def _sorted_by(self, key: OrderKey) -> Typed:
        return _unwrapped(key.expr if key.expr is not None else self._select.outputs[key.position - 1].expr)

    # ── operands ──

    def _column(self, node: Typed, collation: str = "") -> _Column:
        """Return a column that MariaDB compares and sorts as the engine does in this collation."""
        if not isinstance(node, ColumnRef) or node.source not in self.layouts:
            raise NotPushable
        layout = self.layouts[node.source]
        if node.physical == "_rowid_":
            at = layout.width if layout.stores_rowid else layout.rowid
        else:
            at = next((at for at, each in enumerate(layout.table.columns) if each.physical == node.physical), -1)
        codec = layout.codecs[at]
        held, text = codec.column.sql_type, f"{node.source}.{codec.name}"
        _require(at >= 0 and codec.ordered and held.kind in _KINDS and (self._keys is None or text in self._keys))
        if held.kind in CHARS:
            _require(collation in ("", held.collation) and held.length <= _KEY_CHARACTERS_MAX and codec.selected == codec.name)
        return _Column(text, codec)

    def _is_constant(self, node: Typed) -> bool:
        if isinstance(node, Op):
            return node.deterministic and bool(node.args) and all(map(self._is_constant, node.args))
        return isinstance(node, (Const, Slot, SessionValue))

    def _value(self, node: Typed) -> Stored:
        if isinstance(node, Const):
            return node.value
        if isinstance(node, Op) and self._is_constant(node):
            return self._compute(BoundSelect((replace(self._select.outputs[0], expr=node),)), self._value)
        _require(node in self._values)
        return self._values[node]

    def _integer(self, node: Typed) -> int:
        value = self._value(node)
        if not isinstance(value, int):
            raise NotPushable
        return value

    def _number(self, node: Typed, *, any_width: bool = False) -> str:
        """Return an expression for the scaled integer of an exact number."""
        if isinstance(node, ColumnRef):
            text, codec = self._column(node)
            held = codec.column.sql_type
            _require(held.kind in _EXACT and (held.length <= _SUMMED_DIGITS_MAX if any_width else _is_narrow(codec)))
            return f"({text} * {10**held.scale})" if held.scale else text
        if isinstance(node, AggregateOp):
            text, decode = self._aggregate(node)
            _require(decode is _decode_narrow)
            return text
        if isinstance(node, Op) and isinstance(node.operation, ops.Case):
            return self._case(node.args)
        if not isinstance(node, Op):
            return f"({self._integer(node)})"
        match node.operation, [self._number(arg) for arg in node.args]:
            case ops.Same(), [value]:
                return value
            case ops.Rescaled(at, scale, numbers), [value] if at <= scale and numbers in _IN_64_BITS:
                return f"({value} * {10 ** (scale - at)})"
            case ops.Arithmetic("+" | "-" | "*" as operator, numbers), [left, right] if numbers in _IN_64_BITS:
                return f"({left} {operator} {right})"
        raise NotPushable

    def _case(self, args: Sequence[Typed]) -> str:
        count = len(args) // 2
        whens = [f"WHEN {self._condition(args[at])} THEN {self._number(args[count + at])}" for at in range(count)]
        return f"(CASE {' '.join(whens)} ELSE {self._number(args[-1]) if len(args) % 2 else 'NULL'} END)"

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
                    _require(codec.column.sql_type.kind in _EXACT | DATETIMES)
                    return f"{'MAX' if greatest else 'MIN'}({text})", codec.decode
            raise NotPushable
        finally:
            self._keys = keys

    # ── conditions ──

    def _condition(self, node: Typed) -> str:
        if not isinstance(node, Op):
            raise NotPushable
        match node.operation, node.args:
            case ops.Logic("AND" | "OR" as operator), args:
                return f"({f' {operator} '.join([self._condition(arg) for arg in args])})"
            case ops.Logic("NOT"), [arg]:
                return f"(NOT {self._condition(arg)})"
            case ops.Is("NULL", negated), [arg]:  # IS NULL would also match a zero date
                return f"({'NOT ' * negated}{self._column(arg).text} <=> NULL)"
            case ops.Comparison(operator, collation), [_, _] as args:
                return f"({f' {operator} '.join(self._compared(args, collation))})"
            case ops.Between(collation, negated), args:
                value, low, high = self._compared(args, collation)
                return f"({value} {'NOT ' * negated}BETWEEN {low} AND {high})"
            case ops.Among([collation], negated), [_, _, *_] as args:
                value, *listed = self._compared(args, collation)
                return f"({value} {'NOT ' * negated}IN ({', '.join(listed)}))"
        raise NotPushable

    def _compared(self, args: Sequence[Typed], collation: str) -> list[str]:
        """Return the operands of a comparison. Columns stay bare where they can, so that their indexes are used."""
        is_computed = any(isinstance(arg, (Op, AggregateOp)) and not self._is_constant(arg) for arg in args)
        if not isinstance(args[0], ColumnRef) or is_computed:
            return [self._number(arg) for arg in args]
        text, codec = self._column(args[0], collation)
        operands = [text]
        for arg in args[1:]:
            if isinstance(arg, ColumnRef):
                other = self._column(arg, collation)
                _require(_are_alike(codec, other.codec))
                operands.append(other.text)
            else:
                _require(not isinstance(arg, ValueList) and codec.accepts(value := self._value(arg)))
                operands.append(codec.literal(value))
        return operands


def _unwrapped(node: Typed) -> Typed:
    """Remove the COALESCE(column, NULL) by which the planner hides a group key from SQLite's indexes."""
    match node:
        case Op(operation=ops.Native("COALESCE"), args=[ColumnRef() as column, Const(value=None)]):
            return column
    return node


def _is_narrow(codec: Codec) -> bool:
    return not (codec.column.sql_type.wide or codec.column.sql_type.is_big_unsigned)


def _are_alike(one: Codec, other: Codec) -> bool:
    """Tell whether two columns compare on MariaDB as their stored values do."""
    a, b = one.column.sql_type, other.column.sql_type
    if a.kind in INTEGERS and b.kind in INTEGERS:
        return True
    return a.kind is not Kind.ENUM and (a.kind, a.scale, a.wide, a.collation) == (b.kind, b.scale, b.wide, b.collation)


def _decode_wide(raw: bytes) -> bytes:
    return to_wide(int(raw.partition(b".")[0]))


def _decode_narrow(raw: bytes) -> int:
    number = int(raw.partition(b".")[0])
    _require(abs(number) <= INT64_MAX)  # the engine then meets the overflow, and plans again with wide numbers
    return number
