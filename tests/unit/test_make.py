"""`make` on a fresh clone."""

from __future__ import annotations

import os
import re
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]


def fresh_clone(directory: Path) -> Path:
    subprocess.run(["git", "clone", "--quiet", str(ROOT), str(directory / "clone")], check=True)
    return directory / "clone"


@pytest.fixture(autouse=True)
def _needs_git() -> None:
    if subprocess.run(["git", "-C", str(ROOT), "rev-parse"], capture_output=True, check=False).returncode:
        pytest.skip("these are not the files of a git repository")


@pytest.mark.parametrize("target", ["demo", "install", "serve", "test", "bench"])
def test_the_compiler_is_installed_before_it_is_needed(tmp_path: Path, target: str) -> None:
    asked = subprocess.run(["make", "--dry-run", target], capture_output=True, text=True, check=True, cwd=fresh_clone(tmp_path))
    assert asked.stdout.index("system_packages.sh compile") < asked.stdout.index("tools/compile.py --native")


@pytest.mark.long
def test_the_demo_runs_in_a_fresh_clone(tmp_path: Path) -> None:
    clone = fresh_clone(tmp_path)
    done = subprocess.run(["make", "demo"], capture_output=True, text=True, check=False, cwd=clone)
    assert done.returncode == 0, done.stdout + done.stderr
    assert re.search(r"^All \d+ checks passed\.$", done.stdout, re.MULTILINE)


def test_a_quiet_command_is_heard_of_while_it_runs_and_when_it_fails() -> None:
    script = "echo begun; sleep 5; echo broken >&2; exit 3"
    done = subprocess.run([ROOT / "tools/quietly.sh", "working", "sh", "-c", script], capture_output=True, text=True, check=False)
    assert done.returncode == 3
    assert re.match(r"working\n +\d+ s  begun\n", done.stdout)
    assert done.stderr == "begun\nbroken\n"


def test_a_quiet_command_s_line_is_cut_to_whole_characters() -> None:
    script = "echo " + "x" * 99 + "━━━; sleep 3"
    done = subprocess.run(
        [ROOT / "tools/quietly.sh", "working", "sh", "-c", script],
        capture_output=True,
        check=True,
        env={**os.environ, "LC_ALL": "C"},
    )
    assert "x" * 99 + "\n" in done.stdout.decode()
