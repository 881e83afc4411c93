"""What a running ledger makes of the source's transactions and DDL, and what it offers its clients."""

from __future__ import annotations

import json
import shutil
import subprocess
from contextlib import closing
from pathlib import Path

import pymysql
import pytest

from fauna.cli import main
from tests.harness import faunadb
from tests.harness.server import Server
from tests.ledger.pair import Pair, ask, contents, followed, rows, run

TABLE = "CREATE TABLE t (id INT PRIMARY KEY, v VARCHAR(20)); INSERT INTO t VALUES (1, 'a'), (2, 'b'), (3, NULL);"
FAMILY = (
    TABLE
    + """CREATE TABLE c (id INT PRIMARY KEY, t INT, FOREIGN KEY (t) REFERENCES t (id) ON DELETE CASCADE ON UPDATE CASCADE);
    CREATE TABLE g (c INT, FOREIGN KEY (c) REFERENCES c (id) ON DELETE SET NULL);
    INSERT INTO c VALUES (1, 1), (2, 2), (3, 3); INSERT INTO g VALUES (1), (1), (2);"""
)
EXACT = {
    "cascades": FAMILY + "DELETE FROM t WHERE id = 1; UPDATE t SET id = 9 WHERE id = 2; REPLACE INTO t VALUES (3, 'z')",
    "foreign keys off": FAMILY + "SET foreign_key_checks = 0; DELETE FROM t; INSERT INTO c VALUES (7, 7)",
    "triggers": TABLE + """CREATE TABLE l (n INT); CREATE TRIGGER x AFTER UPDATE ON t FOR EACH ROW INSERT INTO l VALUES (NEW.id);
        UPDATE t SET v = 'x'""",
    "no key": """CREATE TABLE k (v VARCHAR(9), n INT, KEY (v)); INSERT INTO k VALUES ('a', 1), ('A', 1), ('a ', 1), ('a', 1), (NULL, NULL);
        DELETE FROM k WHERE HEX(v) = '41'; UPDATE k SET n = 2 WHERE HEX(v) = '61' LIMIT 1; UPDATE k SET n = 3 WHERE v IS NULL""",
    "savepoints": TABLE + """CREATE TABLE m (n INT) ENGINE MyISAM; BEGIN; DELETE FROM t WHERE id = 1; SAVEPOINT `a b`;
        UPDATE t SET v = 'undone'; /*M! INSERT INTO m */ SELECT 1; ROLLBACK TO `A b`; INSERT INTO t VALUES (4, 'kept'); COMMIT;
        BEGIN; SAVEPOINT s; DELETE FROM t; /*M! INSERT INTO m */ SELECT 2; ROLLBACK TO s; COMMIT;
        BEGIN; DELETE FROM t; /*M! INSERT INTO m */ SELECT 3; ROLLBACK""",
    "savepoint names": TABLE + """CREATE TABLE m (n INT) ENGINE MyISAM; BEGIN; DELETE FROM t WHERE id = 1; SAVEPOINT e;
        DELETE FROM t WHERE id = 2; SAVEPOINT `É`; DELETE FROM t; /*M! INSERT INTO m */ SELECT 1; ROLLBACK TO e; SAVEPOINT `x"y`;
        DELETE FROM t; SET sql_mode = 'ANSI_QUOTES'; ROLLBACK TO `x"y`; COMMIT""",
    "xa": TABLE + """XA START 'a'; DELETE FROM t; XA END 'a'; XA PREPARE 'a'; XA ROLLBACK 'a';
        XA START 'a', 'b', 3; UPDATE t SET v = 'x'; XA END 'a', 'b', 3; XA PREPARE 'a', 'b', 3; XA COMMIT 'a', 'b', 3;
        XA START 'c'; DELETE FROM t WHERE id = 1; XA END 'c'; XA COMMIT 'c' ONE PHASE""",
    "plain ddl": TABLE + """CREATE TABLE w LIKE t; RENAME TABLE t TO x, w TO t; INSERT INTO t SELECT * FROM x; TRUNCATE x; DROP TABLE x;
        ALTER TABLE t ADD n INT NOT NULL DEFAULT 7 FIRST; ALTER TABLE t ALTER n DROP DEFAULT; CREATE INDEX i ON t (n); DELETE FROM t LIMIT 1""",
    "settings": """SET sql_mode = 'ANSI_QUOTES'; CREATE TABLE "q" (n INT); INSERT INTO q VALUES (1); SET NAMES latin1;
        ALTER TABLE q ADD `é` VARCHAR(9) DEFAULT 'e'; UPDATE q SET n = 2""",
    "generated columns": """CREATE TABLE t (a INT, s INT AS (a + 1) STORED, v INT AS (a * 2), i INT INVISIBLE, KEY (v));
        INSERT INTO t (a, i) VALUES (1, 2), (3, 4); UPDATE t SET a = a + 1; DELETE FROM t WHERE a = 2""",
    "checks off": "CREATE TABLE k (n INT /*M! CHECK (n > 0) */); SET @x = 0 /*M! , check_constraint_checks = 0 */; INSERT INTO k VALUES (-1)",
    "large event": "CREATE TABLE b (v LONGBLOB); INSERT INTO b VALUES (REPEAT('x', 9000000)); UPDATE b SET v = CONCAT(v, 'y'); DELETE FROM b",
    "accounts": "CREATE USER u IDENTIFIED BY 'p'; GRANT SELECT ON d.* TO u; FLUSH PRIVILEGES; DROP USER u; FLUSH BINARY LOGS",
    "long unique key": "CREATE TABLE t (v TEXT /*M! UNIQUE */); INSERT INTO t VALUES ('a'); UPDATE t SET v = 'b'",
}  # fmt: skip
COPIED = {
    "ddl": TABLE + """ALTER TABLE t ADD n INT NOT NULL DEFAULT 7 FIRST, MODIFY v VARCHAR(90); UPDATE t SET n = id; CREATE INDEX i ON t (n);
        CREATE TABLE u SELECT * FROM t; CREATE TABLE w LIKE t; RENAME TABLE t TO x, w TO t; INSERT INTO t SELECT * FROM x; TRUNCATE x;
        /* note */ ALTER TABLE u DROP v, RENAME COLUMN n TO m; UPDATE u SET m = 0; DROP TABLE x; OPTIMIZE TABLE t; ANALYZE TABLE t;
        CREATE DATABASE e CHARSET utf8mb4; CREATE TABLE e.t (v TEXT); INSERT INTO e.t VALUES ('x');
        CREATE TEMPORARY TABLE t (n INT); INSERT INTO t VALUES (1); DROP TABLE t""",
    "introducer": TABLE + """SET character_set_client = latin1; ALTER TABLE t ADD w VARCHAR(9) CHARSET utf8mb4 DEFAULT _utf8mb4'é';
        UPDATE t SET v = 'x'""",
    "default": TABLE + "ALTER TABLE t ADD at DATETIME(6) DEFAULT NOW(6); UPDATE t SET v = 'x' WHERE id = 1",
    "conversion": TABLE + "SET sql_mode = ''; ALTER TABLE t MODIFY v INT NOT NULL; RENAME TABLE t TO u",
    "hidden change": FAMILY + "SET sql_log_bin = 0; UPDATE t SET v = 'A'; SET sql_log_bin = 1; DELETE FROM t WHERE id = 1",
    "hidden delete": TABLE + "SET sql_log_bin = 0; DELETE FROM t; SET sql_log_bin = 1; INSERT INTO t VALUES (1, 'z')",
    "hidden ddl": FAMILY + "SET sql_log_bin = 0; ALTER TABLE t ADD n INT; SET sql_log_bin = 1; UPDATE t SET n = 1",
    "hidden table": "SET sql_log_bin = 0; CREATE TABLE t (n INT) ENGINE MyISAM; SET sql_log_bin = 1; INSERT INTO t VALUES (1)",
    "ignored foreign key": TABLE + """CREATE TABLE m (t INT, FOREIGN KEY (t) REFERENCES t (id) ON DELETE CASCADE) ENGINE MyISAM;
        INSERT INTO m VALUES (1); DELETE FROM t""",
    "checks off in a trigger": FAMILY + """CREATE TABLE x (n INT);
        CREATE TRIGGER b BEFORE INSERT ON x FOR EACH ROW SET foreign_key_checks = 0;
        CREATE TRIGGER a AFTER INSERT ON x FOR EACH ROW DELETE FROM t WHERE id = NEW.n; INSERT INTO x VALUES (1)""",
    "replaced collation": """CREATE TABLE p (k VARCHAR(9) /*M! COLLATE utf8mb4_uca1400_german2_ai_ci */ PRIMARY KEY);
        CREATE TABLE c LIKE p; ALTER TABLE c ADD FOREIGN KEY (k) REFERENCES p (k) ON DELETE CASCADE; INSERT INTO p VALUES ('Müller');
        INSERT INTO c VALUES (COALESCE(/*M! 'Mueller', */ 'Müller')); DELETE FROM p""",
    "partitions": """CREATE TABLE t (n INT) PARTITION BY HASH (n) PARTITIONS 2; INSERT INTO t VALUES (1), (2), (3);
        ALTER TABLE t TRUNCATE PARTITION p0""",
}  # fmt: skip


