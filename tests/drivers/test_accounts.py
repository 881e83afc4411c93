"""Account matching and login: the same statements and clients on MariaDB and FaunaDB."""

from __future__ import annotations

import contextlib
import hashlib
import itertools
import time
from collections.abc import Iterator

import mysql.connector
import pymysql
import pytest

from tests.drivers import node_driver
from tests.harness import Server, faunadb

ACCOUNTS = {
    "plain": "", "locked": "ACCOUNT LOCK", "expired": "PASSWORD EXPIRE", "few": "WITH MAX_USER_CONNECTIONS 1",
    "once": "WITH MAX_CONNECTIONS_PER_HOUR 1", "brief": "WITH MAX_STATEMENT_TIME 1", "asks": "WITH MAX_QUERIES_PER_HOUR 4",
    "writes": "WITH MAX_UPDATES_PER_HOUR 1", "proves": "REQUIRE X509",
}  # fmt: skip


@pytest.fixture
def accounts(database: Server) -> Iterator[Server]:
    names = ", ".join(f"acc_{name}" for name in ACCOUNTS)
    database.query(f"DROP USER IF EXISTS {names}")
    database.query("CREATE TABLE drivers.t (a INT)")
    for name, options in ACCOUNTS.items():
        database.query(f"CREATE USER acc_{name} IDENTIFIED BY 'x' {options}")
        database.query(f"GRANT ALL ON drivers.* TO acc_{name}")
    yield database
    database.query(f"DROP USER {names}")


def log_in(server: Server, name: str, password: str = "x", **options: object) -> pymysql.Connection:
    return server.connect(user=f"acc_{name}", password=password, **options)


def refused(server: Server, name: str, password: str = "x") -> int:
    """The error's number; 0 for who came in."""
    try:
        log_in(server, name, password).close()
    except pymysql.MySQLError as problem:
        return int(problem.args[0])
    return 0


def answers(connection: pymysql.Connection, *texts: str) -> list[int]:
    found = []
    for text in texts:
        try:
            connection.cursor().execute(text)
            found.append(0)
        except pymysql.MySQLError as problem:
            found.append(problem.args[0])
    return found


def test_who_may_come_in(accounts: Server) -> None:
    assert {name: refused(accounts, name) for name in ACCOUNTS} == dict.fromkeys(ACCOUNTS, 0) | {"locked": 4151, "proves": 1045}
    assert refused(accounts, "once") == 1226
    assert refused(accounts, "locked", "wrong") == 1045  # who does not know the password learns nothing
    with contextlib.closing(log_in(accounts, "few")):
        assert refused(accounts, "few") == 1226
    accounts.query("ALTER USER acc_locked ACCOUNT UNLOCK")
    assert refused(accounts, "locked") == 0


def test_an_expired_password_is_changed_first(accounts: Server) -> None:
    connection = log_in(accounts, "expired")
    assert answers(connection, "SELECT 1", "SHOW TABLES IN drivers", "SET PASSWORD = PASSWORD('y')", "SELECT 1") == [
        1820,
        1820,
        0,
        0,
    ]
    assert refused(accounts, "expired", "y") == 0


def test_limits_of_an_hour(accounts: Server) -> None:
    write = "INSERT INTO drivers.t VALUES (1)"
    assert answers(log_in(accounts, "writes"), write, write, "SELECT 1") == [0, 1226, 0]
    assert answers(log_in(accounts, "asks"), *["SELECT 1"] * 6)[-2:] == [1226, 1226]
    accounts.query("FLUSH USER_RESOURCES")
    assert answers(log_in(accounts, "writes"), write) == [0]
    assert answers(log_in(accounts, "brief"), "SELECT SLEEP(3)") == [1969]


def test_revoked_while_connected(accounts: Server) -> None:
    connection = log_in(accounts, "plain", database="drivers")
    assert answers(connection, "SELECT * FROM t") == [0]
    accounts.query("REVOKE ALL ON drivers.* FROM acc_plain")
    if accounts.name == "faunadb":
        assert answers(connection, "SELECT * FROM t") == [1142]
    accounts.query("GRANT SELECT ON drivers.* TO acc_plain")


