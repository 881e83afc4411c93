"""prepare / commit / rollback / recover: a prepared transaction outlives its client and a crash, and happens once."""

from __future__ import annotations

import errno
import os
import random
import shutil
import subprocess
import sys
import threading
from pathlib import Path
from unittest.mock import patch

import pytest

from fauna.shard.data_directory import DataDirectory
from fauna.shard.shard import Isolation, TransactionOptions
from fauna.shard.sqlite.shard import SqliteShard
from fauna.shard.sqlite.transactions.prepared import Prepared, find, prepare
from tests.compliance.engine.actors import (
    Actor,
    assert_idle,
    define,
    latest,
    make_tables,
    refused,
    waits,
)
from tests.compliance.engine.conftest import OpenShard
from tests.extent import extent

RC, RR = Isolation.READ_COMMITTED, Isolation.REPEATABLE_READ


def prepared(shard: SqliteShard, gtrid: str = "g1") -> Prepared:
    actor = Actor(shard, RR)
    actor.put(1, 11)
    actor.insert(3, 30)
    actor.remove(2)
    held = prepare(actor.branch, gtrid)
    actor.rollback()  # as when its client leaves
    return held


def records(shard: SqliteShard) -> list[object]:
    return [
        gtrid
        for (gtrid,) in shard.autocommit_query("SELECT gtrid FROM fauna_prepared WHERE gtrid NOT LIKE '#%'", (), inline=False)
    ]


AFTER = {1: 11, 3: 30}
BEFORE = {1: 10, 2: 20}
KILLS = int(os.environ.get("FAUNADB_TEST_KILLS", extent(4, 10)))


class Crash:
    """A copy of the data directory as a crash would leave it, opened on its own."""

    def __init__(self, data: Path, to: Path) -> None:
        shutil.copytree(data, to, ignore=shutil.ignore_patterns("*.sock"))
        self.directory = DataDirectory(to)
        self.shard = SqliteShard(self.directory)
        self.held = find(self.shard.engine)

    def close(self) -> None:
        self.shard.close()
        self.directory.close()


def test_commit(shard: SqliteShard) -> None:
    held = prepared(shard)
    assert records(shard) == ["g1"]
    assert latest(shard) == BEFORE
    held.commit().wait()
    assert latest(shard) == AFTER
    assert records(shard) == []
    assert_idle(shard)


def test_rollback(shard: SqliteShard) -> None:
    held = prepared(shard)
    held.rollback()
    assert latest(shard) == BEFORE
    assert records(shard) == []
    assert_idle(shard)


@pytest.mark.parametrize("end", ["commit", "rollback"])
def test_it_stays_prepared_if_the_disk_is_full(shard: SqliteShard, end: str) -> None:
    held = prepared(shard)
    with patch("os.pwrite", side_effect=OSError(errno.ENOSPC, "No space left on device")):
        assert refused(held.commit) == refused(held.rollback) == 1021
    assert held.is_held and latest(shard) == BEFORE
    held.commit().wait() if end == "commit" else held.rollback()
    assert latest(shard) == (AFTER if end == "commit" else BEFORE)
    assert_idle(shard)


def test_survives_its_client_and_holds_its_lock(shard: SqliteShard) -> None:
    held = prepared(shard)
    assert records(shard) == ["g1"]
    other = Actor(shard, RC)
    ticket = waits(lambda: other.put(1, 99)).ticket
    held.commit().wait()
    assert ticket.done()
    other.put(1, 99)
    other.commit()
    assert latest(shard) == {1: 99, 3: 30}


@pytest.mark.parametrize("decision", ["commit", "rollback"])
def test_crash_while_prepared(shard: SqliteShard, tmp_path: Path, decision: str) -> None:
    prepared(shard)
    crash = Crash(tmp_path / "data", tmp_path / "crash")
    recovered = crash.shard
    assert records(recovered) == ["g1"]
    assert latest(recovered) == BEFORE
    writer = Actor(recovered, RC)
    ticket = waits(lambda: writer.put(1, 99)).ticket  # undecided: nobody may write this row
    if decision == "commit":
        crash.held["g1"].commit().wait()
        assert latest(recovered) == AFTER
    else:
        crash.held["g1"].rollback()
        assert latest(recovered) == BEFORE
    assert ticket.done()
    assert records(recovered) == []
    writer.put(1, 99)
    writer.commit()
    crash.close()


