"""Points in time, as the SDK's callers and the command line give them."""

from __future__ import annotations

import re
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from typing import Final

from fauna.link.exceptions import ProgrammingError
from fauna.link.interface import Link, rows_of

_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_UNITS: Final = {"s": "seconds", "m": "minutes", "h": "hours", "d": "days"}


def instant(link: Link, moment: str | date) -> datetime:
    """Return a time with its zone. One that has none is in the session's zone."""
    try:
        given = datetime.fromisoformat(moment if isinstance(moment, str) else moment.isoformat())
    except ValueError, AttributeError:
        raise ProgrammingError(0, f"invalid time {moment!r}: expected 'YYYY-MM-DD hh:mm:ss'") from None
    if given.tzinfo is not None:
        return given
    seconds = rows_of(link.run("SELECT UNIX_TIMESTAMP(CAST(%s AS DATETIME(6))) LIMIT 1", (given,))).scalar()
    return given.replace(tzinfo=UTC) if seconds is None else _EPOCH + timedelta(microseconds=int(Decimal(seconds).scaleb(6)))


def typed_time(text: str) -> datetime:
    """Parse an ISO 8601 time, in UTC unless it has an offset, or an age such as 15m. Raise ValueError for anything else."""
    try:
        if age := re.fullmatch(r"(\d+)([smhd])", text):
            return datetime.now(UTC) - timedelta(**{_UNITS[age[2]]: int(age[1])})
        given = datetime.fromisoformat(text)
    except ValueError, OverflowError:
        raise ValueError(
            f"invalid time {text!r}: expected 'YYYY-MM-DD hh:mm:ss' in UTC, or an age such as 15m, 2h or 1d"
        ) from None
    return given if given.tzinfo is not None else given.replace(tzinfo=UTC)
