"""Rebuilding tables and databases as of a moment: FLASHBACK TABLE and DATABASE, FORK DATABASE, and the undo of DDL."""

from __future__ import annotations

import json
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest

from fauna.access.acl import Name
from fauna.errors import FaunaError, SqlError
from fauna.session.client_info import ClientInfo
from fauna.session.instance.instance import Instance
from fauna.session.rebuild.merge import Merge
from fauna.session.rebuild.shadows import ShadowSite
from fauna.session.session import Session
from fauna.settings import Settings
from fauna.shard.sqlite.writer import ShardFile
from tests.generators import lost_definitions
from tests.generators.lost_definitions import state
from tests.generators.mistakes import case_count
from tests.unit.session.instances import connect, reshard
from tests.unit.session.running import ask

pytestmark = pytest.mark.configurations("node")

SHOP = """CREATE DATABASE d; USE d; CREATE TABLE p (id INT PRIMARY KEY); INSERT INTO p VALUES (1), (2);
    CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, p INT, v VARCHAR(20) UNIQUE, n DECIMAL(6,2) CHECK (n > 0),
        FULLTEXT (v), FOREIGN KEY (p) REFERENCES p (id));
    INSERT INTO t VALUES (1, 1, 'apple', 9.5), (2, 2, 'pear', 3), (7, 1, 'gone', 1); DELETE FROM t WHERE id = 7"""


def opened(path, shards):
    return Instance.open(path, Settings(data=path, shards=shards, master_key="m" * 32, argon2_memory=8192, argon2_passes=1))


class Client:
    def __init__(self, session):
        self.session = session

    def __call__(self, script):
        return [ask(self.session, sql) for sql in script.split(";")][-1]

    def commit(self, script):
        """Run statements, and return the statement that undoes the last one."""
        self(script)
        return f"FLASHBACK TRANSACTION '{self('SELECT @@last_commit')[0][0]}'"

    def refused(self, sql, errno, text=""):
        with pytest.raises(SqlError, match=text or None) as caught:
            self(sql)
        assert caught.value.errno == errno

    def account(self, *grants):
        self("DROP USER IF EXISTS u; CREATE USER u")
        for grant in grants:
            self(f"GRANT {grant} TO u")
        return Client(Session(self.session.instance, ClientInfo(900, "u", "localhost", None, account=Name("u", "%"))))

    def is_sound(self):
        return {row[0] for row in self("CALL fauna.verify()")} - {"note"} == {"ok"}


@pytest.fixture(params=[3, pytest.param(1, marks=pytest.mark.long)])
def run(request, tmp_path):
    with closing(opened(tmp_path, request.param)) as node:
        client = Client(connect(node))
        client(SHOP)
        yield client
        assert client.is_sound()


def test_a_dropped_table_comes_back_whole(run):
    run("CREATE TRIGGER seen BEFORE INSERT ON t FOR EACH ROW SET NEW.n = 5; CREATE POLICY own ON t USING (p = 1)")
    before = run("SHOW CREATE TABLE t"), run("SHOW POLICIES"), state(run, "d")
    run("DROP TABLE t; RENAME TABLE p TO parent; RENAME TABLE parent TO p")
    preview = run("FLASHBACK TABLE t DRY RUN")
    assert preview[0][8] == 2 and [row[2:4] for row in preview if row[0] == "definition"][:2] == [
        ("seen", "CREATE"),
        ("t", "CREATE"),
    ]
    run("FLASHBACK TABLE t")
    assert (run("SHOW CREATE TABLE t"), run("SHOW POLICIES"), state(run, "d")) == before
    assert run("INSERT INTO t (v) VALUES ('plum'); SELECT id FROM t WHERE n = 5") == [(8,)]
    assert run("SELECT id FROM t WHERE MATCH (v) AGAINST ('apple')") == [(1,)]
    run.refused("INSERT INTO t (p) VALUES (9)", 1452)
    run.refused("FLASHBACK TABLE t", 1050, "add TO")
    run.refused("FLASHBACK TABLE never", 1146)


def test_a_table_comes_back_under_another_name(run):
    run(
        "DROP TABLE t; CREATE TABLE t (other INT); ALTER TABLE p RENAME TO parent, RENAME COLUMN id TO k; FLASHBACK TABLE t TO old"
    )
    assert "`old_ibfk_1` FOREIGN KEY (`p`) REFERENCES `parent` (`k`)" in run("SHOW CREATE TABLE old")[0][1]
    run("TRUNCATE old; FLASHBACK TABLE old TO older")
    assert run("SELECT (SELECT COUNT(*) FROM old), (SELECT COUNT(*) FROM older)") == [(0, 2)]


