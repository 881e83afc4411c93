"""Checks of required privileges against a session, with MariaDB's errors."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import TYPE_CHECKING, Final

from fauna import deferred
from fauna.access.acl import Name
from fauna.access.privileges import ANY_OF_ROWS, GrantedPrivileges, RequiredPrivilege
from fauna.errors import SqlError, error
from fauna.parser import ast
from fauna.parser.privilege_words import DECRYPT
from fauna.plan.hidden_values import HIDING
from fauna.plan.required_privileges import RequiredPrivileges
from fauna.session.accounts.names import could_hold, lacks
from fauna.session.privileges.definers import must_exist
from fauna.sql.bind.context import BindContext

if TYPE_CHECKING:
    from fauna.access.denied_errors import Who
    from fauna.session.state import State


def must_hold_all(session: State, requirements: RequiredPrivileges) -> None:
    """Raise error 1142, 1143 or 1356 unless the session has the privileges that a plan requires."""
    granted_privileges = session.security.granted_privileges
    if requirements.hides:
        hide_values(session)
    if granted_privileges is not None and granted_privileges.allowed.get(requirements):
        requirements.held_by = granted_privileges
        return
    if granted_privileges is not None:
        must_hold(session, requirements.tables)
    has_side_effects = any(view.has_side_effects for view in requirements.views)
    for view in requirements.views:
        if view.definer:
            _must_have_definer(session, view.definer)
        whose = granted_privileges if not view.definer else session.instance.accounts.acl.definer_privileges(view.definer)
        if whose is not None and whose.first_lacking(view.requirements) is not None:
            raise error("VIEW_INVALID", view.schema, view.name)
        if has_side_effects and any(_only_reader_holds(session, whose, requirement) for requirement in view.secrets):
            raise error("VIEW_INVALID", view.schema, view.name)
    for author, requirement in requirements.policy_secrets:
        if _only_reader_holds(session, session.instance.accounts.acl.definer_privileges(author), requirement):
            raise error("SPECIFIC_ACCESS_DENIED", "DECRYPT")
    if granted_privileges is not None:
        must_hold(session, requirements.columns)
        must_keep_masks(session, requirements.copies)
    if not (requirements.views or requirements.hides or requirements.policy_secrets):
        requirements.held_by = granted_privileges
        if granted_privileges is not None:
            granted_privileges.allowed.put(requirements, True)


def hide_values(session: State) -> None:
    """Keep the running statement's errors and warnings from quoting values, unless the session has all privileges."""
    if session.security.granted_privileges is not None:
        session.statement.hides_values = True
        if session.statement.has_context:
            session.diagnostics.context.scratch[HIDING] = None


def may_describe(session: State, requirements: RequiredPrivileges) -> None:
    """Check like `must_hold_all`, for a query that is bound only for the names and types of its columns."""
    columns = tuple([each for each in requirements.columns if each.privilege != DECRYPT])
    must_hold_all(session, RequiredPrivileges(requirements.tables, requirements.views, columns))


def _only_reader_holds(session: State, author: GrantedPrivileges | None, decrypt: RequiredPrivilege) -> bool:
    """Tell whether a function in the author's view or policy would be handed what only the reader may decrypt."""
    return author is not None and author.lacks(decrypt) and not lacks(session, decrypt)


def must_keep_masks(session: State, copies: Iterable[tuple[RequiredPrivilege, RequiredPrivilege]]) -> None:
    """Raise error 1143 if a hash would be copied from a column that is masked for the session to one that is not."""
    must_hold(session, [source for target, source in copies if could_hold(session, target)])


def _must_have_definer(session: State, definer: str) -> None:
    """Raise error 1449 for a missing definer, if the session may know about other accounts."""
    try:
        must_exist(session.instance.accounts.acl, definer)
    except SqlError:
        if lacks(session, RequiredPrivilege("SUPER")):
            raise error("ACCESS_DENIED_GLOBALLY", *session.security.effective) from None
        raise


def may_explain(session: State, requirements: RequiredPrivileges) -> None:
    """Raise error 1345 without SHOW VIEW and the privileges of the view's query: a plan reveals definitions and values."""
    for view in requirements.views:
        if any(lacks(session, each) for each in (RequiredPrivilege("SHOW VIEW", view.schema, view.name), *view.requirements)):
            raise error("VIEW_NO_EXPLAIN")


def may_lock_views(session: State, requirements: RequiredPrivileges) -> None:
    """Raise error 1356 unless the session or a view's definer may read and lock what the view reads."""
    for view in requirements.views:
        read = [each for each in view.requirements if each.table and not each.routine]
        needed = [*read, *[RequiredPrivilege("LOCK TABLES", each.database) for each in read]]
        if any(lacks(session, each) for each in needed):
            whose = session.instance.accounts.acl.definer_privileges(view.definer) if view.definer else None
            if not view.definer or whose is not None and whose.first_lacking(needed) is not None:
                raise error("VIEW_INVALID", view.schema, view.name)


def may_name(session: State, requirements: RequiredPrivileges) -> None:
    """Require any row privilege on the tables and columns, which is weaker than `must_hold_all`."""
    for asked in requirements.tables, requirements.columns:
        must_hold(
            session,
            [
                requirement if requirement.routine else requirement._replace(privilege="ANY", instead=ANY_OF_ROWS)
                for requirement in asked
            ],
        )


def must_hold(session: State, requirements: Sequence[RequiredPrivilege]) -> None:
    """Raise the error for the first privilege that the session lacks."""
    from fauna.access import denied_errors

    if session.security.granted_privileges is not None:
        denied_errors.must_hold(session.security.granted_privileges, requirements, _denied_account(session))


def _denied_account(session: State) -> Who:
    from fauna.access.denied_errors import Who

    if session.security.definer:
        user, _, host = session.security.definer.rpartition("@")
        return Who(Name(user, host), host)
    return Who(session.security.account, session.client.host)


_UNKNOWN_COLUMN: Final = deferred.pattern(r"Unknown column '(?:[^']*\.)?([^'.]+)'")


def refusal_of_failed(
    session: State,
    context: BindContext,
    statement: ast.Statement,
    problem: SqlError,
    ask: Callable[[State, RequiredPrivileges], None] = must_hold_all,
) -> SqlError | None:
    """Return the access error that replaces a planning error, so that it reveals no table or column that the session cannot
    see.

    `ask` is the check that the plan would have had, so that the refusal is the same.
    """
    from fauna.parser.cte_scope import table_references

    granted_privileges = session.security.granted_privileges
    if granted_privileges is None:
        return None
    found = context.needed
    known = {(requirement.database, requirement.table) for requirement in found.tables}
    tables = list(found.tables)
    for name, _ in table_references(statement):
        table = (name.schema or session.database or "", name.name)
        is_free = table in session.temporaries.by_name or table[0].lower() in ("", "information_schema")
        if table not in known and not is_free:
            tables.append(RequiredPrivilege("SELECT", *table, ()))
    try:
        ask(session, RequiredPrivileges(tuple(tables), (), tuple(found.columns)))
        unknown = _UNKNOWN_COLUMN.match(problem.message)
        if unknown is not None and len({requirement[1:3] for requirement in tables}) == 1:
            must_hold(session, [requirement._replace(columns=(unknown[1],)) for requirement in tables])
    except SqlError as refused:
        return refused
    return None
