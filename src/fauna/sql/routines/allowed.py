"""The rules for which statements are allowed in each kind of body."""

from __future__ import annotations

from typing import Final, NamedTuple
from typing import Literal as OneOf

from fauna.errors import error
from fauna.parser import ast
from fauna.parser.ast import accounts as account_ast
from fauna.parser.ast import routines as tree
from fauna.parser.ast.events import AlterEvent, CreateEvent, DropEvent
from fauna.parser.ast.triggers import CreateTrigger, DropTrigger
from fauna.parser.trees import walk


class Place(NamedTuple):
    """The routine in which a statement appears.  `name` is used in errors."""

    kind: OneOf["PROCEDURE", "FUNCTION", "TRIGGER", "EVENT"]
    name: str = ""

    @property
    def returns(self) -> bool:
        return self.kind == "FUNCTION"

    @property
    def is_within_statement(self) -> bool:
        """Return whether the body runs inside another statement, so that it can neither end the transaction nor send a result."""
        return self.kind in ("FUNCTION", "TRIGGER")


_NOWHERE: Final[dict[type, str]] = {
    ast.Use: "USE",
    ast.LockTables: "LOCK",
    ast.UnlockTables: "UNLOCK",
    ast.LoadData: "LOAD DATA",
}
_MAKE_ROUTINES: Final = (ast.CreateProcedure, ast.DropProcedure, tree.AlterRoutine)
_DYNAMIC: Final = (ast.PrepareStatement, ast.ExecuteStatement, ast.ExecuteImmediate, ast.DeallocateStatement)
_END_TRANSACTIONS: Final = (
    ast.StartTransaction, ast.Commit, ast.CreateTable, ast.AlterTable, ast.DropTable, ast.TruncateTable, ast.RenameTable,
    ast.CreateView, ast.DropView, ast.CreateDatabase, ast.AlterDatabase, ast.DropDatabase, ast.CreateSequence, ast.DropSequence,
    ast.XaStart, ast.XaEnd, ast.XaPrepare, ast.XaCommit, ast.XaRollback, ast.SetPassword, account_ast.CreateUser,
    account_ast.AlterUser, account_ast.DropUser, account_ast.RenameUser, account_ast.CreateRole, account_ast.DropRole,
    account_ast.Grant, account_ast.Revoke, account_ast.RevokeAll, account_ast.GrantRole, account_ast.RevokeRole,
    DropTrigger, AlterEvent, DropEvent,
)  # fmt: skip
_ANSWER: Final = (ast.Show, ast.Describe, ast.Explain, ast.AdminTables)


def must_be_allowed(statement: ast.Statement, place: Place) -> None:
    """Raise MariaDB's error (13xx or 14xx) if the statement is not allowed in this place."""
    word = _NOWHERE.get(type(statement))
    if word is not None:
        raise error("SP_BADSTATEMENT", word)
    if isinstance(statement, _MAKE_ROUTINES):
        if isinstance(statement, ast.CreateProcedure):
            raise error("SP_NO_RECURSIVE_CREATE", statement.kind)
        raise error("SP_NO_DROP_SP", statement.kind)
    if place.is_within_statement:
        must_fit_within(statement)
        if isinstance(statement, _ANSWER) or _has_rows(statement):
            raise error("SP_NO_RETSET", place.kind.lower())


def must_be_definable(body: ast.Statement) -> None:
    """Apply the additional checks of CREATE to a body.  They are not repeated for a stored one."""
    for statement in walk(body):
        if isinstance(statement, CreateTrigger):
            raise error("SP_NO_RECURSIVE_CREATE", "TRIGGER")
        if isinstance(statement, CreateEvent) or isinstance(statement, AlterEvent) and statement.body is not None:
            raise error("EVENT_RECURSION_FORBIDDEN")
        if isinstance(statement, ast.AdminTables) and statement.action == "CHECK":
            raise error("SP_BADSTATEMENT", "CHECK")
        if isinstance(statement, ast.Unsupported) and statement.what == "HANDLER":
            raise error("SP_BADSTATEMENT", statement.what)
        if isinstance(statement, ast.CreateView) and statement.alter:
            raise error("SP_BADSTATEMENT", "ALTER VIEW")


def must_fit_within(statement: ast.Statement) -> None:
    """Refuse a statement that would end the transaction inside another statement, even through a procedure."""
    if isinstance(statement, ast.SetStatement) and any(map(_is_autocommit, statement.items)):
        raise error("SP_CANT_SET_AUTOCOMMIT")
    if isinstance(statement, _DYNAMIC):
        raise error("STMT_NOT_ALLOWED_IN_SF_OR_TRG", "Dynamic SQL")
    if isinstance(statement, ast.Flush):
        raise error("STMT_NOT_ALLOWED_IN_SF_OR_TRG", "FLUSH")
    if isinstance(statement, _END_TRANSACTIONS) and not _is_own_table(statement) or _ends_all(statement):
        raise error("COMMIT_NOT_ALLOWED_IN_SF_OR_TRG")


def _is_autocommit(item: object) -> bool:
    return isinstance(item, ast.SetSystemVariable) and item.name.lower() == "autocommit"


def _is_own_table(statement: ast.Statement) -> bool:
    return isinstance(statement, (ast.CreateTable, ast.DropTable)) and statement.temporary


def _ends_all(statement: ast.Statement) -> bool:
    return isinstance(statement, ast.Rollback) and not statement.savepoint


def _has_rows(statement: ast.Statement) -> bool:
    if isinstance(statement, ast.QueryStatement):
        return not (isinstance(statement.query, ast.Select) and statement.query.into_variables)
    return isinstance(statement, (ast.Insert, ast.Delete)) and bool(statement.returning)
