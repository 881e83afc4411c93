"""The bound, typed form of a statement: names resolved, every expression with its MySQL type.

Planning and SQL generation read it.  An expression that an engine can compute is an `Op`.  Its `Operation` says what to
compute, and the engine decides how to write it; its name and arguments are for rewrite rules.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import Final, Literal

from fauna.catalog.schema import Column, Table
from fauna.catalog.slot_map import SlotMap
from fauna.ir.operations import AND, Arithmetic, CallbackFunction, Operation
from fauna.nodes import immutable, replace
from fauna.sqltypes import BOOL_TYPE, CHARS, Kind, SqlType, Stored

Convert = Callable[[Stored], Stored]


@immutable
class Typed:
    """Any expression.  extra_scale: digits that a DECIMAL quotient carries beyond its declared scale, because MySQL
    computes with words of nine digits and rounds only what it shows."""

    type: SqlType
    nullable: bool


class IntegerOfDigits(partial[Stored]):
    """A conversion of text that turns the digits of an integer below 2^31 into that integer, without a warning."""


@immutable
class Unchanged:
    """The values that the first `steps` conversions of an argument leave unchanged: integers from `low` to `high`, and ASCII
    texts up to a maximum length.
    """

    steps: int
    low: int = 0
    high: int = -1
    characters: int = -1


@immutable
class Slot(Typed):
    """A parameter: argument number `index` of the statement (a normalized literal or a marker), passed through `convert`.

    conditional  it is part of an expression that may not be evaluated, see `ConstantRefused`
    declared     it is a routine's variable, whose collation counts as a column's does
    implicit     it is a string from a user variable, CAST or CONVERT: see `bind.merge.coercibility`.  Other nodes have it too
    """

    index: int
    convert: tuple[Convert, ...] = ()
    literal: bool = True
    conditional: bool = False
    unchanged: Unchanged | None = None
    declared: bool = False
    implicit: bool = False

    def __hash__(self) -> int:
        return self.index  # the compiler looks up each slot several times, and few share an index


@immutable
class Const(Typed):
    """A constant.  boolean: written as TRUE or FALSE, which are 1 and 0 of the same type."""

    value: Stored
    boolean: bool = False
    implicit: bool = False


@immutable
class RawText(Const):
    """A string literal with bytes that are invalid in its character set.  Its value is bytes, and equals no text."""


OF_DEFINER = "#definer:"


def of_definer(name: str, definer: str) -> str:
    """Return the name of the `SessionValue` that is `name` as seen by a view's definer; "" is no definer."""
    return f"{OF_DEFINER}{name} {definer}" if definer else name


@immutable
class SessionValue(Typed):
    """A value the session supplies when the statement starts: 'now', 'user', '@name' …"""

    name: str
    convert: tuple[Convert, ...] = ()
    implicit: bool = False


@immutable
class ValueList(Typed):
    """A list of constants that SQLite receives as one value and reads as a subquery, because it allows only 32,766
    parameters.

    items   numbers and texts, as stored
    width   the number of columns; `items` holds the rows in sequence.  0 means that the only item, an argument or a session
            value, holds the whole list as JSON
    has_bytes  an item of that JSON may be a byte string, written as an array of its hexadecimal digits
    """

    items: tuple[Typed, ...]
    width: int = 1
    has_bytes: bool = False

    __eq__ = object.__eq__  # its items need not be compared, nor hashed
    __hash__ = object.__hash__


ParamSource = Slot | SessionValue | Const | ValueList
"""The source of a parameter of an engine statement."""

DIRECT_MAX: Final = 32_000
"""The maximum number of direct parameters; SQLite allows 32,766.  `pick(object, number)` reads the rest from one object."""


@immutable
class ColumnRef(Typed):
    """A column reference.

    source, physical   the SQL alias of the row source, and the column's name there
    table, column      the base table and column, if the reference is direct
    source_name, name  the names that the user sees
    form               see `bind.forms`; used where no column determines it
    unmasked           an ENCRYPTED column is decrypted for any reader, as a row policy needs
    authority          the `user@host` whose DECRYPT privilege counts besides the reader's; without either, reading is an
                       error rather than a mask
    unwritten          the value belongs to a row that is not in the table yet, so the engine does not know its collation
    """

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
    explicit: bool = False  # a derived column whose collation comes from a COLLATE clause
    boolean: bool = False  # a derived column that JSON takes for true or false
    shown_as: SqlType | None = None  # of a derived column that holds an unrounded quotient: its displayed type
    authority: str = ""
    origin: tuple[str, str, str] = ("", "", "")  # of a derived column that holds a hash: its database, table and column