@pytest.mark.parametrize("name", EXACT)
def test_applied_exactly(pair: Pair, name: str) -> None:
    pair.follow(EXACT[name])


@pytest.mark.parametrize("name", COPIED)
def test_compared_or_copied_again(pair: Pair, name: str) -> None:
    pair.follow(COPIED[name], may_copy=True)


@pytest.fixture
def mariadb_pair(pair: Pair) -> Pair:
    return pytest.skip("needs a MariaDB source") if "mysql" in pair.source.name else pair


def test_a_savepoint_of_a_trigger_does_not_hide_the_clients(mariadb_pair: Pair) -> None:
    mariadb_pair.follow(
        TABLE + "CREATE TABLE m (n INT) ENGINE MyISAM; CREATE TRIGGER g AFTER UPDATE ON t FOR EACH ROW SAVEPOINT a"
    )
    script = (
        "BEGIN; DELETE FROM t WHERE id = 1; SAVEPOINT a; UPDATE t SET v = ''; INSERT INTO m VALUES (1); ROLLBACK TO a; COMMIT"
    )
    mariadb_pair.follow(script, may_copy=True)


def test_a_cascade_spares_the_child_of_an_equal_parent_that_was_added_meanwhile(mariadb_pair: Pair) -> None:
    pair = mariadb_pair
    pair.follow("""CREATE TABLE p (id INT PRIMARY KEY, k INT, KEY (k)); INSERT INTO p VALUES (1, 7), (2, 8);
        CREATE TABLE c (k INT, FOREIGN KEY (k) REFERENCES p (k) ON DELETE CASCADE); INSERT INTO c VALUES (7), (8);
        DELETE FROM p WHERE id = 2""")
    with pair.following(may_copy=True), pair.source.connect(database="d") as first:
        for sql in ("SET TRANSACTION ISOLATION LEVEL READ COMMITTED", "BEGIN", "DELETE FROM p"):
            ask(first, sql)
        run(pair.source, "INSERT INTO p VALUES (0, 7); INSERT INTO c VALUES (7)")
        ask(first, "COMMIT")


