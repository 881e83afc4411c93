"""What is asked before each statement of a session that is not free to run any."""

from __future__ import annotations

from typing import TYPE_CHECKING

from fauna.errors import SqlError, error
from fauna.parser import ast, parse
from fauna.parser.ast.accounts import AlterUser
from fauna.session.accounts.names import account_of, existing
from fauna.session.privileges.account_rules import is_expired, is_limited

if TYPE_CHECKING:
    from fauna.session.state import State


def must_be_free(session: State) -> None:
    """Before a command that is no statement: the error for who is killed or must change his password."""
    if session.killed:
        raise error("CONNECTION_KILLED")
    account = session.instance.accounts.acl.accounts.get(session.security.account)
    if account is not None and session.client.account is not None and is_expired(account.document.options):
        raise error("MUST_CHANGE_PASSWORD")


def must_go_on(session: State, text: str, *, again: bool) -> None:
    """Before a statement of a session that is not free to run any: killed, with an expired password, or limited.

    again: it is the same one, which had to wait or to go to another thread."""
    if session.killed:
        raise error("CONNECTION_KILLED")
    account = session.instance.accounts.acl.accounts.get(session.security.account)
    if account is None or session.client.account is None:
        return
    options = account.document.options
    if is_expired(options) and not _changes_password(session, text):
        raise error("MUST_CHANGE_PASSWORD")
    if not again and is_limited(options):
        session.instance.sessions.admission.count(session.security.account, options, text)


def _changes_password(session: State, text: str) -> bool:
    """SET, which drivers begin with, is let through too, as in MariaDB."""
    try:
        statement = parse(text, session.current_scope().flags)
    except SqlError:
        return True  # it does nothing
    if isinstance(statement, AlterUser):
        own = all(existing(session, account_of(session, spec.name)) == session.security.account for spec in statement.users)
        return own and all(spec.authentication is not None for spec in statement.users)
    return isinstance(statement, (ast.SetPassword, ast.SetStatement, ast.SetTransaction))
