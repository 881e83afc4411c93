"""INSERT statements that only store their parameters. Their changes are known beforehand, so nothing has to capture them."""

from __future__ import annotations

import re
from functools import lru_cache
from typing import Final, NamedTuple

from fauna.shard.sqlite.shapes import HIDDEN_ROWID

_PLAIN: Final = re.compile(r"INSERT INTO \w+ AS a0 \(([\w, ]+)\) VALUES \(([?\d, ]+)\)", re.ASCII)
_TYPES: Final = frozenset({"INTEGER", "REAL", "TEXT", "BLOB", "ANY"})


class Layout(NamedTuple):
    """How parameters become a stored row, for `changes_of_rows`.

    places  the parameter of each column; -1 for a hidden rowid that the engine chooses
    types   the first letter of each column's type; K for the rowid
    """

    places: tuple[int, ...]
    types: str


def table_of(sql: str) -> str:
    """Return the table of an INSERT statement."""
    return sql.split(" ", 3)[2]


@lru_cache(256)
def layout_of(sql: str, columns: tuple[str, ...], types: tuple[str, ...], rowid: int) -> Layout | None:
    """Return None unless the statement has one parameter for each of these stored columns, and one of them is the rowid."""
    found = _PLAIN.fullmatch(sql)
    if found is None or rowid < 0 or not _TYPES.issuperset(types):
        return None
    given = {name: int(place[1:]) - 1 for name, place in zip(found[1].split(", "), found[2].split(", "), strict=True)}
    if columns[rowid] == HIDDEN_ROWID:
        given.setdefault(HIDDEN_ROWID, -1)
    if given.keys() != {*columns}:
        return None
    letters = ["K" if at == rowid else name[0] for at, name in enumerate(types)]
    return Layout(tuple([given[name] for name in columns]), "".join(letters))
