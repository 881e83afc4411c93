"""Direct writes: an INSERT, UPDATE or DELETE on one shard of several, as a single statement for MariaDB. Pure.

This is an allow-list over plans. The binder has already shown that the statement needs no trigger, no other shard and no key that
the query node enforces, except parents on the same shard. The engine converts all constants, so the text has only stored values.
It runs in strict mode; if MariaDB refuses it, the planned statement reports the reason or makes the adjustment.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import Final, NamedTuple, Protocol

from fauna.bounded_cache import BoundedCache
from fauna.catalog.schema import Column, Table, is_reserved
from fauna.catalog.values import format_scaled
from fauna.errors import FaunaError
from fauna.execute.engine import COMPILER
from fauna.execute.run import Counts
from fauna.ir import operations as ops
from fauna.ir.expressions import BoundSelect, ColumnRef, Const, Op, OutputColumn, SessionValue, Slot, Typed, conjuncts
from fauna.ir.row_statements import is_on_update
from fauna.ir.statements import Sets
from fauna.plan.parameters import ShardStatement, Supply, value_of
from fauna.plan.plan import Plan
from fauna.plan.references import ParentCheck
from fauna.plan.steps import to_write
from fauna.plan.writing import DeletePlan, InsertPlan, UpdatePlan
from fauna.rowstore.expressions import (
    BINARY_KINDS,
    EXACT_KINDS,
    ExpressionWriter,
    NotPushable,
    are_alike,
    fixes_rows,
    literal_of,
    require,
)
from fauna.rowstore.layout import Layout, row_key_of
from fauna.rowstore.server import Reply, counts_of_update
from fauna.rowstore.statements import SHARED_LOCK
from fauna.rowstore.values import Codec
from fauna.sqltypes import INT64_MAX, INTEGERS, SqlType, Stored, scaled_of

WritePlan = InsertPlan | UpdatePlan | DeletePlan
_PLANS_MAX: Final = 512
_CLOCK: Final = "f_now"
_EXACT_RESULTS: Final = ("FITTING", "INTEGER", "UNSIGNED", "NARROW", "WIDE")


class Execution(NamedTuple):
    """The inputs of one execution.

    compute     has the engine run a query for one value, with the statement's arguments
    alone       the statement is its own transaction
    found_rows  an UPDATE reports the matched rows as affected
    checks_parents  foreign keys are enforced
    row_id      returns a hidden row id, or None if that would have to wait
    """

    args: Sequence[Stored]
    supply: Supply
    compute: Callable[[ShardStatement], Stored]
    shards: int
    alone: bool
    found_rows: bool
    checks_parents: bool
    row_id: Callable[[], int | None]


class DirectWrite(NamedTuple):
    """A statement for one shard.

    insert_id  the value that an INSERT gives its AUTO_INCREMENT column, or 0
    parents    the tables of its parent rows, each with a query that locks the row, or fails if it is missing
    """

    shard: int
    layout: Layout
    text: str
    updates: bool = False
    found_rows: bool = False
    insert_id: int = 0
    parents: Sequence[tuple[Table, str]] = ()

    def counts(self, reply: Reply) -> Counts:
        """Return the counts in MariaDB's reply."""
        if not self.updates:
            return Counts(reply.affected, 0, reply.affected, reply.affected, self.insert_id)
        matched, changed = counts_of_update(reply)
        return Counts(matched if self.found_rows else changed, matched, changed)


class DirectPlan(Protocol):
    """A plan whose executions may be direct writes."""

    @property
    def plan(self) -> WritePlan: ...

    def write(self, execution: Execution) -> DirectWrite:
        """Return the statement for an execution, or raise NotPushable.  Converting a constant may warn or fail."""
        ...


class DirectPlans:
    """The verdicts on recent plans, shared by all clients of a query node."""

    def __init__(self) -> None:
        self._known: BoundedCache[int, tuple[Plan, DirectPlan | None]] = BoundedCache(_PLANS_MAX)

    def find(self, plan: Plan) -> DirectPlan | None:
        known = self._known.get(id(plan))
        if known is None:
            known = plan, _direct(plan)
            self._known.put(id(plan), known)  # keeping the plan keeps its id unique
        return known[1]


