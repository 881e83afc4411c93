"""Effects on the source that the text of its binlog does not determine."""

from __future__ import annotations

import pytest

from tests.harness.server import Server
from tests.ledger.pair import Pair, followed, run

pytestmark = pytest.mark.long
TABLE = "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v INT); INSERT INTO t VALUES (1, 1), (2, 2)"
CHILD = "CREATE TABLE c (t INT, FOREIGN KEY (t) REFERENCES t (id) ON DELETE CASCADE); INSERT INTO c VALUES (1);"
TEMPORARY = "CREATE TEMPORARY TABLE t (id INT, v INT);"
UNCHECKED = "BEGIN DELETE FROM t WHERE id = 1$ SET foreign_key_checks = 0$ DELETE FROM t$ SET foreign_key_checks = 1$ END"
SCRIPTS = {
    "mariadb: temporary rename": TEMPORARY + "RENAME TABLE t TO u",
    "mariadb: temporary truncate": f"SET binlog_format = MIXED; {TEMPORARY} TRUNCATE t",
    "mariadb: temporary alter": f"SET binlog_format = MIXED; {TEMPORARY} ALTER TABLE t DROP v",
    "mariadb: conditions": "ALTER TABLE t DROP v, ADD IF NOT EXISTS v INT DEFAULT 4",
    "mariadb: one column": "ALTER TABLE t ADD d INT DEFAULT 9, ALTER d SET DEFAULT 7, MODIFY d INT FIRST",
    "mysql: key name": """CREATE TABLE c (a INT, b INT, FOREIGN KEY x (a) REFERENCES t (id) ON DELETE CASCADE,
        FOREIGN KEY (b) REFERENCES t (id) ON DELETE SET NULL); INSERT INTO c VALUES (1, 1);
        ALTER TABLE c DROP FOREIGN KEY c_ibfk_1; DELETE FROM t""",
    "default engine": f"SET default_storage_engine = MyISAM; {CHILD} DELETE FROM t",
    "mariadb: enforced engine": f"""SET enforce_storage_engine = MyISAM, sql_mode = '';
        {CHILD.replace("CASCADE)", "CASCADE) ENGINE = InnoDB")} DELETE FROM t""",
    **{f"mariadb: parent with {options}": CHILD + f"""SET foreign_key_checks = 0; DROP TABLE t;
        CREATE TABLE t (id INT PRIMARY KEY) {options}; INSERT INTO t VALUES (1); SET foreign_key_checks = 1; DELETE FROM t"""
        for options in ("ENGINE = MyISAM", "PARTITION BY HASH (id) PARTITIONS 2", "PARTITION BY KEY (id)")},
    "mariadb: parent without a key": CHILD + """SET foreign_key_checks = 0; ALTER TABLE t MODIFY id INT, DROP PRIMARY KEY;
        SET foreign_key_checks = 1; DELETE FROM t""",
    **{f"mariadb: trigger {how}": CHILD + f"""INSERT INTO c VALUES (2); CREATE TABLE g (i INT); {before};
        CREATE TRIGGER tr AFTER INSERT ON g FOR EACH ROW {body}; INSERT INTO g VALUES (1)"""
        for how, before, body in (
            ("that is left out", "SET sql_mode = 'EMPTY_STRING_IS_NULL'", UNCHECKED),
            ("with a procedure", f"CREATE PROCEDURE p() {UNCHECKED}", "CALL p()"),
        )},
    "mariadb: default collation": """ALTER DATABASE d COLLATE utf8mb4_bin; ALTER DATABASE d COLLATE DEFAULT;
        ALTER TABLE t CHARSET DEFAULT, ADD s CHAR(1) DEFAULT 'a'""",
    "mariadb: key of a skipped column": """CREATE TABLE c (t INT); INSERT INTO c VALUES (1);
        ALTER TABLE c ADD IF NOT EXISTS t INT REFERENCES t (id) ON DELETE CASCADE; DELETE FROM t""",
    "mariadb: newer comment": "ALTER TABLE t ADD n INT /*M!101115 DEFAULT 4 */",
    "connection charset": "SET character_set_connection = latin1; ALTER TABLE t ADD n VARCHAR(5) DEFAULT 'é漢'",
    "client charset": "SET character_set_client = latin1, character_set_connection = latin1; ALTER TABLE t ADD b VARBINARY(9) DEFAULT 'é'",
    # After this statement, MySQL shows the foreign key but does not run its action.
    "mariadb:renamed parent": CHILD + """SET foreign_key_checks = 0; ALTER TABLE t RENAME o, ALGORITHM = COPY;
        SET foreign_key_checks = 1; DELETE FROM o""",
    **{f"order of children with {scores}": f"""CREATE TABLE c (id INT PRIMARY KEY, t INT, reply INT, score INT, KEY (t, score),
        UNIQUE (id, t), FOREIGN KEY (t) REFERENCES t (id) ON DELETE CASCADE, FOREIGN KEY (reply, t) REFERENCES c (id, t) ON DELETE SET NULL);
        INSERT INTO c VALUES (1, 1, NULL, {scores[0]}), (2, 1, 1, {scores[1]}); DELETE FROM t""" for scores in ((9, 5), (5, 9))},
    "implicit json": "SET sql_mode = ''; ALTER TABLE t ADD j JSON NOT NULL",
    "json default": """ALTER TABLE t ADD j JSON DEFAULT ('{"b":1,"a":2}')""",
    "fraction": "ALTER TABLE t ADD d DATETIME DEFAULT '2020-01-01 00:00:00.7'",
    "hex": "ALTER TABLE t ADD n INT DEFAULT x'31'",
    "comment": "ALTER TABLE t ADD n INT /*M! DEFAULT 5 */",
}  # fmt: skip


