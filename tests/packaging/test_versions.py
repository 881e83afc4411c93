"""The supported range of versions: the newest Python, the oldest dependencies, and the oldest and newest Django.

Each test installs an environment of its own and runs a part of the suite in it.
"""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

pytestmark = pytest.mark.long

ROOT = Path(__file__).resolve().parents[2]
NEWEST_PYTHON = "3.15"
DEPENDENCIES = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["dependencies"]
TEST_TOOLS = ("pytest", "pytest-timeout", "hypothesis")
COMMAND_LINE_TESTS = (
    "tests/demo",
    "tests/unit/test_cli.py",
    "tests/unit/test_shell_commands.py",
    "tests/unit/test_first_start.py",
)
DJANGO_TESTS = ("tests/dialects/test_django.py",)


def oldest(requirement: str) -> str:
    """Pin a requirement to the release series of its lower bound."""
    return re.sub(r">=([\d.]+).*", r"==\1.*", requirement)


@pytest.fixture(scope="module")
def newest_python(tmp_path_factory: pytest.TempPathFactory) -> str:
    found = shutil.which(f"python{NEWEST_PYTHON}")
    if found and subprocess.run([found, "-V"], capture_output=True, check=False).returncode == 0:
        return found
    if not shutil.which("micromamba"):
        pytest.skip(f"needs python{NEWEST_PYTHON}, or micromamba to install it")
    prefix = tmp_path_factory.mktemp("python") / "prefix"
    channel = ("--override-channels", "--channel", "conda-forge")
    subprocess.run(
        ["micromamba", "create", "--yes", "--quiet", "--prefix", prefix, *channel, f"python={NEWEST_PYTHON}"], check=True
    )
    return str(prefix / "bin" / "python")


def run_tests(directory: Path, python: str, requirements: list[str], tests: tuple[str, ...]) -> None:
    subprocess.run([python, "-m", "venv", directory / "venv"], check=True)
    installed = directory / "venv" / "bin" / "python"
    subprocess.run([installed, "-m", "pip", "install", "--quiet", *requirements, *TEST_TOOLS], check=True)
    done = subprocess.run(
        [installed, "-m", "pytest", "-q", "-m", "not long", "-p", "no:cacheprovider", f"--basetemp={directory / 'tmp'}", *tests],
        cwd=ROOT, env=os.environ | {"PYTHONPATH": str(ROOT / "src")}, capture_output=True, text=True, check=False,
    )  # fmt: skip
    assert done.returncode == 0 and " passed" in done.stdout, done.stdout[-8000:] + done.stderr[-2000:]


def test_the_newest_python_and_django(tmp_path: Path, newest_python: str) -> None:
    run_tests(tmp_path, newest_python, [*DEPENDENCIES, "Django"], COMMAND_LINE_TESTS + DJANGO_TESTS)


def test_the_oldest_dependencies_and_django(tmp_path: Path) -> None:
    run_tests(tmp_path, sys.executable, [*map(oldest, DEPENDENCIES), "Django==5.2.*"], COMMAND_LINE_TESTS + DJANGO_TESTS)
