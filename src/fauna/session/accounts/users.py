"""CREATE, ALTER, DROP and RENAME USER, and SET PASSWORD.  A statement on several accounts is atomic."""

from __future__ import annotations

import json
import time
from collections.abc import Mapping
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from fauna.access.accounts import stored_form
from fauna.access.acl import USER_CHARACTERS_MAX, AclSnapshot, Name, Option, StoredAccount
from fauna.access.passwords import verify_password
from fauna.access.privileges import RequiredPrivilege
from fauna.errors import SqlError, error
from fauna.parser import ast
from fauna.parser.ast.accounts import UNSAID, AccountSpec, AlterUser, Authentication, CreateUser, DropUser, RenameUser
from fauna.result import Result
from fauna.session.accounts.changed_accounts import cannot, change, done_with_notes, must_administer
from fauna.session.accounts.names import account_of, current_account, existing, lacks
from fauna.session.accounts.new_passwords import NewPasswords
from fauna.session.accounts.policy_grantees import following, must_be_unnamed
from fauna.session.accounts.roles import may_grant_roles, must_be_short

if TYPE_CHECKING:
    from fauna.session.state import State

_ADMINISTERS: Final = RequiredPrivilege("CREATE USER")
HOST_CHARACTERS_MAX: Final = 255


def create_user(session: State, statement: CreateUser) -> Result:
    passwords, notes = NewPasswords(session), list[SqlError]()
    names = [account_of(session, spec.name) for spec in statement.users]
    for name in names:
        _check_name(name)

    def changed(acl: AclSnapshot) -> AclSnapshot:
        present_names = [name for name in names if name in acl.accounts and not acl.accounts[name].is_stand_in]
        twice = [name for at, name in enumerate(names) if name in names[:at]]
        if twice or (present_names and not (statement.or_replace or statement.if_not_exists)):
            raise cannot("CREATE USER", [*present_names, *twice])
        notes[:] = [error("USER_CREATE_EXISTS", name) for name in present_names if not statement.or_replace]
        for name, spec in zip(names, statement.users, strict=True):
            if name not in present_names or statement.or_replace:
                account = _made(passwords, name, spec, statement.options)
                acl = _with_default_role(session, acl.with_account(account), name, statement.options, made=True)
                if not account.authentication_string:
                    notes.append(error("NO_PASSWORD_YET", name))
        return acl

    change(session, changed)
    passwords.remember()
    return done_with_notes(session, notes)


def _made(passwords: NewPasswords, name: Name, spec: AccountSpec, options: Mapping[str, Option]) -> StoredAccount:
    made = passwords.given(StoredAccount(*name, "", ""), spec.authentication or Authentication())
    return with_options(made, options)


def _with_default_role(session: State, acl: AclSnapshot, name: Name, options: Mapping[str, Option], *, made: bool) -> AclSnapshot:
    """Apply MySQL's DEFAULT ROLE: a new account is granted the role, and an existing one must already have it."""
    if "default_role" not in options:
        return acl
    role = str(options["default_role"])
    if role and made:
        may_grant_roles(session, acl, (role,))
        acl = acl.with_role_granted(role, name, admin=False)
    document = acl.accounts[name].document
    if role and role not in acl.reached(document):
        raise error("ROLE_NOT_GRANTED", *name, role) if role in acl.roles else error("INVALID_ROLE", role)
    return acl.with_document(name, replace(document, default_role=role))


def with_options(account: StoredAccount, options: Mapping[str, Option]) -> StoredAccount:
    document = account.document
    options = {key: value for key, value in options.items() if key != "default_role"}
    if "attribute" in options:
        options["attribute"] = _merged(str(document.options.get("attribute", "")), str(options["attribute"]))
    if "password_lifetime" in options and "password_last_changed" not in document.options:
        options = {"password_last_changed": int(time.time()), **options}  # the initial root account has no change time yet
    return replace(account, document=replace(document, options={**document.options, **options}))


def alter_user(session: State, statement: AlterUser) -> Result:
    """Run ALTER USER.  Changing one's own password requires no privilege, but managing a secondary password does."""
    specs = {existing(session, account_of(session, spec.name)): spec for spec in statement.users}
    second = any(spec.discards or (spec.authentication is not None and spec.authentication.retains) for spec in statement.users)
    if statement.options or second or any(name != current_account(session) for name in specs):
        must_administer(session)
    passwords, notes = NewPasswords(session), list[SqlError]()

    def changed(acl: AclSnapshot) -> AclSnapshot:
        missing = [name for name in specs if name not in acl.accounts]
        if missing:
            # As in MariaDB, the message has a host only if one had to be looked up.
            bare = {name for name, spec in specs.items() if spec.name[1] == UNSAID and spec.authentication is None}
            refused = cannot("ALTER USER", [Name(name.user) if name in bare else name for name in missing])
            if not statement.if_exists:
                raise refused
            notes[:] = [refused]
        for name, spec in specs.items():
            if name in acl.accounts:
                account = acl.accounts[name]
                if spec.authentication is not None:
                    _must_know(session, account, spec.authentication.current)
                    account = passwords.given(account, spec.authentication)
                if spec.discards:
                    account = account.with_retained("")
                acl = acl.with_account(with_options(account, statement.options))
                acl = _with_default_role(session, acl, name, statement.options, made=False)
        return acl

    change(session, changed)
    passwords.remember()
    for name in specs:
        session.instance.accounts.blocked.forget(name)
    return done_with_notes(session, notes)


