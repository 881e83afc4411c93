"""Databases in memory: private or shared by name, and gone when they are closed."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest

import fauna
from fauna import database
from fauna.client import memory


@pytest.fixture
def root(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Provide a private parent directory for the databases' directories."""
    monkeypatch.setattr(memory, "_root", lambda: tmp_path)
    monkeypatch.chdir(tmp_path)
    return tmp_path


def test_each_has_its_own(root: Path) -> None:
    with database.connect(path=":memory:", database="d") as one, fauna.connect(path=":memory:", database="d") as other:
        one.execute("CREATE TABLE t (id INT PRIMARY KEY)")
        cursor = other.cursor()
        cursor.execute("SHOW TABLES")
        assert cursor.fetchall() == []
        assert len(list(root.iterdir())) == 2
        assert not (root / ":memory:").exists()
    assert list(root.iterdir()) == []


def test_shared_by_name(root: Path) -> None:
    with database.connect(path=":memory:shop", database="d") as one:
        one.execute("CREATE TABLE t (id INT PRIMARY KEY)")
        with database.connect(path=Path(":memory:shop"), database="d") as other:
            assert other.execute("INSERT INTO t VALUES (1)") == 1
        assert one.query("SELECT * FROM t").scalar() == 1
    with database.connect(path=":memory:shop") as again:
        assert "d" not in [name for (name,) in again.query("SHOW DATABASES")]
    assert list(root.iterdir()) == []


def test_a_pool_has_one(root: Path) -> None:
    with database.pool(path=":memory:", database="d", size=2) as pool:
        with pool.connection() as one, pool.connection() as other:
            one.execute("CREATE TABLE t (id INT PRIMARY KEY)")
            assert other.execute("INSERT INTO t VALUES (1)") == 1
        with pool.connection() as db:
            assert db.query("SELECT * FROM t").scalar() == 1
    assert list(root.iterdir()) == []


def run(code: str, *arguments: str) -> subprocess.Popen[str]:
    return subprocess.Popen([sys.executable, "-c", code, *arguments], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)


OPEN = """
import os, sys
from pathlib import Path
from fauna import database
from fauna.client import memory
memory._root = lambda: Path(sys.argv[1])
db = database.connect(path=":memory:", database="d")
"""


def test_gone_when_the_program_ends_without_closing(tmp_path: Path) -> None:
    assert run(OPEN, str(tmp_path)).wait(60) == 0
    assert list(tmp_path.iterdir()) == []


def test_a_fork_leaves_its_parents(tmp_path: Path) -> None:
    code = (
        OPEN
        + """
if os.fork() == 0:
    with database.connect(path=":memory:") as mine: mine.query("SELECT 1")
    sys.exit(0)
assert os.wait()[1] == 0
db.execute("CREATE TABLE t (id INT PRIMARY KEY)")
assert len(list(Path(sys.argv[1]).iterdir())) == 1
"""
    )
    assert run(code, str(tmp_path)).wait(60) == 0
    assert list(tmp_path.iterdir()) == []


def test_what_a_killed_process_left_is_removed_by_another(root: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(memory, "_swept", False)
    with run(OPEN + "print(1, flush=True); sys.stdin.read()", str(root)) as killed:
        assert killed.stdout is not None and killed.stdout.readline() == "1\n"
        (left,) = root.iterdir()
        old = time.time() - 3600
        os.utime(left, (old, old))
        database.connect(path=":memory:").close()
        assert left.exists()  # it is in use
        killed.send_signal(signal.SIGKILL)
    monkeypatch.setattr(memory, "_swept", False)
    database.connect(path=":memory:").close()
    assert list(root.iterdir()) == []
