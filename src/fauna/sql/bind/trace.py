"""The record of what binding has made of each piece of syntax, for callers that judge a statement as it is written."""

from __future__ import annotations

from dataclasses import field

from fauna.catalog.schema import Column, Table
from fauna.ir.expressions import BoundQuery, Typed
from fauna.nodes import mutable
from fauna.parser import ast


@mutable
class Trace:
    """The bound forms of a statement's syntax, including that of its views and defaults.

    values, queries  by the id of the syntax node; the entry holds the node, which keeps its id unique
    stores           each assignment to a column, with the value before its conversion
    stored           the queries of the views, and the default expressions, each as a SELECT
    """

    values: dict[int, tuple[ast.Expr, Typed]] = field(default_factory=dict)
    queries: dict[int, tuple[ast.Query, BoundQuery]] = field(default_factory=dict)
    stores: list[tuple[Typed, Table, Column]] = field(default_factory=list)
    stored: list[ast.Query] = field(default_factory=list)
