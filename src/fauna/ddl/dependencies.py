"""The relations that a query may use: by name, or through views, row policies, routines and triggers.  Pure."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from typing import NamedTuple

from fauna.catalog.schema import Procedure, Relation, Table, View
from fauna.ddl.ddl_work import DdlWork
from fauna.errors import SqlError
from fauna.parser import ast, parse, parse_body, parse_flags_of
from fauna.parser.cte_scope import table_references
from fauna.parser.trees import walk
from fauna.sql.bind.expressions.functions import is_always_built_in


class Use(NamedTuple):
    """A use of a relation.  `relation` is None if the name does not exist, and `view` names the outermost view on the way."""

    relation: Relation | None
    view: str


class _Text(NamedTuple):
    """A syntax tree, with the database of its unqualified names.  Views and policies do not see temporary tables."""

    tree: object
    schema: str
    view: str
    sees_temporaries: bool


def uses_of(work: DdlWork, query: ast.Query) -> Iterator[Use]:
    """Yield the uses, the query's own first.  Like MariaDB, ignore which of a routine's statements would run."""
    texts, seen = [_Text(query, work.context.database or "", "", True)], set()
    for text in texts:  # grows in the loop
        nodes = list(walk(text.tree))
        named = [table for table, _ in table_references(text.tree)]
        written = [name for node in nodes for name in _written(node)]
        uses = [_use(work, text, name) for name in (*named, *[node.table for node in nodes if isinstance(node, ast.Insert)])]
        yield from uses
        fired = [_use(work, text, name).relation for name in written]
        found: list[tuple[Relation | Procedure | None, bool]] = [(use.relation, use.relation in fired) for use in uses]
        found += [(_routine(work, text, node), False) for node in nodes]
        for definition, is_written in found:
            if definition is not None and (id(definition), is_written) not in seen:
                seen.add((id(definition), is_written))
                with suppress(SqlError):  # a text that only MariaDB understands, which a query node cannot run
                    texts += _texts_of(work, definition, text.view, is_written=is_written)


def _use(work: DdlWork, text: _Text, name: ast.TableName) -> Use:
    key = name.schema or text.schema, name.name
    temporary = work.temporaries.get(key) if text.sees_temporaries else None
    return Use(temporary or work.catalog.relation(*key), text.view)


def _written(node: object) -> list[ast.TableName]:
    """Return the tables that a statement may write."""
    if isinstance(node, (ast.Update, ast.Delete)):
        return [each.table for each in walk(node.source, without=(ast.Query, ast.Expr)) if isinstance(each, ast.NamedTable)]
    return [node.table] if isinstance(node, ast.Insert) else []


def _routine(work: DdlWork, text: _Text, node: object) -> Procedure | None:
    if isinstance(node, ast.CallProcedure):
        return work.catalog.procedure(*(text.schema, *node.name)[-2:])
    if isinstance(node, ast.Call) and not is_always_built_in(node):
        return work.catalog.routine("FUNCTION", node.schema or text.schema, node.name)
    return None


def _texts_of(work: DdlWork, definition: Relation | Procedure, view: str, *, is_written: bool) -> Iterator[_Text]:
    """Yield what runs when a relation is used or a routine is called."""
    schema = definition.schema
    if isinstance(definition, Procedure):
        yield _Text(parse_body(definition.body, parse_flags_of(definition.sql_mode)), schema, view, True)
    elif isinstance(definition, View):
        tree = parse(definition.text)
        if is_written and isinstance(tree, ast.QueryStatement) and isinstance(tree.query, ast.Select) and tree.query.source:
            yield _Text(ast.Delete(tree.query.source), schema, view or definition.name, False)  # reaches the tables' triggers
        yield _Text(tree, schema, view or definition.name, False)
    elif isinstance(definition, Table):
        for policy in definition.row_security.policies if definition.row_security.enabled else ():
            yield _Text(tuple(map(work.context.parse_expression, policy.texts)), schema, view, False)
        for trigger in definition.triggers if is_written else ():
            yield _Text(parse_body(trigger.body, parse_flags_of(trigger.sql_mode)), schema, view, True)
