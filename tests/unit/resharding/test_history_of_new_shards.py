"""A shard that is added later has no part in the earlier history, and verification accepts that."""

import apsw

from fauna import database


def test_only_empty_version_tables_of_earlier_layouts_are_accepted(tmp_path):
    with database.connect(path=tmp_path, database="shop") as db:
        db.execute("CREATE TABLE t (id INT PRIMARY KEY, a INT)")
        db.execute("INSERT INTO t SELECT seq, seq FROM seq_1_to_50")
        db.execute("ALTER TABLE t ADD b INT DEFAULT 3")
        db.query("CALL fauna.shards_add(1)")
        assert db._link._session.instance.mover.wait(60)
        db.query("SELECT * FROM t FOR SYSTEM_TIME ALL")
        assert {row.state for row in db.verify()} == {"ok"}
    history = apsw.Connection(str(tmp_path / "shard-1.history.db"))
    history.execute("INSERT INTO h1_2 VALUES (99, 99, 1, 2)")
    history.close()
    with database.connect(path=tmp_path, database="shop") as db:
        assert "unexpected table h1_2" in str([tuple(row) for row in db.verify()])
