"""Relay log recovery keeps each complete transaction's rows, GTID and stamp, and applies nothing of an incomplete one."""

import functools
import os
import random
import select
import socket
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import pytest
from pymysql.cursors import DictCursor

from fauna.cluster.chain.stamp import CommitStamp, stamps_in
from fauna.cluster.mariadb import relay_syncs
from fauna.cluster.mariadb.acknowledgement_gate import AcknowledgementGate
from fauna.cluster.mariadb.relay_logs import apply_relay_logs, restore_lost_names
from fauna.cluster.mariadb.relay_syncs import MARK, RelaySyncs, read_mark
from fauna.cluster.mariadb.settings import options
from fauna.cluster.mariadb.sql import ServerFailed, ServerSql
from fauna.link.mysql_connection import MysqlConnection
from tests.cluster.replica_group import until
from tests.harness import mariadb

OPTIONS = (*options(acknowledges=False), "--slave-parallel-threads=4", "--max-relay-log-size=4096")
STAMP = CommitStamp(7, "a@h", tag="1f").comment()
SCHEMA = (
    "CREATE OR REPLACE DATABASE d; USE d; CREATE SEQUENCE s NOCACHE; CREATE SEQUENCE r CACHE 2; "
    "CREATE TABLE t (id INT PRIMARY KEY, n INT); CREATE TABLE log (id INT PRIMARY KEY); "
    "CREATE TRIGGER logged AFTER UPDATE ON t FOR EACH ROW INSERT INTO log VALUES (NEXTVAL(r)); "
    "INSERT INTO t VALUES (-1, 0), (-2, 0), (-3, 0)"
)


class Pair:
    """A source, and a replica that receives its changes without applying them."""

    def __init__(self, source, replica):
        self.source, self.replica = source, replica
        self.data = Path(replica.query("SELECT @@datadir")[0][0])
        self.sql = ServerSql(str)
        login = {"host": replica.host, "port": replica.port, "user": replica.user, "password": replica.password}
        self.sql.connect = functools.partial(MysqlConnection, **login, autocommit=True, cursorclass=DictCursor, ssl_disabled=True)

    def write(self, statements):
        with self.source.connect(autocommit=True) as client:
            for sql in statements.split("; "):
                client.cursor().execute(sql)
        position = self.source.query("SELECT @@gtid_binlog_pos")[0][0]
        until(lambda: self.sql.replication()["Gtid_IO_Pos"] == position)

    def recover(self):
        self.sql.run("STOP SLAVE", answer_s_max=30)
        apply_relay_logs(self.data, self.sql)

    def last_event(self):
        """Return the relay log that has the last commit, and the offset of that event."""
        for file in sorted(self.data.glob("relay.0*"), reverse=True):
            for event in reversed(self.replica.query(f"SHOW RELAYLOG EVENTS IN '{file.name}'")):
                if event[5].startswith("COMMIT"):
                    return file, event[1]


@pytest.fixture(scope="module")
def servers():
    if not mariadb.available():
        pytest.skip("MariaDB is not installed")
    with mariadb.start(*OPTIONS) as source, mariadb.start(*OPTIONS, "--server-id=2") as replica:
        (replica.directory / "init.sql").write_text("")  # a restart must not log transactions of its own
        yield source, replica


@pytest.fixture
def pair(servers):
    source, _ = servers
    source.query("RESET MASTER")
    pair = Pair(*servers)
    (pair.data / MARK).unlink(missing_ok=True)
    pair.sql.run(
        "STOP SLAVE", "RESET SLAVE ALL", "RESET MASTER", "SET GLOBAL gtid_slave_pos = '', slave_parallel_threads = 4",
        f"CHANGE MASTER TO MASTER_HOST = '{source.host}', MASTER_PORT = {source.port}, MASTER_USER = 'root', "
        f"MASTER_PASSWORD = '{source.password}', MASTER_USE_GTID = slave_pos", "START SLAVE", answer_s_max=30,
    )  # fmt: skip
    pair.write(SCHEMA)
    until(lambda: pair.sql.positions()[1] == pair.sql.replication()["Gtid_IO_Pos"])
    pair.sql.run("STOP SLAVE SQL_THREAD", answer_s_max=30)
    return pair


