"""ORDER BY and LIMIT, which queries, aggregates and DML share."""

from __future__ import annotations

from fauna.parser.ast import Expr, Limit, Literal, LiteralKind, Marker, Name, OrderItem, Unary, Unsupported
from fauna.parser.core import UNARY, Stream
from fauna.parser.lexer import INTEGER, VARIABLE
from fauna.parser.names import at_identifier, identifier, identifier_or_string


def order_items(p: Stream) -> tuple[OrderItem, ...]:
    """Parse expr [ASC|DESC], …"""
    return p.list_of(lambda: order_item(p))


def order_item(p: Stream) -> OrderItem:
    expr = p.expression()
    if isinstance(expr, Unary) and expr.op == "+":  # +1 is a position, as 1 is, and +name may be an alias
        expr = expr.operand
    return OrderItem(expr, p.accept_any("ASC", "DESC") == "DESC")


def order_by(p: Stream) -> tuple[OrderItem, ...]:
    """Parse [ORDER BY …]."""
    return order_items(p) if p.accept_by("ORDER") else ()


def limit_clause(p: Stream) -> Limit | None:
    """Parse [LIMIT n | LIMIT offset, n | LIMIT n OFFSET offset], [OFFSET n ROWS] [FETCH FIRST n ROWS ONLY|WITH TIES]."""
    if p.accept("LIMIT"):
        if p.at("ROWS"):
            return _rows_examined(p, None)
        first = _limit_value(p)
        if p.accept(","):
            found = Limit(_limit_value(p), first)
        elif p.accept("OFFSET"):
            found = Limit(first, _limit_value(p))
        else:
            found = Limit(first)
        return _rows_examined(p, found)
    if p.token.key in ("OFFSET", "FETCH"):
        return _fetch(p)
    return None


def row_limit(p: Stream) -> Limit | None:
    """Parse [LIMIT n] of UPDATE and DELETE."""
    return Limit(_limit_value(p)) if p.accept("LIMIT") else None


def _rows_examined(p: Stream, limit: Limit | None) -> Limit | None:
    """Parse ROWS EXAMINED n: accepted; nothing is cut short because of it."""
    if p.accept("ROWS"):
        p.expect("EXAMINED")
        _limit_value(p)
    return limit


def _fetch(p: Stream) -> Limit:
    offset: Expr | None = None
    if p.accept("OFFSET"):
        offset = _limit_value(p)
        p.expect_any("ROW", "ROWS")
    if not p.accept("FETCH"):
        return Limit(Literal(LiteralKind.INTEGER, 2**64 - 1), offset)
    p.expect_any("FIRST", "NEXT")
    count: Expr = Literal(LiteralKind.INTEGER, 1) if p.token.key in ("ROW", "ROWS") else _limit_value(p)
    p.expect_any("ROW", "ROWS")
    if p.accept("WITH"):
        p.expect("TIES")
        return Limit(count, offset, ties=True)
    p.expect("ONLY")
    return Limit(count, offset)


def _limit_value(p: Stream) -> Expr:
    """Parse a number, a marker or a routine's variable; MySQL takes no expression here."""
    at = p.token
    if p.in_body and at_identifier(p):
        name = identifier(p)
        return Name((name, identifier(p)) if p.accept(".") else (name,))
    if at.kind != INTEGER and at.key != "?":
        p.fail()
    value = p.operation(p, UNARY)
    if not isinstance(value, Literal | Marker):
        p.fail(at)
    return value


def unsupported_statement(p: Stream, what: str) -> Unsupported:
    """Skip the rest of the statement."""
    while p.token.kind != "end" and not (p.in_body and p.token.key == ";"):
        p.advance()
    return Unsupported(what)


def account(p: Stream) -> tuple[str, str]:
    """Parse user@host, 'user'@'host', CURRENT_USER[()]."""
    if p.accept("CURRENT_USER"):
        if p.accept("("):
            p.expect(")")
        return "", ""
    if p.accept("CURRENT_ROLE"):
        return "", ""
    user = identifier_or_string(p)
    host = str(p.advance().value) if p.token.kind == VARIABLE else "%"
    return user, host
