"""Who may see what HASHED and ENCRYPTED columns hold."""

from __future__ import annotations

from fauna.access.privileges import RequiredPrivilege
from fauna.parser.privilege_words import DECRYPT
from fauna.session.state import State


def may_decrypt(session: State, database: str = "", table: str = "", column: str = "") -> bool:
    """Whether who runs the statement has the DECRYPT right on the column; without names, on everything."""
    granted_privileges = session.security.granted_privileges
    return granted_privileges is None or not granted_privileges.lacks(
        RequiredPrivilege(DECRYPT, database, table, (column,) if column else None)
    )
