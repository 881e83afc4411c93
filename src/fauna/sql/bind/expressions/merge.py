"""The type of a value that may come from several expressions (CASE, COALESCE, UNION), and collation aggregation.

Source: MariaDB Knowledge Base, "UNION: Result Set Column Types" and "Coercibility".
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from fauna.catalog.charsets import charset_of
from fauna.catalog.collation_revisions import is_outdated, public_name
from fauna.errors import SqlError, error
from fauna.ir.expressions import (
    AggregateOp,
    ColumnRef,
    Const,
    Op,
    OutputColumn,
    QueryOp,
    SessionValue,
    Slot,
    Typed,
    WindowOp,
    is_stored_call,
)
from fauna.ir.operations import CallbackFunction, Named
from fauna.sql.bind.expressions.forms import is_column
from fauna.sqltypes import (
    BLOBS,
    BYTES,
    BYTES_MAX,
    CHARS,
    DATETIMES,
    FLOATS,
    INT_BYTES,
    INT_WIDTHS,
    INTEGERS,
    NUMERIC,
    STRINGS,
    TEMPORAL,
    TEXTS,
    Kind,
    SqlType,
    datetime_type,
    decimal_type,
    time_type,
)

_TEXT_ORDER = (Kind.VARCHAR, Kind.TINYTEXT, Kind.TEXT, Kind.MEDIUMTEXT, Kind.LONGTEXT)
_BLOB_ORDER = (Kind.TINYBLOB, Kind.BLOB, Kind.MEDIUMBLOB)
_FIT_FLOAT: Final = frozenset({Kind.TINYINT, Kind.SMALLINT, Kind.MEDIUMINT, Kind.YEAR, Kind.FLOAT})
NOT_FIXED: Final = 31
"""The scale of a FLOAT or DOUBLE that has no fixed number of decimals."""


def display_length(sql_type: SqlType) -> int:
    """Return the number of characters that a value of the type needs as text."""
    kind = sql_type.kind
    if kind in INTEGERS:
        return sql_type.length or INT_WIDTHS[kind][sql_type.unsigned]
    if kind is Kind.DECIMAL:
        return sql_type.length + (1 if sql_type.scale else 0) + (0 if sql_type.unsigned else 1)
    if kind is Kind.DOUBLE:
        return 23 if sql_type.scale >= NOT_FIXED else sql_type.length
    if kind is Kind.FLOAT:
        return 12 if sql_type.scale >= NOT_FIXED else sql_type.length
    if kind is Kind.DATE:
        return 10
    if kind in (Kind.DATETIME, Kind.TIMESTAMP):
        return 19 + (sql_type.scale + 1 if sql_type.scale else 0)
    if kind is Kind.TIME:
        return 10 + (sql_type.scale + 1 if sql_type.scale else 0)
    if kind is Kind.YEAR:
        return 4
    if kind is Kind.ENUM:
        return max((len(m) for m in sql_type.members), default=0)
    if kind is Kind.SET:
        return sum(len(m) + 1 for m in sql_type.members)
    if kind is Kind.BIT:
        return (sql_type.length + 7) // 8
    return sql_type.length


def decimals_of(sql_type: SqlType) -> int:
    """Return the digits after the point of a value that is taken as a number; NOT_FIXED if they vary."""
    return NOT_FIXED if sql_type.kind in STRINGS else sql_type.scale


def value_type(node: Typed) -> SqlType:
    """Return the type of `node` with a length that holds all its values, which the display width of INT(4) does not."""
    sql_type = node.type
    if sql_type.kind not in INTEGERS:
        return sql_type
    needed = 8 if sql_type.kind is Kind.MEDIUMINT else INT_WIDTHS[sql_type.kind][sql_type.unsigned]
    return sql_type.with_(length=needed, zerofill=False) if 0 < sql_type.length < needed and _is_declared(node) else sql_type


def _is_declared(node: Typed) -> bool:
    """Return whether an integer's length comes from a declaration rather than from the digits of its possible values."""
    if is_column(node):
        return _is_integer_column(node)
    if isinstance(node, Slot):
        return node.declared
    if isinstance(node, WindowOp):
        return _is_declared(node.function)
    if isinstance(node, QueryOp):
        return node.name == "SUBQUERY" and _is_declared(node.query.outputs[0].expr)
    if not isinstance(node, (Op, AggregateOp)):
        return False
    if isinstance(node.operation, CallbackFunction) and node.operation.name in ("routine_", "variable_"):
        return True
    return node.name in _SAME_TYPE and any(arg.type == node.type and _is_declared(arg) for arg in node.args)


