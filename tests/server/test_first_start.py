"""The first start: the files that it creates, and that a failed start creates none."""

from __future__ import annotations

import os
import re
import socket
import subprocess
import sys
from pathlib import Path

import pymysql
import pytest

from tests.harness import faunadb
from tests.harness.faunadb import command, environment
from tests.harness.server import free_port


def without_password() -> dict[str, str]:
    return {name: value for name, value in environment().items() if name != "FAUNADB_ROOT_PASSWORD"}


@pytest.mark.parametrize("flag", ["--port", "--http-port"])
def test_a_taken_port_costs_nothing(tmp_path: Path, flag: str) -> None:
    """No directory is made, and no password that is shown once and lost."""
    with socket.create_server(("127.0.0.1", 0)) as taken:
        line = [*command(tmp_path / "data", free_port()), flag, str(taken.getsockname()[1])]
        ended = subprocess.run(line, capture_output=True, text=True, check=False, cwd=tmp_path, env=without_password())
    assert (ended.returncode, ended.stdout) == (1, "")
    assert re.fullmatch(r"faunadb: cannot listen on .*: Address already in use \(choose another port with .*\)\n", ended.stderr)
    assert os.listdir(tmp_path) == []


def test_a_forgotten_password_is_reset_as_the_guide_says(tmp_path: Path) -> None:
    guide = (faunadb.ROOT / "docs/guide/server.md").read_text(encoding="utf-8")
    (written,) = re.findall(r"^    faunadb (sql --path .* -e \"ALTER USER .*)$", guide, re.MULTILINE)
    with faunadb.start(data=tmp_path / "data") as server:
        server.query("CREATE DATABASE shop")
    subprocess.run(f"{sys.executable} -m fauna {written}", shell=True, check=True, env=without_password(), cwd=tmp_path)
    with faunadb.start(data=tmp_path / "data") as server:
        assert ("shop",) in server.query("SHOW DATABASES", password="secret")
        with pytest.raises(pymysql.OperationalError) as caught:
            server.query("SELECT 1", password="another")
        assert caught.value.args[0] == 1045
