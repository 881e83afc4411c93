"""GRANT and REVOKE, of privileges and of roles."""

from __future__ import annotations

from fauna.errors import unsupported
from fauna.parser.accounts import account_name, account_options, account_spec, role_name
from fauna.parser.ast import Statement
from fauna.parser.ast.accounts import (
    AccountSpec,
    Grant,
    GrantProxy,
    GrantRole,
    Privilege,
    PrivilegeLevel,
    Revoke,
    RevokeAll,
    RevokeProxy,
    RevokeRole,
)
from fauna.parser.core import Stream
from fauna.parser.lexer import END, WORD
from fauna.parser.names import identifier, identifier_after_dot, identifiers
from fauna.parser.privilege_words import COLUMN_PRIVILEGES, OTHER_NAMES, PRIVILEGES

ALL: str = "ALL PRIVILEGES"
USAGE: str = "USAGE"
_KNOWN = frozenset({*PRIVILEGES, USAGE, "GRANT OPTION"})


def grant(p: Stream) -> Statement:
    p.advance()
    if p.at_words("PROXY", "ON"):
        return _proxy(p)
    if _names_roles(p, "TO"):
        roles = p.list_of(lambda: role_name(p))
        p.expect("TO")
        to = p.list_of(lambda: account_name(p))
        return GrantRole(roles, to, p.accept_words("WITH", "ADMIN", "OPTION"))
    privileges = _privileges(p)
    p.expect("ON")
    level = _level(p)
    p.expect("TO")
    specs: tuple[AccountSpec, ...] = p.list_of(lambda: account_spec(p))
    options, grant_option = account_options(p)
    return Grant(privileges, level, specs, options, grant_option)


def revoke(p: Stream) -> Statement:
    p.advance()
    if p.at_words("PROXY", "ON"):
        return _revoke_proxy(p)
    if p.accept_words("ADMIN", "OPTION", "FOR"):
        return _revoke_role(p, admin_only=True)
    if _names_roles(p, "FROM"):
        mark = p.mark()
        privileges = _privileges(p) if p.at("ALL") else ()
        if privileges and p.accept(","):
            p.expect_words("GRANT", "OPTION", "FROM")
            return RevokeAll(p.list_of(lambda: account_name(p)))
        p.back_to(mark)
        return _revoke_role(p, admin_only=False)
    privileges = _privileges(p)
    p.expect("ON")
    level = _level(p)
    p.expect("FROM")
    return Revoke(privileges, level, p.list_of(lambda: account_name(p)))


def _revoke_role(p: Stream, *, admin_only: bool) -> RevokeRole:
    roles = p.list_of(lambda: role_name(p))
    p.expect("FROM")
    return RevokeRole(roles, p.list_of(lambda: account_name(p)), admin_only)


def _proxy(p: Stream) -> GrantProxy:
    """Parse PROXY ON account TO account {, account} [WITH GRANT OPTION]."""
    p.expect_words("PROXY", "ON")
    on = account_name(p)
    p.expect("TO")
    to: tuple[AccountSpec, ...] = p.list_of(lambda: account_spec(p))
    return GrantProxy(on, to, p.accept_words("WITH", "GRANT", "OPTION"))


def _revoke_proxy(p: Stream) -> RevokeProxy:
    """Parse PROXY ON account FROM account {, account}."""
    p.expect_words("PROXY", "ON")
    on = account_name(p)
    p.expect("FROM")
    return RevokeProxy(on, p.list_of(lambda: account_name(p)))


def _names_roles(p: Stream, ends: str) -> bool:
    """Return whether the statement has no ON before TO or FROM."""
    ahead = 0
    while p.peek(ahead).kind != END and p.peek(ahead).key != ends:
        if p.peek(ahead).key == "ON":
            return False
        ahead += 1
    return p.peek(ahead).key == ends


def _privileges(p: Stream) -> tuple[Privilege, ...]:
    if p.accept("ALL"):
        p.accept("PRIVILEGES")
        return (Privilege(ALL),)
    return p.list_of(lambda: _privilege(p))


def _privilege(p: Stream) -> Privilege:
    words: list[str] = []
    while p.token.kind == WORD and p.token.key != "ON":
        words.append(p.advance().key)
    name = OTHER_NAMES.get(" ".join(words), " ".join(words))
    if name not in _KNOWN:
        p.fail()
    if p.at("(") and name not in COLUMN_PRIVILEGES:
        p.fail()
    return Privilege(name, identifiers(p) if p.at("(") else ())


def _level(p: Stream) -> PrivilegeLevel:
    """Parse *, *.*, database.*, table, database.table, and these after TABLE, PROCEDURE or FUNCTION."""
    kind = "TABLE"
    if p.token.key in ("TABLE", "PROCEDURE", "FUNCTION") and p.peek().key not in (".", "TO", "FROM"):
        kind = p.advance().key
    elif p.at("PACKAGE") and p.peek().key not in (".", "TO", "FROM"):
        raise unsupported("GRANT … ON PACKAGE")
    if p.accept("*"):
        if not p.accept("."):
            return PrivilegeLevel(None, kind=kind)
        p.expect("*")
        return PrivilegeLevel("", kind=kind)
    first = identifier(p)
    if not p.accept("."):
        return PrivilegeLevel(None, first, kind)
    if p.accept("*"):
        return PrivilegeLevel(first, kind=kind)
    return PrivilegeLevel(first, identifier_after_dot(p), kind)