def test_a_restored_row_needs_its_parent(run):
    run("DROP TABLE t; DELETE FROM p WHERE id = 2")
    for mode in (" DRY RUN", ""):
        run.refused(f"FLASHBACK TABLE t{mode}", 1452)
    run("DROP TABLE p")
    run.refused("FLASHBACK TABLE t", 1452, "restore that table too")
    assert run("SHOW TABLES") == [] and run("SET foreign_key_checks = 0; FLASHBACK TABLE t; SELECT COUNT(*) FROM t") == [(2,)]


def test_a_migration_is_undone_by_one_statement(run):
    before = state(run, "d")
    run(
        "SET @then = NOW(6); ALTER TABLE t DROP v, MODIFY n INT; CREATE TABLE new (id INT); RENAME TABLE p TO q; "
        "CREATE VIEW w AS SELECT 1; DELETE FROM t WHERE id = 2; DELETE FROM q WHERE id = 2"
    )
    migrated = state(run, "d")
    digest = run("FLASHBACK DATABASE d TO TIMESTAMP @then DRY RUN")[0][9]
    run("INSERT INTO new VALUES (1)")
    run.refused(f"FLASHBACK DATABASE d TO TIMESTAMP @then EXPECT '{digest}'", 1020, "since the dry run")
    undo = run.commit(f"DELETE FROM new; FLASHBACK DATABASE d TO TIMESTAMP @then EXPECT '{digest}'")
    assert state(run, "d") == before
    run(undo)
    assert state(run, "d") == migrated


def test_several_tables_go_back_together(run):
    before = state(run, "d")
    for change in ("DELETE FROM t; DELETE FROM p", "DROP TABLE t; DELETE FROM p"):
        run(f"SET @then = NOW(6); {change}; FLASHBACK TABLE t, p TO TIMESTAMP @then")
        assert state(run, "d") == before


def test_a_table_goes_back_across_resharding(run):
    before = state(run, "d")
    run("SET @then = NOW(6); UPDATE t SET n = 1")
    reshard(run.session, "shards_add(2)")
    run("FLASHBACK TABLE t TO TIMESTAMP @then")
    assert state(run, "d") == before


def test_a_truncation_is_undone_around_later_rows(run):
    undo = run.commit("TRUNCATE t")
    run("INSERT INTO t (v) VALUES ('later'); INSERT INTO t (id, v) VALUES (5, 'kept')")
    run.refused(undo, 1020, r'd\.t \{"id":1\}')
    again = run.commit(f"{undo} ON CONFLICT SKIP")
    assert run("SELECT id, v FROM t ORDER BY id") == [(1, "later"), (2, "pear"), (5, "kept")]
    run(f"{again}; {undo} ON CONFLICT OVERWRITE")
    assert run("SELECT id, v FROM t ORDER BY id") == [(1, "apple"), (2, "pear"), (5, "kept")]
    run.refused(undo, 1020, "already been undone")


KEYED = "(id INT PRIMARY KEY, v INT)"
RANGES = "PARTITION BY RANGE (id) (PARTITION a VALUES LESS THAN (2), PARTITION b VALUES LESS THAN (9))"
UNUSUAL = [
    ("(id INT, v INT)", "TRUNCATE u", "(1, 1)", [(1, 1), (1, 1), (2, 1)]),
    (KEYED, "ALTER TABLE u MODIFY id VARCHAR(9)", "(3, 3)", [(1, 1), (2, 1), (3, 3)]),
    (KEYED, "ALTER TABLE u DROP PRIMARY KEY", "(3, 3)", [(1, 1), (2, 1), (3, 3)]),
    (KEYED, "ALTER IGNORE TABLE u ADD UNIQUE (v)", "(3, 3)", [(1, 1), (2, 1), (3, 3)]),
    ("(id INT, v INT)", "ALTER TABLE u ADD k INT AUTO_INCREMENT PRIMARY KEY", "(3, 3)", [(1, 1), (2, 1), (3, 3)]),
    (f"{KEYED} {RANGES}", "ALTER TABLE u TRUNCATE PARTITION a", "(3, 3)", [(1, 1), (2, 1), (3, 3)]),
    (
        "(id INT, v INT, w UUID DEFAULT (UUID()) UNIQUE)",
        "ALTER TABLE u DROP w",
        "(3, 3), (4, 4)",
        [(1, 1), (2, 1), (3, 3), (4, 4)],
    ),
]