def _direct(plan: Plan) -> DirectPlan | None:
    if not isinstance(plan, (InsertPlan, UpdatePlan, DeletePlan)) or not _is_plain(plan):
        return None
    try:
        return _Insert(plan) if isinstance(plan, InsertPlan) else _Change(plan)
    except NotPushable, FaunaError:
        return None


def _is_plain(plan: WritePlan) -> bool:
    """Tell whether the plan does nothing but write rows of one ordinary table."""
    table, needed = plan.table, plan.requirements
    if table.temporary or table.mariadb_only or table.row_security.enabled or is_reserved(table.schema):
        return False
    if table.placement == "BROADCAST" or any(column.secret for column in table.columns):
        return False
    if needed.views or needed.calls or needed.hashes or needed.assigns or needed.hides or plan.sequences or plan.locks:
        return False
    if isinstance(plan, DeletePlan):
        return plan.typed is not None and plan.returning is None and not plan.ignore
    if isinstance(plan, UpdatePlan):
        return plan.typed is not None and not (plan.ignore or plan.notes) and _keeps_keys(table, plan.typed.sets)
    has_lookups = plan.spread_keys or plan.late_keys or plan.policy_check or plan.generated
    if any(check.parent is None or check.own_key or check.parent.mariadb_only for check in plan.parents):
        return False
    return plan.is_plain and len(plan.rows) == 1 and not (has_lookups or plan.notes or plan.undefaulted)


def _keeps_keys(table: Table, sets: Sets) -> bool:
    """Tell whether only the assignments decide that a row changes, and none is to a unique key or to a counter's column."""
    keyed = {part.column.lower() for index in table.indexes if index.unique for part in index.parts}
    if any(column.generated and (not column.stored or column.name.lower() in keyed) for column in table.columns):
        return False
    return not any(column.auto_increment or column.name.lower() in keyed for column, _ in sets)


class _Writer(ExpressionWriter[Execution]):
    """The base class of the writers of a plan's text."""

    kinds = ExpressionWriter.kinds | BINARY_KINDS

    def _is_constant(self, node: Typed) -> bool:
        match node:
            case Op(operation=ops.NeverNull(), args=[arg]):
                return self._is_constant(arg)
            case Op(operation=ops.CallbackFunction(name), args=[SessionValue()]) if name == _CLOCK:
                return True
        return super()._is_constant(node)

    def _source_of(self, node: Typed) -> Callable[[Execution], Stored]:
        require(self._is_constant(node))
        if isinstance(node, (Const, Slot, SessionValue)):
            source = value_of(node)
            return lambda execution: source(execution.args, execution.supply)
        query = COMPILER.statement(BoundSelect((OutputColumn("", "v", node),)))
        return lambda execution: execution.compute(query)


class _Parent(NamedTuple):
    """A foreign key of a new row: the positions of its columns, and the parent's columns.  `query` needs their conditions."""

    check: ParentCheck
    table: Table
    places: Sequence[int]
    codecs: Sequence[Codec] | None  # None if MariaDB would compare them differently
    query: str


