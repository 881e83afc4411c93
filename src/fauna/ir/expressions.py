"""The bound, typed form of a statement: names resolved, every expression with its MySQL type.

This is what planning and emission read.  An expression that an engine can compute is an `Op`: what it is asked for is the
`Operation`, how it writes that is its own affair; name and arguments are for rules.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Final, Literal

from fauna.catalog.schema import Column, Table
from fauna.catalog.slot_map import SlotMap
from fauna.ir.operations import Operation, Ours
from fauna.sqltypes import CHARS, Kind, SqlType, Stored

Convert = Callable[[Stored], Stored]


@dataclass(frozen=True, slots=True)
class Typed:
    """Any expression.  extra_scale: digits that a DECIMAL quotient carries beyond its declared scale, because MySQL
    computes with words of nine digits and rounds only what it shows."""

    type: SqlType
    nullable: bool


@dataclass(frozen=True, slots=True)
class Unchanged:
    """What the first `steps` conversions of an argument leave as it is: whole numbers from `low` to `high`, and texts of ASCII
    characters, so many at most."""

    steps: int
    low: int = 0
    high: int = -1
    characters: int = -1


@dataclass(frozen=True, slots=True)
class Slot(Typed):
    """Argument number `index` of the statement (a lifted literal or a marker), passed through `convert` in order.
    conditional: it is part of an expression that may not be wanted, see `ConstantRefused`.
    declared: it is a routine's variable, whose collation counts as a column's does.
    implicit: it is a string from a user variable, CAST or CONVERT: see `bind.merge.coercibility`.  Other nodes have it too."""

    index: int
    convert: tuple[Convert, ...] = ()
    literal: bool = True
    conditional: bool = False
    unchanged: Unchanged | None = None
    declared: bool = False
    implicit: bool = False


@dataclass(frozen=True, slots=True)
class Const(Typed):
    """boolean: written as TRUE or FALSE, which are 1 and 0 of the same type."""

    value: Stored
    boolean: bool = False
    implicit: bool = False


@dataclass(frozen=True, slots=True)
class RawText(Const):
    """A character string as a client wrote it, with bytes that are no characters: its value is bytes, and equal to no text."""


OF_DEFINER = "#definer:"


def of_definer(name: str, definer: str) -> str:
    """Return the name of the `SessionValue` that is `name` as seen by a view's definer; "" is no definer."""
    return f"{OF_DEFINER}{name} {definer}" if definer else name


@dataclass(frozen=True, slots=True)
class SessionValue(Typed):
    """A value the session supplies when the statement starts: 'now', 'user', '@name' …"""

    name: str
    convert: tuple[Convert, ...] = ()
    implicit: bool = False


@dataclass(frozen=True, slots=True, eq=False)
class ValueList(Typed):
    """Constants that SQLite gets as one value and reads as the rows of a subquery: it takes 32,766 single ones.

    items   numbers and texts, as stored
    width   how many columns the rows have; `items` has them row after row.  0: its only item has all of them: an
            argument, or what the session supplies, as JSON
    """

    items: tuple[Typed, ...]
    width: int = 1

    __eq__ = object.__eq__  # its items need not be compared, nor hashed
    __hash__ = object.__hash__


ParamSource = Slot | SessionValue | Const | ValueList
"""What a parameter of an engine's statement is made of."""

DIRECT_MAX: Final = 32_000
"""Parameters of one SQLite statement, which takes 32,766.  `pick(object, number)` takes further ones from one object."""


@dataclass(frozen=True, slots=True)
class ColumnRef(Typed):
    """source: the SQL alias of the row source; physical: the column's name there.  table, column: the base table's,
    when the reference goes straight to one.  source_name, name: as the user sees them.  form: see `bind.forms`, where no
    column tells.  unmasked: a row policy asks, which knows what an ENCRYPTED column holds, whoever reads.
    authority: the `user@host` whose DECRYPT right counts beside the reader's; without either the column is an error, not a mask.
    unwritten: it is the column's value in a row that is not in the table yet, so the engine does not know its collation."""

    source: str
    physical: str
    name: str
    source_name: str = ""
    table: Table | None = None
    column: Column | None = None
    outer: bool = False
    form: str = ""
    unmasked: bool = False
    unwritten: bool = False
    coercible: bool = False  # a derived column of literals, whose collation gives way to that of a table's column
    implicit: bool = False
    boolean: bool = False  # a derived column that JSON takes for true or false
    shown_as: SqlType | None = None  # of a derived column that holds an unrounded quotient: its displayed type
    authority: str = ""


