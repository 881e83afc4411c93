"""Redaction of foreign key errors, in which MariaDB names both tables to any account."""

from __future__ import annotations

import re
from typing import Final

from fauna.access.privileges import GrantedPrivileges
from fauna.access.visibility import sees_table
from fauna.errors import SqlError, without_names
from fauna.router.backend.replies import error_in

OF_KEYS: Final = frozenset({1451, 1452, 1701, 1761})
_NAME: Final = r"`((?:[^`]|``)*)`"
_TABLES: Final = re.compile(rf"\({_NAME}\.{_NAME}, CONSTRAINT .* REFERENCES (?:{_NAME}\.)?{_NAME} \(", re.DOTALL)


def without_hidden_names(reply: bytes, errno: int, granted_privileges: GrantedPrivileges) -> bytes:
    """Return the error reply with only the names that these privileges allow the account to see."""
    start = reply.rindex(b"\xff" + errno.to_bytes(2, "little") + b"#")
    problem = error_in(reply[start:])
    return reply if sees_tables_in(problem.message, granted_privileges) else with_last(reply, start, without_names(problem))


def sees_tables_in(message: str, granted_privileges: GrantedPrivileges) -> bool:
    """Tell whether a message names both tables of a foreign key, and the account may see them."""
    found = _TABLES.search(message)
    if found is None:
        return False
    schema, child, parent_schema, parent = [name.replace("``", "`") if name else "" for name in found.groups()]
    return sees_table(granted_privileges, schema, child) and sees_table(granted_privileges, parent_schema or schema, parent)


def with_last(reply: bytes, start: int, problem: SqlError) -> bytes:
    """Replace the reply's last packet, whose payload begins at `start`, with another error."""
    payload = b"\xff" + problem.errno.to_bytes(2, "little") + b"#" + problem.sqlstate.encode() + problem.message.encode()
    return reply[: start - 4] + len(payload).to_bytes(3, "little") + reply[start - 1 : start] + payload
