"""A commit made while the system clock was ahead neither freezes NOW() nor hides later commits from AS OF."""

import pytest

import fauna
from fauna import database
from fauna.clock import HybridClock, ManualClock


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


def test_now_follows_the_system_clock_and_its_readings_are_refused_as_history(tmp_path):
    with database.connect(path=tmp_path / "d", database="d") as db:
        db.execute("CREATE TABLE t (a INT PRIMARY KEY)")
        db.execute("INSERT INTO t VALUES (1)")
        clock = db._link._session.storage.clock
        clock.observe(clock.now_us() + 86_400_000_000)
        db.execute("INSERT INTO t VALUES (2)")
        assert db.query("SELECT ABS(TIMESTAMPDIFF(SECOND, NOW(), SYSDATE())) AS apart")[0].apart < 60
        for statement in ("SELECT a FROM t FOR SYSTEM_TIME AS OF NOW(6)", "FLASHBACK TABLE t TO TIMESTAMP NOW(6)"):
            with pytest.raises(fauna.Error, match="system clock is behind"):
                db.execute(statement)
        assert db.query("SELECT COUNT(*) AS n FROM t FOR SYSTEM_TIME ALL")[0].n == 2