def test_rows_that_a_failed_load_has_undone(mariadb_pair: Pair) -> None:
    pair = mariadb_pair
    pair.follow("CREATE TABLE t (id INT PRIMARY KEY)")
    with pair.following(may_copy=True), pair.source.connect(database="d") as loader:
        for sql in ("SET unique_checks = 0, foreign_key_checks = 0", "BEGIN", "INSERT INTO t VALUES (1), (2)"):
            ask(loader, sql)
        with pytest.raises(pymysql.MySQLError):
            ask(loader, "INSERT INTO t VALUES (3), (NULL)")
        ask(loader, "COMMIT")


@pytest.mark.skipif(not shutil.which("pt-online-schema-change"), reason="percona-toolkit is not installed")
def test_an_online_schema_change_runs_on_the_source_and_on_faunadb(mariadb_pair: Pair) -> None:
    def alter(server: Server) -> None:
        dsn = f"h={server.host},P={server.port},u={server.user},p={server.password},D=d,t=t"
        options = [
            "--no-version-check",
            "--recursion-method=none",
            "--alter-foreign-keys-method=rebuild_constraints",
            "--execute",
        ]
        subprocess.run(["pt-online-schema-change", *options, "--alter", "ADD n INT DEFAULT 4", dsn], check=True, timeout=60)
        run(server, "DELETE FROM t WHERE id = 1")

    mariadb_pair.follow(FAMILY)
    with mariadb_pair.following(may_copy=True):
        alter(mariadb_pair.source)
    with faunadb.start() as server:
        server.query("CREATE DATABASE d")
        run(server, FAMILY)
        alter(server)
        assert contents(server) == contents(mariadb_pair.source)


