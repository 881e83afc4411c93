"""The fast path for a multi-row INSERT: one plan serves all rows, and Python sees only the values that are not plain."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from types import ModuleType
from typing import TYPE_CHECKING, Final, NamedTuple

from fauna import native
from fauna.catalog.charsets import charset_of
from fauna.catalog.schema import Column
from fauna.errors import SqlError
from fauna.ir.expressions import Const, SessionValue
from fauna.nodes import immutable
from fauna.parser import ast
from fauna.parser.lexer import ANSI_QUOTES, NO_BACKSLASH_ESCAPES
from fauna.parser.normalize import InsertFrame, Normalized, first_row
from fauna.plan.parameters import BuildOne, value_of
from fauna.plan.writing import InsertPlan
from fauna.session.digest_plans import plan_of
from fauna.session.run_plans import must_fit_event_loop
from fauna.sql.bind.context import ListOutOfPlace
from fauna.sqltypes import MustMove

if TYPE_CHECKING:
    from fauna.execute.bulk_insert import BulkRows, Piece
    from fauna.session.state import State
    from fauna.sql.convert.plain import PlainStore

CHARACTERS_MIN: Final = 1_000
"""The minimum statement length at which this path pays off."""
INLINE_CHARACTERS_MAX: Final = 4_096
_STATEMENT_CONSTANTS: Final = frozenset({"now", "utc_now", "timestamp"})
"""The session values that are constant for all rows of a statement."""
_FRAME_CHARACTERS_MAX: Final = 65_536


class BulkInsert(NamedTuple):
    """A multi-row INSERT that is ready to run.

    digest    that of the statement with its first row alone, for statistics
    template  the statement with one row of NULLs, from which `plan` is made
    """

    digest: str
    template: Normalized
    plan: InsertPlan
    rows: BulkRows


def bulk_insert(session: State, text: str) -> BulkInsert | None:
    """Plan a multi-row INSERT; return None if this path does not apply."""
    from fauna.session.fastpath.bulk_leftovers import NotSeparable

    library, statement = native.compiled(), session.statement
    first = first_row(text, session.scope.flags)
    if first is None or statement.wide or statement.constants_by_row:
        return None
    if statement.inline and len(text) > INLINE_CHARACTERS_MAX:
        raise MustMove
    try:
        return _planned(session, library, text, *first)
    except SqlError, ListOutOfPlace, NotSeparable, UnicodeEncodeError:
        if (reason := session.watch.stop_reason()) is not None:
            raise reason from None
        return None  # the general path reports an error for the whole statement


def _planned(session: State, library: ModuleType, text: str, head: str, row: str) -> BulkInsert | None:
    from fauna.execute.bulk_insert import PIECE_ROWS, BulkRows
    from fauna.session.fastpath.bulk_leftovers import LeftoverValues, NotSeparable
    from fauna.sql.convert.plain import UTF8_SETS

    flags = session.scope.flags
    quoting = (1 if flags & NO_BACKSLASH_ESCAPES else 0) | (2 if flags & ANSI_QUOTES else 0)
    data, start = text if text.isascii() else text.encode(), len(head.encode())
    count, width, end = library.measure_values(data, start, quoting)
    if count < 2 or start + width + len(data) - end > _FRAME_CHARACTERS_MAX:
        return None
    must_fit_event_loop(session, count)
    tail = data[end:]
    frame = InsertFrame(head, (tail if isinstance(tail, str) else tail.decode()).rstrip(" \t\r\n;"), width, flags)
    template = frame.with_row({})
    plan = plan_of(session, template, None) if template is not None else None
    if template is None or not isinstance(plan, InsertPlan) or session.statement.times or plan.locks:
        return None
    named = _named_columns(session, plan, template, width)
    utf8 = charset_of(str(session.variables.values["collation_connection"])).name in UTF8_SETS
    stored = stored_fields(session, plan, named, utf8=utf8, leftovers=True) if named is not None else None
    if stored is None:
        return None
    stores = library.Stores(stored.stores, stored.places)

    def pieces(constants: tuple[object, ...] | None) -> Iterator[Piece]:
        at = start
        while at >= 0:
            if (reason := session.watch.stop_reason()) is not None:
                raise reason
            found = library.read_values(stores, constants, data, at, quoting, PIECE_ROWS)
            if found is None:
                raise NotSeparable
            rows, leftovers, at = found
            yield list(map(list, rows)) if stored.computed and constants is not None else rows, leftovers

    values = LeftoverValues(session, frame, plan, template.literals, stored.computed)
    has_gaps = bool(stored.computed)
    for _, leftovers in pieces(None):
        for left in dict.fromkeys(leftovers):
            values.prepare(left)
            has_gaps = has_gaps or bool(left)
    rows = BulkRows(count, pieces, stored.constants, values.fill, template.literals, has_gaps)
    return BulkInsert((frame.around(row) or template).digest, template, plan, rows)


@immutable
class Stored:
    """The mapping from plain fields to the stored values of a row.

    stores     the conversion of each field
    places     the field index of each stored value; -1 if it comes from `constants`
    computed   the places of the defaults that are not constants
    """

    stores: tuple[PlainStore, ...]
    places: tuple[int, ...]
    constants: tuple[BuildOne, ...]
    computed: tuple[int, ...]


def stored_fields(
    session: State, plan: InsertPlan, named: Sequence[Column], *, utf8: bool, leftovers: bool = False
) -> Stored | None:
    """Return the mapping for fields of the columns `named`; None if the plan does more or a column has no plain values.

    `utf8` says whether the text is in UTF-8.  With `leftovers`, the caller converts the values that are not plain.
    """
    from fauna.sql.convert.plain import null_store, plain_store

    row = plan.rows[0] if len(plan.rows) == 1 else None
    if row is None or not row.nodes or plan.requirements.hashes or row.values is None and not leftovers:
        return None
    settings = [str(session.variables.values[name]) for name in ("time_zone", "sql_mode")]
    stores: list[PlainStore] = []
    for column in named:
        store = plain_store(column, *settings) or (null_store(column) if leftovers and not column.secret else None)
        if store is None:
            return None
        stores.append(store if utf8 else (*store[:3], 0, *store[4:]))
    places: list[int] = []
    constants: list[BuildOne] = []
    at = {column.name: place for place, column in enumerate(named)}
    computed: list[int] = []
    for column, source in zip(plan.columns, row.nodes, strict=True):
        place = at.pop(column.name, -1)
        constant = (
            source if type(source) is Const or type(source) is SessionValue and source.name in _STATEMENT_CONSTANTS else None
        )
        if place < 0 and constant is None:
            if not leftovers or row.assigns or plan.requirements.calls:
                return None
            computed.append(len(places))
        places.append(place)
        constants.append(value_of(constant if place < 0 and constant is not None else Const(source.type, True, None)))
    return Stored(tuple(stores), tuple(places), tuple(constants), tuple(computed)) if not at else None


def _named_columns(session: State, plan: InsertPlan, template: Normalized, width: int) -> Sequence[Column] | None:
    """Return the column of each field, or None if one may be generated: the plan lists the named columns first, but not those."""
    named = plan.columns[:width]
    if not any(column.generated for column in plan.table.columns):
        return named
    statement = session.instance.plans.texts.parse(template.text, session.scope.flags).statement
    assert isinstance(statement, ast.Insert)
    columns = tuple([plan.table.column(name) for name in statement.columns or ()])
    return named if columns == named and statement.table.name == plan.table.name else None
