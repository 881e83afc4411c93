"""Scan planning: which index, conditions and order a scan of a virtual table takes to MariaDB. Pure.

A scan returns at least the rows that meet its conditions. It is read in pages, each of which continues after the last row of
the previous one, so a query that stops early fetches and locks few rows.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Mapping, Sequence
from math import isfinite
from typing import Final, NamedTuple

from fauna.catalog.mariadb import compared_on_server
from fauna.ir.operations import MAY_HAVE_WORDS, MAY_MEET
from fauna.parser.deparse import quote_name
from fauna.rowstore.layout import Layout, OrderPart, Path
from fauna.rowstore.values import Codec, as_utf8_bytes, text_literal
from fauna.sql.functions.geometry import bound
from fauna.sqltypes import CHARS, Stored

ROWID: Final = -1
"""The position of a rowid that the row store has assigned."""
EQUALITIES: Final = frozenset({"=", "IN", "IS", "IS NULL"})
RANGES: Final = frozenset({"<", "<=", ">", ">="})
CANDIDATES: Final = (MAY_MEET, MAY_HAVE_WORDS)
Argument = Stored | set[Stored]
_LISTED_MAX: Final = 65_536
_RANGES_MAX: Final = 256  # MariaDB tests them one by one for each row
# Estimates in rows; a round trip costs as much as transferring `_ROUND_TRIP` rows.
_TABLE_ROWS: Final = 100_000
_BROADCAST_ROWS: Final = 300
_ROWS_PER_VALUE: Final = 10
_ROWS_PER_RANGE: Final = 2_000
_ROUND_TRIP: Final = 30


class Condition(NamedTuple):
    """A comparison of a column with an argument that is known when the scan starts."""

    position: int
    operator: str


class Scan(NamedTuple):
    """The plan of a scan.

    fetched   the positions to fetch, which include the row's identity and `order`
    order     a total order; empty if the table has no key or the scan finds at most one row
    is_sorted `order` is also the order that the query asks for
    indexed   an index serves the conditions
    by_bytes  `Layout.misordered` columns are ordered by their bytes, so MariaDB sorts for each page
    ignored   the quoted names of the indexes that MariaDB must not use, separated by commas
    by_key    MariaDB must look the rows up by their primary key, because a scan would lock other rows too
    """

    conditions: tuple[Condition, ...]
    fetched: tuple[int, ...]
    order: tuple[OrderPart, ...]
    is_sorted: bool
    indexed: bool
    rows: int
    cost: int
    by_bytes: bool = False
    ignored: str = ""
    by_key: bool = False


def is_usable(codec: Codec, operator: str, collation: str) -> bool:
    """Tell whether MariaDB can test a comparison in this SQLite collation without losing a row."""
    column = codec.column
    if operator in ("IS NULL", "IS NOT NULL", *CANDIDATES):
        return True
    if column.sql_type.kind in CHARS and not column.is_encrypted and collation != column.sql_type.collation:
        return collation in ("BINARY", compared_on_server(column.sql_type.collation)) and operator in EQUALITIES
    return operator in EQUALITIES or codec.ordered and not codec.padded


def plan_scan(layout: Layout, conditions: Sequence[Condition], wanted: Sequence[OrderPart], used: Collection[int]) -> Scan:
    """Choose the cheapest scan. `wanted` is the query's ORDER BY, and `used` are the positions that it reads."""
    paths = [Path(layout.key_order, unique=bool(layout.key), sorts=True), *layout.paths]
    scans = [_along(layout, path, tuple(conditions), wanted) for path in paths]
    scan = min(scans, key=lambda each: (each.rows, not each.is_sorted))
    fetched = {*used, *layout.identity, *[part.position for part in scan.order]}
    if layout.table.placement == "BROADCAST" and scan.rows > _BROADCAST_ROWS:  # small by design, so a join should start with it
        scan = scan._replace(rows=_BROADCAST_ROWS, cost=_ROUND_TRIP + _BROADCAST_ROWS)
    elif any(operator in CANDIDATES for _, operator in conditions):  # a join should start with this scan
        scan = scan._replace(rows=min(scan.rows, _ROWS_PER_RANGE), cost=scan.cost - scan.rows // 2)
    return scan._replace(fetched=tuple(sorted(fetched)))


def _along(layout: Layout, path: Path, conditions: tuple[Condition, ...], wanted: Sequence[OrderPart]) -> Scan:
    operators: dict[int, set[str]] = {}
    for position, operator in conditions:
        operators.setdefault(position, set()).add(operator)
    equal = 0
    while equal < len(path.parts) and operators.get(path.parts[equal].position, set()) & EQUALITIES:
        equal += 1
    is_one = path.unique and all("=" in operators.get(part.position, ()) for part in path.parts)
    if is_one or "=" in operators.get(ROWID, ()):
        return Scan(conditions, (), (), False, True, 1, _ROUND_TRIP)
    bounds = len(operators.get(path.parts[equal].position, set()) & RANGES) if equal < len(path.parts) else 0
    rows = _ROWS_PER_VALUE * (1 + len(path.parts) - equal) if equal else _ROWS_PER_RANGE // bounds if bounds else _TABLE_ROWS
    if ROWID in operators:
        rows = _ROWS_PER_VALUE
    parts = path.parts if path.sorts and layout.key else ()
    order = (*parts, *[part for part in layout.key_order if part.position not in dict(parts)])
    # MariaDB would sort, and so lock, all rows if ORDER BY named a column that is always NULL out of its index's order.
    nulls = {at for at, found in operators.items() if "IS NULL" in found and at not in layout.key}
    varying, asked = ([part for part in each if part.position not in nulls] for each in (order, wanted))
    sorted_order = _sorted(layout, tuple(varying), asked, {at for at, found in operators.items() if "=" in found})
    return Scan(conditions, (), sorted_order or order, bool(sorted_order), rows < _TABLE_ROWS, rows, _ROUND_TRIP + rows)


def _sorted(
    layout: Layout, order: tuple[OrderPart, ...], wanted: Sequence[OrderPart], fixed: Collection[int]
) -> tuple[OrderPart, ...]:
    """Return the order or its reverse if that begins with the wanted order, not counting `fixed` columns; else nothing."""
    unordered = {ROWID, *layout.long, *layout.prefixes, *layout.misordered}
    if not wanted or any(at in unordered or not layout.codecs[at].ordered for at, _ in wanted):
        return ()
    # Fixed columns go last, so that the order is right even if MariaDB cannot test their conditions.
    asked = {at for at, _ in wanted}
    for each in (order, tuple([OrderPart(at, not descending) for at, descending in order])):
        free = tuple([part for part in each if part.position in asked or part.position not in fixed])
        if list(free[: len(wanted)]) == list(wanted):
            return (*free, *[part for part in each if part not in free])
    return ()


def condition_text(codec: Codec, operator: str, argument: Argument) -> str | None:
    """Return a condition for MariaDB: "" if it cannot test this argument, and None if no row can match."""
    if operator in ("IS NULL", "IS NOT NULL"):
        return f"{codec.name} {operator}"
    if operator in CANDIDATES:
        return _candidates_text(codec, operator, argument)
    if isinstance(argument, set):
        values = [value for value in argument if value is not None]
        if len(values) > _LISTED_MAX or not all(map(codec.accepts, values)):
            return ""
        may_miss = any(map(codec.may_miss, values))
        if may_miss and len(values) <= _RANGES_MAX:
            return f"({' OR '.join(sorted([codec.equals_any_length(str(value)) for value in values]))})"
        name = f"CONCAT({codec.name})" if may_miss else codec.name  # CONCAT hides the index
        return f"{name} IN ({', '.join(sorted(map(codec.literal, values)))})" if values else None
    if argument is None:
        return f"{codec.name} IS NULL" if operator == "IS" else None
    if not codec.accepts(argument):
        return ""
    if operator in EQUALITIES and codec.may_miss(argument):
        return codec.equals_any_length(str(argument))
    return f"{codec.name} {'=' if operator in EQUALITIES else operator} {codec.literal(argument)}"


def _candidates_text(codec: Codec, operator: str, argument: Argument) -> str:
    """Return a condition of `bind.queries.candidates`.  A value that MariaDB cannot read makes its row a candidate."""
    if operator == MAY_MEET:
        box = [bound(which, argument) for which in ("x0", "y0", "x1", "y1")] if isinstance(argument, bytes) else [None]
        if not all(each is not None and isfinite(each) for each in box):
            return ""
        corners = "Point({:.17e}, {:.17e}), Point({:.17e}, {:.17e})".format(*box)
        return f"IFNULL(MBRIntersects({codec.name}, LineString({corners})), 1)"
    if not isinstance(argument, str):
        return ""
    columns, pattern = json.loads(argument)
    text = f"CONVERT(CONCAT_WS(' ', {', '.join(map(quote_name, columns))}) USING utf8mb4) COLLATE utf8mb4_bin"
    return f"IFNULL({text} REGEXP {text_literal(pattern)} OR {text} NOT REGEXP _utf8mb4'^', 1)"


def page_text(layout: Layout, scan: Scan, conditions: Sequence[str], last: Mapping[int, Stored] | None, rows: int) -> str:
    """Return the query for the page after the row `last`."""
    if last is not None:
        conditions = [*conditions, _after(layout, scan, last)]
    where = f" WHERE {' AND '.join(conditions)}" if conditions else ""
    keys = ", ".join(
        [_sort_value(layout, scan, at, layout.codecs[at].name) + " DESC" * descending for at, descending in scan.order]
    )
    selected = layout.selected(scan.fetched) or "1"
    return f"SELECT {selected} FROM {_source(layout, scan)}{where}{keys and ' ORDER BY ' + keys} LIMIT {rows}"


def _source(layout: Layout, scan: Scan) -> str:
    if scan.by_key and layout.table.primary_key is not None:
        return f"{layout.name} FORCE INDEX (PRIMARY)"
    return f"{layout.name} IGNORE INDEX ({scan.ignored})" if scan.ignored else layout.name


def _after(layout: Layout, scan: Scan, last: Mapping[int, Stored]) -> str:
    """Return the condition for the rows that follow `last`, in a form that MariaDB turns into index ranges. NULL sorts first."""
    alternatives: list[str] = []
    equal: list[str] = []
    for at, descending in scan.order:
        codec, value = layout.codecs[at], last[at]
        name, literal = _sort_value(layout, scan, at, codec.name), _sort_value(layout, scan, at, codec.literal(value))
        if value is None:
            beyond = "FALSE" if descending else f"{name} IS NOT NULL"
        else:
            beyond = f"({name} < {literal} OR {name} <=> NULL)" if descending else f"{name} > {literal}"
        alternatives.append(" AND ".join([*equal, beyond]))
        equal.append(f"{name} <=> {literal}")
    return f"({' OR '.join(alternatives)})"


def _sort_value(layout: Layout, scan: Scan, position: int, value: str) -> str:
    """Return the expression that orders pages by a column or its literal.

    A key prefix is ordered by its bytes. Index ranges would lose rows: 'Straße' equals 'Strasse', but their prefixes differ."""
    if position in layout.prefixes:
        value = f"LEFT({value}, {layout.prefixes[position]})"
    elif not (scan.by_bytes and position in layout.misordered):
        return value
    return as_utf8_bytes(value) if layout.codecs[position].column.sql_type.kind in CHARS else value


def misordered_probe(layout: Layout, scan: Scan, conditions: Sequence[str]) -> str:
    """Return a query that finds a row if the scan must be `by_bytes`, or "" if it never must.

    The index of a `padded` column agrees with comparisons on printable ASCII, but not on tabs, accents or ligatures."""
    codecs = [layout.codecs[at] for at, _ in scan.order if at in layout.misordered]
    tests = [
        f"{as_utf8_bytes(each.name)} REGEXP _binary'[^ -~]'" if each.padded else f"RIGHT({as_utf8_bytes(each.name)}, 1) = x'00'"
        for each in codecs
    ]
    where = " AND ".join([*conditions, f"({' OR '.join(tests)})"])
    return f"SELECT 1 FROM {_source(layout, scan)} WHERE {where} LIMIT 1" if tests else ""
