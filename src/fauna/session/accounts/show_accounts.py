"""SHOW GRANTS and SHOW CREATE USER.  Showing another account requires SELECT on `mysql`."""

from __future__ import annotations

from typing import TYPE_CHECKING

from fauna.access.account_sql import Quick, create_user, grants_of
from fauna.access.acl import PUBLIC, AclSnapshot, Document, Name, StoredAccount
from fauna.errors import error
from fauna.parser import ast
from fauna.result import Result
from fauna.session.accounts.names import account_of, account_or_role, current_account, existing, must_see_accounts
from fauna.sqltypes import ResultColumn, varchar

if TYPE_CHECKING:
    from fauna.session.state import State


def show(session: State, statement: ast.Show) -> Result:
    acl = session.instance.accounts.acl
    name, lines = (_grants if statement.what == "GRANTS" else _create_user)(session, statement, acl)
    head = ("Grants" if statement.what == "GRANTS" else "CREATE USER") + f" for {'@'.join(name) if name.host else name.user}"
    column = ResultColumn(head, varchar(1024), False, org_name=head)
    return Result((column,), iter([(line,) for line in lines]), status=session.status, ready=True)


def _grants(session: State, statement: ast.Show, acl: AclSnapshot) -> tuple[Name, list[str]]:
    own = current_account(session)
    if statement.user is None:
        if own not in acl.accounts and session.client.account is None:
            return own, [f"GRANT ALL PRIVILEGES ON *.* TO `{own.user}`@`{own.host}` WITH GRANT OPTION"]
        name = own
    else:
        name = existing(session, account_or_role(session, acl, statement.user))
        if name not in (own, Name(session.security.role), Name(PUBLIC)):
            must_see_accounts(session)
    if name == Name(PUBLIC) and PUBLIC not in acl.roles:
        acl = acl.with_document(name, Document())
    if acl.document(name) is None:
        raise error("NONEXISTING_GRANT", name.user, name.host or "%")
    quick = _quick(session)
    lines = grants_of(acl, name, quick)
    if statement.user is None:  # include the grants of the active role and of PUBLIC
        for role in (session.security.role, PUBLIC):
            lines += grants_of(acl, Name(role), quick) if role in acl.roles else []
    return name, lines


def _create_user(session: State, statement: ast.Show, acl: AclSnapshot) -> tuple[Name, list[str]]:
    own = current_account(session)
    name = own if statement.user is None else existing(session, account_of(session, statement.user))
    if name != own:
        must_see_accounts(session)
    account = acl.accounts.get(name)
    if account is None:
        raise error("PASSWORD_NO_MATCH")
    return name, [create_user(account, _quick(session))]


def _quick(session: State) -> Quick:
    """Return a lookup of cached password hashes, so that a dump of accounts loads into MariaDB.  It requires all privileges."""
    known = session.instance.accounts.known

    def quick(account: StoredAccount) -> str:
        digests = known.of(account) if session.security.granted_privileges is None else None
        return f"*{digests.native.hex().upper()}" if digests is not None else ""

    return quick
