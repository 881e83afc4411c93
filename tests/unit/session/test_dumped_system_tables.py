"""Rows that dumps have for the tables of `mysql` become accounts."""

from __future__ import annotations

import pytest

from fauna.access.passwords import stored_caching_sha2
from fauna.errors import SqlError
from fauna.session.session import Session
from tests.unit.session.conftest import rows
from tests.unit.session.running import run_on

MYSQL_8 = """CREATE TABLE IF NOT EXISTS `user` (
  `Host` char(255) CHARACTER SET ascii COLLATE ascii_general_ci NOT NULL DEFAULT '', `User` char(32) NOT NULL DEFAULT '',
  `Select_priv` enum('N','Y') NOT NULL DEFAULT 'N', `Insert_priv` enum('N','Y') NOT NULL DEFAULT 'N',
  `Grant_priv` enum('N','Y') NOT NULL DEFAULT 'N', `ssl_type` enum('','ANY','X509','SPECIFIED') NOT NULL DEFAULT '',
  `max_user_connections` int unsigned NOT NULL DEFAULT '0', `plugin` char(64) NOT NULL DEFAULT 'caching_sha2_password',
  `authentication_string` text, `password_expired` enum('N','Y') NOT NULL DEFAULT 'N', `account_locked` enum('N','Y') NOT NULL,
  `Password_require_current` enum('N','Y') DEFAULT NULL, `User_attributes` json DEFAULT NULL, PRIMARY KEY (`Host`,`User`)
) ENGINE=InnoDB COMMENT='Users and global privileges'"""


def grants(session: Session, name: str) -> list[str]:
    return [str(line).split(" IDENTIFIED")[0] for (line,) in rows(session, f"SHOW GRANTS FOR {name}")]


def test_accounts_of_mysql_8(session: Session) -> None:
    run_on(session, "CREATE DATABASE IF NOT EXISTS mysql")
    run_on(session, "USE mysql")
    run_on(session, MYSQL_8)
    run_on(session, "LOCK TABLES `user` WRITE")
    stored = stored_caching_sha2("secret")
    run_on(session, "INSERT INTO db (Host, Db, User, Select_priv) VALUES ('%', 'shop', 'ann', 'Y')")
    run_on(
        session,
        f"INSERT INTO `user` VALUES ('%','ann','Y','N','N','ANY',3,'caching_sha2_password',_binary '{stored}','N','N',NULL,NULL),"
        "('localhost','root','Y','Y','Y','',0,'auth_socket','','N','N',NULL,NULL)",
    )
    assert grants(session, "ann") == ["GRANT SELECT ON *.* TO `ann`@`%`", "GRANT SELECT ON `shop`.* TO `ann`@`%`"]
    found = session.instance.accounts.find("ann", "10.0.0.1")
    assert found is not None and found.authentication_string == stored and found.document.options["ssl_type"] == 1
    assert grants(session, "root@localhost") == ["GRANT ALL PRIVILEGES ON *.* TO `root`@`localhost`"]


def test_an_account_that_no_password_opens_shuts_nobody_out(session: Session) -> None:
    session.instance.accounts.set_password("root", "%", "secret")
    document = '{"access":549755813887,"plugin":"mysql_native_password","authentication_string":"invalid","auth_or":[{},{"plugin":"unix_socket"}]}'
    run_on(session, f"REPLACE INTO mysql.global_priv VALUES ('localhost', 'root', '{document}')")
    assert rows(session, "SELECT host FROM mysql.user WHERE user = 'root' ORDER BY 1") == [("%",), ("localhost",)]
    found = session.instance.accounts.find("root", "localhost")
    assert found is not None and found.host == "%"


