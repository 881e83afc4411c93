"""The block of a small transaction, which C seals: it has the bytes that Python's encoding gives."""

from __future__ import annotations

import pytest

from fauna import native
from fauna.shard.data_directory import DataDirectory
from fauna.shard.shard import locked
from fauna.shard.sqlite.chain.block_sealer import Sealer
from fauna.shard.sqlite.connection import Mode
from fauna.shard.sqlite.shard import SqliteShard
from fauna.shard.stamp import Stamp

pytestmark = pytest.mark.skipif(native.compiled() is None, reason="there is no compiled module")
STAMPS = (
    Stamp(1, ""),
    Stamp(1 << 60, "é@%"),
    Stamp(1_700_000_000_000_000, "root@localhost", "fauna-0123456789abcdef-7", (0, 1)),
    Stamp(5, "", "x" * 300, (3, 200, 70_000)),
    Stamp(5, "", "xa:5f2c:1:1:b3JkZXItNw:", ()),
)
SCRIPTS = {  # with whether C seals them
    "INSERT INTO t1 VALUES (-5, 'é')": True,
    "UPDATE t1 SET c2 = NULL; DELETE FROM t1 WHERE c1 = 2; INSERT INTO t1 VALUES (7, 1.5), (8, x'00'), (2, 0)": True,
    "INSERT INTO t1 VALUES (9, 9); UPDATE t1 SET c2 = 10 WHERE c1 > 2; DELETE FROM t1 WHERE c1 = 3": True,
    "REPLACE INTO t1 VALUES (1, zeroblob(9000))": True,
    "INSERT INTO t1 VALUES (9, 9); DELETE FROM t1 WHERE c1 = 9": None,
    "UPDATE t1 SET c1 = 11 WHERE c1 = 1": False,
    "INSERT INTO t1 VALUES (9, zeroblob(1100000))": False,
}


@pytest.fixture
def shard(tmp_path):
    directory = DataDirectory(tmp_path)
    shard = SqliteShard(directory)
    for sql in ("CREATE TABLE t1 (c1 INTEGER PRIMARY KEY, c2 ANY) STRICT", "INSERT INTO t1 VALUES (1, 1), (2, 2), (3, 3)"):
        branch = locked(shard)
        branch.statements.execute_ddl([(sql, ())])
        branch.commit()
    yield shard
    shard.close()
    directory.close()


def sealed(shard: SqliteShard, script: str, stamp: Stamp, *, in_c: bool) -> tuple[bool, object]:
    """Return whether C has sealed the script's changes, and what was stored.  Then roll back."""
    branch, writer = locked(shard), shard.writer
    sealer: Sealer = writer.sealer
    try:
        for sql in script.split("; "):
            writer.write(sql, (), None, inline=False, mode=Mode.FIRST_WRITE)
        writer.change_capture.suspended = True
        is_done = in_c and sealer._seal_in_c(stamp, sealer.captured.images)
        if not is_done:
            rows, sealer.rows = sealer.rows, None
            sealer.seal(stamp)
            sealer.rows = rows
        tables = [writer.handle.execute(f"SELECT * FROM fauna_{name}").fetchall() for name in ("blocks", "transactions")]
        return is_done, (tables, sealer.latest, sealer.previous())
    finally:
        writer.change_capture.suspended = False
        branch.rollback()


@pytest.mark.parametrize("script", SCRIPTS)
def test_blocks_are_as_python_encodes_them(shard: SqliteShard, script: str) -> None:
    for stamp in STAMPS:
        is_done, stored = sealed(shard, script, stamp, in_c=True)
        assert stored == sealed(shard, script, stamp, in_c=False)[1]
        assert is_done == (not stamp.gtrid if SCRIPTS[script] is None else SCRIPTS[script])
