"""A local replica group: leader election, and the data that survives failures of servers, disks and files."""

from __future__ import annotations

import os
import random
import shutil
import signal
import socket
import subprocess
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pymysql
import pytest

from fauna.cluster.failover.gtid import position_of
from fauna.cluster.mariadb.limits import RESERVED, reserve_connections
from fauna.cluster.peer_client import Peers
from fauna.cluster.proxy import protocol
from fauna.cluster.tls import client_context
from fauna.cluster.topology import GROUP
from fauna.errors import SqlError
from fauna.router.backend.reachability import Reachability
from tests.cluster.replica_group import (
    NEEDS_PROGRAMS,
    Nodes,
    connect_through_proxy,
    lose_unsynced_relay_log,
    make_certificates,
    three_nodes,
    until,
)

pytestmark = NEEDS_PROGRAMS


@pytest.fixture(scope="module")
def nodes() -> Iterator[Nodes]:
    with three_nodes() as running:
        running.open(members=3)
        with running.client() as client:
            client.query("CREATE DATABASE d")
            client.query("CREATE TABLE d.t (id INT PRIMARY KEY)")
        yield running


def _write(nodes: Nodes, count: int) -> None:
    with nodes.client() as client:
        for _ in range(count):
            client.query("INSERT INTO d.t SELECT COALESCE(MAX(id), 0) + 1 FROM d.t")


def _rows(nodes: Nodes, name: str) -> int:
    return int(nodes.server(name).sql.run("SELECT COUNT(*) AS n FROM d.t")[0]["n"])


def _all_equal(nodes: Nodes) -> bool:
    """Return whether all servers have the same data.  Only the agents may be writing."""
    servers = [node.agent.server for node, _ in nodes.running.values()]
    if not all(server.sql.answers() for server in servers):
        return False
    sums = {str(server.sql.run("CHECKSUM TABLE d.t, fauna_cluster.epochs")) for server in servers}
    following = [server.observe({}).failed for server in servers]
    return len(sums) == 1 and not any(following)


def test_another_leads_when_the_primary_is_killed_and_the_old_one_comes_back(nodes: Nodes) -> None:
    old = nodes.open(members=3)
    _write(nodes, 20)
    before = _rows(nodes, old)
    began_s = time.monotonic()
    nodes.server(old).process.kill()
    new = nodes.open(but=old)
    _write(nodes, 1)
    assert time.monotonic() - began_s < 10
    assert _rows(nodes, new) == before + 1
    until(lambda: _all_equal(nodes), what="the old primary follows")


def test_a_replica_loses_its_unsynced_relay_log_together_with_the_primary(nodes: Nodes) -> None:
    old = nodes.open(members=3)
    until(lambda: _all_equal(nodes))
    holder, other = [nodes.server(name) for name in sorted(nodes.running.keys() - {old})]
    with holder.control_lock, other.control_lock:
        until(lambda: holder.source() == nodes.group().members[old].replication)
        assert holder.sql.replication()["Master_SSL_Allowed"] == "Yes"
        other.stop_receiving()
        holder.sql.run("STOP SLAVE SQL_THREAD")
        _write(nodes, 10)
        holder.sql.run("FLUSH LOCAL RELAY LOGS")
        _write(nodes, 10)
        acknowledged = _rows(nodes, old)
        holder.process.kill()
        nodes.server(old).process.kill()
        nodes.stop(old)
        lose_unsynced_relay_log(holder.process.place.data, random.Random(1))
        holder.start(is_primary=False)
    assert _rows(nodes, nodes.open(but=old)) == acknowledged
    nodes.start(old)
    _write(nodes, 1)
    until(lambda: _all_equal(nodes), what="the old primary follows")


@pytest.mark.long
def test_unacknowledged_ddl_is_discarded_and_its_server_is_cloned_again(nodes: Nodes) -> None:
    old = nodes.open(members=3)
    until(lambda: _all_equal(nodes))
    with nodes.client() as client, ExitStack() as held:
        for name in nodes.running.keys() - {old}:
            held.enter_context(nodes.server(name).control_lock)  # its agent would have it follow again
            nodes.server(name).sql.run("STOP SLAVE IO_THREAD")

        def define() -> None:
            with pytest.raises((pymysql.Error, OSError)):
                client.query("CREATE TABLE d.unheard (id INT PRIMARY KEY)")

        waiting = threading.Thread(target=define)
        waiting.start()
        until(lambda: "semi-sync ACK" in str(nodes.server(old).sql.run("SHOW PROCESSLIST")))
        nodes.server(old).process.kill()
        waiting.join()
    nodes.open(but=old)
    _write(nodes, 1)
    until(lambda: _all_equal(nodes), what="all have the same")
    assert all(not nodes.server(name).sql.run("SHOW TABLES FROM d LIKE 'unheard'") for name in nodes.running)