def test_a_copy_has_the_century_of_a_two_digit_year(mariadb_pair: Pair) -> None:
    run(
        mariadb_pair.source,
        "CREATE TABLE y (y YEAR(2)); INSERT INTO y VALUES (5), (70), (0); ALTER TABLE y ADD u TEXT DEFAULT UUID()",
    )
    mariadb_pair.catch_up()
    assert mariadb_pair.ledger.query("SELECT y FROM d.y ORDER BY y") == ((1970,), (2000,), (2005,))


def test_a_copy_changes_only_differing_rows(pair: Pair) -> None:
    pair.follow(TABLE)
    pair.follow(
        "SET sql_log_bin = 0; UPDATE t SET v = 'x' WHERE id = 1; SET sql_log_bin = 1; UPDATE t SET v = 'y' WHERE id = 1",
        may_copy=True,
    )
    assert rows(pair, "SELECT id FROM t FOR SYSTEM_TIME ALL ORDER BY row_start, id")[-3:] == ((2,), (3,), (1,))


def test_history_survives_a_migration(pair: Pair) -> None:
    pair.follow(TABLE + "DELETE FROM t WHERE id = 1")
    pair.follow(";".join(f"ALTER TABLE t ADD c{n} DATETIME(6) DEFAULT NOW(6)" for n in range(5)), may_copy=True)
    assert pair.ledger.query("SELECT v FROM d.t FOR SYSTEM_TIME ALL WHERE id = 1") == (("a",),)


def test_clients_write_only_accounts_and_retention(pair: Pair) -> None:
    pair.follow(TABLE + "CREATE VIEW w AS SELECT id FROM t; CREATE PROCEDURE p() DELETE FROM t")
    for sql in (
        "INSERT INTO t VALUES (9, '')", "UPDATE t SET v = '' WHERE id = 1", "DROP TABLE t", "CALL p()", "SET GLOBAL read_only = 0",
        "SELECT * FROM t FOR UPDATE", "CREATE DATABASE x", "BEGIN; DELETE FROM t WHERE id = 1",
        "ALTER TABLE t SYSTEM_VERSIONING_RETENTION = '1 day', DROP v",
    ):  # fmt: skip
        with pytest.raises(pymysql.MySQLError, match="1290"):
            run(pair.ledger, sql)
    run(
        pair.ledger,
        "CREATE USER reader IDENTIFIED BY 'p'; GRANT SELECT ON d.w TO reader; ALTER TABLE t SYSTEM_VERSIONING_RETENTION = '1 day'",
    )
    assert pair.ledger.query("SELECT COUNT(*) FROM d.w", user="reader", password="p") == ((3,),)


