"""The session state that a link's statements have created, which a new connection to another host would lack.  Pure."""

from __future__ import annotations

import re
from copy import copy
from typing import Any, Final

from fauna.link.invalidation import first_keyword

SETTINGS_MAX: Final = 64
_FLAGS: Final = re.IGNORECASE | re.VERBOSE
_CONSTANT: Final = r"""(?: '[^'\\]*' | [-+]? [\w.]+ | %s | %\(\w+\)s )"""
_ASSIGNMENT: Final = rf"(?: SESSION\s+ | LOCAL\s+ | @@(?:SESSION\.|LOCAL\.)? | @ )? \w+ \s* :?= \s* {_CONSTANT}"
_REPEATABLE: Final = re.compile(
    rf"""\s* (?: USE \s+ (?: \w+ | `[^`]+` )
               | SET \s+ (?: NAMES \s+ {_CONSTANT} (?: \s+ COLLATE \s+ {_CONSTANT} )? | ROLE \s+ {_CONSTANT}
                           | (?:SESSION|LOCAL) \s+ TRANSACTION [\w\s,]+ | {_ASSIGNMENT} (?: \s*,\s* {_ASSIGNMENT} )* )
         ) [\s;]*""",
    _FLAGS,
)
_CONSUMED: Final = re.compile(r"\b(?: insert_id | password | current_\w+ | utc_\w+ | localtime\w* )\b", _FLAGS)
_WITHOUT_STATE: Final = frozenset({
    "SELECT", "INSERT", "UPDATE", "DELETE", "REPLACE", "WITH", "VALUES", "TABLE", "DO", "LOAD", "SHOW", "EXPLAIN", "DESCRIBE",
    "DESC", "START", "BEGIN", "COMMIT", "ROLLBACK", "SAVEPOINT", "RELEASE", "CREATE", "ALTER", "DROP", "TRUNCATE", "RENAME",
    "GRANT", "REVOKE", "ANALYZE", "OPTIMIZE", "CHECK", "KILL", "UNLOCK", "FLASHBACK",
})  # fmt: skip
_ALSO_WITHOUT_STATE: Final = re.compile(
    r"\s* (?: CALL \s+ fauna\. | SET \s+ (?: TRANSACTION | STATEMENT | PASSWORD | GLOBAL (?!.*,) ) \b )", _FLAGS | re.DOTALL
)
_MAKES_STATE: Final = re.compile(r":= | \bINTO\s*@ | \bGET_LOCK\b | \bTEMPORARY\s+TABLE\b | \bNOT\s+ATOMIC\b", _FLAGS)


class SessionRecord:
    """A record of the statements that have changed a session.

    settings     USE and the SETs of constants, in the order of their last use, with their parameters; repeating them is safe
    is_complete  the settings are all the state that existed when the open transaction, if any, began
    """

    def __init__(self) -> None:
        self.settings: dict[str, Any] = {}
        self.is_complete = True
        self._has_other_state = False

    def note(self, sql: str, params: Any, *, is_script: bool, succeeded: bool, in_transaction: bool) -> None:
        """Record a statement that has run.  A transaction that is retried creates its own state again."""
        if _REPEATABLE.fullmatch(sql) and not _CONSUMED.search(sql):
            if succeeded and (sql in self.settings or len(self.settings) < SETTINGS_MAX):
                self.settings.pop(sql, None)
                if first_keyword(sql) == "USE":  # an earlier database may have been dropped
                    self.settings = {text: given for text, given in self.settings.items() if first_keyword(text) != "USE"}
                self.settings[sql] = copy(params)
            else:
                self._has_other_state |= succeeded
        elif (
            is_script or _MAKES_STATE.search(sql) or not (first_keyword(sql) in _WITHOUT_STATE or _ALSO_WITHOUT_STATE.match(sql))
        ):
            self._has_other_state = True
        if self._has_other_state and not in_transaction:
            self.is_complete = False

    def restart(self) -> None:
        """Note that a new session has only the settings."""
        self.is_complete, self._has_other_state = True, False