@pytest.mark.long
def test_a_commit_that_waits_for_a_replica_cannot_be_killed(nodes: Nodes) -> None:
    """MariaDB itself would answer OK, for what it alone has."""
    primary = nodes.open(members=3)
    until(lambda: _all_equal(nodes))
    with nodes.client() as client, nodes.client() as killer:
        with ExitStack() as held:
            for name in nodes.running.keys() - {primary}:
                held.enter_context(nodes.server(name).control_lock)
                nodes.server(name).sql.run("STOP SLAVE IO_THREAD")
            answered = threading.Event()
            waiting = threading.Thread(target=lambda: (client.query("INSERT INTO d.t VALUES (100000)"), answered.set()))
            waiting.start()
            until(lambda: "semi-sync ACK" in str(nodes.server(primary).sql.run("SHOW PROCESSLIST")))
            killer.query(f"KILL QUERY {client.connection}")
            assert not answered.wait(1)
            assert not nodes.server(primary).sql.run("SELECT id FROM d.t WHERE id = 100000")
        waiting.join(30)
        assert answered.is_set()
        client.query("SELECT 1")
        killer.query(f"KILL {client.connection}")
        with pytest.raises((pymysql.Error, OSError)):
            client.query("SELECT 1")
        with pytest.raises(pymysql.err.MySQLError, match="Unknown thread id"):
            killer.query("KILL 1")


def test_another_protocol_number_is_refused(nodes: Nodes) -> None:
    nodes.open(members=3)
    group, certificates = nodes.group(), nodes.directory / "certificates" / "query"
    hello = {"epoch": group.epoch, "catalog": group.catalog, "protocol": protocol.NUMBER + 1}
    for greeting in (hello, {"ask": "status", "protocol": protocol.NUMBER + 1}):
        with pytest.raises(pymysql.OperationalError, match="cannot work together: stop all nodes"):
            connect_through_proxy(group.leader.address, certificates, greeting)
    protocol.must_match({"commands": True}, is_session=True)
    with pytest.raises(SqlError, match="the protocols 0 and 1"):
        protocol.must_match({"capabilities": 0}, is_session=True)


def test_a_person_has_another_node_lead(nodes: Nodes) -> None:
    old = nodes.open(members=3)
    until(lambda: _all_equal(nodes))
    wanted = sorted(nodes.running.keys() - {old})[0]
    stored, group = nodes.coordinator.read(GROUP), nodes.group()
    assert group is not None
    nodes.coordinator.compare_and_set(GROUP, stored, replace(group, candidate=wanted).to_json())
    assert nodes.open(but=old) == wanted
    _write(nodes, 1)


def test_a_primary_that_no_query_node_reaches_hands_over(nodes: Nodes) -> None:
    old = nodes.open(members=3)
    until(lambda: _all_equal(nodes))
    group = nodes.group()
    assert group is not None
    watch = Reachability(
        nodes.coordinator, SimpleNamespace(shard=0), "query", client_context(nodes.directory / "certificates" / "query"), bool
    )
    watch._escape(group, float("-inf"))
    assert nodes.group() == group  # it does reach the primary
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        unreachable = replace(group.members[old], address=f"127.0.0.1:{closed.getsockname()[1]}")
        watch._escape(group.with_member(old, unreachable), float("-inf"))
    assert nodes.open(10, but=old) != old
    _write(nodes, 1)