@dataclass(frozen=True, slots=True)
class Op(Typed):
    """name: the operator or function, as rules know it; operation: what is computed of the arguments."""

    name: str
    args: tuple[Typed, ...]
    operation: Operation
    extra_scale: int = 0
    deterministic: bool = True
    implicit: bool = False


@dataclass(frozen=True, slots=True)
class AggregateOp(Typed):
    name: str
    args: tuple[Typed, ...]
    operation: Operation
    distinct: bool = False
    order_by: tuple[OrderKey, ...] = ()
    extra_scale: int = 0


@dataclass(frozen=True, slots=True)
class WindowOp(Typed):
    function: Typed  # an AggregateOp or an Op
    partition_by: tuple[Typed, ...]
    order_by: tuple[OrderKey, ...]
    frame: str
    extra_scale: int = 0


@dataclass(frozen=True, slots=True)
class QueryOp(Typed):
    """A subquery as a value, an EXISTS test or an IN test."""

    name: str
    args: tuple[Typed, ...]
    operation: Operation
    query: BoundQuery
    correlated: bool = True


@dataclass(frozen=True, slots=True)
class OrderKey:
    """expr, or the 1-based position of an output column."""

    expr: Typed | None
    position: int = 0
    descending: bool = False
    collation: str = ""


# ── row sources ──────────────────────────────────────────────────────────────────────────────────────────────────


@dataclass(frozen=True, slots=True)
class PastVersions:
    """The versions of a table's rows that are in one table of row versions.

    table    its name there
    columns  of the table, each with what that one has for it
    rowid    where the row's number is
    """

    table: str
    columns: tuple[tuple[Column, Typed], ...]
    rowid: str


@dataclass(frozen=True, slots=True)
class PastRows:
    """Where versions of a table's rows are, in place of the rows themselves.

    kind      which are wanted: AS OF one time, BETWEEN or FROM two, or ALL
    times     of the statement, one for each: see `plan.Moment`
    versions  none: nothing was ever written to the table
    slots     which shard had which rows; None: rows of a range of time, of which some may have moved within it, and of which
              one row may be there several times
    """

    kind: str
    times: tuple[SessionValue, ...]
    versions: tuple[PastVersions, ...]
    slots: SlotMap | None


@dataclass(frozen=True, slots=True)
class TableSource:
    """past: the table as it was; None: as it is."""

    table: Table
    alias: str
    name: str
    past: PastRows | None = None


@dataclass(frozen=True, slots=True)
class InfoSource:
    """A table of information_schema or of `fauna`.

    rows  how the engine is given them: TABLE as a table of its own, STREAM while they are read, LIST all at once
    definer  of the view that names it, whose privileges decide which rows there are; "" for who runs the statement
    """

    name: str
    alias: str
    columns: tuple[str, ...]
    rows: Literal["TABLE", "STREAM", "LIST"]
    definer: str = ""


@dataclass(frozen=True, slots=True)
class CteSource:
    cte: str  # SQL name
    alias: str


@dataclass(frozen=True, slots=True)
class DerivedSource:
    """materialized: its rows are made before the query around it begins, because they set user variables, or keep
    the order in which that query is to read them.  view: the name that the statement has for the view that it is.
    unpacked: the number of columns of a lateral source, whose query may name the sources before it and gives all rows as one
    value (see `sql.runtime.packed_rows`); 0 for any other."""

    query: BoundQuery
    alias: str
    materialized: bool = False
    view: str = ""
    unpacked: int = 0


