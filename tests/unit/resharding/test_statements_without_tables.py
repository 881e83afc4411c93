"""A statement that reads no table does not depend on the slot map, so moving rows does not restart it."""

import threading

import pytest

from fauna import database

WAIT = "NEXTVAL(runs) + GET_LOCK('own', 0) + GET_LOCK('held', 60)"


@pytest.mark.parametrize("statement", [f"DO {WAIT}", f"SET @x = {WAIT}", f"SELECT {WAIT}"])
def test_it_runs_once(tmp_path, statement):
    with database.connect(path=tmp_path, database="d") as db, database.connect(path=tmp_path, database="d") as waiter:
        db.execute("CREATE SEQUENCE runs")
        db.execute("CREATE TABLE t (id INT PRIMARY KEY)")
        db.execute("INSERT INTO t SELECT seq FROM seq_1_to_50")
        mover = db._link._session.instance.mover
        db.query("CALL fauna.shards_add(1)")
        assert mover.wait(60)
        db.query("SELECT GET_LOCK('held', 0)")
        thread = threading.Thread(target=waiter.execute, args=(statement,))
        thread.start()
        while db.query("SELECT IS_FREE_LOCK('own')").scalar():
            assert thread.is_alive()
        db.query("CALL fauna.shards_add(1)")
        assert mover.wait(60)
        db.query("SELECT RELEASE_LOCK('held')")
        thread.join()
        assert db.query("SELECT NEXTVAL(runs)").scalar() == 2