def test_all_else_is_passed_over_with_a_warning(session: Session) -> None:
    for text in (
        "INSERT INTO mysql.help_topic VALUES (1, 'a', 2, 'b', 'c', 'd')",
        "CREATE TABLE mysql.plugin (name VARCHAR(64))",
        "INSERT INTO mysql.global_priv VALUES ('%', '', '{}')",
        "INSERT INTO mysql.proc (db, name, type) VALUES ('d', 'f', 'FUNCTION')",
    ):
        run_on(session, text)
        assert len(rows(session, "SHOW WARNINGS")) == 1, text
    assert rows(session, "SELECT COUNT(*) FROM mysql.help_topic") == [(0,)]


def test_routines_keep_their_character_set_collation_and_comment(session: Session, caplog) -> None:
    columns = "db, type, definer, sql_data_access, returns, param_list, is_deterministic, security_type, sql_mode, comment"
    for name, charset, body in [
        ("latin", "latin1", b"RETURN 'K\xe4se'"),
        ("broken", "utf8mb4", b"RETURN RETURN"),
        ("invalid", "utf8mb4", b"RETURN `\xe4`"),
        ("exact", "utf8mb4", b"RETURN 'a' = 'A'"),
    ]:
        run_on(
            session,
            f"INSERT INTO mysql.proc ({columns}, name, character_set_client, collation_connection, body) VALUES ('later', 'FUNCTION', "
            f"'root@%', 'NO_SQL', 'text', '', 'NO', 'INVOKER', '', 'it''s', '{name}', '{charset}', '{charset}_bin', x'{body.hex()}')",
        )
    assert run_on(session, "CREATE DATABASE later").warnings >= 2
    assert "later.broken" in caplog.text and "later.invalid" in caplog.text
    assert rows(session, "SELECT later.latin(), later.exact(), 'a' = 'A'") == [("Käse", "0", 1)]
    assert rows(session, "SELECT comment FROM mysql.proc WHERE db = 'later'") == [("it's",)] * 2


def test_restrictions_of_a_mysql_account_are_kept_or_narrow_its_access(session: Session) -> None:
    run_on(session, "USE mysql")
    run_on(session, MYSQL_8)
    attributes = """{"Restrictions": [{"Database": "hr", "Privileges": ["SELECT"]}], "multi_factor_authentication": [{}],
        "Password_locking": {"failed_login_attempts": 2, "password_lock_time_days": 1}}"""
    columns = "Host, User, Select_priv, Insert_priv, Drop_priv, password_last_changed, Password_reuse_time, User_attributes"
    run_on(session, f"INSERT INTO user ({columns}) VALUES ('%', 'ann', 'Y', 'Y', 'N', '2020-01-01 00:00:00', 9, '{attributes}')")
    assert [row[1] for row in rows(session, "SHOW WARNINGS")] == [1235, 1235]
    assert grants(session, "ann") == ["GRANT INSERT ON *.* TO `ann`@`%`"]
    assert session.instance.accounts.find("ann", "10.0.0.1").document.options == {
        "account_locked": True, "failed_login_attempts": 2, "password_lock_time_days": 1, "password_reuse_days": 9,
        "password_last_changed": 1577836800,
    }  # fmt: skip


@pytest.mark.parametrize(
    ("column", "value"),
    [
        ("User_attributes", "{"), ("User_attributes", "[1]"), ("User_attributes", '{"Restrictions": [{}]}'),
        ("password_last_changed", "2020-13-01"), ("ssl_type", "other"), ("max_user_connections", "many"),
    ],
)  # fmt: skip
def test_a_malformed_account_is_refused_with_its_whole_statement(session: Session, column: str, value: str) -> None:
    run_on(session, "USE mysql")
    run_on(session, MYSQL_8)
    with pytest.raises(SqlError, match="the row of bob") as refusal:
        run_on(session, f"INSERT INTO user (Host, User, {column}) VALUES ('%', 'ann', NULL), ('%', 'bob', '{value}')")
    assert refusal.value.errno == 1292
    assert session.instance.accounts.find("ann", "10.0.0.1") is None