def test_a_newer_mariadb_changes_its_own_tables_and_an_older_one_touches_nothing(
    nodes: Nodes, caplog: pytest.LogCaptureFixture
) -> None:
    name = sorted(nodes.running.keys() - {nodes.open(members=3)})[0]
    data = nodes.directory / name / "mariadb"
    installed = (data / "mariadb-release").read_text()
    nodes.stop(name)
    (data / "mariadb-release").write_text("10.6.18-MariaDB")
    nodes.start(name)
    until(lambda: (data / "mariadb-release").read_text() == installed, what="mariadb-upgrade")
    until(lambda: _all_equal(nodes), what="it follows")
    nodes.stop(name)
    (data / "mariadb-release").write_text("99.1.2-MariaDB")
    nodes.start(name)
    until(lambda: "written by MariaDB 99.1, but " in caplog.text, what="refused")
    assert (data / "mariadb-release").read_text() == "99.1.2-MariaDB"
    (data / "mariadb-release").write_text(installed)
    until(lambda: _all_equal(nodes), what="it follows")


@pytest.mark.long
def test_files_that_were_deleted_come_back_from_the_primary(nodes: Nodes) -> None:
    primary = nodes.open(members=3)
    name = sorted(nodes.running.keys() - {primary})[0]
    shutil.rmtree(nodes.directory / name)
    _write(nodes, 5)
    until(lambda: _all_equal(nodes), what="copied")
    shutil.rmtree(nodes.directory / primary)
    nodes.open(but=primary)
    _write(nodes, 5)
    until(lambda: _all_equal(nodes), what="copied")


def test_the_proxy_requires_current_group_state_and_a_cluster_certificate(nodes: Nodes, tmp_path: Path) -> None:
    nodes.open(members=3)
    group = nodes.group()
    assert group is not None and group.leader is not None
    own = nodes.directory / "certificates" / "query"
    with pytest.raises(pymysql.err.OperationalError, match="epoch"):
        connect_through_proxy(group.leader.address, own, {"epoch": group.epoch - 1, "catalog": group.catalog})
    with pytest.raises(pymysql.err.OperationalError, match="catalog"):
        connect_through_proxy(group.leader.address, own, {"epoch": group.epoch, "catalog": group.catalog + 1})
    make_certificates(tmp_path, ["stranger"])
    with pytest.raises(OSError):
        connect_through_proxy(group.leader.address, tmp_path / "stranger", {"epoch": group.epoch, "catalog": group.catalog})


def test_an_idle_primary_is_queried_only_for_its_test_commit(nodes: Nodes, monkeypatch: pytest.MonkeyPatch) -> None:
    primary = nodes.open(members=3)
    server, statements = nodes.server(primary), []
    run = server.sql.run

    def recorded(*texts: str, **options: float) -> object:
        if threading.current_thread().name == primary:
            statements.append(texts[0].split()[0])
        return run(*texts, **options)

    monkeypatch.setattr(server.sql, "run", recorded)
    until(lambda: "REPLACE SELECT SHOW REPLACE" in " ".join(statements), what="one observation between two test commits")


def test_a_primary_with_a_new_commit_is_not_idle(nodes: Nodes, monkeypatch: pytest.MonkeyPatch) -> None:
    server = nodes.server(nodes.open(members=3))
    until(server.is_idle_primary)
    monkeypatch.setattr(server, "_tried_s", float("inf"))  # no further test commit is due
    until(lambda: _write(nodes, 1) or not server.is_idle_primary())


def test_periodic_requests_to_a_peer_share_a_connection(nodes: Nodes, monkeypatch: pytest.MonkeyPatch) -> None:
    nodes.open(members=3)
    group = nodes.group()
    assert group is not None and group.leader is not None
    address, opened = group.leader.address, []
    with closing(Peers("query", client_context(nodes.directory / "certificates" / "query"))) as peers:
        connect = peers._connect
        monkeypatch.setattr(peers, "_connect", lambda *given: opened.append(connect(*given)) or opened[-1])
        for _ in range(3):
            assert peers.ask(address, {"status": True, "keep": True}, 30)["role"] == "primary"
        assert len(opened) == 1
        assert "kept" not in peers.ask(address, {"status": True}, 30)  # also the reply of an older release
        assert [line.fileno() >= 0 for line in opened] == [True, False]
        socket.socket.shutdown(opened[0], socket.SHUT_RD)
        assert peers.ask(address, {"status": True, "keep": True}, 30)["role"] == "primary"
        assert len(opened) == 3


