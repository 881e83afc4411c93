"""What a statement may change, also through views, routines, triggers and foreign key actions. Pure, and errs towards more."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from fauna.catalog.schema import Catalog, Procedure, Table, View
from fauna.parser import ast, parse, parse_body, parse_flags_of
from fauna.parser.trees import walk


class Reach(NamedTuple):
    """The tables that may be written.

    sets_sequence  SETVAL may be called, which no rollback undoes
    is_opaque      on a cluster, it may run something that only MariaDB understands, so `tables` may be incomplete
    """

    tables: tuple[Table, ...]
    sets_sequence: bool
    is_opaque: bool


def reach_of(catalog: Catalog, statement: ast.Statement, database: str) -> Reach:
    """Follow a statement whose default database is `database`. Names of nothing are left for the binder to refuse."""
    tables: dict[int, Table] = {}
    seen: set[tuple[int, bool]] = set()
    sets_sequence = is_opaque = False
    left: list[tuple[object, str, bool]] = [(statement, database, False)]  # a tree, its database, and whether it is written
    while left:
        tree, schema, is_target = left.pop()
        sets_sequence |= any(isinstance(node, ast.SetValue) for node in walk(tree))
        for found, is_written in _named(catalog, tree, schema, is_target=is_target):
            if (id(found), is_written) in seen or isinstance(found, Table) and not is_written:
                continue
            seen.add((id(found), is_written))
            if found.mariadb_only or isinstance(found, Table) and any(each.mariadb_only for each in found.triggers):
                is_opaque = True
            elif isinstance(found, View):
                left.append((parse(found.text), found.schema, is_written))
            elif isinstance(found, Procedure):
                left.append((parse_body(found.body, parse_flags_of(found.sql_mode)), found.schema, False))
            else:
                tables[found.id] = found
                left += [(parse_body(each.body, parse_flags_of(each.sql_mode)), found.schema, False) for each in found.triggers]
                left += [
                    (ast.TableName(child.name), child.schema, True)
                    for child, key in catalog.children_of(found)
                    if {key.on_delete, key.on_update} & {"CASCADE", "SET NULL"}
                ]
    return Reach(tuple(tables.values()), sets_sequence, is_opaque)


def _named(catalog: Catalog, tree: object, schema: str, *, is_target: bool) -> Iterator[tuple[Table | View | Procedure, bool]]:
    """Yield the relations and routines in a tree, each with whether it may be written."""
    nodes = list(walk(tree))
    targets = [node.table for node in nodes if isinstance(node, ast.Insert)]
    written = {id(each) for node in nodes if isinstance(node, ast.Update | ast.Delete) for each in walk(node.source)}
    written.update(map(id, targets))
    for node in nodes:
        found: object = None
        if isinstance(node, ast.TableName):
            found = catalog.relation(node.schema or schema, node.name)
        elif isinstance(node, ast.Call):
            found = catalog.routine("FUNCTION", node.schema or schema, node.name)
        elif isinstance(node, ast.CallProcedure):
            found = catalog.routine("PROCEDURE", *(schema, *node.name)[-2:])
        if isinstance(found, Table | View | Procedure):
            yield found, not isinstance(found, Procedure) and (is_target or id(node) in written)