def state(server):
    stamps = {}
    for file, *_ in server.query("SHOW BINARY LOGS"):
        for _, _, kind, _, _, text in server.query(f"SHOW BINLOG EVENTS IN '{file}'"):
            if kind == "Gtid":
                gtid = text.partition("GTID ")[2].split()[0]
                stamps[gtid] = set()
            elif kind == "Annotate_rows":
                stamps[gtid].update(stamps_in(text.encode()))
    return stamps, {name: server.query(f"SELECT * FROM d.{name}") for (name,) in server.query("SHOW TABLES IN d")}


@pytest.mark.parametrize(
    "statements",
    [
        "DO 0",
        f"{STAMP}INSERT INTO t VALUES (NEXTVAL(s), 1)",
        f"{STAMP}INSERT INTO t SELECT NEXTVAL(s), NEXTVAL(r) FROM seq_1_to_300",
        f"{STAMP}UPDATE t SET n = NEXTVAL(s)",
        "SELECT NEXTVAL(s), NEXTVAL(r) FROM t",
        "BEGIN; DELETE FROM t LIMIT 1; INSERT INTO t VALUES (NEXTVAL(s), 1); SAVEPOINT a; UPDATE t SET n = 5; COMMIT",
        "BEGIN; INSERT INTO t VALUES (NEXTVAL(s), 1), (NEXTVAL(s), 2); ROLLBACK",
        "ALTER SEQUENCE s RESTART 50",
        "CREATE TABLE copy SELECT * FROM t; DELETE FROM t",
        "XA START 'x'; DELETE FROM t; XA END 'x'; XA PREPARE 'x'; XA COMMIT 'x'",
        "DELETE FROM t LIMIT 1; FLUSH LOCAL BINARY LOGS; DELETE FROM t LIMIT 1",
    ],
)
def test_complete_transactions(pair, statements):
    pair.write(f"USE d; {statements}")
    for _ in range(2):
        pair.recover()
        assert state(pair.replica) == state(pair.source)
    assert pair.replica.query("SELECT @@slave_parallel_threads, @@relay_log_purge") == ((4, 1),)


@pytest.mark.parametrize("last", ["CREATE TABLE d.copy SELECT * FROM d.t", "INSERT INTO d.log SELECT * FROM d.seq_1_to_5000"])
def test_an_incomplete_transaction_is_left_out(pair, last):
    pair.write("DELETE FROM d.t LIMIT 1")
    expected = state(pair.source)
    pair.write(last)
    file, offset = pair.last_event()
    pair.replica.kill()
    file.write_bytes(file.read_bytes()[:offset])
    pair.replica.restart()
    pair.recover()
    assert state(pair.replica) == expected


def test_a_crash_during_recovery_loses_nothing(pair):
    inserts = [f"{STAMP}INSERT INTO d.log VALUES ({n})" for n in range(100)]
    pair.write("; ".join([*inserts[:50], "DELETE FROM d.t", *inserts[50:]]))
    with ThreadPoolExecutor() as pool, pair.replica.connect() as blocker:
        blocker.cursor().execute("LOCK TABLES d.t READ")
        recovery = pool.submit(pair.recover)
        until(lambda: len(pair.replica.query("SELECT * FROM d.log")) == 50)
        pair.replica.kill()
        assert isinstance(recovery.exception(), ServerFailed)
    pair.replica.restart()
    pair.recover()
    assert state(pair.replica) == state(pair.source)


@pytest.mark.parametrize("distance", [-6, 4, 10, 20], ids=["row", "type", "size", "commit"])
@pytest.mark.parametrize("is_marked", [False, True])
def test_damage_is_refused(pair, distance, is_marked):
    pair.write("DELETE FROM d.t")
    if is_marked:
        RelaySyncs(pair.data).sync()
    file, offset = pair.last_event()
    content = bytearray(file.read_bytes())
    content[offset + distance] ^= 64
    file.write_bytes(content)
    with pytest.raises(ServerFailed, match="cannot be applied"):
        pair.recover()


def test_a_transaction_that_cannot_be_applied_is_refused_every_time(pair):
    pair.sql.run("SET sql_log_bin = 0", "DELETE FROM d.t")
    pair.write("CREATE TABLE d.copy SELECT * FROM d.t; DELETE FROM d.t; INSERT INTO d.log VALUES (1)")
    for _ in range(2):
        with pytest.raises(ServerFailed, match="find record"):
            pair.recover()


