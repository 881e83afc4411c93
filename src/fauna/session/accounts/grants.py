"""GRANT and REVOKE of privileges.  A statement on several accounts is atomic."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final
from typing import Literal as OneOf

from fauna.access import granting
from fauna.access.acl import PUBLIC, AclSnapshot, Document, Name, StoredAccount
from fauna.access.granting import SERVER, Granted, Level
from fauna.access.privilege_names import ON_DATABASE
from fauna.access.privileges import GRANT_OPTION, GrantedPrivileges, Grants, RequiredPrivilege
from fauna.catalog.schema import Table
from fauna.errors import SqlError, error
from fauna.parser.ast.accounts import AccountSpec, Grant, GrantProxy, Privilege, PrivilegeLevel, Revoke, RevokeAll, RevokeProxy
from fauna.parser.grants import ALL, USAGE
from fauna.parser.privilege_words import DECRYPT, PRIVILEGES
from fauna.result import Result
from fauna.session.accounts.changed_accounts import change
from fauna.session.accounts.names import account_of, account_or_role, current_account, existing, lacks
from fauna.session.accounts.new_passwords import NewPasswords
from fauna.session.accounts.users import with_options
from fauna.session.system_tables import SYSTEM_TABLES

if TYPE_CHECKING:
    from fauna.session.state import State

_INFORMATION_SCHEMA: Final = "information_schema"
_ORDER: Final = (*PRIVILEGES, GRANT_OPTION)


def grant(session: State, statement: Grant) -> Result:
    level = _level(session, statement.level)
    privileges = _grantable(session, level, statement.privileges)
    if statement.grant_option:
        privileges = {**privileges, GRANT_OPTION: ()}
    privileges = _existing(session, level, privileges)
    _may_grant(session, level, privileges)
    passwords = NewPasswords(session)

    def changed(acl: AclSnapshot) -> AclSnapshot:
        for spec in statement.to:
            acl, name = _receiver(session, acl, spec, passwords)
            document = acl.document(name) or Document()
            document = replace(document, grants=granting.granted(document.grants, level, privileges))
            acl = acl.with_document(name, document)
            if statement.options:
                _may_set_options(session, name)
                acl = acl.with_account(with_options(acl.accounts[name], statement.options))
        return acl

    change(session, changed)
    passwords.remember()
    return session.done()


def _may_set_options(session: State, name: Name) -> None:
    """Check a GRANT with REQUIRE or limits.  As in MariaDB, changing another existing account takes UPDATE on `mysql`."""
    if not name.host:
        raise error("PASSWORD_NO_MATCH")
    is_own_or_new = name == current_account(session) or name not in session.instance.accounts.acl.accounts
    if lacks(session, RequiredPrivilege("UPDATE", "mysql")) and (
        not is_own_or_new or lacks(session, RequiredPrivilege("CREATE USER"))
    ):
        raise error("DBACCESS_DENIED", *current_account(session), "mysql")


def _receiver(session: State, acl: AclSnapshot, spec: AccountSpec, passwords: NewPasswords) -> tuple[AclSnapshot, Name]:
    """Resolve a grantee.  A missing account is created if the statement specifies its authentication."""
    name = account_or_role(session, acl, spec.name)
    if spec.authentication is None:
        name = existing(session, name)
    if not name.user and acl.document(name) is None:
        raise error("PASSWORD_NO_MATCH")
    if spec.authentication is not None and name.host:
        if lacks(session, RequiredPrivilege("CREATE USER")) and name not in acl.accounts:
            raise error("CANT_CREATE_USER_WITH_GRANT")
        if lacks(session, RequiredPrivilege("CREATE USER")):
            raise error("DBACCESS_DENIED", *session.security.effective, "mysql")
        account = acl.accounts.get(name) or StoredAccount(*name, "", "")
        return acl.with_account(passwords.given(account, spec.authentication)), name
    if acl.document(name) is None and name != Name(PUBLIC):
        raise error("PASSWORD_NO_MATCH")
    return acl, name


def grant_proxy(session: State, statement: GrantProxy) -> Result:
    """Run GRANT PROXY.  The grant is stored and shown, but password authentication never acts as another account."""
    on = account_of(session, statement.on)
    _may_grant_proxy(session, on)

    def changed(acl: AclSnapshot) -> AclSnapshot:
        for spec in statement.to:
            name = account_of(session, spec.name)
            if name not in acl.accounts:
                raise error("PASSWORD_NO_MATCH")
            document = acl.accounts[name].document
            proxies = {**document.proxies, on: statement.grant_option}
            acl = acl.with_document(name, replace(document, proxies=proxies))
        return acl

    change(session, changed)
    return session.done()


def revoke_proxy(session: State, statement: RevokeProxy) -> Result:
    on = account_of(session, statement.on)
    _may_grant_proxy(session, on)

    def changed(acl: AclSnapshot) -> AclSnapshot:
        for each in statement.of:
            name = account_of(session, each)
            document = acl.document(name) or Document()
            if on not in document.proxies:
                raise error("NONEXISTING_GRANT", *name)
            proxies = {proxied: may_grant for proxied, may_grant in document.proxies.items() if proxied != on}
            acl = acl.with_document(name, replace(document, proxies=proxies))
        return acl

    change(session, changed)
    return session.done()


def _may_grant_proxy(session: State, on: Name) -> None:
    """Require all privileges, being the proxied account, or PROXY WITH GRANT OPTION on that account or on all accounts."""
    own = current_account(session)
    proxies = (session.instance.accounts.acl.document(own) or Document()).proxies
    if not (session.security.granted_privileges is None or on == own or proxies.get(on) or proxies.get(_ANYBODY)):
        raise error("ACCESS_DENIED_HERE", own.user, session.client.host)


_ANYBODY: Final = Name("", "%")


def revoke(session: State, statement: Revoke) -> Result:
    """Run REVOKE.  Open sessions lose the privileges immediately."""
    level = _level(session, statement.level)
    privileges = _privileges(level, statement.privileges)
    _may_grant(session, level, _grantable(session, level, statement.privileges), revokes=True)

    def changed(acl: AclSnapshot) -> AclSnapshot:
        for each in statement.of:
            name = account_or_role(session, acl, each)
            document = acl.document(name)
            if document is None:
                raise error("NONEXISTING_GRANT", name.user, name.host)
            if not granting.holds_any(document.grants, level) or not _holds_columns(document.grants, level, privileges):
                raise _no_such_grant(name, level)
            document = replace(document, grants=granting.revoked(document.grants, level, privileges))
            acl = acl.with_document(name, document)
        return acl

    change(session, changed)
    return session.done()


def _holds_columns(grants: Grants, level: Level, privileges: Granted) -> bool:
    """Return whether every named column has a grant."""
    named = {column.lower() for columns in privileges.values() for column in columns}
    return named <= {column.lower() for database, table, column in grants.columns if (database, table) == level[:2]}


def revoke_all(session: State, statement: RevokeAll) -> Result:
    """Revoke all privileges and roles."""

    def changed(acl: AclSnapshot) -> AclSnapshot:
        for each in statement.of:
            name = account_or_role(session, acl, each)
            document = acl.document(name)
            if document is None:
                raise error("REVOKE_GRANTS")
            acl = acl.with_document(name, replace(document, grants=Grants(), roles={}, default_role=""))
        return acl

    change(session, changed)
    return session.done()


def _no_such_grant(name: Name, level: Level) -> SqlError:
    if level.routine:
        return error("NONEXISTING_PROC_GRANT", name.user, name.host, level.table)
    if level.table:
        return error("NONEXISTING_TABLE_GRANT", name.user, name.host, level.table)
    return error("NONEXISTING_GRANT", name.user, name.host)


# ── privilege lists ──


def _level(session: State, written: PrivilegeLevel) -> Level:
    database = session.database if written.database is None else written.database
    if database is None:
        raise error("NO_DB")
    if database.lower() == _INFORMATION_SCHEMA:
        raise error("DBACCESS_DENIED", *session.security.effective, _INFORMATION_SCHEMA)
    if written.kind == "TABLE":
        return Level(database, written.name)
    if not written.name:
        raise error("ILLEGAL_GRANT_FOR_TABLE")
    return Level(database, written.name.lower(), written.kind)


def _privileges(level: Level, written: tuple[Privilege, ...]) -> Granted:
    """Resolve a privilege list; raise error 1144 or 1221 for a privilege that is invalid at this level."""
    found: dict[str, tuple[str, ...]] = {}
    for each in written:
        if each.columns and (level.routine or not level.table):
            raise error("ILLEGAL_GRANT_FOR_TABLE")
        if each.name == ALL:
            return dict.fromkeys(level.all, ())
        if each.name == USAGE:
            continue
        if each.name != GRANT_OPTION and each.name not in level.all:
            if level.database and not level.table and each.name not in ON_DATABASE:
                raise error("WRONG_USAGE", "DB GRANT", "GLOBAL PRIVILEGES")
            raise error("ILLEGAL_GRANT_FOR_TABLE")
        # A privilege named both with and without columns applies to the whole table.
        whole = each.name in found and not found[each.name]
        found[each.name] = () if whole or not each.columns else (*found.get(each.name, ()), *each.columns)
    return found


def _grantable(session: State, level: Level, written: tuple[Privilege, ...]) -> Granted:
    """Leave DECRYPT out of ALL for an account that lacks it: on MariaDB it would hold all privileges."""
    privileges, granted_privileges = _privileges(level, written), _granted_at(session, level)
    if (
        granted_privileges is not None
        and any(each.name == ALL for each in written)
        and granted_privileges.lacks(RequiredPrivilege(DECRYPT, *level[:2]))
    ):
        return {name: columns for name, columns in privileges.items() if name != DECRYPT}
    return privileges


def _granted_at(session: State, level: Level) -> GrantedPrivileges | None:
    granted_privileges = session.security.granted_privileges
    return (
        granted_privileges.within_pattern(level.database)
        if granted_privileges is not None and level.database and not level.table
        else granted_privileges
    )


def _existing(session: State, level: Level, privileges: Granted) -> Granted:
    """Return the privileges with the catalog's column names; raise an error for a missing table, column or routine."""
    if level.routine:
        from fauna.session.call import system_procedures  # on first use, which keeps it out of an idle server's memory

        is_ours = level.database == system_procedures.SCHEMA and level.table in system_procedures.NAMES
        kind: OneOf["PROCEDURE", "FUNCTION"] = "FUNCTION" if level.routine == "FUNCTION" else "PROCEDURE"
        found = session.catalog.routine(kind, level.database, level.table) is not None
        if not (is_ours or found):
            raise error("SP_DOES_NOT_EXIST", "FUNCTION or PROCEDURE", level.table)
        return privileges
    if not level.table or (session.catalog.system_schema(level.database), level.table.lower()) in SYSTEM_TABLES:
        return privileges
    relation = session.storage.catalog.relation(level.database, level.table)
    if relation is None and "CREATE" not in privileges:
        _may_grant(session, level, privileges)  # do not reveal whether the table exists
        raise error("NO_SUCH_TABLE", level.database, level.table)
    if not any(privileges.values()):
        return privileges
    names = _columns(relation)
    existing: dict[str, tuple[str, ...]] = {}
    for privilege, columns in privileges.items():
        for column in columns:
            if column.lower() not in names:
                raise error("BAD_FIELD", column, level.table)
        existing[privilege] = tuple([names[column.lower()] for column in columns])
    return existing


