"""Typed expressions in MariaDB's dialect, for the statements that the row store pushes down. Pure.

This is an allow-list: comparisons of columns, exact arithmetic and CASE. The engine computes the constants.
Numbers are computed as the scaled integers of stored values, so MariaDB's rules for rounding never apply.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Final, NamedTuple

from fauna.catalog.schema import Index, Table
from fauna.ir import operations as ops
from fauna.ir.expressions import (
    AggregateOp,
    ColumnRef,
    Const,
    Op,
    SessionValue,
    Slot,
    Typed,
    ValueList,
)
from fauna.rowstore.layout import Layout
from fauna.rowstore.values import Codec
from fauna.sqltypes import CHARS, DATETIMES, INTEGERS, Kind, Stored

_GAP: Final = "\0"  # encloses the number of a gap; no name has this character
_KEY_CHARACTERS_MAX: Final = 255
_SUMMED_DIGITS_MAX: Final = 30  # leaves room for a sum within DECIMAL's 65 digits
EXACT_KINDS: Final = INTEGERS | {Kind.DECIMAL}
BINARY_KINDS: Final = frozenset({Kind.BINARY, Kind.VARBINARY})
_KINDS: Final = EXACT_KINDS | DATETIMES | {Kind.CHAR, Kind.VARCHAR, Kind.ENUM}
_IN_64_BITS: Final = ("FITTING", "NARROW")


class NotPushable(Exception):
    """The signal that the query, its arguments or its result are outside the allow-list."""


def require(condition: object) -> None:
    if not condition:
        raise NotPushable


class _Column(NamedTuple):
    text: str
    codec: Codec


class Template[*Inputs]:
    """A text whose gaps are filled for each execution.  Filling it raises NotPushable for a value outside the allow-list."""

    def __init__(self, text: str, gaps: Sequence[tuple[Callable[[*Inputs], Stored], Callable[[Stored], str]]]) -> None:
        self._pieces = text.split(_GAP)
        self._gaps = [gaps[int(number)] for number in self._pieces[1::2]]

    def filled(self, *inputs: *Inputs) -> str:
        pieces = self._pieces.copy()
        pieces[1::2] = [written(value(*inputs)) for value, written in self._gaps]
        return "".join(pieces)


class ExpressionWriter[*Inputs]:
    """The base class of a statement that is written once for a plan, with gaps for its constants.  Its methods raise NotPushable.

    layouts  its tables by alias
    kinds    the types of the columns that it may name
    """

    kinds = _KINDS

    def __init__(self) -> None:
        self.layouts: dict[str, Layout] = {}
        self._gaps: list[tuple[Callable[[*Inputs], Stored], Callable[[Stored], str]]] = []

    def _template(self, text: str) -> Template[*Inputs]:
        return Template(text, self._gaps)

    def _gap(self, node: Typed, written: Callable[[Stored], str]) -> str:
        """Return the gap for a constant, whose value `written` turns into text."""
        self._gaps.append((self._source_of(node), written))
        return f"{_GAP}{len(self._gaps) - 1}{_GAP}"

    def _source_of(self, node: Typed) -> Callable[[*Inputs], Stored]:
        """Return the function that computes a constant."""
        raise NotImplementedError

    def _name(self, alias: str, codec: Codec) -> str:
        raise NotImplementedError

    # ── operands ──

    def _constant(self, node: Typed, codec: Codec | None) -> str:
        """Return a constant as `literal_of` writes it."""
        return self._gap(node, partial(literal_of, codec=codec))

    def _position(self, node: Typed) -> tuple[Layout, int]:
        """Return a column's table, and its position there or -1."""
        if not isinstance(node, ColumnRef) or node.source not in self.layouts:
            raise NotPushable
        layout = self.layouts[node.source]
        if node.physical == "_rowid_":
            return layout, layout.width if layout.stores_rowid else layout.rowid
        return layout, next((at for at, each in enumerate(layout.table.columns) if each.physical == node.physical), -1)

    def _column(self, node: Typed, collation: str = "", *, looks_up: bool = False) -> _Column:
        """Return a column that MariaDB compares and sorts as the engine does in this collation.  looks_up: by = or IN."""
        layout, at = self._position(node)
        assert isinstance(node, ColumnRef)
        codec = layout.codecs[at]
        held, text = codec.column.sql_type, self._name(node.source, codec)
        require(at >= 0 and codec.ordered and held.kind in self.kinds)
        if held.kind in CHARS:
            require(collation in ("", held.collation) and held.length <= _KEY_CHARACTERS_MAX and codec.selected == codec.name)
        return _Column(f"CONCAT({text})" if codec.padded and not looks_up else text, codec)  # CONCAT hides the index

    def _is_constant(self, node: Typed) -> bool:
        if isinstance(node, Op):
            return node.deterministic and bool(node.args) and all(map(self._is_constant, node.args))
        return isinstance(node, (Const, Slot, SessionValue))

    def _number(self, node: Typed, *, any_width: bool = False) -> str:
        """Return an expression for the scaled integer of an exact number."""
        if isinstance(node, ColumnRef):
            text, codec = self._column(node)
            held = codec.column.sql_type
            require(held.kind in EXACT_KINDS and (held.length <= _SUMMED_DIGITS_MAX if any_width else _is_narrow(codec)))
            return f"({text} * {10**held.scale})" if held.scale else text
        if isinstance(node, Op) and isinstance(node.operation, ops.Case):
            return self._case(node.args)
        if not isinstance(node, Op):
            return f"({self._constant(node, None)})"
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
                return f"({'NOT ' * negated}({self._column(arg).text} <=> NULL))"
            case ops.Comparison(operator, collation), [_, _] as args:
                return f"({f' {operator} '.join(self._compared(args, collation, looks_up=operator == '='))})"
            case ops.Between(collation, negated), args:
                value, low, high = self._compared(args, collation)
                if args[0].type.kind in CHARS:  # MariaDB takes bounds that are equal in their own collation for one value
                    return f"({'NOT ' * negated}({value} >= {low} AND {value} <= {high}))"
                return f"({value} {'NOT ' * negated}BETWEEN {low} AND {high})"
            case ops.Among([collation], negated), [_, _, *_] as args:
                value, *listed = self._compared(args, collation, looks_up=not negated)
                return f"({value} {'NOT ' * negated}IN ({', '.join(listed)}))"
        raise NotPushable

    def _compared(self, args: Sequence[Typed], collation: str, *, looks_up: bool = False) -> list[str]:
        """Return the operands of a comparison. Columns stay bare where they can, so that their indexes are used."""
        is_computed = any(isinstance(arg, (Op, AggregateOp)) and not self._is_constant(arg) for arg in args)
        if not isinstance(args[0], ColumnRef) or is_computed:
            return [self._number(arg) for arg in args]
        text, codec = self._column(args[0], collation, looks_up=looks_up)
        operands = [text]
        for arg in args[1:]:
            if isinstance(arg, ColumnRef):
                other = self._column(arg, collation, looks_up=looks_up)
                require(are_alike(codec, other.codec))
                operands.append(other.text)
            else:
                require(not isinstance(arg, ValueList))
                operands.append(self._constant(arg, codec))
        return operands


