"""The copy of accounts and roles, with their passwords and grants."""

from __future__ import annotations

from fauna.catalog.literals import quote_name
from fauna.link.exceptions import InterfaceError
from fauna.link.interface import Link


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


def copy_accounts(source: Link, target: Link) -> list[str]:
    """Copy the accounts and roles that the target lacks, and the grants of PUBLIC. Return the names of the others."""
    theirs, ours, public = _grantees(source), _grantees(target), quote_name("PUBLIC")
    new = [name for name in theirs if name not in ours and name != public]
    for name in sorted(new, key=lambda name: not theirs[name]):
        for statement in [f"CREATE ROLE {name}"] if theirs[name] else _texts(source, f"SHOW CREATE USER {name}"):
            target.run(statement)
    grants = [each for name in (*new, "PUBLIC") for each in _texts(source, f"SHOW GRANTS FOR {name}")]
    for statement in dict.fromkeys(grants):
        target.run(statement)
    return [name for name in theirs if name in ours and name != public]