def test_the_loss_of_synced_events_is_refused(pair):
    pair.write("DELETE FROM d.t")
    RelaySyncs(pair.data).sync()
    os.truncate(*read_mark(pair.data)._replace(offset=4))
    with pytest.raises(ServerFailed, match="bytes were synced"):
        pair.recover()


def _inserts(first, count):
    return "; ".join(f"{STAMP}INSERT INTO d.log VALUES ({n})" for n in range(first, first + count))


@pytest.mark.parametrize("loss", ["cut between events", "cut in an event", "zeros", "garbage", "names"])
def test_a_power_loss_keeps_what_was_synced_and_leaves_no_gap(pair, loss):
    pair.write(_inserts(0, 30))
    RelaySyncs(pair.data).sync()
    expected, (file, offset) = state(pair.source), read_mark(pair.data)
    pair.write(_inserts(30, 60))
    later = [each for each in sorted(pair.data.glob("relay.0*")) if each.name > file.name]
    assert len(later) > 1
    pair.replica.kill()
    content = file.read_bytes()
    tails = {"cut in an event": content[offset : offset + 25], "zeros": bytes(999), "garbage": random.Random(1).randbytes(999)}
    file.write_bytes(content[:offset] + tails.get(loss, b""))
    for each in later if loss == "names" else ():
        each.unlink()
    restore_lost_names(pair.data)
    pair.replica.restart()
    for _ in range(2):
        pair.recover()
        assert state(pair.replica) == expected
        assert not pair.sql.replication().get("Last_SQL_Errno")


def test_recovery_reads_past_a_mark_that_is_behind(pair):
    RelaySyncs(pair.data).sync()
    pair.write(_inserts(0, 60))
    pair.recover()
    assert state(pair.replica) == state(pair.source)


def _event(size):
    return bytes(9) + size.to_bytes(4, "little") + bytes(size - 13)


@pytest.fixture
def gated(tmp_path):
    """Provide a gate with the replica's and the source's end of a connection through it."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        with closing(AcknowledgementGate(f"127.0.0.1:{listener.getsockname()[1]}", tmp_path)) as gate:
            with socket.create_connection(gate.address, 60) as replica, listener.accept()[0] as source:
                source.settimeout(60)
                yield gate, replica, source


def test_an_acknowledgement_follows_the_syncs_of_all_new_logs_and_their_names(gated, tmp_path, monkeypatch):
    _, replica, source = gated
    synced = []

    def note(name):
        assert not select.select([source], [], [], 0)[0]
        synced.append(name)

    monkeypatch.setattr(relay_syncs, "sync_data", lambda file: note(Path(f"/proc/self/fd/{file}").readlink().name))
    monkeypatch.setattr(relay_syncs, "sync_directory", lambda _: note("."))

    def acknowledge(**written):
        for name, data in written.items():
            with (tmp_path / f"relay.00000{name[-1]}").open("ab") as file:
                file.write(data)
        synced.clear()
        replica.sendall(b"!")
        assert source.recv(1) == b"!"
        file, offset = read_mark(tmp_path)
        return {name.removeprefix("relay.00000") for name in synced} - {MARK}, file.name[-1], offset

    start = b"\xfebin" + _event(96)
    (tmp_path / "relay.index").touch()
    assert acknowledge(log1=start) == ({"1", "relay.index", "."}, "1", 100)
    assert acknowledge(log1=_event(50) + _event(50)[:30]) == ({"1"}, "1", 150)  # the server is in the middle of a write
    assert acknowledge(log1=bytes(20), log2=start, log3=start) == ({"1", "2", "3", "relay.index", "."}, "3", 100)
    for number in (1, 2, 3):
        (tmp_path / f"relay.00000{number}").unlink()
    assert acknowledge(log5=start) == ({"5", "relay.index", "."}, "5", 100)  # the fourth is purged too


def test_a_failed_sync_closes_the_gate(gated, monkeypatch):
    gate, replica, source = gated
    status = {"Slave_SQL_Running": "Yes", "Slave_IO_Running": "Yes", "Master_Host": "127.0.0.1", "Master_Port": gate.address[1]}
    assert gate.is_used(status)
    monkeypatch.setattr(relay_syncs, "sync_directory", lambda _: os.fsync(1 << 30))
    replica.sendall(b"!")
    assert source.recv(1) == b"" and not gate.is_used(status)