UNPACKED_WIDTHS: Final = (16, 128, 999)
"""The numbers of columns for which there is a function that unpacks rows."""


@dataclass(frozen=True, slots=True)
class GatheredSource:
    """A table of the query node's scratch database, with rows that came from shards."""

    table: str
    alias: str


@dataclass(frozen=True, slots=True)
class JoinSource:
    left: Source
    right: Source
    kind: str  # INNER, LEFT, RIGHT
    on: Typed | None


Source = TableSource | InfoSource | CteSource | DerivedSource | GatheredSource | JoinSource


@dataclass(frozen=True, slots=True)
class OutputColumn:
    """name as the client sees it; alias: the SQL name within a derived table.  form: see `bind.forms`, where `expr` does not
    tell."""

    name: str
    alias: str
    expr: Typed
    form: str = ""
    coercible: bool = False  # as of a ColumnRef, where `expr` does not tell
    implicit: bool = False  # likewise
    shown_as: SqlType | None = None  # as of a ColumnRef


@dataclass(frozen=True, slots=True)
class BoundCte:
    name: str  # SQL name
    columns: tuple[str, ...]
    query: BoundQuery


@dataclass(frozen=True, slots=True)
class BoundSelect:
    outputs: tuple[OutputColumn, ...]
    source: Source | None = None
    where: Typed | None = None
    group_by: tuple[OrderKey, ...] = ()
    having: Typed | None = None
    order_by: tuple[OrderKey, ...] = ()
    limit: Typed | None = None
    offset: Typed | None = None
    distinct: bool = False
    ctes: tuple[BoundCte, ...] = ()
    rollup: bool = False
    aggregate: bool = False


ANY_DEPTH: Final = "any_depth"
"""The collation of the column that counts a recursion's iterations: a row that comes again is no new one, however late."""
RECURSIVE: Final = "RECURSIVE"


@dataclass(frozen=True, slots=True)
class BoundSetOperation:
    """op: UNION, EXCEPT or INTERSECT, or one of them with ALL; `RECURSIVE UNION` and `RECURSIVE UNION ALL` are the body of a
    common table expression that reads itself on the right."""

    op: str
    left: BoundQuery
    right: BoundQuery
    outputs: tuple[OutputColumn, ...]
    order_by: tuple[OrderKey, ...] = ()
    limit: Typed | None = None
    offset: Typed | None = None
    ctes: tuple[BoundCte, ...] = ()


@dataclass(frozen=True, slots=True)
class BoundValues:
    rows: tuple[tuple[Typed, ...], ...]
    outputs: tuple[OutputColumn, ...]
    order_by: tuple[OrderKey, ...] = ()
    limit: Typed | None = None
    offset: Typed | None = None
    ctes: tuple[BoundCte, ...] = ()


BoundQuery = BoundSelect | BoundSetOperation | BoundValues


def extra_scale(node: Typed) -> int:
    """Digits beyond the declared scale that the running value of `node` has."""
    if isinstance(node, (Op, AggregateOp, WindowOp)) and node.type.kind is Kind.DECIMAL:
        return node.extra_scale
    return 0


def runtime_scale(node: Typed) -> int:
    """Scale of the integer that carries an exact number: 0 for integers."""
    return node.type.scale + extra_scale(node) if node.type.kind is Kind.DECIMAL else 0


def has_aggregate(node: Typed) -> bool:
    """Whether an aggregate is in `node`, outside windows and subqueries."""
    return isinstance(node, AggregateOp) or isinstance(node, Op) and any(has_aggregate(a) for a in node.args)


_RANDOM: Final = frozenset({"RAND", "UUID", "UUID_SHORT", "SYS_GUID", "RANDOM_BYTES", "NEXTVAL", "SYSDATE"})
_WITH_EFFECT: Final = frozenset({":=", "SETVAL", "SLEEP", "GET_LOCK", "RELEASE_LOCK", "INSERT ID"})


