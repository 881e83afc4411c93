"""WAL writes: a commit's pages go to the log in one write, and the commit is atomic whatever happens to that write."""

from __future__ import annotations

import os
import subprocess
import sys
import textwrap
from collections.abc import Iterator
from pathlib import Path

import apsw
import pytest

from fauna import native
from fauna.shard.shard import Isolation, TransactionOptions
from fauna.shard.sqlite.settings import EngineSettings
from tests.compliance.engine.actors import refused, waiting
from tests.compliance.engine.conftest import OpenShard

ROWS = 12


def child(script: str, *arguments: str) -> subprocess.Popen[str]:
    environment = dict(os.environ, PYTHONPATH=os.pathsep.join(sys.path))
    command = [sys.executable, "-c", textwrap.dedent(script), *arguments]
    return subprocess.Popen(command, stdout=subprocess.PIPE, env=environment, text=True)


@pytest.fixture
def connection(tmp_path: Path) -> Iterator[apsw.Connection]:
    connection = apsw.Connection(str(tmp_path / "a.db"))
    library = native.library(connection)
    if library is None:
        pytest.skip("there is no compiled module")
    assert not library.gather_log_writes(connection), "it has no log yet"
    connection.execute("PRAGMA journal_mode = WAL").fetchall()
    connection.execute("PRAGMA synchronous = NORMAL")
    connection.execute("PRAGMA schema_version").fetchall()
    assert library.gather_log_writes(connection)
    assert not library.gather_log_writes(connection), "once is enough"
    yield connection
    connection.close()


@pytest.mark.skipif(not Path("/proc/self/io").exists(), reason="Linux counts the writes of a process")
def test_one_write(connection: apsw.Connection) -> None:
    def writes() -> int:
        return int(Path("/proc/self/io").read_text().partition("syscw: ")[2].split()[0])

    for number in range(10):
        connection.execute(f"CREATE TABLE t{number} (a INTEGER PRIMARY KEY, b)")
    connection.execute("BEGIN")
    for number in range(10):
        connection.execute(f"INSERT INTO t{number} VALUES (1, 2)")
    before = writes()
    connection.execute("COMMIT")
    assert writes() - before == 1


def test_the_log_may_go(connection: apsw.Connection) -> None:
    """Removing the log also removes its write buffer."""
    connection.execute("CREATE TABLE t (a)")
    connection.execute("PRAGMA journal_mode = DELETE").fetchall()
    connection.execute("INSERT INTO t VALUES (1)")
    connection.execute("BEGIN; INSERT INTO t VALUES (2); ROLLBACK").fetchall()
    assert connection.execute("SELECT * FROM t").fetchall() == [(1,)]


# Commits, statements by themselves, savepoints and rollbacks, more pages than fit in memory, a log that is started over, and a
# disk that is full at any byte: what another connection reads is what was committed.
AT_RANDOM = """
    import random, resource, sys
    from contextlib import suppress
    from pathlib import Path
    import apsw
    from fauna import native

    FREE = resource.RLIM_INFINITY
    NUMBERS = "WITH RECURSIVE numbers (n) AS (SELECT ?1 UNION ALL SELECT n + 1 FROM numbers WHERE n < ?2) "
    path, dice = sys.argv[1], random.Random(1)

    def connect():
        connection = apsw.Connection(path)
        if len(sys.argv) > 3:
            connection.execute("PRAGMA cipher = aegis; PRAGMA key = 'secret'").fetchall()
        return connection

    writer = connect()
    library = native.library(writer)
    for pragma in ("journal_mode = WAL", "synchronous = NORMAL", "cache_size = 12", "wal_autocheckpoint = 0", "schema_version"):
        writer.execute("PRAGMA " + pragma).fetchall()
    if library is not None:
        assert library.gather_log_writes(writer)
    writer.execute("CREATE TABLE t (a INTEGER PRIMARY KEY, b BLOB); CREATE INDEX i ON t (b)").fetchall()
    other, committed, failures = connect(), {}, 0

    def write(rows):
        low, count, fill = dice.randrange(200), dice.choice((1, 1, 2, 5, 60)), dice.randbytes(dice.choice((10, 900, 3000)))
        new = {a: fill + b"%d" % a for a in range(low, low + count)}
        if dice.random() < 0.1:  # it fails after it has written
            with suppress(apsw.ConstraintError):
                writer.execute(NUMBERS + "INSERT INTO t SELECT iif(n < ?2, n + 1000, 1001), ?3 FROM numbers", (1, count + 1, fill))
            return
        sql = NUMBERS + "INSERT OR REPLACE INTO t SELECT n, CAST(?3 || n AS BLOB) FROM numbers"
        writer.execute(sql, (low, low + count - 1, fill))
        rows.update(new)

    for _ in range(int(sys.argv[2])):
        rows = dict(committed)
        limited = dice.random() < 0.5
        if limited:
            log = Path(path + "-wal").stat().st_size
            resource.setrlimit(resource.RLIMIT_FSIZE, (max(log + dice.randrange(-9000, 90000), 1), FREE))
        try:
            if dice.random() < 0.3:
                write(rows)
            else:
                writer.execute("BEGIN")
                for _ in range(dice.randrange(5)):
                    if dice.random() < 0.3:
                        writer.execute("SAVEPOINT s")
                        write(dict(rows))
                        writer.execute("ROLLBACK TO s; RELEASE s").fetchall()
                    write(rows)
                if dice.random() < 0.2:
                    writer.execute("ROLLBACK")
                    rows = committed
                else:
                    writer.execute("COMMIT")
            committed = rows
        except (apsw.FullError, apsw.IOError):
            failures += 1
            if writer.in_transaction:
                writer.execute("ROLLBACK")
        if dice.random() < 0.5:
            resource.setrlimit(resource.RLIMIT_FSIZE, (FREE, FREE))
            if dice.random() < 0.3:
                other.wal_checkpoint(mode=dice.choice((apsw.SQLITE_CHECKPOINT_RESTART, apsw.SQLITE_CHECKPOINT_TRUNCATE)))
        assert dict(other.execute("SELECT a, b FROM t")) == committed
        assert dict(writer.execute("SELECT a, b FROM t")) == committed
    print(failures, other.execute("PRAGMA integrity_check").get)
"""


