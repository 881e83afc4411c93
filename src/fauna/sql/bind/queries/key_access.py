"""sql_safe_updates and max_join_size: both refuse a statement by the tables that it would scan in full.

A table is not scanned if a condition compares the first column of one of its indexes with constants, or with columns of tables
that are joined before it.  The rule reads the syntax tree, so its verdict does not depend on the engine's plan or statistics.
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from dataclasses import field
from typing import Final

from fauna.catalog.schema import Column, Table, View
from fauna.errors import error
from fauna.nodes import immutable, mutable
from fauna.parser import ast
from fauna.parser.trees import walk
from fauna.sql.bind.context import BindContext
from fauna.sqltypes import STRINGS

_RANGES: Final = frozenset({"=", "<=>", "<", "<=", ">", ">="})
_RANDOM: Final = frozenset({"RAND", "UUID", "UUID_SHORT", "SYS_GUID", "RANDOM_BYTES"})
_NUMBERS: Final = frozenset({ast.LiteralKind.INTEGER, ast.LiteralKind.DECIMAL, ast.LiteralKind.FLOAT})

Field = tuple[int, Column]
"""A column of the table at that position of `_Join.tables`."""
Names = dict[str, dict[str, Field]]
"""Columns by the alias of their table and their lower-case name."""


@mutable
class _Join:
    """The base tables of a FROM clause with views merged, its conditions, and the column pairs of USING.

    outer_joins  for each, the places of the tables that it may fill with NULLs, and its own conditions and pairs
    """

    tables: list[Table] = field(default_factory=list)
    conditions: list[tuple[ast.Expr, Names]] = field(default_factory=list)
    pairs: list[tuple[Field, Field]] = field(default_factory=list)
    outer_joins: list[tuple[range, _Join]] = field(default_factory=list)


def check_scans(context: BindContext, statement: ast.Statement) -> None:
    """Raise error 1175 or 1104 if the session's settings forbid the statement's scans."""
    scope = context.scope
    if scope.safe_updates and isinstance(statement, (ast.Update, ast.Delete)):
        context.volatile = True  # the verdict depends on the values of literals
        where = statement.where
        if isinstance(statement, ast.Delete) and not statement.targets and (where is None or isinstance(where, ast.Literal)):
            raise error("UPDATE_WITHOUT_KEY_IN_SAFE_MODE")
        if statement.limit is None and _scanned(context, statement.source, where, scope.database):
            raise error("UPDATE_WITHOUT_KEY_IN_SAFE_MODE")
    if scope.max_join_size is not None:
        for node in walk(statement):
            if isinstance(node, (ast.Select, ast.Update, ast.Delete)) and node.source is not None and _is_sized(node):
                context.volatile = True  # the verdict depends on the sizes of tables
                scanned = _scanned(context, node.source, node.where, scope.database)
                if scanned and math.prod(map(context.row_count, scanned)) > scope.max_join_size:
                    raise error("TOO_BIG_SELECT")


def _is_sized(node: ast.Select | ast.Update | ast.Delete) -> bool:
    """Return whether max_join_size applies.  As in MariaDB, it does not to a write of a single table."""
    if isinstance(node, ast.Delete):
        return bool(node.targets)
    return isinstance(node, ast.Select) or not isinstance(node.source, ast.NamedTable)


def _scanned(context: BindContext, source: ast.TableRef, where: ast.Expr | None, database: str | None) -> list[Table]:
    join = _Join()
    names = _add_source(context, join, source, database)
    if where is not None:
        join.conditions.append((where, names))
    for nullable, own in join.outer_joins[::-1]:
        if any(_rejects_nulls(node, names, nullable) for node, names in join.conditions):  # then it is an inner join
            join.conditions += own.conditions
            join.pairs += own.pairs
    known: set[int] = set()
    scanned: list[Table] = []
    while left := [place for place in range(len(join.tables)) if place not in known]:
        place = next((each for each in left if _has_key(context, join, each, known)), None)
        if place is None:  # start with a table that no other one leads to, if there is one
            place = next((each for each in left if not _has_key(context, join, each, set(left) - {each} | known)), left[0])
            scanned.append(join.tables[place])
        known.add(place)
    return scanned


def _add_source(context: BindContext, join: _Join, source: ast.TableRef, database: str | None) -> Names:
    if isinstance(source, ast.Join):
        first = len(join.tables)
        left = _add_source(context, join, source.left, database)
        middle = len(join.tables)
        right = _add_source(context, join, source.right, database)
        own = join if source.kind == "INNER" else _Join(join.tables)
        if own is not join:
            join.outer_joins.append((range(middle, len(join.tables)) if source.kind == "LEFT" else range(first, middle), own))
        shared = [name for columns in right.values() for name in columns] if source.natural else source.using
        for name in shared:
            one, other = _find(left, ast.Name((name,))), _find(right, ast.Name((name,)))
            if one is not None and other is not None:
                own.pairs += [(one, other), (other, one)]
        if source.on is not None:
            own.conditions.append((source.on, left | right))
        return left | right
    if not isinstance(source, ast.NamedTable):
        return {}
    relation = context.catalog.relation(source.table.schema or database or "", source.table.name)
    alias = source.alias or source.table.name
    if isinstance(relation, Table):
        join.tables.append(relation)
        return {alias: {column.name.lower(): (len(join.tables) - 1, column) for column in relation.columns}}
    query = context.parse_view(relation.text) if isinstance(relation, View) else None
    if not isinstance(relation, View) or not isinstance(query, ast.Select) or query.source is None:
        return {}
    inner = _add_source(context, join, query.source, relation.schema)
    if query.where is not None:
        join.conditions.append((query.where, inner))
    fields = zip(relation.result_columns, [_find(inner, item.expr) for item in query.items], strict=False)
    return {alias: {column.name.lower(): found for column, found in fields if found is not None}}


def _find(names: Names, node: object) -> Field | None:
    if not isinstance(node, ast.Name):
        return None
    *qualifiers, name = node.parts
    candidates = [names.get(qualifiers[-1], {})] if qualifiers else names.values()
    return next((columns[name.lower()] for columns in candidates if name.lower() in columns), None)


def _rejects_nulls(node: ast.Expr, names: Names, places: range) -> bool:
    """Tell whether a condition cannot be true if the tables at `places` are filled with NULLs."""
    if isinstance(node, ast.Binary) and node.op in ("AND", "OR"):
        return (any if node.op == "AND" else all)(_rejects_nulls(side, names, places) for side in (node.left, node.right))
    operands: tuple[ast.Expr, ...] = (node,)
    if isinstance(node, ast.Binary) and node.op != "<=>":
        operands = node.left, node.right
    elif isinstance(node, (ast.Between, ast.InList, ast.Like)):
        operands = (node.operand,)
    elif isinstance(node, ast.IsTest) and node.what == "NULL" and node.negated:
        operands = (node.operand,)
    return any((found := _find(names, each)) is not None and found[0] in places for each in operands)


def _has_key(context: BindContext, join: _Join, place: int, known: set[int]) -> bool:
    if any(place in nullable and _has_key(context, own, place, known) for nullable, own in join.outer_joins):
        return True
    ordered = [index for index in join.tables[place].indexes if not index.ignored and index.kind not in ("FULLTEXT", "SPATIAL")]
    leading = {index.parts[0].column.lower() for index in ordered}
    if any(own[0] == place and own[1].name.lower() in leading and other[0] in known for own, other in join.pairs):
        return True
    return any(_Condition(context, names, place, leading, known).restricts(node) for node, names in join.conditions)


@immutable
class _Condition:
    """A test of whether a condition gives an index range on the table at `place`, once the `known` tables are joined."""

    context: BindContext
    names: Names
    place: int
    leading: set[str]
    known: set[int]

    def restricts(self, node: ast.Expr) -> bool:
        if isinstance(node, ast.Binary) and node.op in ("AND", "OR"):
            return (any if node.op == "AND" else all)(self.restricts(side) for side in (node.left, node.right))
        if isinstance(node, ast.Match) or _is_false(node):
            return True
        return any(self._compares(operand, values) for operand, values in self._comparisons(node))

    def _comparisons(self, node: ast.Expr) -> Iterator[tuple[ast.Expr, tuple[ast.Expr, ...]]]:
        if isinstance(node, ast.Binary) and node.op in _RANGES:
            yield from ((node.left, (node.right,)), (node.right, (node.left,)))
        elif isinstance(node, ast.Between):
            yield node.operand, (node.low, node.high)
            if not node.negated:
                yield from ((node.low, (node.operand,)), (node.high, (node.operand,)))
        elif isinstance(node, ast.InList) and not node.negated:
            is_row = isinstance(node.operand, ast.RowExpr)
            yield from ((each, () if is_row else node.items) for each in getattr(node.operand, "items", (node.operand,)))
        elif isinstance(node, ast.Like) and not node.negated:
            if not (isinstance(node.pattern, ast.Literal) and str(node.pattern.value)[:1] in ("%", "_")):
                yield node.operand, (node.pattern,)
        elif isinstance(node, ast.IsTest) and node.what == "NULL":
            found = _find(self.names, node.operand)
            if found is not None and (found[1].nullable or not node.negated):
                yield node.operand, ()

    def _compares(self, operand: ast.Expr, values: tuple[ast.Expr, ...]) -> bool:
        found = _find(self.names, operand)
        if found is None or found[0] != self.place or found[1].name.lower() not in self.leading:
            return False
        if found[1].sql_type.kind in STRINGS and any(isinstance(v, ast.Literal) and v.kind in _NUMBERS for v in values):
            return False
        for node in (*walk(values, without=(ast.Query,)), *_outer_names(self.context, values)):
            other = _find(self.names, node)
            if other is not None and other[0] not in self.known or isinstance(node, ast.Call) and node.name in _RANDOM:
                return False
        return True


def _outer_names(context: BindContext, values: tuple[ast.Expr, ...]) -> list[ast.Name]:
    """Return the names that no source of the values' subqueries supplies.  Only base tables are known to lack a column."""
    nodes = list(walk(values))
    named = [node for node in nodes if isinstance(node, ast.NamedTable)]
    aliases = {node.alias or node.table.name for node in named}
    relations = [context.catalog.relation(node.table.schema or context.scope.database or "", node.table.name) for node in named]
    tables = [each for each in relations if isinstance(each, Table)]
    has_others = len(tables) < len(named) or any(isinstance(node, (ast.DerivedTable, ast.JsonTable)) for node in nodes)

    def is_own(parts: tuple[str, ...]) -> bool:
        return parts[-2] in aliases if len(parts) > 1 else has_others or any(table.column(parts[0]) for table in tables)

    return [node for node in nodes if isinstance(node, ast.Name) and not is_own(node.parts)]


def _is_false(node: ast.Expr) -> bool:
    """Tell whether a condition is `1 = 0` or the like, which query builders write for an empty list."""
    if isinstance(node, ast.Binary) and node.op == "=":
        values = [side.value for side in (node.left, node.right) if isinstance(side, ast.Literal) and type(side.value) is int]
        return len(set(values)) == 2
    return isinstance(node, ast.Literal) and node.kind is ast.LiteralKind.FALSE
