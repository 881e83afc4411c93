"""Recognition of errors that a full disk causes."""

from __future__ import annotations

import errno
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

import apsw

from fauna.errors import SqlError, StartError, error
from fauna.shard.sqlite_files import NO_SPACE

_FULL_DISK_ERRNOS: Final = frozenset({errno.ENOSPC, errno.EDQUOT})
_DISK_FULL: Final = error("DISK_FULL", "").errno


def means_full(problem: BaseException | None) -> bool:
    """Return whether the exception was caused by a full disk, or raised while handling such an error."""
    seen: set[int] = set()
    while problem is not None and id(problem) not in seen:
        if isinstance(problem, apsw.FullError) or getattr(problem, "extendedresult", 0) in NO_SPACE:
            return True
        if isinstance(problem, OSError) and problem.errno in _FULL_DISK_ERRNOS:
            return True
        if isinstance(problem, SqlError) and problem.errno == _DISK_FULL:
            return True
        seen.add(id(problem))
        problem = problem.__cause__ or problem.__context__
    return False


@contextmanager
def report_full_disk(path: str | Path) -> Iterator[None]:
    """Turn a full-disk error while opening the database in `path` into a StartError with advice."""
    try:
        yield
    except Exception as problem:
        if not means_full(problem):
            raise
        raise StartError(
            f"the disk of '{path}' is full, and starting needs a little free space",
            "free a few megabytes on that disk and start again; committed data is safe",
        ) from problem
