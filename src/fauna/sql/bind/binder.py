"""The binder interface that the functions for each kind of syntax use."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Protocol

from fauna.ir.expressions import BoundQuery, Typed
from fauna.parser import ast
from fauna.sql.bind.context import BindContext
from fauna.sql.bind.queries.select_names import SelectNames
from fauna.sql.bind.scope import Scope
from fauna.sqltypes import Stored

BindQuery = Callable[[ast.Query, Scope | None], BoundQuery]


class Binder(Protocol):
    """The protocol of `expressions.ExpressionBinder`, for the lower-level functions that it calls."""

    context: BindContext
    scope: Scope
    bind_query: BindQuery
    aliases: SelectNames
    aggregates: list[Typed] | None
    windows: dict[str, ast.WindowSpec]
    inserted: Callable[[str], Typed] | None

    def scalar(self, node: ast.Expr) -> Typed: ...
    def conditional(self, nodes: Iterable[ast.Expr]) -> list[Typed]: ...
    def constant(self, node: ast.Expr) -> Stored: ...
    def pin(self, node: ast.Literal) -> None: ...
