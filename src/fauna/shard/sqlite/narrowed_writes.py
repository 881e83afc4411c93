"""Restriction of a compiled UPDATE or DELETE to a list of rows."""

from __future__ import annotations

import re
from typing import Final

_TARGET: Final = re.compile(r"(?:UPDATE|DELETE FROM) t\d+ AS (\w+)")


def among_rowids(sql: str) -> str:
    """Return the statement with one more parameter: the rowids to visit, as JSON. Its text must end with a conjunction."""
    target = _TARGET.match(sql)
    assert target is not None, sql
    return f"{target[0]} NOT INDEXED{sql[target.end() :]} AND {target[1]}._rowid_ IN (SELECT value FROM json_each(?))"
