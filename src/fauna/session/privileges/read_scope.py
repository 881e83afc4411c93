"""The scope `read` of an API token.

The session's transactions are READ ONLY, which stops writes by functions and EXPLAIN ANALYZE. The lists of allowed statements
keep the client and the functions that it calls from changing that mode, and from administrative statements that are not writes,
such as KILL and SET GLOBAL. A session that has called fauna.confine() is held to the same lists, in whichever mode it has.
"""

from __future__ import annotations

from typing import Final

from fauna.errors import SqlError
from fauna.parser import ast, parse

RESTRICTION: Final = "SET SESSION TRANSACTION READ ONLY"
_READS: Final = (ast.QueryStatement, ast.Show, ast.Describe, ast.Explain, ast.Use, ast.Commit, ast.Rollback)
_PROCEDURES: Final = frozenset(
    {"archive_status", "backup_status", "block_proof", "change_proof", "changes", "checkpoint_key", "consistency", "history"}
    | {"backup_periods", "backup_runs", "commits", "lock_waits", "proof", "shards_status", "tokens", "verify"}
    | {"changed_rows", "confine"}
)
_CONFINED: Final = "Access denied; after fauna.confine() a session, with its routines and triggers, only reads and changes rows"
_ACCESS_MODES: Final = ("transaction_read_only", "tx_read_only")


def must_allow(sql: str) -> None:
    """Raise error 1227 unless the client's statement only reads."""
    if not _reads(parse(sql)):
        raise _denied()


def must_allow_in_session(statement: ast.Statement, *, has_token: bool) -> None:
    """Raise error 1227 if a statement without a plan could have an effect outside the session, or make the session writable."""
    if not (_reads(statement) or _stays_in_session(statement)):
        raise _denied() if has_token else SqlError(1227, "42000", _CONFINED)


def _reads(statement: ast.Statement) -> bool:
    if isinstance(statement, ast.StartTransaction):
        return statement.read_only is not False
    if isinstance(statement, ast.CallProcedure):
        return statement.name[:-1] == ("fauna",) and statement.name[-1].lower() in _PROCEDURES
    return isinstance(statement, _READS)


def _stays_in_session(statement: ast.Statement) -> bool:
    if isinstance(statement, ast.SetTransaction):
        return statement.scope != "GLOBAL" and statement.read_only is not False
    if isinstance(statement, ast.SetStatement):
        settings = [item for item in statement.items if isinstance(item, ast.SetSystemVariable)]
        return all(item.scope != "GLOBAL" and item.name.lower() not in _ACCESS_MODES for item in settings)
    if isinstance(statement, ast.CallProcedure):  # the statements of a stored procedure are checked in turn
        return len(statement.name) == 1 or statement.name[0].lower() != "fauna"
    return isinstance(statement, (ast.Do, ast.Savepoint, ast.ReleaseSavepoint))


def _denied() -> SqlError:
    return SqlError(1227, "42000", "Access denied; this token has the scope 'read', and the statement needs the scope 'write'")
