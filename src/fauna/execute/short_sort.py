"""Sorting a short result at the query node, by the sort keys of its texts."""

from __future__ import annotations

from collections.abc import Sequence
from operator import itemgetter
from typing import Any

from fauna.plan.query import ShortSort, SortKey
from fauna.sqltypes import Row

_KEY = itemgetter(0)


def in_order(rows: list[Row], sort: ShortSort) -> list[Row]:
    """Return `rows` in ORDER BY order; with DISTINCT, keep the first of equal rows."""
    if not rows:
        return rows
    if sort.distinct:
        return _distinct(rows, sort.keys[0])
    for key in reversed(sort.keys):
        ordered = sorted(zip(_keys(rows, key), rows, strict=True), key=_KEY, reverse=key.descending)
        rows = [row for _, row in ordered]
    return rows


def _distinct(rows: list[Row], key: SortKey) -> list[Row]:
    """Sort and deduplicate rows that consist of one text."""
    first = dict(zip(reversed(_keys(rows, key)), reversed(rows), strict=True))
    return [row for _, row in sorted(first.items(), key=_KEY, reverse=key.descending)]


def _keys(rows: list[Row], key: SortKey) -> Sequence[Any]:
    texts: list[Any] = [row[key.position] for row in rows]
    if not key.nullable:
        return key.of_all(texts)
    of_texts = iter(key.of_all([text for text in texts if text is not None]))
    return [(False, b"") if text is None else (True, next(of_texts)) for text in texts]
