"""A server sets SQLite's process-wide options, which is impossible once an import has opened a connection."""

import subprocess
import sys

PROGRAM = """
import apsw, fauna.cli.serve, fauna.server.query_node, fauna.server.standalone
from fauna.execute.engine import configure_library

configure_library()
before = apsw.memory_used()
connection = apsw.Connection(":memory:")
print(apsw.memory_used() - before)
"""
JOURNAL = """
import apsw, os, sys
from fauna.execute.engine import configure_library

configure_library()
connection = apsw.Connection(sys.argv[1])
connection.execute("PRAGMA journal_mode = WAL; PRAGMA temp_store = FILE; CREATE TABLE t (n INT NOT NULL, page BLOB)").fetchall()
with connection:
    connection.executemany("INSERT INTO t VALUES (0, zeroblob(3000))", [()] * 300)
for rows in (25, 300):
    connection.execute("BEGIN IMMEDIATE")
    before = len(os.listdir("/dev/fd"))
    connection.execute("UPDATE t SET n = abs(n) + 1 WHERE rowid <= ?", (rows,))
    print(len(os.listdir("/dev/fd")) - before)
    connection.execute("COMMIT")
"""


def test_only_a_large_statement_journal_is_a_file(tmp_path):
    assert subprocess.check_output([sys.executable, "-c", JOURNAL, tmp_path / "file"], text=True).split() == ["0", "1"]


def test_allocations_are_not_counted_after_the_servers_imports():
    assert subprocess.check_output([sys.executable, "-c", PROGRAM], text=True) == "0\n"
