"""The fixtures, in a run of pytest as an installed package gives them."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

TESTS = """
import itertools
import pytest
from fauna import database

kept = []

@pytest.mark.parametrize("number", range({tests}))
def test_each_has_its_own(faunadb, faunadb_path, number):
    assert faunadb.query("SHOW TABLES") == {tables}
    faunadb.execute("CREATE TABLE mine (id INT PRIMARY KEY)")
    faunadb.execute("INSERT INTO mine VALUES (1)")
    kept.append(database.connect(path=faunadb_path, database="main"))  # and not closed
    assert kept[-1].query("SELECT * FROM mine").scalar() == 1
    assert number == 0 or not kept[-2].open
    open("where", "w").write(str(faunadb_path.parent))
"""
SQL_SCHEMA = """
import pytest
@pytest.fixture(scope="session")
def faunadb_schema():
    return "CREATE TABLE a (id INT PRIMARY KEY); CREATE TABLE b (id INT PRIMARY KEY); INSERT INTO a VALUES (1)"
"""
FUNCTION_SCHEMA = """
import pytest
@pytest.fixture(scope="session")
def faunadb_schema():
    def make(db):
        for name in "ab":
            db.execute(f"CREATE TABLE {name} (id INT PRIMARY KEY)")
    return make
"""


def run(directory: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    (directory / "pytest.ini").write_text("[pytest]\n")
    command = [sys.executable, "-m", "pytest", "-q", "-p", "fauna.client.pytest_plugin", "-p", "no:cacheprovider", *arguments]
    return subprocess.run(
        command, cwd=directory, capture_output=True, text=True, check=False,
        env=os.environ | {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "PYTEST_ADDOPTS": ""},
    )  # fmt: skip


@pytest.mark.parametrize("schema, tables", [("", "[]"), (SQL_SCHEMA, '[("a",), ("b",)]'), (FUNCTION_SCHEMA, '[("a",), ("b",)]')])
def test_a_fresh_database_for_each_test(tmp_path: Path, schema: str, tables: str) -> None:
    (tmp_path / "conftest.py").write_text(schema)
    (tmp_path / "test_it.py").write_text(TESTS.format(tests=5, tables=tables))
    done = run(tmp_path)
    assert "5 passed" in done.stdout, done.stdout + done.stderr
    assert not Path((tmp_path / "where").read_text()).exists()


@pytest.mark.alone("measures time")
@pytest.mark.long
def test_its_time(tmp_path: Path) -> None:
    """Processor time: others may be at work here.  Below it the wall's is that, for nothing waits for a disk."""
    (tmp_path / "test_it.py").write_text('''
import time, pytest
times = []
@pytest.fixture(autouse=True)
def clock(request):
    begun = time.process_time()
    request.getfixturevalue("faunadb")
    times.append(time.process_time() - begun)
@pytest.mark.parametrize("number", range(30))
def test_one(faunadb, number): assert faunadb.open
def test_median(): assert sorted(times)[len(times) // 2] < 0.02, times
''')  # fmt: skip
    done = run(tmp_path)
    assert "31 passed" in done.stdout, done.stdout + done.stderr
