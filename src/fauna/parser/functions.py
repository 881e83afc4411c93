"""The grammar of function calls, including aggregates, window functions and functions with special syntax."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Final

from fauna.errors import error, unsupported
from fauna.parser.ast import (
    AggregateCall,
    Binary,
    Call,
    Cast,
    ConvertUsing,
    DefaultValue,
    Expr,
    Frame,
    FrameBound,
    InsertedValue,
    Literal,
    LiteralKind,
    Match,
    Name,
    NextValue,
    OrderItem,
    RowExpr,
    SetValue,
    TypeName,
    UnitArg,
    WindowCall,
    WindowSpec,
    call_name,
)
from fauna.parser.clauses import limit_clause, order_items
from fauna.parser.core import BIT_OR, PRODUCT, Stream
from fauna.parser.keywords import AGGREGATES, INTERVAL_UNITS
from fauna.parser.lexer import BIT, END, HEX
from fauna.parser.names import any_word, at_identifier, identifier, identifier_after_dot, table_name
from fauna.parser.types import cast_type

# ── intervals ──


def interval_operand(p: Stream) -> tuple[Expr, UnitArg] | None:
    """Parse INTERVAL n unit, at INTERVAL; None (nothing read) when it is the function INTERVAL(n, a, b …)."""
    if p.peek().key == "(" and p.peek(2).key not in ("SELECT", "WITH") and _has_comma(p):
        return None
    p.expect("INTERVAL")
    amount = p.expression()
    return amount, unit(p)


def _has_comma(p: Stream) -> bool:
    """Return whether the parenthesis after the next token holds a list."""
    ahead = 2
    depth = 1
    while depth:
        token = p.peek(ahead)
        if token.kind == END or (token.key == "," and depth == 1):
            return token.key == ","
        depth += {"(": 1, ")": -1}.get(token.key, 0)
        ahead += 1
    return False


def unit(p: Stream) -> UnitArg:
    key = p.token.key.removeprefix("SQL_TSI_")
    if key not in INTERVAL_UNITS:
        p.fail()
    p.advance()
    return UnitArg(key)


def date_arithmetic(function: str, date: Expr, amount: Expr, unit_name: UnitArg) -> Expr:
    return Call(function, (date, amount, unit_name))


# ── calls ──


def call(p: Stream) -> Expr:
    """Parse name(…), at its name; an aggregate or a window function where the name says so."""
    token = p.advance()
    name = token.key
    if name in AGGREGATES:
        return _aggregate(p, name)
    function = Call(call_name(str(token.value)), _arguments(p), None, str(token.value))
    if name in ("PERCENTILE_CONT", "PERCENTILE_DISC") and p.at("WITHIN"):
        return _percentile(p, function)
    if name == "MEDIAN" and len(function.args) == 1 and p.at("OVER"):
        window = _partition_only(p)
        half = Call("PERCENTILE_CONT", (Literal(LiteralKind.DECIMAL, "0.5"),))
        return WindowCall(half, WindowSpec(window.name, window.partition_by, (OrderItem(function.args[0]),)))
    return _windowed(p, function)


def _arguments(p: Stream) -> tuple[Expr, ...]:
    p.expect("(")
    if p.accept(")"):
        return ()
    p.enter()
    items = [p.expression()]
    while p.accept(","):
        items.append(p.expression())
    p.depth -= 1
    p.expect(")")
    return tuple(items)


def _aggregate(p: Stream, name: str) -> Expr:
    p.expect("(")
    if name == "COUNT" and p.accept("*"):
        p.expect(")")
        return _windowed(p, AggregateCall(name, star=True))
    if p.at_end():
        p.fail()
    p.enter()
    distinct = p.accept("DISTINCT")
    if not distinct:
        p.accept("ALL")
    args = p.list_of(p.expression)
    order_by: tuple[OrderItem, ...] = ()
    separator = None
    limit = None
    if name in ("GROUP_CONCAT", "JSON_ARRAYAGG"):
        if p.accept_by("ORDER"):
            order_by = order_items(p)
        if name == "GROUP_CONCAT" and p.accept("SEPARATOR"):
            separator = _separator(p)
        if p.at("LIMIT"):
            limit = limit_clause(p)
    p.depth -= 1
    p.expect(")")
    return _windowed(p, AggregateCall(name, args, distinct, False, order_by, separator, limit))


def _windowed(p: Stream, function: AggregateCall | Call) -> Expr:
    """Parse function OVER … when OVER follows."""
    if p.token.key != "OVER":
        return function
    p.advance()
    if p.at("("):
        return WindowCall(function, window_spec(p))
    return WindowCall(function, WindowSpec(identifier(p)))


def window_spec(p: Stream) -> WindowSpec:
    """Parse ( [name] [PARTITION BY …] [ORDER BY …] [frame] )."""
    p.expect("(")
    name = identifier(p) if at_identifier(p) and p.token.key not in ("ROWS", "RANGE") else None
    partition_by: tuple[Expr, ...] = ()
    order_by: tuple[OrderItem, ...] = ()
    if p.accept_by("PARTITION"):
        partition_by = p.list_of(p.expression)
    if p.accept_by("ORDER"):
        order_by = order_items(p)
    frame = _frame(p) if p.token.key in ("ROWS", "RANGE") else None
    p.expect(")")
    return WindowSpec(name, partition_by, order_by, frame)


def _frame(p: Stream) -> Frame:
    rows = p.advance().key == "ROWS"
    end = None
    if p.accept("BETWEEN"):
        first = _frame_bound(p)
        p.expect("AND")
        end = _frame_bound(p)
    else:
        first = _frame_bound(p)
    if p.at("EXCLUDE"):
        p.advance()
        if not p.accept_words("NO", "OTHERS"):
            if not p.accept_words("CURRENT", "ROW"):
                p.expect_any("GROUP", "TIES")
            raise error("FRAME_EXCLUSION")
    return Frame("ROWS" if rows else "RANGE", first, end)


def _frame_bound(p: Stream) -> FrameBound:
    if p.accept("UNBOUNDED"):
        preceding = p.expect_any("PRECEDING", "FOLLOWING") == "PRECEDING"
        return FrameBound("UNBOUNDED PRECEDING" if preceding else "UNBOUNDED FOLLOWING")
    if p.accept("CURRENT"):
        p.expect("ROW")
        return FrameBound("CURRENT ROW")
    interval = interval_operand(p) if p.at("INTERVAL") else None
    offset, interval_unit = (interval[0], interval[1].name) if interval is not None else (p.expression(), "")
    preceding = p.expect_any("PRECEDING", "FOLLOWING") == "PRECEDING"
    return FrameBound("PRECEDING" if preceding else "FOLLOWING", offset, interval_unit)


def _percentile(p: Stream, function: Call) -> Expr:
    """Parse WITHIN GROUP (ORDER BY key) OVER (…); the key becomes the ORDER BY of the window."""
    p.expect_words("WITHIN", "GROUP", "(", "ORDER", "BY")
    keys = order_items(p)
    if len(keys) != 1 or len(function.args) != 1:
        p.fail()
    p.expect(")")
    window = _partition_only(p)
    return WindowCall(function, WindowSpec(window.name, window.partition_by, keys))


def _partition_only(p: Stream) -> WindowSpec:
    """Parse the OVER clause of a percentile, which has neither an order nor a frame."""
    p.expect("OVER")
    window = window_spec(p) if p.at("(") else WindowSpec(identifier(p))
    if window.order_by or window.frame is not None:
        p.fail()
    return window


# ── functions with a syntax of their own; each is called at its name, which a parenthesis follows ──


def _date_arithmetic_call(function: str, plain_days: bool) -> Callable[[Stream], Expr]:
    """Parse DATE_ADD(d, INTERVAL n unit), and with `plain_days` also ADDDATE(d, n)."""

    def parse(p: Stream) -> Expr:
        p.enter()
        p.advance()
        p.expect("(")
        date = p.expression()
        p.expect(",")
        amount = interval_operand(p) if p.at("INTERVAL") else None
        if amount is None:
            if not plain_days:
                p.fail()
            amount = p.expression(), UnitArg("DAY")
        p.expect(")")
        p.depth -= 1
        return date_arithmetic(function, date, *amount)

    return parse


def _extract(p: Stream) -> Expr:
    p.enter()
    p.advance()
    p.expect("(")
    field = unit(p)
    p.expect("FROM")
    value = p.expression()
    p.expect(")")
    p.depth -= 1
    return Call("EXTRACT", (field, value))


def _unit_first(p: Stream) -> Expr:
    """Parse TIMESTAMPADD(unit, …), TIMESTAMPDIFF(unit, …)."""
    p.enter()
    name = p.advance().key
    p.expect("(")
    args: list[Expr] = [unit(p)]
    while p.accept(","):
        args.append(p.expression())
    p.expect(")")
    p.depth -= 1
    return Call(name, tuple(args))


def _substring(p: Stream) -> Expr:
    """Parse SUBSTRING(s, a, b), SUBSTRING(s FROM a FOR b)."""
    p.enter()
    p.advance()
    p.expect("(")
    args = [p.expression()]
    between, last = ("FROM", "FOR") if p.at("FROM") else (",", ",")
    p.expect(between)
    args.append(p.expression())
    if p.accept(last):
        args.append(p.expression())
    p.expect(")")
    p.depth -= 1
    return Call("SUBSTRING", tuple(args))


def _position(p: Stream) -> Expr:
    p.enter()
    p.advance()
    p.expect("(")
    needle = p.operation(p, BIT_OR)
    p.expect("IN")
    haystack = p.expression()
    p.expect(")")
    p.depth -= 1
    return Call("LOCATE", (needle, haystack))


_TRIMS: Final = {"BOTH": "TRIM", "LEADING": "TRIM_LEADING", "TRAILING": "TRIM_TRAILING"}


def _trim(p: Stream) -> Expr:
    """Parse TRIM(s), TRIM(x FROM s), TRIM([BOTH|LEADING|TRAILING] [x] FROM s)."""
    p.enter()
    p.advance()
    p.expect("(")
    side = p.accept_any(*_TRIMS)
    args: tuple[Expr, ...]
    if side and p.accept("FROM"):
        args = (p.expression(),)
    else:
        first = p.expression()
        if p.accept("FROM"):
            args = (p.expression(), first)
        elif side:
            p.fail()
        else:
            args = (first,)
    p.expect(")")
    p.depth -= 1
    return Call(_TRIMS[side] if side else "TRIM", args)


def _char(p: Stream) -> Expr:
    """Parse CHAR(n, … [USING charset])."""
    p.enter()
    p.advance()
    p.expect("(")
    args: list[Expr] = list(p.list_of(p.expression))
    if p.accept("USING"):
        args.append(UnitArg(any_word(p).lower()))
    p.expect(")")
    p.depth -= 1
    return Call("CHAR", tuple(args))


def _separator(p: Stream) -> str:
    if p.token.kind not in (HEX, BIT):
        return p.string()
    value = p.advance().value
    if not isinstance(value, bytes) or not value.isascii():
        raise unsupported("a non-ASCII hex or bit literal as the SEPARATOR of GROUP_CONCAT (use a quoted string)")
    return value.decode()


def _get_format(p: Stream) -> Expr:
    p.advance()
    p.expect("(")
    kind = p.expect_any("DATE", "TIME", "DATETIME", "TIMESTAMP")
    p.expect(",")
    region = p.expression()
    p.expect(")")
    return Call("GET_FORMAT", (UnitArg("DATETIME" if kind == "TIMESTAMP" else kind), region))


def _cast(p: Stream) -> Expr:
    p.enter()
    p.advance()
    p.expect("(")
    operand = p.expression()
    p.expect("AS")
    to = cast_type(p)
    if p.at("ARRAY"):
        raise unsupported("CAST(… AS … ARRAY), which defines a multi-valued index; MEMBER OF works without one")
    p.expect(")")
    p.depth -= 1
    return Cast(operand, to)


def _convert(p: Stream) -> Expr:
    """Parse CONVERT(x, type), CONVERT(x USING charset)."""
    p.enter()
    p.advance()
    p.expect("(")
    operand = p.expression()
    converted: Expr
    if p.accept("USING"):
        converted = ConvertUsing(operand, any_word(p).lower())
    else:
        p.expect(",")
        converted = Cast(operand, cast_type(p))
    p.expect(")")
    p.depth -= 1
    return converted


def _column(p: Stream) -> Name:
    parts = [identifier(p)]
    while p.accept("."):
        parts.append(identifier_after_dot(p))
    return Name(tuple(parts))


def _values(p: Stream) -> Expr:
    """Parse VALUES(col) or VALUE(col)."""
    is_plural = p.advance().key == "VALUES"
    p.expect("(")
    name = _column(p)
    p.expect(")")
    return InsertedValue(name, is_plural)


def _default(p: Stream) -> Expr:
    p.advance()
    p.expect("(")
    name = _column(p)
    p.expect(")")
    return DefaultValue(name)


_MATCH_MODIFIERS: Final = (
    "IN BOOLEAN MODE", "IN NATURAL LANGUAGE MODE WITH QUERY EXPANSION", "IN NATURAL LANGUAGE MODE", "WITH QUERY EXPANSION",
)  # fmt: skip


def match(p: Stream) -> Expr:
    """Parse MATCH (a, b) AGAINST ('x' IN BOOLEAN MODE); the parentheses may be left out."""
    p.advance()
    columns = p.parenthesised(lambda: _column(p)) if p.at("(") else p.list_of(lambda: _column(p))
    p.expect("AGAINST")
    p.expect("(")
    against = p.operation(p, BIT_OR)
    modifier = next((each for each in _MATCH_MODIFIERS if p.accept_words(*each.split())), "")
    p.expect(")")
    return Match(columns, against, modifier)


def _mod(p: Stream) -> Expr:
    """Parse MOD(a, b) as `a MOD b`."""
    mark = p.mark()
    p.advance()
    args = _arguments(p)
    if len(args) != 2:
        p.back_to(mark)
        p.fail(p.peek())
    return Binary("%", args[0], args[1])


def _sequence_call(previous: bool) -> Callable[[Stream], Expr]:
    def parse(p: Stream) -> Expr:
        p.advance()
        p.expect("(")
        sequence = table_name(p)
        p.expect(")")
        return NextValue(sequence, previous)

    return parse


def _set_value(p: Stream) -> Expr:
    """Parse SETVAL(s, value [, used [, round]])."""
    p.advance()
    p.expect("(")
    sequence = table_name(p)
    p.expect(",")
    given = p.list_of(p.expression)
    p.expect(")")
    if len(given) > 2:
        raise unsupported("SETVAL with a round argument")
    return SetValue(sequence, given[0], given[1] if len(given) > 1 else None)


def _renamed(name: str) -> Callable[[Stream], Expr]:
    def parse(p: Stream) -> Expr:
        p.advance()
        return Call(name, _arguments(p))

    return parse


def _row(p: Stream) -> Expr:
    p.advance()
    items = _arguments(p)
    if len(items) < 2:
        p.fail()
    return RowExpr(items)


def _interval_function(p: Stream) -> Expr:
    """Parse INTERVAL(n, a, b …), or INTERVAL (n) unit + date."""
    amount = interval_operand(p)
    if amount is not None:
        p.expect("+")
        return date_arithmetic("DATE_ADD", p.operation(p, PRODUCT), *amount)
    p.advance()
    return Call("INTERVAL", _arguments(p))


def _weight_string(p: Stream) -> Expr:
    """Parse WEIGHT_STRING(s [AS CHAR(n) | AS BINARY(n)]); a stored definition may have `, n` for AS CHAR(n)."""
    p.enter()
    p.advance()
    p.expect("(")
    args = [p.expression()]
    if p.accept(","):
        args.append(p.expression())
    elif p.accept("AS"):
        word = p.expect_any("CHAR", "BINARY")
        p.expect("(")
        length = p.integer()
        p.expect(")")
        args = [args[0], Literal(LiteralKind.INTEGER, length)] if word == "CHAR" else [Cast(args[0], TypeName(word, length))]
    if p.at("LEVEL") or p.at(","):
        raise unsupported("WEIGHT_STRING with levels or flags")
    p.expect(")")
    p.depth -= 1
    return Call("WEIGHT_STRING", tuple(args))


def _json_value(p: Stream) -> Expr:
    """Parse JSON_VALUE(document, path [RETURNING type] [… ON EMPTY] [… ON ERROR]).

    With any of the clauses the call has seven arguments: the document, the path, a NULL cast to the type, and for EMPTY and
    then ERROR a keyword (NULL, ERROR or DEFAULT) and the default.
    """
    p.enter()
    written = str(p.advance().value)
    p.expect("(")
    args = p.list_of(p.expression) if not p.at(")") else ()
    if len(args) == 2 and not p.at(")"):
        null = Literal(LiteralKind.NULL, None)
        to = cast_type(p) if p.accept("RETURNING") else TypeName("CHAR", 512)
        if to.name == "CHAR" and not (to.charset or to.collation):  # explicit, so that a stored definition keeps it
            to = replace(to, charset="utf8mb4", binary=True)
        responses: dict[str, tuple[Expr, Expr]] = {}
        while word := p.accept_any("NULL", "ERROR", "DEFAULT"):
            default = p.expression() if word == "DEFAULT" else null
            p.expect("ON")
            responses[p.expect_any(*[each for each in ("EMPTY", "ERROR") if each not in responses])] = UnitArg(word), default
        nothing = UnitArg("NULL"), null
        args = (*args, Cast(null, to), *responses.get("EMPTY", nothing), *responses.get("ERROR", nothing))
    p.expect(")")
    p.depth -= 1
    return Call("JSON_VALUE", args, None, written)


def _column_get(p: Stream) -> Expr:
    raise unsupported("COLUMN_GET()")


def _dynamic_columns(p: Stream) -> Expr:
    """Parse COLUMN_CREATE or COLUMN_ADD, and refuse a value with `AS type`."""
    p.enter()
    written = str(p.advance().value)
    p.expect("(")
    args = p.list_of(p.expression)
    if p.at("AS"):
        raise unsupported(f"{written.upper()}()")
    p.expect(")")
    p.depth -= 1
    return Call(written.upper(), args, None, written)


def _add_months(p: Stream) -> Expr:
    """Parse ADD_MONTHS(d, n)."""
    p.advance()
    args = _arguments(p)
    if len(args) != 2:
        raise error("WRONG_PARAMCOUNT_TO_NATIVE_FCT", "ADD_MONTHS")
    return date_arithmetic("DATE_ADD", args[0], args[1], UnitArg("MONTH"))


SPECIAL_CALLS: Final[dict[str, Callable[[Stream], Expr]]] = {
    "DATE_ADD": _date_arithmetic_call("DATE_ADD", False),
    "DATE_SUB": _date_arithmetic_call("DATE_SUB", False),
    "ADDDATE": _date_arithmetic_call("DATE_ADD", True),
    "SUBDATE": _date_arithmetic_call("DATE_SUB", True),
    "ADD_MONTHS": _add_months,
    "EXTRACT": _extract,
    "TIMESTAMPADD": _unit_first,
    "TIMESTAMPDIFF": _unit_first,
    "SUBSTRING": _substring,
    "SUBSTR": _substring,
    "MID": _substring,
    "POSITION": _position,
    "TRIM": _trim,
    "CHAR": _char,
    "GET_FORMAT": _get_format,
    "CAST": _cast,
    "CONVERT": _convert,
    "VALUES": _values,
    "VALUE": _values,
    "DEFAULT": _default,
    "MATCH": match,
    "MOD": _mod,
    "NEXTVAL": _sequence_call(False),
    "LASTVAL": _sequence_call(True),
    "SETVAL": _set_value,
    "ROW": _row,
    "INTERVAL": _interval_function,
    "WEIGHT_STRING": _weight_string,
    "JSON_VALUE": _json_value,
    "COLUMN_ADD": _dynamic_columns,
    "COLUMN_CREATE": _dynamic_columns,
    "COLUMN_GET": _column_get,
    "CURRENT_TIMESTAMP": _renamed("NOW"),
    "LOCALTIME": _renamed("NOW"),
    "LOCALTIMESTAMP": _renamed("NOW"),
    "CURRENT_DATE": _renamed("CURDATE"),
    "CURRENT_TIME": _renamed("CURTIME"),
    "CURRENT_USER": _renamed("CURRENT_USER"),
    "CURRENT_ROLE": _renamed("CURRENT_ROLE"),
    "UTC_DATE": _renamed("UTC_DATE"),
    "UTC_TIME": _renamed("UTC_TIME"),
    "UTC_TIMESTAMP": _renamed("UTC_TIMESTAMP"),
}