@immutable
class Op(Typed):
    """An operator or function call.  name: identifies it for rewrite rules; operation: what the engine computes.

    branch_scales  of a choice between exact numbers of different scales: that of each, which a text column keeps
    """

    name: str
    args: tuple[Typed, ...]
    operation: Operation
    extra_scale: int = 0
    deterministic: bool = True
    implicit: bool = False
    branch_scales: tuple[int, ...] = ()


@immutable
class AggregateOp(Typed):
    name: str
    args: tuple[Typed, ...]
    operation: Operation
    distinct: bool = False
    order_by: tuple[OrderKey, ...] = ()
    extra_scale: int = 0


@immutable
class WindowOp(Typed):
    function: Typed  # an AggregateOp or an Op
    partition_by: tuple[Typed, ...]
    order_by: tuple[OrderKey, ...]
    frame: str
    extra_scale: int = 0


@immutable
class QueryOp(Typed):
    """A subquery as a value, an EXISTS test or an IN test."""

    name: str
    args: tuple[Typed, ...]
    operation: Operation
    query: BoundQuery
    correlated: bool = True


@immutable
class OrderKey:
    """A sort key: `expr`, or the 1-based position of an output column."""

    expr: Typed | None
    position: int = 0
    descending: bool = False
    collation: str = ""


# ── row sources ──────────────────────────────────────────────────────────────────────────────────────────────────


@immutable
class PastVersions:
    """The versions of a table's rows that one row-version table holds.

    table    the name of the row-version table
    columns  the table's columns, each with the expression that reads it there
    rowid    the column that holds the rowid
    """

    table: str
    columns: tuple[tuple[Column, Typed], ...]
    rowid: str


@immutable
class PastRows:
    """A source of row versions that replaces a table's current rows.

    kind      AS OF one time, BETWEEN or FROM two times, or ALL
    times     the statement's times: see `plan.Moment`
    versions  empty if the table was never written
    slots     the slot map at that time; None for a time range, during which rows may have moved and may appear several times
    """

    kind: str
    times: tuple[SessionValue, ...]
    versions: tuple[PastVersions, ...]
    slots: SlotMap | None


@immutable
class TableSource:
    """A base table in FROM.  past: its history, or None for its current rows.

    partitions: those of its PARTITION clause, in which written rows must stay.  A condition restricts the rows that are read."""

    table: Table
    alias: str
    name: str
    past: PastRows | None = None
    partitions: tuple[str, ...] = ()


@immutable
class InfoSource:
    """A table of information_schema or of `fauna`.

    rows     how the engine gets the rows: TABLE as a virtual table, STREAM incrementally, LIST all at once
    definer  the definer of the enclosing view, whose privileges decide which rows are visible; "" for the current user
    """

    name: str
    alias: str
    columns: tuple[str, ...]
    rows: Literal["TABLE", "STREAM", "LIST"]
    definer: str = ""


@immutable
class CteSource:
    cte: str  # SQL name
    alias: str


@immutable
class DerivedSource:
    """A derived table or view in FROM.

    materialized  its rows are computed before the enclosing query starts, because they set user variables or must keep their
                  order
    view          the statement's name for the view, if it is one
    unpacked      the number of columns of a lateral source, whose query may name earlier sources and returns all rows as one
                  value (see `sql.runtime.packed_rows`); otherwise 0
    initializes   it runs exactly once, before the enclosing query reads any table, as `(SELECT @n := 0)` must
    """

    query: BoundQuery
    alias: str
    materialized: bool = False
    view: str = ""
    unpacked: int = 0
    initializes: bool = False


UNPACKED_WIDTHS: Final = (16, 128, 999)
"""The numbers of columns for which there is a function that unpacks rows."""


@immutable
class GatheredSource:
    """A table of the query node's scratch database, with rows that came from shards.

    rowid: its INTEGER PRIMARY KEY column, if it has the row numbers of a table"""

    table: str
    alias: str
    rowid: str = "_rowid_"


@immutable
class JoinSource:
    left: Source
    right: Source
    kind: str  # INNER, LEFT, RIGHT
    on: Typed | None


Source = TableSource | InfoSource | CteSource | DerivedSource | GatheredSource | JoinSource


