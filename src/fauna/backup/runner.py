"""The server's backup runner, which takes requested backups one at a time, and scheduled ones beside them.

Each requested backup has its own thread, and archiving has one if it is configured.
"""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import nullcontext
from dataclasses import dataclass, replace
from functools import partial
from typing import Final, NamedTuple, Protocol

from fauna.backup.archive import Archive
from fauna.backup.create import Completed, take
from fauna.backup.errors import BackupError, Stopped
from fauna.backup.manifest import BLOCKS, shown_utc
from fauna.backup.progress import Step, Watcher, stopping
from fauna.backup.restorable import Span, shown_spans
from fauna.backup.secrets import Secret
from fauna.backup.shard_files import OpenDatabase
from fauna.backup.target import must_be_outside, store_of
from fauna.errors import FaunaError
from fauna.stores.location import Location
from fauna.stores.store import Store

_LOG = logging.getLogger(__name__)
_LAST_RUN_S_MAX: Final = 20.0  # how long archiving may delay a shutdown
_STOPPING_S: Final = 5.0  # how much longer a request that gets no answer may
_RETRY_S_MAX: Final = 60.0
_LOG_INTERVAL_S: Final = 60.0
RUNNING: Final = "running"
DONE: Final = "done"
FAILED: Final = "failed"
STOPPED: Final = "stopped"
NONE: Final = "none"


