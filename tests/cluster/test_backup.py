"""Online backup of a replica group, and restoring it as a new group."""

from __future__ import annotations

import contextlib
import json
import random
import shutil
import threading
import time
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pymysql
import pytest

from fauna.backup.cluster.create import Backup
from fauna.backup.cluster.manifest import CHANGES, FULL, Taken, read
from fauna.backup.cluster.restore import restore
from fauna.backup.errors import BackupError, Damaged
from fauna.backup.progress import Step, unwatched
from fauna.backup.secrets import passphrase
from fauna.cli.cluster_data_check import examine_data
from fauna.cli.doctor import Finding
from fauna.cluster.mariadb.clone import POSITION_FILE, replace_with
from fauna.cluster.peer_client import Peers
from fauna.cluster.status import ClusterTarget, asked
from fauna.cluster.tls import client_context
from fauna.cluster.topology import GROUP
from fauna.coordinator.local import LocalCoordinator
from fauna.progress import Progress
from tests.cluster.replica_group import NEEDS_PROGRAMS, Nodes, three_nodes, until
from tests.server.worker import Worker

pytestmark = NEEDS_PROGRAMS

ACCOUNTS, START = 20, 100
SECRET = passphrase("a secret of the backup's own", "the test")


class Bank(Worker):
    """Moves money until it is stopped, and knows what was acknowledged."""

    def __init__(self, nodes: Nodes) -> None:
        super().__init__()
        self.nodes = nodes
        self.acknowledged: list[int] = []
        self.begun = 0

    def _run(self) -> None:
        dice = random.Random(7)
        while not self.stopping:
            with contextlib.suppress(pymysql.MySQLError, OSError, AssertionError), self.nodes.client() as client:
                while not self.stopping:
                    self.begun += 1
                    a, b = dice.sample(range(ACCOUNTS), 2)
                    client.query("BEGIN")
                    client.query(f"UPDATE bank.account SET amount = amount - 1 WHERE id = {a}")
                    client.query(f"UPDATE bank.account SET amount = amount + 1 WHERE id = {b}")
                    client.query(f"INSERT INTO bank.log VALUES ({self.begun})")
                    client.query("COMMIT")
                    self.acknowledged.append(self.begun)


@pytest.fixture(scope="module")
def bank() -> Iterator[Bank]:
    with three_nodes() as nodes:
        nodes.open(members=3)
        with nodes.client() as client:
            client.query("CREATE DATABASE bank")
            client.query("CREATE TABLE bank.account (id INT PRIMARY KEY, amount INT NOT NULL)")
            client.query("CREATE TABLE bank.log (n INT PRIMARY KEY)")
            client.query("CREATE PROCEDURE bank.total() SELECT SUM(amount) FROM bank.account")
            client.query("CREATE VIEW bank.poor AS SELECT id FROM bank.account WHERE amount < 10")
            client.query(f"INSERT INTO bank.account VALUES {', '.join(f'({each}, {START})' for each in range(ACCOUNTS))}")
        working = Bank(nodes)
        working.start()
        yield working
        working.join()


def take(nodes: Nodes, target: Path, *, full: bool = False, watcher: object = unwatched) -> Taken:
    peers = Peers("backup", client_context(nodes.directory / "certificates" / "query"))
    try:
        return Backup(nodes.coordinator, peers, target, watcher).take(SECRET, full=full)  # type: ignore[arg-type]
    finally:
        peers.close()


@contextlib.contextmanager
def restored(bank: Bank, source: Path, at_us: int | None = None) -> Iterator[Nodes]:
    """Two nodes of a new group, the second of which has copied the first.  With a moment the first alone."""
    directory = Path(f"{bank.nodes.directory}-restored")
    (directory / "coordinator").mkdir(parents=True)
    shutil.copytree(bank.nodes.directory / "certificates", directory / "certificates")
    coordinator = LocalCoordinator(directory / "coordinator")
    nodes = Nodes(directory, coordinator)
    try:
        restore(source, directory / "a", SECRET, at_us, unwatched)
        nodes.start("a")
        until(lambda: coordinator.read(GROUP), what="a group")
        if at_us is None:
            nodes.start("b")
            nodes.open(members=2)
        yield nodes
    finally:
        for name in list(nodes.running):
            nodes.stop(name)
        coordinator.close()
        shutil.rmtree(directory)


