"""The processes of a local cluster: the file `processes.json`, which the supervisor writes and any process may read."""

from __future__ import annotations

import contextlib
import json
import os
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from fauna.directories import write_private
from fauna.operating_system import wait_for_exit

FILE_NAME: Final = "processes.json"


@dataclass(frozen=True, slots=True)
class Process:
    """A process id with its start time in kernel ticks, which detects reuse of the id."""

    pid: int
    started: int

    @classmethod
    def of(cls, pid: int) -> Process:
        return cls(pid, _started(pid))

    def is_alive(self) -> bool:
        return self.started > 0 and _started(self.pid) == self.started

    def wait_end(self, timeout_s: float) -> bool:
        """Wait for the process to exit; return False on timeout."""
        return wait_for_exit(self.pid, self.is_alive, timeout_s)

    def send(self, signal_number: int) -> bool:
        """Send a signal; return False if the process is gone. A process that reused the id is never signalled."""
        if not self.is_alive():
            return False
        with contextlib.suppress(ProcessLookupError):
            os.kill(self.pid, signal_number)
            return True
        return False


def write_processes(directory: Path, processes: dict[str, Process]) -> None:
    content = {name: [process.pid, process.started] for name, process in processes.items()}
    write_private(directory / FILE_NAME, json.dumps(content).encode())


def read_processes(directory: Path) -> dict[str, Process]:
    """Return the recorded processes that are alive, by program name."""
    try:
        found = json.loads((directory / FILE_NAME).read_bytes())
    except OSError, ValueError:
        return {}
    return {name: process for name, each in found.items() if (process := Process(*each)).is_alive()}


def _started(pid: int) -> int:
    """Return a process's start time, or 0 if it does not exist or is a zombie."""
    try:
        fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    except OSError:
        return 0
    return 0 if fields[0] in "ZX" else int(fields[19])


def server_of_agent(agent: Process) -> Process | None:
    """Return the MariaDB server that a data node's agent has started."""
    for pid in _children(agent.pid):
        if _name(pid) == "mariadbd":
            return Process.of(pid)
        below = server_of_agent(Process.of(pid))
        if below is not None:
            return below
    return None


def _children(pid: int) -> list[int]:
    found: list[int] = []
    with contextlib.suppress(OSError):
        for task in Path(f"/proc/{pid}/task").iterdir():
            with contextlib.suppress(OSError):
                found += map(int, (task / "children").read_text().split())
    return found


def _name(pid: int) -> str:
    try:
        return Path(f"/proc/{pid}/comm").read_text().strip()
    except OSError:
        return ""
