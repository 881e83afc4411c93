"""Replacement of a body's variables with parameter markers, so that its plans can be reused."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Any, Final, cast

from fauna.errors import error
from fauna.parser import ast
from fauna.parser.trees import replaced, walk
from fauna.sql.routines.code import Expression, Target
from fauna.sql.routines.names import Names

_NO_SLOT: Final = -1
_PLANNED: Final = (ast.Expr, ast.QueryStatement, ast.Insert, ast.Update, ast.Delete)
_OF_COLUMNS: Final = (ast.InsertedValue, ast.DefaultValue, ast.ColumnDef, ast.CheckClause)
"""A name in these is a column's, whatever variables there are."""


def with_markers(node: Any, names: Names) -> tuple[Any, tuple[Target, ...]]:
    """Replace variables with markers; return the tree and each marker's variable. User variables count if it assigns none."""
    reads_only = isinstance(node, _PLANNED) and not any(isinstance(each, ast.AssignVariable) for each in walk(node))
    marking = _Marking(names, (ast.UserVariable,) if reads_only else ())
    found = replaced(node, marking.marked)
    if marking.targets and isinstance(node, ast.CreateView):
        raise error("VIEW_SELECT_VARIABLE")
    return found, tuple(marking.targets)


def with_fields(expression: Expression, widths: Sequence[int]) -> Expression:
    """Replace each of the expression's `rows` with a row of further markers, one for each of its fields."""
    slots, rows = list(expression.slots), {}
    for name, width in zip(expression.rows, widths, strict=True):
        rows[name] = ast.RowExpr(tuple([ast.Variable(len(slots) + at, name, _NO_SLOT) for at in range(width)]))
        slots += [_NO_SLOT] * width

    def expanded(part: object) -> object | None:
        if isinstance(part, ast.Name) and len(part.parts) == 1:
            return rows.get(part.parts[0].lower())
        return part if isinstance(part, ast.Query) else None

    return Expression(cast(ast.Expr, replaced(expression.node, expanded)), tuple(slots))


class _Marking:
    def __init__(self, names: Names, also: tuple[type[ast.UserVariable], ...]) -> None:
        self._names = names
        self._also = also
        self.targets: list[Target] = []

    def marked(self, part: object) -> object | None:
        """Return the replacement for a node, or None, as the callback of `replaced`."""
        if isinstance(part, ast.Name):
            slot = self._names.slot(part.parts)
            if slot is None:
                listed = self._listed(part)
                return part if listed is None else replaced(listed, self.marked)
            return self._variable(".".join(part.parts), slot)
        if isinstance(part, self._also):
            return self._variable("@" + part.name, "@" + part.name.lower())
        if isinstance(part, ast.SelectItem) and part.alias is None and isinstance(part.expr, ast.Name):
            return self._item(part.expr)
        if isinstance(part, ast.Limit):
            for value in (part.count, part.offset):
                if isinstance(value, ast.Name):
                    self._names.must_find(".".join(value.parts))
        elif isinstance(part, ast.Assignment):
            return replace(part, value=self._inside(part.value))
        elif isinstance(part, ast.Match):
            return replace(part, against=self._inside(part.against))
        return part if isinstance(part, _OF_COLUMNS) else None

    def _inside(self, node: ast.Expr) -> Any:
        return replaced(node, self.marked)

    def _listed(self, node: ast.Expr) -> ast.RowExpr | None:
        """Expand a row variable with declared fields to a row expression; return None for anything else."""
        row = self._names.row(node)
        if row is None or not row.fixed:
            return None
        return ast.RowExpr(tuple([ast.Name((row.name, field)) for field in row.fields]))

    def _item(self, name: ast.Name) -> ast.SelectItem | None:
        """Build the select item for a field of a row variable, whose column is named `variable.field`."""
        if len(name.parts) == 2 and self._names.slot(name.parts) is not None:
            return ast.SelectItem(self._inside(name), None, ".".join(name.parts))
        return None

    def _variable(self, name: str, target: Target) -> ast.Variable:
        self.targets.append(target)
        return ast.Variable(len(self.targets) - 1, name, target)
