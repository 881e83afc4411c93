"""Row policies of a table, as the catalog keeps them."""

from __future__ import annotations

from dataclasses import asdict
from typing import Any

from fauna.nodes import immutable
from fauna.parser.ast.policies import Command


@immutable
class Policy:
    """A row policy.

    using, check  MariaDB's normalized text; "" if the clause is absent
    to            (user, host) pairs, with host "" for a role; () means PUBLIC
    author        the `user@host` that last set a condition, whose DECRYPT privilege its subqueries use; "" in older catalogs
    """

    name: str
    command: Command = "ALL"
    to: tuple[tuple[str, str], ...] = ()
    using: str = ""
    check: str = ""
    restrictive: bool = False
    author: str = ""

    @property
    def texts(self) -> tuple[str, ...]:
        return tuple([text for text in (self.using, self.check) if text])


@immutable
class RowSecurity:
    """The row-level security settings of a table.

    enabled  the policies are enforced
    forced   they also apply to accounts that may grant on the table
    level    for a dropped table, the lowest level of the grants that exempt an account; see `lineage.Fate`.  It is never stored
    """

    policies: tuple[Policy, ...] = ()
    enabled: bool = False
    forced: bool = False
    level: str = ""


def saved(security: RowSecurity) -> dict[str, Any]:
    """Return the settings as fields of the stored table definition, omitting defaults."""
    policies = [{name: value for name, value in asdict(policy).items() if value} for policy in security.policies]
    fields = {"policies": policies, "row_security": security.enabled, "row_security_forced": security.forced}
    return {name: value for name, value in fields.items() if value}


def loaded(table: dict[str, Any]) -> RowSecurity:
    """Remove the row security fields from a stored table definition, and decode them."""
    found = table.pop("policies", ())
    policies = tuple([Policy(**{**each, "to": tuple([(user, host) for user, host in each.get("to", ())])}) for each in found])
    return RowSecurity(policies, table.pop("row_security", False), table.pop("row_security_forced", False))
