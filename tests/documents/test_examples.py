"""The examples in the READMEs and guides work as written, in order, in an empty directory.

Each page has its own ports and processes, which end with the test.
"""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
import sysconfig
from pathlib import Path

import pytest

from tests.documents.blocks import blocks
from tests.harness.faunadb import environment

ROOT = Path(__file__).resolve().parents[2]
ELSEWHERE = ("web-application.md",)  # its programs are run by tests/dialects/test_web_guide.py
GUIDES = sorted(page for page in (ROOT / "docs" / "guide").glob("*.md") if page.name not in ELSEWHERE)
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
TYPED = ("sh", "sql", "python")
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


@pytest.mark.timeout(PATIENCE_S)
def test_the_readme(tmp_path: Path) -> None:
    said = follow(ROOT / "README.md", tmp_path, "--from", "1")  # the first block installs
    assert "A1\t5\t9.90\n" in said


def test_both_readmes_have_the_same_blocks() -> None:
    one, other = [
        [re.sub(r" +(#|--) .*", "", each.code) for each in blocks(ROOT / page)] for page in ("README.md", "README.zh-CN.md")
    ]
    assert one == other


@pytest.mark.timeout(PATIENCE_S)
@pytest.mark.parametrize(
    "page",
    [pytest.param(page, id=page.stem, marks=[pytest.mark.long] if CLUSTER == NEEDS.get(page.name) else []) for page in GUIDES],
)
def test_a_guide(page: Path, tmp_path: Path) -> None:
    if all(each.reason or each.language not in TYPED for each in blocks(page)):
        pytest.skip("nothing in it is to be typed")
    follow(page, tmp_path, "--server")


def test_the_readme_of_the_node_package(tmp_path: Path) -> None:
    package = ROOT / "clients" / "node"
    if not shutil.which("node") or not (package / "node_modules" / "mysql2").is_dir():
        pytest.skip("Node or mysql2 is not installed (make test installs them)")
    said = follow(package / "README.md", tmp_path, "--server", "--from", "1", node_module=package)  # the first block installs
    assert "sku: 'A1'" in said


def test_few_blocks_are_left_out() -> None:
    left_out = [each.reason for page in GUIDES for each in blocks(page) if each.reason]
    assert len(left_out) < 15


@pytest.mark.long
def test_the_first_commands_install_it(tmp_path: Path) -> None:
    subprocess.run(["git", "clone", "--quiet", str(ROOT), str(tmp_path / "clone")], check=True)
    clean = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    text = "set -e\n" + blocks(ROOT / "README.md")[0].code
    done = subprocess.run(["bash", "-c", text], capture_output=True, text=True, check=False, cwd=tmp_path / "clone", env=clean)
    assert done.returncode == 0, done.stdout + done.stderr
    assert re.search(r"^All \d+ checks passed\.$", done.stdout, re.MULTILINE)
