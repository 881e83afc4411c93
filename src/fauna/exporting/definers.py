"""The definers of a database's views and programs, with their privileges on that database.

A copy must run with no more rights than the original. It therefore keeps its definer, and a target that lacks that account
gets a locked one with these privileges (`importing.stand_ins`).
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from contextlib import suppress
from typing import Final, NamedTuple

from fauna.access.acl import ROOT
from fauna.access.privilege_names import ON_DATABASE
from fauna.catalog.literals import quote_for_any_mode, quote_name
from fauna.exporting.snapshot import Snapshot, in_database
from fauna.exporting.visibility import ALL, privileges_on_database
from fauna.link.exceptions import Error

COMMENT: Final = "-- Definer: "
"""The start of the line with which an SQL export describes a definer."""
_LISTS: Final = (("views", "table"), ("routines", "routine"), ("triggers", "trigger"), ("events", "event"))
_ON_OBJECT: Final = r"GRANT (.+?) ON ((?:FUNCTION |PROCEDURE )?){}\.(`(?:[^`]|``)+`) TO "


class Grant(NamedTuple):
    """Privileges on a quoted table or routine of a database, or on all of it ("*"). `kind` is empty except for a routine."""

    privileges: str
    kind: str
    name: str


class Definer(NamedTuple):
    """An account, or a role if `host` is empty. It has no `grants` if the source does not show them."""

    user: str
    host: str
    grants: tuple[Grant, ...] = ()

    def __str__(self) -> str:
        return quote_name(self.user) + (f"@{quote_name(self.host)}" if self.host else "")

    @property
    def comment(self) -> str:
        return f"{COMMENT}{json.dumps(self)}\n"

    @classmethod
    def of_comment(cls, line: bytes) -> Definer | None:
        """Return the definer that an export's line describes, or None if it is not such a line."""
        with suppress(ValueError, TypeError):
            if line.startswith(COMMENT.encode()):
                user, host, grants = json.loads(line[len(COMMENT) :])
                return cls(str(user), str(host), tuple([Grant(*map(str, each)) for each in grants]))
        return None


def definers(source: Snapshot) -> list[Definer]:
    """Return the definers other than root."""
    names = {
        name.rpartition("@")[::2]
        for table, prefix in _LISTS
        for name in source.strings(f"SELECT definer FROM information_schema.{table} WHERE {in_database(f'{prefix}_schema')}")
    }
    return [definer(source, user, host) for user, host in sorted(names) if user not in (ROOT, "")]


def definer(source: Snapshot, user: str, host: str) -> Definer:
    try:
        lines = source.strings(f"SHOW GRANTS FOR {quote_for_any_mode(user)}@{quote_for_any_mode(host)}")
    except Error:
        if not source.link.open:
            raise
        return Definer(user, host)
    return Definer(user, host, tuple(_grants(source, lines)))


def _grants(source: Snapshot, lines: list[str]) -> Iterator[Grant]:
    held = privileges_on_database(source, lines)
    if named := sorted(held & {ALL} or held.intersection(ON_DATABASE)):
        yield Grant(", ".join(named), "", "*")
    on_object = re.compile(_ON_OBJECT.format(re.escape(quote_name(source.database))), re.DOTALL)
    yield from [Grant(*found.groups()) for line in lines if (found := on_object.match(line))]
