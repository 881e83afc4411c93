"""Direct writes: an INSERT, UPDATE or DELETE on one shard of several, as a single statement for MariaDB. Pure.

This is an allow-list over plans. The binder has already shown that the statement needs no trigger, no other shard and no key that
the query node enforces, except parents on the same shard. The engine converts all constants, so the text has only stored values.
It runs in strict mode; if MariaDB refuses it, the planned statement reports the reason or makes the adjustment.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator, Sequence
from typing import Final, NamedTuple

from fauna.bounded_cache import BoundedCache
from fauna.catalog.schema import Column, Table, is_reserved
from fauna.catalog.values import format_scaled
from fauna.execute.engine import COMPILER
from fauna.execute.run import Counts
from fauna.ir import operations as ops
from fauna.ir.expressions import BoundSelect, ColumnRef, Const, Op, OutputColumn, SessionValue, Slot, Typed, conjuncts
from fauna.ir.row_statements import is_on_update
from fauna.ir.statements import Sets
from fauna.plan.parameters import BuildOne, ShardStatement, Supply, value_of
from fauna.plan.plan import Plan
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
from fauna.sqltypes import INT64_MAX, INTEGERS, Stored, scaled_of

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


class DirectPlan:
    """A plan whose executions may be direct writes, with what they have in common."""

    def __init__(self, plan: WritePlan) -> None:
        self.plan = plan
        self.layout = Layout(plan.table, sharded=True)
        self.is_point = isinstance(plan, InsertPlan) or (
            plan.typed is not None and fixes_rows({plan.typed.source.alias: plan.table}, conjuncts(plan.typed.where))
        )
        checks = plan.parents if isinstance(plan, InsertPlan) else ()
        self.parents = [(check, Layout(check.parent, sharded=True)) for check in checks if check.parent is not None]
        self._sources: dict[int, BuildOne] = {}  # by the id of a node
        self._queries: dict[int, ShardStatement] = {}

    def write(self, execution: Execution) -> DirectWrite:
        """Return the statement for an execution, or raise NotPushable.  Converting a constant may warn, or raise its own error.

        Recovery may have to repeat a statement of a longer transaction, which therefore must name its row by a unique key."""
        require(execution.alone or self.is_point)
        return _Writer(self, execution).write()

    def value(self, node: Typed, execution: Execution) -> Stored:
        if isinstance(node, (Const, Slot, SessionValue)):
            source = self._sources.get(id(node)) or self._sources.setdefault(id(node), value_of(node))
            value: Stored = source(execution.args, execution.supply)
            return value
        if id(node) not in self._queries:
            self._queries[id(node)] = COMPILER.statement(BoundSelect((OutputColumn("", "v", node),)))
        return execution.compute(self._queries[id(node)])


class DirectPlans:
    """The verdicts on recent plans, shared by all clients of a query node."""

    def __init__(self) -> None:
        self._known: BoundedCache[int, tuple[Plan, DirectPlan | None]] = BoundedCache(_PLANS_MAX)

    def find(self, plan: Plan) -> DirectPlan | None:
        known = self._known.get(id(plan))
        if known is None:
            is_listed = isinstance(plan, (InsertPlan, UpdatePlan, DeletePlan)) and _is_plain(plan)
            known = plan, DirectPlan(plan) if is_listed else None  # type: ignore[arg-type]
            self._known.put(id(plan), known)  # keeping the plan keeps its id unique
        return known[1]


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


class _Writer(ExpressionWriter):
    """The writer of one execution's text."""

    kinds = ExpressionWriter.kinds | BINARY_KINDS

    def __init__(self, direct: DirectPlan, execution: Execution) -> None:
        super().__init__()
        self._direct = direct
        self._layout = direct.layout
        self._execution = execution
        self._assigned: set[str] = set()  # MariaDB would read their new values, and the plan means the old ones

    def write(self) -> DirectWrite:
        plan, layout, execution = self._direct.plan, self._layout, self._execution
        if isinstance(plan, InsertPlan):
            return self._insert(plan)
        shard, *others = to_write(plan, execution.args, execution.supply, execution.shards).shards
        require(not others)
        assert plan.typed is not None
        self.layouts[plan.typed.source.alias] = layout
        where = f" WHERE {self._condition(plan.typed.where)}" if plan.typed.where is not None else ""
        if isinstance(plan, DeletePlan):
            return DirectWrite(shard, layout, f"DELETE FROM {layout.name}{where}")
        text = f"UPDATE {layout.name} SET {self._assignments(plan.typed.sets)}{where}"
        return DirectWrite(shard, layout, text, True, execution.found_rows)

    def _insert(self, plan: InsertPlan) -> DirectWrite:
        layout, program, place = self._layout, plan.rows[0], plan.place
        if program.values is not None:
            row = program.values.build(self._execution.args, self._execution.supply)
        else:
            row = [self._value(node) for node in program.nodes]
        require(len(row) == len(plan.columns))
        values: list[Stored] = [None] * len(layout.codecs)
        for column, value in zip(plan.columns, row, strict=True):
            require(value is not None or column.nullable)  # MariaDB might store a default
            values[layout.position(column)] = value
        insert_id = row[plan.auto] if plan.auto >= 0 else 0
        if type(insert_id) is not int or plan.auto >= 0 and insert_id <= 0:
            raise NotPushable
        row_id = self._execution.row_id() if layout.stores_rowid else 0
        if row_id is None:
            raise NotPushable
        if layout.stores_rowid:
            values[layout.width] = row_key_of(row_id)
        require(place is None or place.positions or row_id)
        shard = place.shard_of([row[position] for position in place.positions] or [row_id]) if place is not None else 0
        require(not any(map(Codec.has_two_codes, layout.codecs, values, strict=False)))
        require(not layout.has_decomposed_key(dict(enumerate(values))))
        parents = [*self._parents(values, shard)] if self._execution.checks_parents else []
        return DirectWrite(shard, layout, layout.insert([layout.row_text(values)]), insert_id=insert_id, parents=parents)

    def _parents(self, values: Sequence[Stored], shard: int) -> Iterator[tuple[Table, str]]:
        """Yield `DirectWrite.parents` for a new row.  Any copy of a BROADCAST row will do for a shared lock."""
        own = self._layout
        for check, layout in self._direct.parents:
            places = [own.position(own.table.by_name[name]) for name in check.columns]
            require(set(places) <= set(own.written))
            key = [values[at] for at in places]
            if None in key:
                continue
            require(layout.table.placement == "BROADCAST" or tuple(check.shards(key) or ()) == (shard,))
            tests = []
            for at, column, value in zip(places, check.referenced, key, strict=True):
                codec = layout.codecs[layout.position(column)]
                require(codec.ordered and are_alike(codec, own.codecs[at]) and not (column.secret or layout.zoned))
                tests.append(f"{codec.name} = {literal_of(value, codec)}")
            yield (
                layout.table,
                f"SELECT ~0 + (COUNT(*) = 0) FROM {layout.name} WHERE {' AND '.join(tests)} LIMIT 1{SHARED_LOCK}",
            )

    # ── operands ──

    def _name(self, alias: str, codec: Codec) -> str:
        require(codec.name not in self._assigned)
        return codec.name

    def _is_constant(self, node: Typed) -> bool:
        match node:
            case Op(operation=ops.NeverNull(), args=[arg]):
                return self._is_constant(arg)
            case Op(operation=ops.CallbackFunction(name), args=[SessionValue()]) if name == _CLOCK:
                return True
        return super()._is_constant(node)

    def _value(self, node: Typed) -> Stored:
        require(self._is_constant(node))
        return self._direct.value(node, self._execution)

    # ── assignments ──

    def _assignments(self, sets: Sets) -> str:
        codecs = [self._layout.codecs[self._layout.position(column)] for column, _ in sets]
        stamps = [(codec, value) for codec, (_, value) in zip(codecs, sets, strict=True) if is_on_update(value)]
        texts, unchanged = [], []
        for codec, (_, value) in zip(codecs, sets, strict=True):
            if not is_on_update(value):
                text, is_same = self._assigned_value(codec, value, compares=bool(stamps))
                texts.append(f"{codec.name} = {text}")
                unchanged.append(is_same)
                self._assigned.add(codec.name)
        # ON UPDATE CURRENT_TIMESTAMP takes the session's time. These assignments come first, so they see the old row.
        test = " AND ".join(unchanged)
        stamped = [f"{codec.name} = IF({test}, {codec.name}, {codec.literal(self._value(now))})" for codec, now in stamps]
        require(texts and not (stamps and self._layout.zoned))
        return ", ".join([*stamped, *texts])

    def _assigned_value(self, codec: Codec, node: Typed, *, compares: bool) -> tuple[str, str]:
        """Return a column's new value and, if it is wanted, the condition that the column has that value already."""
        if not self._is_constant(node):
            text = self._computed(codec.column, node)
            return text, f"{codec.name} <=> {text}"
        value = self._value(node)
        require(value is not None or codec.column.nullable)
        require(not (isinstance(value, float) and value == 0 and math.copysign(1, value) < 0))  # it equals 0 only in the engine
        if not compares or value is None:
            return codec.literal(value), f"{codec.name} <=> NULL"
        require(codec.ordered and codec.accepts(value))
        return codec.literal(value), codec.same(value)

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
            value = self._value(node)
            if not isinstance(value, (int, bytes)) or isinstance(value, bytes) and not node.type.wide:
                raise NotPushable
            require(abs(scaled_of(value)) <= INT64_MAX)
            return f"({format_scaled(scaled_of(value), node.type.scale)})"
        match node:
            case Op(operation=ops.Rescaled(at, scale), args=[ColumnRef() as column]) if at <= scale:
                node = column
        text, codec = self._column(node)
        require(codec.column.sql_type.kind in EXACT_KINDS)
        return text


def _is_unsigned_column(node: Typed) -> bool:
    column = node.column if isinstance(node, ColumnRef) else None
    return column is not None and column.sql_type.kind in INTEGERS and column.sql_type.unsigned
