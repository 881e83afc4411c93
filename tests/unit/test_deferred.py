"""What a process imports at its start, and the stand-ins for what it leaves for later."""

from __future__ import annotations

import gc
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from importlib import import_module
from threading import Barrier

import pytest

from fauna import deferred
from tests.unit.source_modules import MODULES

_RUN = """
import sys, fauna
cursor = fauna.connect(path=sys.argv[1], database="shop", autocommit=True).cursor()
for sql in sys.argv[2:]:
    cursor.execute(sql)
"""
_SLOW = {"argon2", "asyncio", "cryptography", "numpy", "pcre2", "pymysql", "ssl", "subprocess", "uvloop"}
# Statements, each the first of its process, with the most modules of FaunaDB that it may import.
_FIRST = (
    ("CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(80), price DECIMAL(9, 2), KEY (name))", 720),
    ("INSERT INTO t (name, price) VALUES ('lamp', 49.90)", 710),
    ("SELECT name, price FROM t WHERE id = 1", 670),
)


def _printed(code: str, *arguments: object) -> list[str]:
    return subprocess.check_output([sys.executable, "-c", code, *map(str, arguments)], text=True).split()


def test_a_first_statement_imports_only_a_part_of_the_engine(tmp_path):
    for sql, most in _FIRST:
        packages = [name.partition(".")[0] for name in _printed(f"{_RUN}print(*sys.modules)", tmp_path, sql)]
        assert _SLOW.intersection(packages) == set(), sql
        assert packages.count("fauna") <= most, sql


def test_a_server_has_imported_what_statements_need(tmp_path):
    code = (
        "import sys, fauna.client.dbapi, fauna.client.embedded_statements, fauna.server.standalone\n"
        "from fauna.server.preloading import import_engine\nimport_engine()\nbefore = set(sys.modules)\n"
        f"{_RUN}print(*[name for name in sys.modules.keys() - before if name.startswith('fauna.')])"
    )
    others = "SHOW CREATE TABLE t", "CREATE USER ann", "SELECT * FROM fauna.changes", "EXPLAIN SELECT * FROM t"
    later = _printed(code, tmp_path, *[sql for sql, _ in _FIRST], *others)
    assert [name for name in later if not name.startswith("fauna.client.")] == []


@pytest.mark.parametrize(
    ("table", "helper", "package"),
    [
        ("parser.statements", "_parser", "parser"),
        ("ddl.plan_ddl", "_planner", "ddl"),
        ("sql.information_schema", "_rows", "sql.information_schema"),
        ("session.statements.dispatch", "_handler", "session"),
    ],
)
def test_dispatch_tables_name_existing_functions(table, helper, package):
    named = re.findall(rf'{helper}\(\s*"([\w.]+)",\s*"(\w+)"', MODULES[table].read_text("utf-8"))
    assert len(named) > 10
    assert [name for module, name in named if not hasattr(import_module(f"fauna.{package}.{module}"), name)] == []


def test_a_deferred_pattern_matches_like_a_compiled_one():
    pattern = deferred.pattern(r"a(\d)", re.I)
    assert (pattern.findall("A1 a2 b3"), pattern.sub(r"\1", "A1"), pattern.groups) == (["1", "2"], "1", 1)


def test_threads_that_make_a_component_at_once_get_the_same():
    all_inside = Barrier(4)

    class Owner:
        @deferred.component
        def part(self):
            all_inside.wait()
            return object()

    owner = Owner()
    with ThreadPoolExecutor(4) as threads:
        assert set(threads.map(lambda _: owner.part, range(4))) == {owner.part}


def test_importing_leaves_the_collector_as_it_was():
    frozen = gc.get_freeze_count()
    with pytest.raises(ImportError), deferred.importing():
        import_module("fauna.missing")
    assert (gc.isenabled(), bool(gc.get_freeze_count())) == (True, bool(frozen))


def test_threads_may_need_different_modules_at_once(tmp_path):
    code = """
import sys, threading
from concurrent.futures import ThreadPoolExecutor
from fauna import database
def run(sql):
    with database.connect(path=sys.argv[1], database="shop") as db:
        ready.wait()
        return len(list(db.query(sql)))
ready = threading.Barrier(len(sys.argv[2:]))
sys.setswitchinterval(1e-5)
print(*ThreadPoolExecutor(ready.parties).map(run, sys.argv[2:]))
"""
    rows = {
        _FIRST[0][0]: 0, "CREATE VIEW v AS SELECT UPPER('a')": 0, "CREATE PROCEDURE p() SELECT 1": 0, "CREATE USER ann": 0,
        "SHOW CREATE DATABASE shop": 1, "EXPLAIN SELECT 1": 1, "XA RECOVER": 0, "SELECT COUNT(*) FROM fauna.changes": 1,
    }  # fmt: skip
    assert _printed(code, tmp_path, *rows) == [*map(str, rows.values())]
