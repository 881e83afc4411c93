"""Random state-changing statements from more clients than the pool has connections answer as on a plain MariaDB server."""

from __future__ import annotations

import random
import struct
from contextlib import ExitStack

import pymysql
import pytest

from fauna.router.shards.groups import SHARED_MAX
from fauna.wire import protocol
from tests.harness import Server
from tests.harness.local_cluster import running
from tests.harness.statements import errno
from tests.router.cluster import Cluster
from tests.router.failovers import fail_over
from tests.router.shards.support import answer, run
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


def reply_to(connection: pymysql.Connection, statement: str) -> object:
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
                found = reply_to(ours, statement)
                if found == _LOST and turn >= 3 and ("LAST_INSERT_ID(" in statement or template in _FOLLOWING.values()):
                    told_lost += 1
                    for each in (ours, theirs):
                        assert reply_to(each, "SELECT LAST_INSERT_ID(99)") == (((99,),), None)
                    continue
                assert found == reply_to(theirs, statement), (turn, number, statement)
                for start, asked in _FOLLOWING.items():
                    if statement.startswith(start):
                        following[number] = asked
        assert told_lost < clients * rounds // 20


def test_a_lost_insert_id_can_be_set(group: Cluster) -> None:
    group.node.query("CREATE TABLE relay.t (id INT AUTO_INCREMENT PRIMARY KEY)")
    with group.node.connect(database="relay") as client:
        reply_to(client, "INSERT INTO t VALUES (NULL)")
        group.slam()
        group.open_again()
        assert reply_to(client, "SELECT LAST_INSERT_ID(99)") == reply_to(client, "SELECT LAST_INSERT_ID()") == (((99,),), None)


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


# The parameter types and the long data of a prepared statement, across failures, cursors and bulk executions.
BIGINT, DOUBLE, STRING = b"\x08\0", b"\x05\0", b"\xfd\0"


class Statement:
    """A prepared statement with one parameter."""

    def __init__(self, connection, text):
        self._connection = connection
        connection._execute_command(protocol.COM_STMT_PREPARE, text)
        head = self._read()
        self._id, columns = head[1:5], int.from_bytes(head[5:7], "little")
        for _ in range(1 + bool(columns)):
            self._until_eof()

    def _read(self):
        return self._connection._read_packet().get_all_data()

    def _until_eof(self):
        packets = []
        while (packet := self._read())[0] != 0xFE:
            packets.append(packet)
        return packets

    def _send(self, command, body):
        self._connection._execute_command(command, self._id + body)

    def long_data(self, data):
        self._send(protocol.COM_STMT_SEND_LONG_DATA, b"\0\0" + data)

    def execute(self, value, types=b"", cursor=False):
        self._send(protocol.COM_STMT_EXECUTE, struct.pack("<BIBB", cursor, 1, 0, bool(types)) + types + value)
        if self._read()[0]:
            self._until_eof()
            return None if cursor else self._until_eof()
        return None

    def fetch(self):
        self._send(protocol.COM_STMT_FETCH, struct.pack("<I", 1))
        return self._until_eof()


def double(number):
    return struct.pack("<d", number)


@pytest.fixture(params=["passed through", "planned"])
def session(request, client):
    run(client, "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v DOUBLE, s VARCHAR(9))")
    run(client, f"SET plan_all_statements = {request.param == 'planned'}")
    return client


def test_a_fetch_does_not_leave_long_data_for_the_next_execution(session):
    run(session, "INSERT INTO t (s) VALUES ('a'), ('b'), ('a')")
    query = Statement(session, "SELECT s FROM t WHERE s = ?")
    query.long_data(b"a")
    query.execute(b"", STRING, cursor=True)
    assert query.fetch() == [b"\0\0\1a"]
    assert query.execute(b"\1b") == [b"\0\0\1b"]


def test_the_types_of_an_execution_count_if_its_table_is_missing(session):
    insert = Statement(session, "INSERT INTO t (v) VALUES (?)")
    insert.execute(struct.pack("<q", 1), BIGINT)
    run(session, "RENAME TABLE t TO away")
    with pytest.raises(pymysql.MySQLError, match="1146"):
        insert.execute(double(2.5), DOUBLE)
    run(session, "RENAME TABLE away TO t")
    insert.execute(double(2.5))
    assert run(session, "SELECT v FROM t ORDER BY id") == [(1,), (2.5,)]


def test_an_execution_that_reports_a_failover_keeps_its_types_but_not_its_long_data(group, session):
    insert = Statement(session, "INSERT INTO t (s) VALUES (?)")
    run(session, "BEGIN")
    insert.execute(struct.pack("<q", 1), BIGINT)
    fail_over(group)
    insert.long_data(b"long")
    with pytest.raises(pymysql.MySQLError, match="1213"):
        insert.execute(b"", STRING)
    insert.long_data(b"long")
    insert.execute(b"")
    insert.execute(b"\5short")
    assert run(session, "SELECT s FROM t ORDER BY id") == [("long",), ("short",)]


