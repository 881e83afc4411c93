"""A commit made while the system clock was ahead neither freezes NOW() nor hides later commits from AS OF."""

import time
from datetime import datetime, timedelta
from types import SimpleNamespace

import pytest

import fauna
from fauna import database
from fauna.cli import main
from fauna.clock import HybridClock
from fauna.settings import Settings
from tests.harness.clock import ManualClock

DAY_US = 86_400_000_000


def test_it_warns_once_and_only_of_a_large_difference(caplog):
    system = ManualClock()
    clock = HybridClock(system)
    clock.observe(system.utc_us() + 1_000_000)
    assert clock.statement_s() == system.utc_us() / 1e6 + 1 and not caplog.text
    clock.observe(system.utc_us() + 3_600_000_000)
    assert clock.statement_s() == clock.statement_s() == system.utc_us() / 1e6
    assert clock.now_us() > system.utc_us()
    assert caplog.text.count("behind the latest commit") == 1
    system.advance(3601)
    assert clock.now_us() == system.utc_us()


@pytest.fixture
def skew(monkeypatch):
    """Return a function that sets the system clock ahead by a number of days."""
    system = SimpleNamespace(ahead_us=0)
    system.utc_us = lambda: time.time_ns() // 1000 + system.ahead_us
    monkeypatch.setattr("fauna.session.instance.instance.HybridClock", lambda: HybridClock(system))
    return lambda days: setattr(system, "ahead_us", round(days * DAY_US))


def opened(path, shards=1):
    return database.connect(path=path, database="d", settings=Settings(data=path, shards=shards))


def now(db):
    return db.query("SELECT NOW(6)").scalar()


def as_of(db, moment):
    return [row.a for row in db.query("SELECT a FROM t FOR SYSTEM_TIME AS OF %s ORDER BY a", (moment,))]


@pytest.mark.parametrize("shards", [1, 3])
def test_real_times_name_the_right_commits_after_a_correction(tmp_path, skew, shards):
    with opened(tmp_path / "d", shards) as db:
        db.execute("CREATE TABLE t (a INT PRIMARY KEY) SYSTEM_VERSIONING_RETENTION = '30 days'")
        db.execute("INSERT INTO t VALUES (0)")
        moments = {now(db): [0]}
    skew(365)
    with opened(tmp_path / "d", shards) as db:
        db.execute("INSERT INTO t VALUES (1)")
        assert db._link._place.session.instance.chain.retention.has_clock_leapt()
    skew(0)
    for last in (2, 3):
        with opened(tmp_path / "d", shards) as db:
            moments[now(db)] = list(range(last))
            db.execute(f"INSERT INTO t VALUES ({last})")
            moments[now(db)] = list(range(last + 1))
    with opened(tmp_path / "d", shards) as db:
        assert abs(now(db) - datetime.now()) < timedelta(minutes=1)
        assert list(db.query("CALL fauna.prune()")) == []
        assert {moment: as_of(db, moment) for moment in moments} == moments
        db.execute("FLASHBACK TABLE t TO TIMESTAMP %s", (list(moments)[2],))
        assert as_of(db, now(db)) == [0, 1, 2]
        assert {row[0] for row in db.query("CALL fauna.verify()")} == {"ok"}
    skew(400)
    with opened(tmp_path / "d", shards) as db:
        assert {moment: as_of(db, moment) for moment in moments} == moments


def test_a_time_that_the_clock_has_shown_twice_is_refused(tmp_path, skew):
    with opened(tmp_path / "d") as db:
        db.execute("CREATE TABLE t (a INT PRIMARY KEY)")
        for day in (1, 3):
            skew(day)
            db.execute(f"INSERT INTO t VALUES ({day})")
        first = db.query("SELECT MIN(row_start) FROM t FOR SYSTEM_TIME ALL").scalar()
        skew(0.5)
        db.execute("INSERT INTO t VALUES (5)")
        assert as_of(db, now(db)) == [1, 3, 5]
        skew(2)
        with pytest.raises(fauna.Error, match="1525.*ambiguous"):
            as_of(db, now(db))
        assert as_of(db, first) == [1]


def test_lost_readings_are_recognized(tmp_path, skew):
    skew(365)
    with opened(tmp_path / "d") as db:
        db.execute("CREATE TABLE t (a INT PRIMARY KEY)")
    skew(0)
    with opened(tmp_path / "d") as db:
        kept = (tmp_path / "d" / "clock-readings").read_bytes()
        db.execute("INSERT INTO t VALUES (1)")
        moment = now(db)
    (tmp_path / "d" / "clock-readings").write_bytes(kept)
    skew(0.001)
    with opened(tmp_path / "d") as db, pytest.raises(fauna.Error, match="1525.*ambiguous"):
        as_of(db, moment)


def test_doctor_and_restore_name_the_cause(tmp_path, skew, capsys):
    data, backup = str(tmp_path / "d"), str(tmp_path / "backup")
    with opened(tmp_path / "d") as db:
        db.execute("CREATE TABLE t (a INT PRIMARY KEY)")
        skew(365)
        db.execute("INSERT INTO t VALUES (1)")
    skew(0)
    main(["doctor", "--data", data])
    assert "the latest commit is dated" in capsys.readouterr().out
    assert main(["backup", backup, "--data", data]) == 0
    assert main(["restore", backup, "--data", str(tmp_path / "new"), "--to-time", datetime.now().astimezone().isoformat()]) == 1
    assert "ahead of the clock" in capsys.readouterr().err
    assert main(["restore", backup, "--data", str(tmp_path / "new")]) == 0
