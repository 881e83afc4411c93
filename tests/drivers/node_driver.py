"""A runner for the Node.js client scripts in `node/`."""

from __future__ import annotations

import json
import shutil
import subprocess
from pathlib import Path
from typing import Any

import pytest

from tests.harness import Server

NODE = Path(__file__).parent / "node"


def run(script: str, server: Server, *arguments: str, password: str = "") -> Any:
    """Run a script and return its last output line as JSON.  Skip the test if Node or the drivers are missing."""
    if not shutil.which("node") or not (NODE / "node_modules" / "mariadb").is_dir():
        pytest.skip("Node or its drivers are not installed (make test installs them)")
    told = subprocess.run(
        ["node", script, server.host, str(server.port), server.user, password or server.password, *arguments],
        cwd=NODE, capture_output=True, text=True, timeout=120, check=False,
    )  # fmt: skip
    assert told.returncode == 0, told.stderr
    return json.loads(told.stdout.splitlines()[-1])