_SAME_TYPE: Final = frozenset({
    "MIN", "MAX", "ANY_VALUE", "NULLIF", "VALUE", "NAME_CONST", "FLOOR", "CEIL", "CEILING", "LAG", "LEAD", "FIRST_VALUE",
    "LAST_VALUE", "NTH_VALUE",
})  # fmt: skip


def operand_length(node: Typed) -> int:
    """Return an operand's length in characters; an integer column has that of its type, whatever its display width."""
    if _is_integer_column(node):
        return INT_WIDTHS[node.type.kind][node.type.unsigned]
    return node.type.length if node.type.kind is Kind.BIT else display_length(value_type(node))


def operand_precision(node: Typed) -> int:
    """Return the decimal digits of an exact operand."""
    if _is_integer_column(node):
        return precision_of(node.type.with_(length=0))
    return node.type.length if node.type.kind is Kind.BIT else precision_of(node.type)


def _is_integer_column(node: Typed) -> bool:
    """Return whether the node is an integer column, and not an ENUM or SET column used as a number."""
    if isinstance(node, Op):
        return is_column(node) and node.type.kind in INTEGERS and node.args[0].type.kind in INTEGERS
    return (
        isinstance(node, ColumnRef)
        and node.type.kind in INTEGERS
        and (node.column is None or node.column.sql_type.kind in INTEGERS)
    )


def precision_of(sql_type: SqlType) -> int:
    """Return the decimal digits of an exact type."""
    if sql_type.kind is Kind.DECIMAL:
        return sql_type.length
    if sql_type.kind is Kind.BIT:
        return 20
    if sql_type.kind is Kind.YEAR:
        return 4
    if sql_type.kind in INT_BYTES:
        digits = {1: 3, 2: 5, 3: 8, 4: 10, 8: 20 if sql_type.unsigned else 19}[INT_BYTES[sql_type.kind]]
        return min(digits, sql_type.length) if 0 < sql_type.length < digits else digits
    return 65


def merge_types(types: Sequence[SqlType], collation: str) -> SqlType:
    """Return the common type; `collation` is used if it is a character string."""
    merged = types[0]
    for sql_type in types[1:]:
        merged = _merge_two(merged, sql_type, collation)
    if merged.kind in STRINGS and merged.kind not in (Kind.ENUM, Kind.SET) and merged.kind not in BYTES:
        merged = merged.with_(collation=collation)
    return merged


def _merge_two(a: SqlType, b: SqlType, collation: str) -> SqlType:
    if a.kind is Kind.NULL:
        return b
    if b.kind is Kind.NULL or a == b:
        return a
    if a.kind in NUMERIC and b.kind in NUMERIC:
        return _merge_numbers(a, b)
    if a.kind in TEMPORAL and b.kind in TEMPORAL:
        return _merge_temporal(a, b)
    return _merge_strings(a, b, collation)


def _merge_numbers(a: SqlType, b: SqlType) -> SqlType:
    if a.kind in FLOATS or b.kind in FLOATS:
        kind = Kind.FLOAT if a.kind in _FIT_FLOAT and b.kind in _FIT_FLOAT else Kind.DOUBLE
        scale = max(a.scale, b.scale)
        if scale < NOT_FIXED:
            return SqlType(kind, min(max(display_length(a) - a.scale, display_length(b) - b.scale) + scale, 255), scale)
        if kind is Kind.FLOAT:
            return a if a.scale >= b.scale else b
        return SqlType(Kind.DOUBLE, 22, 31)
    if a.kind is Kind.YEAR and b.kind is Kind.YEAR:
        return a
    if a.kind is Kind.DECIMAL or b.kind is Kind.DECIMAL:
        return _merge_decimals(a, b)
    if a.is_big_unsigned or b.is_big_unsigned:
        larger = a if a.is_big_unsigned else b
        return larger if (a.unsigned or a.kind is Kind.YEAR) and (b.unsigned or b.kind is Kind.YEAR) else decimal_type(20, 0)
    order = (Kind.TINYINT, Kind.SMALLINT, Kind.MEDIUMINT, Kind.INT, Kind.BIGINT)
    ka = a.kind if a.kind in INTEGERS else Kind.BIGINT if a.kind is Kind.BIT else Kind.INT
    kb = b.kind if b.kind in INTEGERS else Kind.BIGINT if b.kind is Kind.BIT else Kind.INT
    kind = order[max(order.index(ka), order.index(kb))]
    if a.unsigned != b.unsigned:
        wider = a if order.index(ka) > order.index(kb) else b if order.index(kb) > order.index(ka) else None
        if wider is None or wider.unsigned:
            kind = order[min(order.index(kind) + 1, 4)]
        return SqlType(kind, max(display_length(a), display_length(b)))
    return SqlType(kind, max(display_length(a), display_length(b)), unsigned=a.unsigned)


