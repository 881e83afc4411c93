"""Accounts and privileges on a follower, in a restored backup, and after kill -9."""

from __future__ import annotations

import contextlib
import threading
import time
from pathlib import Path

import pymysql
import pytest

from fauna.cli import main
from tests.harness import Server, faunadb, mariadb
from tests.harness.statements import errno
from tests.router.shards.support import run
from tests.server.followers import caught_up

NAMES = [f"many{number}" for number in range(20)]


def answers(connection: pymysql.Connection, text: str) -> int:
    """The error's number; 0 for none."""
    try:
        connection.cursor().execute(text)
    except pymysql.MySQLError as problem:
        return int(problem.args[0])
    return 0


@pytest.mark.parametrize("shards", [pytest.param("1", marks=pytest.mark.long), "4"])
def test_a_follower_has_the_rights_of_its_source(shards: str) -> None:
    with faunadb.start("--shards", shards) as source:
        for text in ("CREATE DATABASE shop", "CREATE TABLE shop.t (id INT PRIMARY KEY)", "CREATE USER ann IDENTIFIED BY 'x'"):
            source.query(text)
        with faunadb.follow(source) as follower:
            caught_up(source, follower)
            with contextlib.closing(follower.connect(user="ann", password="x")) as ann:
                assert answers(ann, "SELECT * FROM shop.t") == 1142
                source.query("CREATE ROLE readers")
                source.query("GRANT SELECT ON shop.* TO readers")
                source.query("GRANT readers TO ann")
                caught_up(source, follower)
                assert answers(ann, "SET ROLE readers") == answers(ann, "SELECT * FROM shop.t") == 0
                source.query("DROP USER ann")
                caught_up(source, follower)
                assert answers(ann, "SELECT * FROM shop.t") == 1142
            with pytest.raises(pymysql.MySQLError):
                follower.connect(user="ann", password="x")
            root = follower.connect()
            assert [
                answers(root, text) for text in ("CREATE USER bea", "GRANT SELECT ON *.* TO readers", "DROP ROLE readers")
            ] == [1290] * 3


def test_a_restored_backup_has_the_accounts_of_its_moment(tmp_path: Path) -> None:
    with faunadb.start() as server:
        for text in (
            "CREATE USER ann IDENTIFIED BY 'x'",
            "GRANT SELECT ON shop.* TO ann",
            f"CALL fauna.backup('{tmp_path}/kept')",
        ):
            server.query(text)
        _backed_up(server)
        server.query("DROP USER ann")
    assert main(["restore", f"{tmp_path}/kept", "--data", f"{tmp_path}/data"]) == 0
    with faunadb.start(data=tmp_path / "data") as restored:
        assert restored.query("SHOW GRANTS", user="ann", password="x")[1] == ("GRANT SELECT ON `shop`.* TO `ann`@`%`",)


def _backed_up(server: Server) -> None:
    while server.query("CALL fauna.backup_status()")[0][0] == "running":
        time.sleep(0.05)


def test_killed_while_grants_change_all_accounts_have_them_or_none() -> None:
    with faunadb.start() as server:
        server.query(f"CREATE USER {', '.join(NAMES)}")
        server.query(f"CREATE ROLE r_{NAMES[0]}")
        for _ in range(4):
            going = threading.Thread(target=_proceed, args=(server,))
            going.start()
            time.sleep(0.4)
            server.kill()
            going.join()
            server.restart()
            held = {server.query(f"SHOW GRANTS FOR {name}")[0][0].replace(name, "") for name in NAMES}
            assert len(held) == 1, held


def _proceed(server: Server) -> None:
    with contextlib.suppress(pymysql.MySQLError):
        while True:
            server.query(f"GRANT RELOAD, PROCESS ON *.* TO {', '.join(NAMES)}")
            server.query(f"REVOKE RELOAD ON *.* FROM {', '.join(NAMES)}")
            server.query(f"REVOKE ALL PRIVILEGES, GRANT OPTION FROM {', '.join(NAMES)}")


def test_a_server_that_starts_without_cached_passwords_remembers_logins() -> None:
    with faunadb.start() as source:
        source.query("CREATE USER ann IDENTIFIED BY 'x'")
        [(expected,)] = source.query("SHOW CREATE USER ann")
        assert "*B69027D44F6E5EDC07F1AEAD1477967B16F28227" in expected
        with faunadb.follow(source) as follower:
            caught_up(source, follower)
            follower.connect(user="ann", password="x").close()
            assert follower.query("SHOW CREATE USER ann") == ((expected,),)


DENIED = ["FLUSH TABLES t", "LOCK TABLES other.t READ", "ANALYZE TABLE other.t", "DROP TABLE other.t"]


@pytest.mark.parametrize("start", [faunadb.start, mariadb.start], ids=["faunadb", "mariadb"])
def test_the_earlier_rows_stay(start):
    """A statement that commits implicitly does so even if the account may not run it, as in MariaDB."""
    with start() as server, server.connect() as root:
        run(
            root, "CREATE DATABASE d", "CREATE TABLE d.t (n INT)", "GRANT ALL ON d.* TO plain@'%' IDENTIFIED BY 'a long password'"
        )
        with server.connect(user="plain", password="a long password", database="d") as client:
            for count, statement in enumerate(DENIED, 1):
                run(client, "BEGIN", "INSERT INTO t VALUES (1)")
                assert errno(client, statement) in (1044, 1142, 1227)
                assert run(client, "ROLLBACK", "SELECT COUNT(*) FROM t") == [(count,)], statement
