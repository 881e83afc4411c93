"""DDL beside other sessions."""

import itertools
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import ExitStack, closing
from unittest.mock import patch

import pytest

from fauna import database
from fauna.client import dbapi
from fauna.execute.auto_increment import AutoIncrement
from fauna.session.ddl.online_alter import OnlineAlter
from fauna.settings import Settings
from fauna.shard.sqlite.shadow_table import ShadowTable
from tests.generators.online_ddl import outcome


# A read that meets a committed ALTER TABLE before the catalog has it is planned again.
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


@pytest.mark.configurations("shards")
@pytest.mark.parametrize("shards", [1, 4])
@pytest.mark.parametrize("event", ["nothing", "connection", "kill"])
def test_a_new_connection_ends_the_build_in_one_step(tmp_path, monkeypatch, shards, event):
    """The only session builds an index in one step, and starts again in batches when another one opens."""
    check, checks = OnlineAlter._has_seen_other_session, itertools.count()

    def connect():
        settings = Settings(data=tmp_path, shards=shards)
        return stack.enter_context(closing(dbapi.connect(path=tmp_path, settings=settings, autocommit=True)))

    def checking(alter):
        if next(checks) == 2 and event != "nothing":
            connect()
            if event == "kill":
                alter._session.watch.interrupt()
        return check(alter)

    monkeypatch.setattr(OnlineAlter, "_has_seen_other_session", checking)
    with ExitStack() as stack, patch.object(ShadowTable, "step", autospec=True, side_effect=ShadowTable.step) as step:
        db = connect()
        db.cursor().execute("CREATE DATABASE d")
        db.cursor().execute("CREATE TABLE d.t (id INT PRIMARY KEY, n INT)")
        db.cursor().execute("INSERT INTO d.t SELECT seq, seq % 7 FROM d.seq_1_to_21000")
        result = outcome(db, "ALTER TABLE d.t ADD KEY (n), ADD UNIQUE (n, id)")
        assert result[:2] == (("error", 1317) if event == "kill" else (0, []))
        assert step.called == (event == "connection")
        assert len(outcome(db, "SHOW INDEX FROM d.t")) == (1 if event == "kill" else 4)
        assert outcome(db, "SELECT COUNT(*) FROM d.t WHERE n = 3") == [(3000,)]
        assert {row[0] for row in outcome(db, "CALL fauna.verify()")} == {"ok"}
