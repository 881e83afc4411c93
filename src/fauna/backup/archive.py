"""Continuous archiving of a data directory: frequent runs, with merging, full copies and deletion on a second thread.

That thread only writes files. The next run lists them, so runs never wait for it and one thread alone changes the manifest.
"""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future
from dataclasses import dataclass, field
from functools import partial
from typing import Final

from fauna.backup import upkeep
from fauna.backup.create import BackupWriter, Completed
from fauna.backup.errors import BackupError, Busy, CannotWrite, Stopped
from fauna.backup.manifest import Element, Manifest
from fauna.backup.merging import Unmergeable, merge
from fauna.backup.new_files import NewFiles
from fauna.backup.progress import Watcher, stopping, unwatched
from fauna.backup.secrets import Secret
from fauna.backup.shard_files import OpenDatabase, check_rows, copy_shards
from fauna.backup.target import locked, writing
from fauna.errors import FaunaError
from fauna.stores.store import Store

_LOG = logging.getLogger(__name__)
_LISTING_US: Final = 10 * upkeep.MINUTE_US
_RETRY_S: Final = 60.0
_COPY_RETRY_S: Final = 900.0


@dataclass(frozen=True, slots=True)
class _Prepared:
    """What a step of upkeep leaves for the next run to record."""

    edit: Callable[[Manifest], Manifest] = lambda manifest: manifest
    copies: list[Element] = field(default_factory=list)
    unusable: frozenset[str] = frozenset()


class Archive:
    """The archive of `source` in `store`. One thread at a time calls it.

    problem  why the latest full copy or merge failed, or ""
    """

    def __init__(self, source: OpenDatabase, store: Store, secret: Secret | None, retention_s: float) -> None:
        self._source, self._store, self._secret = source, store, secret
        self._retention_us = round(retention_s * 1e6)
        self._writer: BackupWriter | None = None
        self._step: Future[_Prepared] | None = None
        self._thread: threading.Thread | None = None
        self._cancel = threading.Event()
        self._listed_us = 0
        self._not_before_s: dict[str, float] = {}
        self._problems: dict[str, str] = {}

    @property
    def problem(self) -> str:
        return "; ".join(self._problems.values())

    @property
    def has_prepared(self) -> bool:
        """Whether a run is due even without new commits."""
        return self._step is not None and self._step.done() and self._step.result() != _Prepared()

    def add(self, watcher: Watcher = unwatched) -> Completed:
        """Add a run, as `create.take` does, and start the next step of upkeep."""
        with locked(self._store):
            if self._writer is not None and not self._writer.is_current:
                self._forget()
            try:
                completed = self._add(watcher)
            except Busy:  # a requested backup, or a second server, whose chain the new writer refuses
                self._forget()
                completed = self._add(watcher)
            except BackupError as problem:
                if not isinstance(problem, CannotWrite | Stopped):
                    self._forget()  # the operator may empty the target
                raise
        if self._step is None:
            self._start_step()
        return completed

    def wait(self, timeout_s: float | None = None) -> None:
        """Wait for the current step of upkeep."""
        if self._thread is not None:
            self._thread.join(timeout_s)

    def close(self, timeout_s: float | None = None) -> None:
        """Cancel the current step. A later run deletes its files."""
        self._cancel.set()
        self.wait(timeout_s)

    def _forget(self) -> None:
        """Drop what rests on the known manifest. Another writer may have deleted the files that it did not list."""
        self.close()
        self._cancel = threading.Event()
        self._writer = self._step = None

    def _add(self, watcher: Watcher) -> Completed:
        writer = self._writer = self._writer or BackupWriter(self._source, self._store, self._secret, scheduled=True)
        done = self._step if self._step is not None and self._step.done() else None
        prepared = done.result() if done is not None else _Prepared()
        writer.unusable |= prepared.unusable
        base = upkeep.without_expired(prepared.edit(writer.manifest), self._retention_us, writer.unusable)
        completed = writer.add(watcher, base=base, copies=prepared.copies)
        if done is not None:
            self._step = None
        return completed

    # -- upkeep

    def _start_step(self) -> None:
        assert self._writer is not None
        writer, manifest = self._writer, self._writer.manifest
        files, watcher = writer.new_files(), stopping(unwatched, self._cancel.is_set)
        if self._may("merging") and (runs := upkeep.runs_to_merge(manifest, writer.unusable)):

            def merged() -> _Prepared:
                return _Prepared(partial(upkeep.with_merged, runs=runs, elements=merge(runs, files, watcher)))

            self._start("merging", merged, files, _RETRY_S)
        elif self._may("a full copy") and upkeep.is_copy_due(manifest, self._retention_us):
            self._start("a full copy", partial(self._copied, files, watcher), files, _COPY_RETRY_S)
        # This comes last, because it is due after every run if those are rare.
        elif self._may("deleting old files") and manifest.newest_us >= self._listed_us + _LISTING_US:
            self._listed_us = manifest.newest_us
            self._start("deleting old files", partial(self._swept, writer.sweeper()), files, _RETRY_S)

    def _may(self, what: str) -> bool:
        return time.monotonic() >= self._not_before_s.get(what, 0.0)

    @staticmethod
    def _swept(sweep: Callable[[], frozenset[str]]) -> _Prepared:
        return _Prepared(unusable=sweep())

    def _copied(self, files: NewFiles, watcher: Watcher) -> _Prepared:
        copies = copy_shards(self._source, files, watcher)
        check_rows(self._source, watcher)
        return _Prepared(copies=copies)

    def _start(self, what: str, work: Callable[[], _Prepared], files: NewFiles, retry_s: float) -> None:
        def run() -> None:
            prepared = _Prepared()
            try:
                with writing(self._store):
                    prepared = work()
                self._problems = {name: text for name, text in self._problems.items() if name != what}
            except Exception as problem:  # noqa: BLE001 (the runs go on without upkeep)
                files.discard()
                if isinstance(problem, Unmergeable):
                    prepared = _Prepared(unusable=frozenset([problem.file]))
                if not isinstance(problem, Stopped):
                    self._problems = self._problems | {what: f"{what} failed: {problem}"}
                    self._not_before_s[what] = time.monotonic() + retry_s
                    _LOG.error("archiving: %s failed: %s", what, problem, exc_info=not isinstance(problem, FaunaError))
            step.set_result(prepared)

        step = self._step = Future()
        self._thread = threading.Thread(target=run, name="fauna-archive-upkeep", daemon=True)
        self._thread.start()
