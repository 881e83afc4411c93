"""Backups that query nodes take: on request, and by continuous archiving."""

from __future__ import annotations

import json
import os
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import pymysql
import pytest

from fauna.backup.cluster.manifest import read, write
from fauna.backup.cluster.restore import restore
from fauna.backup.cluster.served import ServedCluster
from fauna.backup.errors import Stopped
from fauna.backup.progress import Step, unwatched
from fauna.backup.secrets import read_key
from fauna.backup.target import locked
from fauna.cli import main
from fauna.cli.backup_options import time_us_of
from fauna.cluster.chain.requests import LedgerConnection
from fauna.cluster.enrollment import Restored
from fauna.cluster.local.local_cluster import LocalCluster
from fauna.cluster.tls import client_context
from fauna.cluster_ledger.store import Store
from fauna.stores.folder import Folder
from fauna.stores.location import store_at
from tests.cluster.chain.support import behind_the_back, now, query_node, rows
from tests.harness import faunadb, s3
from tests.harness.local_cluster import running, until
from tests.harness.monitoring import scrape
from tests.harness.server import PASSWORD
from tests.harness.statements import errno
from tests.router.shards.support import run

pytestmark = pytest.mark.timeout(600)


def status(client, procedure: str = "backup_status") -> dict:
    with client.cursor(pymysql.cursors.DictCursor) as cursor:
        cursor.execute(f"CALL fauna.{procedure}()")
        return cursor.fetchone()


def ended(client, procedure: str = "backup_status") -> dict:
    return until(lambda: (found := status(client, procedure))["state"] not in ("none", "running") and found, "it still runs", 180)


@pytest.fixture
def served(cluster, tmp_path):
    """A factory of the backup subjects of query nodes."""
    described = LocalCluster.load(cluster.directory)
    with closing(described.coordinator.open()) as coordinator:
        yield lambda: ServedCluster(coordinator, client_context(described.certificates("query1")), tmp_path / "data")


def await_heartbeats(cluster, count: int) -> None:
    """Wait until the first shard's primary has committed this many heartbeats, which are a second apart."""
    seen: set[int] = set()
    with behind_the_back(cluster, cluster.primary()) as server:
        until(lambda: seen.update(run(server, "SELECT beat FROM fauna_cluster.pulse")[0]) or len(seen) > count, "no heartbeats")


def test_a_query_node_takes_and_lists_backups(cluster, client, tmp_path, monkeypatch, capsys):
    target = tmp_path / "backup"
    monkeypatch.setenv("FAUNADB_PASSWORD", PASSWORD)
    assert main(["backup", str(target), "--port", str(cluster.port), "--json"]) == 0
    first = json.loads(capsys.readouterr().out)
    assert (first["state"], first["target"], first["problem"]) == ("done", str(target), "") and first["bytes"] > 0
    run(client, "CREATE TABLE t (id INT PRIMARY KEY)", f"CALL fauna.backup('{target}')")
    second = ended(client)
    full, added = run(client, f"CALL fauna.backup_runs('{target}')")
    assert (full[:2], full[4:]) == ((first["number"], "full"), (first["bytes"], ""))
    assert (added[:2], added[4:]) == ((second["number"], "changes"), (second["bytes"], ""))
    assert full[2] == full[3] == added[2] < added[3]
    assert main(["backup", "verify", str(target)]) == 0
    (lost := next(target.glob(f"changes-{second['number']}/*"))).unlink()
    assert lost.name in run(client, f"CALL fauna.backup_runs('{target}')")[1][5]
    assert status(client, "archive_status")["state"] == "none"
    found, key = read(target, None)
    write(target, replace(found, cluster="another"), key)
    with pytest.raises(pymysql.MySQLError, match="is a backup of cluster another"):
        run(client, f"CALL fauna.backup_runs('{target}')")


