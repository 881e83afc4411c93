"""Verification of a running database: its worker processes take their snapshots at different times."""

from contextlib import closing

import pytest

from fauna.execute.engine import configure
from fauna.verification.verify import verify
from fauna.verification.work import Worker
from fauna.verification.worker_pool import SubprocessPool
from tests.unit.session.instances import connect, opened
from tests.unit.session.running import ask

CHANGES = {
    "a table is dropped": ["DROP TABLE t"],
    "row versions of a new table are indexed": [
        "CREATE TABLE u (id INT PRIMARY KEY)",
        "INSERT INTO u VALUES (1)",
        "ALTER TABLE u ADD n INT DEFAULT 1",
        "SELECT * FROM u FOR SYSTEM_TIME ALL",
    ],
}


@pytest.mark.parametrize("change", CHANGES)
def test_ddl_between_the_snapshots_of_two_workers_is_no_finding(tmp_path, monkeypatch, change):
    setups, start_workers, open_workers = [], SubprocessPool.__init__, SubprocessPool.open

    def start(workers, setup, *arguments):
        setups.append(setup)
        start_workers(workers, setup, *arguments)

    monkeypatch.setattr(SubprocessPool, "__init__", start)
    with closing(opened(tmp_path / "data", 1)) as node:
        session = connect(node)
        for sql in (
            "CREATE DATABASE d",
            "USE d",
            "CREATE TABLE t (id INT PRIMARY KEY, s VARCHAR(9), KEY (s))",
            "INSERT INTO t VALUES (1, 'a')",
            "SELECT * FROM t FOR SYSTEM_TIME ALL",
        ):
            ask(session, sql)

        def open_around_the_change(workers):
            """The worker has the earlier snapshot of the row versions, or the later one of the tables."""
            early = open_workers(workers) if change.startswith("row versions") else []
            for sql in CHANGES[change]:
                ask(session, sql)
            if not early:
                return open_workers(workers)
            with closing(Worker(setups[0])) as late:
                return [*early, late.open()]

        monkeypatch.setattr(SubprocessPool, "open", open_around_the_change)
        assert verify(tmp_path / "data", configure, at_rest=False, processes=1).findings == []


def test_a_column_added_between_the_snapshots_of_two_shards_is_no_finding(tmp_path, monkeypatch):
    with closing(opened(tmp_path / "data", 2)) as node:
        session, open_shard, numbers = connect(node), Worker._open, set()
        for sql in (
            "CREATE DATABASE d",
            "CREATE TABLE d.t (id INT PRIMARY KEY)",
            "INSERT INTO d.t SELECT seq FROM d.seq_1_to_20",
        ):
            ask(session, sql)

        def open_around_the_change(worker, number):
            if len(numbers) == 1:
                ask(session, "ALTER TABLE d.t ADD n INT DEFAULT 1")
            numbers.add(number)
            return open_shard(worker, number)

        monkeypatch.setattr(Worker, "_open", open_around_the_change)
        assert verify(tmp_path / "data", configure, at_rest=False, processes=0).findings == []
