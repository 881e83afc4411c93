"""The C extension as it is built outside Linux: without the threads that serve sockets, and with POSIX calls only."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from tests.native.sources import copy_to, without_paths

TESTS = ("tests/unit/test_native.py", "tests/unit/shard/test_group_commit.py", "tests/drivers/test_long_results.py")
LINUX_ONLY = (b"epoll_", b"eventfd", b"fdatasync", b"sem_init", b"sched_getcpu", b"affinity", b"pthread_condattr_setclock")


@pytest.mark.long
def test_it_builds_and_works(tmp_path: Path) -> None:
    copy = copy_to(tmp_path)
    environment = without_paths() | {
        "PYTHONPATH": str(copy / "src"),
        "CFLAGS": "-DFAUNA_PORTABLE -Werror=implicit-function-declaration -g0",
    }
    for arguments in (
        ("tools/compile.py", "--native"),
        ("-m", "pytest", "-xq", "-p", "no:cacheprovider", "-m", "not long", *TESTS),
    ):
        done = subprocess.run([sys.executable, *arguments], cwd=copy, env=environment, capture_output=True, text=True)
        assert done.returncode == 0, done.stdout[-5000:] + done.stderr[-5000:]
    built = (copy / "src" / "fauna" / "native" / "library.abi3.so").read_bytes()
    assert [name for name in LINUX_ONLY if name in built] == []
