"""The client limit implied by the open files limit, which reserves files for connected clients.

A client uses one file, and up to `snapshots_max` clients at once need more to read their snapshots. A client that would use
up those files is refused with error 1040, as with `max_connections`.
"""

from __future__ import annotations

import os
import resource
from typing import Final

SPARE: Final = 32  # temporary files, row history, clients that are being refused


def clients_max(files: int, in_use: int, snapshots_max: int, files_per_snapshot: int) -> int:
    """Return the maximum number of clients. `files` is the limit; `in_use` counts the files open before the first client."""
    room = max(files - in_use - SPARE, 0)
    if room >= snapshots_max * (1 + files_per_snapshot):
        return room - snapshots_max * files_per_snapshot
    return max(room // (1 + files_per_snapshot), 1)


def limit_and_use() -> tuple[int, int]:
    """Return the process's open files limit and the number of files it has open."""
    soft, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
    return (1 << 30 if soft == resource.RLIM_INFINITY else soft), len(os.listdir("/dev/fd"))