def audit(nodes: Nodes) -> set[int]:
    """Check that the total balance is unchanged, and return the entries of the transfer log."""
    for name in nodes.running:
        sql = nodes.server(name).sql
        until(lambda sql=sql: sql.run("CHECKSUM TABLE bank.account") and sql.run("SELECT SUM(amount) AS n FROM bank.account"))
        assert sql.run("SELECT SUM(amount) AS n FROM bank.account")[0]["n"] == ACCOUNTS * START
        assert sql.run("CALL bank.total()")
        assert sql.run("SELECT * FROM bank.poor") is not None
    return {int(row["n"]) for row in sql.run("SELECT n FROM bank.log")}


def test_the_nodes_are_compared_under_write_load(bank: Bank) -> None:
    def findings() -> list[Finding]:
        nodes, group = bank.nodes, bank.nodes.group()
        assert group is not None
        certificates = nodes.directory / "certificates" / "query"
        with contextlib.closing(Peers("status", client_context(certificates))) as peers:
            statuses = [asked(name, member.address, peers) for name, member in group.members.items()]
        shared = SimpleNamespace(read=nodes.coordinator.read, leases=nodes.coordinator.leases, close=lambda: None)
        target = ClusterTarget(SimpleNamespace(open=lambda: shared), certificates, lambda: statuses)  # type: ignore[arg-type]
        return list(examine_data(target, statuses, 60, Progress("check", quiet=True)))

    primary = bank.nodes.open(members=3)
    replica = min(bank.nodes.running.keys() - {primary})
    with bank.nodes.client() as client:
        client.query("CREATE DATABASE odd")
        client.query("CREATE TABLE odd.keyless (a INT, b BLOB, place POINT)")
        client.query("INSERT INTO odd.keyless (a, place) VALUES (1, POINT(1, 2))")
    found = until(lambda: len(found := findings()) == 3 and found, what="all nodes are compared")
    assert [(each.check, each.state) for each in found] == [("connections", "ok"), ("keys", "warning"), ("consistency", "ok")]
    assert found[1].rows == ("table `odd`.`keyless`",)
    changes = ("SET sql_log_bin = 0", "UPDATE odd.keyless SET b = ''", "CREATE VIEW odd.extra AS SELECT 1")
    bank.nodes.server(replica).sql.run(*changes)
    [wrong] = until(lambda: [each for each in findings() if each.state == "wrong"], what="the difference is found")
    assert [row.partition(": ")[0] for row in wrong.rows] == ["table `odd`.`extra`", "table `odd`.`keyless`"]
    assert f"the rows on {replica} (1 rows) differ from those on {primary}" in wrong.rows[1]
    with bank.nodes.client() as client:
        client.query("DROP DATABASE odd")


def test_it_has_all_that_was_acknowledged_and_any_moment_since(bank: Bank, tmp_path: Path) -> None:
    first = take(bank.nodes, tmp_path / "b")
    assert (first.kind, first.node != bank.nodes.open()) == (FULL, True), "a replica gives it"
    time.sleep(1.1)
    moment_us, before = time.time_ns() // 1000, set(bank.acknowledged)
    time.sleep(2.1)
    with bank.nodes.client() as client:  # a logged replay would give each of the last two statements two GTIDs
        client.query("CREATE SEQUENCE bank.s NOCACHE")
        client.query("CREATE TABLE bank.copied SELECT 0 AS n")
        client.query("INSERT INTO bank.copied VALUES (NEXTVAL(bank.s)), (NEXTVAL(bank.s))")
    after = set(bank.acknowledged)
    second = take(bank.nodes, tmp_path / "b")
    assert second.kind == CHANGES
    assert after > before
    with restored(bank, tmp_path / "b") as nodes:
        assert audit(nodes) >= after
        found = nodes.server("a").sql.run("SELECT SUM(n) AS n, MAX(next_not_cached_value) AS next FROM bank.copied, bank.s")
        assert list(found) == [{"n": 3, "next": 3}]
    with restored(bank, tmp_path / "b", moment_us) as nodes:
        assert before <= audit(nodes) < after
    with pytest.raises(BackupError, match="does not cover that time: the backup covers"):
        restore(tmp_path / "b", tmp_path / "new", SECRET, first.at_us - 1, unwatched)


