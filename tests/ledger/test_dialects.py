"""Definitions and values that mean something else on MySQL or MariaDB 11, and the comparison before a promotion."""

from __future__ import annotations

import copy
import re
import shutil
import socket
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

import pymysql
import pytest

from fauna.cli import main
from fauna.exporting.snapshot import Snapshot
from tests.harness import faunadb
from tests.harness.server import Server
from tests.ledger.pair import Pair, ask, followed, reset, run, start_source, uri

only_mysql = pytest.mark.parametrize("running_source", [pytest.param("mysql84", marks=pytest.mark.long)], indirect=True)
only_mariadb = pytest.mark.parametrize("running_source", ["mariadb"], indirect=True)


@contextmanager
def promoted(source: Server, before: str, after: str) -> Iterator[Server]:
    """Provide a promoted ledger that has copied the effects of one script and followed those of another."""
    run(source, before)
    with followed(source, "--promote") as pair:
        pair.catch_up()
        for statement in after.split(";;"):
            run(source, statement)
            pair.must_be_equal()
        source.query("SET GLOBAL read_only = ON")
        try:
            pair.wait(lambda status: not status)
        finally:
            source.query("SET GLOBAL read_only = OFF")
        yield pair.ledger


def outcome(server: Server, sql: str) -> object:
    try:
        return server.query(sql, database="d")
    except pymysql.MySQLError as problem:
        return "a failed check" if problem.args[0] in (3819, 4025) else problem.args[0]


PROGRAMS = """CREATE TABLE t (a VARCHAR(9) CHARSET utf8mb4); INSERT INTO t VALUES ('a');
    CREATE FUNCTION e(x VARCHAR(9) CHARSET utf8mb4) RETURNS INT DETERMINISTIC RETURN x = CONCAT(x, x'CC81');
    CREATE FUNCTION g(x VARCHAR(9) CHARSET utf8mb4) RETURNS INT READS SQL DATA RETURN (SELECT COUNT(*) FROM t WHERE a = x);
    CREATE VIEW v AS SELECT a FROM t, JSON_TABLE('["A"]', '$[*]' COLUMNS (j VARCHAR(9) PATH '$')) k WHERE a = j"""
# A script, and statements that must have the same outcome on both servers after it.
SCRIPTS = {
    "programs": (PROGRAMS, "SELECT e('e')", "SELECT g('a')", "SELECT * FROM v"),
    "a redefined column with a check": (
        "CREATE TABLE t (q INT CHECK (q >= 0));; ALTER TABLE t MODIFY q BIGINT", "INSERT INTO t VALUES (-5)"
    ),
    "fractions in a procedure": (
        "CREATE TABLE t (d DATETIME); CREATE PROCEDURE p() INSERT INTO t VALUES ('2020-01-01 23:59:59.7');; DO 0",
        "CALL p()", "SELECT * FROM t",
    ),
    "the name of a check": (
        "CREATE TABLE u (a INT);; ALTER TABLE u ADD CHECK (a > 0)",
        "SELECT constraint_name FROM information_schema.check_constraints WHERE constraint_schema = 'd'",
    ),
    "the names of checks in a new table": (
        "DO 0;; CREATE TABLE u (a INT, b INT CHECK (b > 0), CHECK (a > 0))",
        "SELECT constraint_name FROM information_schema.check_constraints WHERE constraint_schema = 'd' ORDER BY 1",
    ),
    "a view whose table returns": (
        "CREATE TABLE b (a INT); CREATE VIEW v AS SELECT a FROM b; DROP TABLE b;; CREATE TABLE b (a INT)", "SELECT * FROM v"
    ),
}  # fmt: skip


@pytest.mark.parametrize("is_copied", [True, False], ids=["copied", "logged"])
@pytest.mark.parametrize("name", [pytest.param(name, marks=[pytest.mark.long] * ("view" not in name)) for name in SCRIPTS])
def test_a_promoted_ledger_answers_as_the_source(source: Server, name: str, is_copied: bool) -> None:
    script, *statements = SCRIPTS[name]
    first, _, rest = script.partition(";;") if is_copied else ("", "", script)
    with promoted(source, first, rest) as ledger:
        assert [outcome(ledger, each) for each in statements] == [outcome(source, each) for each in statements]