def _columns(relation: object) -> dict[str, str]:
    columns = relation.columns if isinstance(relation, Table) else getattr(relation, "result_columns", ())
    return {column.name.lower(): column.name for column in columns}


def _may_grant(session: State, level: Level, privileges: Granted, *, revokes: bool = False) -> None:
    """Refuse to grant or revoke what the session does not hold WITH GRANT OPTION.

    As in MariaDB, GRANT requires each of its column privileges on all columns that it names, and REVOKE on any column."""
    granted_privileges, table = _granted_at(session, level), level.table
    columns = tuple({column: None for each in privileges.values() for column in each})
    names = sorted(privileges, key=_ORDER.index)
    requirements = [
        RequiredPrivilege(name, level.database, table, columns if privileges[name] else None, level.routine) for name in names
    ]
    requirements = [requirement._replace(columns=()) for requirement in requirements] if revokes else requirements
    requirements.append(RequiredPrivilege(GRANT_OPTION, level.database, table, None, level.routine))
    lacking = granted_privileges.first_lacking(requirements) if granted_privileges is not None else None
    if granted_privileges is None or lacking is None:
        return
    if level == SERVER:
        raise error("ACCESS_DENIED_GLOBALLY", *session.security.effective)
    if level.routine:
        command = _shown(lacking.privilege).lower()
        raise error("PROCACCESS_DENIED", command, *session.security.effective, f"{level.database}.{table}")
    if not table:
        raise error("DBACCESS_DENIED", *session.security.effective, level.database)
    client = session.client
    lacked = [
        requirement.privilege for requirement in requirements if granted_privileges.lacks(requirement._replace(columns=()))
    ]  # lacking on the columns as well
    if not lacked and lacking.columns:
        column = next(each for each in lacking.columns if granted_privileges.lacks(lacking._replace(columns=(each,))))
        raise error("COLUMNACCESS_DENIED", lacking.privilege, client.user, client.host, column, table)
    done_with_notes = [_shown(name) for name in lacked if name != DECRYPT] or [lacking.privilege]
    raise error("TABLEACCESS_DENIED", ", ".join(done_with_notes), client.user, client.host, level.database, table)


def _shown(privilege: str) -> str:
    return "GRANT" if privilege == GRANT_OPTION else privilege
