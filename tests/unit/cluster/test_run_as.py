"""Running programs as the server's user, who cannot enter the parents of the node's directory."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

import pytest

from fauna.cluster.mariadb.run_as import RunAs


@pytest.mark.skipif(os.geteuid() != 0, reason="only root gives its programs to another user")
def test_a_program_reaches_a_directory_below_one_that_is_closed(tmp_path: Path) -> None:
    (tmp_path / "closed").mkdir(0o700)
    directory = tmp_path / "closed" / "node"
    directory.mkdir()
    (directory / "file").write_text("there")
    user = RunAs.of(directory)
    user.own(directory)
    command = user.command("sh", "-c", f"id --user && cat {user.seen(directory / 'file')}")
    done = subprocess.run(command, capture_output=True, text=True, check=True)
    assert done.stdout.split()[0] != "0" and done.stdout.endswith("there")
