"""Sorting and merging of short results in memory, for embedded shards and clusters alike.  Pure.

The result equals that of the query's last step in the scratch database, which serves all longer results.
"""

from __future__ import annotations

from collections.abc import Sequence
from operator import itemgetter
from typing import Any, Final

from fauna.plan.merge import Merge, SortKey, Total
from fauna.plan.parameters import BuildOne, Supply
from fauna.sqltypes import DECIMAL_LARGEST, INT64_MAX, MustMove, Row, Stored, scaled_of, to_wide

_RANKS: Final[dict[type, int]] = {type(None): 0, int: 1, float: 1, str: 2, bytes: 3}  # SQLite's order of storage classes


def merged(merge: Merge, rows: list[Row], args: Sequence[Stored], supply: Supply) -> list[Row]:
    """Return the result, given all shards' rows in shard order.  Raise MustMove if the engine must compute it."""
    if merge.totals:
        rows = [tuple([_total(total, [row[at] for row in rows if row[at] is not None]) for total, at in merge.totals])]
    elif merge.first_row >= 0:
        rows.sort(key=itemgetter(merge.first_row))
    rows = in_order(rows, merge.distinct, merge.order)
    if merge.offset is not None:
        rows = rows[_count(merge.offset, args, supply) :]
    if merge.limit is not None:
        rows = rows[: _count(merge.limit, args, supply)]
    outputs = merge.outputs
    if outputs is None:
        return rows
    picked = map(itemgetter(*outputs), rows)
    return list(zip(picked) if len(outputs) == 1 else picked)


def in_order(rows: list[Row], distinct: Sequence[SortKey], order: Sequence[SortKey]) -> list[Row]:
    """Keep the first of the rows that are equal in `distinct`, and sort stably."""
    if len(rows) < 2:
        return rows
    if distinct:
        keys = _keys(rows, distinct[0]) if len(distinct) == 1 else list(zip(*[_keys(rows, key) for key in distinct], strict=True))
        if len(set(keys)) < len(rows):
            firsts = dict(zip(reversed(keys), reversed(range(len(rows))), strict=True))
            rows = [rows[at] for at in sorted(firsts.values())]
    for key in reversed(order):
        rows = [rows[at] for at in sorted(range(len(rows)), key=_keys(rows, key).__getitem__, reverse=key.descending)]
    return rows


def _keys(rows: list[Row], key: SortKey) -> Sequence[Any]:
    values: list[Any] = list(map(itemgetter(key.position), rows))
    if key.of_all is None:
        return _comparable(values)
    if None not in values:
        return key.of_all(values)
    of_texts = iter(key.of_all([text for text in values if text is not None]))
    return [(False, b"") if text is None else (True, next(of_texts)) for text in values]


def _comparable(values: list[Any]) -> list[Any]:
    if len(set(map(type, values))) == 1 and values[0] is not None:
        return values
    return [*map(_ranked, values)]


def _ranked(value: Any) -> tuple[int, Any]:
    return _RANKS[type(value)], value


def _total(total: Total, parts: list[Any]) -> Stored:
    if not parts:
        return 0 if total == "COUNT" else None
    if total in ("MIN", "MAX"):
        best: Stored = (min if total == "MIN" else max)(parts, key=_ranked)
        return best
    number = sum(map(scaled_of, parts))
    if abs(number) > (DECIMAL_LARGEST if total == "WIDE SUM" else INT64_MAX):  # the engine reports it, or asks for a wider plan
        raise MustMove
    return to_wide(number) if total == "WIDE SUM" else number


def _count(source: BuildOne, args: Sequence[Stored], supply: Supply) -> int:
    count = source(args, supply)
    if type(count) is not int or count < 0:
        raise MustMove
    return count
