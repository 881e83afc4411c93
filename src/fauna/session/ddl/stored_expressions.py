"""The rewriting of a definition's expressions, so that their stored text means what they mean in the defining session."""

from __future__ import annotations

from dataclasses import replace
from typing import cast

from fauna.catalog.charsets import charset_of
from fauna.parser import ast
from fauna.parser.trees import rebuilt
from fauna.sql.bind.context import SessionScope
from fauna.sql.bind.literals import literal_value


def independent_of_session(statement: ast.Statement, scope: SessionScope) -> ast.Statement:
    """Name the connection's character set in each CAST to CHAR, and decode each literal that has an introducer."""
    if not isinstance(statement, (ast.CreateTable, ast.AlterTable, ast.CreateView)):
        return statement
    charset, is_binary = charset_of(scope.collation).name, scope.collation.endswith("_bin")

    def fixed(node: object) -> object:
        if isinstance(node, ast.Cast) and node.to.name == "CHAR" and not (node.to.charset or node.to.collation):
            if charset != "binary" and (is_binary or charset != "utf8mb4"):
                return replace(node, to=replace(node.to, charset=charset, binary=node.to.binary or is_binary))
        elif isinstance(node, ast.Literal) and node.as_sent and node.kind is ast.LiteralKind.STRING:
            if not str(node.value).isascii() and isinstance(value := literal_value(node, scope)[1], str):
                return replace(node, value=value, index=None, as_sent=False)
        return node

    if isinstance(statement, ast.CreateTable):  # its query runs now
        return replace(cast(ast.CreateTable, rebuilt(replace(statement, query=None), fixed)), query=statement.query)
    return cast(ast.Statement, rebuilt(statement, fixed))