def test_clients_cannot_take_the_agents_connections(nodes: Nodes) -> None:
    sql, group = nodes.server(nodes.open(members=3)).sql, nodes.group()
    [limits] = sql.run("SELECT @@max_connections AS total, @@GLOBAL.max_user_connections AS clients, @@max_allowed_packet AS p")
    assert limits["total"] == limits["clients"] + RESERVED and limits["p"] == 64 << 20
    for variable, errno in (("max_user_connections", 1203), ("max_connections", 1040)):
        sql.run(f"SET GLOBAL {variable} = 12")
        with ExitStack() as held:
            held.callback(reserve_connections, sql)
            held.callback(sql.run, f"SET GLOBAL max_connections = 2500, GLOBAL max_user_connections = {limits['clients']}")
            with pytest.raises(pymysql.MySQLError) as refused:
                for _ in range(20):
                    held.enter_context(nodes.client())
            assert refused.value.args[0] == errno
            time.sleep(0.6)
    assert nodes.group() == group


def _cause_incident(client: pymysql.Connection) -> None:
    """Exceed the transaction limit in a statement that also writes a non-transactional table."""
    client.query("CREATE TEMPORARY TABLE d.scratch (a INT) ENGINE = MEMORY")
    client.query("CREATE OR REPLACE TABLE d.wide (id INT PRIMARY KEY, a LONGTEXT)")
    client.query("CREATE OR REPLACE FUNCTION d.noted(a INT) RETURNS INT BEGIN INSERT INTO d.scratch VALUES (a); RETURN a; END")
    with pytest.raises(pymysql.MySQLError, match="max_binlog_cache_size"):
        client.query("INSERT INTO d.wide SELECT d.noted(seq), REPEAT('a', 100000) FROM d.seq_1_to_100")


def test_a_transaction_past_the_limit_is_refused_and_replicas_have_no_limit(nodes: Nodes) -> None:
    primary = nodes.open(members=3)
    sql = nodes.server(primary).sql
    until(lambda: _all_equal(nodes))
    pids = [nodes.server(name).process.pid for name in nodes.running]
    limit = "SELECT @@max_binlog_cache_size AS size"
    assert sql.run(limit) == [{"size": 512 << 20}]
    assert all(nodes.server(name).sql.run(limit)[0]["size"] > 1 << 60 for name in nodes.running.keys() - {primary})
    sql.run(f"SET GLOBAL max_binlog_cache_size = {4 << 20}")
    with nodes.client() as client:
        client.query("USE d")
        client.query("CREATE SEQUENCE s CACHE 10")  # not transactional: its changes are logged although the statement fails
        client.query("CREATE TABLE wide (id INT PRIMARY KEY, a LONGTEXT)")
        for rows in (55, 100):  # MariaDB notices the excess one row event late
            with pytest.raises(pymysql.MySQLError, match="max_binlog_cache_size") as refused:
                client.query(f"INSERT INTO wide SELECT NEXTVAL(s), REPEAT('a', 100000) FROM seq_1_to_{rows}")
            assert refused.value.args[0] == 1197
        _cause_incident(client)
    sql.allow_writes()
    _write(nodes, 1)
    until(lambda: _all_equal(nodes))
    assert pids == [nodes.server(name).process.pid for name in nodes.running]  # none was cloned
    assert not any(nodes.server(name).sql.run("SELECT id FROM d.wide") for name in nodes.running)
    assert not any(nodes.server(name).sql.replication().get("Last_SQL_Errno") for name in nodes.running)


@pytest.mark.long
def test_replicas_that_stall_for_seconds_are_not_given_up(nodes: Nodes) -> None:
    primary = nodes.open(members=3)
    until(lambda: _all_equal(nodes))
    group = nodes.group()
    with ExitStack() as stalled:
        for name in nodes.running.keys() - {primary}:
            pid = nodes.server(name).process.pid
            os.kill(pid, signal.SIGSTOP)
            stalled.callback(os.kill, pid, signal.SIGCONT)
        writer = threading.Thread(target=nodes.server(primary).sql.commit_pulse, args=(30,))
        writer.start()
        time.sleep(7)
        assert nodes.group() == group and writer.is_alive()
    writer.join()
    assert nodes.group() == group


