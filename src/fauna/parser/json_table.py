"""The syntax of JSON_TABLE."""

from __future__ import annotations

from fauna.parser.ast import Expr, JsonColumn, JsonResponse
from fauna.parser.core import Stream
from fauna.parser.lexer import STRING
from fauna.parser.names import identifier
from fauna.parser.types import type_name


def json_table_arguments(p: Stream) -> tuple[Expr, str, tuple[JsonColumn, ...]]:
    """Parse (document, path COLUMNS (…))."""
    p.expect("(")
    document = p.expression()
    p.expect(",")
    path, columns = p.string(), _columns(p)
    p.expect(")")
    return document, path, columns


def _columns(p: Stream) -> tuple[JsonColumn, ...]:
    p.expect("COLUMNS")
    p.enter()
    columns = p.parenthesised(lambda: _column(p))
    p.depth -= 1
    return columns


def _column(p: Stream) -> JsonColumn:
    if p.at("NESTED") and (p.peek().key == "PATH" or p.peek().kind == STRING):
        p.advance()
        p.accept("PATH")
        return JsonColumn("NESTED", path=p.string(), columns=_columns(p))
    name = identifier(p)
    if p.accept_words("FOR", "ORDINALITY"):
        return JsonColumn("ORDINALITY", name)
    written = type_name(p)
    if p.accept_words("EXISTS", "PATH"):
        return JsonColumn("EXISTS", name, written, p.string())
    p.expect("PATH")
    path = p.string()
    responses: dict[str, JsonResponse] = {}
    while p.token.key in ("NULL", "ERROR", "DEFAULT"):
        response = _response(p)
        p.expect("ON")
        if p.token.key in responses:
            p.fail()
        responses[p.expect_any("EMPTY", "ERROR")] = response
    return JsonColumn("PATH", name, written, path, responses.get("EMPTY", JsonResponse()), responses.get("ERROR", JsonResponse()))


def _response(p: Stream) -> JsonResponse:
    if p.accept("NULL") or p.accept_words("DEFAULT", "NULL"):
        return JsonResponse()
    if p.accept("ERROR"):
        return JsonResponse("ERROR")
    p.expect("DEFAULT")
    if p.token.kind == STRING:
        return JsonResponse("DEFAULT", p.string())
    if truth := p.accept_any("TRUE", "FALSE"):
        return JsonResponse("DEFAULT", str(int(truth == "TRUE")))
    sign = "-" if p.accept_any("-", "+") == "-" else ""
    number = p.text[p.token.start : p.token.end]
    if p.token.literal_index is None or number[0] not in ".0123456789":
        p.fail()
    p.advance()
    return JsonResponse("DEFAULT", sign + number)
