"""ENUM members by position, so that an index serves the comparison of an ENUM column with a constant text.

Position 0 is the value that a lax mode stores for a text that is no member.  It reads as '', like a member ''.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import lru_cache, partial

from fauna.ir.expressions import ColumnRef, Const, Slot, Typed
from fauna.ir.operations import SAME
from fauna.sql.bind.expressions.coerce import mapped
from fauna.sql.bind.expressions.merge import LITERAL, aggregate_collation, coercibility
from fauna.sql.runtime.collation import sort_key
from fauna.sqltypes import BIGINT_TYPE, CHARS, DEFAULT_COLLATION, Kind, SqlType, Stored

_Positions = dict[bytes, list[int]]


@lru_cache(maxsize=256)
def _positions(members: tuple[str, ...], collation: str) -> _Positions:
    """Return the positions of the members by their sort keys."""
    key, found = sort_key(collation), _Positions()
    for position, member in enumerate(("", *members)):
        found.setdefault(key(member), []).append(position)
    return found


def has_equal_members(sql_type: SqlType) -> bool:
    """Tell whether the type is an ENUM in which two positions have equal texts."""
    if sql_type.kind is not Kind.ENUM:
        return False
    return len(_positions(sql_type.members, sql_type.collation or DEFAULT_COLLATION)) <= len(sql_type.members)


def is_member_text(node: Typed, enum: SqlType) -> bool:
    """Tell whether `node` is a constant text that is compared in the ENUM's collation."""
    if not isinstance(node, (Slot, Const)) or node.type.kind not in CHARS:
        return False
    if coercibility(node) >= LITERAL:
        return True
    column = ColumnRef(enum, True, "", "", "")
    return aggregate_collation([column, node], "=", DEFAULT_COLLATION) == (enum.collation or DEFAULT_COLLATION)


def member_positions(text: Typed, enum: SqlType) -> list[Typed]:
    """Return the positions that a constant is equal to, some perhaps twice; -1 stands for a text that is no member."""
    collation = enum.collation or DEFAULT_COLLATION
    positions, key = _positions(enum.members, collation), sort_key(collation)
    count = max(map(len, positions.values()))
    return [mapped(text, BIGINT_TYPE, partial(_position, positions, key, nth), "ENUM", SAME) for nth in range(count)]


def _position(positions: _Positions, key: Callable[[str], bytes], nth: int, value: Stored) -> Stored:
    if value is None:
        return None
    found = positions.get(key(str(value)))
    return -1 if found is None else found[nth % len(found)]
