"""The grammar of the bodies of routines, triggers and events: compound statements around ordinary SQL."""

from __future__ import annotations

from typing import Final

from fauna.errors import error
from fauna.parser.ast import Expr, RowType, Statement
from fauna.parser.ast.routines import (
    Block,
    CaseStatement,
    CloseCursor,
    Condition,
    Declaration,
    DeclareCondition,
    DeclareCursor,
    DeclareHandler,
    DeclareVariables,
    FetchCursor,
    FetchGroup,
    ForRange,
    ForRows,
    GetDiagnostics,
    If,
    Iterate,
    Leave,
    Loop,
    OpenCursor,
    Return,
    SignalCondition,
    TypeOf,
    VariableType,
)
from fauna.parser.core import UNARY, Stream
from fauna.parser.lexer import DECIMAL, END, INTEGER, OP, QUOTED, STRING, VARIABLE, WORD, Token
from fauna.parser.names import identifier, identifier_after_dot, table_name
from fauna.parser.types import type_name

BLOCKS_MAX: Final = 60  # statements inside one another
_LABELLED: Final = frozenset({"BEGIN", "LOOP", "WHILE", "REPEAT", "FOR"})
_SIGNALLED: Final = frozenset(
    {"CLASS_ORIGIN", "SUBCLASS_ORIGIN", "CONSTRAINT_CATALOG", "CONSTRAINT_SCHEMA", "CONSTRAINT_NAME", "CATALOG_NAME",
     "SCHEMA_NAME", "TABLE_NAME", "COLUMN_NAME", "CURSOR_NAME", "MESSAGE_TEXT", "MYSQL_ERRNO", "ROW_NUMBER"}
)  # fmt: skip


def body(p: Stream, depth: int = 0) -> Statement:
    """Parse one statement of a body; a block counts as one."""
    if depth > BLOCKS_MAX:
        raise error("STACK_OVERRUN_NEED_MORE", BLOCKS_MAX)
    p.in_body = True
    if p.at_end():
        p.fail()
    label = ""
    if p.token.kind in (WORD, QUOTED) and p.peek().key == ":" and p.peek(2).key in _LABELLED:
        label = identifier(p)
        p.advance()
    key = p.token.key if p.token.kind == WORD else ""
    if key == "BEGIN":
        return _block(p, label, depth)
    if key in ("LOOP", "WHILE", "REPEAT"):
        return _loop(p, label, depth)
    if key == "FOR":
        return _for(p, label, depth)
    if key == "IF":
        return _if(p, depth)
    if key == "CASE":
        return _case(p, depth)
    parse = _SMALL.get(key)
    return parse(p) if parse is not None else p.statement(p)


def statements(p: Stream, depth: int, *ends: str) -> tuple[Statement, ...]:
    """Parse statements, each with its semicolon, up to one of the words `ends`."""
    found: list[Statement] = []
    while p.token.key not in ends or p.token.kind != WORD:
        found.append(body(p, depth + 1))
        p.expect(";")
    return tuple(found)


def _some(p: Stream, depth: int, *ends: str) -> tuple[Statement, ...]:
    """Parse one or more statements."""
    if p.token.key in ends and p.token.kind == WORD:
        p.fail()
    return statements(p, depth, *ends)


def _end_label(p: Stream, label: str) -> None:
    if p.token.kind in (WORD, QUOTED) and p.token.key not in ("END", "ELSE", "ELSEIF", "UNTIL", "WHEN"):
        given = identifier(p)
        if given.lower() != label.lower():
            raise error("SP_LABEL_MISMATCH", given)


# ── blocks and declarations ──


def _block(p: Stream, label: str, depth: int) -> Block:
    """Parse BEGIN [NOT ATOMIC] declarations statements END [label]."""
    p.advance()
    p.accept_words("NOT", "ATOMIC")
    declarations: list[Declaration] = []
    while p.accept("DECLARE"):
        declarations.append(_declaration(p, depth))
        p.expect(";")
    found = statements(p, depth, "END")
    p.advance()
    _end_label(p, label)
    return Block(tuple(declarations), found, label)


def _declaration(p: Stream, depth: int) -> Declaration:
    if p.token.key in ("CONTINUE", "EXIT", "UNDO") and p.peek().key == "HANDLER":
        return _handler(p, depth)
    names = p.list_of(lambda: identifier(p))
    if len(names) == 1:
        if p.accept("CONDITION"):
            p.expect("FOR")
            return DeclareCondition(names[0], _condition(p, named=False))
        if p.accept("CURSOR"):
            parameters = p.parenthesised(lambda: (identifier(p), type_name(p))) if p.at("(") else ()
            p.expect("FOR")
            return DeclareCursor(names[0], p.query(p), parameters)
    type_ = _variable_type(p)
    return DeclareVariables(names, type_, p.expression() if p.accept("DEFAULT") or p.accept(":=") else None)


