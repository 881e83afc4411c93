"""Full-text indexes stay with their rows, whatever way those are written, moved, restored or read."""

from __future__ import annotations

from pathlib import Path

import pytest

from fauna import database
from fauna.backup.create import take
from fauna.backup.restore import Latest
from fauna.settings import Settings
from tests.backup.workload import restored

FOUND = "SELECT id FROM t WHERE MATCH (a, b) AGAINST (%s IN BOOLEAN MODE) ORDER BY id"


def found(db: database.Database, words: str, sql: str = FOUND) -> list[int]:
    """Search with the words as a parameter and as a literal."""
    ids = [row[0] for row in db.query(sql, (words,))]
    assert ids == [row[0] for row in db.query(sql.replace("%s", f"'{words}'"))]
    return ids


def agrees(db: database.Database) -> None:
    """Check that the index finds exactly the rows that contain the words."""
    for word in ("lamp", "candle", "wax", "word1", "word11"):
        sql = "SELECT id FROM t WHERE CONCAT(' ', a, ' ', IFNULL(b, ''), ' ') LIKE %s ORDER BY id"
        assert found(db, word) == [row[0] for row in db.query(sql, (f"% {word} %",))], word


@pytest.mark.parametrize("shards", [1, 3])
def test_rows_however_they_are_written(tmp_path: Path, shards: int) -> None:
    settings = Settings(data=tmp_path / "data", shards=shards)
    with database.connect(path=tmp_path / "data", database="shop", settings=settings) as db:
        db.execute("CREATE TABLE t (id INT PRIMARY KEY, a VARCHAR(100) NOT NULL, b TEXT, n INT, FULLTEXT (a, b))")
        for number in range(1, 21):  # the same statement again and again is what C would do alone
            db.query("INSERT INTO t VALUES (%s, %s, %s, 0)", (number, f"lamp word{number}", None))
            db.query("UPDATE t SET b = %s WHERE id = %s", (f"wax word{number}" if number % 2 else "x", number))
        db.execute_many("INSERT INTO t VALUES (%s, 'candle', %s, 1)", [(n, f"word{n}") for n in range(100, 400)])
        with db.transaction() as tx:
            for number in (1, 2, 3):
                tx.query("UPDATE t SET a = %s WHERE id = %s", ("candle here", number))
            tx.query("DELETE FROM t WHERE id = %s", (4,))
            assert len(tx.query(FOUND, ("candle",))) == 303
            with database.connect(path=tmp_path / "data", database="shop") as other:
                assert len(found(other, "candle")) == 300  # not committed yet
        agrees(db)
        db.execute("UPDATE t SET n = n + 1")
        db.execute("REPLACE INTO t VALUES (5, 'candle wax', NULL, 0), (6, 'lamp wax', NULL, 0)")
        agrees(db)
        before = db.query("SELECT CAST(NOW(6) AS CHAR)").scalar()
        db.execute("DELETE FROM t WHERE MATCH (a, b) AGAINST ('wax')")
        assert found(db, "wax") == []
        past = FOUND.replace("FROM t", f"FROM t FOR SYSTEM_TIME AS OF TIMESTAMP '{before}'")
        assert found(db, "+wax +candle", past) == [1, 3, 5]
        agrees(db)
        assert {row.state for row in db.verify()} == {"ok"}

        source = db._link._place.session.instance.backups.source  # type: ignore[attr-defined]
        take(source, tmp_path / "backup")
        db.execute("ALTER TABLE t ADD FULLTEXT KEY alone (b), MODIFY a VARCHAR(90) NOT NULL")
        db.execute("INSERT INTO t VALUES (1000, 'lamp wax', 'later', 0)")
        take(source, tmp_path / "backup")  # the definition and what came after it are done again when it is restored
        expected = found(db, "lamp")
    restored(tmp_path / "backup", tmp_path / "restored", Latest())
    for path in ("data", "restored"):
        with database.connect(path=tmp_path / path, database="shop") as db:
            agrees(db)
            assert found(db, "lamp") == expected
            assert found(db, "later", FOUND.replace("a, b", "b")) == [1000]
            assert {row.state for row in db.verify()} == {"ok"}


def test_more_shards(tmp_path: Path) -> None:
    with database.connect(path=tmp_path, database="shop", settings=Settings(data=tmp_path, shards=1)) as db:
        db.execute("CREATE TABLE t (id INT PRIMARY KEY, a VARCHAR(100) NOT NULL, b TEXT, FULLTEXT (a, b))")
        db.execute_many("INSERT INTO t VALUES (%s, 'lamp', %s)", [(n, f"word{n} wax") for n in range(300)])
        db.query("CALL fauna.shards_add(1)")
        mover = db._link._place.session.instance.mover  # type: ignore[attr-defined]
        while not mover.wait(0.05):
            pass
        agrees(db)
        assert len(found(db, "lamp")) == 300
        assert {row.state for row in db.verify()} == {"ok"}


def test_stop_words_stay_with_their_key(tmp_path: Path) -> None:
    with database.connect(path=tmp_path / "data", database="shop") as db:
        db.execute("CREATE TABLE stop (value VARCHAR(30))")
        db.execute("INSERT INTO stop VALUES ('lamp')")
        db.execute("SET GLOBAL innodb_ft_server_stopword_table = 'shop/stop'")
        db.execute("CREATE TABLE t (id INT PRIMARY KEY, a TEXT, b TEXT, FULLTEXT (a, b))")
        db.execute("DROP TABLE stop")
    with database.connect(path=tmp_path / "data", database="shop") as db:
        db.execute("INSERT INTO t VALUES (1, 'the lamp', NULL)")
        assert (found(db, "lamp"), found(db, "the")) == ([], [1])
        assert {row.state for row in db.verify()} == {"ok"}


def test_relevance_is_the_same_on_any_number_of_shards(tmp_path: Path) -> None:
    searches = ["'saffron water'", "'+water sou* >saffron' IN BOOLEAN MODE", "'saffron' WITH QUERY EXPANSION", "NULL"]
    queries = [
        "SELECT id, {0} FROM t ORDER BY id",
        "SELECT {0} FROM t WHERE id = 2",
        "SELECT id FROM t WHERE {0} LIMIT 4",
        "SELECT t.id, {0} FROM t JOIN t u ON u.id = t.id + 1 ORDER BY 2 DESC, 1 LIMIT 9",
        "SELECT id, {0} FROM t WHERE id < 5 UNION SELECT 99, 0 ORDER BY 1",
    ]
    answers = []
    for shards, placement in ((1, ""), (4, ""), (4, "SINGLE"), (4, "BROADCAST")):
        path = tmp_path / f"{shards}{placement}"
        with database.connect(path=path, database="shop", settings=Settings(data=path, shards=shards)) as db:
            db.execute(f"CREATE TABLE t (id INT PRIMARY KEY, b TEXT, r DOUBLE, FULLTEXT (b)) {placement}")
            db.execute("INSERT INTO t (id, b) VALUES (1, 'saffron bread'), (2, 'water water'), (3, NULL)")
            db.execute("INSERT INTO t (id, b) SELECT seq, IF(seq MOD 4, 'water soup', 'bread') FROM seq_4_to_40")
            db.execute("UPDATE t SET r = MATCH (b) AGAINST ('saffron water')")
            texts = [query.format(f"MATCH (t.b) AGAINST ({search})") for query in queries for search in searches]
            answers.append({text: list(map(tuple, db.query(text))) for text in [*texts, "SELECT r FROM t ORDER BY id"]})
    assert answers == answers[:1] * 4
