"""Durability: acknowledged commits survive kill -9, failed ones are undone, and a full disk is survived."""

from __future__ import annotations

import os
import random
import signal
import subprocess
import sys
import textwrap
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import pytest

from fauna.shard.data_directory import DataDirectory
from fauna.shard.interrupt import Watch
from fauna.shard.shard import Isolation, waited
from fauna.shard.sqlite.settings import EngineSettings
from fauna.shard.sqlite.shard import SqliteShard
from fauna.shard.sqlite.transactions import snapshots
from tests.compliance.engine.actors import Actor, assert_idle, integrity, latest, make_tables, refused, scan
from tests.compliance.engine.conftest import OpenShard
from tests.compliance.engine.log_file import LogFile
from tests.extent import extent

RC = Isolation.READ_COMMITTED
KILLS = int(os.environ.get("FAUNADB_TEST_KILLS", extent(4, 10)))


def child(command: list[str]) -> subprocess.Popen[bytes]:
    environment = dict(os.environ, PYTHONPATH=os.pathsep.join(sys.path))
    return subprocess.Popen([sys.executable, *command], stdout=subprocess.PIPE, env=environment)


class TestKill:
    def run_and_kill(self, data: Path, first: int, after_s: float) -> dict[int, int]:
        """number -> rows of every acknowledged transaction."""
        process = child([str(Path(__file__).with_name("kill_writer.py")), str(data), str(first)])
        assert process.stdout is not None
        assert process.stdout.readline() == b"ready\n"
        timer = threading.Timer(after_s, process.send_signal, [signal.SIGKILL])
        timer.start()
        lines = process.stdout.read().decode().splitlines(keepends=True)
        process.wait()
        return {int(number): int(rows) for number, rows in (line.split() for line in lines if line.endswith("\n"))}

    def test_every_acknowledged_commit_is_there(self, tmp_path: Path) -> None:
        chance = random.Random(1)
        acknowledged: dict[int, int] = {}
        first = 1
        for _ in range(KILLS):
            acknowledged |= self.run_and_kill(tmp_path, first, chance.uniform(0.05, 0.5))
            directory = DataDirectory(tmp_path)
            shard = SqliteShard(directory)
            assert integrity(shard) == "ok"
            found = {
                table: dict(shard.autocommit_query(f"SELECT c1, count(*) FROM {table} GROUP BY c1", (), inline=False))
                for table in ("t1", "t2")
            }
            assert found["t1"] == found["t2"], "half a transaction"
            lost = {number: rows for number, rows in acknowledged.items() if found["t1"].get(number) != rows}
            assert not lost
            first = max(found["t1"], default=0) + 1  # type: ignore[call-overload]
            shard.close()
            directory.close()
        assert len(acknowledged) > 20 * KILLS


def break_the_log(shard: SqliteShard) -> None:
    with open(os.devnull, "rb+") as unsyncable:
        os.dup2(unsyncable.fileno(), shard.engine.log.descriptor)


class TestSync:
    def test_nothing_is_visible_or_acknowledged_before_the_one_sync(self, open_shard: OpenShard) -> None:
        shard = open_shard(threads=False)
        make_tables(shard)
        before, tickets = shard.engine.group.syncs.times, []
        for value in range(20):
            actor = Actor(shard, RC, alone=True)
            actor.put(1, value)
            tickets.append(actor.branch.commit())
        assert latest(shard)[1] == Actor(shard, RC).get(1) == 10
        assert not any(ticket.done() for ticket in tickets)
        tickets[0].wait()
        assert all(ticket.done() for ticket in tickets)
        assert latest(shard)[1] == 19
        assert shard.engine.group.syncs.times - before == 1

    def test_failed_sync_is_never_acknowledged_and_ends_writing(self, open_shard: OpenShard) -> None:
        shard = open_shard()
        make_tables(shard)
        first, in_progress = Actor(shard, RC), Actor(shard, RC)
        first.put(1, 11)
        in_progress.put(2, 22)
        break_the_log(shard)
        called = threading.Event()
        ticket = first.branch.commit()
        ticket.on_done(called.set)
        assert refused(ticket.wait) == refused(ticket.check) == 1180
        assert called.wait(5)
        assert refused(in_progress.commit) == 1180
        assert not in_progress.branch.is_open
        assert_idle(shard)
        assert latest(shard) == dict(Actor(shard, RC).all()) == {1: 10, 2: 20}
        shard = open_shard()
        again = Actor(shard, RC)
        again.put(2, 22)
        again.commit()
        assert latest(shard) == {1: 10, 2: 22}


