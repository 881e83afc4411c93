"""Row policy conditions to embed in forwarded statements, because the data node knows no policies."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace
from functools import reduce
from typing import Final

from fauna.access.subjects import Subject
from fauna.catalog.policies import Policy
from fauna.catalog.schema import MASK, Table, View
from fauna.errors import error, unsupported
from fauna.parser import ast, parse, parse_expression
from fauna.parser.raw_text import is_text
from fauna.parser.trees import rebuilt, replaced, walk
from fauna.router.references import OF_THE_CLIENT
from fauna.router.rewrite.hashed_columns import Matches
from fauna.router.set_statement import is_stored_call
from fauna.session.evaluation import evaluate
from fauna.session.session import Session
from fauna.sql.bind.row_policies import Command, policies_for

_NOTHING: Final = ast.Literal(ast.LiteralKind.INTEGER, 0)
_NO_LIMIT: Final = ast.Limit(ast.Literal(ast.LiteralKind.INTEGER, 2**63 - 1))
_ALL: Final = (ast.SelectItem(ast.Star(), None, "*"),)
_OF_DEFINITIONS: Final = ("utf8mb4", "utf8mb4_general_ci")  # the character set and collation of a policy's strings
READ: Final[tuple[Command, ...]] = ("SELECT",)


class RowConditions:
    """The policy conditions for a subject: the session's account or, in a view, its definer.

    `applying` holds the tables whose policies are being expanded.  HASHED columns are masked along with the rows; for
    `matches` see `hashed_columns`, and None means that this node itself reads the hashes.
    """

    def __init__(
        self, session: Session, subject: Subject | None = None, applying: tuple[int, ...] = (), matches: Matches | None = None
    ) -> None:
        self._session = session
        self._subject = subject or session.security.subject()
        self._applying = applying
        self._matches = matches

    def _masked(self, table: Table) -> set[str]:
        """Return the columns whose hashes the subject may not see."""
        if self._matches is None:
            return set()
        may = self._session.security.may_decrypt
        return {each.name for each in table.columns if each.is_hashed and not may(table.schema, table.name, each.name)}

    def hold_on(self, relation: object) -> bool:
        """Return whether some rows may be hidden from the subject, even behind a view."""
        if isinstance(relation, Table):
            return policies_for(self._subject, relation, "SELECT") is not None or bool(self._masked(relation))
        if not isinstance(relation, View):
            return False
        inner = self._of_view(relation)
        return any(inner.hold_on(self._relation(each.table, relation.schema)) for each in _tables(parse(relation.text)))

    def _relation(self, name: ast.TableName, schema: str) -> object:
        return self._session.catalog.relation(name.schema or schema, name.name)

    def _of_view(self, view: View) -> RowConditions:
        if view.security == "INVOKER":
            return self
        definer = self._session.instance.accounts.subjects.definer(view.definer)
        return RowConditions(self._session, definer, self._applying, self._matches)

    def on_rows(self, table: Table, commands: Iterable[Command]) -> ast.Expr | None:
        """Return the condition for existing rows, or None if all are allowed."""
        return _all_of([self._met(table, command, new=False) for command in commands])

    def on_new_rows(self, table: Table, command: Command, *, seen: bool) -> ast.Expr | None:
        """Return the condition for new rows; with `seen`, they must also be visible."""
        return _all_of([self._met(table, command, new=True), *([self._met(table, "SELECT", new=False)] if seen else ())])

    def derived(
        self, relation: object, commands: Iterable[Command] = READ, alias: str = "", locking: ast.Locking | None = None
    ) -> ast.Query:
        """Return a query of the visible rows of a table or view.  `alias` is its alias in the statement.

        locking: for the tables of a view, which the locking clause of a query around them would not reach.
        """
        if isinstance(relation, View):
            if relation.columns or relation.check_option and commands is not READ:
                raise unsupported("a view with a column list or CHECK OPTION on a table with row policies, on a cluster")
            statement = parse(relation.text)
            assert isinstance(statement, ast.QueryStatement)
            query = self._as_written(statement.query, ascii_too=False)
            found = self._of_view(relation).among(query, relation.schema, locking)
            assert isinstance(found, ast.Query)
            return found
        assert isinstance(relation, Table)
        source = ast.NamedTable(ast.TableName(relation.name, relation.schema))
        masked, match = self._masked(relation), (self._matches or {}).get(alias)
        items = tuple([_item(column.name, column.name in masked) for column in relation.columns]) if masked else _ALL
        return ast.Select(items, source, _all_of([self.on_rows(relation, commands), match]))

    def among(self, node: object, schema: str, locking: ast.Locking | None = None) -> object:
        """Rewrite a tree that belongs to `schema` so that its tables yield only visible rows."""
        common = {each.name.lower() for each in walk(node) if isinstance(each, ast.Cte)}
        gone: set[tuple[str, str]] = set()
        locked = list(walk(node.source, without=(ast.Query,))) if locking is not None and isinstance(node, ast.Select) else []
        has_windows = any(isinstance(each, ast.WindowCall) for each in walk(node))

        def change(each: object) -> object:
            if isinstance(each, ast.Call) and is_stored_call(each):  # not a function of the client's current database
                return replace(each, schema=each.schema or schema)
            if isinstance(each, ast.WindowCall) and isinstance(each.function, ast.Call):  # RANK and its like are not stored
                return replace(each, function=replace(each.function, schema=None))
            if not isinstance(each, ast.NamedTable) or each.table.schema is None and each.table.name.lower() in common:
                return each
            relation = self._relation(each.table, schema)
            if not self.hold_on(relation):
                return replace(each, table=ast.TableName(each.table.name, each.table.schema or schema))
            gone.add((each.table.schema or schema, each.table.name))
            own = locking if each in locked else None
            query = self.derived(relation, locking=own)
            if own is not None and isinstance(query, ast.Select):
                query = replace(query, locking=own)
            if has_windows and isinstance(query, (ast.Select, ast.SetOperation)) and query.limit is None:
                query = replace(query, limit=_NO_LIMIT)  # see `leakproof`
            return ast.DerivedTable(query, each.alias or each.table.name)

        def shorter(each: object) -> object:
            return ast.Name(each.parts[1:]) if isinstance(each, ast.Name) and each.parts[:2] in gone else each

        changed = rebuilt(node, change)
        for key in {each.parts[:2] for each in walk(node) if isinstance(each, ast.Name) and len(each.parts) > 2} & gone:
            must_be_unambiguous(node, key[0], key[1], schema)
        return rebuilt(changed, shorter)

    def _met(self, table: Table, command: Command, *, new: bool) -> ast.Expr | None:
        policies = policies_for(self._subject, table, command)
        if policies is None:
            return None
        if table.id in self._applying:
            raise error("POLICY_RECURSION", f"{table.schema}.{table.name}")
        inner = RowConditions(self._session, self._subject, (*self._applying, table.id), None)
        found = [(each, inner._expression(table, each, new=new)) for each in policies]
        permissive = [expr for policy, expr in found if expr is not None and not policy.restrictive]
        if not permissive:
            return _NOTHING
        return _all_of([reduce(lambda a, b: ast.Binary("OR", a, b), permissive), *[e for p, e in found if p.restrictive]])

    def _expression(self, table: Table, policy: Policy, *, new: bool) -> ast.Expr | None:
        text = (policy.check or policy.using) if new else policy.using
        if not text:
            return None
        found = self.among(self._as_written(replaced(parse_expression(text), self._told), ascii_too=True), table.schema)
        assert isinstance(found, ast.Expr)
        return found

    def _as_written(self, tree: object, *, ascii_too: bool) -> object:
        """Keep the client's character set from changing the strings of a tree.  ascii_too: nor may its collation compare them."""
        values = self._session.variables.values
        if (values["character_set_client"], values["collation_connection"]) == _OF_DEFINITIONS:
            return tree

        def change(node: object) -> object | None:
            if not isinstance(node, ast.Literal) or node.kind is not ast.LiteralKind.STRING:
                return None
            text = str(node.value)
            if not is_text(text) or text.isascii() and not ascii_too or not (node.charset or "utf8").startswith("utf8"):
                return None
            return ast.Literal(ast.LiteralKind.BYTES, text.encode(), charset="utf8mb4")

        return replaced(tree, change)

    def _told(self, node: object) -> object | None:
        """Replace a function that identifies the client with a literal, because the data node does not know the client."""
        if not isinstance(node, ast.Call) or node.name not in OF_THE_CLIENT:
            return None
        if node.name in ("CURRENT_USER", "CURRENT_ROLE"):
            value: object = "@".join(self._subject.name) if node.name == "CURRENT_USER" else self._subject.role or None
        else:
            value = evaluate(self._session, node)[1]
        kinds = {str: ast.LiteralKind.STRING, int: ast.LiteralKind.INTEGER}
        return ast.Literal(kinds.get(type(value), ast.LiteralKind.NULL), value)  # type: ignore[arg-type]


