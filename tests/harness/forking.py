"""Starts FaunaDB processes by forking a process that has already imported the package.

The tests start over a thousand processes, and importing takes most of each start. While `forked_starts` is active,
`subprocess.Popen` sends an allow-list of command lines to tests/startup/fork_server.py. The result is a real child process with
its own pid, descriptors, environment and exit status, so signals and `kill -9` work as usual. Any other command is executed.

Forked processes share the values that modules compute at import. A test that measures start-up or memory, or depends on such a
value, is marked `real_start`. FAUNA_TEST_FORK=0 turns forking off, as `make test-long` does.
"""

from __future__ import annotations

import contextlib
import ctypes
import inspect
import json
import os
import signal
import socket
import subprocess
import sys
import threading
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any
from unittest import mock

ROOT = Path(__file__).resolve().parents[2]
MODULES = ("fauna", "tests.router.query_node", "tests.backup.killed", "tests.harness.program")
_READ_AFTER_IMPORT = ("FAUNADB_", "PYTEST_", "MYSQL_", "PYTHONUNBUFFERED", "PYTHONPATH")
_PR_SET_PDEATHSIG = 1
_PR_SET_CHILD_SUBREAPER = 36
_FORK_S_MAX = 60
_LIBC = ctypes.CDLL(None)
_EXECUTE = subprocess.Popen._execute_child
_SIGNATURE = inspect.signature(_EXECUTE)


def end_with_parent() -> None:
    """Have the kernel kill this new process when its parent ends, so that an interrupted run leaves no server."""
    _LIBC.prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)


def _startup_state(environment: Mapping[str, str]) -> tuple[dict[str, str], set[str]]:
    """Return the part of an environment that can affect the interpreter's start or an import."""
    variables = {name: value for name, value in environment.items() if not name.startswith(_READ_AFTER_IMPORT)}
    paths = {path for path in environment.get("PYTHONPATH", "").split(os.pathsep) if path}
    return variables, paths | {str(ROOT / "src")}


class ForkServer:
    """The connection to one fork server, which starts on first use with the environment of the test run."""

    def __init__(self) -> None:
        self._environment = dict(os.environ)
        self._owner = os.getpid()
        self._lock = threading.Lock()
        self._running: tuple[subprocess.Popen[bytes], socket.socket] | None = None

    def accepts(self, call: dict[str, Any]) -> bool:
        arguments = call["args"]
        return (
            isinstance(arguments, (list, tuple))
            and len(arguments) > 2
            and list(arguments[:2]) == [sys.executable, "-m"]
            and arguments[2] in MODULES
            and os.getpid() == self._owner
            and call["preexec_fn"] in (None, end_with_parent)
            and not any(call[name] for name in ("executable", "shell", "pass_fds", "uid", "gid", "gids"))
            and (call["umask"], call["process_group"]) == (-1, -1)
            and not any(map(os.isatty, _standard_descriptors(call)))
            and _startup_state(os.environ if call["env"] is None else call["env"]) == _startup_state(self._environment)
            and sum(len(os.fspath(argument)) for argument in arguments) < 8192
        )

    def fork(self, call: dict[str, Any]) -> int:
        """Start the process and return its pid. This process adopts it, so that it can wait for it."""
        umask = os.umask(0o022)
        os.umask(umask)
        request = {
            "module": call["args"][2],
            "arguments": [os.fspath(argument) for argument in call["args"][3:]],
            "environment": dict(os.environ if call["env"] is None else call["env"]),
            "cwd": os.path.abspath(call["cwd"] or "."),
            "umask": umask,
            "new_session": call["start_new_session"],
            "ends_with_parent": call["preexec_fn"] is not None,
            "parent": self._owner,
        }
        with self._lock:
            _, channel = self._running = self._running or self._start()
            _LIBC.prctl(_PR_SET_CHILD_SUBREAPER, 1)
            try:
                socket.send_fds(channel, [json.dumps(request).encode()], _standard_descriptors(call))
                return int(channel.recv(32))
            finally:
                _LIBC.prctl(_PR_SET_CHILD_SUBREAPER, 0)

    def _start(self) -> tuple[subprocess.Popen[bytes], socket.socket]:
        ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        path = os.pathsep.join(filter(None, [str(ROOT / "src"), self._environment.get("PYTHONPATH")]))
        with theirs:
            process = subprocess.Popen(
                [sys.executable, ROOT / "tests/startup/fork_server.py", str(theirs.fileno())],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                pass_fds=[theirs.fileno()],
                env=self._environment | {"PYTHONPATH": path},
            )
        ours.settimeout(_FORK_S_MAX)
        return process, ours

    def close(self) -> None:
        if self._running is not None:
            process, channel = self._running
            channel.close()
            process.kill()
            process.wait()


def _standard_descriptors(call: dict[str, Any]) -> list[int]:
    return [number if call[name] == -1 else call[name] for number, name in enumerate(("p2cread", "c2pwrite", "errwrite"))]


@contextlib.contextmanager
def forked_starts(server: ForkServer) -> Iterator[None]:
    """Make `subprocess.Popen` use the fork server for the command lines that it accepts."""

    def execute(process: Any, *arguments: Any) -> None:
        call = _SIGNATURE.bind(process, *arguments).arguments
        if not server.accepts(call):
            _EXECUTE(process, *arguments)
            return
        process.pid, process._child_created = server.fork(call), True
        process._close_pipe_fds(*(call[name] for name in ("p2cread", "p2cwrite", "c2pread", "c2pwrite", "errread", "errwrite")))

    with mock.patch.object(subprocess.Popen, "_execute_child", execute):
        yield