@only_mysql
@pytest.mark.parametrize("is_copied", [True, False], ids=["copied", "logged"])
def test_generated_columns_round_fractions_of_a_second(source: Server, is_copied: bool) -> None:
    script = """CREATE TABLE t (d DATETIME(6), j JSON, s DATETIME AS (d) STORED, m DATETIME(3) AS (d + INTERVAL 1 DAY),
        v DATETIME AS (j->>'$.t'), w TIME AS (CAST(d AS TIME(6))), k DATETIME AS (s), KEY (v));
        INSERT INTO t (d, j) VALUES ('2020-01-01 10:00:00.7777', '{"t": "2020-01-01 23:59:59.7"}')"""
    statements = "INSERT INTO t (d) VALUES ('2021-01-01 23:59:59.9999')", "SELECT s, m, v, w, k FROM t ORDER BY d"
    with promoted(source, script * is_copied, script * (not is_copied) + ";; ALTER TABLE t MODIFY j JSON FIRST") as ledger:
        assert [outcome(ledger, each) for each in statements] == [outcome(source, each) for each in statements]
        assert "earlier release" not in str(ledger.query("CHECK TABLE d.t"))


@only_mysql
@pytest.mark.parametrize("is_copied", [True, False], ids=["copied", "logged"])
def test_json_booleans_in_generated_columns(source: Server, is_copied: bool) -> None:
    script = """CREATE TABLE t (j JSON, s BOOLEAN AS (j->'$.b') STORED, v BOOLEAN AS (j->'$.b'));
        INSERT INTO t (j) VALUES ('{"b": true}')"""
    with promoted(source, script * is_copied, script * (not is_copied)) as ledger:
        assert ledger.query("""INSERT INTO d.t (j) VALUES ('{"b": true}') RETURNING s, v""") == ((1, 1),)


@pytest.mark.parametrize("running_source", [pytest.param("mariadb118", marks=pytest.mark.long)], indirect=True)
@pytest.mark.parametrize("chosen", ["", "utf8mb4=utf8mb4_bin,latin1=latin1_bin"])
def test_the_default_collations_of_a_session(pair: Pair, chosen: str) -> None:
    pair.follow(
        f"SET character_set_collations = '{chosen}'; CREATE TABLE w (a CHAR(5), b CHAR(5) CHARSET latin1) CHARSET utf8mb4",
        may_copy=True,
    )
    query = "SELECT collation_name FROM information_schema.columns WHERE table_schema = 'd' ORDER BY column_name"
    assert pair.ledger.query(query) == pair.source.query(query)


@pytest.mark.parametrize(
    "action", ["ALTER u DROP DEFAULT", "ALTER u SET DEFAULT '2020-01-01'", "ADD INDEX (U), ADD UNIQUE (Id, u)"]
)
def test_on_update_and_index_names_follow_the_source(pair: Pair, action: str) -> None:
    pair.follow("CREATE TABLE t (id INT, u DATETIME DEFAULT NOW() ON UPDATE NOW(), KEY (ID))")
    run(pair.source, f"ALTER TABLE t {action}")
    pair.must_be_equal()
    for query in (
        "LOWER(extra) LIKE '%on update%' FROM information_schema.columns",
        "index_name FROM information_schema.statistics",
    ):
        ours, theirs = [sorted(each.query(f"SELECT {query} WHERE table_schema = 'd'")) for each in (pair.ledger, pair.source)]
        assert ours == theirs


def test_a_table_made_with_like_keeps_its_whole_history(pair: Pair) -> None:
    pair.follow("CREATE TABLE hot (n INT); CREATE TABLE warm (n INT)")
    run(pair.ledger, "; ".join([f"ALTER TABLE {name} SYSTEM_VERSIONING_RETENTION = '1 day'" for name in ("hot", "warm")]))
    pair.follow("CREATE TABLE cold LIKE hot; CREATE TABLE IF NOT EXISTS warm LIKE hot; INSERT INTO cold VALUES (1)")
    shown = [pair.ledger.query(f"SHOW CREATE TABLE d.{name}")[0][1] for name in ("hot", "warm", "cold")]
    assert ["RETENTION" in each for each in shown] == [True, True, False]


