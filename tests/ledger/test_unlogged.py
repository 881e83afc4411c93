"""Effects on the source that the text of its binlog does not determine."""

from __future__ import annotations

import pytest

from tests.harness.server import Server
from tests.ledger.pair import Pair, followed, run

pytestmark = pytest.mark.long
TABLE = "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v INT); INSERT INTO t VALUES (1, 1), (2, 2)"
CHILD = "CREATE TABLE c (t INT, FOREIGN KEY (t) REFERENCES t (id) ON DELETE CASCADE); INSERT INTO c VALUES (1);"
TEMPORARY = "CREATE TEMPORARY TABLE t (id INT, v INT);"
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
    "renamed parent": CHILD + """SET foreign_key_checks = 0; ALTER TABLE t RENAME o, ALGORITHM = COPY; SET foreign_key_checks = 1;
        DELETE FROM o""",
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


def test_definitions(pair: Pair) -> None:
    setting = "SET default_collation_for_utf8mb4 = utf8mb4_general_ci;" if "mysql" in pair.source.name else ""
    pair.follow(setting + "CREATE TABLE t (v TEXT CHARSET utf8mb4); INSERT INTO t VALUES ('a')")
    pair.follow("SET timestamp = 2100000000; CREATE EVENT e ON SCHEDULE AT NOW() + INTERVAL 1 DAY DO DELETE FROM t", copies=True)
    sql = "SELECT execute_at FROM information_schema.events"
    assert pair.ledger.query(sql) == pair.source.query(sql)


def test_a_copy_raises_the_counter(pair: Pair) -> None:
    pair.follow(TABLE)
    pair.follow("BEGIN; INSERT INTO t VALUES (50, 1); ROLLBACK; ALTER TABLE t ADD d DATETIME DEFAULT NOW()", copies=True)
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
