"""Tables whose expressions an earlier release compiled differently are reported until they are rebuilt."""

import pytest

from fauna import database
from fauna.catalog.policies import Policy
from fauna.ddl import partitions, policies
from fauna.ddl.sqlite import tables
from fauna.upgrade.directory_check import outdated_definitions
from tests.harness import faunadb

TABLE = (
    "CREATE TABLE t (id INT PRIMARY KEY, tm TIME, at TIMESTAMP NULL, s VARCHAR(9) CHECK (s <> 'x'), j JSON, "
    "g INT AS (60 * HOUR(tm)), d DATE AS (DATE(at)), q DECIMAL(9,2) AS (id / 3) STORED, KEY ((LOWER(s))), "
    "CHECK (id > 0), CHECK (id > 9) NOT ENFORCED)"
)


def test_an_outdated_table_is_reported(tmp_path, monkeypatch):
    with monkeypatch.context() as patch, database.connect(path=tmp_path, database="d") as db:
        patch.setattr(tables, "stored_expression", lambda *arguments: "7")
        db.execute("CREATE TABLE t (a INT, g INT AS (a + 1))")
        db.execute("INSERT INTO t (a) VALUES (1)")
    assert ["ALTER TABLE `d`.`t` FORCE" in each for each in outdated_definitions(tmp_path)] == [True]
    with faunadb.start(data=tmp_path) as server:
        assert "ALTER TABLE `d`.`t` FORCE" in "".join(server.output)
        assert [row[2] for row in server.query("CHECK TABLE d.t FOR UPGRADE")] == ["warning", "status"]
        server.query("ALTER TABLE d.t FORCE")
        assert [row[2] for row in server.query("CHECK TABLE d.t FOR UPGRADE")] == ["status"]
        assert server.query("SELECT g FROM d.t") == ((2,),)
        assert outdated_definitions(tmp_path) == []


@pytest.mark.parametrize(
    "change",
    ["SET time_zone = '+02:00', sql_mode = '', NAMES latin1", "SET div_precision_increment = 9", "RENAME TABLE t TO u",
     "ALTER TABLE t RENAME COLUMN s TO r", "ALTER TABLE t RENAME COLUMN g TO h", "ALTER TABLE t ADD k INT AS (id + 1) FIRST",
     "ALTER TABLE t MODIFY s VARCHAR(20)", "ALTER TABLE t DROP j", "TRUNCATE t", "ALTER TABLE t COLLATE utf8mb4_bin"],
)  # fmt: skip
def test_a_current_table_is_not_reported(tmp_path, change):
    with database.connect(path=tmp_path, database="d") as db:
        db.execute(TABLE)
        db.execute(change)
        name = db.query("SHOW TABLES").scalar()
        assert [row[2] for row in db.query(f"CHECK TABLE {name} FOR UPGRADE")] == ["status"]


@pytest.mark.parametrize(
    "condition", ["j->'$.a' = TRUE", "j = _latin1'a'", "CONVERT(j, CHAR BINARY) = 'a'", "(WITH t AS (SELECT 1) SELECT * FROM t)"]
)
def test_an_old_policy_at_risk_is_reported(tmp_path, monkeypatch, condition):
    with monkeypatch.context() as patch, database.connect(path=tmp_path, database="d") as db:
        patch.setattr(policies, "Policy", lambda *fields: Policy(*fields[:-1]))  # without an author
        db.execute("CREATE TABLE p (j JSON)")
        db.execute("CREATE POLICY plain ON p USING (j IS NULL)")
        db.execute(f"CREATE POLICY risky ON p USING ({condition})")
    with faunadb.start(data=tmp_path) as server:
        assert "`risky` on `d`.`p`" in "".join(server.output)
        assert [row[2] for row in server.query("CHECK TABLE d.p FOR UPGRADE")] == ["warning", "status"]
        server.query(f"ALTER POLICY risky ON d.p USING ({condition})")
        assert [row[2] for row in server.query("CHECK TABLE d.p FOR UPGRADE")] == ["status"]


def test_ranges_that_were_checked_as_text_are_reported(tmp_path, monkeypatch):
    ranges = "PARTITION BY RANGE COLUMNS (a) (PARTITION p0 VALUES LESS THAN ('64.0.0.0'), PARTITION p1 VALUES LESS THAN ({}))"
    with monkeypatch.context() as patch, database.connect(path=tmp_path, database="d") as db:
        patch.setattr(partitions, "has_uuid_or_inet_ranges", lambda *arguments: False)
        db.execute(f"CREATE TABLE t (a INET4) {ranges.format('MAXVALUE')}")
    with faunadb.start(data=tmp_path) as server:
        assert "ALTER TABLE `d`.`t` PARTITION BY" in "".join(server.output)
        assert [row[2] for row in server.query("CHECK TABLE d.t FOR UPGRADE")] == ["warning", "status"]
        server.query("ALTER TABLE d.t " + ranges.format("'128.0.0.0'"))
        server.query("ALTER TABLE d.t ADD PARTITION (PARTITION p2 VALUES LESS THAN ('200.0.0.0'))")
    with database.connect(path=tmp_path, database="d") as db:
        assert [row[2] for row in db.query("CHECK TABLE t FOR UPGRADE")] == ["status"]