@only_mysql
def test_functions_that_differ_are_reported(pair: Pair, capsys: pytest.CaptureFixture[str]) -> None:
    pair.follow("CREATE TABLE t (s TEXT); CREATE VIEW v AS SELECT REGEXP_SUBSTR(s, '[0-9]') x FROM t")
    assert "REGEXP_SUBSTR returns" in "".join(pair.ledger.output)
    assert main(["follow", uri(pair.source), "--check"]) == 0
    assert "d.v: may give different results" in "".join(capsys.readouterr())


@only_mysql
def test_a_dropped_default_is_reported(pair: Pair, capsys: pytest.CaptureFixture[str]) -> None:
    pair.follow("CREATE TABLE t (a INT, b INT DEFAULT 2); ALTER TABLE t ALTER b DROP DEFAULT")
    assert "`b` has no default in the source" in "".join(pair.ledger.output)
    assert main(["follow", uri(pair.source), "--check"]) == 0
    assert "`b` has no default in the source" in "".join(capsys.readouterr())


@only_mysql
def test_the_check_names_local_check_options(source: Server, capsys: pytest.CaptureFixture[str]) -> None:
    run(source, "CREATE TABLE p (k CHAR(1) PRIMARY KEY) CHARSET gb2312; CREATE VIEW v AS SELECT k FROM p WITH LOCAL CHECK OPTION")
    assert main(["follow", uri(source), "--check"]) == 0
    printed = "".join(capsys.readouterr())
    assert "LOCAL CHECK OPTION does not apply" in printed


