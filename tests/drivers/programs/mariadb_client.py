"""The `mariadb` command-line client, run as a process."""

from __future__ import annotations

import shutil
import subprocess

import pytest

from tests.harness import Server


def client(
    server: Server, *arguments: str, given: str | None = None, program: str = "mariadb"
) -> subprocess.CompletedProcess[str]:
    if not shutil.which(program):
        pytest.skip(f"{program} is not installed (Debian: mariadb-client)")
    command = [
        program, "--no-defaults", f"--host={server.host}", f"--port={server.port}", f"--user={server.user}", "--protocol=tcp",
        f"--password={server.password}", "--default-character-set=utf8mb4", *arguments,
    ]  # fmt: skip
    return subprocess.run(
        command, input=given, capture_output=True, text=True, errors="surrogateescape", timeout=120, check=False
    )
