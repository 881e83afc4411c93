"""The source distribution and the wheel: their contents, and building the wheel from the source distribution."""

from __future__ import annotations

import os
import re
import subprocess
import sys
import zipfile
from importlib.metadata import version
from pathlib import Path

import pytest

from tools import compile as compiling

ROOT = Path(__file__).resolve().parents[2]


@pytest.fixture(scope="module")
def sources(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The unpacked source distribution of what git knows."""
    if int(version("setuptools").split(".")[0]) < 77:
        pytest.skip("setuptools is older than the build needs (make test installs it)")
    if subprocess.run(["git", "-C", ROOT, "rev-parse"], capture_output=True, check=False).returncode:
        pytest.skip("these are not the files of a git repository")
    clone = tmp_path_factory.mktemp("sources") / "clone"
    subprocess.run(["git", "clone", "--quiet", ROOT, clone], check=True)
    archive = call(clone, "build_sdist")
    subprocess.run(["tar", "-xzf", archive, "-C", clone.parent], check=True)
    return clone.parent / archive.name.removesuffix(".tar.gz")


def run_hook(tree: Path, hook: str, **environment: str) -> subprocess.CompletedProcess[str]:
    """Call a hook of the build backend in `tree`, as pip does."""
    command = [sys.executable, "-c", f"from setuptools import build_meta; print(build_meta.{hook}('dist'))"]
    return subprocess.run(command, cwd=tree, env=os.environ | environment, capture_output=True, text=True, check=False)


def call(tree: Path, hook: str) -> Path:
    """Return what a hook builds."""
    done = run_hook(tree, hook)
    assert done.returncode == 0, done.stdout[-3000:] + done.stderr[-3000:]
    return tree / "dist" / done.stdout.splitlines()[-1]


def test_the_source_distribution_has_what_it_takes(sources: Path) -> None:
    here = {
        path.relative_to(ROOT)
        for path in compiling.SOURCES.rglob("*")
        if path.suffix in (".c", ".h", ".py", ".pyi", ".bin", ".json")
    }
    there = {path.relative_to(sources) for path in sources.rglob("*")}
    known = subprocess.run(["git", "-C", ROOT, "ls-files", "src"], capture_output=True, text=True, check=True).stdout.split()
    assert {path for path in here if str(path) in known} - there == set()
    assert {Path(name) for name in ("README.md", "LICENSE", "tools/compile.py")} <= there


@pytest.mark.parametrize(
    ("compiler", "cause"), [("no-such-compiler", "there is no C compiler"), ("false", "the compiler failed")]
)
def test_a_failed_build_says_what_to_install(sources: Path, compiler: str, cause: str) -> None:
    done = run_hook(sources, "build_wheel", CC=compiler)
    assert done.returncode != 0 and not [*sources.glob("dist/*.whl")]
    assert cause in done.stderr and "apt install gcc" in done.stderr and "Traceback" not in done.stderr


@pytest.mark.long
def test_a_wheel_has_the_extension_and_a_description(sources: Path) -> None:
    built = call(sources, "build_wheel")
    assert "-cp314-abi3-" in built.name
    with zipfile.ZipFile(built) as wheel:
        names = wheel.namelist()
        description = wheel.read(next(name for name in names if name.endswith("/METADATA"))).decode()
    assert [name for name in names if name.endswith(".so")] == ["fauna/native/library.abi3.so"]
    assert [name for name in names if name.endswith((".c", ".h"))] == []
    assert "fauna/py.typed" in names and "fauna/sql/collation_weights/general.bin" in names
    assert "Name: faunasql\n" in description and "\n# FaunaDB\n" in description


@pytest.mark.long
def test_it_is_installed_from_git_and_runs_in_an_empty_directory(tmp_path: Path) -> None:
    (tmp_path / "empty").mkdir()
    subprocess.run([sys.executable, "-m", "venv", tmp_path / "new"], check=True)
    clean = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    pip = [tmp_path / "new/bin/python", "-m", "pip", "install", "--quiet", f"git+file://{ROOT}"]
    subprocess.run(pip, check=True, env=clean, cwd=tmp_path / "empty")
    done = subprocess.run(
        [tmp_path / "new/bin/faunadb", "demo"], capture_output=True, text=True, check=False, env=clean, cwd=tmp_path / "empty"
    )
    assert done.returncode == 0, done.stdout + done.stderr
    assert re.search(r"^All \d+ checks passed\.$", done.stdout, re.MULTILINE)
