"""A thread pool that works until the process ends.

`ThreadPoolExecutor` refuses work once the main thread has returned. An embedded database still runs statements then: those of
the program's other threads, and those of other processes while it hands over its directory.
"""

from __future__ import annotations

import threading
from collections.abc import Callable
from concurrent.futures import Executor, Future
from functools import partial
from queue import SimpleQueue
from typing import Any


class DaemonPool(Executor):
    """A pool of at most `threads` daemon threads, which are started on demand."""

    def __init__(self, threads: int, name: str) -> None:
        self._threads_max, self._name = threads, name
        self._threads: list[threading.Thread] = []
        self._queue: SimpleQueue[tuple[Future[Any], Callable[[], Any]] | None] = SimpleQueue()
        self._idle = threading.Semaphore(0)
        self._lock = threading.Lock()
        self._is_shut = self._cancels = False

    def submit[**P, T](self, work: Callable[P, T], /, *args: P.args, **named: P.kwargs) -> Future[T]:
        future: Future[T] = Future()
        with self._lock:
            if self._is_shut:
                raise RuntimeError("the thread pool is shut down")
            if not self._idle.acquire(False) and len(self._threads) < self._threads_max:
                thread = threading.Thread(target=self._work, name=f"{self._name}_{len(self._threads)}", daemon=True)
                thread.start()
                self._threads.append(thread)
            self._queue.put((future, partial(work, *args, **named)))
        return future

    def _work(self) -> None:
        while self._run(self._queue.get()):
            self._idle.release()

    def _run(self, task: tuple[Future[Any], Callable[[], Any]] | None) -> bool:
        if task is None:
            return False
        future, work = task
        if self._cancels:
            future.cancel()
        if future.set_running_or_notify_cancel():
            try:
                future.set_result(work())
            except BaseException as problem:  # noqa: BLE001 (raised by `Future.result`)
                future.set_exception(problem)
        return True

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        with self._lock:
            self._is_shut, self._cancels = True, cancel_futures
            for _ in self._threads:
                self._queue.put(None)
        for thread in self._threads if wait else ():
            thread.join()