def literal_of(value: Stored, codec: Codec | None) -> str:
    """Return a value that is compared with a column or, without `codec`, an integer."""
    if codec is None:
        require(isinstance(value, int))
        return str(value)
    is_padded = codec.padded and str(value).endswith(" ")  # under NOT, an index takes that for equal
    require(codec.accepts(value) and not (is_padded or codec.may_miss(value)))
    return codec.literal(value)


def fixes_rows(tables: Mapping[str, Table], terms: Sequence[Typed]) -> bool:
    """Tell whether equalities with constants, and with the columns so fixed, cover a unique key of each table, by alias."""
    pairs = [term.args for term in terms if isinstance(term, Op) and _is_equality(term)]
    fixed: set[tuple[str, str]] = set()
    for _ in pairs:
        for one, other in (*pairs, *[pair[::-1] for pair in pairs]):
            is_known = (
                (other.source, other.physical) in fixed if isinstance(other, ColumnRef) else isinstance(other, (Const, Slot))
            )
            if is_known and isinstance(one, ColumnRef):
                fixed.add((one.source, one.physical))

    def is_fixed(alias: str, table: Table, index: Index) -> bool:
        return index.unique and all((alias, table.by_name[part.column.lower()].physical) in fixed for part in index.parts)

    return all(any(is_fixed(alias, table, index) for index in table.indexes) for alias, table in tables.items())


def _is_equality(term: Op) -> bool:
    return isinstance(term.operation, ops.Comparison) and term.operation.operator == "=" and len(term.args) == 2


def _is_narrow(codec: Codec) -> bool:
    return not (codec.column.sql_type.wide or codec.column.sql_type.is_big_unsigned)


def are_alike(one: Codec, other: Codec) -> bool:
    """Tell whether two columns compare on MariaDB as their stored values do."""
    a, b = one.column.sql_type, other.column.sql_type
    if a.kind in INTEGERS and b.kind in INTEGERS:
        return True
    return a.kind is not Kind.ENUM and (a.kind, a.scale, a.wide, a.collation) == (b.kind, b.scale, b.wide, b.collation)
