"""The examples in the READMEs and guides work as written, in order, in an empty directory.

Each page has its own ports and processes, which end with the test.
"""

from __future__ import annotations

import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.documents.blocks import blocks
from tests.documents.following import CLUSTER, NEEDS, PATIENCE_S, ROOT, follow

ELSEWHERE = ("web-application.md",)  # its programs are run by tests/dialects/test_web_guide.py
GUIDES = sorted(page for page in (ROOT / "docs" / "guide").glob("*.md") if page.name not in ELSEWHERE)
TYPED = ("sh", "sql", "python")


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