def test_changes_of_keys_and_partitions_are_undone_once(run):
    for definition, mistake, later, expected in UNUSUAL:
        run(f"CREATE OR REPLACE TABLE u {definition}; INSERT INTO u (id, v) VALUES (1, 1), (2, 1)")
        before, undo = run("SHOW CREATE TABLE u"), run.commit(mistake)
        run(f"INSERT INTO u (id, v) VALUES {later}; {undo}")
        run.refused(undo, 1020, "already been undone")
        assert (run("SHOW CREATE TABLE u"), run("SELECT id, v FROM u ORDER BY id")) == (before, expected), mistake


def test_an_undo_loses_no_later_work(run):
    added = run.commit("ALTER TABLE t ADD w INT")
    run("UPDATE t SET w = 1 WHERE id = 1")
    run.refused(added, 1020)
    run.refused(f"{added} ON CONFLICT SKIP", 1020, "cannot be skipped")
    widened = run.commit("ALTER TABLE t MODIFY v VARCHAR(40)")
    run("UPDATE t SET v = REPEAT('x', 30) WHERE id = 2")
    run.refused(widened, 1265)
    unkeyed = run.commit("ALTER TABLE t DROP KEY v")
    run("UPDATE t SET v = 'same'")
    run.refused(unkeyed, 1062, "same")
    dropped = run.commit("ALTER TABLE t DROP n")
    run("ALTER TABLE t ADD n INT")
    run.refused(dropped, 1020, "another column `n`")
    created = run.commit("CREATE TABLE u (id INT)")
    run("INSERT INTO u VALUES (1)")
    run.refused(created, 1020, "rows or definition have changed")
    run(f"{created} ON CONFLICT OVERWRITE")
    assert run("SHOW TABLES") == [("p",), ("t",)]


def test_a_preview_shows_what_the_undo_writes(run):
    undo = run.commit("ALTER TABLE t DROP v, MODIFY n INT")
    run("UPDATE t SET p = NULL; UPDATE t SET n = 4 WHERE id = 1")
    shown = {row[0]: json.loads(row[6]) for row in run(f"{undo} DRY RUN") if row[4]}
    assert shown == {
        "conflict": {"id": 1, "p": None, "v": "apple", "n": "9.50"}, "change": {"id": 2, "p": None, "v": "pear", "n": "3.00"},
    }  # fmt: skip


def test_a_fork_leaves_its_original_alone(run):
    run(
        "CREATE TABLE log (n INT); CREATE SEQUENCE s; CREATE TABLE q (n INT DEFAULT (NEXT VALUE FOR d.s)); INSERT INTO q VALUES ()"
    )
    run("CREATE TRIGGER logged AFTER DELETE ON d.t FOR EACH ROW INSERT INTO d.log VALUES (OLD.id)")
    run("CREATE PROCEDURE wipe() DELETE d.t FROM d.t JOIN `d`.p ON d.t.p = p.id; CREATE VIEW w AS SELECT COUNT(*) FROM d.t")
    run("CREATE EVENT daily ON SCHEDULE EVERY 1 DAY STARTS '2037-01-01' DO DELETE FROM d.t")
    before = state(run, "d")
    undo = run.commit("FORK DATABASE d TO f")
    run.refused("FORK DATABASE d TO f", 1007)
    run("USE f; CALL wipe(); DELETE FROM p; INSERT INTO q VALUES ()")
    assert run("SELECT (SELECT * FROM w), (SELECT COUNT(*) FROM log), (SELECT COUNT(DISTINCT n) FROM q)") == [(0, 2, 2)]
    assert run("SELECT event_schema, status FROM information_schema.events ORDER BY 1") == [("d", "ENABLED"), ("f", "DISABLED")]
    assert state(run, "d") == before and run("SELECT NEXT VALUE FOR d.s") == [(2,)]
    run.refused(undo, 1020)
    assert run(f"{undo} ON CONFLICT OVERWRITE; SHOW DATABASES LIKE 'f'") == []


