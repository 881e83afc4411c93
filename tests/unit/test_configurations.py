"""`make test` runs every case of a test with several configurations exactly once, and `make test-long` runs all."""

import os
import subprocess
import sys

from tests.harness.faunadb import ROOT

TESTS = """
import pytest

pytestmark = pytest.mark.configurations("shards")

@pytest.fixture(params=[pytest.param(1, marks=pytest.mark.long), 2, 4])
def shards(request):
    return request.param

@pytest.mark.parametrize("case", [[n] for n in range(20)])
def test_repeated(shards, case): ...

@pytest.mark.parametrize("other", "ab")
def test_plain(other): ...
"""


def collected(directory, *options):
    done = subprocess.run(
        [sys.executable, "-m", "pytest", "-p", "tests.configurations", "--collect-only", "-q", *options],
        cwd=directory,
        env=os.environ
        | {"PYTHONPATH": str(ROOT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "PYTEST_ADDOPTS": "", "FAUNA_TEST_FULL": "0"},
        capture_output=True,
        text=True,
        check=True,
    )
    return [line.partition("[")[2].rstrip("]") for line in done.stdout.splitlines() if line.startswith("test_it.py::")]


def test_each_case_runs_in_one_configuration(tmp_path):
    (tmp_path / "test_it.py").write_text(TESTS)
    (tmp_path / "pytest.ini").write_text("[pytest]\nmarkers =\n  long\n  configurations\n")
    *repeated, first, second = collected(tmp_path, "-m", "not long")
    assert (first, second) == ("a", "b")
    assert sorted(name.split("-")[1] for name in repeated) == sorted(f"case{n}" for n in range(20))
    assert {name.split("-")[0] for name in repeated} == {"2", "4"}
    assert len(collected(tmp_path)) == 62