class _Insert(_Writer):
    """An INSERT of one row."""

    def __init__(self, plan: InsertPlan) -> None:
        super().__init__()
        self.plan = plan
        self._layout = layout = Layout(plan.table, sharded=True)
        self._sources = [self._source_of(node) for node in plan.rows[0].nodes] if plan.rows[0].values is None else []
        self._places = [layout.position(column) for column in plan.columns]
        self._required = [layout.position(column) for column in plan.columns if not column.nullable]
        self._of_sjis = [at for at, codec in enumerate(layout.codecs) if codec.may_refuse]
        self._parents = [self._parent(check, check.parent) for check in plan.parents if check.parent is not None]

    def _parent(self, check: ParentCheck, table: Table) -> _Parent:
        own, layout = self._layout, Layout(table, sharded=True)
        places = [own.position(own.table.by_name[name]) for name in check.columns]
        codecs = [layout.codecs[layout.position(column)] for column in check.referenced]
        is_listed = not layout.zoned and all(
            at in own.written and codec.ordered and are_alike(codec, own.codecs[at]) and not codec.column.secret
            for at, codec in zip(places, codecs, strict=True)
        )
        return _Parent(
            check, table, places, codecs if is_listed else None, f"SELECT ~0 + (COUNT(*) = 0) FROM {layout.name} WHERE"
        )

    def write(self, execution: Execution) -> DirectWrite:
        plan, layout, place, program = self.plan, self._layout, self.plan.place, self.plan.rows[0].values
        row = [each(execution) for each in self._sources] if program is None else program.build(execution.args, execution.supply)
        require(len(row) == len(self._places))
        values: list[Stored] = [None] * len(layout.codecs)
        for at, value in zip(self._places, row, strict=True):
            values[at] = value
        require(None not in [values[at] for at in self._required])  # MariaDB might store a default
        insert_id = row[plan.auto] if plan.auto >= 0 else 0
        if type(insert_id) is not int or plan.auto >= 0 and insert_id <= 0:
            raise NotPushable
        row_id = execution.row_id() if layout.stores_rowid else 0
        if row_id is None:
            raise NotPushable
        if layout.stores_rowid:
            values[layout.width] = row_key_of(row_id)
        require(place is None or place.positions or row_id)
        shard = place.shard_of([row[position] for position in place.positions] or [row_id]) if place is not None else 0
        require(not any(layout.codecs[at].has_two_codes(values[at]) for at in self._of_sjis))
        require(not layout.has_decomposed_key(dict(enumerate(values))))
        parents = [*self._locks_of_parents(values, shard)] if execution.checks_parents else []
        return DirectWrite(shard, layout, layout.insert([layout.row_text(values)]), insert_id=insert_id, parents=parents)

    def _locks_of_parents(self, values: Sequence[Stored], shard: int) -> Iterator[tuple[Table, str]]:
        """Yield `DirectWrite.parents` for a new row.  Any copy of a BROADCAST row will do for a shared lock."""
        for check, table, places, codecs, query in self._parents:
            if codecs is None:
                raise NotPushable
            key = [values[at] for at in places]
            if None not in key:
                require(table.placement == "BROADCAST" or tuple(check.shards(key) or ()) == (shard,))
                tests = [f"{codec.name} = {literal_of(value, codec)}" for codec, value in zip(codecs, key, strict=True)]
                yield table, f"{query} {' AND '.join(tests)} LIMIT 1{SHARED_LOCK}"


