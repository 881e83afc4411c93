"""Translation to MariaDB's dialect: syntax that only MySQL and FaunaDB accept is replaced in the text.  Pure.

a ->> '$.x'                     JSON_UNQUOTE(JSON_EXTRACT(a, '$.x'))
FOR SHARE                       LOCK IN SHARE MODE
INSERT … VALUES (…) AS new      VALUES(a) in place of new.a
DELETE FROM t x WHERE …         DELETE x FROM t x WHERE …
COLLATE utf8mb4_0900_ai_ci      utf8mb4_unicode_520_nopad_ci
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple

from fauna.catalog.mariadb import SUBSTITUTE_COLLATIONS
from fauna.errors import unsupported
from fauna.parser import ast
from fauna.parser.deparse import quote_name
from fauna.parser.lexer import END, OP, QUOTED, WORD, Token, tokenize

_NAMES: Final = (WORD, QUOTED)
_AFTER_ITEMS: Final = frozenset({"FROM", "UNION", "EXCEPT", "INTERSECT", "INTO", "LIMIT", "ORDER", "FOR", ";", "WHERE", "LOCK"})


class Edit(NamedTuple):
    start: int
    end: int
    text: str


class Dialect:
    """The rewriter of one statement.  It raises error 1235 for syntax without an equivalent."""

    def __init__(self, text: str, flags: int, statement: ast.Statement) -> None:
        self._text = text
        self._statement = statement
        self._tokens: Sequence[Token] = tokenize(text, flags)
        self._edits: list[Edit] = []

    def written(self) -> str:
        """Return the rewritten text; the same object if nothing is replaced."""
        statement = self._statement
        inner = statement.statement if isinstance(statement, (ast.Explain, ast.SetForStatement)) else statement
        self._expressions()
        if isinstance(inner, ast.Insert) and inner.row_alias is not None:
            self._row_alias(inner)
        elif isinstance(inner, ast.Delete) and not inner.targets:
            self._delete(inner)
        if isinstance(inner, ast.QueryStatement):
            self._edits += column_names(self._tokens, inner.query, self._edits)
        text, end = "", len(self._text)
        for edit in sorted(self._edits, reverse=True):
            text = edit.text + self._text[edit.end : end] + text
            end = edit.start
        return self._text[:end] + text if self._edits else self._text

    def _replace(self, first: int, last: int, text: str) -> None:
        """Replace the tokens from `first` to `last`."""
        self._edits.append(Edit(self._tokens[first].start, self._tokens[last].end, text))

    # ── in expressions ──

    def _expressions(self) -> None:
        tokens = self._tokens
        for place, token in enumerate(tokens):
            if token.kind == OP and token.key == "->>":
                first = place - 1
                while first >= 2 and tokens[first - 1].key == "." and tokens[first - 2].kind in _NAMES:
                    first -= 2
                column = self._text[tokens[first].start : tokens[place - 1].end]
                path = self._text[tokens[place + 1].start : tokens[place + 1].end]
                self._replace(first, place + 1, f"JSON_UNQUOTE(JSON_EXTRACT({column}, {path}))")
            elif token.key == "FOR" and tokens[place + 1].key == "SHARE":
                self._replace(place, place + 1, "LOCK IN SHARE MODE")
            elif token.key == "OF" and tokens[place - 1].key in ("SHARE", "UPDATE") and tokens[place - 2].key == "FOR":
                raise unsupported("FOR UPDATE OF on a cluster; omit OF to lock the rows read from all tables")
            elif token.key == "COLLATE":
                name = place + 2 if tokens[place + 1].key == "=" else place + 1
                if tokens[name].kind in _NAMES and str(tokens[name].value).lower() in SUBSTITUTE_COLLATIONS:
                    self._replace(name, name, SUBSTITUTE_COLLATIONS[str(tokens[name].value).lower()])

    # ── in statements ──

    def _row_alias(self, statement: ast.Insert) -> None:
        if statement.row_alias_columns:
            raise unsupported("INSERT … AS new(columns) on a cluster; omit the alias's column list and write new.column")
        alias = (statement.row_alias or "").lower()
        tokens = self._tokens
        for place, token in enumerate(tokens):
            if token.kind in _NAMES and str(token.value).lower() == alias:
                if tokens[place - 1].key == "AS":
                    self._replace(place - 1, place, "")
                elif tokens[place + 1].key == ".":
                    column = self._text[tokens[place + 2].start : tokens[place + 2].end]
                    self._replace(place, place + 2, f"VALUES({column})")

    def _delete(self, statement: ast.Delete) -> None:
        alias = statement.source.alias if isinstance(statement.source, ast.NamedTable) else None
        if alias is None:
            return
        if statement.order_by or statement.limit is not None or statement.returning:
            raise unsupported("DELETE with an alias and ORDER BY, LIMIT or RETURNING on a cluster; omit the alias")
        place = next(number for number, token in enumerate(self._tokens) if token.key == "FROM")
        start = self._tokens[place].start
        self._edits.append(Edit(start, start, f"{quote_name(alias)} "))


def column_names(tokens: Sequence[Token], query: ast.Query, edits: Sequence[Edit]) -> list[Edit]:
    """Return aliases with which the columns that are named by their expressions keep those names after the edits."""
    while isinstance(query, ast.SetOperation):
        query = query.left
    if not isinstance(query, ast.Select) or query.with_ is not None or not edits:
        return []
    place = next(number for number, token in enumerate(tokens) if token.key == "SELECT") + 1
    start = place
    depth, ends = 0, []
    while tokens[place].kind != END:
        key = tokens[place].key
        depth += (key == "(") - (key == ")")
        if depth < 0 or depth == 0 and key in _AFTER_ITEMS:
            break
        if depth == 0 and key == ",":
            ends.append(place - 1)
        place += 1
    ends.append(place - 1)
    aliases = []
    for item, last in zip(query.items, ends, strict=False):
        first, start = start, last + 2
        inside = any(tokens[first].start <= edit.start < tokens[last].end for edit in edits)
        if inside and item.alias is None and not isinstance(item.expr, (ast.Name, ast.Star)):
            aliases.append(Edit(tokens[last].end, tokens[last].end, f" AS {quote_name(item.text)}"))
    return aliases
