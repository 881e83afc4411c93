"""The coordination of what rewrites stored blocks: one transaction at a time, and the thread that packs in the background."""

from __future__ import annotations

import contextlib
import logging
import threading
import time
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Final

from fauna.shard.interrupt import Watch

if TYPE_CHECKING:
    from fauna.shard.sqlite.parts import ShardParts

_LOG: Final = logging.getLogger(__name__)
_POLL_INTERVAL_S: Final = 0.1
_FIRST_ROUND_S: Final = 1.0  # a shorter program imports nothing for packing
_ROUND_S: Final = 5.0  # also the least age of a packed block, so that followers and streams read unpacked ones
_RETRY_S: Final = 600.0
# The pause after a step, as a multiple of its processor time. A busy process gives packing 2 % of its time, and more only
# once a round has lasted so long that the unpacked blocks would otherwise pile up.
_REST_IF_IDLE: Final = 1
_REST_IF_BUSY: Final = 49
_REST_IF_BEHIND: Final = 3
_BEHIND_S: Final = 60.0
_BUSY_SHARE: Final = 0.25  # of a processor, used by the other threads
_PAUSE_S: Final = 0.1  # between two looks at that
_FREE_BYTES_MIN: Final = 64 << 20  # the rest of a disk is left to commits


@contextlib.contextmanager
def held(lock: threading.Lock, stop: Callable[[], bool]) -> Iterator[bool]:
    """Wait for a lock and hold it. Yield False if `stop` returns true first."""
    while not (is_held := lock.acquire(timeout=_POLL_INTERVAL_S)) and not stop():
        pass
    try:
        yield is_held
    finally:
        if is_held:
            lock.release()


class Rewriting:
    """The rewriting of one shard's blocks. Its thread starts with the first commit, and sleeps while there are none."""

    def __init__(self, shard: ShardParts) -> None:
        self._shard = shard
        self._lock, self._starting = threading.Lock(), threading.Lock()
        self._has_grown, self._stopping = threading.Event(), threading.Event()
        self._runner: threading.Thread | None = None
        self._watch = Watch()
        self._round_s = 0.0  # when the thread began its round
        self._worked_s = 0.0  # its processor time when it began its step

    def alone(self, stop: Callable[[], bool]) -> contextlib.AbstractContextManager[bool]:
        """Keep others from packing and pruning, from a step's first read to its commit. The value is as for `held`."""
        return held(self._lock, stop)

    def grown(self, before: int) -> None:
        """Note that the file's chain has grown from this height."""
        if not self._has_grown.is_set():
            self._has_grown.set()
            with self._starting, contextlib.suppress(RuntimeError):  # out of threads, or the interpreter is exiting
                if self._runner is None and self._shard.engine.threads and not self._stopping.is_set():
                    runner = threading.Thread(target=self._run, args=(before,), name="fauna-packer", daemon=True)
                    runner.start()
                    self._runner = runner

    def close(self) -> None:
        """Stop after the current transaction, if any."""
        with self._starting:
            self._stopping.set()
        self._has_grown.set()
        self._watch.interrupt()
        if self._runner is not None:
            self._runner.join()

    def _run(self, aged: int) -> None:
        """Pack in rounds, each up to the height that the chain had before the pause."""
        pause_s = _FIRST_ROUND_S
        while not self._stopping.wait(pause_s):
            pause_s = _ROUND_S if self._pack(aged) else _RETRY_S
            self._has_grown.clear()
            if aged == self._shard.file.height and pause_s == _ROUND_S and not self._stopping.is_set():
                self._has_grown.wait()
            aged = self._shard.file.height

    def _pack(self, last: int) -> bool:
        from fauna.shard.sqlite.chain.packer import pack_blocks

        self._round_s, self._worked_s = time.monotonic(), time.thread_time()
        try:
            pack_blocks(self._shard, last, whole=False, stop=self._must_stop, rest=self._rest, watch=self._watch)
        except Exception as problem:  # noqa: BLE001 (a full disk, a damaged block: it is tried again)
            if not self._stopping.is_set():
                _LOG.warning("the history of shard %d could not be packed; will retry: %s", self._shard.number, problem)
            return False
        return True

    def _must_stop(self) -> bool:
        return self._stopping.is_set() or self._shard.engine.space.free_bytes() < _FREE_BYTES_MIN

    def _rest(self) -> None:
        self._shard.make_room()
        worked_s, begun_s = time.thread_time() - self._worked_s, time.monotonic()
        end_s = begun_s + worked_s * (_REST_IF_BEHIND if begun_s - self._round_s > _BEHIND_S else _REST_IF_BUSY)
        pause_s = worked_s * _REST_IF_IDLE
        while pause_s > 0 and self._is_busy_during(pause_s):
            pause_s = min(end_s - time.monotonic(), _PAUSE_S)
        self._worked_s = time.thread_time()

    def _is_busy_during(self, pause_s: float) -> bool:
        """Pause, and return whether the process has worked meanwhile."""
        used_s = time.process_time()
        return not self._stopping.wait(pause_s) and time.process_time() - used_s > _BUSY_SHARE * pause_s