def test_a_copy_of_a_replica_may_be_ahead_of_its_recorded_position(
    bank: Bank, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def lagging(process, copy) -> None:
        replace_with(process, copy)
        file = process.place.data / POSITION_FILE
        prefix, _, number = file.read_text().rpartition("-")
        file.write_text(f"{prefix}-{int(number) - 1}")

    until(lambda: len(bank.acknowledged) > 10, what="some transfers")
    take(bank.nodes, tmp_path / "b")
    before = set(bank.acknowledged)
    assert take(bank.nodes, tmp_path / "b").kind == CHANGES
    monkeypatch.setattr("fauna.backup.cluster.restore.replace_with", lagging)
    with restored(bank, tmp_path / "b") as nodes:
        assert audit(nodes) >= before


@pytest.mark.long
def test_the_primary_is_killed_meanwhile(bank: Bank, tmp_path: Path) -> None:
    old = bank.nodes.open(members=3)
    killed = threading.Event()

    def kill(_: Step) -> None:
        if not killed.is_set():
            bank.nodes.server(old).process.kill()
            killed.set()

    take(bank.nodes, tmp_path / "b", watcher=kill)
    bank.nodes.open(but=old)
    known = len(bank.acknowledged)
    until(lambda: len(bank.acknowledged) > known, what="writes go on")
    acknowledged = set(bank.acknowledged)
    take(bank.nodes, tmp_path / "b")
    with restored(bank, tmp_path / "b") as nodes:
        assert audit(nodes) >= acknowledged


def test_what_is_damaged_is_refused_by_name(bank: Bank, tmp_path: Path) -> None:
    source, new = tmp_path / "b", tmp_path / "new"
    file = source / take(bank.nodes, source).files[0].file
    content = file.read_bytes()
    for damaged in (content[:-100], content[:5000] + bytes([content[5000] ^ 1]) + content[5001:], b""):
        file.write_bytes(damaged)
        with pytest.raises(Damaged, match="server.fbk"):
            restore(source, new, SECRET, None, unwatched)
    file.unlink()
    with pytest.raises(Damaged, match="server.fbk' is missing"):
        restore(source, new, SECRET, None, unwatched)
    with pytest.raises(BackupError, match="passphrase"):
        restore(source, new, passphrase("another", "the test"), None, unwatched)
    assert not new.exists()
    assert not list(tmp_path.glob("*.partial"))
    manifest = json.loads((source / "manifest.json").read_bytes())
    manifest["taken"][0]["gtid"] = "0-1-1"
    (source / "manifest.json").write_text(json.dumps(manifest))
    with pytest.raises(Damaged, match="has been altered"):
        take(bank.nodes, source)


@pytest.mark.long
def test_where_the_binlog_is_gone_a_copy_takes_its_place(bank: Bank, tmp_path: Path) -> None:
    take(bank.nodes, tmp_path / "b")
    bank.nodes.open(members=3)
    for name in bank.nodes.running:
        sql = bank.nodes.server(name).sql
        sql.run("FLUSH LOCAL BINARY LOGS", "FLUSH LOCAL BINARY LOGS")
        last = sql.run("SHOW BINARY LOGS")[-1]["Log_name"]

        def purged(sql: Any = sql, last: str = last) -> bool:  # who sends it to a replica keeps it until that is done
            sql.run(f"PURGE BINARY LOGS TO '{last}'")
            return bool(sql.run("SHOW BINARY LOGS")[0]["Log_name"] == last)

        until(purged, what="purged")
    assert take(bank.nodes, tmp_path / "b").kind == FULL


@pytest.mark.long
def test_where_it_cannot_be_taken_nothing_changes(bank: Bank, tmp_path: Path) -> None:
    take(bank.nodes, tmp_path / "b")
    before = read(tmp_path / "b", SECRET)[0]

    def fail(_: Step) -> None:
        raise OSError(28, "No space left on device")

    with pytest.raises(BackupError, match=r"No space left on device; the backup is unchanged"):
        take(bank.nodes, tmp_path / "b", watcher=fail)
    assert read(tmp_path / "b", SECRET)[0] == before
    assert sorted(each.name for each in (tmp_path / "b").iterdir()) == ["LOCK", "full-1", "manifest.json"]
    stored, group = bank.nodes.coordinator.read(GROUP), bank.nodes.group()
    assert group is not None
    (tmp_path / "other").mkdir()
    with contextlib.closing(LocalCoordinator(tmp_path / "other")) as other:
        other.compare_and_set(GROUP, None, replace(group, cluster="another").to_json())
        nodes = Nodes(bank.nodes.directory, other)
        with pytest.raises(BackupError, match=r"is a backup of cluster .*, not of this cluster \(another\)"):
            take(nodes, tmp_path / "b")
    assert stored is not None
    (tmp_path / "photos").mkdir()
    (tmp_path / "photos" / "cat").touch()
    with pytest.raises(BackupError, match="contains 'cat'"):
        take(bank.nodes, tmp_path / "photos")
