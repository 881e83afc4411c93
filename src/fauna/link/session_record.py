"""The session state that a link's statements have created, which a new connection to another host would lack.  Pure."""

from __future__ import annotations

import re
from copy import copy
from typing import Any, Final

from fauna.link.invalidation import first_keyword
from fauna.link.sql_text import masked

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
_CONSUMED: Final = re.compile(
    r"\b(?: (?:last_)?insert_id | identity | rand_seed\d | password | current_\w+ | utc_\w+ | localtime\w* )\b", _FLAGS
)
_WITHOUT_STATE: Final = frozenset({
    "SELECT", "INSERT", "UPDATE", "DELETE", "REPLACE", "WITH", "VALUES", "TABLE", "DO", "LOAD", "SHOW", "EXPLAIN", "DESCRIBE",
    "DESC", "START", "BEGIN", "COMMIT", "ROLLBACK", "SAVEPOINT", "RELEASE", "CREATE", "ALTER", "DROP", "TRUNCATE", "RENAME",
    "GRANT", "REVOKE", "ANALYZE", "OPTIMIZE", "CHECK", "KILL", "UNLOCK", "FLASHBACK", "FORK",
})  # fmt: skip
_ALSO_WITHOUT_STATE: Final = re.compile(
    r"\s* (?: CALL \s+ fauna\. | SET \s+ (?: TRANSACTION | PASSWORD | GLOBAL (?!.*,) ) \b )", _FLAGS | re.DOTALL
)
_MAKES_STATE: Final = re.compile(r":= | \bINTO\s*@ | \bGET_LOCK\b | \bTEMPORARY\s+TABLE\b | \bNOT\s+ATOMIC\b", _FLAGS)
_EXECUTABLE_MARKS: Final = re.compile(r"/\*M?!\d*|\*/")
_FOR_STATEMENT: Final = re.compile(r"\A(?: \s* SET \s+ STATEMENT \b .*? \bFOR\b )+", _FLAGS | re.DOTALL)
_READS_LITERALS: Final = re.compile(r"\b(?: NAMES | collation_\w+ | character_set_\w+ | sql_mode )\b", _FLAGS)
_USER_VARIABLE: Final = re.compile(r"(?<!@)@\w")
_RESULTS: Final = {
    "LAST_INSERT_ID()": (
        r"\bLAST_INSERT_ID\s*\(\s*\) | @@(?:\w+\.)?(?:last_insert_id|identity)\b(?!\s*=)",
        r"\bLAST_INSERT_ID\s*(?:\(\s*[^\s)]|=)",
    ),
    "LASTVAL()": (r"\bLASTVAL\s*\( | \bPREVIOUS\s+VALUE\s+FOR\b", r"\bNEXTVAL\s*\( | \bNEXT\s+VALUE\s+FOR\b"),
    "FOUND_ROWS()": (r"\bFOUND_ROWS\s*\(", r"\bSELECT\b(?!\s+FOUND_ROWS)"),
}  # fmt: skip
"""The values that statements leave in a session, with the patterns of a text that reads one and of a text that sets it."""


def _executed(sql: str) -> str:
    """Return the words that the server executes, without strings, comments and a SET STATEMENT prefix."""
    return _FOR_STATEMENT.sub("", _EXECUTABLE_MARKS.sub(" ", masked(sql)))


class SessionRecord:
    """A record of the statements that have changed a session.

    settings     USE and the SETs of constants, in the order of their last use, with their parameters; repeating them is safe
    is_complete  the settings are all the state that existed when the open transaction, if any, began
    """

    def __init__(self) -> None:
        self.settings: list[tuple[str, Any]] = []
        self.is_complete = True
        self._has_other_state = False
        self._lost_results: list[str] = []

    def note(self, sql: str, params: Any, *, is_script: bool, succeeded: bool, in_transaction: bool, insert_id: int = 0) -> None:
        """Record a statement that has run.  A transaction that is retried creates its own state again."""
        if _REPEATABLE.fullmatch(sql) and not _CONSUMED.search(sql):
            if succeeded:
                self._add_setting(sql, params)
        else:
            words = _executed(sql)
            is_stateless = first_keyword(words) in _WITHOUT_STATE or _ALSO_WITHOUT_STATE.match(words)
            self._has_other_state |= bool(is_script or _MAKES_STATE.search(f"{sql} {words}") or not is_stateless)
            if succeeded and self._lost_results:
                renewed = ["LAST_INSERT_ID()"] * bool(insert_id or first_keyword(words) == "CALL")
                renewed += [name for name, (_, sets) in _RESULTS.items() if re.search(sets, words, _FLAGS)]
                self._lost_results = [name for name in self._lost_results if name not in renewed]
        if self._has_other_state and not in_transaction:
            self.is_complete = False

    def _add_setting(self, sql: str, params: Any) -> None:
        """Append a setting, and drop its earlier uses unless they decide how a later variable's literal is read."""
        texts = [text for text, _ in self.settings]
        variables = [place for place, text in enumerate(texts) if _USER_VARIABLE.search(text)]
        kept = variables[-1] if variables and _READS_LITERALS.search(sql) else 0
        is_use = first_keyword(sql) == "USE"  # an earlier database may have been dropped
        rest = [each for each in self.settings[kept:] if each[0] != sql and not (is_use and first_keyword(each[0]) == "USE")]
        if kept + len(rest) < SETTINGS_MAX:
            self.settings = [*self.settings[:kept], *rest, (sql, copy(params))]
        else:
            self._has_other_state = True

    def lost_result(self, sql: str) -> str:
        """Return the function through which a statement would read a value of the previous session, or ""."""
        words = _executed(sql) if self._lost_results else ""
        for name in self._lost_results:
            reads, sets = [re.search(pattern, words, _FLAGS) for pattern in _RESULTS[name]]
            if reads and not (sets and sets.start() < reads.start() and name != "FOUND_ROWS()"):
                return name
        return ""

    def restart(self) -> None:
        """Note that a new session has only the settings."""
        self.is_complete, self._has_other_state = True, False
        self._lost_results = list(_RESULTS)