def _variable_type(p: Stream) -> VariableType:
    if p.accept_words("TYPE", "OF"):
        parts = [identifier(p)]
        while p.accept("."):
            parts.append(identifier_after_dot(p))
        return TypeOf(tuple(parts))
    return row_type(p) if p.at("ROW") else type_name(p)


def row_type(p: Stream) -> RowType:
    """Parse ROW (name type, …) | ROW TYPE OF table or cursor."""
    p.expect("ROW")
    if p.accept_words("TYPE", "OF"):
        return RowType(like=table_name(p))
    return RowType(p.parenthesised(lambda: (identifier(p), type_name(p))))


def _handler(p: Stream, depth: int) -> DeclareHandler:
    kind = p.expect_any("CONTINUE", "EXIT")
    p.expect("HANDLER")
    p.expect("FOR")
    conditions = p.list_of(lambda: _condition(p, named=True))
    if len(set(conditions)) < len(conditions):
        raise error("SP_DUP_HANDLER")
    return DeclareHandler(kind == "CONTINUE", conditions, body(p, depth + 1))


def _condition(p: Stream, *, named: bool) -> Condition:
    if p.token.kind == INTEGER:
        number = p.integer()
        if number == 0:
            raise error("WRONG_TEMPORAL_LITERAL", "CONDITION", "0")
        return Condition("ERROR", number)
    if p.at("SQLSTATE") and p.peek().kind == STRING or p.at_words("SQLSTATE", "VALUE"):
        return _sqlstate(p)
    if named:
        if p.accept("SQLWARNING"):
            return Condition("SQLWARNING")
        if p.accept("SQLEXCEPTION"):
            return Condition("SQLEXCEPTION")
        if p.accept_words("NOT", "FOUND"):
            return Condition("NOT FOUND")
        return Condition("NAME", identifier(p))
    p.fail()


def _sqlstate(p: Stream) -> Condition:
    p.expect("SQLSTATE")
    p.accept("VALUE")
    state = p.string()
    if len(state) != 5 or not all(c.isdigit() or "A" <= c <= "Z" for c in state) or state.startswith("00"):
        raise error("SP_BAD_SQLSTATE", state)
    return Condition("SQLSTATE", state)


# ── control ──


def _if(p: Stream, depth: int) -> If:
    branches = []
    while True:
        p.advance()  # IF, ELSEIF
        condition = p.expression()
        p.expect("THEN")
        branches.append((condition, _some(p, depth, "ELSEIF", "ELSE", "END")))
        if not p.at("ELSEIF"):
            break
    otherwise = _some(p, depth, "END") if p.accept("ELSE") else ()
    p.expect_words("END", "IF")
    return If(tuple(branches), otherwise)


def _case(p: Stream, depth: int) -> CaseStatement:
    p.advance()
    operand = None if p.at("WHEN") else p.expression()
    branches = []
    p.expect("WHEN")
    while True:
        value = p.expression()
        p.expect("THEN")
        branches.append((value, _some(p, depth, "WHEN", "ELSE", "END")))
        if not p.accept("WHEN"):
            break
    otherwise = _some(p, depth, "END") if p.accept("ELSE") else None
    p.expect_words("END", "CASE")
    return CaseStatement(operand, tuple(branches), otherwise)


def _loop(p: Stream, label: str, depth: int) -> Loop:
    kind = p.advance().key
    while_ = until = None
    if kind == "WHILE":
        while_ = p.expression()
        p.expect("DO")
    found = _some(p, depth, "UNTIL" if kind == "REPEAT" else "END")
    if kind == "REPEAT":
        p.advance()
        until = p.expression()
    p.expect_words("END", kind)
    _end_label(p, label)
    return Loop(found, label, while_, until)


def _for(p: Stream, label: str, depth: int) -> ForRange | ForRows:
    p.advance()
    variable = identifier(p)
    p.expect("IN")
    reverse = p.accept("REVERSE")
    found: ForRange | ForRows
    if not reverse and p.at("(") and p.peek().key in ("SELECT", "WITH", "VALUES"):
        p.advance()
        query = p.query(p)
        p.expect(")")
        found = ForRows(variable, "", (), query, _for_statements(p, depth), label)
    else:
        bounds = _range(p)
        if isinstance(bounds, tuple):
            found = ForRange(variable, *bounds, _for_statements(p, depth), reverse, label)
        else:
            arguments = p.parenthesised(p.expression) if p.at("(") else ()
            found = ForRows(variable, bounds, arguments, None, _for_statements(p, depth), label)
    _end_label(p, label)
    return found


def _for_statements(p: Stream, depth: int) -> tuple[Statement, ...]:
    p.expect("DO")
    found = _some(p, depth, "END")
    p.expect_words("END", "FOR")
    return found


def _range(p: Stream) -> tuple[Expr, Expr] | str:
    """Parse low .. high, or the name of a cursor."""
    _find_dots(p)
    mark = p.mark()
    if p.token.kind in (WORD, QUOTED):
        name = str(p.token.value)
        if p.peek().key == "DO" or p.peek().key == "(" and _range_dots_follow(p) is False:
            p.advance()
            return name
        p.back_to(mark)
    low = p.expression()
    p.expect("..")
    return low, p.expression()


