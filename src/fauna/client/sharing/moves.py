"""What a connection does when its owner has gone. Pure.

A call is repeated in the next owner only if that cannot apply anything twice, and if the session is still the same there.
"""

from __future__ import annotations

import re
from enum import Enum, auto
from typing import Final, NamedTuple

from fauna import deferred
from fauna.link.exceptions import Error, error_of
from fauna.link.invalidation import NEVER_COMMITS, first_keyword

IN_TRANSACTION: Final = 1
AUTOCOMMIT: Final = 2
IMMOVABLE: Final = 4
"""The session has temporary tables, locks of GET_LOCK or LOCK TABLES, or an XA transaction."""
_ROLLED_BACK, _LOST, _STATE_LOST = 1213, 2013, 1927
_ENDED: Final = "The process that owned the data directory has ended"
_READS: Final = frozenset({"SELECT", "WITH", "VALUES", "TABLE", "SHOW", "EXPLAIN", "DESCRIBE", "DESC", "DO", "USE"})
_SETS: Final = deferred.pattern(r"\s*SET\s++(?!STATEMENT\b|PASSWORD\b|DEFAULT\b|autocommit\b|(SESSION\s+)?TRANSACTION\b)", re.I)
_CONTROLS: Final = deferred.pattern(
    r"\s*(BEGIN(\s+WORK)?|COMMIT(\s+WORK)?|(START|SET(\s+SESSION)?)\s+TRANSACTION[\w\s,]*|SET\s+autocommit\s*=\s*\w+)[\s;]*", re.I
)
_READING_CALLS: Final = deferred.pattern(r"CALL fauna\.(changes|history)\([%s, ]*\)")  # those of the SDK
_ROLLBACK: Final = deferred.pattern(r"\s*ROLLBACK(\s+WORK)?[\s;]*", re.I)


class Moved(Exception):  # noqa: N818 (the call may well succeed elsewhere)
    """The session's owner has gone.  may_have_run: it went during the call, and not before it."""

    def __init__(self, *, may_have_run: bool, cause: str = "") -> None:
        super().__init__()
        self.may_have_run = may_have_run
        self.cause = cause
        """Why it is useless to repeat the call now, or ""."""


class Remains(NamedTuple):
    """What is known about a session without its owner.

    flags     IN_TRANSACTION, AUTOCOMMIT and IMMOVABLE
    results   what its last statements have left; see `session.portable_state`
    settings  likewise, pickled; empty if nothing is set
    """

    flags: int
    results: tuple[object, ...]
    settings: bytes


class Repeat(Enum):
    """How a call is repeated. READ_ONLY fails if it writes through a stored function, which it may have done before."""

    PLAINLY = auto()
    READ_ONLY = auto()


def after_move(moved: Moved, flags: int, sql: str | None, *, is_script: bool) -> Repeat | Error:
    """Decide about a call whose session had these flags before it. `sql` is None for a call that runs no statement."""
    cause = moved.cause or _ENDED
    repeat: Repeat | None = Repeat.PLAINLY
    if moved.may_have_run and sql is not None:
        repeat = None if is_script else _how_to_repeat(sql, flags)
    if repeat is None:
        return unknown_outcome(cause + (", the session's temporary tables and locks are lost" if flags & IMMOVABLE else ""))
    if flags & IMMOVABLE:
        return error_of(_STATE_LOST, f"{cause}; the session's temporary tables, locks and open transaction are lost", "70100")
    if flags & IN_TRANSACTION and not (sql is not None and _ROLLBACK.fullmatch(sql)):
        return error_of(_ROLLED_BACK, f"{cause}, and the transaction was rolled back; try restarting transaction", "40001")
    return error_of(_LOST, cause, "08S01") if moved.cause else repeat


def _how_to_repeat(sql: str, flags: int) -> Repeat | None:
    """Return how a statement that may have run can be repeated, or None if it may have committed."""
    keyword = first_keyword(sql)
    if keyword == "ROLLBACK" or keyword in NEVER_COMMITS and flags & (IN_TRANSACTION | AUTOCOMMIT) != AUTOCOMMIT:
        return Repeat.PLAINLY
    if flags & IN_TRANSACTION:
        return Repeat.PLAINLY if _SETS.match(sql) and "autocommit" not in sql.lower() else None
    if _CONTROLS.fullmatch(sql) or _READING_CALLS.fullmatch(sql):
        return Repeat.PLAINLY
    return Repeat.READ_ONLY if keyword in _READS or _SETS.match(sql) else None


def unknown_outcome(cause: str = _ENDED) -> Error:
    return error_of(_LOST, f"{cause}; the last statement may or may not have been executed, and was not repeated", "08S01")


def after_stream_lost(moved: Moved) -> Error:
    return error_of(_LOST, f"{moved.cause or _ENDED}, before the last row of a streamed result", "08S01")
