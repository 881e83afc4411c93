"""Syntax tree nodes for CREATE, ALTER and DROP POLICY."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Literal

from fauna.nodes import immutable
from fauna.parser.ast import Expr, Statement, TableName
from fauna.parser.ast.accounts import AccountName

Command = Literal["ALL", "SELECT", "INSERT", "UPDATE", "DELETE"]


@immutable
class CreatePolicy(Statement):
    """CREATE POLICY, or a POLICY option of CREATE TABLE.

    to  the accounts and roles; () means PUBLIC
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


@immutable
class AlterPolicy(Statement):
    """ALTER POLICY.  A field that is None stays unchanged."""

    name: str
    table: TableName
    new_name: str | None = None
    to: tuple[AccountName, ...] | None = None
    using: Expr | None = None
    check: Expr | None = None


Grantees = Mapping[tuple[str, str, str], tuple[tuple[str, str], ...]]
"""The grantees of each policy, by database, table and policy name."""


@immutable
class SetGrantees(Statement):
    """An internal statement, without SQL syntax, that updates policies when an account is renamed."""

    grantees: Grantees


@immutable
class DropPolicy(Statement):
    name: str
    table: TableName
    if_exists: bool = False
