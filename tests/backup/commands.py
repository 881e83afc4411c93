"""The command line, run as a process."""

from __future__ import annotations

import subprocess
import sys

from tests.harness import Server, faunadb


def faunadb_command(*arguments: str, server: Server | None = None, **variables: str) -> subprocess.CompletedProcess[str]:
    environment = faunadb.environment() | variables
    if server is not None:
        arguments = (*arguments, "--port", str(server.port))
        environment["FAUNADB_PASSWORD"] = server.password
    done = subprocess.run(
        [sys.executable, "-m", "fauna", *arguments], capture_output=True, text=True, check=False, timeout=120, env=environment,
        stdin=subprocess.DEVNULL, cwd="/",
    )  # fmt: skip
    assert "Traceback" not in done.stderr
    return done
