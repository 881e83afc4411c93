"""Trouble with an instance's disk: damaged pages and lack of space, as the log, errors and /readyz report them."""

from __future__ import annotations

import logging
from collections.abc import Iterable
from contextlib import closing
from time import monotonic
from typing import Final

from fauna import deferred
from fauna.catalog.schema import Table
from fauna.errors import SqlError, error
from fauna.execute.engine import configure
from fauna.txn.storage import Storage

_LOG: Final = logging.getLogger("fauna")
_REPEAT_S: Final = 60.0  # how long a message is not logged again, and a table is not examined again
_SEARCH_S: Final = 1.0  # how long a failed statement may look for the damaged table
_FREE_BYTES_MIN: Final = 1 << 20
_WORD: Final = deferred.pattern(r"`([^`]+)`|([\w$]+)")


class Trouble:
    """The thread-safe reporter of an instance's trouble."""

    def __init__(self, storage: Storage) -> None:
        self._storage = storage
        self._logged_s: dict[str, float] = {}
        self._examined: dict[str, tuple[float, bool | None]] = {}  # by table: when, and whether it is damaged; None: unknown
        self._refused: tuple[float, int, int] | None = None  # when a write last lacked space, the commits and free bytes then

    # -- space

    def lacked_space(self) -> None:
        """Record that a statement has failed on a full disk."""
        self._refused = monotonic(), self._commits(), self._free_bytes()
        self._log_full()

    def is_disk_full(self) -> bool:
        """Return whether the disk is full, or a write has just been refused, as under a quota, and nothing has improved."""
        free = self._free_bytes()
        is_full = free < _FREE_BYTES_MIN
        if not is_full and (refused := self._refused) is not None:
            at_s, commits, free_then = refused
            is_full = monotonic() - at_s < _REPEAT_S and commits == self._commits() and free < free_then + _FREE_BYTES_MIN
        if is_full:
            self._log_full()
        return is_full

    def _free_bytes(self) -> int:
        import shutil

        return shutil.disk_usage(self._storage.directory.path).free

    def _commits(self) -> int:
        return sum([shard.paging().commits for shard in self._storage.shards])

    def _log_full(self) -> None:
        self._log(f"the disk of '{self._storage.directory.path}' is full: writes fail with error 1021 until space is freed")

    # -- damage

    def met_damage(self, sql: str) -> SqlError:
        """Log that a statement has met a damaged page, and return its error, which names the table if that can be found."""
        words = {(quoted or word).lower() for quoted, word in _WORD.findall(sql)}
        tables, until_s = list(self._storage.catalog.tables()), monotonic() + _SEARCH_S
        found = self._suspects([each for each in tables if each.name.lower() in words], until_s) or [
            each for each in self._suspects(tables, until_s) if self._examined[each.physical][1]
        ]
        names = " or ".join([f"{each.schema}.{each.name}" for each in found])
        problem = error("CRASHED_ON_USAGE", f"in table {names}" if found else "outside the statement's tables")
        problem.tables = tuple([(each.schema, each.name) for each in found])
        self._log(f"'{self._storage.directory.path}': {problem.message}")
        return problem

    def _suspects(self, tables: Iterable[Table], until_s: float) -> list[Table]:
        """Return the first table that is damaged, or else those that could not be examined in time."""
        unknown = []
        for table in tables:
            at_s, is_damaged = self._examined.get(table.physical, (-_REPEAT_S, None))
            if monotonic() - at_s >= _REPEAT_S:
                is_damaged = self._is_damaged(table, until_s) if monotonic() < until_s else None
                self._examined[table.physical] = monotonic(), is_damaged
            if is_damaged:
                return [table]
            if is_damaged is None:
                unknown.append(table)
        return unknown

    def _is_damaged(self, table: Table, until_s: float) -> bool | None:
        from fauna.verification.findings import Stopped
        from fauna.verification.work import Setup, Worker

        setup = Setup({shard.number: shard.path for shard in self._storage.shards}, bytes(32), configure, at_rest=False)
        try:
            with closing(Worker(setup, lambda: monotonic() > until_s)) as worker:
                readable = [number for number, view in worker.open().items() if not view.problem]
                return any(worker.check_structure(number, False, table.physical) for number in readable)
        except Stopped:
            return None

    def _log(self, message: str) -> None:
        now_s = monotonic()
        self._logged_s = {text: at_s for text, at_s in self._logged_s.items() if now_s - at_s < _REPEAT_S}
        if self._logged_s.setdefault(message, now_s) == now_s:
            _LOG.error("%s", message)
