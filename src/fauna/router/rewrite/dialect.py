"""Translation to MariaDB's dialect: syntax that only MySQL and FaunaDB accept is replaced in the text.  Pure.

a ->> '$.x'                     JSON_UNQUOTE(JSON_EXTRACT(a, '$.x'))
FOR SHARE                       LOCK IN SHARE MODE
INSERT … VALUES (…) AS new      VALUES(a) in place of new.a
DELETE FROM t x WHERE …         DELETE x FROM t x WHERE …
PARTITION BY KEY (a)            removed: it selects a row's shard, and there is only one
ENGINE = MyISAM                 InnoDB
COLLATE utf8mb4_0900_ai_ci      utf8mb4_unicode_520_nopad_ci
CURRENT_USER()                  the client's account
DEFINER = ann                   CURRENT_USER: the data node has no such account, and query nodes store the real definer
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Final, NamedTuple

from fauna.access.secrets.hashed_text import LENGTH_MAX
from fauna.ddl.create_table import ENGINES
from fauna.errors import unsupported
from fauna.parser import ast
from fauna.parser.ast.events import AlterEvent, CreateEvent
from fauna.parser.ast.triggers import CreateTrigger
from fauna.parser.deparse import quote_name
from fauna.parser.lexer import END, OP, QUOTED, WORD, Token, tokenize
from fauna.parser.trees import walk
from fauna.router.references import OF_THE_CLIENT
from fauna.router.rewrite.hashed_columns import check_of
from fauna.router.set_statement import COLLATIONS_THERE

_NAMES: Final = (WORD, QUOTED)
_AFTER_ITEMS: Final = frozenset({"FROM", "UNION", "EXCEPT", "INTERSECT", "INTO", "LIMIT", "ORDER", "FOR", ";", "WHERE", "LOCK"})
_AFTER_COLUMN: Final = frozenset({",", ")", "FIRST", "AFTER", ";"})
_ROOT: Final = ("root", "localhost")  # whom every server has
_AFTER_DEFINER: Final = ("SQL", "VIEW", "PROCEDURE", "FUNCTION", "TRIGGER", "EVENT")
_WITHOUT_BRACKETS: Final = frozenset({"CURRENT_USER", "CURRENT_ROLE"})


class Edit(NamedTuple):
    start: int
    end: int
    text: str


_WITH_DEFINER: Final = (ast.CreateView, ast.CreateProcedure, CreateTrigger, CreateEvent, AlterEvent)


class Dialect:
    """The rewriter of one statement.  `value_of` returns, as a literal, the value of a function that identifies the client."""

    def __init__(self, text: str, flags: int, statement: ast.Statement, value_of: Callable[[str], str]) -> None:
        self._text = text
        self._statement = statement
        self._value_of = value_of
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
        elif isinstance(inner, (ast.CreateTable, ast.AlterTable)):
            self._table(inner)
        elif isinstance(inner, _WITH_DEFINER) and inner.definer not in (None, _ROOT):
            self._definer()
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
            if token.kind == OP and token.key in ("->", "->>"):
                first = place - 1
                while first >= 2 and tokens[first - 1].key == "." and tokens[first - 2].kind in _NAMES:
                    first -= 2
                column = self._text[tokens[first].start : tokens[place - 1].end]
                path = self._text[tokens[place + 1].start : tokens[place + 1].end]
                found = f"JSON_EXTRACT({column}, {path})"
                self._replace(first, place + 1, f"JSON_UNQUOTE({found})" if token.key == "->>" else found)
            elif token.key == "FOR" and tokens[place + 1].key == "SHARE":
                self._replace(place, place + 1, "LOCK IN SHARE MODE")
            elif token.key == "OF" and tokens[place - 1].key in ("SHARE", "UPDATE") and tokens[place - 2].key == "FOR":
                raise unsupported("FOR UPDATE OF on a cluster")
            elif token.key == "COLLATE":
                name = place + 2 if tokens[place + 1].key == "=" else place + 1
                if tokens[name].kind in _NAMES and str(tokens[name].value).lower() in COLLATIONS_THERE:
                    self._replace(name, name, COLLATIONS_THERE[str(tokens[name].value).lower()])
            elif token.key in OF_THE_CLIENT and not self._is_name(place):
                if tokens[place + 1].key == "(" and tokens[place + 2].key == ")":
                    self._replace(place, place + 2, self._value_of(token.key))
                elif token.key in _WITHOUT_BRACKETS:
                    self._replace(place, place, self._value_of(token.key))

    def _is_name(self, place: int) -> bool:
        return (
            self._tokens[place - 1].key in (".", "AS", "DEFINER", "=")
            and self._tokens[place - 2].key == "DEFINER"
            or (self._tokens[place - 1].key in (".", "AS"))
        )

    # ── in statements ──

    def _row_alias(self, statement: ast.Insert) -> None:
        if statement.row_alias_columns:
            raise unsupported("INSERT … AS new(columns) on a cluster")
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
            raise unsupported("DELETE with an alias and ORDER BY, LIMIT or RETURNING on a cluster")
        place = next(number for number, token in enumerate(self._tokens) if token.key == "FROM")
        start = self._tokens[place].start
        self._edits.append(Edit(start, start, f"{quote_name(alias)} "))

    def _definer(self) -> None:
        keys = [token.key if token.kind == WORD else "" for token in self._tokens]
        place = keys.index("DEFINER")
        end = min([keys.index(word, place) for word in _AFTER_DEFINER if word in keys[place:]])
        self._edits = [edit for edit in self._edits if not self._tokens[place].start <= edit.start < self._tokens[end].start]
        self._replace(place, end - 1, "DEFINER=CURRENT_USER")

    def _table(self, statement: ast.CreateTable | ast.AlterTable) -> None:
        for node in walk(statement):
            if isinstance(node, ast.ColumnDef) and node.secret:
                if node.secret != "HASHED":
                    raise unsupported(f"{node.secret} columns on a cluster")
                if isinstance(statement, ast.AlterTable) and _changes(statement, node):
                    raise unsupported("making an existing column HASHED, on a cluster")
                self._hashed(node)
            if isinstance(node, ast.TableOptions):
                self._must_have(node)
        tokens = self._tokens
        placement = statement.options.placement if isinstance(statement, ast.CreateTable) else ""
        for place, token in enumerate(tokens):
            if token.key == "ENGINE" and tokens[place - 1].key != ".":
                value = place + 2 if tokens[place + 1].key == "=" else place + 1
                if str(tokens[value].value).lower() in ENGINES:
                    self._replace(value, value, "InnoDB")
            elif placement and token.key == placement:
                self._replace(place, place, "")
            elif token.key == "PARTITION" and tokens[place + 1].key == "BY" and tokens[place + 2].key == "KEY":
                self._replace(place, self._end_of_partitions(place), "")

    def _hashed(self, column: ast.ColumnDef) -> None:
        """Make the column wide enough for a hash, and add the CHECK that marks it as HASHED."""
        if column.type.name not in ("VARCHAR", "CHAR", "TINYTEXT", "TEXT", "MEDIUMTEXT", "LONGTEXT"):
            raise unsupported(f"a HASHED column of a type other than CHAR, VARCHAR or TEXT, such as {column.name}")
        tokens = self._tokens
        names = [place for place, token in enumerate(tokens) if token.kind in _NAMES and str(token.value) == column.name]
        first = next(place for place in names if tokens[place + 1].key[-4:] in ("CHAR", "TEXT"))
        depth, place = 0, first + 1
        while tokens[place].kind != END and not (depth == 0 and tokens[place].key in _AFTER_COLUMN):
            depth += (tokens[place].key == "(") - (tokens[place].key == ")")
            if tokens[place].key == "HASHED":
                self._without_attribute(place)
            place += 1
        if column.type.name in ("VARCHAR", "CHAR") and (column.type.length or 1) < LENGTH_MAX:
            self._replace(first + 1, first + 4 if tokens[first + 2].key == "(" else first + 1, f"VARCHAR({LENGTH_MAX})")
        end = tokens[place - 1].end
        comment = self._text.find("*/", end)
        if self._text.rfind("/*!", 0, end) > self._text.rfind("*/", 0, end):
            end = comment + 2
        self._edits.append(Edit(end, end, f" {check_of(column.name)}"))

    def _without_attribute(self, place: int) -> None:
        """Remove an attribute, unless it is inside a dump's executable comment."""
        start = self._tokens[place].start
        if self._text.rfind("/*!", 0, start) <= self._text.rfind("*/", 0, start):
            self._replace(place, place, "")

    @staticmethod
    def _must_have(options: ast.TableOptions) -> None:
        if options.retention is not None:
            raise unsupported("SYSTEM_VERSIONING_RETENTION on a cluster")
        if options.row_security or options.row_security_forced or options.policies:
            raise unsupported("row policies on a cluster")

    def _end_of_partitions(self, place: int) -> int:
        """Return the position of the last token of PARTITION BY KEY (a, b) PARTITIONS 4."""
        tokens = self._tokens
        while tokens[place].key != ")":
            place += 1
        return place + 2 if tokens[place + 1].key == "PARTITIONS" else place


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


def _changes(statement: ast.AlterTable, column: ast.ColumnDef) -> bool:
    """Return whether the statement changes an existing column instead of adding it."""
    return not any(isinstance(action, ast.AddColumn) and action.column is column for action in statement.actions)
