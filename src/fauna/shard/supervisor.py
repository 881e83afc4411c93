"""A supervisor thread that stops a long pure computation: for KILL, max_statement_time and max_statement_memory.

SQLite's progress handler runs only between two steps, and one call on a value of many megabytes can take a minute.  The
supervisor raises an exception in the calling thread, at its next bytecode.  That is safe only for code that holds no lock and
changes nothing outside of its own values, so no other code may be supervised, unless it is `shielded`.
"""

from __future__ import annotations

import gc
import os
import sys
import threading
import time
from collections.abc import Callable
from functools import wraps
from operator import length_hint
from typing import Any, Final

from fauna.errors import SqlError
from fauna.nodes import mutable
from fauna.shard.interrupt import Watch
from fauna.shard.process_memory import give_back, used_bytes
from fauna.shard.work_meter import SLICE_BYTES, SMALL_BYTES, work_meter_of
from fauna.sqltypes import MustMove

_POLL_INTERVAL_S: Final = 0.02
_GIVEN_BACK_BYTES: Final = 64 << 20
_IMPORT_FRAMES_MAX: Final = 100  # between a module's code and the import that runs it
_IDLE_POLLS: Final = 50  # idle polls after which the thread ends


class _Stop(BaseException):
    """The exception raised in the supervised thread. `except Exception` does not catch it."""


@mutable
class _Call:
    """A supervised call.

    grace    the number of supervisor polls before it can be stopped
    moves    it runs on the event loop, and gets MustMove after its grace period
    grown    its share of the process's growth
    running  an exception may be raised in its thread
    """

    watch: Watch
    grace: int = 0
    moves: bool = False
    grown: int = 0
    running: bool = False
    reason: SqlError | MustMove | None = None


def _raise_in(thread: int, exception: type[BaseException]) -> None:
    import ctypes

    ctypes.pythonapi.PyThreadState_SetAsyncExc(ctypes.c_ulong(thread), ctypes.py_object(exception))


def _is_importing(thread: int) -> bool:
    """Tell whether a module is being loaded: an extension that is interrupted there may never load again."""
    frame = sys._current_frames().get(thread)
    for _ in range(_IMPORT_FRAMES_MAX):
        if frame is None:
            break
        if frame.f_code.co_filename.startswith("<frozen importlib"):
            return True
        frame = frame.f_back
    return False


class _Supervisor:
    def __init__(self) -> None:
        self.forget()

    def forget(self) -> None:
        """Start afresh; a forked process has none of the threads."""
        self._lock = threading.Lock()
        self._calls: dict[int, _Call] = {}
        self._is_started = False

    def run(self, call: _Call, function: Callable[..., Any], arguments: tuple[Any, ...]) -> Any:
        thread = threading.get_ident()
        outer = self._calls.get(thread)
        if outer is not None and outer.running:
            return function(*arguments)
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
            if outer is None:
                del self._calls[thread]
            else:
                self._calls[thread] = outer
            if collects:
                gc.enable()
            if call.grown > _GIVEN_BACK_BYTES:
                give_back()
        assert call.reason is not None
        raise call.reason

    def run_shielded(self, function: Callable[..., Any], arguments: tuple[Any, ...], named: dict[str, Any]) -> Any:
        call = self._calls.get(threading.get_ident())
        if call is None or not call.running:
            return function(*arguments, **named)
        call.running = False
        if call.reason is not None:
            self._await_exception()
        try:
            return function(*arguments, **named)
        finally:
            call.running = True

    @staticmethod
    def _await_exception() -> None:
        """Absorb a pending stop exception after the function has returned, so that it does not hit the caller."""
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
            time.sleep(_POLL_INTERVAL_S)
            before, used = used, used_bytes()
            with self._lock:
                calls = list(self._calls.items())
                idle = 0 if calls else idle + 1
                if idle >= _IDLE_POLLS:
                    self._is_started = False
                    return
            for thread, call in calls:
                call.grown += (used - before) // len(calls)
                call.grace -= 1
                if call.grace < 0:
                    self._stop_if_due(thread, call)

    @staticmethod
    def _stop_if_due(thread: int, call: _Call) -> None:
        reason = call.watch.stop_reason() or call.watch.memory_error(call.grown) or (MustMove() if call.moves else None)
        # No other thread runs between this test and the assignment, so the caller sees `reason` whenever the exception follows.
        if reason is not None and not _is_importing(thread) and call.reason is None and call.running:
            call.reason = reason
            _raise_in(thread, _Stop)


_SUPERVISOR: Final = _Supervisor()
os.register_at_fork(after_in_child=_SUPERVISOR.forget)


def supervised(watch: Watch, function: Callable[..., Any], arguments: tuple[Any, ...]) -> Any:
    """Call a pure function, and raise the error of `watch` within milliseconds when its statement is to stop."""
    return _SUPERVISOR.run(_Call(watch), function, arguments)


def supervised_after(grace_s: float, watch: Watch, function: Callable[..., Any], arguments: tuple[Any, ...], moves: bool) -> Any:
    """Do as `supervised`, but leave a call alone that ends within `grace_s`.  moves: a longer one ends with MustMove."""
    return _SUPERVISOR.run(_Call(watch, round(grace_s / _POLL_INTERVAL_S), moves), function, arguments)


def shielded[**Arguments, Result](function: Callable[Arguments, Result]) -> Callable[Arguments, Result]:
    """Wrap an impure function that supervised code calls: that code is not stopped before the function has returned."""

    @wraps(function)
    def run(*arguments: Arguments.args, **named: Arguments.kwargs) -> Result:
        result: Result = _SUPERVISOR.run_shielded(function, arguments, named)
        return result

    return run


def paced(connection: object, function: Callable[..., Any], cost: int = 1) -> Callable[..., Any]:
    """Wrap a pure callback whose first argument may be a large string.  cost: its work for each byte, relative to the usual."""
    pace = work_meter_of(connection)

    def run(value: Any, *others: Any) -> Any:
        work = length_hint(value) * cost
        if work > SMALL_BYTES:
            pace.spend(work)
            if work >= SLICE_BYTES and pace.watch is not None:
                return supervised(pace.watch, function, (value, *others))
        return function(value, *others)

    return run
