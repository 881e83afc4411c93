"""The privileges that a plan requires of the current user, and of the definers of its views."""

from __future__ import annotations

from functools import cached_property
from typing import Final, NamedTuple

from fauna.access.privileges import RequiredPrivilege


class ViewPrivileges(NamedTuple):
    """The privileges that a view's query requires.

    schema, name  the view that the statement names, which may read others
    definer       the `user@host` whose privileges count; "" for the current user
    secrets       DECRYPT on the HASHED and ENCRYPTED columns that it reads
    has_side_effects  it calls something that can pass a value to other sessions
    """

    schema: str
    name: str
    definer: str
    requirements: tuple[RequiredPrivilege, ...]
    secrets: tuple[RequiredPrivilege, ...] = ()
    has_side_effects: bool = False


class RequiredPrivileges:
    """The privileges that a plan requires, checked on every run.

    tables   checked first, before anything is revealed about the tables
    views    checked next: the requirements of the views' queries
    columns  checked last, in the order in which the columns are named
    hashes   texts are hashed, to be stored or compared
    calls    the statement calls stored functions
    copies   for each hash that is copied, DECRYPT on the target and on the source: the first requires the second
    assigns  it sets user variables
    hides    it may compute with values that the reader must not see: see `hidden_values`.  Such a plan is always checked
    policy_secrets  DECRYPT on each secret column that a row policy may pass to a function, with the policy's author
    held_by  the granted privileges that last passed the check; None stands for all privileges.  A plan that reads views is
             always checked, because their definers may lose privileges
    """

    def __init__(
        self,
        tables: tuple[RequiredPrivilege, ...],
        views: tuple[ViewPrivileges, ...],
        columns: tuple[RequiredPrivilege, ...],
        *,
        hashes: bool = False,
        calls: bool = False,
        copies: tuple[tuple[RequiredPrivilege, RequiredPrivilege], ...] = (),
        assigns: bool = False,
        hides: bool = False,
        policy_secrets: tuple[tuple[str, RequiredPrivilege], ...] = (),
    ) -> None:
        self.tables = tables
        self.views = views
        self.columns = columns
        self.hashes = hashes
        self.calls = calls
        self.copies = copies
        self.assigns = assigns
        self.hides = hides
        self.policy_secrets = policy_secrets
        self.held_by: object = self if views or hides or policy_secrets else None

    @cached_property
    def used(self) -> frozenset[tuple[str, str]]:
        """The tables that the plan uses, by database and name."""
        return frozenset([(each.database, each.table) for each in self.each() if not each.routine])

    def each(self) -> list[RequiredPrivilege]:
        """List all required privileges, including those of views."""
        return [*self.tables, *self.columns, *[requirement for view in self.views for requirement in view.requirements]]


NO_REQUIRED_PRIVILEGES: Final = RequiredPrivileges((), (), ())
