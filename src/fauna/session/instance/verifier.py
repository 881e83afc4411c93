"""Verifications of an open database: one at a time, for each takes all cores."""

from __future__ import annotations

import threading
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING

from fauna.errors import error
from fauna.execute.engine import configure

if TYPE_CHECKING:
    from fauna.verification.findings import Report


class Verifier:
    """Safe to use from any thread."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._turn = threading.Lock()

    def verify(self, table: str = "", stop: Callable[[], bool] = lambda: False) -> Report:
        """Whether what is stored, of all tables or of database.table, is what was sealed.  Takes long; nobody waits for it; it
        ends with `verification.findings.Stopped` when `stop` says so."""
        from fauna.verification.verify import Request, verify

        if not self._turn.acquire(blocking=False):
            raise error("UNKNOWN_ERROR", "another verification is under way: wait until it is done")
        try:
            return verify(self._directory, configure, Request(table), at_rest=False, stop=stop)
        finally:
            self._turn.release()