def is_random_call(node: object) -> bool:
    """Tell whether the node itself gives a new value each time it is evaluated."""
    return isinstance(node, Op) and not node.deterministic and node.name in _RANDOM and _callback(node) != "recall_"


def is_volatile_call(node: object) -> bool:
    """Tell whether it matters how often the node itself is evaluated: it is random, has an effect, or is a stored function."""
    if not isinstance(node, Op) or node.deterministic:
        return False
    return _callback(node) == "routine_" or node.name in _WITH_EFFECT or is_random_call(node)


def is_constant(node: Typed) -> bool:
    """Tell whether the value is the same for all rows of a statement."""
    if isinstance(node, Op):
        return node.deterministic and all(map(is_constant, node.args))
    if isinstance(node, QueryOp) and node.name == "SUBQUERY" and isinstance(node.query, BoundSelect):
        return node.query == BoundSelect(node.query.outputs) and is_constant(node.query.outputs[0].expr)
    return isinstance(node, (Const, Slot, SessionValue))


def _callback(node: Op) -> str:
    return node.operation.name if isinstance(node.operation, Ours) else ""


def same_value(one: Typed, other: Typed, assumed: list[tuple[Slot, Slot]] | None = None) -> bool:
    """Tell whether two expressions differ at most in the type under which they are used.

    assumed  if given, different markers count as equal, and the pairs for which that is assumed are appended"""
    # Each mention of an argument has its own functions that convert it, so these are not compared.
    if isinstance(one, Slot) and isinstance(other, Slot):
        if one.index != other.index and assumed is not None and not one.literal and not other.literal:
            assumed.append((one, other))
            return True
        return one.index == other.index
    if isinstance(one, SessionValue) and isinstance(other, SessionValue):
        return one.name == other.name
    if isinstance(one, Op) and isinstance(other, Op):
        is_same_call = (one.name, one.operation, len(one.args)) == (other.name, other.operation, len(other.args))
        return is_same_call and all(same_value(a, b, assumed) for a, b in zip(one.args, other.args, strict=True))
    if isinstance(one, Const) or type(one) is not type(other):
        return one == other
    return replace(one, type=other.type, nullable=other.nullable) == other


def has_lateral(source: Source | None) -> bool:
    """Tell whether a lateral source is among the joined ones."""
    if isinstance(source, JoinSource):
        return has_lateral(source.left) or has_lateral(source.right)
    return isinstance(source, DerivedSource) and source.unpacked > 0


def is_associative(source: Source) -> bool:
    """Tell whether `x JOIN (source)` means the same without the parentheses."""
    return not isinstance(source, JoinSource) or source.kind != "RIGHT" and is_associative(source.left)


def has_query(node: Typed | None) -> bool:
    """Whether a subquery is in `node`."""
    if node is None:
        return False
    if isinstance(node, QueryOp):
        return True
    return isinstance(node, Op) and any(has_query(a) for a in node.args)


def has_window_call(node: Typed | None) -> bool:
    """Whether a window function is in `node`, outside subqueries."""
    return isinstance(node, WindowOp) or isinstance(node, (Op, QueryOp)) and any(map(has_window_call, node.args))


def has_window(select: BoundSelect) -> bool:
    """Whether a window function is among what it gives or sorts by."""
    return any(has_window_call(o.expr) for o in select.outputs) or any(has_window_call(key.expr) for key in select.order_by)


def indexed(node: Typed) -> bool:
    """Whether an index might give the rows in the order of this column."""
    if not isinstance(node, ColumnRef) or node.table is None:
        return node.type.kind not in CHARS or not isinstance(node, (ColumnRef, Op, Const, Slot, SessionValue))
    sorted_ones = [index for index in node.table.indexes if index.kind not in ("FULLTEXT", "SPATIAL")]
    return any(index.parts[0].column.lower() == node.name.lower() for index in sorted_ones)


def place_of(select: BoundSelect, key: OrderKey) -> int | None:
    """Which column of the result it sorts by; None: none of them."""
    if key.expr is None:
        return key.position - 1
    return next((place for place, output in enumerate(select.outputs) if output.expr == key.expr), None)