def _must_know(session: State, account: StoredAccount, current: str | None) -> None:
    """Check the current password as PASSWORD REQUIRE CURRENT demands; raise errors 3891 to 3893."""
    own = account.name == current_account(session)
    if current is not None and not own:
        raise error("CURRENT_PASSWORD_NOT_REQUIRED")
    if current is not None and not verify_password(account.authentication_string, current):
        raise error("INCORRECT_CURRENT_PASSWORD")
    if current is None and own and account.document.options.get("password_require_current") and lacks(session, _ADMINISTERS):
        raise error("MISSING_CURRENT_PASSWORD")


def _merged(before: str, patch: str) -> str:
    """Merge `patch` into a JSON object; null values remove their keys."""
    try:
        given = json.loads(patch)
    except ValueError:
        given = None
    if not isinstance(given, dict):
        raise error("INVALID_USER_ATTRIBUTE")
    whole = {key: value for key, value in (json.loads(before or "{}") | given).items() if value is not None}
    return json.dumps(whole, ensure_ascii=False) if whole else ""


def drop_user(session: State, statement: DropUser) -> Result:
    """Run DROP USER.  The account's open sessions continue without privileges."""
    names, notes = [account_of(session, each) for each in statement.users], list[SqlError]()

    def changed(acl: AclSnapshot) -> AclSnapshot:
        missing = [name for at, name in enumerate(names) if name not in acl.accounts or name in names[:at]]
        if missing and not statement.if_exists:
            raise cannot("DROP USER", missing)
        must_be_unnamed(session, "DROP USER", [name for name in names if name not in missing])
        notes[:] = [error("USER_DROP_EXISTS", name) for name in missing]
        return acl.without_accounts(names)

    change(session, changed)
    return done_with_notes(session, notes)


def rename_user(session: State, statement: RenameUser) -> Result:
    """Run RENAME USER.  Open sessions follow the renamed account."""
    pairs = [(account_of(session, before), account_of(session, after)) for before, after in statement.pairs]
    for _, after in pairs:
        _check_name(after)

    def changed(acl: AclSnapshot) -> AclSnapshot:
        for before, after in pairs:
            account = acl.accounts.get(before)
            if account is None or after in acl.accounts:
                raise cannot("RENAME USER", [before])
            renamed = replace(account, user=after.user, host=after.host)
            acl = acl.without_accounts([before]).with_account(renamed)
        return acl

    changed(session.instance.accounts.acl)  # raise errors before anything is changed
    with following(session, pairs):
        change(session, changed)
    for before, after in pairs:
        session.instance.sessions.renamed(before, after)
    return done_with_notes(session, ())


def _check_name(name: Name) -> None:
    must_be_short(name.user, "user name", USER_CHARACTERS_MAX)
    must_be_short(name.host, "host name", HOST_CHARACTERS_MAX)


def change_password(session: State, statement: ast.SetPassword) -> Result:
    """Run SET PASSWORD.  The account's open sessions continue."""
    name = current_account(session)
    if statement.user is not None:
        name = existing(session, Name(statement.user, (statement.host or "%").lower()))
    if name != current_account(session) and lacks(session, RequiredPrivilege("UPDATE", "mysql")):
        raise error("DBACCESS_DENIED", *session.security.effective, "mysql")
    if statement.retains:
        must_administer(session)
    passwords = NewPasswords(session)

    def changed(acl: AclSnapshot) -> AclSnapshot:
        account = acl.accounts.get(name)
        if account is None:
            raise error("PASSWORD_NO_MATCH")
        _must_know(session, account, statement.current)
        plugin = statement.plugin or account.plugin
        found = stored_form(plugin, statement.password, only=statement.hashed) if _may_be_stored(statement) else None
        how = Authentication(*found, stored=True) if found is not None else Authentication(plugin, statement.password)
        return acl.with_account(passwords.given(account, replace(how, retains=statement.retains)))

    change(session, changed)
    passwords.remember()
    return session.done()


def _may_be_stored(statement: ast.SetPassword) -> bool:
    return statement.hashed or statement.either_way