@immutable
class OutputColumn:
    """An output column.  name: as the client sees it; alias: the SQL name within a derived table; form: see `bind.forms`,
    used where `expr` does not determine it.
    """

    name: str
    alias: str
    expr: Typed
    form: str = ""
    coercible: bool = False  # as in ColumnRef, where `expr` does not determine it
    implicit: bool = False  # likewise
    shown_as: SqlType | None = None  # as in ColumnRef
    explicit: bool = False  # likewise


@immutable
class BoundCte:
    name: str  # SQL name
    columns: tuple[str, ...]
    query: BoundQuery


@immutable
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
"""The collation of a recursion's iteration counter.  All values are equal, so a repeated row is a duplicate at any depth."""
RECURSIVE: Final = "RECURSIVE"


@immutable
class BoundSetOperation:
    """A set operation.  op: UNION, EXCEPT or INTERSECT, optionally with ALL; `RECURSIVE UNION` and `RECURSIVE UNION ALL` are
    the body of a common table expression that reads itself on the right.
    """

    op: str
    left: BoundQuery
    right: BoundQuery
    outputs: tuple[OutputColumn, ...]
    order_by: tuple[OrderKey, ...] = ()
    limit: Typed | None = None
    offset: Typed | None = None
    ctes: tuple[BoundCte, ...] = ()


@immutable
class BoundValues:
    rows: tuple[tuple[Typed, ...], ...]
    outputs: tuple[OutputColumn, ...]
    order_by: tuple[OrderKey, ...] = ()
    limit: Typed | None = None
    offset: Typed | None = None
    ctes: tuple[BoundCte, ...] = ()


BoundQuery = BoundSelect | BoundSetOperation | BoundValues


def extra_scale(node: Typed) -> int:
    """Return the digits beyond the declared scale that the run-time value of `node` has."""
    if isinstance(node, (Op, AggregateOp, WindowOp)) and node.type.kind is Kind.DECIMAL:
        return node.extra_scale
    return 0


def runtime_scale(node: Typed) -> int:
    """Return the scale of the integer that carries an exact number: 0 for integers."""
    return node.type.scale + extra_scale(node) if node.type.kind is Kind.DECIMAL else 0


def has_aggregate(node: Typed) -> bool:
    """Return whether `node` contains an aggregate, outside windows and subqueries."""
    return isinstance(node, AggregateOp) or isinstance(node, Op) and any(has_aggregate(a) for a in node.args)


RANDOM_FUNCTIONS: Final = frozenset({"RAND", "UUID", "UUID_SHORT", "SYS_GUID", "RANDOM_BYTES", "NEXTVAL"})
VARYING_CALL: Final = "VARYING CALL"
"""The name of a stored function's call that may give a new value each time."""
_RANDOM: Final = RANDOM_FUNCTIONS | {"SYSDATE"}
_WITH_EFFECT: Final = frozenset({":=", "SETVAL", "SLEEP", "GET_LOCK", "RELEASE_LOCK", "RELEASE_ALL_LOCKS", "INSERT ID", "SAVE"})


def is_random_call(node: object) -> bool:
    """Tell whether the node itself gives a new value each time it is evaluated."""
    return isinstance(node, Op) and not node.deterministic and node.name in _RANDOM and _callback(node) != "recall_"


def has_varying_call(node: Typed) -> bool:
    """Tell whether an expression, subqueries aside, may differ between rows even if the columns that it reads do not."""
    if not isinstance(node, Op):
        return False
    is_varying = not node.deterministic and (node.name in RANDOM_FUNCTIONS or node.name in (":=", VARYING_CALL))
    return is_varying or any(map(has_varying_call, node.args))


def conjuncts(node: Typed | None) -> list[Typed]:
    """Return the terms of a conjunction; none for an absent condition."""
    if isinstance(node, Op) and node.name == "AND":
        return [term for arg in node.args for term in conjuncts(arg)]
    return [] if node is None else [node]


def all_of(terms: Sequence[Typed]) -> Typed:
    """Return the conjunction of one or more conditions."""
    return terms[0] if len(terms) == 1 else Op(BOOL_TYPE, True in [term.nullable for term in terms], "AND", tuple(terms), AND)


def condition_of(terms: Sequence[Typed]) -> Typed | None:
    """Return the conjunction of the terms, or None if there are none.  This is the inverse of `conjuncts`."""
    return all_of(terms) if terms else None