def test_crash_in_the_middle_of_recovery(shard: SqliteShard, tmp_path: Path) -> None:
    prepared(shard)
    first = Crash(tmp_path / "data", tmp_path / "first")
    second = Crash(tmp_path / "first", tmp_path / "second")
    second.held["g1"].commit().wait()
    assert latest(second.shard) == AFTER
    first.close()
    second.close()


def test_triggers_are_not_fired_again_by_redo(shard: SqliteShard, tmp_path: Path) -> None:
    define(
        shard,
        "CREATE TRIGGER x AFTER UPDATE ON t1 WHEN NOT fauna_replaying() BEGIN UPDATE t2 SET c1 = c1 + 1; END",
        "INSERT INTO t2 VALUES (1, 0)",
    )
    actor = Actor(shard, RC)
    actor.put(1, 11)
    prepare(actor.branch, "g1")
    crash = Crash(tmp_path / "data", tmp_path / "crash")
    crash.held["g1"].commit().wait()
    assert latest(crash.shard, "t2") == {1: 1}
    again = Actor(crash.shard, RC)
    again.put(1, 12)
    again.commit()
    assert latest(crash.shard, "t2") == {1: 2}
    crash.close()


def test_others_write_other_rows_meanwhile(shard: SqliteShard, tmp_path: Path) -> None:
    """Also after a crash: the record says what was locked."""
    first = prepared(shard)
    crash = Crash(tmp_path / "data", tmp_path / "crash")
    for each, held in ((shard, first), (crash.shard, crash.held["g1"])):
        other = Actor(each, RR)
        other.insert(4, 40)
        other.commit()
        blocked = Actor(each, RC)
        ticket = waits(lambda blocked=blocked: blocked.insert(3, 99)).ticket  # its key is taken, if it is committed
        held.commit().wait()
        assert ticket.done()
        assert latest(each) == {**AFTER, 4: 40}
        blocked.rollback()
    crash.close()


def test_what_a_savepoint_took_back_is_not_prepared(shard: SqliteShard) -> None:
    actor = Actor(shard, RR)
    actor.put(1, 11)
    actor.branch.savepoint("s")
    actor.put(2, 22)
    actor.insert(3, 30)
    actor.branch.rollback_to("s")
    held = prepare(actor.branch, "g1")
    held.commit().wait()
    assert latest(shard) == {1: 11, 2: 20}


def test_computed_columns(shard: SqliteShard, tmp_path: Path) -> None:
    """Neither the stored nor the virtual ones are part of the record."""
    define(shard, "CREATE TABLE t3 (c0 INTEGER PRIMARY KEY, s INTEGER AS (c0 + 1) STORED, c1 BLOB, v AS (c0 + 2))")
    actor = Actor(shard, RC)
    actor.statements.write("INSERT INTO t3 (c0, c1) VALUES (1, x'00ff'), (2, 1.5)", ())
    prepare(actor.branch, "g1")
    crash = Crash(tmp_path / "data", tmp_path / "crash")
    crash.held["g1"].commit().wait()
    rows = list(crash.shard.autocommit_query("SELECT * FROM t3", (), inline=False))
    assert rows == [(1, 2, b"\0\xff", 3), (2, 3, 1.5, 4)]
    crash.close()


