"""Name capture: names that the binder and MariaDB might resolve to different objects. Pure.

The binder authorises what it resolves a name to, such as a WITH query or an alias. MariaDB folds the case of some letters
differently, and an alias can be a literal, which a digest omits. A statement therefore passes through only if no reading of
its names reaches an object that the binder has not checked.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import partial

from fauna.access.acl import AclSnapshot
from fauna.access.privileges import RequiredPrivilege
from fauna.catalog.schema import Catalog, Table, View
from fauna.parser import ast, parse
from fauna.parser.trees import walk
from fauna.router.references import StatementReferences

Lacks = Callable[[RequiredPrivilege], bool]


def may_capture(statement: ast.Statement, catalog: Catalog, database: str, lacks: Lacks, acl: AclSnapshot) -> bool:
    """Tell whether a name in the statement, or in a view that it reads, could mean an object that the binder has not checked.

    A WITH query may share its name with a relation, or a name with a column that the account or the definer may not read."""
    texts: list[tuple[object, str, str]] = [(statement, database, "")]
    seen: set[tuple[str, str, str]] = set()
    for tree, schema_of_text, definer in texts:  # the list grows
        used, unreadable = StatementReferences(tree), set[str]()
        if used.with_clauses > 1:  # MariaDB may read their scopes differently
            return True
        for schema, name in used.relations:
            relation = catalog.relation(schema or schema_of_text, name)
            if not isinstance(relation, (Table, View)):
                continue
            if schema is None and name.lower() in used.with_names:
                return True
            unreadable.update(_unreadable_columns(relation, partial(_definer_lacks, acl, definer) if definer else lacks))
            if isinstance(relation, View) and not relation.mariadb_only:
                whose = definer if relation.security == "INVOKER" else relation.definer
                if (relation.schema, relation.name, whose) not in seen:
                    seen.add((relation.schema, relation.name, whose))
                    texts.append((parse(relation.text), relation.schema, whose))
        if unreadable and any(_may_name(node, unreadable) for node in walk(tree)):
            return True
    return False


def _definer_lacks(acl: AclSnapshot, definer: str, requirement: RequiredPrivilege) -> bool:
    held = acl.definer_privileges(definer)
    return held is not None and held.lacks(requirement)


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
