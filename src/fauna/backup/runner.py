"""The server's backup runner, which takes requested and scheduled backups one at a time.

Each requested backup has its own thread, and archiving has one if it is configured.
"""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final, NamedTuple, Protocol

from fauna.backup.create import Completed, OpenDatabase, take
from fauna.backup.directory_lock import must_be_local
from fauna.backup.errors import BackupError, Stopped
from fauna.backup.manifest import BLOCKS, shown_utc
from fauna.backup.progress import Step, Watcher, stopping
from fauna.backup.restorable import Span, shown_spans
from fauna.backup.secrets import Secret
from fauna.errors import FaunaError

_LOG = logging.getLogger(__name__)
_LAST_RUN_S_MAX: Final = 20.0  # how long archiving may delay a shutdown
RUNNING: Final = "running"
DONE: Final = "done"
FAILED: Final = "failed"
STOPPED: Final = "stopped"
NONE: Final = "none"


@dataclass(frozen=True, slots=True)
class Progress:
    """The progress of the latest backup.

    what, done, total, unit            the current step
    number, at, files, blocks, bytes   what the backup added, once it is done
    problem                            the reason for a failure, or what a completed backup lacks
    restorable                         the periods that the completed backup can restore
    """

    state: str = NONE
    target: str = ""
    what: str = ""
    done: int = 0
    total: int = 0
    unit: str = ""
    number: int = 0
    at: str = ""
    files: int = 0
    blocks: int = 0
    bytes: int = 0
    seconds: float = 0.0
    problem: str = ""
    restorable: str = ""


class Added(NamedTuple):
    """The addition that a completed run has made to a backup."""

    number: int
    at_us: int
    files: int
    blocks: int
    bytes: int
    warning: str
    restorable: Sequence[Span]

    @classmethod
    def of(cls, run: Completed) -> Added:
        taken = run.taken
        blocks = sum(each.last - each.first + 1 for each in taken.elements if each.kind == BLOCKS)
        size = sum(each.size for each in taken.elements)
        return cls(taken.number, taken.at_us, len(taken.elements), blocks, size, run.warning, run.restorable)

    def ending(self, progress: Progress, target: Path) -> Progress:
        """Return the progress of the run once it is done."""
        return replace(
            progress, state=DONE, target=str(target), number=self.number, at=shown_utc(self.at_us), files=self.files,
            blocks=self.blocks, bytes=self.bytes, problem=self.warning, restorable=shown_spans(self.restorable),
        )  # fmt: skip


class Subject(Protocol):
    """The database or cluster that is backed up. One thread at a time calls it."""

    def take(self, target: Path, secret: Secret | None, watcher: Watcher, *, full: bool, scheduled: bool) -> Added:
        """Add a run; raise FaunaError, leaving the directory unchanged, if that fails."""

    def archived(self, target: Path, secret: Secret | None) -> Added | None:
        """Return the latest run of the scheduled backup if it is known to have every commit, and otherwise None."""


class _Database:
    """The `Subject` of a standalone server."""

    def __init__(self, source: OpenDatabase) -> None:
        self._source = source
        self._archived: dict[tuple[int, ...], Added] = {}  # the latest scheduled run, by the heights before it

    def take(self, target: Path, secret: Secret | None, watcher: Watcher, *, full: bool, scheduled: bool) -> Added:
        heights, added = self._heights(), Added.of(take(self._source, target, secret, full=full, watcher=watcher))
        if scheduled:
            self._archived = {heights: added}
        return added

    def archived(self, target: Path, secret: Secret | None) -> Added | None:
        return self._archived.get(self._heights())

    def _heights(self) -> tuple[int, ...]:
        return tuple([shard.height for shard in self._source.shards()])


class _SharedProgress:
    """The thread-safe progress of one kind of backup."""

    def __init__(self) -> None:
        self._progress = Progress()
        self._began = 0.0

    def begin(self, target: Path) -> None:
        self._began = time.monotonic()
        self._progress = Progress(RUNNING, str(target))

    def on_step(self, step: Step) -> None:
        self._progress = replace(self._progress, what=step.what, done=step.done, total=step.total, unit=step.unit)

    def end(self, state: str, problem: str) -> None:
        self._progress = replace(self.now(), state=state, problem=problem)

    def complete(self, target: Path, added: Added) -> None:
        self._progress = added.ending(self.now(), target)

    def now(self) -> Progress:
        progress = self._progress
        return replace(progress, seconds=time.monotonic() - self._began) if progress.state == RUNNING else progress