def test_a_dropped_database_keeps_its_counters(run):
    run("CREATE SEQUENCE s NOCACHE; DO NEXT VALUE FOR s, NEXT VALUE FOR s; DROP DATABASE d; CREATE DATABASE d")
    run.refused("FLASHBACK DATABASE d", 1007)
    run("FLASHBACK DATABASE d TO e; INSERT INTO e.t (v) VALUES ('new')")
    assert run("SELECT MAX(id), NEXT VALUE FOR e.s > 2 FROM e.t") == [(8, 1)]
    run.refused("FLASHBACK DATABASE never", 1049)
    run(undo := run.commit("DROP DATABASE e"))
    run.refused(undo, 1020, "already been undone")


def test_secrets_stay_secret_and_shredded(run):
    run(
        "CREATE TABLE s (id INT PRIMARY KEY, card VARCHAR(9) ENCRYPTED, mail VARCHAR(9) ENCRYPTED DETERMINISTIC, pw VARCHAR(200))"
    )
    run("INSERT INTO s VALUES (1, 'one', 'a@b', 'open'), (2, 'two', 'c@d', 'open'); SET @then = NOW(6)")
    hashed = run.commit("ALTER TABLE s MODIFY pw VARCHAR(200) HASHED")
    for sql in (hashed, "FLASHBACK TABLE s TO TIMESTAMP @then", "FORK DATABASE d TO f AS OF TIMESTAMP @then"):
        run.refused(sql, 1235, "before it was made secret")
    dropped = run.commit("CALL fauna.shred('s', 1); ALTER TABLE s DROP card")
    run(f"INSERT INTO s (id) VALUES (3); {dropped}; DROP TABLE s; FLASHBACK TABLE s; FORK DATABASE d TO f")
    for database in "df":
        assert run(f"SELECT card, mail FROM {database}.s ORDER BY id") == [(None, "a@b"), ("two", "c@d"), (None, None)]
        assert run(f"SELECT id FROM {database}.s WHERE mail = 'c@d'") == [(2,)]
    run.account("SELECT ON d.*", "ALL ON g.*").refused("FORK DATABASE d TO g", 1143, "DECRYPT")


def test_an_account_gets_only_what_it_may_read(run):
    run("CREATE DATABASE own; CREATE VIEW w AS SELECT * FROM t; SET @then = NOW(6)")
    run.account("SELECT ON d.p", "ALL ON f.*").refused("FORK DATABASE d TO f", 1044)
    user = run.account("SELECT, SHOW VIEW ON d.*", "ALL ON f.*")
    assert "DEFINER=`u`" in user("FORK DATABASE d TO f; SHOW CREATE VIEW f.w")[0][1]
    dropped = run.commit("ALTER TABLE t DROP n")
    run.account("ALL ON d.*").refused(dropped, 1227)
    run("CREATE POLICY one ON t USING (p = 1); ALTER TABLE t ENABLE ROW LEVEL SECURITY; DROP DATABASE f")
    run.account("SELECT, SHOW VIEW ON d.*", "ALL ON f.*").refused("FORK DATABASE d TO f", 1142)
    run("DROP TABLE t")
    run.account("SELECT ON d.*", "ALL ON own.*").refused("FLASHBACK TABLE d.t TO own.t", 1142)
    run.account("ALL ON d.*").refused(run.commit("DROP VIEW w"), 1227, "SUPER")
    run("DROP DATABASE d")
    run.account("ALL ON d.*").refused("FLASHBACK DATABASE d", 1044)


def test_a_preview_masks_what_has_been_dropped_since(run):
    undo = run.commit("TRUNCATE t")
    run("ALTER TABLE t DROP v")
    preview = run.account("ALL ON d.*")(f"{undo} DRY RUN")
    assert preview[0][8] == 2 and "9.50" in repr(preview) and "apple" not in repr(preview)
    run.account("ALL ON d.p").refused(f"{undo} DRY RUN", 1142)


def test_pruned_rows_stay_gone(run):
    run("ALTER TABLE t SYSTEM_VERSIONING_RETENTION = '1 second'; DROP TABLE t")
    time.sleep(1.1)
    run("CALL fauna.prune()")
    run.refused("FLASHBACK TABLE t", 1525)


def test_show_follows_the_session_time(run):
    before = run("SHOW TABLES"), run("SHOW CREATE TABLE p"), run("DESCRIBE t")
    moment = run("SELECT CAST(NOW(6) AS CHAR)")[0][0]
    run("DROP TABLE t; ALTER TABLE p ADD w INT; CREATE TABLE t (other INT); CREATE TABLE u (id INT)")
    user = run.account("SELECT ON d.t", "SELECT ON d.p")
    run(f"SET system_versioning_asof = '{moment}'")
    assert (run("SHOW TABLES"), run("SHOW CREATE TABLE p"), run("DESCRIBE t")) == before
    assert user(f"SET system_versioning_asof = '{moment}'; SHOW TABLES FROM d") == [("p",)]
    user.refused("SHOW CREATE TABLE d.t", 1146)
    run("SET system_versioning_asof = DEFAULT")