@pytest.mark.long
def test_lag_throttles_writers_and_a_replica_read_does_not_delay_a_failover(nodes: Nodes) -> None:
    primary = nodes.open(members=3)
    until(lambda: _all_equal(nodes))
    group, readers = nodes.group(), []
    assert group is not None
    for name in nodes.running.keys() - {primary}:
        hello = {"epoch": group.epoch, "catalog": group.catalog}
        readers.append(connect_through_proxy(group.members[name].address, nodes.directory / "certificates" / "query", hello))
        readers[-1].query("BEGIN")
        readers[-1].query("SELECT * FROM d.t")
    with nodes.client() as client:
        client.query("ALTER TABLE d.t COMMENT 'waits for the readers'")
    _write(nodes, 3)
    rows = _rows(nodes, primary)
    until(lambda: nodes.group().throttle, 30, "throttled")
    nodes.server(primary).process.kill()
    assert _rows(nodes, nodes.open(15, but=primary)) == rows
    assert not nodes.group().throttle
    for reader in readers:
        reader._force_close()
    until(lambda: _all_equal(nodes))


@pytest.mark.long
def test_a_restarted_replica_applies_a_received_statement_larger_than_a_packet(nodes: Nodes) -> None:
    primary = nodes.open(members=3)
    until(lambda: _all_equal(nodes))
    server = nodes.server(min(nodes.running.keys() - {primary}))
    with server.control_lock, nodes.client() as client:
        server.sql.run("STOP SLAVE SQL_THREAD")
        nodes.server(primary).sql.run(f"SET GLOBAL max_binlog_cache_size = {4 << 20}")
        with nodes.client() as limited:
            _cause_incident(limited)
        nodes.server(primary).sql.allow_writes()
        client.query("CREATE TABLE d.large (id INT PRIMARY KEY, a LONGTEXT)")
        client.query("INSERT INTO d.large SELECT seq, REPEAT('a', 1000000) FROM d.seq_1_to_70")
        position = position_of(*nodes.server(primary).sql.positions())
        until(lambda: position_of(server.sql.replication()["Gtid_IO_Pos"]) >= position)
        server.process.kill()
        server.start(is_primary=False)
        assert server.sql.run("SELECT COUNT(*) AS n, @@GLOBAL.max_allowed_packet AS p FROM d.large") == [{"n": 70, "p": 64 << 20}]
        client.query("DROP TABLE d.large")
    until(lambda: _all_equal(nodes))


def test_binlogs_expire_after_ten_days_and_not_before(nodes: Nodes) -> None:
    server = nodes.server(min(nodes.running.keys() - {nodes.open(members=3)}))
    server.sql.run("FLUSH LOCAL BINARY LOGS", "FLUSH LOCAL BINARY LOGS")

    def logs() -> list[str]:
        return [row["Log_name"] for row in server.sql.run("FLUSH LOCAL BINARY LOGS", "SHOW BINARY LOGS")]

    expired, kept, *_ = logs()
    for name, days in ((expired, 10.1), (kept, 9.9)):
        os.utime(server.process.place.data / name, (time.time() - days * 86400,) * 2)
    until(lambda: logs()[0] == kept, 20, "expired")


def test_clients_cannot_steer_the_server(nodes: Nodes) -> None:
    nodes.open(members=3)
    with nodes.client() as client:
        for statement in (
            "SET GLOBAL read_only = ON",
            "SET sql_log_bin = 0",
            "STOP SLAVE",
            "SHUTDOWN",
            "RESET MASTER",
            "SET gtid_seq_no = 5",
        ):
            with pytest.raises(pymysql.err.MySQLError, match="[Aa]ccess denied"):
                client.query(statement)


@pytest.mark.long
@pytest.mark.skipif(os.geteuid() != 0, reason="mounts a small file system: root only")
def test_a_full_disk_ends_a_primary_and_not_the_group() -> None:
    with three_nodes(small=True) as nodes:
        old = nodes.open(members=3)
        with nodes.client() as client:
            client.query("CREATE DATABASE d")
            client.query("CREATE TABLE d.t (id INT PRIMARY KEY)")
        _write(nodes, 5)
        place = nodes.directory / old
        free = shutil.disk_usage(place).free
        subprocess.run(["fallocate", "-l", str(free - (8 << 20)), place / "ballast"], check=True)
        nodes.open(but=old)
        _write(nodes, 5)
        (place / "ballast").unlink()
        until(lambda: _all_equal(nodes), what="there is room again")