class TestDiskFull:
    SCRIPT = """
        import resource, sys
        from tests.compliance.engine.actors import integrity, scan
        from fauna.errors import SqlError
        from fauna.shard.data_directory import DataDirectory
        from fauna.shard.sqlite.shard import SqliteShard
        from fauna.shard.shard import Isolation, TransactionOptions, locked
        shard = SqliteShard(DataDirectory(sys.argv[1]))
        branch = locked(shard)
        branch.statements.execute_ddl([("CREATE TABLE t1 (c0 INTEGER PRIMARY KEY, c1 TEXT) STRICT", ())])
        branch.commit().wait()
        resource.setrlimit(resource.RLIMIT_FSIZE, (1_000_000, resource.RLIM_INFINITY))
        done = 0
        try:
            while done < 10_000:
                branch = shard.begin(TransactionOptions(Isolation.READ_COMMITTED))
                branch.writer(0).write("INSERT INTO t1 VALUES (?, ?)", (done, "x" * 1000))
                branch.commit().wait()
                done += 1
        except SqlError as failed:
            print(failed.errno, flush=True)
        branch.rollback()
        [(count,)] = shard.query(scan("SELECT count(*) FROM t1"), (), inline=False)
        print(count == done, done > 10, flush=True)
        resource.setrlimit(resource.RLIMIT_FSIZE, (resource.RLIM_INFINITY, resource.RLIM_INFINITY))
        branch = shard.begin(TransactionOptions(Isolation.READ_COMMITTED))
        branch.writer(0).write("INSERT INTO t1 VALUES (?, ?)", (done, "x" * 1000))
        branch.commit().wait()
        [(count,)] = shard.autocommit_query("SELECT count(*) FROM t1", (), inline=False)
        print(count == done + 1, integrity(shard), flush=True)
        shard.close()
    """

    def test_log_cannot_grow(self, tmp_path: Path) -> None:
        process = child(["-c", textwrap.dedent(self.SCRIPT), str(tmp_path)])
        assert process.communicate(timeout=60)[0].decode().splitlines() == ["1021", "True True", "True ok"]

    def test_the_commit_fails_if_the_disk_has_no_room_to_apply_it(
        self, shard: SqliteShard, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        rows = [(row, row) for row in range(10, 5_000)]
        with monkeypatch.context() as patched:
            patched.setattr(os, "fstatvfs", lambda descriptor: SimpleNamespace(f_blocks=10_000, f_bavail=100, f_frsize=4096))
            shard.engine.maintain()
            actor = Actor(shard, RC)
            actor.statements.write_many("INSERT INTO t1 VALUES (?, ?)", rows)
            assert refused(actor.commit) == 1021
            assert_idle(shard)
            small = Actor(shard, RC)
            small.put(1, 12)
            small.commit()
        assert latest(shard) == {1: 12, 2: 20}

    def test_commits_that_a_file_cannot_take_stay_readable_and_durable(self, open_shard: OpenShard) -> None:
        shard = open_shard(threads=False)
        make_tables(shard)
        connection = shard.file.handle.connection
        connection.execute(f"PRAGMA max_page_count = {connection.execute('PRAGMA page_count').get + 2}").fetchall()
        actor = Actor(shard, RC)
        actor.statements.write_many("INSERT INTO t1 VALUES (?, ?)", [(row, row) for row in range(10, 5_000)])
        actor.commit()
        shard.engine.maintain()
        assert Actor(shard, RC).get(4_999) == 4_999
        later = Actor(shard, RC)
        later.put(1, 12)
        assert refused(later.commit) == 1021
        assert len(latest(open_shard())) == 4_992


def until_started_over(wal: Path, times: int) -> Iterator[int]:
    """Numbers for commits, as many as it takes: how far the checkpoints' thread lags behind them is up to the machine."""
    log = LogFile(wal)
    for number in range(50_000):
        yield number
        if log.times_started_over >= times:
            return
    raise AssertionError("the log is not started over")


class TestCheckpoint:
    def test_log_stays_small_while_readers_come_and_go(self, open_shard: OpenShard, tmp_path: Path) -> None:
        shard = open_shard(EngineSettings(checkpoint_pages=100, truncate_pages=500))
        make_tables(shard)
        wal = tmp_path / "data" / "shard-0.db-wal"
        largest = 0
        stop = threading.Event()

        def read() -> None:
            while not stop.is_set():
                reader = Actor(shard, Isolation.REPEATABLE_READ)
                reader.get(1)
                time.sleep(0.001)
                reader.commit()

        readers = [threading.Thread(target=read) for _ in range(4)]
        for thread in readers:
            thread.start()
        for number in range(1_000):  # writes some 12 MB of log
            actor = Actor(shard, RC)
            waited(partial(actor.insert, number + 10, number))
            actor.put(1, number)
            actor.branch.commit().wait()  # as a client does: a slow disk holds up commits as it does the checkpoints
            shard.file.catch_up()
            largest = max(largest, wal.stat().st_size)
        stop.set()
        for thread in readers:
            thread.join()
        assert largest < 6_000_000
        assert list(shard.autocommit_query("SELECT c1 FROM t1 WHERE c0 = 1", (), inline=True)) == [(999,)]

    def test_reads_of_the_latest_state_see_every_commit_and_keep_no_log(self, open_shard: OpenShard, tmp_path: Path) -> None:
        """The readers' engine transactions stay open until the next commit."""
        shard = open_shard(EngineSettings(checkpoint_pages=50, truncate_pages=200))
        make_tables(shard)
        for number in until_started_over(tmp_path / "data" / "shard-0.db-wal", times=5):
            actor = Actor(shard, RC)
            waited(partial(actor.put, 1, number))
            actor.commit()
            shard.file.catch_up()
            for inline in (True, True, False, False):
                assert list(shard.autocommit_query("SELECT c1 FROM t1 WHERE c0 = 1", (), inline=inline)) == [(number,)]

    def test_a_fault_in_one_is_not_the_end_of_all(
        self, open_shard: OpenShard, tmp_path: Path, caplog: pytest.LogCaptureFixture
    ) -> None:
        shard = open_shard(EngineSettings(checkpoint_pages=50, truncate_pages=200))
        make_tables(shard)
        connection, faults = shard._checkpointer._connection, [MemoryError()]

        class FailingOnce:
            def __getattr__(self, name: str) -> object:
                if faults:
                    raise faults.pop()
                return getattr(connection, name)

        shard._checkpointer._connection = FailingOnce()  # type: ignore[assignment]
        for number in until_started_over(tmp_path / "data" / "shard-0.db-wal", times=1):
            actor = Actor(shard, RC)
            waited(partial(actor.put, 1, number))
            actor.commit()
            shard.file.catch_up()
        assert "cannot checkpoint the write-ahead log" in caplog.text

    def test_overlapping_long_queries_let_the_log_start_over(self, open_shard: OpenShard, tmp_path: Path) -> None:
        shard = open_shard(EngineSettings(checkpoint_pages=50, truncate_pages=200))
        make_tables(shard)
        stop = threading.Event()
        endless = scan("WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT c1 FROM n CROSS JOIN t1")

        def read(delay_s: float) -> None:
            stop.wait(delay_s)
            while not stop.is_set():
                with closing(shard.query(endless, (), inline=False, watch=Watch())):
                    stop.wait(0.4)

        with ThreadPoolExecutor(2) as threads:
            readers = [threads.submit(read, delay_s) for delay_s in (0, 0.2)]
            try:
                for number in until_started_over(tmp_path / "data" / "shard-0.db-wal", times=3):
                    actor = Actor(shard, RC)
                    actor.put(1, number)
                    actor.commit()
                    shard.file.catch_up()
            finally:
                stop.set()
        assert [reader.result() for reader in readers] == [None, None]

    def test_old_snapshots_keep_no_log(self, open_shard: OpenShard, tmp_path: Path) -> None:
        """Their views are taken away, and opened again when they read."""
        shard = open_shard(EngineSettings(checkpoint_pages=50, truncate_pages=200))
        make_tables(shard)
        readers: list[tuple[Actor, int]] = []
        for number in until_started_over(tmp_path / "data" / "shard-0.db-wal", times=5):
            actor = Actor(shard, RC)
            actor.put(1, number)
            actor.commit()
            shard.file.catch_up()
            if not number % 20:
                readers.append((Actor(shard, Isolation.REPEATABLE_READ), number))
                assert all(reader.get(1) == value for reader, value in readers)
        for reader, value in readers:
            assert reader.get(1) == value
            reader.commit()
        assert_idle(shard)

    def test_commits_that_have_left_the_memory_go_with_the_last_snapshot(
        self, open_shard: OpenShard, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        monkeypatch.setattr(snapshots, "_BYTES_MAX", 1)
        shard = open_shard(threads=False)
        make_tables(shard)
        old, young = Actor(shard, Isolation.REPEATABLE_READ), Actor(shard, Isolation.REPEATABLE_READ)
        assert old.get(1) == 10
        for number in range(50):
            actor = Actor(shard, RC)
            actor.put(1, number)
            actor.commit()
            if number == 30:
                assert young.get(1) == 30
        shard.engine.maintain()
        assert shard.engine.recent._archives and len(shard.engine.recent.commits) == 1
        assert (old.get(1), young.get(1)) == (10, 30)
        old.commit()
        assert young.get(1) == 30
        young.commit()
        assert not shard.engine.recent._archives
        assert_idle(shard)
