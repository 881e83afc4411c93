"""Row policies of a real server: over both protocols, in dumps, backups and on a follower."""

from __future__ import annotations

import base64
import json
import shutil
import ssl
import subprocess
import sys
import urllib.request
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pymysql
import pytest

from tests.harness import Server, faunadb, mariadb
from tests.harness.faunadb import environment
from tests.harness.server import PASSWORD, NotAvailable
from tests.server.followers import caught_up

SETUP = """
CREATE DATABASE shop
CREATE TABLE shop.orders (id INT PRIMARY KEY, owner VARCHAR(20), note VARCHAR(40))
INSERT INTO shop.orders VALUES (1, 'ann', 'hers'), (2, 'bob', 'planted'), (3, 'ann', 'hers too')
CREATE USER ann IDENTIFIED BY 'anns-Pass1'
GRANT SELECT, INSERT, UPDATE, DELETE ON shop.* TO ann
CREATE POLICY own ON shop.orders USING (owner = SUBSTRING_INDEX(CURRENT_USER(), '@', 1)) WITH CHECK (owner = 'ann' AND note <> 'a */ b')
ALTER TABLE shop.orders ENABLE ROW LEVEL SECURITY
"""
SEEN = ((1, "hers"), (3, "hers too"))
READ = "SELECT id, note FROM orders ORDER BY id"


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    with faunadb.start(data=tmp_path_factory.mktemp("policies") / "data") as server:
        for text in SETUP.strip().splitlines():
            server.query(text)
        yield server


def ann(server: Server, sql: str = READ, args: Any = None, **options: Any) -> Any:
    return server.query(sql, args, **({"user": "ann", "password": "anns-Pass1", "database": "shop"} | options))


def over_https(server: Server, path: str, body: Any = None) -> Any:
    login = base64.b64encode(b"ann:anns-Pass1").decode()
    headers = {"Authorization": f"Basic {login}", "Content-Type": "application/json"}
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(f"https://127.0.0.1:{faunadb.http_port(server)}{path}", data, headers)
    return urllib.request.urlopen(request, timeout=20, context=ssl._create_unverified_context())


def test_over_both_protocols(server: Server, tmp_path: Path) -> None:
    assert ann(server) == SEEN
    with over_https(server, "/query", {"sql": "SELECT note FROM shop.orders"}) as answer:
        text = answer.read().decode()
    assert "hers too" in text and "planted" not in text
    file = tmp_path / "orders.csv"
    file.write_text("8,ann,from a file\n")
    load = f"LOAD DATA LOCAL INFILE '{file}' INTO TABLE orders FIELDS TERMINATED BY ','"
    ann(server, load, local_infile=True)
    file.write_text("9,ann,fine\n10,bob,not hers\n")
    with pytest.raises(pymysql.MySQLError, match="row-level security"):
        ann(server, load, local_infile=True)
    assert ann(server) == (*SEEN, (8, "from a file"))
    ann(server, "DELETE FROM orders WHERE id = 8")


def test_streams_over_https(server: Server) -> None:
    with over_https(server, "/changes?from=start&table=shop.orders") as stream:
        found = ""
        while "hers too" not in found:
            found += stream.readline().decode()
    assert "planted" not in found


def dumped(server: Server, *options: str) -> bytes:
    login = ["-h127.0.0.1", f"-P{server.port}", "-uroot", f"-p{PASSWORD}", "--skip-ssl"]
    return subprocess.run(["mariadb-dump", *login, *options], capture_output=True, check=True).stdout


def loaded(server: Server, dump: bytes, *options: str) -> None:
    login = ["-h127.0.0.1", f"-P{server.port}", "-uroot", f"-p{server.password}", "--skip-ssl"]
    subprocess.run(["mariadb", *login, *options], input=dump, capture_output=True, check=True)


@pytest.mark.skipif(shutil.which("mariadb-dump") is None, reason="the client of MariaDB is not installed")
def test_dumps_keep_them_and_mariadb_reads_over_them(server: Server) -> None:
    dump = dumped(server, "shop")
    server.query("CREATE DATABASE again")
    loaded(server, dump, "again")
    server.query("GRANT SELECT ON again.* TO ann")
    assert ann(server, database="again") == SEEN
    policies = "SELECT `policy`, `using`, `check` FROM fauna.policies WHERE `database` = %s"
    assert server.query(policies, ("again",)) == server.query(policies, ("shop",))
    try:
        other = mariadb.start()
    except NotAvailable as reason:
        pytest.skip(str(reason))
    with other:
        other.query("CREATE DATABASE shop")
        loaded(other, dump, "shop")
        assert len(other.query("SELECT * FROM shop.orders")) == 3


def test_followers_and_backups_have_them(server: Server, tmp_path: Path) -> None:
    with faunadb.follow(server, data=tmp_path / "follower") as follower:
        caught_up(server, follower)
        assert ann(follower) == SEEN
    server.query("CALL fauna.backup(%s)", (str(tmp_path / "backup"),))
    with closing(server.connect()) as connection, connection.cursor() as cursor:
        state = ""
        while state not in ("done", "failed"):
            cursor.execute("CALL fauna.backup_status()")
            names = [column[0] for column in cursor.description]
            state = dict(zip(names, cursor.fetchone() or (), strict=True))["state"]
    restore = [sys.executable, "-m", "fauna", "restore", str(tmp_path / "backup"), "--data", str(tmp_path / "restored")]
    done = subprocess.run(restore, capture_output=True, text=True, env=environment(), check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    with faunadb.start(data=tmp_path / "restored") as restored:
        assert ann(restored) == SEEN


def test_counters_do_not_tell_how_many_rows_there_are(server: Server) -> None:
    asked = "SHOW GLOBAL STATUS LIKE 'Handler_read_rnd_next'"
    before = int(ann(server, asked)[0][1])
    assert ann(server) == SEEN and int(ann(server, asked)[0][1]) == before
    rows = len(server.query(READ, database="shop"))
    assert int(ann(server, asked)[0][1]) == before + rows


@pytest.mark.parametrize("key", ["INT PRIMARY KEY", "INT"])
def test_a_policy_inside_two_levels_of_parentheses(faunadb_server, key):
    server = faunadb_server
    server.query("CREATE OR REPLACE DATABASE nested")
    for name in "abcd":
        server.query(f"CREATE TABLE nested.{name} (id {key}) SELECT 1 AS id UNION SELECT 2")
    server.query("CREATE POLICY p ON nested.c USING (id = 1)")
    server.query("ALTER TABLE nested.c ENABLE ROW LEVEL SECURITY")
    server.query("GRANT SELECT ON nested.* TO nested_reader IDENTIFIED BY 'pw'")
    try:
        with server.connect(user="nested_reader", password="pw", database="nested") as reader, reader.cursor() as cursor:
            joined = "a LEFT JOIN (b LEFT JOIN (c JOIN d ON c.id = d.id) ON b.id = c.id) ON a.id = b.id"
            cursor.execute(f"SELECT a.id, c.id FROM {joined} WHERE IFNULL(c.id + 1, 2) = 2 ORDER BY a.id")
            assert cursor.fetchall() == ((1, 1), (2, None))
    finally:
        server.query("DROP USER nested_reader")
        server.query("DROP DATABASE nested")
