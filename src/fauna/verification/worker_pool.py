"""Worker pools for verification: subprocesses, or one in-process worker when there is little to do."""

from __future__ import annotations

import os
import pickle
import queue
import subprocess
import sys
import threading
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, Final, Protocol

from fauna.encryption import keyring
from fauna.operating_system import readable
from fauna.verification.findings import CannotVerify, Stop, Stopped, never
from fauna.verification.work import Setup, ShardView, Worker

Task = tuple[str, tuple[Any, ...]]
_END_S: Final = 10.0
_POLL_INTERVAL_S: Final = 0.2  # interval for polling `stop` while waiting for a result
_SECRETS: Final = frozenset({  # which no worker needs
    "FAUNADB_ROOT_PASSWORD", "FAUNADB_PASSWORD", "FAUNADB_ENCRYPT_KEY", "FAUNADB_BACKUP_PASSPHRASE",
})  # fmt: skip


class WorkerPool(Protocol):
    def open(self) -> list[dict[int, ShardView]]:
        """Return each worker's view of the shards."""
        ...

    def run(self, tasks: Sequence[Task]) -> Iterator[tuple[Task, Any]]:
        """Yield each task with its result, in any order."""
        ...

    def close(self) -> None: ...


class InProcessPool:
    """A pool of one already open worker in this process."""

    def __init__(self, worker: Worker) -> None:
        self.worker = worker

    def open(self) -> list[dict[int, ShardView]]:
        return []

    def run(self, tasks: Sequence[Task]) -> Iterator[tuple[Task, Any]]:
        for task in tasks:
            yield task, self.worker.run(*task)

    def close(self) -> None:
        pass  # the caller owns the worker


class SubprocessPool:
    def __init__(self, setup: Setup, count: int, stop: Stop = never) -> None:
        """Start `count` workers. `open` and `run` raise Stopped once `stop` returns true; the pool must then be closed."""
        self._stop = stop
        source = str(Path(__file__).parents[2])
        path = os.pathsep.join([source, *filter(None, [os.environ.get("PYTHONPATH", "")])])
        environment = {name: value for name, value in os.environ.items() if name not in _SECRETS} | {"PYTHONPATH": path}
        self._processes = [
            subprocess.Popen(
                [sys.executable, "-m", "fauna.verification.worker"], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                env=environment,
            )
            for _ in range(count)
        ]  # fmt: skip
        for process in self._processes:
            self._send(process, keyring.hand_over())
            self._send(process, setup)

    def open(self) -> list[dict[int, ShardView]]:
        for process in self._processes:
            self._send(process, ("open", ()))
        return [self._receive(process) for process in self._processes if self._has_answered(process)]

    def _has_answered(self, process: subprocess.Popen[bytes]) -> bool:
        """Wait until a result can be read and return True. Raise Stopped if `stop` returns true first."""
        assert process.stdout is not None
        while not readable([process.stdout.fileno()], _POLL_INTERVAL_S):
            if self._stop():
                raise Stopped
        return True

    def run(self, tasks: Sequence[Task]) -> Iterator[tuple[Task, Any]]:
        waiting: queue.SimpleQueue[Task] = queue.SimpleQueue()
        answers: queue.SimpleQueue[tuple[Task, Any]] = queue.SimpleQueue()
        for task in tasks:
            waiting.put(task)
        threads = [threading.Thread(target=self._keep_busy, args=(p, waiting, answers), daemon=True) for p in self._processes]
        for thread in threads:
            thread.start()
        for _ in tasks:
            task, answer = self._next(answers)
            if isinstance(answer, Exception):
                raise answer
            yield task, answer
        for thread in threads:
            thread.join()

    def _next(self, answers: queue.SimpleQueue[tuple[Task, Any]]) -> tuple[Task, Any]:
        while not self._stop():
            try:
                return answers.get(timeout=_POLL_INTERVAL_S)
            except queue.Empty:
                pass
        raise Stopped

    def _keep_busy(
        self, process: subprocess.Popen[bytes], waiting: queue.SimpleQueue[Task], answers: queue.SimpleQueue[tuple[Task, Any]]
    ) -> None:
        while True:
            try:
                task = waiting.get_nowait()
            except queue.Empty:
                return
            try:
                self._send(process, task)
                answers.put((task, self._receive(process)))
            except Exception as problem:  # noqa: BLE001 (re-raised in the thread that waits for the result)
                answers.put((task, problem))
                return

    @staticmethod
    def _send(process: subprocess.Popen[bytes], message: Any) -> None:
        assert process.stdin is not None
        try:
            pickle.dump(message, process.stdin)
            process.stdin.flush()
        except OSError:
            raise CannotVerify("a verification worker process exited unexpectedly") from None

    @staticmethod
    def _receive(process: subprocess.Popen[bytes]) -> Any:
        assert process.stdout is not None
        try:
            done, answer = pickle.load(process.stdout)
        except EOFError:
            raise CannotVerify("a verification worker process exited unexpectedly") from None
        if not done:
            raise CannotVerify(f"a verification worker process failed: {answer}")
        return answer

    def close(self) -> None:
        for process in self._processes:
            if process.stdin is not None and process.stdout is not None:
                try:
                    process.stdin.close()
                except OSError:
                    pass  # it has ended
                process.kill()
                process.wait(_END_S)
                process.stdout.close()
