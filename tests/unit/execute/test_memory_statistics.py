"""A server turns off SQLite's memory statistics, which is impossible once an import has opened a connection."""

import subprocess
import sys

PROGRAM = """
import apsw, fauna.cli.serve, fauna.server.query_node, fauna.server.standalone
from fauna.execute.engine import disable_memory_statistics

disable_memory_statistics()
before = apsw.memory_used()
connection = apsw.Connection(":memory:")
print(apsw.memory_used() - before)
"""


def test_allocations_are_not_counted_after_the_servers_imports():
    assert subprocess.check_output([sys.executable, "-c", PROGRAM], text=True) == "0\n"
