"""Name capture: names that the binder and MariaDB might resolve to different objects. Pure.

The binder authorises what it resolves a name to, such as a WITH query or an alias. MariaDB folds the case of some letters
differently, and an alias can be a literal, which a digest omits. A statement therefore passes through only if no reading of
its names reaches an object that the binder has not checked.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable

from fauna.access.privileges import RequiredPrivilege
from fauna.catalog.schema import Catalog, Table, View
from fauna.parser import ast
from fauna.parser.trees import walk
from fauna.router.references import StatementReferences

Lacks = Callable[[RequiredPrivilege], bool]


def may_capture(statement: ast.Statement, catalog: Catalog, database: str, lacks: Lacks) -> bool:
    """Tell whether a WITH query shares its name with a relation, or a name could mean a column that the account may not read."""
    used = StatementReferences(statement)
    unreadable: set[str] = set()
    for schema, name in used.relations:
        relation = catalog.relation(schema or database, name)
        if isinstance(relation, (Table, View)):
            if schema is None and name.lower() in used.with_names:
                return True
            unreadable.update(_unreadable_columns(relation, lacks))
    return bool(unreadable) and any(_may_name(node, unreadable) for node in walk(statement))


def _unreadable_columns(relation: Table | View, lacks: Lacks) -> Iterable[str]:
    whole = RequiredPrivilege("SELECT", relation.schema, relation.name)
    if not lacks(whole):
        return ()
    names = [column.name for column in (relation.columns if isinstance(relation, Table) else relation.result_columns)]
    return [name.lower() for name in names if lacks(whole._replace(columns=(name,)))]


def _may_name(node: object, columns: set[str]) -> bool:
    if isinstance(node, ast.Name):
        return _may_equal(node.parts[-1], columns)
    if isinstance(node, ast.Join):
        return node.natural or any(_may_equal(name, columns) for name in node.using or ())
    return isinstance(node, ast.SelectItem) and isinstance(node.expr, ast.Star)


def _may_equal(name: str, columns: set[str]) -> bool:
    """Compare names conservatively: only ASCII names are known to differ. MariaDB's `_rowid` is the key column."""
    return name.lower() in columns or name.lower() == "_rowid" or not (name.isascii() and all(map(str.isascii, columns)))
