"""INSERT statements that only store their parameters. Their changes are known beforehand, so nothing has to capture them."""

from __future__ import annotations

import re
from functools import lru_cache
from typing import Final, NamedTuple

from fauna.shard.sqlite.shapes import HIDDEN_ROWID
from fauna.sqltypes import Row, Stored

_PLAIN: Final = re.compile(r"INSERT INTO \w+ AS a0 \(([\w, ]+)\) VALUES \(([\w?.', ]+)\)", re.ASCII)
_FILLERS: Final[dict[str, Stored]] = {"NULL": None, "0": 0, "0.0": 0.0, "'0'": "0", "x''": b""}
_TYPES: Final = frozenset({"INTEGER", "REAL", "TEXT", "BLOB", "ANY"})


class Layout(NamedTuple):
    """How parameters become a stored row, for `changes_of_rows`.

    places   the parameter of each column; -1 for a hidden rowid that the engine chooses
    types    the first letter of each column's type; K for the rowid
    fillers  the values of dropped columns, which are put before the parameters
    """

    places: tuple[int, ...]
    types: str
    fillers: Row


def table_of(sql: str) -> str:
    """Return the table of an INSERT statement."""
    return sql.split(" ", 3)[2]


@lru_cache(256)
def layout_of(sql: str, columns: tuple[str, ...], types: tuple[str, ...], rowid: int) -> Layout | None:
    """Return None unless the statement has a parameter or a filler for each of these stored columns, and one is the rowid."""
    found = _PLAIN.fullmatch(sql)
    if found is None or rowid < 0 or not _TYPES.issuperset(types):
        return None
    values = dict(zip(found[1].split(", "), found[2].split(", "), strict=False))
    fillers = {name: _FILLERS[value] for name, value in values.items() if value in _FILLERS}
    given = {name: at for at, name in enumerate(fillers)}
    given |= {name: len(fillers) + int(value[1:]) - 1 for name, value in values.items() if value[0] == "?"}
    if columns[rowid] == HIDDEN_ROWID and HIDDEN_ROWID not in values:
        given.setdefault(HIDDEN_ROWID, -1)
    if given.keys() != {*columns}:
        return None
    letters = ["K" if at == rowid else name[0] for at, name in enumerate(types)]
    return Layout(tuple([given[name] for name in columns]), "".join(letters), tuple(fillers.values()))
