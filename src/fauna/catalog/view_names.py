"""Database qualifiers in the text of a view.

If a view reads only its own database, its text is stored without that database's name, and shown so to sessions that use that
database, so that a dump can be loaded under another name.  Otherwise every table and column is qualified, as in MariaDB.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import fields, is_dataclass, replace

from fauna.catalog.expressions import with_sequences_in
from fauna.catalog.schema import Catalog, View
from fauna.parser import ast
from fauna.parser.cte_scope import cte_names, table_references, with_database
from fauna.parser.trees import walk


def kept(query: ast.Query, schema: str, catalog: Catalog) -> ast.Query:
    """Return the query in the form that the catalog stores for a view in `schema`."""
    ctes = cte_names(query)
    has_namesake = any(table.name.lower() in ctes for table, _ in table_references(query))  # the database tells them apart
    return (None if has_namesake else without_database(query, schema)) or with_databases(query, schema, catalog)


def without_database(query: ast.Query, schema: str) -> ast.Query | None:
    """Return the query without its own database's name; None if it reads another database, or a WITH would hide a table."""
    is_foreign = any(isinstance(node, ast.TableName) and node.schema not in (None, schema) for node in walk(query))
    if is_foreign or any(is_hidden for _, is_hidden in table_references(query)):
        return None
    changed = _rewritten(query, _Own(schema), {})
    assert isinstance(changed, ast.Query)
    return changed


def with_databases(query: ast.Query, schema: str, catalog: Catalog) -> ast.Query:
    """Return the query with every table, and every column of a base table, qualified by its database."""
    changed = _rewritten(with_sequences_in(with_database(query, schema), schema), _All(catalog), {})
    assert isinstance(changed, ast.Query)
    return changed


_Homes = Mapping[str, str]  # the database of each base table in scope; "" for aliases and other sources


class _Own:
    """A rewriter that removes one database's name."""

    def __init__(self, schema: str) -> None:
        self._schema = schema

    def homes(self, source: ast.TableRef | None) -> _Homes:
        return {}

    def table(self, table: ast.TableName) -> ast.TableName:
        return ast.TableName(table.name) if table.schema == self._schema else table

    def name(self, name: ast.Name, homes: _Homes) -> ast.Name:
        return ast.Name(name.parts[1:]) if len(name.parts) == 3 and name.parts[0] == self._schema else name


class _All:
    """A rewriter that qualifies the columns of a query whose tables are qualified already."""

    def __init__(self, catalog: Catalog) -> None:
        self._catalog = catalog

    def homes(self, source: ast.TableRef | None) -> _Homes:
        """Return the databases of the tables in `source`.  An alias hides an outer table of the same name."""
        if isinstance(source, ast.Join):
            return _merged(self.homes(source.left), self.homes(source.right))
        if isinstance(source, ast.NamedTable):
            table = source.table
            home = table.schema or ""
            named = source.alias in (None, table.name) and not isinstance(self._catalog.relation(home, table.name), View)
            return {source.alias or table.name: home if named else ""}
        if isinstance(source, (ast.DerivedTable, ast.JsonTable)) and source.alias is not None:
            return {source.alias: ""}
        return {}

    def table(self, table: ast.TableName) -> ast.TableName:
        return table

    def name(self, name: ast.Name, homes: _Homes) -> ast.Name:
        home = homes.get(name.parts[0]) if len(name.parts) == 2 else None
        return ast.Name((home, *name.parts)) if home else name


def _merged(first: _Homes, second: _Homes) -> _Homes:
    """Combine two scopes.  A name that two databases have stays unqualified, because only the column tells them apart."""
    return {**first, **{name: home if first.get(name, home) == home else "" for name, home in second.items()}}


def _rewritten(node: object, names: _Own | _All, homes: _Homes) -> object:
    if isinstance(node, tuple):
        return tuple([_rewritten(item, names, homes) for item in node])
    if isinstance(node, ast.Name):
        return names.name(node, homes)
    if isinstance(node, ast.TableName):
        return names.table(node)
    if not is_dataclass(node) or isinstance(node, type):
        return node
    if isinstance(node, ast.Select):
        homes = _merged(homes, names.homes(node.source))
    changes = {}
    for each in fields(node):
        before = getattr(node, each.name)
        after = _rewritten(before, names, homes)
        if after is not before and after != before:
            changes[each.name] = after
    if isinstance(node, ast.NamedTable) and node.alias == node.table.name:
        changes["alias"] = None
    return replace(node, **changes) if changes else node
