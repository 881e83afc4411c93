"""The scope of common table expressions: which names in a statement are tables, and which are WITH queries."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any

from fauna.parser import ast
from fauna.parser.trees import replaced, walk


def cte_names(tree: object) -> frozenset[str]:
    """Return the lower-case names of all WITH queries in a tree, whatever their scope."""
    return frozenset([node.name.lower() for node in walk(tree) if isinstance(node, ast.Cte)])


def with_changed_tables[Tree](tree: Tree, change: Callable[[ast.NamedTable, bool], ast.NamedTable]) -> Tree:
    """Apply `change` to each reference to a table or view, but not to those to a WITH query.

    The second argument of `change` tells whether a WITH query in scope would hide the table without its database's name.
    """

    def visit(part: Any, visible: frozenset[str]) -> Any:
        def changed(node: Any) -> Any:
            if isinstance(node, ast.NamedTable):
                if node.system_time is not None:  # it may have a subquery
                    node = replace(node, system_time=visit(node.system_time, visible))
                is_hidden = node.table.name.lower() in visible
                return node if is_hidden and node.table.schema is None else change(node, is_hidden)
            with_ = getattr(node, "with_", None)
            if not isinstance(with_, ast.With):
                return None
            own = [cte.name.lower() for cte in with_.ctes]
            ctes = [visit(cte, visible.union(own if with_.recursive else own[:at])) for at, cte in enumerate(with_.ctes)]
            return replace(visit(replace(node, with_=None), visible.union(own)), with_=replace(with_, ctes=tuple(ctes)))

        return replaced(part, changed)

    found: Tree = visit(tree, frozenset())
    return found


def table_references(tree: object) -> list[tuple[ast.TableName, bool]]:
    """Return each reference to a table or view, and whether a WITH query of its name is in scope there."""
    if not cte_names(tree):
        return [(node.table, False) for node in walk(tree) if isinstance(node, ast.NamedTable)]
    found: list[tuple[ast.TableName, bool]] = []

    def collect(node: ast.NamedTable, is_hidden: bool) -> ast.NamedTable:
        found.append((node.table, is_hidden))
        return node

    with_changed_tables(tree, collect)
    return found


def with_database[Tree](tree: Tree, schema: str, only: frozenset[str] | None = None) -> Tree:
    """Add `schema` to the unqualified tables of a tree; with `only`, to those that have one of these lower-case names."""

    def qualify(node: ast.NamedTable, _: bool) -> ast.NamedTable:
        is_wanted = node.table.schema is None and (only is None or node.table.name.lower() in only)
        return replace(node, table=ast.TableName(node.table.name, schema)) if is_wanted else node

    return with_changed_tables(tree, qualify)
