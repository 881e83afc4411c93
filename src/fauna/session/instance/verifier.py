"""Verification of an open database.  Only one runs at a time, because each uses all cores."""

from __future__ import annotations

import threading
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Final

from fauna.errors import FaunaError, error
from fauna.execute.engine import configure
from fauna.txn.storage import Storage

if TYPE_CHECKING:
    from fauna.verification.findings import Report

_POLL_INTERVAL_S: Final = 0.1


class Verifier:
    """The thread-safe runner of verifications."""

    def __init__(self, storage: Storage) -> None:
        self._storage = storage
        self.run: Callable[[str, Callable[[], bool]], Report] = self._of_directory  # a query node replaces it
        self._turn = threading.Lock()

    def verify(self, table: str = "", stop: Callable[[], bool] = lambda: False) -> Report:
        """Check the stored data of all tables, or of database.table, against the chain.

        This is slow but blocks no other session.  It raises `verification.findings.Stopped` when `stop` returns true.
        """
        if not self._turn.acquire(blocking=False):
            raise error("UNKNOWN_ERROR", "another verification is running; wait until it has finished")
        try:
            return self.run(table, stop)
        finally:
            self._turn.release()

    def damage(self, tables: Sequence[str], stop: Callable[[], bool]) -> Report:
        """Return the damage in these tables and in the chain, like `verify`, after waiting for any other verification."""
        from fauna.verification.findings import Report, Stopped
        from fauna.verification.verify import Request, verify

        while not self._turn.acquire(timeout=_POLL_INTERVAL_S):
            if stop():
                raise Stopped
        try:
            if self.run != self._of_directory:
                return Report([finding for table in tables for finding in self.run(table, stop).findings])
            return verify(self._with_all_commits(), configure, Request(tuple(tables), shards_only=True), at_rest=False, stop=stop)
        finally:
            self._turn.release()

    def _of_directory(self, table: str, stop: Callable[[], bool]) -> Report:
        from fauna.verification.verify import Request, verify

        return verify(self._with_all_commits(), configure, Request((table,) if table else ()), at_rest=False, stop=stop)

    def _with_all_commits(self) -> Path:
        """Return the data directory, once its files have the acknowledged commits."""
        for shard in self._storage.engine.shards:
            with suppress(FaunaError):  # a damaged file, which the verification describes
                shard.file.catch_up()
        return self._storage.directory.path
