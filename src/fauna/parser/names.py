"""Parsing of table, column and other object names, and the rules for which words may be names."""

from __future__ import annotations

from fauna.parser.ast import TableName
from fauna.parser.core import Stream
from fauna.parser.keywords import NOT_TABLE_NAME, RESERVED
from fauna.parser.lexer import QUOTED, STRING, WORD


def identifier(p: Stream) -> str:
    """Parse an identifier: quoted, or any word that is not reserved."""
    token = p.token
    if token.kind == QUOTED or (token.kind == WORD and token.key not in RESERVED):
        p.advance()
        return str(token.value)
    p.fail()


def identifier_after_dot(p: Stream) -> str:
    """Parse a name after a dot. It may be a reserved word, unless a space precedes it."""
    token = p.token
    if token.kind not in (QUOTED, WORD) or (token.key in RESERVED and token.start != p.tokens[p.position - 1].end):
        p.fail()
    return str(p.advance().value)


def at_identifier(p: Stream) -> bool:
    token = p.token
    return token.kind == QUOTED or (token.kind == WORD and token.key not in RESERVED)


def identifier_or_string(p: Stream) -> str:
    return str(p.advance().value) if p.token.kind == STRING else identifier(p)


def any_word(p: Stream) -> str:
    """Parse any word or quoted name, reserved or not (character sets, engines, values of options)."""
    if p.token.kind not in (QUOTED, WORD, STRING):
        p.fail()
    return str(p.advance().value)


def table_name(p: Stream) -> TableName:
    token = p.token
    if token.kind == QUOTED or (token.kind == WORD and token.key not in NOT_TABLE_NAME):
        first = str(p.advance().value)
    elif token.key == "." and p.peek().kind in (WORD, QUOTED):  # `.t`, as ODBC writes
        first = ""
    else:
        p.fail()
    if p.accept("."):
        return TableName(identifier_after_dot(p), first or None)
    return TableName(first)


def identifiers(p: Stream) -> tuple[str, ...]:
    """Parse ( name {, name} )."""
    return p.parenthesised(lambda: identifier(p))
