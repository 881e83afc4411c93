"""MariaDB's errors for a privilege that is lacking."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from fauna.access.acl import Name
from fauna.access.privileges import Need, Rights
from fauna.errors import SqlError, error


class Who(NamedTuple):
    """The account, and where its client is, which some of the errors name instead of the account's host."""

    account: Name
    host: str


def must_hold(rights: Rights | None, needs: Sequence[Need], who: Who) -> None:
    """The error for the first of them that is lacking."""
    lacking = rights.first_lacking(needs) if rights is not None else None
    if rights is not None and lacking is not None:
        raise _refusal(rights, lacking, needs, who)


def _refusal(rights: Rights, need: Need, needs: Sequence[Need], who: Who) -> SqlError:
    user, database, name = who.account.user, need.database, need.table
    if not database:
        return error("SPECIFIC_ACCESS_DENIED", ", ".join((need.privilege, *need.instead)))
    if need.routine:
        return error("PROCACCESS_DENIED", need.privilege.lower(), *who.account, f"{database}.{name}")
    if not name:
        return error("DBACCESS_DENIED", *who.account, database)
    # Of all columns, as `*` names them, it is the table that is refused; but the first one, if that is not held.
    if need.columns and (len(need.columns) == 1 or rights.lacks(need._replace(columns=need.columns[:1]))):
        return error("COLUMNACCESS_DENIED", need.privilege, user, who.host, need.columns[0], name)
    together = [each.privilege for each in needs if each[1:4] == need[1:4] and rights.lacks(each)]
    return error("TABLEACCESS_DENIED", ", ".join(dict.fromkeys(together)), user, who.host, database, name)
