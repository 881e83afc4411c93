"""The tags of the latest transactions, by which a query node finds a session's last commit. They are not part of the chain."""

from __future__ import annotations

from typing import Final

from fauna.cluster_ledger.store import Store

KEPT: Final = 100_000


def record(store: Store, time_us: int, tag: str, *, has_rows: bool) -> None:
    """Add the open transaction. One without a tag is added too, so that the oldest entry shows how far the entries reach.

    has_rows  it has changed a table, so it is its session's last commit even if it gets no block"""
    number = store.write(
        "INSERT INTO fauna_commit_tags (time_us, tag, has_rows) VALUES (?1, ?2, ?3)", time_us, tag, int(has_rows)
    )
    store.write("DELETE FROM fauna_commit_tags WHERE number = ?1", number - KEPT)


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
