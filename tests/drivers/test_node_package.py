"""The Node package `clients/node`: its own tests, on both servers, and its types."""

from __future__ import annotations

import os
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.harness import Server, faunadb

PACKAGE = Path(__file__).resolve().parents[2] / "clients" / "node"


@pytest.fixture(autouse=True)
def _needs_node() -> None:
    if not shutil.which("node") or not (PACKAGE / "node_modules" / "typescript").is_dir():
        pytest.skip("Node or what the package needs is not installed (make test installs them)")


@pytest.mark.parametrize("suite", ["client", "round_trip"])
def test_on_a_server(server: Server, suite: str) -> None:
    run_suite(server, suite)


def test_secret_columns(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("FAUNADB_MASTER_KEY", "a" * 64)
    with faunadb.start() as server:
        run_suite(server, "secrets")


def run_suite(server: Server, suite: str) -> None:
    address = f"mysql://{server.user}:{server.password}@{server.host}:{server.port}"
    done = subprocess.run(
        ["node", "--test", f"test/{suite}.test.js"], cwd=PACKAGE, env=os.environ | {"FAUNA_DB_TEST": address},
        capture_output=True, text=True, timeout=240, check=False,
    )  # fmt: skip
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.long
def test_types() -> None:
    done = subprocess.run(
        ["node", "node_modules/typescript/bin/tsc", "--project", "test"], cwd=PACKAGE, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stdout


def test_what_is_packed_runs_by_itself(tmp_path: Path) -> None:
    packed = subprocess.run(
        ["npm", "pack", "--silent", "--pack-destination", str(tmp_path)], cwd=PACKAGE, capture_output=True, text=True, check=True
    ).stdout.split()[-1]
    subprocess.run(["tar", "-xzf", packed], cwd=tmp_path, check=True)
    (tmp_path / "package" / "node_modules").symlink_to(PACKAGE / "node_modules")
    names = {path.name for path in (tmp_path / "package").iterdir()}
    assert {"LICENSE", "README.md", "index.d.ts", "lib", "package.json"} <= names
    asked = "const f = require('./package'); console.log(Object.keys(f).join())"
    told = subprocess.run(["node", "-e", asked], cwd=tmp_path, capture_output=True, text=True, check=False)
    assert (told.stdout, told.stderr) == ("connect,shard\n", "")