def test_a_backup_needs_a_privilege_and_is_audited(cluster, client):
    run(client, "CREATE OR REPLACE USER keeper IDENTIFIED BY 'secret'")
    run(client, "SET GLOBAL server_audit_events = 'QUERY_DCL'", "SET GLOBAL server_audit_logging = ON")
    calls = ("backup('/proc/none')", "backup_status()", "backup_stop()", "backup_runs('/none')", "archive_status()")
    try:
        with cluster.connect(user="keeper", password="secret") as keeper:
            assert [errno(keeper, f"CALL fauna.{call}") for call in calls] == [1227] * 5
            run(client, "GRANT EXECUTE ON PROCEDURE fauna.backup TO keeper")
            run(keeper, f"CALL fauna.{calls[0]}")
            assert errno(keeper, "CALL fauna.backup_status()") == 1227
        query = "SELECT outcome FROM fauna.audit WHERE statement LIKE 'CALL fauna.backup(%/proc/none%' ORDER BY 1"
        until(lambda: run(client, query) == [("ERROR 1227",), ("OK",)], "the calls were not recorded")
    finally:
        run(client, "SET GLOBAL server_audit_logging = OFF", "DROP USER keeper")
    failed = ended(client)
    assert failed["state"] == "failed" and "cannot write to '/proc/none'" in failed["problem"]
    assert errno(client, "CALL fauna.backup('here')") == 1105
    run(client, f"CALL fauna.backup('{cluster.directory}/query1/data/backup')")
    assert "is in the data directory" in ended(client)["problem"]


def test_a_backup_waits_for_another_writer_and_can_be_stopped(client, tmp_path):
    def start() -> None:
        run(client, f"CALL fauna.backup('{tmp_path}')")
        until(lambda: "waiting for another backup" in status(client)["what"], "the backup does not wait")

    with locked(Folder(tmp_path)):
        start()
        assert errno(client, f"CALL fauna.backup('{tmp_path}')") == 1105
        run(client, "CALL fauna.backup_stop()")
        assert ended(client)["state"] == "stopped"
        start()
    assert ended(client)["state"] == "done"


def test_a_stop_during_a_copy_leaves_nothing(served, tmp_path):
    steps = []

    def stop(step: Step) -> None:
        steps.append(step.what)
        if step.what == "copying server":
            raise Stopped("stopped")

    with pytest.raises(Stopped):
        served().take(Folder(tmp_path / "backup"), None, stop, full=False)
    assert steps.count("copying server") == 1, "no other node is tried"
    assert os.listdir(tmp_path / "backup") == ["LOCK"]


def test_only_a_commit_makes_a_scheduled_run_due(cluster, client, served, tmp_path):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY)")
    target, nodes = tmp_path / "backup", [served(), served()]
    added = nodes[0].archive(Folder(target), None, unwatched, 0)
    for statement in ("INSERT INTO t VALUES (1)", "CREATE USER late", "DROP USER late"):
        run(client, "SELECT * FROM t FOR SYSTEM_TIME AS OF NOW(6)")  # which ticks
        await_heartbeats(cluster, 1)
        assert [node.archived(Folder(target), None) for node in nodes] == [added, added]
        assert nodes[1].archive(Folder(target), None, unwatched, 0) == added
        run(client, statement)
        assert [node.archived(Folder(target), None) for node in nodes] == [None, None]
        earlier, added = added, nodes[0].archive(Folder(target), None, unwatched, 0)
        assert added.number > earlier.number


def test_a_restored_ledger_has_the_blocks_up_to_the_moment_and_no_others(cluster, client, served, tmp_path):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY)")
    served().take(Folder(tmp_path / "backup"), None, unwatched, full=False)
    run(client, "INSERT INTO t VALUES " + ", ".join(f"({number})" for number in range(20)))
    at_us = time_us_of(now(client).strip("'"))
    run(client, "DELETE FROM t")
    served().take(Folder(tmp_path / "backup"), None, unwatched, full=False)
    run(client, "SELECT * FROM t FOR SYSTEM_TIME AS OF NOW(6)")
    restore(tmp_path / "backup", tmp_path / "node", None, at_us, unwatched, 0, pytest.fail)
    chain = Restored.read(tmp_path / "node").chain
    with closing(Store(tmp_path / "node" / "ledger", chain, 0, "")) as store, store.shard.chain.reading() as blocks:
        headers = list(blocks.headers(1, store.shard.height))
    with closing(LedgerConnection.local(str(cluster.directory / cluster.primary() / "data/ledger.socket"))) as ledger:

        def call(name: str, *arguments: int):
            return ledger.exchange({"call": name, "arguments": arguments, "closed_us": at_us})["result"]

        assert headers == call("headers", 1, call("height_at", at_us))


