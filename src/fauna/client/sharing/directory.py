"""A process's use of a data directory: it owns the directory or joins its owner, for as long as it has connections."""

from __future__ import annotations

import contextlib
import logging
import os
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, Protocol

from fauna.client.memory import MemoryDirectory, is_memory
from fauna.client.sharing import key_proofs
from fauna.client.sharing.messages import Greeting, Options
from fauna.client.sharing.moves import Moved, Remains
from fauna.client.sharing.turns import attempts, in_use, take_over, turn
from fauna.deferred import importing
from fauna.directories import OWNER_SOCKET
from fauna.directories.occupied import holds_database
from fauna.errors import FaunaError, InUse, StartError
from fauna.link.declarations import Declaration
from fauna.link.interface import Answer
from fauna.settings import Settings

if TYPE_CHECKING:
    from fauna.client.sharing.owner import Owner

_LOG: Final = logging.getLogger("fauna")
_LINGER_S: Final = 1.0
_WATCH_S: Final = 0.25
_FILE_BATCH_BYTES: Final = 1 << 16

Functions = Mapping[str, tuple[Declaration, Callable[..., Any]]]
NO_FUNCTIONS: Final[Functions] = {}


class Place(Protocol):
    """The session of an embedded connection, in this process or in another. `call` takes the names of `Seat.CALLS`."""

    def run(self, sql: str, params: Any, stream: bool, as_text: bool) -> Answer: ...
    def call(self, name: str, *args: Any) -> Any: ...
    def interrupt(self) -> None: ...
    @property
    def in_transaction(self) -> bool: ...
    def remains(self) -> Remains: ...
    def close(self) -> None: ...


class Directory:
    """One directory, or one database in memory, for all connections of this process. Thread-safe.

    functions  the Python functions that the process has registered; the mapping is replaced under `declaring`, never changed
    """

    def __init__(self, path: Path) -> None:
        self.path = path
        self.functions = NO_FUNCTIONS
        self.declaring = threading.Lock()
        self._connections = 0
        self._lock = threading.Lock()  # held while the owner is sought, opened or closed
        self._owner: Owner | None = None
        self._memory: MemoryDirectory | None = None
        self._keys: dict[tuple[str, ...], Mapping[str, bytes]] = {}
        self._is_opening = self._has_joined = False
        self._leaver: threading.Thread | None = None  # hands over once `_leaves_s` has come
        self._leaves_s = 0.0
        self._watcher: threading.Thread | None = None

    # ── finding the owner ──

    def place(self, settings: Settings, options: Options, remains: Remains | None, timeout_s: float) -> Place:
        """Open a session, or continue one, in the directory's owner. Become the owner if there is none."""
        if (owner := self._owner) is not None and owner.instance.storage.directory.is_displaced:
            self._close(owner)
        for deadline_s in attempts(timeout_s):
            try:
                with self._lock:
                    joined = None if self._owner else self._join_or_own(settings, options, remains, timeout_s, deadline_s)
                    owner = self._owner
                if joined is not None or owner is not None:
                    return joined or owner.seat(options, remains, _read_file)  # type: ignore[union-attr]
            except InUse, Moved:
                continue
        raise in_use(self.path, timeout_s)

    def _join_or_own(
        self, settings: Settings, options: Options, remains: Remains | None, timeout_s: float, deadline_s: float
    ) -> Place | None:
        path = self.path
        if is_memory(path):
            self._own_in_memory(settings)
            return None
        if os.path.lexists(path / OWNER_SOCKET):
            from fauna.client.sharing.joined import Joined, greet

            if (found := greet(path, deadline_s)) is not None:
                if settings.archive_target and not found[1].archives:
                    if found[1].steps_down:  # only an owner archives
                        found[0].close()
                        take_over(path, settings, partial(self._own, settings))
                        return None
                    _LOG.warning("'%s' is not archived: its owner, process %d, has no archive_target", path, found[1].pid)
                with contextlib.ExitStack() as undo:
                    undo.callback(found[0].close)
                    joined = Joined(path, *found, self._keys_for(found[1], settings), timeout_s, _read_file)
                    joined.start(options, remains)
                    undo.pop_all()
                self._has_joined = True
                return joined
        if remains is not None and not holds_database(path):
            raise StartError(f"'{path}' no longer holds a database")
        with turn(path):
            self._own(settings)
        return None

    def _own(self, settings: Settings) -> None:
        """Open the directory, or have a new process do so. Requires the turn."""
        path = self.path
        if path in _inherited:
            from fauna.client.sharing.stand_in import start_stand_in

            start_stand_in(path, settings)
        else:
            with importing():
                from fauna.client.sharing.owner import open_owner

            self._is_opening = True
            try:
                self._owner = open_owner(path, settings, self._step_down)
            finally:
                self._is_opening = False
            self._owner.listen()

    def _keys_for(self, greeting: Greeting, settings: Settings) -> Mapping[str, bytes]:
        if greeting.keys not in self._keys:
            self._keys[greeting.keys] = key_proofs.keys_of_process(self.path, settings, greeting.keys)
        return self._keys[greeting.keys]

    def _own_in_memory(self, settings: Settings) -> None:
        with importing():
            from fauna.client.sharing.owner import open_owner

        memory = MemoryDirectory()
        try:
            self._owner, self._memory = open_owner(memory.path, settings, None), memory
        except BaseException:
            memory.remove()
            raise

    def watch_owner(self, settings: Settings, options: Options, timeout_s: float) -> None:
        """Start a thread that takes the directory over when its owner has gone, so that the MySQL socket stays open."""
        from fauna.client.sharing.joined import greet

        def watch() -> None:
            while self._connections and not _exiting.is_set():
                with contextlib.suppress(FaunaError, OSError):
                    if self._owner is None and (found := greet(self.path, time.monotonic())) is not None:
                        found[0].close()
                    elif self._owner is None and holds_database(self.path):
                        directory = acquire(self.path)
                        try:
                            directory.place(settings, options._replace(database=None), None, timeout_s).close()
                        finally:
                            directory.release()
                time.sleep(_WATCH_S)

        with _registry:
            if not is_memory(self.path) and (self._watcher is None or not self._watcher.is_alive()):
                self._watcher = _started(watch)

    # ── leaving ──

    def release(self) -> None:
        """Count one connection fewer, and give up the directory after the last.

        Another process's transaction delays only the hand-over, not the caller. A program that opens a connection for each
        request keeps the directory between them while others use it, because a hand-over empties all caches.
        """
        with _registry:
            self._connections -= 1
            if self._connections:
                return
            owner, self.functions = self._owner, NO_FUNCTIONS
            is_shared = self._has_joined if owner is None else self._memory is None and not owner.shut_if_unused()
            now_s = time.monotonic()
            linger_s = _LINGER_S if now_s < _left_s.get(self.path, -_LINGER_S) + _LINGER_S else 0.0
            if is_shared:
                _left_s[self.path] = now_s
            self._leaves_s = now_s + linger_s
            if owner is not None and is_shared and self._leaver is None and not _exiting.is_set():
                self._leaver = _started(self._leave_when_unused, owner)
            leaver = self._leaver
        if owner is None:
            self._forget()
        elif not is_shared:
            self._close(owner)
        elif leaver is not None and not linger_s:
            leaver.join(_LINGER_S)
            if owner.gate.is_shut:
                self._close(owner)

    def _leave_when_unused(self, owner: Owner) -> None:
        def is_wanted() -> bool:
            return not self._connections and time.monotonic() >= self._leaves_s and not _exiting.is_set()

        while True:
            if owner.drain(is_wanted):
                self._close(owner)
            with _registry:
                if self._owner is not owner:
                    return
                if self._connections or _exiting.is_set():
                    self._leaver = None
                    return
            time.sleep(max(self._leaves_s - time.monotonic(), 0.0))

    def _step_down(self, wait_s: float) -> None:
        owner, deadline_s = self._owner, time.monotonic() + wait_s

        def step_down() -> None:
            if owner is not None and owner.drain(lambda: time.monotonic() < deadline_s and not _exiting.is_set()):
                self._close(owner)

        _started(step_down)

    def leave_at_exit(self) -> None:
        owner, warning_due_s = self._owner, time.monotonic() + 2 * _LINGER_S
        if owner is None:
            return
        from fauna.client.sharing.owner import IDLE_S

        def is_wanted() -> bool:
            nonlocal warning_due_s
            if time.monotonic() > warning_due_s:
                _LOG.warning("waiting for other processes to finish their work in '%s'", self.path)
                warning_due_s = float("inf")
            return True

        try:
            with contextlib.suppress(KeyboardInterrupt):
                if not owner.shut_if_unused():
                    owner.drain(is_wanted, IDLE_S)
        finally:
            self._close(owner)

    def _close(self, owner: Owner) -> None:
        with self._lock, contextlib.ExitStack() as steps:
            if self._owner is owner:
                steps.callback(self._closed)
                steps.callback(owner.instance.close)
                owner.dismiss()

    def _closed(self) -> None:
        if self._memory is not None:
            self._memory.remove()
        with _registry:
            self._owner = self._leaver = None
        self._forget()

    def _forget(self) -> None:
        with _registry:
            if not self._connections and self._owner is None and _directories.get(self.path) is self:
                del _directories[self.path]


