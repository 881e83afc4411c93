"""SQLite callbacks for strings: collations under MySQL's names, and functions.  Python gets the calls that C declines.

sk(collation, text)                     sort key, for ORDER BY, GROUP BY and DISTINCT
lk(collation, text, pattern, escape)    LIKE
is_new(0, value, …)                     0: the row was seen before, and DISTINCT may skip it; 1: it may be new
"""

from __future__ import annotations

from collections.abc import Callable
from functools import lru_cache, partial
from typing import Any

import apsw

from fauna import native
from fauna.errors import error
from fauna.shard.supervisor import supervised
from fauna.shard.work_meter import SLICE_BYTES, WorkMeter, work_meter_of
from fauna.sql.runtime.collation import LIKE_CACHED_MAX, compare, ilike, like, sort_key
from fauna.sql.runtime.collation_in_c import collation_in_c, folding_in_c


def offer_collations(connection: apsw.Connection) -> None:
    """Let SQLite ask for any supported collation when it first needs it."""
    library = native.library(connection)

    def needed(wanting: apsw.Connection, name: str) -> None:
        collation = collation_in_c(name)
        if collation is None:
            wanting.create_collation(name, compare(name))
        else:
            library.register_collation(wanting, name, collation)

    connection.collation_needed(needed)


def register_collations(connection: apsw.Connection) -> None:
    """Register the collations and their related functions."""
    offer_collations(connection)
    library = native.library(connection)
    functions: tuple[tuple[str, Callable[..., Any], Callable[[str], Any]], ...] = (
        ("sk", _sk, collation_in_c),
        ("lk", partial(_lk, work_meter_of(connection)), folding_in_c),
    )
    for name, function, collation_of in functions:
        library.register_function(connection, name, function, collation_of)
    library.register_is_new(connection)


def _sk(collation: str, value: Any) -> Any:
    if type(value) is str:
        return sort_key(collation)(value)
    # Bytes are of a function whose type promised characters.
    return None if value is None else sort_key(collation)(value.decode("latin-1"))


@lru_cache(maxsize=512)
def _matcher(collation: str, pattern: Any, escape: str) -> Any:
    if isinstance(pattern, bytes):
        return ilike(pattern, escape.encode("latin-1"))
    return like(collation, pattern, escape)


def _lk(pace: WorkMeter, collation: str, value: Any, pattern: Any, escape: str | bytes | None = "\\") -> Any:
    if value is None or pattern is None:
        return None
    if isinstance(escape, bytes):
        escape = escape.decode("latin-1")
    elif escape is None:
        escape = "\\"
    if len(escape) > 1:
        raise error("WRONG_ARGUMENTS", "ESCAPE")
    if isinstance(value, bytes) is not isinstance(pattern, bytes):
        value, pattern = [each if isinstance(each, bytes) else each.encode() for each in (value, pattern)]
    steps = len(value) * len(pattern)
    if steps <= SLICE_BYTES and len(pattern) <= LIKE_CACHED_MAX:
        return _matcher(collation, pattern, escape)(value)
    pace.spend(min(steps // 16, len(value) + SLICE_BYTES) + len(pattern))
    make = _matcher if len(pattern) <= LIKE_CACHED_MAX else _matcher.__wrapped__
    if pace.watch is None or steps + len(pattern) < 16 * SLICE_BYTES:
        return make(collation, pattern, escape)(value)
    return supervised(pace.watch, lambda: make(collation, pattern, escape)(value), ())