@pytest.mark.parametrize("encrypted", [False, True])
@pytest.mark.parametrize("steps", [100, pytest.param(4000, marks=pytest.mark.long)])
def test_a_disk_that_is_full_at_any_byte(tmp_path: Path, steps: int, encrypted: bool) -> None:
    said = child(AT_RANDOM, str(tmp_path / "a.db"), str(steps), *["encrypted"] * encrypted).communicate(timeout=600)[0].split()
    assert int(said[0]) > steps // 10 and said[1:] == ["ok"]


def test_a_file_that_is_not_synced_ends_writing(
    open_shard: OpenShard, connection: apsw.Connection, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Pages copied from the log may be lost, so the log must be kept."""
    library = native.library(connection)
    assert library is not None and library.sync_database(connection) == apsw.SQLITE_OK
    monkeypatch.setattr(library, "sync_database", lambda connection: apsw.SQLITE_IOERR_FSYNC)
    shard = open_shard(EngineSettings(checkpoint_pages=10, restart_pages=20))

    def write() -> None:
        branch = shard.begin(TransactionOptions(Isolation.READ_COMMITTED))
        waiting(lambda: branch.statements.execute_ddl([("CREATE TABLE t1 (c0); DROP TABLE t1", ())]))
        branch.commit().wait()

    def write_often() -> None:
        for _ in range(1000):
            write()

    assert refused(write_often) == refused(write) == 1180


READER = """
    import sqlite3, sys
    connection = sqlite3.connect(sys.argv[1], isolation_level=None)
    print("ready", flush=True)
    last, seen = 0, 0
    while last >= 0:
        connection.execute("BEGIN")
        (number,), *others = connection.execute("SELECT DISTINCT c1 FROM t1")
        assert not others and (number < 0 or number >= last), (number, others, last)
        assert connection.execute("SELECT count(*) FROM t1 WHERE length(c2) = 3000").fetchone() == (12,)
        connection.execute("COMMIT")
        seen += number != last
        last = number
    print(seen, *connection.execute("PRAGMA integrity_check").fetchone())
"""


def test_another_process_reads_meanwhile(open_shard: OpenShard, tmp_path: Path) -> None:
    """The log is restarted and truncated continually.  Every row has its own page."""
    shard = open_shard(EngineSettings(checkpoint_pages=30, restart_pages=60, truncate_pages=200))

    def write(sql: str, *parameters: int | str, ddl: bool = False) -> None:
        branch = shard.begin(TransactionOptions(Isolation.READ_COMMITTED))
        if ddl:
            branch.statements.execute_ddl([(sql, ())])
        else:
            waiting(lambda: branch.statements.write(sql, parameters))
        branch.commit()

    write("CREATE TABLE t1 (c0 INTEGER PRIMARY KEY, c1 INTEGER, c2 TEXT) STRICT", ddl=True)
    rows = ", ".join(f"({number}, 0, ?)" for number in range(ROWS))
    write(f"INSERT INTO t1 VALUES {rows}", *["x" * 3000] * ROWS)
    reader = child(READER, str(tmp_path / "data" / "shard-0.db"))
    try:
        assert reader.stdout is not None and reader.stdout.readline() == "ready\n"
        for number in range(1, 400):
            write("UPDATE t1 SET c1 = ?", number)
        write("UPDATE t1 SET c1 = -1")
        seen, checked = reader.communicate(timeout=60)[0].split()
    finally:
        reader.kill()
        reader.wait()
    assert int(seen) > 10 and checked == "ok"