@pytest.mark.parametrize("hold", ["LOCK TABLES t READ", "BEGIN", "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE; BEGIN"])
def test_readers_do_not_hold_it_up(pair: Pair, hold: str) -> None:
    pair.follow(TABLE)
    with closing(pair.ledger.connect(database="d")) as reader:
        for sql in (*hold.split(";"), "SELECT * FROM t"):
            ask(reader, sql)
        pair.follow("DELETE FROM t WHERE id = 1; ALTER TABLE t ADD n INT")


def test_history_streams_proofs_and_backups(pair: Pair, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    def command(*line: str) -> str:
        status = main([*line, "--port", str(pair.ledger.port), f"--password={pair.ledger.password}"])
        output = capsys.readouterr()
        assert status == 0, output
        return output.out

    pair.follow(FAMILY)
    ((before,),) = pair.ledger.query("SELECT NOW(6)")
    command("backup", str(tmp_path / "backup"))
    pair.follow("CREATE TABLE k (n INT CHECK (n > 0))", may_copy="mysql" in pair.source.name)  # MySQL names the check k_chk_1
    if "mysql" not in pair.source.name:
        pair.follow("SET STATEMENT check_constraint_checks = 0 FOR INSERT INTO k VALUES (0)")
    pair.follow("DELETE FROM k; DELETE FROM t WHERE id = 1")
    assert pair.ledger.query("SELECT COUNT(*) FROM d.c FOR SYSTEM_TIME AS OF %s", (before,)) == ((3,),)
    events = [json.loads(line) for line in command("changes", "--json", "--from", str(before)).splitlines()]
    assert {event["source"].get("table") for event in events if "source" in event} >= {
        "t",
        "c",
        "g",
    } and "ledger_state" not in str(events)
    ((height,),) = pair.ledger.query("SELECT height FROM fauna.follower")
    checkpoint, proof = str(tmp_path / "checkpoint.json"), str(tmp_path / "proof.json")
    command("checkpoint", "--out", checkpoint)
    command("proof", str(height), "--change", "0", "--checkpoint", checkpoint, "--out", proof)
    assert main(["proof", "verify", proof, checkpoint]) == 0
    assert main(["verify", "--data", str(pair.ledger.directory), "--processes", "1"]) == 0, capsys.readouterr()
    command("backup", str(tmp_path / "backup"))
    assert main(["restore", str(tmp_path / "backup"), "--data", str(tmp_path / "restored")]) == 0
    with faunadb.start(data=tmp_path / "restored") as restored:
        assert contents(restored) == contents(pair.source)


@pytest.mark.parametrize("running_source", ["mariadb"], indirect=True)
def test_a_new_copy_never_applies_old_transactions(source: Server) -> None:
    """Recovery from a MariaDB GTID that is out of order."""
    with followed(source) as pair:
        pair.follow("CREATE TABLE t (a INT PRIMARY KEY); SET gtid_domain_id = 4, gtid_seq_no = 100; INSERT INTO t VALUES (1)")
        pair.follow("DELETE FROM t")
        run(source, "SET gtid_domain_id = 4, gtid_seq_no = 5; INSERT INTO t VALUES (2)")
        assert "out of order" in pair.stopped()
        pair.ledger.stop()
        with faunadb.follow(source, "--recopy", data=pair.ledger.directory) as ledger:
            refused = Pair(source, ledger)
            assert "FLUSH BINARY LOGS" in refused.stopped()
            with pytest.raises(pymysql.MySQLError, match="1525"):
                rows(refused, "SELECT a FROM t")
        run(source, "FLUSH BINARY LOGS")
        with faunadb.follow(source, "--recopy", data=pair.ledger.directory) as ledger:
            recovered = Pair(source, ledger)
            recovered.wait(lambda status: status["copies"] == "1")
            recovered.follow("SET gtid_domain_id = 4; INSERT INTO t VALUES (3)")
            assert rows(recovered, "SELECT a FROM t ORDER BY a") == ((2,), (3,))
