"""Per-statement checks for restricted sessions: killed, with an expired password, or with resource limits."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from fauna.errors import SqlError, error
from fauna.parser import ast, parse
from fauna.parser.ast.accounts import AlterUser
from fauna.parser.ast.routines import Compound
from fauna.session.accounts.names import account_of, existing
from fauna.session.privileges.account_rules import is_expired, is_limited

if TYPE_CHECKING:
    from fauna.session.state import State

_READS: Final = frozenset(
    "SELECT SHOW USE START COMMIT ROLLBACK DO EXPLAIN DESCRIBE DESC ( VALUES SAVEPOINT RELEASE PREPARE".split()
)
"""The first words of statements that do not count as updates."""


def must_be_free(session: State) -> None:
    """Raise an error before a non-statement command if the session is killed or its password has expired."""
    if session.killed:
        raise error("CONNECTION_KILLED")
    account = session.instance.accounts.acl.accounts.get(session.security.account)
    if account is not None and session.client.account is not None and is_expired(account.document.options):
        raise error("MUST_CHANGE_PASSWORD")


def check_restrictions(session: State, text: str, *, again: bool) -> None:
    """Check a restricted session before a statement.  `again` marks a retry after a wait or a move to another thread."""
    if session.killed:
        raise error("CONNECTION_KILLED")
    account = session.instance.accounts.acl.accounts.get(session.security.account)
    if account is None or session.client.account is None:
        return
    options = account.document.options
    if is_expired(options) and not _changes_password(session, text):
        raise error("MUST_CHANGE_PASSWORD")
    if not again and is_limited(options):
        updates = bool(options.get("max_updates", 0)) and _counts_as_update(session, text)
        session.instance.sessions.admission.count(session.security.account, options, updates=updates)


def _counts_as_update(session: State, text: str) -> bool:
    """Return whether MAX_UPDATES_PER_HOUR counts the statement: any that is not known to only read."""
    word = next(iter(text.split(None, 1)), "").upper()
    if not word or word in _READS:
        return False
    if word.isalpha() and word not in ("SET", "BEGIN", "WITH"):
        return True
    try:
        statement = parse(text, session.current_scope().flags)
    except SqlError:
        return word not in ("SET", "BEGIN")
    if isinstance(statement, ast.SetForStatement):
        statement = statement.statement
    elif word in ("SET", "BEGIN"):
        return isinstance(statement, Compound)
    return not isinstance(statement, (ast.QueryStatement, ast.Show, ast.Describe, ast.Explain, ast.Do))


def _changes_password(session: State, text: str) -> bool:
    """Return whether an expired password allows the statement.  As in MariaDB, that includes SET, which drivers send first."""
    try:
        statement = parse(text, session.current_scope().flags)
    except SqlError:
        return True  # a syntax error has no effect
    if isinstance(statement, AlterUser):
        own = all(existing(session, account_of(session, spec.name)) == session.security.account for spec in statement.users)
        return own and all(spec.authentication is not None for spec in statement.users)
    return isinstance(statement, (ast.SetPassword, ast.SetStatement, ast.SetTransaction))
