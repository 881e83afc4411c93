"""Syntax tree nodes for statements about accounts, roles and privileges."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import field
from typing import Final

from fauna.nodes import immutable
from fauna.parser.ast import Statement

AccountName = tuple[str, str]
"""User and host; the host of a role is ""."""
CURRENT_USER: Final[AccountName] = ("", "CURRENT_USER")
CURRENT_ROLE: Final[AccountName] = ("", "CURRENT_ROLE")
UNSAID: Final = "?"
"""The host of a name that is written without one: none if there is such a role, else '%'."""
OptionValue = str | int | float | bool


@immutable
class Authentication:
    """An IDENTIFIED clause.

    stored   `text` is a hash as MySQL stores it
    plugin   None for the default plugin
    text     None for no password
    current  the password given with REPLACE
    retains  RETAIN CURRENT PASSWORD
    """

    plugin: str | None = None
    text: str | None = None
    stored: bool = False
    current: str | None = None
    retains: bool = False


@immutable
class AccountSpec:
    """An account with its authentication.  `discards` is DISCARD OLD PASSWORD."""

    name: AccountName
    authentication: Authentication | None = None
    discards: bool = False


@immutable
class CreateUser(Statement):
    """CREATE USER.  `options` uses the names in MariaDB's mysql.global_priv (REQUIRE SSL is ssl_type)."""

    users: tuple[AccountSpec, ...]
    options: Mapping[str, OptionValue] = field(default_factory=dict)
    or_replace: bool = False
    if_not_exists: bool = False


@immutable
class AlterUser(Statement):
    users: tuple[AccountSpec, ...]
    options: Mapping[str, OptionValue] = field(default_factory=dict)
    if_exists: bool = False


@immutable
class DropUser(Statement):
    users: tuple[AccountName, ...]
    if_exists: bool = False


@immutable
class RenameUser(Statement):
    pairs: tuple[tuple[AccountName, AccountName], ...]


@immutable
class CreateRole(Statement):
    """CREATE ROLE.  `admin` is the account that may grant the roles, by default the session's."""

    roles: tuple[str, ...]
    admin: AccountName = CURRENT_USER
    or_replace: bool = False
    if_not_exists: bool = False


@immutable
class DropRole(Statement):
    roles: tuple[str, ...]
    if_exists: bool = False


@immutable
class Privilege:
    """A privilege as written, in upper case.  `columns` is () if it applies to the whole object."""

    name: str
    columns: tuple[str, ...] = ()


@immutable
class PrivilegeLevel:
    """The ON clause of GRANT and REVOKE.

    database  None for the current database; "" with name "" for the whole server
    name      "" for the whole database
    kind      TABLE, PROCEDURE or FUNCTION
    """

    database: str | None
    name: str = ""
    kind: str = "TABLE"


@immutable
class Grant(Statement):
    """GRANT.  `privileges` lists ALL PRIVILEGES and USAGE by those names."""

    privileges: tuple[Privilege, ...]
    level: PrivilegeLevel
    to: tuple[AccountSpec, ...]
    options: Mapping[str, OptionValue] = field(default_factory=dict)
    grant_option: bool = False


@immutable
class GrantProxy(Statement):
    """GRANT PROXY.  `on` is the account that the grantees may act as."""

    on: AccountName
    to: tuple[AccountSpec, ...]
    grant_option: bool = False


@immutable
class RevokeProxy(Statement):
    on: AccountName
    of: tuple[AccountName, ...]


@immutable
class Revoke(Statement):
    privileges: tuple[Privilege, ...]
    level: PrivilegeLevel
    of: tuple[AccountName, ...]


@immutable
class RevokeAll(Statement):
    """REVOKE ALL PRIVILEGES, GRANT OPTION FROM …"""

    of: tuple[AccountName, ...]


@immutable
class GrantRole(Statement):
    roles: tuple[str, ...]
    to: tuple[AccountName, ...]
    admin_option: bool = False


@immutable
class RevokeRole(Statement):
    """REVOKE of roles.  `admin_only` is REVOKE ADMIN OPTION FOR."""

    roles: tuple[str, ...]
    of: tuple[AccountName, ...]
    admin_only: bool = False


@immutable
class SetRole(Statement):
    """SET ROLE.  A `role` of None is NONE."""

    role: str | None


@immutable
class SetDefaultRole(Statement):
    role: str | None
    user: AccountName = CURRENT_USER