def exposed_names(tree: object) -> list[str]:
    """Return the names by which the columns of a tree can be qualified, in lower case."""
    aliases = [getattr(each, "alias", None) for each in walk(tree) if isinstance(each, ast.TableRef)]
    return [name.lower() for name in (*aliases, *[each.table.name for each in _tables(tree) if each.alias is None]) if name]


def must_be_unambiguous(tree: object, schema: str, name: str, default_schema: str) -> None:
    """Refuse to shorten `schema.name.column` to `name.column` where that could be another table's column."""
    plain = [(each.table.schema or default_schema, each.table.name) for each in _tables(tree) if each.alias is None]
    if exposed_names(tree).count(name.lower()) > plain.count((schema, name)):
        raise unsupported(f"another table or alias named {name} beside one with row policies, on a cluster; use aliases")


def _item(column: str, masked: bool) -> ast.SelectItem:
    name = ast.Name((column,))
    if not masked:
        return ast.SelectItem(name, column, column)
    mask = ast.Literal(ast.LiteralKind.STRING, MASK)
    return ast.SelectItem(ast.Call("IF", (ast.IsTest(name, "NULL"), ast.Literal(ast.LiteralKind.NULL), mask)), column, column)


def _tables(node: object) -> list[ast.NamedTable]:
    return [each for each in walk(node) if isinstance(each, ast.NamedTable)]


def _all_of(conditions: Sequence[ast.Expr | None]) -> ast.Expr | None:
    asked = [each for each in conditions if each is not None]
    return reduce(lambda a, b: ast.Binary("AND", a, b), asked) if asked else None