def test_single_and_bulk_executions_share_their_types(group, client):
    run(client, "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v DOUBLE)")
    run(client, "GRANT ALL ON relay.* TO batches IDENTIFIED VIA mysql_native_password USING PASSWORD('pw')")
    try:
        with RawClient(group.node.port, "batches", "pw", protocol.MARIADB_CLIENT_STMT_BULK_OPERATIONS) as raw:
            number = struct.pack("<I", raw.prepare("INSERT INTO relay.t (v) VALUES (?)"))
            single, typed = number + struct.pack("<BIB", 0, 1, 0), struct.pack("<H", protocol.STMT_BULK_FLAG_CLIENT_SEND_TYPES)
            raw.ask(protocol.COM_STMT_EXECUTE, single + b"\1" + BIGINT + struct.pack("<q", 1))
            raw.ask(protocol.COM_STMT_BULK_EXECUTE, number + typed + DOUBLE + b"\0" + double(2.5))
            raw.ask(protocol.COM_STMT_EXECUTE, single + b"\0" + double(3.5))
            fail_over(group)
            raw.query("SELECT COUNT(*) FROM relay.t")  # a read is retried if the node has not noticed the lost connection yet
            raw.ask(protocol.COM_STMT_BULK_EXECUTE, number + b"\0\0" + b"\0" + double(4.5))
        assert run(client, "SELECT v FROM t ORDER BY id") == [(1,), (2.5,), (3.5,), (4.5,)]
    finally:
        run(client, "DROP USER batches")


@pytest.mark.parametrize("between", [False, True])
def test_long_data_after_a_number_stays_text(client, between):
    run(client, "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, s TEXT)")
    insert = Statement(client, "INSERT INTO t (s) VALUES (?)")
    run(client, "BEGIN")
    insert.execute(struct.pack("<q", 5), BIGINT)
    if between:
        run(client, "SET plan_all_statements = ON")
        insert.execute(b"\1x", STRING)
        run(client, "SET plan_all_statements = OFF")
    insert.long_data(b"long")
    insert.execute(b"", STRING)
    assert run(client, "COMMIT", "SELECT s FROM t ORDER BY id DESC LIMIT 1") == [("long",)]


@pytest.mark.parametrize(
    "assignment",
    ["SELECT MAX(v) INTO @m FROM t", "SELECT @m := MAX(v) FROM t", "SET @m = (SELECT MAX(v) FROM t)", "CALL highest(@m)"],
)
def test_set_computes_with_a_variable_that_a_query_assigned(root, assignment):
    run(root, "CREATE PROCEDURE highest(OUT n INT) SELECT MAX(v) INTO n FROM t")
    assert run(root, assignment, "SET @n = @m + 1", "SELECT @n") == [(31,)]
    assert run(root, "SET @m = 1", assignment, "SET @n = @m + 1", "SELECT @n") == [(31,)]


VARIABLES = {
    "copied id": (["INSERT INTO t () VALUES ()", "SET @id = LAST_INSERT_ID()", "SET @parent = @id", "SELECT @parent"], [(4,)]),
    "last_insert_id": (["INSERT INTO t () VALUES ()", "SET @l = @@last_insert_id", "SELECT @l"], [(4,)]),
    "identity": (["INSERT INTO t () VALUES ()", "SET @l = @@identity", "SELECT @l"], [(4,)]),
    "warning_count": (["SELECT v / 0 FROM t", "SET @l = @@warning_count", "SELECT @l"], [(3,)]),
    "in_transaction": (["BEGIN", "DELETE FROM t", "SET @l = @@in_transaction", "SELECT @l"], [(1,)]),
    "collation": (
        ["SET NAMES utf8mb4 COLLATE utf8mb4_unicode_ci", "ALTER TABLE t MODIFY s VARCHAR(50) COLLATE utf8mb4_unicode_ci",
         "SET @s = 'a'", "SELECT v, COLLATION(@s) FROM t WHERE s = @s"],
        [(10, "utf8mb4_unicode_ci")],
    ),
    "found rows": (["SELECT SQL_CALC_FOUND_ROWS @m := v FROM t LIMIT 1", "SELECT FOUND_ROWS()"], [(3,)]),
    "row count": (["UPDATE t SET v = (@m := v + 1)", "SELECT ROW_COUNT()"], [(3,)]),
    "warnings": (["SELECT v / 0 INTO @m FROM t WHERE id = 1", "SHOW WARNINGS"], [("Warning", 1365, "Division by 0")]),
}  # fmt: skip


@pytest.mark.parametrize("name", VARIABLES)
def test_an_assignment_sees_and_keeps_the_sessions_state(root, name):
    statements, expected = VARIABLES[name]
    assert run(root, *statements) == expected


