"""A supervisor thread that stops a long call of a pure function: for KILL, max_statement_time and max_statement_memory.

SQLite's progress handler runs only between two steps, and one call on a value of many megabytes can take a minute.  The
supervisor raises an exception in the calling thread, at its next bytecode.  That is safe only for code that holds no lock and
changes nothing outside of its own values, so no other code may be supervised.
"""

from __future__ import annotations

import ctypes
import gc
import os
import sys
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from operator import length_hint
from typing import Any, Final

from fauna.errors import SqlError
from fauna.shard.pace import SLICE_BYTES, SMALL_BYTES, pace_of
from fauna.shard.process_memory import give_back, used_bytes
from fauna.shard.watch import Watch

_LOOK_S: Final = 0.02
_GIVEN_BACK_BYTES: Final = 64 << 20
_IDLE_LOOKS: Final = 50  # after which the thread ends


class _Stop(BaseException):
    """Raised in the supervised thread; no `except Exception` takes it."""


@dataclass(slots=True)
class _Call:
    """grown: its share of the process's growth.  running: an exception may be raised in its thread."""

    watch: Watch
    grown: int = 0
    running: bool = False
    reason: SqlError | None = None


def _raise_in(thread: int, exception: type[BaseException]) -> None:
    ctypes.pythonapi.PyThreadState_SetAsyncExc(ctypes.c_ulong(thread), ctypes.py_object(exception))


class _Supervisor:
    def __init__(self) -> None:
        self.forget()

    def forget(self) -> None:
        """Start afresh; a forked process has none of the threads."""
        self._lock = threading.Lock()
        self._calls: dict[int, _Call] = {}
        self._is_started = False

    def run(self, watch: Watch, function: Callable[..., Any], arguments: tuple[Any, ...]) -> Any:
        thread, call = threading.get_ident(), _Call(watch)
        with self._lock:
            if not self._is_started:
                self._start()
            self._calls[thread] = call
        collects = gc.isenabled()
        gc.disable()  # a collection among millions of new values would hold the interpreter lock for seconds
        try:
            try:
                call.running = True
                return function(*arguments)
            finally:
                call.running = False
                if call.reason is not None:
                    self._await_exception()
        except _Stop:
            call.running = False  # its traceback, and with it all that the function has built, is freed here
        finally:
            del self._calls[thread]
            if collects:
                gc.enable()
            if call.grown > _GIVEN_BACK_BYTES:
                give_back()
        assert call.reason is not None
        raise call.reason

    @staticmethod
    def _await_exception() -> None:
        """The function has ended just as it was stopped: the exception must not hit its caller.  It may be under way already."""
        if sys.exc_info()[0] is not _Stop:
            deadline = time.monotonic() + 1
            while time.monotonic() < deadline:
                time.sleep(0.001)

    def _start(self) -> None:
        try:
            threading.Thread(target=self._supervise, args=(used_bytes(),), name="fauna-supervisor", daemon=True).start()
        except RuntimeError:
            raise MemoryError from None
        self._is_started = True

    def _supervise(self, used: int) -> None:
        idle = 0
        while True:
            time.sleep(_LOOK_S)
            before, used = used, used_bytes()
            with self._lock:
                calls = list(self._calls.items())
                idle = 0 if calls else idle + 1
                if idle >= _IDLE_LOOKS:
                    self._is_started = False
                    return
            for thread, call in calls:
                call.grown += (used - before) // len(calls)
                self._stop_if_due(thread, call)

    @staticmethod
    def _stop_if_due(thread: int, call: _Call) -> None:
        reason = call.watch.stop_reason() or call.watch.memory_error(call.grown)
        # No other thread runs between this test and the assignment, so the caller sees `reason` whenever the exception follows.
        if reason is not None and call.reason is None and call.running:
            call.reason = reason
            _raise_in(thread, _Stop)


_SUPERVISOR: Final = _Supervisor()
os.register_at_fork(after_in_child=_SUPERVISOR.forget)


def supervised(watch: Watch, function: Callable[..., Any], arguments: tuple[Any, ...]) -> Any:
    """Call a pure function, and raise the error of `watch` within milliseconds when its statement is to stop."""
    return _SUPERVISOR.run(watch, function, arguments)


def paced(connection: object, function: Callable[..., Any], cost: int = 1) -> Callable[..., Any]:
    """Wrap a pure callback whose first argument may be a large string.  cost: its work for each byte, relative to the usual."""
    pace = pace_of(connection)

    def run(value: Any, *others: Any) -> Any:
        work = length_hint(value) * cost
        if work > SMALL_BYTES:
            pace.spend(work)
            if work >= SLICE_BYTES and pace.watch is not None:
                return supervised(pace.watch, function, (value, *others))
        return function(value, *others)

    return run