def is_stored_call(node: object) -> bool:
    """Tell whether the node itself is a call of a stored function."""
    return isinstance(node, Op) and _callback(node) == "routine_"


def is_volatile_call(node: object) -> bool:
    """Tell whether it matters how often the node itself is evaluated: it is random, has an effect, or is a stored function."""
    if not isinstance(node, Op) or node.deterministic:
        return False
    return is_stored_call(node) or node.name in _WITH_EFFECT or is_random_call(node)


def is_constant(node: Typed) -> bool:
    """Tell whether the value depends only on literals, parameters and variables."""
    if isinstance(node, Op):
        return node.deterministic and all(map(is_constant, node.args))
    if isinstance(node, QueryOp) and node.name == "SUBQUERY" and isinstance(node.query, BoundSelect):
        return node.query == BoundSelect(node.query.outputs) and is_constant(node.query.outputs[0].expr)
    return isinstance(node, (Const, Slot, SessionValue))


def is_fixed(node: Typed) -> bool:
    """Tell whether the value is the same throughout the statement: it is constant, or like CURDATE()."""
    if isinstance(node, Op) and not is_volatile_call(node):
        reads_session = any(isinstance(each, SessionValue) for each in node.args)
        return (node.deterministic or reads_session) and all(map(is_fixed, node.args))
    return is_constant(node)


def _callback(node: Op) -> str:
    return node.operation.name if isinstance(node.operation, CallbackFunction) else ""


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
        is_same_call = _call_of(one) == _call_of(other)
        return is_same_call and all(same_value(a, b, assumed) for a, b in zip(one.args, other.args, strict=True))
    if isinstance(one, Const) or type(one) is not type(other):
        return one == other
    return replace(one, type=other.type, nullable=other.nullable) == other


def _call_of(node: Op) -> tuple[str, Operation, int]:
    """Return the identity of a call, without its text for error messages, which differs between markers."""
    operation = replace(node.operation, shown="") if isinstance(node.operation, Arithmetic) else node.operation
    return node.name, operation, len(node.args)


def has_lateral(source: Source | None) -> bool:
    """Tell whether a lateral source is among the joined ones."""
    if isinstance(source, JoinSource):
        return has_lateral(source.left) or has_lateral(source.right)
    return isinstance(source, DerivedSource) and source.unpacked > 0


def is_associative(source: Source) -> bool:
    """Tell whether `x JOIN (source)` means the same without the parentheses."""
    return not isinstance(source, JoinSource) or source.kind != "RIGHT" and is_associative(source.left)


def has_query(node: Typed | None) -> bool:
    """Return whether `node` contains a subquery."""
    if node is None:
        return False
    if isinstance(node, QueryOp):
        return True
    return isinstance(node, Op) and any(has_query(a) for a in node.args)


def has_window_call(node: Typed | None) -> bool:
    """Return whether `node` contains a window function, outside subqueries."""
    return isinstance(node, WindowOp) or isinstance(node, (Op, QueryOp)) and any(map(has_window_call, node.args))


def has_window(select: BoundSelect) -> bool:
    """Return whether the outputs or ORDER BY contain a window function."""
    nodes = [*[output.expr for output in select.outputs], *[key.expr for key in select.order_by]]
    return any(map(has_window_call, [node for node in nodes if type(node) is not ColumnRef]))


def indexed(node: Typed) -> bool:
    """Return whether an index might give the rows in the order of this column."""
    if not isinstance(node, ColumnRef) or node.table is None:
        return node.type.kind not in CHARS or not isinstance(node, (ColumnRef, Op, Const, Slot, SessionValue))
    leading = [index.parts[0].column.lower() for index in node.table.indexes if index.kind not in ("FULLTEXT", "SPATIAL")]
    return node.name.lower() in leading


def is_flag(sql_type: SqlType) -> bool:
    """Tell whether a column's type suggests few distinct values, so that an equality keeps as many rows as a range."""
    kind = sql_type.kind
    return kind in (Kind.TINYINT, Kind.BIT, Kind.ENUM, Kind.SET) or kind in (Kind.CHAR, Kind.VARCHAR) and sql_type.length == 1


def place_of(select: BoundSelect, key: OrderKey) -> int | None:
    """Return the index of the result column that `key` sorts by, or None."""
    if key.expr is None:
        return key.position - 1
    return next((place for place, output in enumerate(select.outputs) if output.expr == key.expr), None)
