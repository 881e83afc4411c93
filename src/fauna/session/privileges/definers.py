"""Definers: the accounts whose privileges views and routines use."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from typing import TYPE_CHECKING

from fauna.access.acl import NO_PRIVILEGES, ROOT, AclSnapshot
from fauna.catalog.schema import View
from fauna.errors import SqlError, error
from fauna.parser import ast
from fauna.parser.ast.accounts import UNSAID
from fauna.session.accounts.names import current_account, definer_named
from fauna.session.privileges.security_context import Principal

if TYPE_CHECKING:
    from fauna.session.state import State


def definer_of(session: State, given: tuple[str, str] | None) -> tuple[str, str]:
    """Return the user and host to store with a view or routine.  `given` comes from the DEFINER clause.

    root is stored as root@localhost, which every MySQL and MariaDB has, so that a dump loads there.
    """
    user, host = current_account(session) if given is None else definer_named(session, given)
    return user, "localhost" if user == ROOT and host else host


def with_kept_clauses(session: State, statement: ast.CreateView) -> ast.CreateView:
    """Complete ALTER VIEW with the view's present definer, security type and algorithm, where the statement omits them."""
    view = session.storage.catalog.relation(statement.view.schema or session.database or "", statement.view.name)
    if not statement.alter or not isinstance(view, View):
        return statement
    user, _, host = view.definer.rpartition("@")
    is_own = (user, host) == definer_of(session, None)
    return replace(
        statement,
        definer=statement.definer or (None if is_own else (user, host or UNSAID)),
        algorithm=view.algorithm if statement.keeps_algorithm else statement.algorithm,
        security=view.security if statement.keeps_security else statement.security,
    )


def must_exist(acl: AclSnapshot, definer: str) -> None:
    """Raise error 1449 if the definer does not exist."""
    if acl.definer_privileges(definer) is NO_PRIVILEGES:
        user, _, host = definer.rpartition("@")
        if acl.find(user, host) is None:
            raise error("NO_SUCH_USER", user, host)


def note_missing(session: State, definer: str) -> None:
    """Add a note if the definer does not exist yet."""
    try:
        must_exist(session.instance.accounts.acl, definer)
    except SqlError as problem:
        session.diagnostics.context.warn_error(problem, "Note")


@contextmanager
def as_definer(session: State, definer: str) -> Iterator[None]:
    """Act with the definer's privileges inside; "" keeps the current ones."""
    if definer:
        must_exist(session.instance.accounts.acl, definer)
    security = session.security
    before = security.principal
    try:
        act_as(session, security.principal_of(definer))
        yield
    finally:
        act_as(session, before)


def act_as(session: State, principal: Principal) -> None:
    if principal != session.security.principal:
        session.security.switch(principal, None, None)
        session.refresh_privileges()
