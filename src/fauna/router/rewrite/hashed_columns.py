"""HASHED columns on a cluster: the server has the hashes, and this node makes them and compares them with texts.

    VALUES ('ann', 'secret')                  the hash in the place of the text
    WHERE name = 'ann' AND password = 'x'     the hashes of the rows for which all else holds are read first, and compared here

A CHECK at the server keeps out what is no hash, such as the text of a node that does not know of the column yet.  It is also how
the column is known again in the server's own SHOW CREATE TABLE.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Final, NamedTuple

from fauna.access.secrets.hashed_text import Cost, hash_of, is_hash, is_of
from fauna.access.secrets.hashes import COMPARED_MAX
from fauna.catalog.schema import MASK, Catalog, Table, View
from fauna.errors import error, unsupported
from fauna.parser import ast, parse
from fauna.parser.deparse import deparse, deparse_query, quote_name, quote_string
from fauna.parser.lexer import tokenize
from fauna.parser.trees import replaced, walk
from fauna.router.backend.text_rows import Row
from fauna.session.session import Session

_CHECK: Final = "{0} = '' or {0} like '$argon2id$%'"
_CHECKED: Final = re.compile(r" CHECK \((`(?:[^`]|``)+`) = '' or \1 like '\$argon2id\$%'\)")
_EQUALITIES: Final = frozenset({"=", "<>", "<=>"})
_NONE: Final = "!"  # no hash
_MASK: Final = quote_string(MASK)
Matches = dict[str, ast.Expr]
"""The conditions that select the rows with matching hashes, by the table's name in the statement."""


def check_of(column: str) -> str:
    """Return the CHECK constraint of a HASHED column on the data node."""
    return f"CHECK ({_CHECK.format(quote_name(column))})"


def with_hashed_attribute(definition: str) -> str:
    """Replace that CHECK with HASHED in the data node's SHOW CREATE TABLE."""
    return _CHECKED.sub(" HASHED", definition)


def hashed_tables(catalog: Catalog) -> frozenset[tuple[str, str]]:
    """Return the tables with HASHED columns, and the views that show them."""
    tables = {(table.schema, table.name): _hashed_of(table) for table in catalog.tables()}
    hashed = {name: columns for name, columns in tables.items() if columns}
    if not hashed:
        return frozenset()
    relations = [relation for database in catalog.databases.values() for relation in database.relations.values()]
    views = [relation for relation in relations if isinstance(relation, View)]
    found = {(view.schema, view.name) for view in views if _shows(view, hashed)}
    while more := {
        (view.schema, view.name) for view in views if (view.schema, view.name) not in found and _names(view) & found
    }:  # views of such views
        found |= more
    return frozenset(hashed) | found


def _hashed_of(table: Table) -> set[str]:
    return {column.name.lower() for column in table.columns if column.is_hashed}


def _names(view: View) -> set[tuple[str, str]]:
    return {(each.schema or view.schema, each.name) for each in walk(parse(view.text)) if isinstance(each, ast.TableName)}


def _shows(view: View, hashed: Mapping[tuple[str, str], set[str]]) -> bool:
    """Return whether a column of the view may hold hashes."""
    columns = set().union(*[hashed.get(name, set()) for name in _names(view)])
    items = [item for node in walk(parse(view.text)) if isinstance(node, ast.Select) for item in node.items]
    return bool(columns) and any(isinstance(item.expr, ast.Star) or _is_hashed(item.expr, columns) for item in items)


class _Comparison(NamedTuple):
    node: ast.Binary
    column: ast.Name
    literal: ast.Literal