def test_only_the_writers_of_a_rebuilt_table_wait(run, monkeypatch):
    undo, fill = run.commit("ALTER TABLE t DROP n"), ShadowSite.fill
    other, waiting = (Client(connect(run.session.instance, "d")) for _ in range(2))

    def with_writers(site, table, rows):
        other("INSERT INTO p VALUES (3)")
        writes.append(pool.submit(waiting, "UPDATE t SET v = 'meanwhile' WHERE id = 1"))
        while not run.session.table_locks.waiters():
            time.sleep(0.01)
        assert other("SELECT COUNT(*) FROM t") == [(2,)]
        fill(site, table, rows)

    monkeypatch.setattr(ShadowSite, "fill", with_writers)
    with ThreadPoolExecutor(1) as pool:
        writes = []
        run(undo)
        writes[0].result()
    assert run("SELECT v, CAST(n AS CHAR) FROM t WHERE id = 1") == [("meanwhile", "9.50")]


def test_a_dry_run_reads_all_tables_at_one_moment(run, monkeypatch):
    undo, build = run.commit("ALTER TABLE t DROP FOREIGN KEY t_ibfk_1, DROP n"), Merge.build
    other = Client(connect(run.session.instance, "d"))
    run("UPDATE t SET v = 'later' WHERE id = 1")
    monkeypatch.setattr(Merge, "build", lambda *given: (other("DELETE FROM t; DELETE FROM p"), build(*given)))
    assert run(f"{undo} DRY RUN")[0][8] == 2


def test_a_new_index_goes_without_a_copy(run):
    before, undo = state(run, "d"), run.commit("CREATE INDEX by_n ON t (n)")
    number = run.session.storage.catalog.relation("d", "t").id
    run(undo)
    assert state(run, "d") == before and run.session.storage.catalog.relation("d", "t").id == number


def test_a_stream_has_the_restored_rows(run):
    [(position, *_)] = run("DROP TABLE t; CALL fauna.changes('now', 1, 0)")
    events = [json.loads(row[1]) for row in run(f"FLASHBACK TABLE t; CALL fauna.changes('{position}', 100, 0)") if row[1]]
    assert sorted(event["after"]["v"] for event in events if event["op"] == "c") == ["apple", "pear"]


def test_a_shard_that_misses_the_commit_repeats_it(tmp_path, monkeypatch):
    with closing(opened(tmp_path, 3)) as node:
        run = Client(connect(node))
        run(f"{SHOP}; INSERT INTO p SELECT seq FROM seq_3_to_50")
        before, commit = state(run, "d"), ShardFile.commit

        def crashing(file, stamp):
            if file is not node.storage.shards[0].file:
                raise FaunaError("crashed")
            return commit(file, stamp)

        run("DROP DATABASE d")
        with monkeypatch.context() as patch, pytest.raises(SqlError):
            patch.setattr(ShadowSite, "close", lambda site: None)
            install = ShadowSite.install
            patch.setattr(
                ShadowSite, "install", lambda *given: (patch.setattr(ShardFile, "commit", crashing), install(*given))[1]
            )
            run("FLASHBACK DATABASE d")
    with closing(opened(tmp_path, 3)) as node:
        run = Client(connect(node))
        assert state(run, "d") == before and run.is_sound()


def undo_random_mistakes(path, shards, seeds):
    with closing(opened(path, shards)) as node:
        run = Client(connect(node))
        ways = lost_definitions.check(lambda sql: ask(run.session, sql), seeds)
        assert run.is_sound()
    return ways


@pytest.mark.parametrize("shards", [1, 4])
def test_random_mistakes_are_undone(tmp_path, shards):
    assert len(undo_random_mistakes(tmp_path, shards, range(shards * 100, shards * 100 + 12))) > 1


@pytest.mark.long
@pytest.mark.parametrize("shards", [1, 4])
@pytest.mark.parametrize("first", range(0, case_count(10_000) // 2, 50))
def test_many_random_mistakes_are_undone(tmp_path, shards, first):
    undo_random_mistakes(tmp_path, shards, range(shards * 1_000_000 + first, shards * 1_000_000 + first + 50))