@only_mariadb
def test_the_foreign_key_names_of_mariadb_12(
    source: Server, tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    """The server's definitions are changed to those of MariaDB 12, in which a name is unique only in its table."""
    run(source, "CREATE TABLE p (id INT PRIMARY KEY)")
    for name in "ab":
        keys = f"FOREIGN KEY (n) REFERENCES p (id), CONSTRAINT {name}__owner FOREIGN KEY (m) REFERENCES p (id)"
        run(source, f"CREATE TABLE {name} (n INT, m INT, {keys})")
    shown = Snapshot.shown
    monkeypatch.setattr(Snapshot, "shown", lambda *arguments: re.sub(r"`[ab]_(?:ibfk)?_", "`", shown(*arguments)))
    for command in (["follow", uri(source), "--check"], ["import", f"{uri(source)}/d", "--path", str(tmp_path / "data")]):
        assert main(command) == 0
        renamed = re.findall(r"`(\w+)` is renamed to `(\w+)`", "".join(capsys.readouterr()))
        assert sorted(renamed) == [("1", "a_ibfk_1"), ("1", "b_ibfk_1"), ("owner", "b_ibfk_2")]


@only_mariadb
def test_the_check_lists_programs_that_cannot_be_copied(source: Server, capsys: pytest.CaptureFixture[str]) -> None:
    run(source, "CREATE TABLE t (n INT); CREATE VIEW fine AS SELECT n FROM t; CREATE PROCEDURE good() DELETE FROM t")
    run(source, "SET sql_mode = ORACLE; CREATE PROCEDURE p AS BEGIN NULL$ END; CREATE PACKAGE k AS PROCEDURE q$ END")
    assert main(["follow", uri(source), "--check"]) == 0
    left_out = [line for line in "".join(capsys.readouterr()).splitlines() if "left out" in line]
    assert len(left_out) == 2 and "the package k" in left_out[0] and "the procedure d.p" in left_out[1]


@only_mariadb
@pytest.mark.parametrize("replacing", ["CREATE OR REPLACE TABLE t (a INT)", "CREATE OR REPLACE TABLE t LIKE u"])
def test_a_replaced_table_loses_its_triggers(source: Server, replacing: str) -> None:
    tables = "CREATE TABLE t (a INT); CREATE TABLE u (a INT); CREATE TRIGGER z BEFORE INSERT ON t FOR EACH ROW SET NEW.a = 2"
    with promoted(source, tables, replacing) as ledger:
        run(ledger, "INSERT INTO t VALUES (1)")
        assert ledger.query("SELECT a FROM d.t") == ((1,),)


def test_a_copy_of_the_programs_keeps_grants_and_overdue_events(source: Server) -> None:
    source.query("SET GLOBAL event_scheduler = OFF")
    run(source, "CREATE PROCEDURE p() DO 1; CREATE FUNCTION f() RETURNS INT DETERMINISTIC RETURN 1")
    with followed(source) as pair:
        run(pair.ledger, "CREATE USER app; GRANT EXECUTE ON PROCEDURE p TO app; GRANT EXECUTE ON FUNCTION f TO app")
        grants = pair.ledger.query("SHOW GRANTS FOR app")
        event = "CREATE EVENT {} ON SCHEDULE AT NOW() + INTERVAL 1 HOUR {} DO DO 0;"
        events = event.format("a", "") + event.format("b", "ON COMPLETION PRESERVE") + event.format("c", "DISABLE")
        pair.follow(f"SET timestamp = 1600000000; {events}", may_copy=True)
        query = "SELECT event_name, status FROM information_schema.events ORDER BY 1"
        assert pair.ledger.query(query) == (("a", "ENABLED"), ("b", "ENABLED"), ("c", "DISABLED"))
        assert pair.ledger.query("SHOW GRANTS FOR app") == grants


@only_mysql
def test_ddl_in_a_versioned_comment(pair: Pair) -> None:
    pair.follow("CREATE TABLE t (n INT); CREATE TABLE u (n INT); CREATE TABLE v (n INT); INSERT INTO t VALUES (1)")
    for sql in (
        "/*!80000 ALTER TABLE t ADD m INT DEFAULT 5 */",
        "/*!50700 TRUNCATE t*/",
        "RENAME TABLE u TO w /*!80000 , v TO u */",
        "INSERT INTO t VALUES (1, 1); ALTER TABLE t ADD o INT /*!080400 DEFAULT 7 */",
        "ALTER TABLE t ADD p INT /*!80000DEFAULT 7 */",
    ):
        pair.follow(sql, may_copy=True)


@pytest.mark.long
@pytest.mark.parametrize("system_zone", ["America/New_York", "Asia/Kolkata"])
def test_events_keep_the_system_zone_of_the_source(system_zone: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TZ", system_zone)
    with start_source("mariadb", "--default-time-zone=SYSTEM") as source:
        monkeypatch.setenv("TZ", "UTC")
        assert source.query("SELECT NOW() <> UTC_TIMESTAMP()") == ((1,),)
        reset(source)
        event = "CREATE EVENT {} ON SCHEDULE AT NOW() + INTERVAL {} DO DO 0"
        with promoted(source, event.format("soon", "1 HOUR"), event.format("later", "6 MONTH")) as ledger:
            query = "SELECT name, execute_at, status FROM mysql.event ORDER BY name"
            assert ledger.query(query) == source.query(query) and "another time_zone" in "".join(ledger.output)
        with faunadb.start() as server:
            assert main(["import", f"{uri(source)}/d", "--uri", uri(server)]) == 0
            assert server.query(query) == source.query(query)


@only_mysql
def test_every_character_of_gb18030(pair: Pair) -> None:
    points = [point for point in range(0x21, 0x10400) if not 0xD800 <= point < 0xE000]
    pair.follow("CREATE TABLE g (a TEXT, c CHAR(3), e ENUM('模式', '女')) CHARSET gb18030", may_copy=True)
    with pair.following(), closing(pair.source.connect(database="d")) as connection:
        for start in range(0, len(points), 100):
            ask(connection, "INSERT INTO g VALUES (%s, '一', '女')", ["".join(map(chr, points[start : start + 100]))])
    with followed(pair.source) as later:
        later.must_be_equal()


@only_mysql
def test_the_check_names_what_hides_tables_or_prevents_a_promotion(source: Server, capsys: pytest.CaptureFixture[str]) -> None:
    rights = "SELECT, RELOAD, REPLICATION SLAVE, REPLICATION CLIENT"
    run(source, f"SET GLOBAL partial_revokes = ON; CREATE USER few IDENTIFIED BY 'secret'; GRANT {rights} ON *.* TO few")
    check = ["follow", f"mysql://few:secret@127.0.0.1:{source.port}", "--check"]
    try:
        assert (main(check), main([*check, "--promote"])) == (0, 1) and "XA_RECOVER_ADMIN" in capsys.readouterr().err
        run(source, "REVOKE SELECT ON d.* FROM few")
        assert (main([*check, "--ignore", "d.*"]), main(check)) == (0, 1) and "database d is revoked" in capsys.readouterr().err
    finally:
        run(source, "DROP USER few; SET GLOBAL partial_revokes = OFF")


@only_mysql
def test_an_alter_that_zeroes_an_invalid_date(pair: Pair) -> None:
    pair.follow("CREATE TABLE t (a INT, d DATE); SET sql_mode = ALLOW_INVALID_DATES; INSERT t VALUES (1, '2020-02-31')")
    pair.follow("SET sql_mode = ''; ALTER TABLE t MODIFY a BIGINT", may_copy=True)


@pytest.mark.long
@pytest.mark.parametrize("name", ["mariadb", "mysql84"])
def test_ddl_in_the_system_time_zone_of_the_source(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TZ", "America/New_York")
    with start_source(name, "--default-time-zone=SYSTEM") as source:
        monkeypatch.setenv("TZ", "UTC")
        reset(source)
        with followed(source) as pair:
            bounds = "PARTITION a VALUES LESS THAN (UNIX_TIMESTAMP('2020-01-02'))"
            run(source, f"CREATE TABLE u (ts TIMESTAMP) PARTITION BY RANGE (UNIX_TIMESTAMP(ts)) ({bounds})")
            pair.catch_up()
            run(source, "CREATE TABLE t (ts TIMESTAMP DEFAULT '2020-06-01 12:00:00')")
            pair.catch_up()
            assert "1577941200" in pair.ledger.query("SHOW CREATE TABLE d.u")[0][1]
            assert "16:00:00" in pair.ledger.query("SHOW CREATE TABLE d.t", init_command="SET time_zone = '+00:00'")[0][1]


@only_mysql
def test_transactions_that_a_dump_marks_as_purged(pair: Pair) -> None:
    with pair.following(may_copy=True):
        run(pair.source, "SET sql_log_bin = 0; CREATE TABLE t (n INT); INSERT INTO t VALUES (1)")
        run(pair.source, "SET GLOBAL gtid_purged = '+11111111-1111-1111-1111-111111111111:1-5'")


@only_mariadb
def test_promotion_names_programs_that_the_account_cannot_see(source: Server) -> None:
    rights = "SELECT, RELOAD, REPLICATION SLAVE, BINLOG MONITOR, SLAVE MONITOR"
    run(
        source, f"CREATE OR REPLACE USER few IDENTIFIED BY 'secret'; GRANT {rights} ON *.* TO few; SET GLOBAL completion_type = 2"
    )
    few = copy.copy(source)
    few.user, few.password = "few", "secret"
    try:
        with faunadb.follow(few, "--promote") as ledger:
            run(source, "CREATE DATABASE later; SET GLOBAL read_only = ON")
            Pair(source, ledger).wait(lambda status: not status)
            ledger.stop()
            assert "later: left out: triggers" in "".join(ledger.output)
    finally:
        run(source, "SET GLOBAL read_only = OFF, GLOBAL completion_type = 0; DROP USER few")


@only_mysql
def test_a_generated_primary_key_that_the_source_hides(source: Server) -> None:
    shown = "SET GLOBAL show_gipk_in_create_table_and_information_schema"
    run(source, f"{shown} = OFF; SET sql_generate_invisible_primary_key = ON; CREATE TABLE g (a INT); INSERT INTO g VALUES (1)")
    try:
        with followed(source) as pair:
            run(source, f"{shown} = ON")
            pair.follow("UPDATE g SET a = 2")
    finally:
        run(source, f"{shown} = ON")


@pytest.mark.parametrize(
    ("action", "key"), [("CASCADE", "PRIMARY KEY"), ("SET NULL", "PRIMARY KEY"), ("CASCADE", "NOT NULL UNIQUE")]
)
def test_a_delete_of_parents_and_children_needs_no_copy(pair: Pair, action: str, key: str) -> None:
    pair.follow(
        f"""CREATE TABLE p (id INT PRIMARY KEY); INSERT INTO p VALUES (1), (2), (3);
        CREATE TABLE c (id INT {key}, p INT, FOREIGN KEY (p) REFERENCES p (id) ON DELETE {action});
        INSERT INTO c VALUES (1, 1), (2, 2), (3, 2), (4, 3);
        DELETE p, c FROM p JOIN c ON c.p = p.id WHERE p.id = 1; DELETE c, p FROM c STRAIGHT_JOIN p ON c.p = p.id WHERE c.id = 2"""
    )


def test_a_table_is_not_created_in_place_of_a_view_that_was_left_out(source: Server) -> None:
    run(source, "CREATE TABLE b (a INT); CREATE VIEW v AS SELECT a FROM b; DROP TABLE b")
    with followed(source) as pair:
        run(source, "CREATE TABLE IF NOT EXISTS v (z INT)")
        pair.must_be_equal()


def test_a_recursive_view_is_left_out(source: Server) -> None:
    run(source, "CREATE TABLE a (id INT); CREATE VIEW c AS SELECT id FROM a; RENAME TABLE c TO tmp, a TO c, tmp TO a")
    run(source, "RENAME TABLE c TO kept, a TO c, kept TO z; RENAME TABLE c TO a")
    with followed(source) as pair:
        pair.must_be_equal()
    run(source, "DROP VIEW a")


@only_mariadb
def test_promotion_finds_definitions_that_the_binlog_lacks(source: Server) -> None:
    unlogged = "SET sql_log_bin = 0; ALTER TABLE t ADD UNIQUE (n); CREATE VIEW v AS SELECT n FROM t; DROP TABLE gone"
    run(source, "CREATE TABLE t (n INT); CREATE TABLE gone (n INT); INSERT INTO t VALUES (1)")
    with followed(source) as pair:
        pair.ledger.stop()
        run(source, unlogged + "; SET GLOBAL read_only = ON")
        try:
            with faunadb.follow(source, "--promote", data=pair.ledger.directory) as ledger:
                Pair(source, ledger).wait(lambda status: not status)
                found = [outcome(ledger, each) for each in ("INSERT INTO t VALUES (1)", "SELECT * FROM v", "SELECT * FROM gone")]
                assert found == [1062, ((1,),), 1146]
        finally:
            source.query("SET GLOBAL read_only = OFF")


@only_mariadb
def test_promotion_finds_other_expressions_and_partition_bounds(source: Server) -> None:
    ranges = "PARTITION BY RANGE (n) (PARTITION a VALUES LESS THAN ({}))"
    run(source, f"CREATE TABLE p (n INT) {ranges.format(5)}; INSERT INTO p VALUES (1), (2)")
    run(source, "CREATE TABLE t (n INT DEFAULT (1 + RAND() * 0), v INT AS (n + 1), CONSTRAINT c CHECK (n < 5))")
    with followed(source) as pair:
        pair.follow("DELETE FROM p WHERE n = 2")
        pair.ledger.stop()
        run(
            source,
            f"""SET sql_log_bin = 0; ALTER TABLE p {ranges.format(9)}; ALTER TABLE t DROP CONSTRAINT c;
            ALTER TABLE t MODIFY n INT DEFAULT (7 + RAND() * 0), MODIFY v INT AS (n + 2), ADD CONSTRAINT c CHECK (n < 9);
            SET GLOBAL read_only = ON""",
        )
        try:
            with faunadb.follow(source, "--promote", data=pair.ledger.directory) as ledger:
                Pair(source, ledger).wait(lambda status: not status)
                assert outcome(ledger, "INSERT INTO t () VALUES () RETURNING n, v") == ((7, 9),)
                assert outcome(ledger, "INSERT INTO p VALUES (7) RETURNING n") == ((7,),)
                assert outcome(ledger, "SELECT n FROM p FOR SYSTEM_TIME ALL ORDER BY n") == ((1,), (2,), (7,))
        finally:
            source.query("SET GLOBAL read_only = OFF")


@pytest.mark.parametrize("running_source", [pytest.param("mariadb118", marks=pytest.mark.long)], indirect=True)
@pytest.mark.parametrize("zone", ["+00:00", "+02:00", "-11:00"])
def test_timestamps_after_2038(pair: Pair, zone: str) -> None:
    pair.follow(
        """CREATE TABLE t (at TIMESTAMP PRIMARY KEY, other TIMESTAMP NULL); SET time_zone = '+00:00';
        INSERT INTO t (at) VALUES ('2030-01-01'), ('2040-01-01'), ('2106-02-07 06:28:15'); UPDATE t SET other = at"""
    )
    times = ["2040-01-01", "2040-01-01 02:00:00", "2039-12-31 13:00:00", "2106-02-07 08:28:15", "2106-02-06 19:28:15"]
    queries = [
        "SELECT at, UNIX_TIMESTAMP(at), at + INTERVAL 1 DAY FROM t UNION ALL SELECT MAX(at), 0, NULL FROM t ORDER BY 1, 2",
        "SELECT * FROM (SELECT DISTINCT COALESCE(other, at) x FROM t) d JOIN t ON at = x ORDER BY 1",
        *[f"SELECT at FROM t WHERE {c} {op} '{t}' ORDER BY 1" for c in ("at", "other") for op in ("=", "<", ">=") for t in times],
    ]
    for sql in queries:
        ours, theirs = [
            each.query(sql, database="d", init_command=f"SET time_zone = '{zone}'") for each in (pair.ledger, pair.source)
        ]
        assert ours == theirs, sql


@pytest.mark.parametrize(
    "script",
    ["SET sql_log_bin = 0; UPDATE a SET note = 1; SET sql_log_bin = 1",
     "ALTER TABLE a ADD r DATETIME(6) DEFAULT NOW(6)", "DROP TABLE b; CREATE TABLE b SELECT 100 - n AS n FROM a"],
)  # fmt: skip
def test_no_instant_of_the_history_has_a_wrong_sum(source: Server, script: str) -> None:
    transfer = "BEGIN; UPDATE a SET n = n - 1; UPDATE b SET n = n + 1; COMMIT;"
    run(source, "CREATE TABLE a (n INT, note INT); CREATE TABLE b (n INT); INSERT a (n) VALUES (100); INSERT b VALUES (0)")

    def sums(server: Server) -> list[object]:
        total = "SELECT (SELECT n FROM a FOR SYSTEM_TIME AS OF '{0}') + (SELECT n FROM b FOR SYSTEM_TIME AS OF '{0}')"
        return [outcome(server, total.format(time)) for (time,) in server.query("SELECT time FROM fauna.blocks ORDER BY height")]

    with followed(source) as pair:
        pair.follow(transfer)
        with closing(pair.ledger.connect()) as connection:  # the first copy is no gap in the history
            assert len(ask(connection, "SELECT * FROM d.a FOR SYSTEM_TIME ALL")) == 2 and not ask(connection, "SHOW WARNINGS")
        run(source, f"{script}; {transfer * 5}")
        pair.must_be_equal()
        pair.follow(transfer)
        found = sums(pair.ledger)
        assert set(found) == {((100,),), 1525, 1146} and found[-2:] == [((100,),)] * 2
        with closing(pair.ledger.connect()) as connection:
            for clause, errnos in [("ALL", {1525}), ("BETWEEN NOW(6) AND NOW(6)", set())] * 2:
                ask(connection, f"SELECT * FROM d.a FOR SYSTEM_TIME {clause} JOIN d.b FOR SYSTEM_TIME {clause}")
                assert {row[1] for row in ask(connection, "SHOW WARNINGS")} == errnos
        pair.ledger.stop()
        with faunadb.start("--promote", data=pair.ledger.directory) as server:
            assert sums(server)[: len(found)] == found


@only_mariadb
def test_a_restore_names_the_tables_that_were_stale(pair: Pair, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    pair.follow("CREATE TABLE t (n INT); INSERT INTO t VALUES (1)")
    run(pair.source, "SET sql_log_bin = 0; UPDATE t SET n = 2")
    pair.follow("UPDATE t SET n = 3", may_copy=True)
    ((height,),) = pair.ledger.query("SELECT MAX(height) FROM fauna.blocks")
    pair.ledger.stop()
    assert main(["backup", str(tmp_path / "backup"), "--data", str(pair.ledger.directory)]) == 0
    seen = set()
    for block in range(height - 3, height + 1):
        data = str(tmp_path / str(block))
        capsys.readouterr()
        assert main(["restore", str(tmp_path / "backup"), "--data", data, "--to-block", f"0:{block}"]) == 0
        is_warned = "had not finished copying d.t" in capsys.readouterr().err
        assert main(["sql", "--path", data, "-e", "SELECT CONCAT('n=', n) FROM d.t FOR SYSTEM_TIME AS OF NOW(6)"]) == 0
        seen.add((is_warned, "n=3" in capsys.readouterr().out))
    assert seen == {(False, False), (True, False), (False, True)}


@only_mariadb
def test_a_restored_ledger_continues_unless_it_was_changed(
    pair: Pair, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    pair.follow("CREATE TABLE t (n INT); INSERT INTO t VALUES (1)")
    pair.ledger.query("CREATE OR REPLACE USER later IDENTIFIED BY 'secret'")
    pair.ledger.stop()
    assert main(["backup", str(tmp_path / "backup"), "--data", str(pair.ledger.directory)]) == 0
    pair.ledger.restart()
    changes = {"rows": "INSERT INTO d.t VALUES (3)", "definitions": "CREATE VIEW d.v AS SELECT 1"}
    for name in ("same", *changes):
        assert main(["restore", str(tmp_path / "backup"), "--data", str(tmp_path / name)]) == 0
    pair.follow("UPDATE t SET n = 2")
    with faunadb.follow(pair.source, data=tmp_path / "same") as ledger:
        assert Pair(pair.source, ledger).catch_up()["copies"] == "0"
        assert ledger.query("SELECT n FROM d.t FOR SYSTEM_TIME ALL ORDER BY n") == ((1,), (2,))
    for name, sql in changes.items():
        assert main(["sql", "--path", str(tmp_path / name), "-e", sql]) == 0
        assert main(["follow", uri(pair.source), "--data", str(tmp_path / name), "--port", "0", "--http", "off"]) == 1
        assert "have changed since" in capsys.readouterr().err


@only_mariadb
def test_a_source_that_becomes_a_replica_without_logging_stops_the_ledger(pair: Pair, tmp_path: Path) -> None:
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        pair.source.query(f"CHANGE MASTER TO MASTER_HOST = '127.0.0.1', MASTER_PORT = {reserved.getsockname()[1]}")
        pair.source.query("START SLAVE SQL_THREAD")
        try:
            assert "does not log what it applies" in pair.stopped()
        finally:
            run(pair.source, "STOP SLAVE; RESET SLAVE ALL")
    run(pair.source, "SET sql_log_bin = 0; CREATE TABLE replicated (n INT)")
    pair.ledger.stop()
    shutil.copytree(pair.ledger.directory, tmp_path / "copy", ignore=shutil.ignore_patterns("*.sock"))
    with faunadb.start("--promote", data=tmp_path / "copy") as server:
        assert server.query("SHOW TABLES FROM d") == () and "may differ" in "".join(server.output)
    pair.ledger.restart()
    pair.must_be_equal()


@pytest.mark.parametrize(
    ("script", "query"),
    [("CREATE VIEW v AS SELECT JSON_OBJECT('ok', TRUE) j", "SELECT * FROM v"),
     ("CREATE TABLE t (n INT, j JSON AS (JSON_ARRAY(n, FALSE))); INSERT INTO t (n) VALUES (1)", "SELECT j FROM t"),
     ("CREATE TABLE u (a VARCHAR(5) CHARSET utf16); INSERT INTO u VALUES ('ß')", "SELECT COUNT(*) FROM u WHERE a = 'ss'"),
     ("CREATE TABLE t (ts TIMESTAMP NOT NULL); SET explicit_defaults_for_timestamp = 0; ALTER TABLE t ADD b INT",
      "SELECT extra LIKE '%on update%' FROM information_schema.columns WHERE table_schema = 'd' AND column_name = 'ts'")],
    ids=["boolean in a view", "boolean in a column", "utf16", "implicit default"],
)  # fmt: skip
def test_a_logged_definition_means_what_it_does_on_the_source(pair: Pair, script: str, query: str) -> None:
    run(pair.source, script)
    pair.catch_up()
    assert outcome(pair.ledger, query) == outcome(pair.source, query)
