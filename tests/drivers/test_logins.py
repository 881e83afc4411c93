"""Default logins of clients that refuse to send a password without TLS, or know only mysql_native_password."""

from __future__ import annotations

import hashlib

from tests.drivers import node_driver
from tests.harness import Server, faunadb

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
