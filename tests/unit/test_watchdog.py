"""The watchdog ends a test run that pytest-timeout cannot end."""

import os
import subprocess
import sys

import pytest

from tests.harness.faunadb import ROOT

STUCK = """
import threading, pytest

@pytest.fixture
def blocked_teardown():
    yield
    threading.Event().wait()

def test_cleanup():
    try:
        threading.Event().wait()
    finally:
        threading.Event().wait()

def test_teardown(blocked_teardown):
    assert False
"""


@pytest.mark.parametrize(("test", "frame"), [("test_cleanup", "test_cleanup"), ("test_teardown", "blocked_teardown")])
def test_a_blocked_cleanup_ends_the_run_with_its_stack(tmp_path, test, frame):
    (tmp_path / "test_stuck.py").write_text(STUCK)
    options = ["-p", "pytest_timeout", "-p", "tests.watchdog", "--timeout=2", "-o", "timeout_grace=2"]
    done = subprocess.run(
        [sys.executable, "-m", "pytest", *options, f"test_stuck.py::{test}"],
        cwd=tmp_path,
        env=os.environ | {"PYTHONPATH": str(ROOT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "PYTEST_ADDOPTS": ""},
        capture_output=True,
        text=True,
        timeout=120,
    )
    assert done.returncode == 1 and f"in {frame}" in done.stderr
