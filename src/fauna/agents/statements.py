"""The allow-lists for an agent's SQL. The text is read by the database's own parser, so comments and quotes hide nothing."""

from __future__ import annotations

from typing import Final

from fauna.errors import FaunaError
from fauna.parser import ast, parse, parse_flags_of
from fauna.parser.trees import walk

_WRITES: Final = (ast.Insert, ast.Update, ast.Delete)
_OUTSIDE: Final = frozenset({"GET_LOCK", "LOAD_FILE"})  # they hold up other sessions, or read the server's files


class Refused(FaunaError):
    """A request that the tools do not carry out. The message tells the agent what to do instead."""


def must_be_query(sql: str, sql_mode: str) -> None:
    statement = _parsed(sql, sql_mode)
    if isinstance(statement, ast.Explain) and not statement.analyze and isinstance(statement.statement, _WRITES):
        return
    inner = statement.statement if isinstance(statement, ast.Explain) else statement
    if not isinstance(inner, ast.QueryStatement | ast.Show | ast.Describe):
        raise Refused(
            "query runs one SELECT, SHOW, DESCRIBE or EXPLAIN. Rows are changed with preview_write and apply, which exist only "
            "if the server was started with --write"
        )


def must_be_write(sql: str, sql_mode: str) -> None:
    if not isinstance(_parsed(sql, sql_mode), _WRITES):
        raise Refused(
            "preview_write takes one INSERT, REPLACE, UPDATE or DELETE. Other statements cannot be shown as changed rows or "
            "cannot be undone; ask the user to run them"
        )


def _parsed(sql: str, sql_mode: str) -> ast.Statement:
    statement = parse(sql, parse_flags_of(sql_mode), markers=False)
    for node in walk(statement):
        if isinstance(node, ast.Call) and node.name in _OUTSIDE:
            raise Refused(f"{node.name}() is not available through these tools")
    return statement