def _merge_decimals(a: SqlType, b: SqlType) -> SqlType:
    sa = a.scale if a.kind is Kind.DECIMAL else 0
    sb = b.scale if b.kind is Kind.DECIMAL else 0
    scale = max(sa, sb)
    whole = max(precision_of(a) - sa, precision_of(b) - sb)
    return decimal_type(whole + scale, scale, unsigned=a.unsigned and b.unsigned, wide=a.wide or b.wide or whole + scale > 18)


def _merge_temporal(a: SqlType, b: SqlType) -> SqlType:
    scale = max(a.scale, b.scale)
    if a.kind is b.kind:
        return a.with_(scale=scale)
    if Kind.TIME in (a.kind, b.kind) and not (a.kind in DATETIMES or b.kind in DATETIMES):
        return time_type(scale)
    return datetime_type(scale)


def _merge_strings(a: SqlType, b: SqlType, collation: str) -> SqlType:
    length = max(display_length(a), display_length(b))
    if a.kind in BYTES or b.kind in BYTES or Kind.BIT in (a.kind, b.kind):
        if a.kind in BLOBS or b.kind in BLOBS or a.kind in TEXTS or b.kind in TEXTS:
            kind = next((k for k in _BLOB_ORDER if length <= BYTES_MAX[k]), Kind.LONGBLOB)
            return SqlType(kind, length, collation="binary")
        size = max(display_length(t) * (charset_of(t.collation).maxlen if t.kind in CHARS else 1) for t in (a, b))
        return SqlType(Kind.VARBINARY, size, collation="binary")
    if a.kind is Kind.JSON or b.kind is Kind.JSON:
        return SqlType(Kind.LONGTEXT, length, collation=collation)
    texts = [t.kind for t in (a, b) if t.kind in TEXTS]
    if texts:
        return SqlType(max(texts, key=_TEXT_ORDER.index), length, collation=collation)
    if a.kind is Kind.CHAR and b.kind is Kind.CHAR and a.length == b.length:
        return a
    return SqlType(Kind.VARCHAR, length, collation=collation)


# ── collations ───────────────────────────────────────────────────────────────────────────────────────────────────

EXPLICIT, NONE, IMPLICIT, SYSTEM, LITERAL, NUMERIC_, IGNORABLE = 0, 1, 2, 3, 4, 5, 6
# Functions whose bytes are new, whatever their arguments are.
_MAKE_BYTES = frozenset(
    "AES_DECRYPT AES_ENCRYPT CHAR COMPRESS DECODE ENCODE FROM_BASE64 INET6_ATON RANDOM_BYTES UNCOMPRESS UNHEX".split()
)
AS_BINARY = "BINARY"  # BINARY x and CAST(x AS BINARY): a byte string on purpose
# Functions whose result's collation does not depend on their arguments.
OWN_LETTERS = frozenset({"HEX", "MD5", "SHA", "SHA1", "SHA2", "TO_BASE64", "CONV", "JSON_TYPE"})
_COERCIBILITY_NAMES = {0: "EXPLICIT", 1: "NONE", 2: "IMPLICIT", 3: "SYSCONST", 4: "COERCIBLE", 5: "NUMERIC", 6: "IGNORABLE"}


def with_implicit_collation(node: Typed) -> Typed:
    """Mark the value of a user variable, CAST or CONVERT, if it is a string."""
    if node.type.kind in STRINGS and isinstance(node, (Slot, Const, SessionValue, Op, ColumnRef)):
        return replace(node, implicit=True)
    return node


