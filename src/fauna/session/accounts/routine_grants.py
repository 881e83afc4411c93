"""Automatic routine privileges, as with MariaDB's automatic_sp_privileges.

The creator of a routine may call, alter and drop it.  Dropping a routine removes the grants on it.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from fauna.access.acl import AclSnapshot, Name
from fauna.access.granting import Level, granted, held, revoked
from fauna.access.privileges import RequiredPrivilege
from fauna.parser import ast
from fauna.session.accounts.names import current_account

if TYPE_CHECKING:
    from fauna.session.state import State

_GIVEN: Final = ("EXECUTE", "ALTER ROUTINE")


def routine_made(session: State, statement: ast.CreateProcedure) -> None:
    level, granted_privileges = _level(session, statement), session.security.granted_privileges
    requirements = [RequiredPrivilege(privilege, level.database, level.table, None, level.routine) for privilege in _GIVEN]
    if granted_privileges is None or granted_privileges.first_lacking(requirements) is None:
        return

    def changed(acl: AclSnapshot) -> AclSnapshot:
        account = acl.accounts[current_account(session)]
        grants = granted(account.document.grants, level, dict.fromkeys(_GIVEN, ()))
        return acl.with_document(account.name, replace(account.document, grants=grants))

    _change(session, changed)


def routine_dropped(session: State, statement: ast.DropProcedure) -> None:
    """Revoke the grants on the routine, except during a restore: a dump drops routines after it has loaded their grants."""
    if "procs_priv" in session.dump.columns and session.security.granted_privileges is None:
        return
    level = _level(session, statement)

    def changed(acl: AclSnapshot) -> AclSnapshot:
        for holder in _holders(acl, level):
            document = acl.document(holder)
            assert document is not None
            grants = revoked(document.grants, level, dict.fromkeys(held(document.grants, level), ()))
            acl = acl.with_document(holder, replace(document, grants=grants))
        return acl

    if _holders(session.instance.accounts.acl, level):
        _change(session, changed)


def _holders(acl: AclSnapshot, level: Level) -> list[Name]:
    names = [*acl.accounts, *[Name(role) for role in acl.roles]]
    return [name for name in names if (document := acl.document(name)) is not None and held(document.grants, level)]


def _level(session: State, statement: ast.CreateProcedure | ast.DropProcedure) -> Level:
    name = statement.procedure
    return Level(name.schema or session.database or "", name.name.lower(), statement.kind)


def _change(session: State, changed: Callable[[AclSnapshot], AclSnapshot]) -> None:
    session.instance.accounts.change(changed, by=f"{session.client.user}@{session.client.host}")
