"""Random state-changing statements from more clients than the pool has connections answer as on a plain MariaDB server."""

from __future__ import annotations

import random
import struct
from contextlib import ExitStack

import pymysql
import pytest

from tests.harness import Server
from tests.harness.local_cluster import running
from tests.router.cluster import Cluster
from tests.unit.wire.raw_client import RawClient

_LOST = 1927
_SCHEMA = (
    "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, client INT, v INT, KEY (client))",
    "CREATE TABLE fired (id INT AUTO_INCREMENT PRIMARY KEY, client INT)",
    "CREATE TRIGGER firing BEFORE INSERT ON fired FOR EACH ROW SET @a = COALESCE(@a, 0) + 1",
    "CREATE PROCEDURE doubled(INOUT n INT) SET n = COALESCE(n, 1) % 1000 * 2",
    "CREATE SEQUENCE s NOCACHE",
)
# {c} is the client, {n} a small number and {own} an unused id below all generated ones.
_CHANGES = (
    "INSERT INTO t (client, v) VALUES ({c}, {n})",
    "INSERT INTO t (client, v) VALUES ({c}, {n}), ({c}, @a)",
    "INSERT INTO t VALUES ({own}, {c}, {n})",
    "INSERT INTO fired (client) VALUES ({c})",
    "UPDATE t SET v = {n} WHERE client = {c}",
    "SELECT SQL_CALC_FOUND_ROWS id FROM t WHERE client = {c} ORDER BY id LIMIT 1",
    "SELECT COUNT(*), 1 / 0 FROM t WHERE client = {c}",
    "SELECT MAX(v) INTO @b FROM t WHERE client = {c}",
    "SELECT LAST_INSERT_ID({n})",
    "SELECT NEXTVAL(s)",
    "SET @a = @b + {n}",
    "SET @b = LAST_INSERT_ID()",
    "SET time_zone = '+0{n}:00'",
    "SET div_precision_increment = {n}",
    "CALL doubled(@a)",
    "CREATE OR REPLACE TEMPORARY TABLE own SELECT {n} AS n",
)
_QUESTIONS = (
    "SELECT LAST_INSERT_ID(), @a, @b, LASTVAL(s)",
    "SELECT FROM_UNIXTIME(0), SUM(v) / 7 FROM t WHERE client = {c}",
    "SELECT * FROM own",
)
# The questions about the previous statement, by how it begins.
_FOLLOWING = {"UPDATE": "SELECT ROW_COUNT()", "SELECT SQL_CALC": "SELECT FOUND_ROWS()", "SELECT COUNT": "SHOW WARNINGS"}


def answer(connection: pymysql.Connection, statement: str) -> object:
    with connection.cursor() as cursor:
        try:
            cursor.execute(statement)
        except pymysql.MySQLError as problem:
            return problem.args[0]
        return cursor.fetchall(), cursor.lastrowid if statement.startswith("INSERT") else None


@pytest.mark.parametrize(("clients", "rounds"), [(90, 6), pytest.param(140, 60, marks=pytest.mark.long)])
def test_sessions_keep_their_state(group: Cluster, mariadb_server: Server, clients: int, rounds: int) -> None:
    def fail_over() -> None:
        group.slam()
        group.open_again()

    compare_sessions(group.node, fail_over, mariadb_server, clients, rounds)


@pytest.mark.long
def test_300_sessions_keep_their_state_across_switchovers(tmp_path, mariadb_server: Server) -> None:
    with running(tmp_path / "cluster", 1, "--chain", "on") as cluster:
        with cluster.connect() as root:
            root.query("CREATE DATABASE relay")
        compare_sessions(cluster, lambda: cluster.run("switchover"), mariadb_server, 300, 40)


def compare_sessions(node, change_primary, mariadb_server: Server, clients: int, rounds: int) -> None:
    chance = random.Random(clients)
    with ExitStack() as stack:
        stack.enter_context(mariadb_server.database("plain"))
        mariadb_server.query("SET GLOBAL max_connections = GREATEST(@@max_connections, 400)")
        pairs = [
            [stack.enter_context(server.connect(database=name)) for server, name in ((node, "relay"), (mariadb_server, "plain"))]
            for _ in range(clients)
        ]
        for connection in pairs[0]:
            for statement in _SCHEMA:
                connection.query(statement)
        following: dict[int, str] = {}
        told_lost = 0
        for turn in range(rounds):
            has_failed_over = turn % 4 == 3
            if has_failed_over:
                change_primary()
            for number, (ours, theirs) in enumerate(pairs):
                template = following.pop(number, "") or chance.choice(_CHANGES + _QUESTIONS * 3)
                if has_failed_over and template == "SHOW WARNINGS":
                    continue
                statement = template.format(c=number, n=chance.randrange(1, 9), own=-1 - turn * clients - number)
                found = answer(ours, statement)
                if found == _LOST and turn >= 3 and ("LAST_INSERT_ID(" in statement or template in _FOLLOWING.values()):
                    told_lost += 1
                    for each in (ours, theirs):
                        assert answer(each, "SELECT LAST_INSERT_ID(99)") == (((99,),), None)
                    continue
                assert found == answer(theirs, statement), (turn, number, statement)
                for start, asked in _FOLLOWING.items():
                    if statement.startswith(start):
                        following[number] = asked
        assert told_lost < clients * rounds // 20


def test_a_lost_insert_id_can_be_set(group: Cluster) -> None:
    group.node.query("CREATE TABLE relay.t (id INT AUTO_INCREMENT PRIMARY KEY)")
    with group.node.connect(database="relay") as client:
        answer(client, "INSERT INTO t VALUES (NULL)")
        group.slam()
        group.open_again()
        assert answer(client, "SELECT LAST_INSERT_ID(99)") == answer(client, "SELECT LAST_INSERT_ID()") == (((99,),), None)


def test_a_statement_is_prepared_again_in_its_own_modes(group: Cluster) -> None:
    with RawClient(group.node.port, group.node.user, group.node.password) as client:
        execute = struct.pack("<IBI", client.prepare("SELECT '1' || '0' = '10'"), 0, 1)
        before = client.rows(client.ask(0x17, execute))
        client.query("SET @modes = @@sql_mode, sql_mode = 'PIPES_AS_CONCAT,NO_BACKSLASH_ESCAPES'")
        execute_text = struct.pack("<IBI", client.prepare(r"SELECT CAST(LENGTH('\n') AS CHAR)"), 0, 1)
        client.query("SET sql_mode = @modes")
        group.slam()
        group.open_again()
        assert client.rows(client.ask(0x17, execute)) == before
        client.query("SET sql_mode = 'PIPES_AS_CONCAT,NO_BACKSLASH_ESCAPES'")
        assert client.rows(client.ask(0x17, execute_text)) == [b"\0\0\x012"]
