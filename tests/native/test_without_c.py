"""The main tests without the C extension, as on a machine without a compiler.  `FAUNA_COMPILE=0 make test` runs all."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from tests.native.sources import copy_to, without_paths

SHORT = ("-m", "not long")
PARTS = {
    "golden scripts": (*SHORT, "tests/golden/test_scripts.py"),
    "drivers": (*SHORT, "tests/drivers"),
    "sqlalchemy": ("tests/suites/test_suites.py::test_suite[sqlalchemy]",),
    "histories, crashes, tampering": (
        *SHORT,
        "tests/histories",
        "tests/server/test_crash_recovery.py",
        "tests/server/test_tampering.py",
    ),
}


@pytest.mark.long
@pytest.mark.parametrize("part", PARTS)
def test_it_passes(part: str, tmp_path: Path) -> None:
    copy = copy_to(tmp_path)
    environment = without_paths() | {"PYTHONPATH": str(copy / "src")}
    asked = [sys.executable, "-c", "from fauna import native; print(native.compiled())"]
    assert subprocess.run(asked, env=environment, capture_output=True, text=True, check=True).stdout == "None\n"
    run = [sys.executable, "-m", "pytest", "-x", "-q", "-p", "no:cacheprovider", *PARTS[part]]
    done = subprocess.run(run, cwd=copy, env=environment, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout[-5000:] + done.stderr[-5000:]
