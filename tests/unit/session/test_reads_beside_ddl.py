"""A read that meets a committed ALTER TABLE before the catalog has it is planned again."""

import threading
from concurrent.futures import ThreadPoolExecutor

from fauna import database
from fauna.txn.commit_gate import CommitGate
from fauna.txn.storage import Storage


def test_a_read_between_the_commit_and_the_new_catalog(tmp_path, monkeypatch):
    failed, reads = threading.Event(), []
    install, pass_through = Storage.catalog.fset, CommitGate.pass_through

    def waiting(gate, *, inline):
        failed.set()
        pass_through(gate, inline=inline)

    def install_late(storage, catalog):
        reads.append(pool.submit(lambda: reader.query("SELECT SUM(a) FROM t").scalar()))
        reads[0].add_done_callback(lambda _: failed.set())
        assert failed.wait(60)
        install(storage, catalog)

    with database.connect(path=tmp_path, database="d") as db, database.connect(path=tmp_path, database="d") as reader:
        db.execute("CREATE TABLE t (id INT PRIMARY KEY, a INT)")
        db.execute("INSERT INTO t VALUES (1, 5)")
        monkeypatch.setattr(CommitGate, "pass_through", waiting)
        monkeypatch.setattr(Storage, "catalog", Storage.catalog.setter(install_late))
        with ThreadPoolExecutor(1) as pool:
            db.execute("ALTER TABLE t FORCE")
        assert [each.result() for each in reads] == [5]