def _range_dots_follow(p: Stream) -> bool:
    position = p.position
    while p.tokens[position].key not in ("DO", "..") and p.tokens[position].kind != END:
        position += 1
    return p.tokens[position].key == ".."


def _find_dots(p: Stream) -> None:
    """Make `..` one token between here and DO.  The lexer reads `1..10` as two numbers, and `a..b` as a qualified name."""
    tokens, position = p.tokens, p.position
    while tokens[position + 1].kind != END and tokens[position].key not in ("DO", ";"):
        first, second = tokens[position], tokens[position + 1]
        begins = first.kind == DECIMAL and str(first.value).endswith(".")
        ends = second.kind == DECIMAL and str(second.value).startswith(".")
        if first.end == second.start and (begins or first.key == ".") and (ends or second.key == "."):
            found = [Token(OP, "..", "..", first.end - 1, second.start + 1)]
            if begins:
                found.insert(0, Token(INTEGER, "", int(str(first.value)[:-1]), first.start, first.end - 1, first.literal_index))
            if ends:
                found.append(Token(INTEGER, "", int(str(second.value)[1:]), second.start + 1, second.end, second.literal_index))
            tokens[position : position + 2] = found
            p.token = tokens[p.position]
            return
        position += 1


# ── small statements ──


def _leave(p: Stream) -> Leave:
    p.advance()
    return Leave(identifier(p))


def _iterate(p: Stream) -> Iterate:
    p.advance()
    return Iterate(identifier(p))


def _return(p: Stream) -> Return:
    p.advance()
    return Return(p.expression())


def _open(p: Stream) -> OpenCursor:
    p.advance()
    name = identifier(p)
    return OpenCursor(name, p.parenthesised(p.expression) if p.at("(") else ())


def _fetch(p: Stream) -> FetchCursor | FetchGroup:
    """Parse FETCH [[NEXT] FROM] cursor INTO a, b; FETCH GROUP NEXT ROW."""
    p.advance()
    if p.accept_words("GROUP", "NEXT", "ROW"):
        return FetchGroup()
    if p.at("NEXT") and p.peek().key == "FROM":
        p.advance()
    p.accept("FROM")
    name = identifier(p)
    p.expect("INTO")
    return FetchCursor(name, p.list_of(lambda: identifier(p)))


def _close(p: Stream) -> CloseCursor:
    p.advance()
    return CloseCursor(identifier(p))


def signal(p: Stream) -> SignalCondition:
    """Parse SIGNAL condition, RESIGNAL [condition], both with [SET MESSAGE_TEXT = …, …]."""
    again = p.advance().key == "RESIGNAL"
    condition = None
    if not again or not (p.at("SET") or p.at_end()):
        condition = _sqlstate(p) if p.at("SQLSTATE") else Condition("NAME", identifier(p))
    items: list[tuple[str, Expr]] = []
    if p.accept("SET"):
        items += p.list_of(lambda: _signalled(p))
    names = [name for name, _ in items]
    for name in names:
        if names.count(name) > 1:
            raise error("DUP_SIGNAL_SET", name)
    return SignalCondition(condition, tuple(items), again)


def _signalled(p: Stream) -> tuple[str, Expr]:
    name = p.token.key
    if name not in _SIGNALLED:
        p.fail()
    p.advance()
    p.expect("=")
    if name == "MYSQL_ERRNO" and p.at("-") and p.peek().kind == INTEGER:
        p.fail()
    return name, p.expression()


def get_diagnostics(p: Stream) -> GetDiagnostics:
    """Parse GET [CURRENT] DIAGNOSTICS a = NUMBER, … or CONDITION n a = MESSAGE_TEXT, …"""
    p.advance()
    p.accept("CURRENT")
    p.expect("DIAGNOSTICS")
    number = None
    if p.accept("CONDITION"):
        if p.at("-") and p.peek().kind == INTEGER:
            p.fail()
        number = p.operation(p, UNARY)
    allowed = ("NUMBER", "ROW_COUNT") if number is None else (*_SIGNALLED, "RETURNED_SQLSTATE")
    return GetDiagnostics(number, p.list_of(lambda: _diagnosed(p, allowed)))


def _diagnosed(p: Stream, allowed: tuple[str, ...]) -> tuple[str, str]:
    """Parse one `target = item` of GET DIAGNOSTICS. A user variable keeps its @."""
    target = "@" + str(p.advance().value) if p.token.kind == VARIABLE else identifier(p)
    if not target.startswith("@") and not p.in_body:
        raise error("SP_UNDECLARED_VAR", target)
    p.expect("=")
    return target, p.expect_any(*allowed)


_SMALL: Final = {
    "LEAVE": _leave,
    "ITERATE": _iterate,
    "RETURN": _return,
    "OPEN": _open,
    "FETCH": _fetch,
    "CLOSE": _close,
    "SIGNAL": signal,
    "RESIGNAL": signal,
    "GET": get_diagnostics,
}
