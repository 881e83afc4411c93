"""A read that meets a committed ALTER TABLE before the catalog has it is planned again."""

from concurrent.futures import ThreadPoolExecutor, wait

from fauna import database
from fauna.execute.auto_increment import AutoIncrement


def test_a_read_between_the_commit_and_the_new_catalog(tmp_path, monkeypatch):
    reads, forget = [], AutoIncrement.forget

    def read_first(numbers, *catalogs):
        """Run just before the catalog is published. The read can only fail or wait here."""
        reads.append(pool.submit(lambda: reader.query("SELECT SUM(a) FROM t").scalar()))
        wait(reads, 0.5)
        forget(numbers, *catalogs)

    with database.connect(path=tmp_path, database="d") as db, database.connect(path=tmp_path, database="d") as reader:
        db.execute("CREATE TABLE t (id INT PRIMARY KEY, a INT)")
        db.execute("INSERT INTO t VALUES (1, 5)")
        monkeypatch.setattr(AutoIncrement, "forget", read_first)
        with ThreadPoolExecutor(1) as pool:
            db.execute("ALTER TABLE t FORCE")
        assert [each.result() for each in reads] == [5]
