"""The fast path for a multi-row INSERT of plain values: all rows share one plan, and Python inspects none."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from fauna import native
from fauna.catalog.charsets import charset_of
from fauna.catalog.schema import Column
from fauna.errors import SqlError
from fauna.execute.bulk_insert import BulkRows
from fauna.ir.expressions import Const, SessionValue
from fauna.parser.lexer import ANSI_QUOTES, NO_BACKSLASH_ESCAPES
from fauna.parser.normalize import Normalized, first_row
from fauna.plan.parameters import BuildOne, value_of
from fauna.plan.writing import InsertPlan
from fauna.session.digest_plans import plan_of
from fauna.sql.convert.plain import UTF8_SETS, PlainStore, plain_store
from fauna.sqltypes import MustMove

if TYPE_CHECKING:
    from fauna.session.state import State

CHARACTERS_MIN: Final = 1_000
"""The minimum statement length at which this path pays off."""
INLINE_CHARACTERS_MAX: Final = 4_096
_LASTING: Final = frozenset({"now", "utc_now", "timestamp"})
"""The session values that are constant for all rows of a statement."""
_NAMED: Final = re.compile(r"\(([^()]*)\)\s*VALUES?\s*\Z", re.I)


def plain_rows(session: State, text: str) -> tuple[Normalized, BulkRows] | None:
    """Return the digest for the plan lookup, and the rows; None if this path does not apply."""
    try:
        return _plain_rows(session, text)
    except UnicodeEncodeError:  # invalid bytes in a name or a value
        return None


def _plain_rows(session: State, text: str) -> tuple[Normalized, BulkRows] | None:
    library = native.compiled()
    first = first_row(text, session.scope.flags) if library is not None else None
    if first is None:
        return None
    assert library is not None
    if session.statement.inline and len(text) > INLINE_CHARACTERS_MAX:
        raise MustMove
    try:
        plan = plan_of(session, first.normalized, None)
    except SqlError:
        return None  # the general path reports it for the whole statement
    if not isinstance(plan, InsertPlan) or session.statement.times:
        return None
    named = _named_columns(plan, first.head)
    utf8 = charset_of(str(session.variables.values["collation_connection"])).name in UTF8_SETS
    stored = stored_fields(session, plan, named, utf8=utf8) if named is not None else None
    if stored is None:
        return None
    flags = session.scope.flags
    rows = BulkRows(
        library, library.Stores(stored.stores, stored.places), stored.constants, session.supply,
        text if text.isascii() else text.encode(),
        first.start,
        (1 if flags & NO_BACKSLASH_ESCAPES else 0) | (2 if flags & ANSI_QUOTES else 0),
    )  # fmt: skip
    return (first.normalized, rows) if rows.are_plain() else None


@dataclass(frozen=True, slots=True)
class Stored:
    """The mapping from plain fields to the stored values of a row.

    stores     the conversion of each field
    places     the field index of each stored value; -1 if it comes from `constants`
    """

    stores: tuple[PlainStore, ...]
    places: tuple[int, ...]
    constants: tuple[BuildOne, ...]


def stored_fields(session: State, plan: InsertPlan, named: Sequence[Column], *, utf8: bool) -> Stored | None:
    """Return the mapping for fields of the columns `named`; None if the plan does more or a column has no plain values.

    `utf8` says whether the text is in UTF-8.
    """
    values = plan.rows[0].values if len(plan.rows) == 1 else None
    if values is None or plan.requirements.hashes or len(values.sources) != len(plan.columns):
        return None
    time_zone = str(session.variables.values["time_zone"])
    stores: list[PlainStore] = []
    for column in named:
        store = plain_store(column, time_zone)
        if store is None:
            return None
        stores.append(store if utf8 else (*store[:3], 0, *store[4:]))
    places: list[int] = []
    constants: list[BuildOne] = []
    at = {column.name: place for place, column in enumerate(named)}
    for column, source in zip(plan.columns, values.sources, strict=True):
        place = at.pop(column.name, -1)
        if place < 0 and not (type(source) is Const or type(source) is SessionValue and source.name in _LASTING):
            return None
        places.append(place)
        constants.append(value_of(source) if place < 0 else value_of(Const(source.type, True, None)))
    return Stored(tuple(stores), tuple(places), tuple(constants)) if not at else None


def _named_columns(plan: InsertPlan, head: str) -> list[Column] | None:
    found = _NAMED.search(head)
    if found is None:
        return [column for column in plan.table.columns if not column.invisible]
    columns = [plan.table.column(name.strip().strip("`")) for name in found[1].split(",")]
    return [column for column in columns if column is not None] if None not in columns else None
