"""The start-up self-test of private views, which depend on the format of SQLite's WAL index and on its file interface."""

from __future__ import annotations

import logging
import tempfile
from contextlib import ExitStack, closing
from functools import cache
from pathlib import Path
from types import ModuleType
from typing import Final

import apsw

from fauna.shard.sqlite_files import connect, connect_to_view

_LOG: Final = logging.getLogger(__name__)
_ROWS: Final = 64
_SUM: Final = "SELECT sum(n) FROM t"
_SET_UP: Final = f"""
    PRAGMA page_size = 512; PRAGMA synchronous = OFF; PRAGMA journal_mode = WAL; CREATE TABLE t (n, padding);
    INSERT INTO t WITH numbers (n) AS (SELECT 0 UNION ALL SELECT n FROM numbers LIMIT {_ROWS})
    SELECT n, zeroblob(400) FROM numbers"""


@cache
def tested_vfs(library: ModuleType) -> str:
    """Return the name of the views' VFS if it works on a scratch database. Otherwise log the reason and return ""."""
    vfs: str | None = library.private_view_vfs()
    try:
        with tempfile.TemporaryDirectory(prefix="faunadb-view-") as directory:
            if vfs is not None and _is_isolated(library, vfs, Path(directory, "test.db")):
                return vfs
        problem = "this build of SQLite is not supported"
    except (apsw.Error, OSError) as failed:
        problem = str(failed)
    _LOG.warning("private views are off because their self-test failed (%s); concurrent transactions are slower", problem)
    return ""


def _is_isolated(library: ModuleType, vfs: str, path: Path) -> bool:
    """Spill a view's changes beside a commit, once on a log that is in use and once on a log that restarts."""
    with ExitStack() as stack:
        writer, pin = (stack.enter_context(closing(connect(path, statements=0))) for _ in range(2))
        writer.execute(_SET_UP).fetchall()
        view = stack.enter_context(closing(connect_to_view(path, vfs, statements=0)))
        view.execute(f"PRAGMA cache_size = 1; {_SUM}").fetchall()
        for committed in (0, _ROWS):
            pin.execute(f"BEGIN; {_SUM}").fetchall()
            if not library.rebase_view(view):
                return False
            view.execute("BEGIN IMMEDIATE; UPDATE t SET n = n - 1")
            writer.execute("UPDATE t SET n = n + 1")
            writer.wal_checkpoint()
            if [each.execute(_SUM).get for each in (view, pin, writer)] != [committed - _ROWS, committed, committed + _ROWS]:
                return False
            view.execute("ROLLBACK")
            pin.execute("COMMIT")
            writer.wal_checkpoint()
        return bool(writer.execute("PRAGMA integrity_check").get == "ok")
