"""EXPLAIN FORMAT=JSON and ANALYZE FORMAT=JSON, in MariaDB's document format.

Fields that the engine does not report are omitted.  It does not estimate selectivity, so `filtered` is 100, as in MariaDB for
columns without statistics.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from fauna.catalog.charsets import charset_of
from fauna.catalog.schema import Column, Table
from fauna.plan.context import LEFT, READ
from fauna.session.explain.access_paths import Access, Select
from fauna.sqltypes import BYTES, CHARS, FLOATS, INT_BYTES, Kind

if TYPE_CHECKING:
    from fauna.session.explain.analyze import Measured

Rows = Callable[[Table], int]
FILTERED: Final = 100
_ONE_ROW: Final = frozenset({"const", "eq_ref"})
_WHOLE: Final = frozenset({"ALL", "index"})
_MEMBERS: Final = frozenset({"UNION", "EXCEPT", "INTERSECT"})


class RowsRead(NamedTuple):
    """Row counts for one table of a plan.

    estimate   the expected number of rows; None if the engine gives none
    loops      the number of lookups in the table
    read       rows read per lookup
    left       the percentage of them that passed the conditions
    """

    estimate: int | None
    loops: int | None = None
    read: float | None = None
    left: float | None = None


def document(selects: Sequence[Select], rows: Rows, times: Measured | None, changes: str) -> str:
    """Return the JSON document.  `changes` is 'update' or 'delete' for those statements."""
    if changes and len(selects[0].rows) < 2:
        found = _changed(selects[0], rows, times, changes)
        if len(selects) > 1:
            found["subqueries"] = [{"query_block": _block(select, rows, times, {})} for select in selects[1:]]
    else:
        found = _queries(selects, rows, times)
    return json.dumps({"query_block": found}, indent=2)


def inserted(table: Table, times: Measured | None) -> str:
    block: dict[str, Any] = {"select_id": 1}
    if times is not None:
        block["r_total_time_ms"] = times.total_ms
    return json.dumps({"query_block": block | {"table": {"table_name": table.name}}}, indent=2)


def rows_read(select: Select, rows: Rows, times: Measured | None) -> list[RowsRead]:
    """Return the row counts of each table of a SELECT, in join order."""
    found, loops = [], 1
    accesses: list[Access | None] = [*select.rows] or [None]
    for access in accesses:
        expected = estimate(access, rows)
        if times is None or access is None or (READ, access.alias) not in times.counted:
            changed = times.changed if times is not None else None
            found.append(RowsRead(expected) if changed is None else RowsRead(expected, None, float(changed), 100.0))
            continue
        read, left = times.counted[READ, access.alias], times.counted.get((LEFT, access.alias), 0)
        found.append(RowsRead(expected, loops, read / loops if loops else 0.0, left * 100 / read if read else 100.0))
        loops = left
    return found


def estimate(access: Access | None, rows: Rows) -> int | None:
    if access is None or access.table is None:
        return None
    return 1 if access.access in _ONE_ROW else rows(access.table) if access.access in _WHOLE else None


# ── blocks ──


def _queries(selects: Sequence[Select], rows: Rows, times: Measured | None) -> dict[str, Any]:
    members = [select for select in selects if select.kind in _MEMBERS]
    blocks: dict[int, dict[str, Any]] = {}
    below: dict[str | None, dict[str, Any]] = {}
    for select in reversed(selects):  # a derived table comes after the SELECT that reads it
        blocks[select.number] = _block(select, rows, times, below)
        if select.kind == "DERIVED":
            below[f"<derived{select.number}>"] = blocks[select.number]
    first = blocks[selects[0].number]
    if members:
        described = [{"select_id": each.number, "operation": each.kind} | blocks[each.number] for each in members]
        own = [first] if selects[0].rows else []
        names = ",".join(str(block["select_id"]) for block in [*own, *described])
        specified = [{"query_block": block} for block in [*own, *described]]
        first = {"union_result": {"table_name": f"<union{names}>", "access_type": "ALL", "query_specifications": specified}}
    others = [select for select in selects[1:] if select.kind not in _MEMBERS and select.kind != "DERIVED"]
    if others:
        first["subqueries"] = [{"query_block": blocks[select.number]} for select in others]
    if times is not None:
        first = {"r_total_time_ms": times.total_ms, **first} if members else _timed(first, times)
    return first


def _timed(block: dict[str, Any], times: Measured) -> dict[str, Any]:
    number = block.pop("select_id")
    return {"select_id": number, "r_loops": 1, "r_total_time_ms": times.total_ms, **block}


def _block(select: Select, rows: Rows, times: Measured | None, below: Mapping[str | None, Any]) -> dict[str, Any]:
    """Return a query block, in which sorting and buffering steps enclose their input.  `below` has derived tables by name."""
    block: dict[str, Any] = {"select_id": select.number}
    if not select.rows or select.rows[0].name is None:
        return block | {"table": {"message": "No tables used"}}
    loop: list[dict[str, Any]] = []
    for access, read in zip(select.rows, rows_read(select, rows, times), strict=True):
        made = {"materialized": {"query_block": below[access.name]}} if access.name in below else {}
        loop.append({"table": _table(access, read) | made})
    sorts = "Using filesort" in select.extra
    if "Using temporary" in select.extra:
        kept = {"temporary_table": {"nested_loop": loop}}
        return block | ({"filesort": kept} if sorts else kept)
    if sorts:
        loop[0] = {"read_sorted_file": {"filesort": loop[0]}}
    return block | {"nested_loop": loop}


def _changed(select: Select, rows: Rows, times: Measured | None, changes: str) -> dict[str, Any]:
    block: dict[str, Any] = {"select_id": select.number}
    if times is not None:
        block["r_total_time_ms"] = times.total_ms
    access, read = select.rows[0] if select.rows else None, rows_read(select, rows, times)[0]
    return block | {"table": {changes: 1} | (_table(access, read) if access is not None else {})}


def _table(access: Access, read: RowsRead) -> dict[str, Any]:
    key = access.key
    described = {
        "table_name": access.name,
        "access_type": access.access,
        "possible_keys": [key] if key is not None and access.access != "index" else None,
        "key": key,
        "key_length": key_length(access),
        "used_key_parts": list(access.used) or None,
        "ref": list(access.ref) or None,
        "r_loops": read.loops,
        "rows": read.estimate,
        "r_rows": read.read,
        "filtered": FILTERED,
        "r_filtered": read.left,
        "using_index": True if access.extra == "Using index" else None,
    }
    return {name: value for name, value in described.items() if value is not None}


def key_length(access: Access) -> str | None:
    """Return the length in bytes of the used key parts, as MySQL reports it."""
    if access.table is None or not access.used:
        return None
    if access.access == "fulltext":
        return "0"
    return str(sum([_part_length(column) for name in access.used if (column := access.table.column(name)) is not None]))


def _part_length(column: Column) -> int:
    sql_type, null = column.sql_type, 1 if column.nullable else 0
    if sql_type.kind in CHARS or sql_type.kind in BYTES:
        width = charset_of(sql_type.collation).maxlen if sql_type.kind in CHARS else 1
        fixed = sql_type.kind in (Kind.CHAR, Kind.BINARY)
        return min(sql_type.length * width, 3072) + (0 if fixed else 2) + null
    if sql_type.kind in INT_BYTES:
        return INT_BYTES[sql_type.kind] + null
    return (4 if sql_type.kind in FLOATS else 8) + null
