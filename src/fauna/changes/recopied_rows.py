"""The net rows of an online rebuild.

Its block begins with CREATE TABLE and the rows in the order in which they were copied. A row that a client changed meanwhile
was deleted from the copy and copied again; no client ever saw the earlier copy.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator

from fauna.chain.encoding import DELETE, REWRITE, SCHEMA, decode_change


def without_recopied(changes: Callable[[], Iterator[bytes]]) -> Iterator[bytes]:
    """Yield the changes of a DDL block without the copies that were replaced, and without their deletions."""
    deleted, last = _deleted_copies(changes())
    for number, encoded in enumerate(changes()):
        if 0 < number <= last:
            if encoded[0] == DELETE:
                continue
            key = decode_change(encoded).key
            if deleted[key]:
                deleted[key] -= 1
                continue
        yield encoded


def _deleted_copies(changes: Iterator[bytes]) -> tuple[Counter[int], int]:
    """Return how often each row was deleted from the copy, and the number of the last such change."""
    deleted: Counter[int] = Counter()
    last = 0
    first = next(changes, b"\0")
    statement = decode_change(first).statement if first[0] == SCHEMA else ""
    for number, encoded in enumerate(changes, 1):
        if encoded[0] == REWRITE:
            continue
        change = decode_change(encoded)
        if change.kind != DELETE or not statement.startswith(f"CREATE TABLE {change.table} ("):
            break
        deleted[change.key] += 1
        last = number
    return deleted, last