# name -> the statements before the other clients run, those afterwards, and the result or error of the last one
CROWDED = {
    "failed call": (["SET autocommit = 0"], ["INSERT INTO pair VALUES (2)", "COMMIT", "SELECT * FROM pair"], [(1,), (2,)]),
    "out parameter": (["CALL seven(@out)"], ["SELECT @out"], [(7,)]),
    "trigger's variable": (["INSERT INTO fired VALUES (8)"], ["SELECT @who"], [(8,)]),
    "procedure's lock": (["CALL locking()"], ["SELECT IS_USED_LOCK('called') = CONNECTION_ID()"], [(1,)]),
    "insert's lock": (
        ["INSERT INTO locked VALUES (GET_LOCK('inserted', 0))"], ["SELECT IS_USED_LOCK('inserted') = CONNECTION_ID()"], [(1,)]
    ),
    "explicit id": (["INSERT INTO ids VALUES (NULL)", "INSERT INTO ids VALUES (500)"], ["SELECT LAST_INSERT_ID()"], [(1,)]),
    "read only": (["SET TRANSACTION READ ONLY"], ["INSERT INTO locked VALUES (2)"], 1792),
    "insert_id": (["SET insert_id = 900"], ["INSERT INTO t (v) VALUES (0)", "SELECT id FROM t WHERE v = 0"], [(900,)]),
    "procedure's temporary table": (["CALL scratch()"], ["SELECT * FROM own"], [(5,)]),
}  # fmt: skip


def test_sessions_keep_their_state_while_other_clients_take_the_pool(group, root):
    run(
        root, *[f"CREATE TABLE {name} (id INT AUTO_INCREMENT PRIMARY KEY)" for name in ("pair", "fired", "locked", "ids")],
        "CREATE PROCEDURE half_done() BEGIN INSERT INTO pair VALUES (1); SIGNAL SQLSTATE '45000'; END",
        "CREATE PROCEDURE seven(OUT n INT) SET n = 7", "CREATE PROCEDURE locking() DO GET_LOCK('called', 0)",
        "CREATE PROCEDURE scratch() CREATE TEMPORARY TABLE own SELECT 5 AS n",
        "CREATE TRIGGER firing BEFORE INSERT ON fired FOR EACH ROW SET @who = NEW.id",
    )  # fmt: skip
    with ExitStack() as stack:
        sessions = {name: stack.enter_context(group.node.connect(database="relay")) for name in CROWDED}
        for name, (before, _, _) in CROWDED.items():
            run(sessions[name], "SELECT * FROM t", *before)
        assert errno(sessions["failed call"], "CALL half_done()") == 1644
        for _ in range(2 * SHARED_MAX):
            run(stack.enter_context(group.node.connect(database="relay")), "SELECT * FROM t")
        found = {name: [answer(sessions[name], each) for each in after][-1] for name, (_, after, _) in CROWDED.items()}
    assert found == {name: expected for name, (_, _, expected) in CROWDED.items()}


def test_a_sequence_advances_once_the_session_is_read_write_again(root):
    run(root, "CREATE SEQUENCE s NOCACHE", "SET SESSION TRANSACTION READ ONLY", "SELECT * FROM t")
    assert errno(root, "SELECT NEXTVAL(s)") == 1792
    assert run(root, "SET SESSION TRANSACTION READ WRITE", "SELECT NEXTVAL(s)") == [(1,)]


def test_a_temporary_table_is_usable_after_a_rollback_to_before_its_creation(root):
    run(root, "CREATE TEMPORARY TABLE m (v INT)", "BEGIN", "INSERT INTO m VALUES (8)", "SAVEPOINT s")
    run(root, "CREATE TEMPORARY TABLE e (a INT AUTO_INCREMENT PRIMARY KEY)", "INSERT INTO e VALUES (), ()", "ROLLBACK TO s")
    assert run(root, "INSERT INTO e VALUES ()", "COMMIT", "SELECT * FROM m, e") == [(8, 3)]


def test_dropping_the_current_database_restores_the_servers_character_set(root):
    run(root, "CREATE DATABASE western CHARSET latin1", "USE western", "DROP DATABASE western")
    assert run(root, "SELECT @@character_set_database = @@character_set_server") == [(1,)]


@pytest.mark.parametrize("undo", ["ROLLBACK", "ROLLBACK TO s"])
def test_a_temporary_table_whose_creation_was_rolled_back_skips_no_numbers(root, undo):
    run(
        root,
        "CREATE SEQUENCE q",
        "BEGIN",
        "SAVEPOINT s",
        "CREATE TEMPORARY TABLE e (a INT AUTO_INCREMENT PRIMARY KEY, n INT)",
        undo,
    )
    assert run(root, "INSERT INTO e (n) SELECT NEXTVAL(q) FROM t", "COMMIT", "SELECT * FROM e") == [(1, 1), (2, 2), (3, 3)]


@pytest.mark.parametrize("statement", ["SELECT id FROM t", "UPDATE t SET v = 1", "DO 0"])
@pytest.mark.parametrize(("own", "given"), [("", "NO_BACKSLASH_ESCAPES"), ("NO_BACKSLASH_ESCAPES", "")])
def test_the_mode_of_set_statement_does_not_change_how_a_driver_escapes(root, own, given, statement):
    run(root, f"SET sql_mode = '{own}'", f"SET STATEMENT sql_mode = '{given}' FOR {statement}")
    with root.cursor() as cursor:
        cursor.execute("SELECT %s", ("C:\\new",))
        assert cursor.fetchone() == ("C:\\new",)
