"""Syntax tree nodes for statements about accounts, roles and privileges."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final

from fauna.parser.ast import Statement

AccountName = tuple[str, str]
"""User and host; the host of a role is ""."""
CURRENT_USER: Final[AccountName] = ("", "CURRENT_USER")
CURRENT_ROLE: Final[AccountName] = ("", "CURRENT_ROLE")
UNSAID: Final = "?"
"""The host of a name that is written without one: none if there is such a role, else '%'."""
OptionValue = str | int | float | bool


@dataclass(frozen=True, slots=True)
class Authentication:
    """IDENTIFIED …; stored: `text` is as MySQL stores it.  plugin None: the usual one; text None: no password.
    current: what it replaces, as REPLACE says.  retains: RETAIN CURRENT PASSWORD."""

    plugin: str | None = None
    text: str | None = None
    stored: bool = False
    current: str | None = None
    retains: bool = False


@dataclass(frozen=True, slots=True)
class AccountSpec:
    """discards: DISCARD OLD PASSWORD."""

    name: AccountName
    authentication: Authentication | None = None
    discards: bool = False


@dataclass(frozen=True, slots=True)
class CreateUser(Statement):
    """options: by their names in MariaDB's mysql.global_priv (REQUIRE SSL is ssl_type)."""

    users: tuple[AccountSpec, ...]
    options: Mapping[str, OptionValue] = field(default_factory=dict)
    or_replace: bool = False
    if_not_exists: bool = False


@dataclass(frozen=True, slots=True)
class AlterUser(Statement):
    users: tuple[AccountSpec, ...]
    options: Mapping[str, OptionValue] = field(default_factory=dict)
    if_exists: bool = False


@dataclass(frozen=True, slots=True)
class DropUser(Statement):
    users: tuple[AccountName, ...]
    if_exists: bool = False


@dataclass(frozen=True, slots=True)
class RenameUser(Statement):
    pairs: tuple[tuple[AccountName, AccountName], ...]


@dataclass(frozen=True, slots=True)
class CreateRole(Statement):
    """admin: who may grant them, the session's account when not said."""

    roles: tuple[str, ...]
    admin: AccountName = CURRENT_USER
    or_replace: bool = False
    if_not_exists: bool = False


@dataclass(frozen=True, slots=True)
class DropRole(Statement):
    roles: tuple[str, ...]
    if_exists: bool = False


@dataclass(frozen=True, slots=True)
class Privilege:
    """A privilege as written, in upper case.  `columns` is () if it applies to the whole object."""

    name: str
    columns: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class PrivilegeLevel:
    """ON …  database None: the session's; "" with name "": the whole server.  name "": the whole database.

    kind: TABLE, PROCEDURE or FUNCTION
    """

    database: str | None
    name: str = ""
    kind: str = "TABLE"


@dataclass(frozen=True, slots=True)
class Grant(Statement):
    """privileges: ALL PRIVILEGES and USAGE are among them by those names."""

    privileges: tuple[Privilege, ...]
    level: PrivilegeLevel
    to: tuple[AccountSpec, ...]
    options: Mapping[str, OptionValue] = field(default_factory=dict)
    grant_option: bool = False


@dataclass(frozen=True, slots=True)
class GrantProxy(Statement):
    """on: whom they may act as."""

    on: AccountName
    to: tuple[AccountSpec, ...]
    grant_option: bool = False


@dataclass(frozen=True, slots=True)
class RevokeProxy(Statement):
    on: AccountName
    of: tuple[AccountName, ...]


@dataclass(frozen=True, slots=True)
class Revoke(Statement):
    privileges: tuple[Privilege, ...]
    level: PrivilegeLevel
    of: tuple[AccountName, ...]


@dataclass(frozen=True, slots=True)
class RevokeAll(Statement):
    """REVOKE ALL PRIVILEGES, GRANT OPTION FROM …"""

    of: tuple[AccountName, ...]


@dataclass(frozen=True, slots=True)
class GrantRole(Statement):
    roles: tuple[str, ...]
    to: tuple[AccountName, ...]
    admin_option: bool = False


@dataclass(frozen=True, slots=True)
class RevokeRole(Statement):
    """admin_only: REVOKE ADMIN OPTION FOR"""

    roles: tuple[str, ...]
    of: tuple[AccountName, ...]
    admin_only: bool = False


@dataclass(frozen=True, slots=True)
class SetRole(Statement):
    """role None: NONE."""

    role: str | None


@dataclass(frozen=True, slots=True)
class SetDefaultRole(Statement):
    role: str | None
    user: AccountName = CURRENT_USER
