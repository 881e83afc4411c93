"""The choice of the inputs that the shell may save in its history file: those that cannot hold a secret value."""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Final

from fauna.errors import FaunaError
from fauna.link.interface import Link

_PASSWORD: Final = re.compile(r"identified|password", re.IGNORECASE)
_VALUE: Final = re.compile(r"""['"#]|--|/\*|(?<![\w$])\d|\\history""")  # a literal, a comment or the key of a row
_PASSES_VALUES_ON: Final = re.compile(
    r"""(?<![@'"`\w])@(?!@)|\b(?:SET@|CALL|EXECUTE|PREPARE|HASHED|ENCRYPTED)\b""", re.IGNORECASE
)
_UNSEEN_TABLES: Final = re.compile(
    r"\bSET\s+ROLE\b|\bTEMPORARY\s+TABLE\b.*\b(?:HASHED|ENCRYPTED|LIKE|SELECT)\b", re.IGNORECASE | re.DOTALL
)
_MAY_TAKE_SECRETS: Final = """
    SELECT TABLE_NAME FROM information_schema.COLUMNS WHERE EXTRA LIKE '%HASHED%' OR EXTRA LIKE '%ENCRYPTED%'
    UNION SELECT TABLE_NAME FROM information_schema.TABLES WHERE TABLE_TYPE = 'VIEW'
    UNION SELECT ROUTINE_NAME FROM information_schema.ROUTINES
    LIMIT 18446744073709551615"""


class HistoryFilter:
    """The filter of one shell session. It reads the catalog on a connection of its own, which replaces no warnings."""

    def __init__(self, connect: Callable[[], Link]) -> None:
        self._connect = connect
        self._link: Link | None = None
        self._sees_all_tables = True  # false once the session may have tables that another connection does not see

    def allows(self, text: str, *, succeeded: bool) -> bool:
        """Return whether an input that has run may be saved. One that failed may have misspelt the name of a secret table."""
        self._sees_all_tables &= not _UNSEEN_TABLES.search(text)
        if _PASSWORD.search(text):
            return False
        if not _VALUE.search(text):
            return True
        return succeeded and self._sees_all_tables and not _PASSES_VALUES_ON.search(text) and not self._may_name_secrets(text)

    def _may_name_secrets(self, text: str) -> bool:
        """Return whether the text names a table with secret columns, a view or a routine, or the catalog cannot be read."""
        text = text.replace("``", "`").lower()
        try:
            self._link = self._link or self._connect()
            names = [str(name).lower() for (name,) in self._link.run(_MAY_TAKE_SECRETS).rows]
        except FaunaError, OSError:
            self.close()
            return True
        return any(name in text and re.search(rf"(?<![\w$]){re.escape(name)}(?![\w$])", text) for name in names)

    def close(self) -> None:
        link, self._link = self._link, None
        if link is not None:
            link.close()
