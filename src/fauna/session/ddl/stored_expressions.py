"""The rewriting of a definition's expressions, so that their stored text means what they mean in the defining session."""

from __future__ import annotations

from dataclasses import replace
from typing import cast

from fauna.catalog.charsets import charset_of, string_codec
from fauna.parser import ast
from fauna.parser.ast.policies import AlterPolicy, CreatePolicy
from fauna.parser.raw_text import raw
from fauna.parser.trees import rebuilt
from fauna.sql.bind.context import SessionScope
from fauna.sql.bind.expressions.literals import literal_value


def independent_of_session(statement: ast.Statement, scope: SessionScope) -> ast.Statement:
    """Name the connection's character set in each CAST to CHAR, and write literals with a foreign introducer as bytes."""
    if not isinstance(statement, (ast.CreateTable, ast.AlterTable, ast.CreateView, CreatePolicy, AlterPolicy)):
        return statement
    charset, is_binary = charset_of(scope.collation).name, scope.collation.endswith("_bin")

    def fixed(node: object) -> object:
        if isinstance(node, ast.Cast) and node.to.name == "CHAR" and not (node.to.charset or node.to.collation):
            if is_binary or charset != "utf8mb4":
                return replace(node, to=replace(node.to, charset=charset, binary=node.to.binary or is_binary))
        elif isinstance(node, ast.Literal) and node.as_sent and node.kind is ast.LiteralKind.STRING:
            sql_type, value = literal_value(node, scope)
            data = raw(value, string_codec(sql_type.collation)) if isinstance(value, str) else cast(bytes, value)
            # Stored text is UTF-8, here and on a cluster's MariaDB.
            if data != raw(str(node.value), "utf-8") or isinstance(value, str) and value != node.value:
                return ast.Literal(ast.LiteralKind.BYTES, data, None, node.charset)
        return node

    if isinstance(statement, ast.CreateTable):  # its query runs now
        return replace(cast(ast.CreateTable, rebuilt(replace(statement, query=None), fixed)), query=statement.query)
    return cast(ast.Statement, rebuilt(statement, fixed))