def test_who_makes_a_procedure_may_call_it(accounts: Server) -> None:
    accounts.query("REVOKE ALL ON drivers.* FROM acc_plain")
    accounts.query("GRANT CREATE ROUTINE ON drivers.* TO acc_plain")
    own = log_in(accounts, "plain", database="drivers")
    assert answers(own, "CREATE PROCEDURE mine() DO 1", "CALL mine()", "DROP PROCEDURE mine") == [0, 0, 0]
    grants = accounts.query("SHOW GRANTS FOR acc_plain")
    assert [line for (line,) in grants if "mine" in line] == []


def test_a_connection_that_changes_its_user_counts_once(accounts: Server) -> None:
    with contextlib.closing(
        mysql.connector.connect(host=accounts.host, port=accounts.port, user="acc_few", password="x")
    ) as connection:
        for _ in range(3):
            connection.cmd_change_user("acc_few", "x", "drivers")
        assert refused(accounts, "few") == 1226
    time.sleep(0.2)
    assert refused(accounts, "few") == 0


def test_history_of_passwords() -> None:
    with faunadb.start() as server:
        server.query("CREATE USER acc_plain IDENTIFIED BY 'one' PASSWORD HISTORY 3")
        for password, number in ("one", 3638), ("two", 0), ("one", 3638), ("three", 0), ("four", 0), ("one", 0), ("four", 3638):
            assert answers(server.connect(), f"ALTER USER acc_plain IDENTIFIED BY '{password}'") == [number], password
        server.query("ALTER USER acc_plain PASSWORD HISTORY 0 PASSWORD REUSE INTERVAL 1 DAY")
        assert answers(server.connect(), "SET PASSWORD FOR acc_plain = PASSWORD('one')") == [3638]


def test_who_fails_waits_and_nobody_else() -> None:
    with faunadb.start() as server:
        server.query("CREATE USER acc_plain IDENTIFIED BY 'x', acc_other IDENTIFIED BY 'x'")
        took = []
        for _ in range(6):
            began = time.monotonic()
            assert refused(server, "plain", "wrong") == 1045
            took.append(time.monotonic() - began)
        assert took[-1] > 0.9 > max(took[:3])
        began = time.monotonic()
        assert refused(server, "other") == 0
        assert time.monotonic() - began < 0.9
        server.query("FLUSH HOSTS")
        assert refused(server, "plain") == 0


def test_an_account_without_a_password_lets_nobody_in() -> None:
    with faunadb.start() as server:
        server.query("CREATE USER acc_plain")
        assert refused(server, "plain", "") == refused(server, "plain", "x") == refused(server, "nobody", "") == 1045
        server.query("ALTER USER acc_plain IDENTIFIED BY 'x'")
        assert refused(server, "plain") == 0


def test_other_drivers(accounts: Server) -> None:
    who = Server.__new__(Server)
    who.__dict__ |= accounts.__dict__ | {"user": "acc_plain", "password": "x"}
    assert node_driver.run("logins.js", who) == dict.fromkeys(("mysql", "mysql2", "mariadb"), "in")


def test_which_host_wins(server: Server) -> None:
    says_more = ["%", "1%", "%.1", "127.0.%", "127.0.0._", "_27.0.0.1", "127.0.0.1"]
    won = []
    for less, more in itertools.pairwise(says_more):
        for host in (more, less):
            server.query(f"CREATE USER acc_host@'{host}' IDENTIFIED BY 'x'")
        won.append(server.query("SELECT CURRENT_USER()", user="acc_host", password="x")[0][0])
        server.query(f"DROP USER acc_host@'{less}', acc_host@'{more}'")
    assert won == [f"acc_host@{host}" for host in says_more[1:]]


