"""Secret values stay out of DDL results, error messages, the audit trail and the log."""

from __future__ import annotations

import logging
from collections.abc import Iterator

import pytest

from fauna.access.acl import Name
from fauna.errors import SqlError
from fauna.session.client_info import ClientInfo
from fauna.session.events.scheduler import EventScheduler
from fauna.session.instance.instance import Instance
from fauna.session.session import Session
from fauna.settings import Settings
from tests.unit.session.running import run_on
from tests.unit.session.security.stories import Story, wait_for

PATIENTS = (
    "CREATE TABLE pa (id INT PRIMARY KEY, n INT, diag VARCHAR(50) ENCRYPTED, other VARCHAR(50) ENCRYPTED, "
    "CONSTRAINT filled CHECK (diag <> ''), CONSTRAINT later CHECK (diag LIKE 't%') NOT ENFORCED)"
)


@pytest.fixture(params=[1, 4], scope="module")
def node(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Instance]:
    path = tmp_path_factory.mktemp("secrets")
    opened = Instance.open(path, Settings(data=path, shards=request.param, master_key="m" * 32))
    session = Session(opened, ClientInfo(1, "root", "localhost", None))
    run(session, "CREATE USER u", "GRANT SELECT, INSERT, ALTER, CREATE, DROP ON d.* TO u", "GRANT ALL ON own.* TO u")
    run(session, "CREATE DATABASE own")
    session.close()
    yield opened
    opened.close()


@pytest.fixture
def root(node: Instance) -> Iterator[Session]:
    session = Session(node, ClientInfo(2, "root", "localhost", None))
    run(session, "CREATE OR REPLACE DATABASE d", "USE d", PATIENTS, "INSERT INTO pa VALUES (1, 1, 'the secret', 'x')")
    yield session
    session.close()


def run(session: Session, *statements: str) -> list[tuple[object, ...]]:
    """Return the rows of the last statement."""
    return [[tuple(row) for row in run_on(session, each).rows] for each in statements][-1]


def test_ddl_that_reads_a_secret_requires_decrypt(node: Instance, root: Session) -> None:
    run(root, "GRANT DECRYPT (other) ON d.pa TO u")
    user = Session(node, ClientInfo(3, "u", "localhost", "d", account=Name("u", "%")))
    for action in (
        "ADD x VARCHAR(100) DEFAULT (diag)", "ADD x TEXT ENCRYPTED DEFAULT (CONCAT(diag, ''))", "MODIFY diag INT ENCRYPTED",
        "ADD CHECK (CAST(diag AS SIGNED) = 0)", "ADD CHECK (diag LIKE 'a%')", "ADD x INT CHECK (diag LIKE 'a%')",
        "ALTER n SET DEFAULT (ASCII(diag))", "MODIFY other VARCHAR(50) ENCRYPTED DEFAULT (diag)", "ALTER CHECK later ENFORCED",
        "MODIFY diag VARCHAR(3) ENCRYPTED", "MODIFY diag JSON ENCRYPTED", "MODIFY diag VARCHAR(50) NOT ENCRYPTED",
        "MODIFY diag VARCHAR(50) ENCRYPTED DETERMINISTIC", "CONVERT TO CHARACTER SET ascii",
        "RENAME COLUMN diag TO z, ADD x TEXT DEFAULT (z)", "DROP other, RENAME COLUMN diag TO other",
    ):  # fmt: skip
        with pytest.raises(SqlError, match="1227.*DECRYPT"):
            run(user, f"ALTER TABLE pa {action}")
    for statement in ("RENAME TABLE pa TO own.pa", "ALTER TABLE pa RENAME TO own.pa"):
        with pytest.raises(SqlError, match="1143.*DECRYPT"):
            run(user, statement)
    for action in (
        "ADD x INT DEFAULT (n + 1)", "MODIFY diag VARCHAR(90) ENCRYPTED", "RENAME COLUMN diag TO z", "MODIFY id BIGINT",
        "ADD CHECK (other <> '')", "FORCE", "RENAME TO pb",
    ):  # fmt: skip
        run(user, f"ALTER TABLE pa {action}")
    user.close()
    assert run(root, "SELECT z, x FROM pb") == [("the secret", 2)]


def test_policies_and_cascades_require_decrypt(node: Instance, root: Session) -> None:
    run(root, "CREATE USER admin", "GRANT ALL ON own.* TO admin", "GRANT ALL ON d.* TO admin WITH GRANT OPTION")
    run(root, "REVOKE DECRYPT ON d.* FROM admin", "ALTER TABLE pa ADD m INT ENCRYPTED DETERMINISTIC UNIQUE")
    admin = Session(node, ClientInfo(3, "admin", "localhost", "d", account=Name("admin", "%")))
    child = "CREATE TABLE {} (m INT ENCRYPTED DETERMINISTIC, FOREIGN KEY (m) REFERENCES d.pa (m) ON UPDATE CASCADE)"
    run(admin, "CREATE POLICY p ON pa USING (n > 0)", child.format("d.child"))
    for statement in (
        "CREATE POLICY q ON pa USING (diag LIKE 't%')", "ALTER POLICY p ON pa WITH CHECK (EXISTS (SELECT 1 WHERE pa.diag > 'a'))",
        child.format("own.child"),
    ):  # fmt: skip
        with pytest.raises(SqlError, match="1227.*DECRYPT"):
            run(admin, statement)
    admin.close()