class HashedText:
    """A statement rewritten for HASHED columns.  `text` is the text to send; `matches` is for accounts that cannot see hashes."""

    def __init__(self, session: Session, text: str, ask: Callable[[str], Awaitable[Sequence[Row]]]) -> None:
        self.text = text
        self.matches: Matches = {}
        self._session = session
        self._ask = ask
        self._flags = session.scope.flags
        self._edits: dict[int, str] = {}  # by the number of a literal

    async def write(self) -> None:
        statement = parse(self.text, self._flags)
        if isinstance(statement, (ast.Explain, ast.SetForStatement)):
            statement = statement.statement
        catalog, database = self._session.catalog, self._session.database or ""
        for each in walk(statement):
            relation = catalog.relation(each.schema or database, each.name) if isinstance(each, ast.TableName) else None
            if isinstance(relation, View) and (relation.schema, relation.name) in hashed_tables(catalog):
                raise unsupported("a view that shows a HASHED column, on a cluster")
        tables = dict(self._tables(statement))
        columns = {column.name.lower(): column.name for table in tables.values() for column in table.columns if column.is_hashed}
        if not columns:
            return
        if isinstance(statement, ast.LoadData):
            raise unsupported("LOAD DATA into a table with HASHED columns, on a cluster")
        await self._make(list(self._assigned(statement, set(columns))))
        await self._compare(statement, tables, set(columns))
        for token in reversed(tokenize(self.text, self._flags)):
            if token.literal_index in self._edits:
                self.text = self.text[: token.start] + self._edits[token.literal_index] + self.text[token.end :]

    def _tables(self, statement: object) -> Iterator[tuple[str, Table]]:
        """Yield the tables with their names in the statement."""
        catalog, database = self._session.catalog, self._session.database or ""
        for node in walk(statement):
            name = node.table if isinstance(node, (ast.NamedTable, ast.Insert, ast.LoadData)) else None
            table = catalog.relation(name.schema or database, name.name) if name is not None else None
            if isinstance(table, Table):
                yield getattr(node, "alias", None) or table.name, table

    # --- what is written -----------------------------------------------------------------------------------------------------

    def _assigned(self, statement: ast.Statement, hashed: set[str]) -> Iterator[tuple[ast.Expr, str]]:
        """Yield each value that is assigned to a HASHED column, with the column."""
        if isinstance(statement, ast.Insert):
            target = next(self._tables(replace(statement, query=None)))[1]
            names = statement.columns or tuple([column.name for column in target.columns])
            own = {column.name.lower() for column in target.columns if column.is_hashed}
            if statement.query is not None and own & {name.lower() for name in names}:
                raise unsupported("INSERT … SELECT into a HASHED column, on a cluster")
            for row in statement.rows:
                yield from [(value, name) for value, name in zip(row, names, strict=False) if name.lower() in own]
        assignments = getattr(statement, "on_duplicate", ()) or getattr(statement, "assignments", ())
        for each in assignments:
            if each.column.parts[-1].lower() in hashed:
                yield each.value, each.column.parts[-1]
            elif any(_is_hashed(node, hashed) for node in walk(each.value)):
                raise unsupported("a HASHED column in the value assigned to another column, on a cluster")

    async def _make(self, values: list[tuple[ast.Expr, str]]) -> None:
        loads = "NO_AUTO_VALUE_ON_ZERO" in self._session.scope.settings.sql_mode
        work: list[Callable[[], None]] = []
        cost = self._session.instance.means.hashing.cost
        for value, column in values:
            if isinstance(value, (ast.DefaultValue, ast.InsertedValue, ast.Marker)):
                continue
            if not isinstance(value, ast.Literal) or value.index is None and value.kind is not ast.LiteralKind.NULL:
                raise unsupported(f"a value other than a string for the HASHED column {column}, on a cluster")
            if value.value is None or value.index is None:
                continue
            text = _text(value)
            if text == MASK:
                raise error("MASK_GIVEN", column)
            if not is_hash(text):
                work.append(partial(self._hash, value.index, text, cost))
            elif not loads:
                raise error("HASH_GIVEN", column)
        await self._do(work)

    def _hash(self, index: int, text: str, cost: Cost) -> None:
        self._edits[index] = quote_string(hash_of(text, cost))

    async def _do(self, work: Sequence[Callable[[], None]]) -> None:
        """Run the work in the shared hashing threads."""
        if work:
            batch = self._session.instance.means.hashing.begin(work, self._session.watch.stop_reason)
            await asyncio.to_thread(batch.ticket.wait)
            if batch.problem is not None:
                raise batch.problem

    # --- what is compared ----------------------------------------------------------------------------------------------------

    async def _compare(self, statement: ast.Statement, tables: dict[str, Table], hashed: set[str]) -> None:
        top = statement.query if isinstance(statement, ast.QueryStatement) else statement
        where = getattr(top, "where", None)
        found = list(_comparisons(where, hashed))
        named = {table.name for table in tables.values() if any(column.is_hashed for column in table.columns)}
        if len(found) != _mentions(statement, named, hashed):
            raise unsupported(
                "this use of a HASHED column on a cluster; compare it with = to a string in the statement's own WHERE clause"
            )
        must_hide = isinstance(top, ast.Select) and not self._may_see(tables)
        if getattr(top, "returning", ()) and not self._may_see(tables):
            raise unsupported("RETURNING from a table with HASHED columns on a cluster, unless the account may see the hashes")
        for each in found:
            if each.literal.index is None:
                raise unsupported("this kind of string literal for a HASHED column, on a cluster")
            assert isinstance(top, (ast.Select, ast.Update, ast.Delete))
            known = await self._known(top, each, found)
            column = each.column
            asked = ast.InList(column, tuple([ast.Literal(ast.LiteralKind.STRING, value) for value in known or [_NONE]]))
            if must_hide and isinstance(top, ast.Select):
                self._hide(top, each, tables, replace(asked, operand=ast.Name(column.parts[-1:])))
            else:
                name = deparse(column)
                self._edits[each.literal.index] = f"IF({deparse(asked)}, {name}, {quote_string(_NONE)})"

    async def _known(self, top: ast.Select | ast.Update | ast.Delete, asked: _Comparison, all_: list[_Comparison]) -> list[str]:
        """Return the hashes that match the string, among the rows that satisfy all other conditions."""
        others = {id(each.node) for each in all_}
        true = ast.Literal(ast.LiteralKind.INTEGER, 1)
        where = replaced(top.where, lambda node: true if id(node) in others else None)
        assert isinstance(where, ast.Expr)
        limit = ast.Limit(ast.Literal(ast.LiteralKind.INTEGER, COMPARED_MAX + 1))
        query = ast.Select((ast.SelectItem(asked.column, None, "hash"),), top.source, where, limit=limit, distinct=True)
        rows = await self._ask(deparse_query(query))
        if len(rows) > COMPARED_MAX:
            advice = "add a condition that leaves fewer rows"
            raise error("TOO_MANY_HASHES", quote_name(asked.column.parts[-1]), COMPARED_MAX, advice)
        text = _text(asked.literal)
        same: list[str] = []

        def compare(stored: str) -> None:
            if is_of(stored, text):
                same.append(stored)

        await self._do([partial(compare, stored) for [stored] in rows if stored])
        return same

    def _may_see(self, tables: dict[str, Table]) -> bool:
        may = self._session.security.may_decrypt
        return all(may(t.schema, t.name, column.name) for t in tables.values() for column in t.columns if column.is_hashed)

    def _hide(self, top: ast.Select, asked: _Comparison, tables: dict[str, Table], among: ast.Expr) -> None:
        """Move the condition to the row source, because the statement itself sees only a mask."""
        outer = any(isinstance(each, ast.Join) and each.kind != "INNER" for each in walk(top.source, without=(ast.Query,)))
        if asked.node.op != "=" or outer or all(each is not asked.node for each in _conjuncts(top.where)):
            raise unsupported(
                "this comparison of a HASHED column on a cluster (without the DECRYPT privilege, use column = "
                "'string' in WHERE, with no OR, NOT or outer join)"
            )
        column = asked.column.parts
        owners = [
            name for name, table in tables.items()
            if any(each.name.lower() == column[-1].lower() for each in table.columns) and column[-2:-1] in ((), (name,))
        ]  # fmt: skip
        if len(owners) != 1:
            raise error("NON_UNIQ", column[-1], "WHERE")
        before = self.matches.get(owners[0])
        self.matches[owners[0]] = among if before is None else ast.Binary("AND", before, among)
        assert asked.literal.index is not None
        self._edits[asked.literal.index] = _MASK


