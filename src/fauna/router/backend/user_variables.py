"""Capture of a data node's user variables, as assignments that restore them."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from fauna.parser.deparse import quote_name
from fauna.router.backend.session import READ, BackendSession
from fauna.router.backend.text_rows import rows_of

_ASKED: Final = (
    "SELECT LOWER(VARIABLE_NAME), VARIABLE_TYPE, CHARACTER_SET_NAME, HEX(VARIABLE_VALUE), VARIABLE_VALUE, "
    "CASE VARIABLE_NAME {} END "
    "FROM information_schema.USER_VARIABLES WHERE VARIABLE_NAME IN ({})"
)


async def backend_user_variables(server: BackendSession, names: Iterable[str]) -> dict[str, str]:
    """Return the assignment that restores each variable, by name."""
    literals = {name: f"_utf8mb4 X'{name.encode('utf-8', 'replace').hex()}'" for name in names}
    collations = " ".join([f"WHEN {literal} THEN COLLATION(@{quote_name(name)})" for name, literal in literals.items()])
    asked = _ASKED.format(collations, ", ".join(literals.values()))
    reply = await server.whole(b"\x03" + asked.encode("utf-8", "replace"), READ)
    found = {}
    for name, kind, charset, digits, value, collation in rows_of(reply, server.deprecate_eof):
        if value is None or name is None:
            written = "NULL"
        elif kind == "VARCHAR":
            written = f"_{charset} X'{digits}'"
            if collation is not None and collation.startswith(f"{charset}_"):
                written += f" COLLATE {collation}"
        else:
            written = f"{value}e0" if kind == "DOUBLE" and "e" not in value else value
        found[name or ""] = f"@{quote_name(name or '')}={written}"
    return found