@pytest.mark.parametrize("name", SCRIPTS)
def test_rows(pair: Pair, name: str) -> None:
    if name.rpartition(":")[0] not in pair.source.name:
        pytest.skip("the script is for another server")
    pair.follow(TABLE)
    run(pair.source, SCRIPTS[name])
    pair.must_be_equal()


@pytest.mark.parametrize("column", ["ENUM(0xff, 'b')", "ENUM('a ', 'b')", "SET(0xff, 'b')"])
def test_a_binary_member_that_cannot_be_stored_stops_the_ledger(pair: Pair, column: str) -> None:
    if "mysql" in pair.source.name and column.startswith("SET"):
        pytest.skip("MySQL refuses this definition")
    pair.follow("CREATE TABLE ok (id INT, v SET('é', 'b') CHARSET binary, e ENUM('é', 'b') CHARSET binary)")
    pair.follow("INSERT INTO ok VALUES (1, 3, 1), (2, 0, NULL); ALTER TABLE ok MODIFY id BIGINT NOT NULL", may_copy=True)
    run(pair.source, f"SET sql_log_bin = 0; CREATE TABLE t (v {column} CHARSET binary); INSERT INTO t VALUES (1)")
    run(pair.source, "ALTER TABLE t ADD n INT")
    assert "cannot" in pair.stopped()


def test_definitions(pair: Pair) -> None:
    setting = "SET default_collation_for_utf8mb4 = utf8mb4_general_ci;" if "mysql" in pair.source.name else ""
    pair.follow(setting + "CREATE TABLE t (v TEXT CHARSET utf8mb4); INSERT INTO t VALUES ('a')")
    pair.follow(
        "SET timestamp = 2100000000; CREATE EVENT e ON SCHEDULE AT NOW() + INTERVAL 1 DAY DO DELETE FROM t", may_copy=True
    )
    sql = "SELECT execute_at FROM information_schema.events"
    assert pair.ledger.query(sql) == pair.source.query(sql)


def test_an_insert_can_redefine_a_sequence(pair: Pair) -> None:
    if "mysql" in pair.source.name:
        pytest.skip("MySQL has no sequences")
    pair.follow("CREATE SEQUENCE s NOCACHE; DO NEXTVAL(s)")
    pair.follow("INSERT INTO s VALUES (40, 1, 1000, 1, 2, 0, 0, 0)", may_copy=True)
    sql = "SELECT next_not_cached_value, maximum_value, increment FROM d.s"
    assert pair.ledger.query(sql) == pair.source.query(sql)


def test_a_copied_routine_keeps_its_database_collation(source: Server) -> None:
    run(source, "CREATE FUNCTION f(a VARCHAR(5)) RETURNS INT NO SQL RETURN a = 'A'; ALTER DATABASE d COLLATE utf8mb4_bin")
    sql = "SELECT d.f('a'), default_collation_name FROM information_schema.schemata WHERE schema_name = 'd'"
    with followed(source) as pair:
        assert pair.ledger.query(sql) == ((1, "utf8mb4_bin"),)


def test_a_copy_raises_the_counter(pair: Pair) -> None:
    pair.follow(TABLE)
    pair.follow("BEGIN; INSERT INTO t VALUES (50, 1); ROLLBACK; ALTER TABLE t ADD d DATETIME DEFAULT NOW()", may_copy=True)
    assert "AUTO_INCREMENT=51" in pair.ledger.query("SHOW CREATE TABLE d.t")[0][1]


def test_promotion(source: Server) -> None:
    status = "SELECT status FROM information_schema.events"
    run(source, f"{TABLE}; SET GLOBAL event_scheduler = OFF")
    run(source, "CREATE EVENT e ON SCHEDULE AT '2037-01-01' ON COMPLETION PRESERVE DO DELETE FROM t")
    with followed(source, "--promote") as pair:
        pair.follow("BEGIN; INSERT INTO t VALUES (50, 1); ROLLBACK; SET sql_log_bin = 0; ALTER EVENT e DISABLE")
        source.query("SET GLOBAL read_only = ON")
        try:
            pair.wait(lambda status: not status)
        finally:
            source.query("SET GLOBAL read_only = OFF")
        assert pair.ledger.query("INSERT INTO d.t (v) VALUES (4) RETURNING id") == ((51,),)
        assert pair.ledger.query(status) == (("DISABLED",),)
