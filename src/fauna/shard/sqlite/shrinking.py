"""Returning the free pages of a shard's file to the file system, while clients work.

A file is created with incremental auto-vacuum, so pages can move from its end into the gaps in small transactions. One from
before format 5 lacks the page map that this needs, and gets it by one VACUUM, for which the shard's statements wait.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Final

from fauna.errors import error
from fauna.progress import shown_bytes
from fauna.shard.interrupt import Watch

if TYPE_CHECKING:
    from fauna.shard.sqlite.parts import ShardParts

_INCREMENTAL: Final = 2
_PAGES_AT_ONCE: Final = 1024
_PAGES_MIN: Final = 16


def shrink(shard: ShardParts, stop: Callable[[], bool], report: Callable[[float], None], watch: Watch | None) -> None:
    """Shrink the file. `stop` is polled and `report` gets the fraction done between transactions."""
    space, page_bytes = shard.engine.space, shard.settings.page_size
    shard.empty_wal()
    total = left = _pragma(shard, "freelist_count")
    if _pragma(shard, "auto_vacuum") != _INCREMENTAL:
        needed = 2 * (_pragma(shard, "page_count") - left) * page_bytes
        if needed > space.free_bytes():
            problem = f"the first compaction of a file from an earlier release needs {shown_bytes(needed)} of free space"
            raise error("DISK_FULL", f"{problem}; the space that pruning has freed inside it is used for new data")
        shard.file.vacuum(watch)
        left = 0
    # Writers may free pages all the time, so it ends after the pages that were free at the start.
    while left > 0 and not stop():
        pages = min(max(space.free_bytes() // (8 * page_bytes), _PAGES_MIN), _PAGES_AT_ONCE)
        with shard.file.upkeep(watch):
            shard.file.handle.execute(f"PRAGMA incremental_vacuum({pages})").fetchall()
        left = min(left - pages, _pragma(shard, "freelist_count"))
        report(1 - max(left, 0) / total)
        shard.make_room()
    shard.empty_wal()


def _pragma(shard: ShardParts, name: str) -> int:
    with shard.reading() as connection:
        connection.execute("SELECT 1 FROM sqlite_schema LIMIT 1").fetchall()  # reads the file's header again
        return int(connection.execute(f"PRAGMA {name}").get)
