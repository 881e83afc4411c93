"""CREATE, ALTER and DROP POLICY, as `ast` has the other statements."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Literal

from fauna.parser.ast import Expr, Statement, TableName
from fauna.parser.ast.accounts import AccountName

Command = Literal["ALL", "SELECT", "INSERT", "UPDATE", "DELETE"]


@dataclass(frozen=True, slots=True)
class CreatePolicy(Statement):
    """Also POLICY … among the options of CREATE TABLE, whose table it is then for.

    to  accounts and roles; (): everybody
    """

    name: str
    table: TableName
    restrictive: bool = False
    command: Command = "ALL"
    to: tuple[AccountName, ...] = ()
    using: Expr | None = None
    check: Expr | None = None
    or_replace: bool = False
    if_not_exists: bool = False


@dataclass(frozen=True, slots=True)
class AlterPolicy(Statement):
    """None: as it was."""

    name: str
    table: TableName
    new_name: str | None = None
    to: tuple[AccountName, ...] | None = None
    using: Expr | None = None
    check: Expr | None = None


Grantees = Mapping[tuple[str, str, str], tuple[tuple[str, str], ...]]
"""By database, table and name of a policy, whom it is for."""


@dataclass(frozen=True, slots=True)
class SetGrantees(Statement):
    """What renaming an account does to policies; nobody writes it."""

    grantees: Grantees


@dataclass(frozen=True, slots=True)
class DropPolicy(Statement):
    name: str
    table: TableName
    if_exists: bool = False
