"""Retention: how long the changes of a table are kept.

A retention is kept as it is shown: '90 days', '1 year' or 'forever'. A table without one has its database's, and a database
without one has the server's. That is stored as the retention of the database `fauna`, so that the chain records it too.
"""

from __future__ import annotations

import re
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, Final

from fauna import deferred
from fauna.errors import error

if TYPE_CHECKING:
    from fauna.catalog.schema import Catalog, Table

INHERITED: Final = ""
FOREVER: Final = "forever"
SERVER: Final = "fauna"
COUNT_MAX: Final = 1_000_000_000
_WRITTEN: Final = deferred.pattern(r"\s*(\d+)\s+([a-z]+?)s?\s*", re.IGNORECASE | re.ASCII)
_SECONDS: Final = {"second": 1, "minute": 60, "hour": 3_600, "day": 86_400, "week": 604_800}
_MONTHS: Final = {"month": 1, "year": 12}
_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_LATE_YEARS: Final = 9_000  # more than any calendar here has


def retention_of(written: str) -> str:
    """Normalize '<n> seconds|minutes|hours|days|weeks|months|years', 'forever' or ''; raise error 1231 for anything else."""
    if (word := written.strip().lower()) in (INHERITED, FOREVER):
        return word
    found = _WRITTEN.fullmatch(written)
    if found is None or found[2].lower() not in (*_SECONDS, *_MONTHS) or not 0 < len(found[1]) <= len(str(COUNT_MAX)):
        raise _bad(written)
    count, unit = int(found[1]), found[2].lower()
    if not 0 < count <= COUNT_MAX:
        raise _bad(written)
    return f"{count} {unit}{'s' if count > 1 else ''}"


def server_retention(catalog: Catalog) -> str:
    return _of_database(catalog, SERVER) or FOREVER


def table_retention(catalog: Catalog, table: Table) -> str:
    """Return the retention that applies to a table. The server's own tables inherit none."""
    if table.retention or table.schema == SERVER or table.temporary:
        return table.retention or FOREVER
    return _of_database(catalog, table.schema) or server_retention(catalog)


def _of_database(catalog: Catalog, name: str) -> str:
    database = catalog.database(name)
    return database.retention if database is not None else INHERITED


def _bad(written: str) -> Exception:
    return error("WRONG_RETENTION", written)


def limit_us(retention: str, now_us: int) -> int:
    """Return the retention cutoff in microseconds since 1970 UTC, or 0 if everything is kept.

    A month before the 31st is the last day of the month before, if that is shorter."""
    if retention in (INHERITED, FOREVER):
        return 0
    number, unit = retention.split()
    count, unit = int(number), unit.removesuffix("s")
    if unit in _SECONDS:
        return max(0, now_us - count * _SECONDS[unit] * 1_000_000)
    months = count * _MONTHS[unit]
    if months > _LATE_YEARS * 12:
        return 0
    now = _EPOCH + timedelta(microseconds=now_us)
    year, month = divmod(now.year * 12 + now.month - 1 - months, 12)
    if year < _EPOCH.year:
        return 0
    for day in range(now.day, now.day - 4, -1):
        try:
            then = now.replace(year=year, month=month + 1, day=day)
        except ValueError:
            continue
        return max(0, (then - _EPOCH) // timedelta(microseconds=1))
    raise AssertionError("no month has less than 28 days")