@pytest.mark.long
@pytest.mark.skipif(s3.program("seaweedfs", "weed") is None, reason=s3.MISSING)
def test_archiving_to_a_bucket_with_expiry(cluster, client, served, tmp_path, tmp_path_factory, monkeypatch):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY)")
    with s3.started(tmp_path_factory.mktemp("s3")) as server:
        for name, value in server.variables.items():
            monkeypatch.setenv(name, value)
        store = store_at(url := server.url("cluster"))
        for number in range(5):
            run(client, f"INSERT INTO t VALUES ({number})")
            served().archive(store, None, unwatched, 1e-6)
        backup = read(store, None)[0]
        assert backup.taken[0].number > 1 and set(store.sizes()) == backup.files | {"manifest.json"}
        assert main(["backup", "verify", url]) == 0
        source = "--coordinator", "etcd", "--nodes", "2", "--chain", "on", "--from-backup", url
        with running(tmp_path / "new", cluster.shards, *source) as restored, restored.connect() as connection:
            assert run(connection, "SELECT COUNT(*) FROM shop.t FOR SYSTEM_TIME AS OF NOW(6)") == [(5,)]


@pytest.mark.long
def test_two_query_nodes_archive_to_one_encrypted_directory(cluster, client, tmp_path: Path):
    target, key = tmp_path / "backup", tmp_path / "key"
    key.write_bytes(os.urandom(32))
    options = "--archive-target", str(target), "--backup-key-file", str(key), "--archive-interval"
    run(client, "CREATE TABLE t (id INT PRIMARY KEY)")
    with query_node(cluster, "a", *options, "1") as first, query_node(cluster, "b", *options, "1") as second:

        def agree_on_more_than(number: int) -> int:
            found = {node.query("CALL fauna.archive_status()")[0][0::6][:2] for node in (first, second)}
            state, latest = found.pop()
            return latest if not found and state == "done" and latest > number else 0

        number = until(lambda: agree_on_more_than(0), "nothing was archived", 180)
        run(client, "INSERT INTO t VALUES (1)")
        moment = now(client)
        until(lambda: agree_on_more_than(number), "the commit was not archived")
        runs = first.query(f"CALL fauna.backup_runs('{target}')")
        await_heartbeats(cluster, 12)  # in which the ledgers tick too
        assert second.query(f"CALL fauna.backup_runs('{target}')") == runs
        assert [each[1] for each in runs].count("full") == 1
        assert [scrape(faunadb.http_port(node))["faunadb_archive_failing"] for node in (first, second)] == [0, 0]
    assert read(target, read_key(key))[0].encryption is not None
    with query_node(cluster, "a", *options, "3600") as last:
        until(lambda: last.query("CALL fauna.archive_status()")[0][0] == "done", "the archiver has not begun")
        last.query("INSERT INTO shop.t VALUES (2)")
        last.process.terminate()
        assert last.process.wait(120) == 0
    source = "--coordinator", "etcd", "--nodes", "2", "--from-backup", str(target), "--key-file", str(key)
    for name, when, expected in (("end", (), [(1,), (2,)]), ("moment", ("--to-time", moment.strip("'")), [(1,)])):
        with running(tmp_path / name, cluster.shards, *source, *when) as restored, restored.connect() as new:
            assert rows(new, "SELECT * FROM shop.t") == expected