class _Change(_Writer):
    """An UPDATE or a DELETE."""

    def __init__(self, plan: UpdatePlan | DeletePlan) -> None:
        super().__init__()
        assert plan.typed is not None
        self.plan = plan
        self._layout = layout = self.layouts[plan.typed.source.alias] = Layout(plan.table, sharded=True)
        self._is_point = fixes_rows({plan.typed.source.alias: plan.table}, conjuncts(plan.typed.where))
        self._assigned: set[str] = set()  # MariaDB would read their new values, and the plan means the old ones
        where = f" WHERE {self._condition(plan.typed.where)}" if plan.typed.where is not None else ""
        if isinstance(plan, DeletePlan):
            self._text = self._template(f"DELETE FROM {layout.name}{where}")
        else:
            self._text = self._template(f"UPDATE {layout.name} SET {self._assignments(plan.typed.sets)}{where}")

    def write(self, execution: Execution) -> DirectWrite:
        require(execution.alone or self._is_point)  # recovery may have to repeat a statement of a longer transaction
        shard, *others = to_write(self.plan, execution.args, execution.supply, execution.shards).shards
        require(not others)
        updates = isinstance(self.plan, UpdatePlan)
        return DirectWrite(shard, self._layout, self._text.filled(execution), updates, execution.found_rows)

    def _name(self, alias: str, codec: Codec) -> str:
        require(codec.name not in self._assigned)
        return codec.name

    # ── assignments ──

    def _assignments(self, sets: Sets) -> str:
        codecs = [self._layout.codecs[self._layout.position(column)] for column, _ in sets]
        stamps = [(codec, value) for codec, (_, value) in zip(codecs, sets, strict=True) if is_on_update(value)]
        texts, unchanged = [], []
        for codec, (_, value) in zip(codecs, sets, strict=True):
            if not is_on_update(value):
                text, is_same = self._assigned_value(codec, value)
                texts.append(f"{codec.name} = {text}")
                unchanged.append(is_same)
                self._assigned.add(codec.name)
        # ON UPDATE CURRENT_TIMESTAMP takes the session's time. These assignments come first, so they see the old row.
        test = " AND ".join(unchanged)
        stamped = [f"{codec.name} = IF({test}, {codec.name}, {self._gap(now, codec.literal)})" for codec, now in stamps]
        require(texts and not (stamps and self._layout.zoned))
        return ", ".join([*stamped, *texts])

    def _assigned_value(self, codec: Codec, node: Typed) -> tuple[str, str]:
        """Return a column's new value, and the condition that the column has that value already."""
        if self._is_constant(node):
            return self._gap(node, partial(_new_value, codec)), self._gap(node, partial(_is_same, codec))
        text = self._computed(codec.column, node)
        return text, f"{codec.name} <=> {text}"

    def _computed(self, column: Column, node: Typed) -> str:
        """Return one exact operation whose result the column takes without rounding.  Any overflow is an error in MariaDB."""
        while isinstance(node, Op) and isinstance(node.operation, (ops.NeverNull, ops.Converted)) and len(node.args) == 1:
            require(node.type == column.sql_type and node.args[0].type.scale <= column.sql_type.scale)
            node = node.args[0]
        require(column.sql_type.kind in EXACT_KINDS and node.type.scale <= column.sql_type.scale)
        match node:
            case Op(operation=ops.Arithmetic("+" | "-" | "*" as operator, numbers), args=[left, right]):
                is_unsigned = any(_is_unsigned_column(each) for each in (left, right))  # a literal is signed
                require(numbers in _EXACT_RESULTS and node.type.kind in EXACT_KINDS and (numbers != "UNSIGNED" or is_unsigned))
                return f"({self._operand(left)} {operator} {self._operand(right)})"
        raise NotPushable

    def _operand(self, node: Typed) -> str:
        require(node.type.kind in EXACT_KINDS and not (isinstance(node, Op) and node.extra_scale))
        if self._is_constant(node):
            return self._gap(node, partial(_exact_number, node.type))
        match node:
            case Op(operation=ops.Rescaled(at, scale), args=[ColumnRef() as column]) if at <= scale:
                node = column
        text, codec = self._column(node)
        require(codec.column.sql_type.kind in EXACT_KINDS)
        return text


def _new_value(codec: Codec, value: Stored) -> str:
    is_negative_zero = isinstance(value, float) and value == 0 and math.copysign(1, value) < 0  # it equals 0 only in the engine
    require((value is not None or codec.column.nullable) and not is_negative_zero)
    return codec.literal(value)


def _is_same(codec: Codec, value: Stored) -> str:
    require(value is None or codec.ordered and codec.accepts(value))
    return f"{codec.name} <=> NULL" if value is None else codec.same(value)


def _exact_number(sql_type: SqlType, value: Stored) -> str:
    if not isinstance(value, (int, bytes)) or isinstance(value, bytes) and not sql_type.wide or abs(scaled_of(value)) > INT64_MAX:
        raise NotPushable
    return f"({format_scaled(scaled_of(value), sql_type.scale)})"


def _is_unsigned_column(node: Typed) -> bool:
    column = node.column if isinstance(node, ColumnRef) else None
    return column is not None and column.sql_type.kind in INTEGERS and column.sql_type.unsigned
