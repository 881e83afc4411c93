"""The write-ahead log."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
import textwrap
from collections.abc import Iterator
from pathlib import Path

import apsw
import pytest

from fauna import native
from fauna.shard.shard import Isolation, locked
from fauna.shard.sqlite.settings import EngineSettings
from fauna.shard.sqlite.wal import preallocate
from fauna.shard.sqlite.wal.preallocate import WalPreallocator
from tests.compliance.engine.actors import Actor, define, refused
from tests.compliance.engine.conftest import OpenShard

# WAL writes: a commit's pages go to the log in one write, and the commit is atomic whatever happens to that write.
ROWS = 12


def child(script: str, *arguments: str) -> subprocess.Popen[str]:
    environment = dict(os.environ, PYTHONPATH=os.pathsep.join(sys.path))
    command = [sys.executable, "-c", textwrap.dedent(script), *arguments]
    return subprocess.Popen(command, stdout=subprocess.PIPE, env=environment, text=True)


@pytest.fixture
def connection(tmp_path: Path) -> Iterator[apsw.Connection]:
    connection = apsw.Connection(str(tmp_path / "a.db"))
    library = native.library(connection)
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
    shard = open_shard(EngineSettings(checkpoint_pages=10))

    def write() -> None:
        define(shard, "CREATE TABLE t1 (c0)", "DROP TABLE t1")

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
    shard = open_shard(EngineSettings(checkpoint_pages=30, truncate_pages=200))

    def write(sql: str, *parameters: int | str, ddl: bool = False) -> None:
        if ddl:
            return define(shard, sql)
        actor = Actor(shard, Isolation.READ_COMMITTED)
        actor.statements.write(sql, parameters)
        actor.commit()
        shard.file.catch_up()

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


# WAL preallocation: the unused end of the log file is never read as pages.
PAGE_BYTES = 4096 + 24


def rows_after_a_crash(path: Path, into: Path) -> list[int]:
    """Return the rows that another SQLite connection finds in a copy of the current files."""
    into.mkdir()
    for end in ("", "-wal"):
        shutil.copy(f"{path}{end}", into / f"copy.db{end}")
    with apsw.Connection(str(into / "copy.db")) as connection:
        assert connection.execute("PRAGMA integrity_check").get == "ok"
        return [number for (number,) in connection.execute("SELECT a FROM t ORDER BY a")]


def test_longer_than_what_is_in_it(open_shard: OpenShard, tmp_path: Path) -> None:
    shard = open_shard(EngineSettings(checkpoint_pages=20))
    log = Path(f"{shard.path}-wal")
    with apsw.Connection(str(shard.path)) as reader:
        for number in range(150):
            branch = locked(shard)
            if number:
                branch.writer(0).write("INSERT INTO t VALUES (?)", (number,))
            else:
                branch.statements.execute_ddl([("CREATE TABLE t (a INTEGER PRIMARY KEY)", ())], ())
            branch.commit().wait()
            if number in (1, 40, 149):
                assert rows_after_a_crash(shard.path, tmp_path / str(number)) == list(range(1, number + 1))
        assert log.stat().st_size > 32 * PAGE_BYTES
        assert reader.execute("SELECT count(*) FROM t").get == 149


def test_room_grows_with_the_log(tmp_path: Path) -> None:
    log = tmp_path / "log"
    log.write_bytes(b"x" * 10 * PAGE_BYTES)
    room = WalPreallocator(log)
    sizes = []
    for pages in (10, 42, 84, 1000):
        room.extend(pages)
        assert room.pages > pages
        sizes.append(log.stat().st_size // PAGE_BYTES)
    assert sizes == [42, 84, 168, 1256]
    assert log.read_bytes()[: 10 * PAGE_BYTES] == b"x" * 10 * PAGE_BYTES
    room.close()


def test_a_full_disk_is_left_to_the_commits(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    log = tmp_path / "log"
    log.write_bytes(b"x" * PAGE_BYTES)

    def full(descriptor: int, data: bytes, offset: int) -> int:
        os.lseek(descriptor, offset, os.SEEK_SET)
        os.write(descriptor, data[:100])
        raise OSError(28, "No space left on device")

    monkeypatch.setattr(preallocate.os, "pwrite", full)
    room = WalPreallocator(log)
    room.extend(1)
    room.close()
    assert log.read_bytes() == b"x" * PAGE_BYTES