_registry = threading.Lock()  # guards `_directories`, and the connection count and the leaver of each
_directories: Final[dict[Path, Directory]] = {}
_left_s: Final[dict[Path, float]] = {}  # when this process last closed its connections to a directory that others use
_exiting: Final = threading.Event()
_inherited: Final[dict[Path, Directory]] = {}
"""The directories that a parent had open at a fork. SQLite's state for their files is unusable here, and must not be freed."""


def acquire(path: Path) -> Directory:
    """Count a connection to the directory, until `Directory.release`."""
    with _registry:
        directory = _directories.get(path) or _directories.setdefault(path, Directory(path))
        directory._connections += 1
        return directory


@contextlib.contextmanager
def exiting() -> Iterator[None]:
    """Hand over all directories after the block, which closes this process's connections."""
    _exiting.set()
    try:
        with contextlib.ExitStack() as leaving:
            for directory in list(_directories.values()):
                leaving.callback(directory.leave_at_exit)
            yield
    finally:
        _exiting.clear()


def forget_in_child() -> None:
    """After a fork, keep only the registered functions. The parent remains the owner of what it owns."""
    global _registry
    _registry = threading.Lock()
    _exiting.clear()
    for path, directory in list(_directories.items()):
        if directory._owner is not None or directory._is_opening:
            _inherited.setdefault(path, directory)
        if directory._memory is not None:
            directory._memory.remove()
        _directories[path] = Directory(path)
        _directories[path].functions = NO_FUNCTIONS if is_memory(path) else directory.functions


def _started(work: Callable[..., None], *args: Any) -> threading.Thread:
    thread = threading.Thread(target=work, args=args, name="fauna-hand-over", daemon=True)
    thread.start()
    return thread


def _read_file(name: str) -> Iterator[bytes]:
    """Open a file at once, and return an iterator over its parts."""
    file = open(name, "rb")  # noqa: SIM115 (closed by `parts`)

    def parts() -> Iterator[bytes]:
        with file:
            yield b""
            yield from iter(lambda: file.read(_FILE_BATCH_BYTES), b"")

    next(started := parts())
    return started
