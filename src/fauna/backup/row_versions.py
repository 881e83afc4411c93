"""Building a shard's row versions offline. Once changes are pruned, they are the only second record of the older rows."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import closing
from pathlib import Path

from fauna.backup.progress import Step, Watcher
from fauna.execute.engine import configure
from fauna.shard.sqlite.history.versions import Versions
from fauna.shard.sqlite_files import connect


def is_pruned(shard: Path) -> bool:
    return bool(_pruned_tables(shard))


def build(shard: Path, watcher: Watcher, tables: Iterable[str] = ()) -> None:
    """Index the versions of these tables and of the pruned ones, in a shard that no process has open."""
    with closing(Versions(shard, configure)) as versions:
        for name in sorted({*tables, *_pruned_tables(shard)}):
            versions.build(name, pace=lambda done: watcher(Step("reading the chain", round(100 * done), 100, "%")))


def _pruned_tables(shard: Path) -> list[str]:
    with closing(connect(shard)) as connection:
        if not connection.table_exists("main", "fauna_pruned"):
            return []
        return [str(name) for (name,) in connection.execute("SELECT name FROM fauna_pruned WHERE changes")]
