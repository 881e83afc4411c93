"""The tags of the latest transactions, by which a query node finds a session's last commit. They are not part of the chain."""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import Final, NamedTuple

from fauna.cluster_ledger.store import Store

KEPT: Final = 100_000


class Entry(NamedTuple):
    """A transaction. One without a tag has an entry too, so that the oldest entry shows how far the entries reach.

    has_rows  it has changed a table, so it is its session's last commit even if it gets no block"""

    time_us: int
    tag: str
    has_rows: bool


def record(store: Store, entries: Sequence[Entry]) -> None:
    """Add entries in the open transaction, and delete the oldest."""
    if entries:
        rows = "SELECT value ->> 0, value ->> 1, value ->> 2 FROM json_each(?1) ORDER BY key"
        store.write(f"INSERT INTO fauna_commit_tags (time_us, tag, has_rows) {rows}", json.dumps(entries))
        store.write(f"DELETE FROM fauna_commit_tags WHERE number <= (SELECT max(number) FROM fauna_commit_tags) - {KEPT}")


def find(store: Store, since_us: int, first: str, last: str) -> tuple[str, str | None] | None:
    """Return the tag and the name of the latest commit in a range of tags that has changed anything, or None if none has.

    The name is None if that commit has no block, or if it may be older than the entries."""
    query = "SELECT number, time_us, tag, has_rows FROM fauna_commit_tags WHERE tag BETWEEN ?1 AND ?2 AND number < ?3"
    number = 1 << 62
    while found := store.query(f"{query} ORDER BY number DESC LIMIT 1", first, last, number):
        number, time_us, tag, has_rows = found[0]
        with store.shard.chain.reading() as blocks:
            header = blocks.headers_at([time_us]).get(time_us)
        if header is not None and header.time_us == time_us:
            return tag, header.transaction
        if has_rows:
            return tag, None
    oldest = store.query("SELECT time_us FROM fauna_commit_tags ORDER BY number LIMIT 1")
    return None if oldest and oldest[0][0] < since_us else (last, None)
