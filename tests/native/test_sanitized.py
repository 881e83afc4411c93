"""The tests of the C extension under the address and undefined-behaviour sanitizers, which stop at the first error."""

from __future__ import annotations

import re
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Final

import pytest

from tests.native.sources import ROOT, copy_to, without_paths

SANITIZED: Final = "-fsanitize=address,undefined -fno-sanitize-recover=all -fno-omit-frame-pointer"
USES_IT: Final = re.compile(r"fauna import native|fauna\.native")
SAID_S: Final = 3600


def files_about_it() -> list[str]:
    """Return the test files that use the C extension directly or through relay threads, and the others of this package."""
    found = [path for path in (ROOT / "tests" / "unit").rglob("test_*.py") if USES_IT.search(path.read_text("utf-8"))]
    found += [path for path in Path(__file__).parent.glob("test_*.py") if path != Path(__file__)]
    found += (ROOT / "tests" / "router").rglob("test_relay*.py")
    return [str(path.relative_to(ROOT)) for path in sorted(found)]


def runtime(name: str) -> str:
    """The sanitizer's library, which has to be there before Python."""
    found = subprocess.run(["gcc", f"-print-file-name={name}"], capture_output=True, text=True, check=True).stdout.strip()
    if not Path(found).is_absolute():
        pytest.skip(f"not installed: {name} (Debian: libgcc-dev)")
    return found


@pytest.mark.long
@pytest.mark.skipif(shutil.which("gcc") is None, reason="not installed: gcc")
def test_nothing_is_found(tmp_path: Path) -> None:
    copy, plain = copy_to(tmp_path), without_paths()
    made = subprocess.run(
        [sys.executable, "tools/compile.py", "--native"],
        cwd=copy,
        env=plain | {"CC": "gcc", "CFLAGS": SANITIZED},
        capture_output=True,
        text=True,
    )
    assert (copy / "src" / "fauna" / "native" / "library.abi3.so").exists(), made.stdout + made.stderr
    watched = {
        "LD_PRELOAD": f"{runtime('libasan.so')} {runtime('libubsan.so')}",
        "ASAN_OPTIONS": f"detect_leaks=0:log_path={tmp_path}/found",  # Python leaves much behind when it ends
        "UBSAN_OPTIONS": f"print_stacktrace=1:log_path={tmp_path}/found",
        "PYTHONMALLOC": "malloc",  # so that the ends of Python's strings are known too
    }
    loaded = [sys.executable, "-c", "import sys, fauna.native.library; print(sys.modules['fauna.native.library'].__file__)"]
    told = subprocess.run(loaded, cwd=copy / "src", env=plain | watched, capture_output=True, text=True)
    assert told.stdout.startswith(str(copy)), told.stderr
    run = [sys.executable, "-m", "pytest", "-x", "-q", "-p", "no:cacheprovider", "-m", "not long", *files_about_it()]
    done = subprocess.run(run, cwd=copy, env=plain | watched, capture_output=True, text=True, timeout=SAID_S)
    found = [path.read_text("utf-8", "replace") for path in sorted(tmp_path.glob("found*"))]
    assert found == [] and done.returncode == 0, "\n".join([*found, done.stdout[-5000:], done.stderr[-5000:]])