def coercibility(node: Typed, *, lenient: bool = False) -> int:
    """Return the coercibility of the expression's collation: lower is stronger.

    User variables, CAST and CONVERT count as columns do.  lenient: they count as literals, or as their operands.
    """
    if node.type.kind is Kind.NULL:
        return IGNORABLE
    if node.type.kind not in STRINGS:
        return NUMERIC_
    if not lenient and isinstance(node, (Slot, Const, SessionValue, Op, ColumnRef)) and node.implicit:
        return IMPLICIT
    if isinstance(node, ColumnRef):
        return EXPLICIT if node.explicit else LITERAL if node.coercible else IMPLICIT
    if is_column(node) or isinstance(node, Slot) and node.declared:
        return IMPLICIT
    if isinstance(node, (Slot, Const)):
        return LITERAL
    if isinstance(node, SessionValue):
        return LITERAL if node.name.startswith("@") else SYSTEM
    if isinstance(node, Op):
        if node.name == "COLLATE":
            return EXPLICIT
        if node.name in OWN_LETTERS or node.name in ("JSON_QUOTE", "JSON_UNQUOTE"):
            return LITERAL
        if is_stored_call(node):  # its return type decides, not its arguments
            return LITERAL
        if node.name == AS_BINARY:
            return IMPLICIT
        if node.name in _MAKE_BYTES and node.type.kind in BYTES:
            return LITERAL
        strings = [coercibility(a, lenient=lenient) for a in node.args if a.type.kind in STRINGS]
        return min(strings) if strings else LITERAL
    if isinstance(node, WindowOp):
        return coercibility(node.function, lenient=lenient)
    if isinstance(node, AggregateOp):
        strings = [coercibility(a, lenient=lenient) for a in node.args if a.type.kind in STRINGS]
        return min(strings) if strings else LITERAL
    if isinstance(node, QueryOp):
        output = node.query.outputs[0]
        if is_explicit(output):
            return EXPLICIT
        return LITERAL if is_coercible(output) and (lenient or not is_implicit(output)) else IMPLICIT
    return LITERAL


def is_coercible(output: OutputColumn) -> bool:
    """Return whether a query's column keeps the weak collation of a literal."""
    if isinstance(output.expr, Op) and isinstance(output.expr.operation, Named):  # of a set operation
        return output.coercible
    return coercibility(output.expr, lenient=True) >= LITERAL


def is_explicit(output: OutputColumn) -> bool:
    """Return whether a query's column has its collation from a COLLATE clause."""
    return output.explicit or coercibility(output.expr) == EXPLICIT


def is_implicit(output: OutputColumn) -> bool:
    """Tell whether a query's column is coercible only by the lenient rule."""
    if isinstance(output.expr, Op) and isinstance(output.expr.operation, Named):
        return output.implicit
    return is_coercible(output) and coercibility(output.expr) <= IMPLICIT


def with_own_coercibility(output: OutputColumn) -> Typed:
    """Return a query's column for merging collations; that of a set operation has no operands to derive coercibility from."""
    node = output.expr
    if not (isinstance(node, Op) and isinstance(node.operation, Named)) or node.type.kind not in STRINGS:
        return node
    column = ColumnRef(node.type, node.nullable, "", output.alias, output.name, form=output.form)
    return replace(column, coercible=output.coercible, explicit=output.explicit, implicit=output.implicit)


def aggregate_collation(nodes: Sequence[Typed], operation: str, default: str) -> str:
    """Return the collation under which `nodes` are compared or concatenated; raise error 1267 if there is none.

    Where MariaDB's rules find none, user variables and converted constants give way to columns.
    """
    try:
        return _aggregated(nodes, operation, default, lenient=False)
    except SqlError as refusal:
        try:
            return _aggregated(nodes, operation, default, lenient=True)
        except SqlError:
            raise refusal from None


def _aggregated(nodes: Sequence[Typed], operation: str, default: str, *, lenient: bool) -> str:
    best: tuple[int, str] | None = None
    for node in sorted(nodes, key=lambda each: coercibility(each) != EXPLICIT) if len(nodes) > 2 else nodes:
        if node.type.kind not in STRINGS:
            continue
        own = coercibility(node, lenient=lenient), node.type.collation or default
        if best is None:
            best = own
            continue
        stronger = _stronger(best, own)
        is_tie = best[0] == own[0] and best[1] != own[1] and _charset(best[1]) == _charset(own[1])
        if lenient and (stronger is None or is_tie):
            stronger = _of_variable(nodes, (best, own)) or stronger
        if stronger is None:
            raise _illegal_mix(nodes if operation != "UNION" else (), (best, own), operation, default)
        best = stronger
    return best[1] if best else default


