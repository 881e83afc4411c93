"""A runner for an application's commands: unprivileged, in a temporary directory and with a separate environment."""

from __future__ import annotations

import contextlib
import os
import pwd
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.harness import Server

RUN_TIMEOUT_S = 900
STOP_TIMEOUT_S = 30


def unprivileged_user() -> pwd.struct_passwd | None:
    """The user that applications run as: nobody when the tests run as root, otherwise None, which is the tests' own user."""
    return pwd.getpwnam("nobody") if os.geteuid() == 0 else None


def installed(variable: str, program: str) -> Path:
    """The `bin` directory of the virtual environment that `variable` names.  Skips the test unless it has `program`."""
    named = os.environ.get(variable)
    if not named or not Path(named, "bin", program).exists():
        pytest.skip(f"{variable} does not name a virtual environment with {program} (docs/reference/applications.md)")
    return Path(named, "bin").absolute()


@dataclass
class Home:
    """The working and home directory of an application.  Its commands see `environment` and none of the caller's variables."""

    directory: Path
    environment: dict[str, str]

    def write(self, name: str, text: str) -> None:
        path = self.directory / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)

    def log(self, name: str) -> str:
        """The output so far of the command that `running` started under this name."""
        return (self.directory / f"{name}.log").read_text(errors="replace")

    def run(self, *command: str | Path) -> str:
        """Runs a command, which must succeed, and returns its output."""
        with self.running("command", *command) as process:
            status = process.wait(RUN_TIMEOUT_S)
        output = self.log("command")
        assert status == 0, output[-6000:]
        return output

    @contextlib.contextmanager
    def running(self, name: str, *command: str | Path) -> Iterator[subprocess.Popen[bytes]]:
        """Starts a command in a process group of its own, and ends that group afterwards."""
        user = unprivileged_user()
        if user:
            subprocess.run(["chown", "-hR", f"{user.pw_uid}:{user.pw_gid}", self.directory], check=True)
        credentials = {"user": user.pw_uid, "group": user.pw_gid, "extra_groups": []} if user else {}
        with open(self.directory / f"{name}.log", "wb") as log:
            process = subprocess.Popen(
                command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd=self.directory, env=self.environment,
                start_new_session=True, **credentials,
            )  # fmt: skip
        try:
            yield process
        finally:
            process.terminate()
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(STOP_TIMEOUT_S)
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()


@contextlib.contextmanager
def home(programs: Path) -> Iterator[Home]:
    """An empty home whose PATH begins with `programs`.  It is removed afterwards."""
    directory = Path(tempfile.mkdtemp(prefix="fauna-app-"))
    path = f"{programs}{os.pathsep}{os.defpath}"
    try:
        yield Home(directory, {"PATH": path, "HOME": str(directory), "TMPDIR": str(directory), "LANG": "C.UTF-8"})
    finally:
        shutil.rmtree(directory, ignore_errors=True)


@contextlib.contextmanager
def snapshot_isolation(server: Server, value: str) -> Iterator[None]:
    """Sets `innodb_snapshot_isolation` for the connections that are opened inside the block."""
    before = server.query("SELECT @@GLOBAL.innodb_snapshot_isolation")[0][0]
    server.query("SET GLOBAL innodb_snapshot_isolation = %s", (value,))
    try:
        yield
    finally:
        server.query("SET GLOBAL innodb_snapshot_isolation = %s", (before,))
