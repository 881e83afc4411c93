"""Building a shard's row versions offline. Once changes are pruned, they are the only second record of the older rows."""

from __future__ import annotations

from contextlib import closing
from pathlib import Path

from fauna.backup.progress import Step, Watcher
from fauna.execute.engine import configure
from fauna.shard.sqlite.history.versions import Versions
from fauna.shard.sqlite_files import connect


def is_pruned(shard: Path) -> bool:
    with closing(connect(shard)) as connection:
        return connection.table_exists("main", "fauna_pruned") and bool(
            connection.execute("SELECT sum(changes) FROM fauna_pruned").get
        )


def build(shard: Path, watcher: Watcher) -> None:
    """Bring the row versions of a shard that no process has open up to its last block."""
    with closing(connect(shard)) as connection:
        height = connection.execute("SELECT max(height) FROM fauna_blocks").get
    with closing(Versions(shard, lambda: connect(shard), configure)) as versions:

        def report() -> bool:
            watcher(Step("reading the chain", versions.height, height, "blocks"))
            return False

        versions.catch_up(height, stop=report)