def test_which_pattern_of_databases_counts(accounts: Server) -> None:
    says_more = ["%", "d%", "%s", "%r_", "%ive%", "driv%", "drivers%", "driver_", "_rivers", "drivers"]
    accounts.query("REVOKE ALL PRIVILEGES, GRANT OPTION FROM acc_plain")
    for less, more in itertools.pairwise(says_more):
        accounts.query(f"GRANT INSERT ON `{more}`.* TO acc_plain")
        accounts.query(f"GRANT SELECT ON `{less}`.* TO acc_plain")
        own = log_in(accounts, "plain")
        assert answers(own, "INSERT INTO drivers.t VALUES (1)", "SELECT * FROM drivers.t") == [0, 1142], (less, more)
        accounts.query("REVOKE ALL PRIVILEGES, GRANT OPTION FROM acc_plain")


def test_wrong_passwords_in_a_row_block_an_account(accounts: Server) -> None:
    accounts.query("SET GLOBAL max_password_errors = 2")
    try:
        tried = [refused(accounts, "plain", password) for password in ("wrong", "x", "wrong", "wrong", "x", "wrong")]
        assert tried == [1045, 0, 1045, 1045, 4150, 4150]
        accounts.query("ALTER USER acc_plain ACCOUNT UNLOCK")
        assert [refused(accounts, "plain", password) for password in ("x", "wrong", "wrong", "x")] == [0, 1045, 1045, 4150]
        accounts.query("FLUSH PRIVILEGES")
        assert refused(accounts, "plain") == 0
        assert [refused(accounts, "plain", "wrong") for _ in range(2)] == [1045] * 2
    finally:
        accounts.query("SET GLOBAL max_password_errors = 4294967295")
    assert refused(accounts, "plain") == 0


def test_an_account_that_blocks_itself_for_days() -> None:
    with faunadb.start() as server:
        server.query("CREATE USER acc_plain IDENTIFIED BY 'x' FAILED_LOGIN_ATTEMPTS 2 PASSWORD_LOCK_TIME 3")
        assert [refused(server, "plain", password) for password in ("wrong", "wrong", "x")] == [1045, 1045, 3955]
        server.query("ALTER USER acc_plain ACCOUNT UNLOCK")
        assert refused(server, "plain") == 0


def test_accounts_without_a_user_name(accounts: Server) -> None:
    """An anonymous account accepts any user name with its password, unless a more specific account matches."""
    accounts.query("CREATE USER ''@'%' IDENTIFIED BY 'any'")
    try:
        (who,) = accounts.query("SELECT SUBSTRING_INDEX(USER(), '@', 1), CURRENT_USER()", user="acc_stranger", password="any")
        assert who == ("acc_stranger", "@%")
        assert [refused(accounts, "stranger", "x"), refused(accounts, "plain", "any"), refused(accounts, "plain")] == [
            1045,
            1045,
            0,
        ]
        accounts.query("SET PASSWORD FOR ''@'%' = PASSWORD('other')")
        assert [refused(accounts, "stranger", "any"), refused(accounts, "stranger", "other")] == [1045, 0]
    finally:
        accounts.query("DROP USER ''@'%'")
    assert refused(accounts, "stranger", "other") == 1045


# Default logins of clients that refuse to send a password without TLS, or know only mysql_native_password.
ALL = ("mysql", "mysql2", "mariadb")


def test_by_default(server: Server) -> None:
    assert node_driver.run("logins.js", server) == dict.fromkeys(ALL, "in")
    assert node_driver.run("logins.js", server, password="wrong") == dict.fromkeys(ALL, 1045)


def test_after_a_restart_and_with_a_changed_password() -> None:
    with faunadb.start() as server:
        server.query("SET PASSWORD = 'another'")  # not the one that the start's environment names
        server.password = "another"
        for _ in range(2):
            assert node_driver.run("logins.js", server) == dict.fromkeys(ALL, "in")
            assert node_driver.run("logins.js", server, password="wrong") == dict.fromkeys(ALL, 1045)
            server.restart()
        server.stop()
        stored = b"".join(each.read_bytes() for each in server.directory.iterdir() if each.is_file())
        quick = hashlib.sha1(hashlib.sha1(b"another").digest())
        assert b"$A$005$" in stored
        assert quick.digest() not in stored and quick.hexdigest().encode() not in stored.lower()