def test_a_default_that_copies_a_secret_warns(root: Session) -> None:
    for statement in ("ALTER TABLE pa ADD x TEXT DEFAULT (diag)", "CREATE TABLE t (s TEXT ENCRYPTED, x TEXT DEFAULT (s))"):
        ((_, _, message),) = run(root, statement, "SHOW WARNINGS")
        assert "Column 'x' is not ENCRYPTED" in str(message)
    assert run(root, "ALTER TABLE pa ADD y INT", "SHOW WARNINGS") == []


@pytest.mark.parametrize("secret", ["ENCRYPTED", "ENCRYPTED DETERMINISTIC"])
def test_row_by_row_upsert(root: Session, secret: str) -> None:
    run(root, f"CREATE TABLE t (id INT PRIMARY KEY, d VARCHAR(50) {secret})", "INSERT INTO t VALUES (1, 'a')")
    run(root, "CREATE TRIGGER counted BEFORE UPDATE ON t FOR EACH ROW SET @updated = NEW.id")
    for given, value, expected in (
        ("b", "VALUES(d)", "b"), ("c", "CONCAT(d, VALUES(d))", "bc"), ("BC", "IF(d = VALUES(d), 'same', 'other')", "same"),
        ("e", "CONCAT(VALUES(d), (SELECT COUNT(*) FROM pa))", "e1"),
    ):  # fmt: skip
        upsert = f"INSERT INTO t VALUES (1, '{given}') ON DUPLICATE KEY UPDATE d = {value}"
        assert run(root, upsert, "SELECT d FROM t") == [(expected,)]


