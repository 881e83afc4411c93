"""An embedded connection's text parameters compare as its literals do, also on the fast paths."""

import fauna


def test_parameters_follow_the_connections_collation(tmp_path):
    with fauna.database.connect(path=tmp_path, database="d") as db:
        db.execute("CREATE TABLE t (id INT PRIMARY KEY AUTO_INCREMENT, s VARCHAR(9))")
        for collation in ("utf8mb4_general_ci", "utf8mb4_bin", "latin1_swedish_ci", "binary", "utf8mb4_general_ci"):
            db.execute(f"SET collation_connection = '{collation}'")
            for _ in range(3):
                db.execute("INSERT INTO t (s) VALUES (?)", ["é"])
                for condition in ("{} = {}", "s = {} OR s = {}"):
                    query = f"SELECT id FROM t WHERE id = 1 AND ({condition})"
                    assert list(db.query(query.format("?", "?"), ["é", "É"])) == list(db.query(query.format("'é'", "'É'")))
        assert [row.s for row in db.query("SELECT s FROM t")] == ["é"] * 15
