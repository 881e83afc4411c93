"""Row policies of a table, as the catalog keeps them."""

from __future__ import annotations

from dataclasses import asdict, dataclass
from typing import Any

from fauna.parser.ast.policies import Command


@dataclass(frozen=True, slots=True)
class Policy:
    """using, check: MariaDB's normalised text; "" when the statement has none
    to: users and hosts, the host of a role is ""; (): everybody
    author: `user@host` of who last gave it a condition, whose DECRYPT right its subqueries have; "" in older catalogs"""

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


@dataclass(frozen=True, slots=True)
class RowSecurity:
    """Of a table.

    enabled  the policies hold
    forced   for who may grant on the table, too
    """

    policies: tuple[Policy, ...] = ()
    enabled: bool = False
    forced: bool = False


def saved(security: RowSecurity) -> dict[str, Any]:
    """As fields of the table; what is not there is the default."""
    policies = [{name: value for name, value in asdict(policy).items() if value} for policy in security.policies]
    fields = {"policies": policies, "row_security": security.enabled, "row_security_forced": security.forced}
    return {name: value for name, value in fields.items() if value}


def loaded(table: dict[str, Any]) -> RowSecurity:
    """Takes the fields out of the table's."""
    found = table.pop("policies", ())
    policies = tuple([Policy(**{**each, "to": tuple([(user, host) for user, host in each.get("to", ())])}) for each in found])
    return RowSecurity(policies, table.pop("row_security", False), table.pop("row_security_forced", False))
