"""The copy of accounts and roles, with their passwords and grants."""

from __future__ import annotations

import re
from typing import Final

from fauna.catalog.literals import quote_name
from fauna.link.exceptions import Error, InterfaceError
from fauna.link.interface import Link
from fauna.link.sql_text import masked

_OBJECT_GONE: Final = frozenset({1054, 1146, 1305})
_PRIVILEGE: Final = re.compile(r"([A-Z]+(?: [A-Z]+)*)(?: \(([^)]*)\))?")
_COLUMN: Final = re.compile(r"`_*`|\w+")


def _texts(link: Link, query: str) -> list[str]:
    return [str(row[0]) for row in link.run(query).rows]


def _grantees(link: Link) -> dict[str, bool]:
    """Return whether each is a role, by its quoted name."""
    rows = link.run("SELECT User, Host, is_role FROM mysql.user", as_text=True).rows
    return {quote_name(user) + (f"@{quote_name(host)}" if role != "Y" else ""): role == "Y" for user, host, role in rows}


def must_hold_everything(link: Link, where: str) -> None:
    """Refuse an account from which row policies or missing privileges could hide anything."""
    grants = _texts(link, "SHOW GRANTS")
    if not any(each.startswith("GRANT ALL PRIVILEGES ON *.* ") and "WITH GRANT OPTION" in each for each in grants):
        raise InterfaceError(0, f"the account on {where} needs ALL PRIVILEGES ON *.* WITH GRANT OPTION")


class AccountCopy:
    """The copy of the accounts and roles that the target lacks, and of the grants of PUBLIC. `notes` gets what is not copied."""

    def __init__(self, source: Link, target: Link, notes: list[str]) -> None:
        self._source, self._target, self._notes = source, target, notes
        self._created: dict[str, bool] = {}  # whether each is a role

    def create(self) -> None:
        """Create the missing accounts and roles. A role must exist before a program can name it as its definer."""
        theirs, ours = _grantees(self._source), _grantees(self._target)
        theirs.pop(quote_name("PUBLIC"), None)
        self._notes += [f"{name} exists on the cluster and was not changed" for name in theirs if name in ours]
        for name in sorted(theirs.keys() - ours.keys(), key=lambda name: (not theirs[name], name)):
            for statement in [f"CREATE ROLE {name}"] if theirs[name] else _texts(self._source, f"SHOW CREATE USER {name}"):
                self._target.run(statement)
                self._created[name] = theirs[name]

    def grant(self) -> None:
        """Copy the grants. The target must have all objects."""
        grants = [each for name in (*self._created, "PUBLIC") for each in _texts(self._source, f"SHOW GRANTS FOR {name}")]
        for statement in dict.fromkeys(grants):
            self._grant(statement)

    def _grant(self, statement: str) -> None:
        """Run a GRANT without the objects that are gone: grants outlive their tables and columns."""
        try:
            self._target.run(statement)
        except Error as problem:
            if problem.errno not in _OBJECT_GONE:
                raise
            parts = _single_grants(statement)
            if len(parts) < 2:
                self._notes.append(f"not copied, because its object does not exist: {statement}")
                return
            for part in parts:
                self._grant(part)

    def take_back(self) -> None:
        """Drop what `create` has created, so that the next import does not skip it."""
        for name, is_role in reversed(self._created.items()):
            self._target.run(f"DROP {'ROLE' if is_role else 'USER'} IF EXISTS {name}")


def _single_grants(statement: str) -> list[str]:
    """Split a GRANT into statements that have one privilege and at most one column each."""
    mask = masked(statement)
    end = mask.index(" ON ")
    privileges = [
        f"{found[1]} ({statement[slice(*column.span())]})" if column else found[1]
        for found in _PRIVILEGE.finditer(mask, len("GRANT "), end)
        for column in (list(_COLUMN.finditer(mask, *found.span(2))) if found[2] else [None])
    ]
    return [f"GRANT {each}{statement[end:]}" for each in privileges]