def _of_variable(nodes: Sequence[Typed], pair: Sequence[tuple[int, str]]) -> tuple[int, str] | None:
    """Settle a tie between a user variable and a literal: the variable's collation wins."""
    own = {node.type.collation for node in nodes if _is_from_variable(node)}
    found = [each for each in pair if each[1] in own]
    return found[0] if len(found) == 1 and found[0][0] == LITERAL else None


def _is_from_variable(node: Typed) -> bool:
    """Tell whether a text has its collation from a user variable."""
    if isinstance(node, (SessionValue, Op)) and node.name.startswith("@"):
        return True
    if isinstance(node, Slot):
        return node.implicit and not node.literal
    if isinstance(node, QueryOp):
        return node.name == "SUBQUERY" and _is_from_variable(node.query.outputs[0].expr)
    return isinstance(node, Op) and any(arg.type.collation == node.type.collation and _is_from_variable(arg) for arg in node.args)


def _illegal_mix(nodes: Sequence[Typed], pair: Sequence[tuple[int, str]], operation: str, default: str) -> SqlError:
    """Return the error for operands without a common collation; it names two or three of them, and none of more."""
    if len(nodes) > 3:
        return error("CANT_AGGREGATE_N_COLLATIONS", operation)
    named = [(coercibility(node), node.type.collation or default) for node in nodes] if len(nodes) == 3 else pair
    parts = [part for strength, collation in named for part in (public_name(collation), _COERCIBILITY_NAMES[strength])]
    if len(nodes) == 3:
        return error("CANT_AGGREGATE_3_COLLATIONS", *parts, operation.lower())
    return error("CANT_AGGREGATE_COLLATIONS", *parts, operation)


def _charset(collation: str) -> str:
    return collation.partition("_")[0]


def _is_unicode(collation: str) -> bool:
    return collation.startswith(("utf", "ucs"))


def _stronger(a: tuple[int, str], b: tuple[int, str]) -> tuple[int, str] | None:
    if a[1] == b[1]:
        return min(a, b)
    if public_name(a[1]) == public_name(b[1]):  # two revisions: the outdated one is a column's, whose indexes stay usable
        return min(a[0], b[0]), a[1] if is_outdated(a[1]) else b[1]
    if a[0] != b[0]:
        winner, loser = (a, b) if a[0] < b[0] else (b, a)
        return winner if winner[0] == EXPLICIT or not _is_wider(loser, winner) else loser
    if "binary" in (a[1], b[1]) and a[0] != EXPLICIT:
        return a if a[1] == "binary" else b
    if a[0] == LITERAL:
        if _charset(a[1]) != _charset(b[1]) and not any(each[1].startswith(("utf", "ucs", "ascii")) for each in (a, b)):
            return None
        if _charset(a[1]) == _charset(b[1]) and b[1].endswith("_bin"):
            return b
        return b if b[1].startswith("utf8") and not a[1].startswith("utf8") else a
    if a[0] != EXPLICIT:
        if _charset(a[1]) == _charset(b[1]):
            if a[1].endswith("_bin") != b[1].endswith("_bin"):
                return a if a[1].endswith("_bin") else b
        elif _charset(a[1]).startswith("utf8mb4"):
            return a
        elif _charset(b[1]).startswith("utf8mb4"):
            return b
        elif _charset(a[1]).startswith("utf8"):
            return a
        elif _charset(b[1]).startswith("utf8"):
            return b
        elif _is_unicode(a[1]) != _is_unicode(b[1]):
            return a if _is_unicode(a[1]) else b
        elif "ascii" in (_charset(a[1]), _charset(b[1])):
            return b if _charset(a[1]) == "ascii" else a
    return None


def _is_wider(a: tuple[int, str], b: tuple[int, str]) -> bool:
    """Return whether a's character set is wider than b's, so that it wins although it is weaker.

    Literals are exempt: they are nearly always ASCII, which converts to any set.
    """
    return a[0] < LITERAL and _charset(a[1]).startswith("utf8") and not _charset(b[1]).startswith(("utf8", "binary"))