@pytest.mark.parametrize("end", ["commit", "rollback"])
@pytest.mark.parametrize("restart", [False, True], ids=["here", "after a restart"])
def test_more_rows_than_are_noted_one_by_one(
    open_shard: OpenShard, restart: bool, end: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The changes are stored and applied in parts, including keys that moved between rows and rows deleted and reinserted."""
    monkeypatch.setattr("fauna.shard.sqlite.transactions.changes.ROWS_IN_MEMORY", 20)
    shard = open_shard()
    make_tables(shard)
    define(shard, "CREATE TABLE k (a INTEGER PRIMARY KEY, b TEXT UNIQUE) STRICT")
    setup = shard.begin(TransactionOptions(RC))
    setup.writer(0).write_many("INSERT INTO k VALUES (?, ?)", [(row, f"k{row}") for row in range(2_000)])
    setup.commit().wait()
    before = dict(shard.autocommit_query("SELECT a, b FROM k", (), inline=False))

    branch = shard.begin(TransactionOptions(RC))
    branch.writer(0).write("UPDATE k SET b = 'x' || a", ())
    branch.writer(0).write("UPDATE k SET b = 'k' || (1999 - a) WHERE a < 1500", ())
    branch.writer(0).write("DELETE FROM k WHERE a >= 1900", ())
    branch.savepoint("s")
    branch.writer(0).write("DELETE FROM k", ())
    branch.writer(0).write_many("INSERT INTO t1 VALUES (?, 0)", [(row,) for row in range(100, 150)])
    branch.rollback_to("s")
    branch.writer(0).write("INSERT INTO k VALUES (1950, 'new')", ())
    branch.writer(0).write("UPDATE k SET a = a + 10000 WHERE a BETWEEN 10 AND 19", ())
    after = dict(branch.writer(0).lookup("SELECT a, b FROM k"))
    held = prepare(branch, "g1")
    if restart:
        shard = open_shard()
        held = find(shard.engine)["g1"]
    assert records(shard) == ["g1"]
    assert dict(shard.autocommit_query("SELECT a, b FROM k", (), inline=False)) == before
    other = Actor(shard, RC)
    waits(lambda: other.statements.write("UPDATE k SET b = 'other' WHERE a = 1700", ()))
    other.rollback()
    if end == "commit":
        held.commit().wait()
    else:
        held.rollback()
    assert dict(shard.autocommit_query("SELECT a, b FROM k", (), inline=False)) == (after if end == "commit" else before)
    assert latest(shard) == BEFORE
    assert list(shard.autocommit_query("SELECT gtrid FROM fauna_prepared", (), inline=False)) == []
    assert_idle(shard)


def test_first_committer_wins_also_here(shard: SqliteShard) -> None:
    actor = Actor(shard, RR)
    assert actor.all() == [(1, 10), (2, 20)]
    other = Actor(shard, RC)
    other.put(1, 99)
    other.commit()
    actor.put(2, 21)
    assert actor.all() == [(1, 10), (2, 21)]
    held = prepare(actor.branch, "g1")
    held.commit().wait()
    assert latest(shard) == {1: 99, 2: 21}


def test_clean_restart_keeps_it(open_shard: OpenShard, shard: SqliteShard) -> None:
    prepared(shard, "with/odd\0characters é")
    shard = open_shard()
    assert records(shard) == ["with/odd\0characters é"]
    find(shard.engine)["with/odd\0characters é"].commit().wait()
    assert latest(shard) == AFTER


def prepare_until_killed(data: Path, first: int, after_s: float) -> list[tuple[str, int]]:
    """Run the child until it is killed, and return its output as (word, number) pairs."""
    script = Path(__file__).with_name("kill_preparer.py")
    environment = dict(os.environ, PYTHONPATH=os.pathsep.join(sys.path))
    process = subprocess.Popen([sys.executable, script, data, str(first)], stdout=subprocess.PIPE, env=environment)
    assert process.stdout is not None
    assert process.stdout.readline() == b"ready\n"
    threading.Timer(after_s, process.kill).start()
    lines = process.stdout.read().decode().splitlines(keepends=True)
    process.wait()
    return [(word, int(number)) for word, number in (line.split() for line in lines if line.endswith("\n"))]


def test_killed_at_any_time(tmp_path: Path) -> None:
    """A decided transaction is applied completely and once; an undecided one can still go either way."""
    chance = random.Random(5)
    expected: set[int] = set()
    first = 1
    for _ in range(KILLS):
        said = prepare_until_killed(tmp_path, first, chance.uniform(0.05, 0.3))
        decided = {number: word for word, number in said if word in ("commit", "rollback")}
        expected |= {number for number, word in decided.items() if word == "commit"}
        directory = DataDirectory(tmp_path)
        shard = SqliteShard(directory)
        in_doubt = find(shard.engine)
        assert {number for word, number in said if word == "prepared"} - {int(g[1:]) for g in in_doubt} <= decided.keys()
        for gtrid in in_doubt:
            number = int(gtrid[1:])
            if decided.get(number, chance.choice(["commit", "rollback"])) == "commit":
                expected.add(number)
                in_doubt[gtrid].commit().wait()
            else:
                in_doubt[gtrid].rollback()
        assert records(shard) == []
        assert set(latest(shard)) == set(latest(shard, "t2")) == expected
        first = max([*expected, *decided, first]) + 10
        shard.close()
        directory.close()