@dataclass(frozen=True, slots=True)
class Progress:
    """The progress of the latest backup.

    what, done, total, unit            the current step
    number, files, blocks, bytes       what the backup added, once it is done
    problem                            the reason for a failure, or what a completed backup lacks
    at, restorable                     the time of the last completed run to this target, and the periods that it can restore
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
    upkeep_problem: str = ""

    @classmethod
    def of(cls, run: Completed) -> Added:
        taken = run.taken
        blocks = sum(each.last - each.first + 1 for each in taken.elements if each.kind == BLOCKS)
        size = sum(each.size for each in taken.elements)
        return cls(taken.number, taken.at_us, len(taken.elements), blocks, size, run.warning, run.restorable)

    def ending(self, progress: Progress, target: Store) -> Progress:
        """Return the progress of the run once it is done."""
        return replace(
            progress, state=DONE, target=target.address, number=self.number, at=shown_utc(self.at_us), files=self.files,
            blocks=self.blocks, bytes=self.bytes, problem=self.warning or self.upkeep_problem,
            restorable=shown_spans(self.restorable),
        )  # fmt: skip


class Subject(Protocol):
    """The database or cluster that is backed up. One thread at a time calls it for each target.

    interval_s  the default time between scheduled runs
    """

    interval_s: int

    def take(self, target: Store, secret: Secret | None, watcher: Watcher, *, full: bool) -> Added:
        """Add a run; raise FaunaError, leaving the earlier runs intact, if that fails."""

    def archive(self, target: Store, secret: Secret | None, watcher: Watcher, retention_s: float) -> Added:
        """Add a scheduled run like `take`, and let those that are older than `retention_s` expire. With 0, no moment is lost."""

    def archived(self, target: Store, secret: Secret | None) -> Added | None:
        """Return the latest run of the scheduled backup if no other is due, and otherwise None."""

    def close(self) -> None:
        """Stop any work in the background."""


class _Database:
    """The `Subject` of a standalone server."""

    interval_s = 1

    def __init__(self, source: OpenDatabase) -> None:
        self._source = source
        self._archive: Archive | None = None
        self._archived: dict[tuple[int, ...], Added] = {}  # the latest scheduled run, by the state before it

    def take(self, target: Store, secret: Secret | None, watcher: Watcher, *, full: bool) -> Added:
        return Added.of(take(self._source, target, secret, full=full, watcher=watcher))

    def archive(self, target: Store, secret: Secret | None, watcher: Watcher, retention_s: float) -> Added:
        must_be_outside(target, self._source.directory)
        self._archive = self._archive or Archive(self._source, target, secret, retention_s)
        state, added = self._state(), Added.of(self._archive.add(watcher))
        self._archived = {state: (added := added._replace(upkeep_problem=self._archive.problem))}
        return added

    def archived(self, target: Store, secret: Secret | None) -> Added | None:
        return None if self._archive is None or self._archive.has_prepared else self._archived.get(self._state())

    def close(self) -> None:
        if self._archive is not None:
            self._archive.close(_STOPPING_S)

    def _state(self) -> tuple[int, ...]:
        keys = self._source.row_keys()
        return keys.change if keys is not None else 0, *[shard.height for shard in self._source.shards()]


class _SharedProgress:
    """The thread-safe progress of one kind of backup."""

    def __init__(self) -> None:
        self._progress = Progress()
        self._began = 0.0

    def begin(self, target: Store) -> None:
        self._began = time.monotonic()
        last = self._progress if self._progress.target == target.address else Progress()
        self._progress = Progress(RUNNING, target.address, at=last.at, restorable=last.restorable)

    def on_step(self, step: Step) -> None:
        self._progress = replace(self._progress, what=step.what, done=step.done, total=step.total, unit=step.unit)

    def end(self, state: str, problem: str) -> None:
        self._progress = replace(self.now(), state=state, problem=problem)

    def complete(self, target: Store, added: Added) -> None:
        self._progress = added.ending(self.now(), target)

    def now(self) -> Progress:
        progress = self._progress
        return replace(progress, seconds=time.monotonic() - self._began) if progress.state == RUNNING else progress


def server_store(target: Location) -> Store:
    """Return the store that a client names; raise BackupError unless it is a bucket or an absolute path."""
    store = store_of(target)
    if store.directory is not None and not store.directory.is_absolute():
        raise BackupError(f"'{store}' is relative: give an absolute path on the server's disk, beginning with /")
    return store


class Backups:
    """The backups of the instance `source`. A query node replaces `subject` with its cluster."""

    def __init__(self, source: OpenDatabase) -> None:
        self.source = source
        self.subject: Subject = _Database(source)
        self._archive_target: Store | None = None
        self._archive_turn = threading.Lock()  # one run at a time to that target
        self.archived_us = 0  # the archive has every commit up to this time
        self._lock = threading.Lock()
        self._shared_progress = _SharedProgress()
        self._archive_progress = _SharedProgress()
        self.is_archive_failing = False  # the last scheduled run that has ended did not succeed
        self._stop = threading.Event()
        self._closing = threading.Event()
        self._asked: threading.Thread | None = None
        self._archiver: threading.Thread | None = None
        self._archive_deadline = float("inf")

    def start(self, location: Location, secret: Secret | None, *, full: bool) -> None:
        """Start a backup; raise BackupError if a requested one is running or the path is invalid."""
        target = server_store(location)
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

    def archive(self, target: Store, interval_s: float, retention_s: float, secret: Secret | None) -> None:
        """Start adding to a backup every `interval_s` seconds (0: the subject's default), if anything has been committed."""
        self._archive_target = target
        self._archiver = threading.Thread(
            target=self._archive,
            args=(target, interval_s or self.subject.interval_s, retention_s, secret),
            name="fauna-archiver",
            daemon=True,
        )
        self._archiver.start()

    def close(self, last_run_s: float = _LAST_RUN_S_MAX) -> None:
        """Stop the requested backup, let the archiver add the last commits, and wait for both threads. Idempotent."""
        self._archive_deadline = time.monotonic() + last_run_s
        self._closing.set()
        for thread in (self._asked, self._archiver):
            if thread is not None:
                thread.join(max(self._archive_deadline + _STOPPING_S - time.monotonic(), 0))
                if thread.is_alive():  # it stops at its next step
                    _LOG.error("a backup's target does not answer, so it may lack the latest commits")
        self.subject.close()

    # -- threads

    def _run(self, target: Store, secret: Secret | None, full: bool) -> None:
        is_archive = self._archive_target is not None and _is_same(target, self._archive_target)
        with self._archive_turn if is_archive else nullcontext():
            work = partial(self.subject.take, target, secret, full=full)
            self._take(self._shared_progress, target, work, lambda: self._stop.is_set() or self._closing.is_set())

    def _take(
        self, shared: _SharedProgress, target: Store, work: Callable[[Watcher], Added], stopped: Callable[[], bool]
    ) -> Added | None:
        try:
            added = work(stopping(shared.on_step, stopped))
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
            return added
        return None

    def _archive(self, target: Store, interval_s: float, retention_s: float, secret: Secret | None) -> None:
        shared, logged_s = self._archive_progress, -_LOG_INTERVAL_S
        work = partial(self.subject.archive, target, secret, retention_s=retention_s)
        while True:
            is_last, began_s, cpu_s = self._closing.is_set(), time.monotonic(), time.thread_time()
            with self._archive_turn:
                if (added := self.subject.archived(target, secret)) is not None:
                    shared.complete(target, added)  # another query node may have added it
                else:
                    shared.begin(target)
                    added = self._take(shared, target, work, lambda: time.monotonic() > self._archive_deadline)
            took_s = time.monotonic() - began_s
            if added is not None:
                self.archived_us, wait_s = added.at_us, interval_s - took_s
                if logged_s > 0:
                    _LOG.info("archiving to '%s' works again", target)
                logged_s = -_LOG_INTERVAL_S
            else:
                wait_s = max(interval_s, min(4 * (time.thread_time() - cpu_s), _RETRY_S_MAX))  # a full copy is expensive
                if is_last:
                    _LOG.error("the latest commits are not archived: %s", shared.now().problem)
                elif shared.now().state == FAILED and began_s >= logged_s + _LOG_INTERVAL_S:
                    _LOG.error("archiving failed and will be retried in %.0f s: %s", wait_s, shared.now().problem)
                    logged_s = began_s
            self.is_archive_failing = added is None or bool(added.upkeep_problem)
            if is_last:
                return
            self._closing.wait(max(wait_s, 0.0))


def _is_same(one: Store, other: Store) -> bool:
    if one.directory is not None and other.directory is not None:
        return one.directory.resolve() == other.directory.resolve()
    return str(one) == str(other)