def must_be_on_server(target: Path) -> None:
    """Raise BackupError unless a client's path names one directory of this machine."""
    must_be_local(target)
    if not target.is_absolute():
        raise BackupError(f"'{target}' is relative: give an absolute path on the server's disk, beginning with /")


class Backups:
    """The backups of the instance `source`. A query node replaces `subject` with its cluster."""

    def __init__(self, source: OpenDatabase) -> None:
        self.source = source
        self.subject: Subject = _Database(source)
        self._turn = threading.Lock()  # one backup at a time
        self._lock = threading.Lock()
        self._shared_progress = _SharedProgress()
        self._archive_progress = _SharedProgress()
        self.is_archive_failing = False  # the last scheduled run that has ended did not succeed
        self._stop = threading.Event()
        self._closing = threading.Event()
        self._asked: threading.Thread | None = None
        self._archiver: threading.Thread | None = None
        self._archive_deadline = float("inf")

    def start(self, target: Path, secret: Secret | None, *, full: bool) -> None:
        """Start a backup; raise BackupError if a requested one is running or the path is invalid."""
        must_be_on_server(target)
        with self._lock:
            if self.is_running:
                raise BackupError(f"a backup to '{self._shared_progress.now().target}' is already running")
            if self._closing.is_set():
                raise BackupError("the backup was not started, because the server is stopping")
            self._stop.clear()
            self._shared_progress.begin(target)
            self._asked = threading.Thread(
                target=self._run, args=(target, secret, full), name="fauna-backup", daemon=True
            )  # fmt: skip
            self._asked.start()

    @property
    def is_running(self) -> bool:
        """Whether a requested backup is running."""
        return self._asked is not None and self._asked.is_alive()

    def stop(self) -> None:
        """Cancel the requested backup, leaving the directory unchanged."""
        self._stop.set()

    def progress(self) -> Progress:
        """Return the progress of the latest requested backup."""
        return self._shared_progress.now()

    def archive_progress(self) -> Progress:
        """Return the progress of the latest scheduled backup."""
        return self._archive_progress.now()

    def archive(self, target: Path, interval_s: float, secret: Secret | None) -> None:
        """Start adding to a backup every `interval_s` seconds, if anything has been committed. Raise BackupError for a URL."""
        must_be_local(target)
        self._archiver = threading.Thread(
            target=self._archive, args=(target, interval_s, secret), name="fauna-archiver", daemon=True
        )
        self._archiver.start()

    def close(self, last_run_s: float = _LAST_RUN_S_MAX) -> None:
        """Stop the requested backup, let the archiver add the last commits, and wait for both threads. Idempotent."""
        self._archive_deadline = time.monotonic() + last_run_s
        self._closing.set()
        for thread in (self._asked, self._archiver):
            if thread is not None:
                thread.join()

    # -- threads

    def _run(self, target: Path, secret: Secret | None, full: bool) -> None:
        with self._turn:
            self._take(
                self._shared_progress, target, secret, full=full, stopped=lambda: self._stop.is_set() or self._closing.is_set()
            )

    def _take(
        self, shared: _SharedProgress, target: Path, secret: Secret | None, *, full: bool, stopped: Callable[[], bool]
    ) -> None:  # fmt: skip
        watcher, scheduled = stopping(shared.on_step, stopped), shared is self._archive_progress
        try:
            added = self.subject.take(target, secret, watcher, full=full, scheduled=scheduled)
        except Stopped:
            shared.end(STOPPED, "stopped before completion; the backup directory is unchanged")
        except FaunaError as problem:
            shared.end(FAILED, str(problem))
        except Exception as problem:  # noqa: BLE001
            # A failed backup must not stop the server.
            _LOG.exception("a backup failed")
            shared.end(FAILED, f"internal error, {type(problem).__name__}: {problem}")
        else:
            if added.warning:
                _LOG.warning("%s: %s", target, added.warning)
            shared.complete(target, added)

    def _archive(self, target: Path, interval_s: float, secret: Secret | None) -> None:
        shared = self._archive_progress
        while True:
            is_last = self._closing.is_set()
            with self._turn:
                if (added := self.subject.archived(target, secret)) is not None:
                    shared.complete(target, added)  # another query node may have added it
                else:
                    shared.begin(target)
                    self._take(shared, target, secret, full=False, stopped=lambda: time.monotonic() > self._archive_deadline)
                found = shared.now()
                self.is_archive_failing = found.state != DONE
                if found.state != DONE and is_last:
                    _LOG.error("the latest commits are not archived until the next start: %s", found.problem)
                elif found.state == FAILED:
                    _LOG.error("archiving failed and will be retried in %g s: %s", interval_s, found.problem)
            if is_last:
                return
            self._closing.wait(interval_s)
