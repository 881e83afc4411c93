"""Stand-ins: locked accounts for the definers that a FaunaDB target lacks. `CREATE USER` replaces one like a missing account."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from contextlib import suppress

from fauna.access.acl import STAND_IN
from fauna.access.passwords import NO_PASSWORD_MATCHES
from fauna.catalog.literals import quote_for_any_mode, quote_name
from fauna.exporting.definers import Definer
from fauna.link.exceptions import Error
from fauna.link.interface import Link
from fauna.link.server_kind import is_faunadb


def creation(definer: Definer) -> str:
    """Return the statement that creates a stand-in, or replaces an earlier one."""
    return f"CREATE USER {definer} IDENTIFIED BY PASSWORD '{NO_PASSWORD_MATCHES}' ACCOUNT LOCK COMMENT '{STAND_IN}'"


def grants(definer: Definer, database: str) -> Iterator[str]:
    """Yield the statements that give a definer its privileges on a database. Some may name objects that were left out."""
    pattern = re.sub(r"[\\%_]", r"\\\g<0>", database)
    for privileges, kind, name in definer.grants:
        yield f"GRANT {privileges} ON {kind}{quote_name(pattern if name == '*' else database)}.{name} TO {definer}"


def provide(link: Link, definers: Iterable[Definer], database: str) -> Iterator[str]:
    """Create the stand-ins that a database's copy needs, and yield notes. An account of the definer's name is left as it is."""
    for definer in definers:
        missing = f"the definer {definer} does not exist"
        try:
            listed = link.run(f"SELECT Host FROM mysql.user WHERE User = {quote_for_any_mode(definer.user)}")
            hosts = [row[0] for row in listed.rows]
            if definer.host in hosts or "%" in hosts:
                if definer.host not in hosts or not definer.host or not _is_stand_in(link, definer):
                    continue
            elif not definer.host:
                yield f"the role {definer} does not exist, so its views and programs fail; create the role and import again"
                continue
            elif not is_faunadb(link):
                yield f"{missing}; views and programs that run as it fail until you create it"
                continue
            else:
                link.run(creation(definer))
        except Error as problem:
            yield f"views and programs that run as {definer} fail unless that account exists: {problem.message}"
            continue
        for statement in grants(definer, database):
            with suppress(Error):
                link.run(statement)
        held = "its privileges on this database" if definer.grants else "no privileges until you GRANT them"
        yield f"{missing}, so a locked account runs its views and programs, with {held}; CREATE USER replaces that account"


def _is_stand_in(link: Link, definer: Definer) -> bool:
    [(shown,)] = link.run(f"SHOW CREATE USER {definer}").rows
    return STAND_IN in shown and " ACCOUNT LOCK" in shown
