"""The outcome of a write, as a digest that is equal for two runs that have done the same.

A column is *generated* if two runs on the same data give it different values, as AUTO_INCREMENT, UUID() and RAND() do, directly
or through a trigger. Its new values are left out of the digest.
"""

from __future__ import annotations

import hashlib
import json
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from fauna.client.row_lines import changed_columns

type Values = dict[str, Any]
type Generated = Mapping[tuple[str, str], frozenset[str]]
"""Column names by table and op."""


class ChangedRow(NamedTuple):
    """A row of CALL fauna.changed_rows. `table` is qualified."""

    table: str
    op: str
    key: Values | None
    before: Values | None
    after: Values | None


def generated_columns(one: Sequence[ChangedRow], other: Sequence[ChangedRow]) -> Generated:
    first, second = _new_values(one), _new_values(other)
    found: dict[tuple[str, str], frozenset[str]] = {}
    for (table, op, column), values in first.items():
        if values != second.get((table, op, column)):
            found[table, op] = found.get((table, op), frozenset()) | {column}
    return found


def _new_values(rows: Iterable[ChangedRow]) -> Counter[tuple[str, str, str]]:
    """Sum the hashes of each column's new values, each with its row's old key."""
    found: Counter[tuple[str, str, str]] = Counter()
    for row in rows:
        key = repr(row.key) if row.before is not None else ""
        for column, value in (row.after or {}).items():
            found[row.table, row.op, column] += hash((key, repr(value)))
    return found


def digest(rows: Iterable[ChangedRow], generated: Generated) -> str:
    """Return the digest, which does not depend on the order of the rows."""
    hashes = sorted(hashlib.sha256(json.dumps(_essence(row, generated)).encode()).digest() for row in rows)
    return hashlib.sha256(b"".join(hashes)).hexdigest()


def _essence(row: ChangedRow, generated: Generated) -> list[object]:
    """Return what counts of a change. Of an update by key that is the changed cells, unless a generated value may use others."""
    varying = generated.get((row.table, row.op), frozenset())
    if row.key is not None and row.before is not None and row.after is not None and not varying:
        return [
            row.table,
            row.key,
            [(name, row.before[name], row.after[name]) for name in changed_columns(row.before, row.after)],
        ]
    return [row.table, row.op, row.before, {name: value for name, value in (row.after or {}).items() if name not in varying}]