def _text(literal: ast.Literal) -> str:
    value = literal.value
    return value.decode("utf-8", "surrogateescape") if isinstance(value, bytes) else str(value)


def _is_hashed(node: object, hashed: set[str]) -> bool:
    return isinstance(node, ast.Name) and node.parts[-1].lower() in hashed


def _comparisons(where: object, hashed: set[str]) -> Iterator[_Comparison]:
    for node in walk(where, without=(ast.Query,)):
        if isinstance(node, ast.Binary) and node.op in _EQUALITIES:
            for column, other in ((node.left, node.right), (node.right, node.left)):
                if isinstance(column, ast.Name) and _is_hashed(column, hashed) and isinstance(other, ast.Literal):
                    yield _Comparison(node, column, other)


def _mentions(statement: ast.Statement, tables: set[str], hashed: set[str]) -> int:
    """Count the uses of HASHED columns, other than selecting, assigning and testing for NULL."""
    top = statement.query if isinstance(statement, ast.QueryStatement) else statement
    count = 0
    for node in walk(top):
        if isinstance(node, ast.Binary) and any(
            _is_hashed(side, hashed) and not isinstance(other, ast.Marker)
            for side, other in ((node.left, node.right), (node.right, node.left))
        ):
            count += 1
        elif isinstance(node, (ast.Call, ast.Like, ast.Between, ast.InList, ast.InQuery, ast.OrderItem, ast.Cast, ast.Unary)):
            parts = node.args if isinstance(node, ast.Call) else [getattr(node, "operand", getattr(node, "expr", None))]
            count += any(_is_hashed(part, hashed) for part in parts)
        elif isinstance(node, ast.Select) and node is not top:
            named = {each.table.name for each in walk(node.source, without=(ast.Query,)) if isinstance(each, ast.NamedTable)}
            stars = not named.isdisjoint(tables) and any(isinstance(item.expr, ast.Star) for item in node.items)
            count += stars or any(_is_hashed(item.expr, hashed) for item in node.items)
    return count


def _conjuncts(where: ast.Expr | None) -> Iterator[ast.Expr]:
    if isinstance(where, ast.Binary) and where.op == "AND":
        yield from _conjuncts(where.left)
        yield from _conjuncts(where.right)
    elif where is not None:
        yield where
