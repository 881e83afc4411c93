"""Running the examples of a page as its reader would."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
import sysconfig
from pathlib import Path

import pytest

from tests.harness.faunadb import environment

ROOT = Path(__file__).resolve().parents[2]
SYSTEM_PATH = f"{os.environ['PATH']}:/usr/sbin:/sbin"
# What a page needs besides FaunaDB.
CLUSTER = ("mariadbd", "mariadb-backup", "etcd")
NEEDS = {
    "README.md": CLUSTER,
    "cluster.md": CLUSTER,
    "cluster-history.md": CLUSTER,
    "cluster-shards.md": CLUSTER,
    "backup.md": CLUSTER,
    "accounts.md": ("mariadb-dump",),
    "from-mysql.md": ("mariadb-dump",),
    "server.md": ("mariadb-dump", "curl"),
    "encryption.md": ("openssl",),
    "secrets.md": ("openssl",),
    "sql-over-https.md": ("curl",),
}
PATIENCE_S = 900  # some pages have a dozen commands, and a machine may have much to do
ALONE = ["unshare", "--net", "--pid", "--mount-proc", "--fork", "--kill-child"]


def follow(page: Path, directory: Path, *options: str, node_module: Path | None = None, files: Path | None = None) -> str:
    """Run all examples of a page and return the output. The working directory is empty, or a copy of `files`."""
    if shutil.which("ip") is None or subprocess.run([*ALONE, "true"], capture_output=True, check=False).returncode:
        pytest.skip("this user cannot have a network of its own (unshare --net)")
    missing = [program for program in NEEDS.get(page.name, ()) if not shutil.which(program, path=SYSTEM_PATH)]
    if missing:
        pytest.skip(f"not installed: {', '.join(missing)}")
    (directory / "bin").mkdir()
    (directory / "empty").mkdir()
    if files:
        left_by_runs = shutil.ignore_patterns("data", "auditor", "delivery", "cookies", "node_modules", ".password")
        shutil.copytree(files, directory / "empty", ignore=left_by_runs, dirs_exist_ok=True)
    if node_module:
        (directory / "node_modules").mkdir()
        (directory / "node_modules" / "fauna-db").symlink_to(node_module)
    command = directory / "bin" / "faunadb"
    command.write_text(f'#!/bin/sh\nexec {sys.executable} -m fauna "$@"\n')
    command.chmod(0o755)
    clean = {name: value for name, value in environment().items() if not name.startswith("FAUNADB_")}
    clean["PATH"] = f"{command.parent}:{sysconfig.get_path('scripts')}:{SYSTEM_PATH}"
    if page == ROOT / "README.md":  # the only page with a cluster in CI; the long tests run the default
        clean["FAUNADB_CLUSTER_CHAIN"] = "off"
    clean["PYTHONPATH"] += f":{ROOT}"
    reader = [sys.executable, "-m", "tests.documents.reader", str(page), *options]
    done = subprocess.run(
        [*ALONE, "sh", "-c", 'ip link set lo up; exec "$@"', "sh", *reader],
        capture_output=True, text=True, check=False, cwd=directory / "empty", env=clean,
    )  # fmt: skip
    assert done.returncode == 0, done.stdout[-6000:] + done.stderr[-2000:]
    return done.stdout