@pytest.mark.parametrize("older_release", [False, True])
def test_shred_reaches_before_truncate(root: Session, older_release: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    if older_release:  # it recorded no origin
        monkeypatch.setattr("fauna.ddl.drop.lineage", lambda table: table.origin)
    run(root, "INSERT INTO pa (id, diag) VALUES (2, 'two')", "TRUNCATE pa", "INSERT INTO pa (id, diag) VALUES (1, 'then')")
    run(root, "TRUNCATE pa", "INSERT INTO pa (id, diag) VALUES (1, 'third')", "CALL fauna.shred('pa', 1)")
    assert run(root, "SELECT id, diag FROM pa FOR SYSTEM_TIME ALL ORDER BY id") == [(1, None)] * 3 + [(2, "two")]
    assert run(root, "CALL fauna.shred('pa', 2)", "SELECT COUNT(diag) FROM pa FOR SYSTEM_TIME ALL") == [(0,)]


def test_shred_refuses_a_row_whose_earlier_versions_would_stay(root: Session) -> None:
    run(root, "CREATE TABLE t (n INT NOT NULL, a TEXT ENCRYPTED) SINGLE", "INSERT INTO t VALUES (1, 'one'), (2, 'two')")
    with pytest.raises(SqlError, match="earlier versions share their encryption key"):
        run(root, "ALTER TABLE t ADD PRIMARY KEY (n)", "CALL fauna.shred('t', 1)")
    assert run(root, "SELECT COUNT(a) FROM t") == [(2,)]
    run(root, "ALTER TABLE t SYSTEM_VERSIONING_RETENTION = '1 seconds'", "DO SLEEP(1.1)", "CALL fauna.prune()")
    run(root, "CALL fauna.shred('t', 1)")
    assert run(root, "SELECT DISTINCT a FROM t FOR SYSTEM_TIME ALL WHERE n = 1") == [(None,)]


@pytest.mark.parametrize("deletes", [False, True])
def test_shred_spares_the_rows_of_a_table_that_had_no_key(root: Session, deletes: bool) -> None:
    run(root, "CREATE TABLE t (n INT NOT NULL, a TEXT ENCRYPTED) SINGLE", "INSERT INTO t VALUES (1, 'one'), (2, 'two')")
    run(
        root,
        "ALTER TABLE t ADD id INT AUTO_INCREMENT PRIMARY KEY",
        "SET @keyed = NOW(6)",
        f"DELETE FROM t WHERE n = 1 AND {deletes}",
    )
    assert "stay readable" in str(run(root, "CALL fauna.shred('t', 1)"))
    assert run(root, "SELECT n, a FROM t FOR SYSTEM_TIME AS OF @keyed ORDER BY n") == [(1, None), (2, "two")]
    assert run(root, "SELECT DISTINCT a FROM t FOR SYSTEM_TIME ALL WHERE n = 2") == [("two",)]


def test_shred_refuses_a_key_that_current_rows_share(root: Session) -> None:
    run(root, "CREATE TABLE t (n INT NOT NULL, a TEXT ENCRYPTED)", "INSERT INTO t VALUES (1, 'one'), (2, 'two')")
    keys = root.instance.secrets.keys
    for key in list(keys.written(0, keys.change)):  # an earlier release took the shared key for one row's
        keys.move(key.number, key.number)
    run(root, "ALTER TABLE t ADD PRIMARY KEY (n)")
    for n in (1, 2):
        with pytest.raises(SqlError, match="shares its encryption key"):
            run(root, f"CALL fauna.shred('t', {n})")
    assert run(root, "SELECT COUNT(a) FROM t") == [(2,)]


def test_audit_masks_values_that_reach_a_secret_indirectly(root: Session) -> None:
    run(
        root, "CREATE TABLE users (id INT PRIMARY KEY, pw VARCHAR(200) HASHED)", "CREATE TABLE queue (v TEXT)",
        "CREATE FUNCTION login(i INT, p TEXT) RETURNS INT RETURN (SELECT COUNT(*) FROM users WHERE id = i AND pw = p)",
        "CREATE FUNCTION `log-on`(p TEXT) RETURNS INT RETURN login(1, p)", "CREATE FUNCTION echo(p TEXT) RETURNS TEXT RETURN p",
        "CREATE TRIGGER moved AFTER INSERT ON queue FOR EACH ROW UPDATE pa SET diag = NEW.v",
        "SET GLOBAL server_audit_events = 'QUERY', GLOBAL server_audit_logging = ON",
        "CREATE POLICY p ON users USING (pw = 'hunter2')", "ALTER POLICY p ON users USING (pw <> 'hunter2')",
        "SELECT login(1, 'hunter2')", "SELECT `log-on`('hunter2')", "INSERT INTO queue VALUES ('hunter2')", "SELECT echo('open')",
        "SET GLOBAL server_audit_logging = OFF",
    )  # fmt: skip

    def recorded() -> str:
        return str(run(root, "SELECT statement FROM fauna.audit"))

    wait_for(lambda: "echo('open')" in recorded())
    assert "login('<secret>', '<secret>')" in recorded()
    assert "hunter2" not in recorded()


def test_temporary_tables_and_shredded_keys_are_masked(root: Session) -> None:
    run(
        root, "CREATE TABLE dk (m VARCHAR(50) ENCRYPTED DETERMINISTIC PRIMARY KEY, d TEXT ENCRYPTED)",
        "INSERT INTO dk VALUES ('hunter3', 'x')", "SET GLOBAL server_audit_events = 'QUERY', GLOBAL server_audit_logging = ON",
        "CALL fauna.shred('dk', 'hunter3')", "CALL fauna.shred('pa', 1)", "DROP TABLE dk, pa",
        "CREATE TEMPORARY TABLE tt (e TEXT ENCRYPTED)", "INSERT INTO tt VALUES ('hunter3')", "UPDATE tt SET e = 'hunter3'",
    )  # fmt: skip
    listed = str(run(root, "SELECT info FROM information_schema.processlist, tt WHERE e = 'hunter3'"))
    assert "e = '<secret>'" in listed
    with pytest.raises(SqlError) as refusal:
        root.execute("INSERT INTO tt VALUES (,'hunter3')", inline=False)
    assert "hunter3" not in refusal.value.message
    run(root, "SELECT 'the end'", "SET GLOBAL server_audit_logging = OFF")
    wait_for(lambda: "the end" in str(run(root, "SELECT statement FROM fauna.audit")))
    recorded = str(run(root, "SELECT statement FROM fauna.audit"))
    assert "INSERT INTO tt VALUES ('<secret>')" in recorded and "fauna.shred('pa', 1)" in recorded
    assert "hunter3" not in recorded


def test_failed_events_log_no_secret(node: Instance, root: Session, caplog: pytest.LogCaptureFixture) -> None:
    run(root, "CREATE EVENT `e\nforged` ON SCHEDULE AT NOW() + INTERVAL 1 SECOND DO UPDATE pa SET n = diag")
    run(root, "CREATE EVENT f ON SCHEDULE AT NOW() + INTERVAL 1 SECOND DO DELETE FROM missing")
    run(root, "CREATE DEFINER = u EVENT g ON SCHEDULE EVERY 1 HOUR STARTS NOW() + INTERVAL 1 SECOND DO SELECT 1")  # u lacks EVENT
    EventScheduler(node)  # closed with the node
    with caplog.at_level(logging.WARNING):
        run(root, "SET GLOBAL event_scheduler = ON")
        wait_for(lambda: len(caplog.messages) >= 3)
    assert sorted(caplog.messages) == [
        "event d.e\\nforged failed: error 1366 (22007); the message is withheld because it may quote a secret value",
        "event d.f failed: Table 'd.missing' doesn't exist",
        "event d.g failed: Access denied for user 'u'@'%' to database 'd'",
    ]


def test_a_misplaced_quote_does_not_put_a_password_into_the_error(story: Story) -> None:
    story.tell("CREATE TABLE h (name TEXT, pw VARCHAR(50) HASHED)")
    with pytest.raises(SqlError) as refused:
        story.rows("root", "INSERT INTO h VALUES ('O'Hara', 'hunter2')")
    assert refused.value.errno == 1064 and "hunter2" not in refused.value.message
