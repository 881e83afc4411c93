"""The history of a cluster that was restored from a backup."""

from __future__ import annotations

import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from pathlib import Path

import pytest

from fauna.backup.cluster.manifest import read, write
from fauna.backup.manifest import shown_utc
from fauna.chain import proof
from fauna.cli import main
from tests.cluster.chain.conftest import started
from tests.cluster.chain.support import Timeline, behind_the_back, events, now, problems, rows
from tests.harness.local_cluster import LocalCluster, running, until
from tests.harness.statements import errno
from tests.router.shards import bank
from tests.router.shards.support import answer, run

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]
_WHOLE = [(bank.ACCOUNTS * bank.OPENING, bank.ACCOUNTS)]


def back_up(cluster, target: Path, *options: str) -> None:
    assert main(["backup", str(target), "--data", str(cluster.directory), *options]) == 0


@contextmanager
def restored(source: Path, shards: int, name: str, *options: str) -> Iterator[LocalCluster]:
    common = "--coordinator", "etcd", "--nodes", "2", "--chain", "on", "--from-backup", str(source)
    with running(source.parent / name, shards, *common, *options) as new:
        yield new
    shutil.rmtree(new.directory)


def await_verified(client) -> None:
    until(lambda: problems(client) == [], "some node's chain does not match its rows, or another node's chain")


def await_transfers(clients: bank.Bank) -> None:
    wanted = len(clients.acknowledged) + 20
    until(lambda: len(clients.acknowledged) >= wanted, "the bank stands still", 120)


def test_the_history_continues_through_two_restores(cluster, client, tmp_path):
    timeline, begin = Timeline(client), now(client)
    timeline.run("CREATE TABLE t (id INT PRIMARY KEY, n INT)", "INSERT INTO t VALUES (1, 0), (2, 0), (3, 0)")
    back_up(cluster, tmp_path / "first")
    timeline.run("UPDATE t SET n = id", "ALTER TABLE t ADD m INT DEFAULT 7", "DELETE FROM t WHERE id = 2")
    [(checkpoint,)], stream = run(client, "CALL fauna.checkpoint()"), events(client, begin)
    back_up(cluster, tmp_path / "first")
    run(client, "INSERT INTO t VALUES (99, 0, 0)")
    (omitted,) = events(client, repr(stream[-1]["position"]))
    [(idle, _)] = run(client, f"CALL fauna.changes('{omitted['position']}', 1, 0)")
    assert len(read(tmp_path / "first", None)[0].histories) == cluster.shards, "a later run needs no copy of the ledgers"
    assert main(["backup", "verify", str(tmp_path / "first"), "--restore", "--scratch", str(tmp_path)]) == 0
    states = timeline.states

    def check(new) -> None:
        assert run(new, "CALL fauna.prune()") == [], "it waits for the ledgers that are still starting"
        timeline = Timeline(new)
        timeline.states = states
        timeline.check()
        assert events(new, begin)[: len(stream)] == stream
        assert run(new, "SELECT * FROM t FOR SYSTEM_TIME ALL WHERE id = 99") == []
        assert errno(new, f"CALL fauna.changes('{omitted['position']}', 1, 0)") == 1236
        assert errno(new, f"CALL fauna.changes('{idle}', 1, 0)") == 1236
        [(made, _)] = run(new, f"CALL fauna.change_proof('{stream[-1]['position']}', {new.escape(checkpoint)})")
        proof.verify_proof(made, checkpoint)
        assert run(new, f"CALL fauna.consistency({new.escape(checkpoint)})")
        timeline.run("UPDATE t SET n = n + 10")
        timeline.check()
        await_verified(new)

    with restored(tmp_path / "first", cluster.shards, "second") as second, second.connect(database="shop") as new:
        check(new)
        assert main(["backup", str(tmp_path / "first"), "--data", str(second.directory)]) != 0, "it is another cluster"
        back_up(second, tmp_path / "again")
    with restored(tmp_path / "again", cluster.shards, "third") as third, third.connect(database="shop") as new:
        check(new)
        run(new, f"FLASHBACK TABLE t TO TIMESTAMP {states[3][1]}")
        assert rows(new, "SELECT * FROM t") == states[3][2]["t"]


def test_no_instant_of_a_busy_cluster_is_wrong(cluster, client, tmp_path):
    bank.create(client)
    moments, query = [], "SELECT {} FROM accounts FOR SYSTEM_TIME AS OF {}"
    with bank.Bank(partial(cluster.connect, database="shop"), faults=True) as clients:
        for options in ((), (), ("--full",), ()):
            back_up(cluster, tmp_path / "backup", *options)
            await_transfers(clients)
            moments.append(now(client))
            await_transfers(clients)
    stream, states = events(client, "'start'", "shop.accounts"), [rows(client, query.format("*", at)) for at in moments]
    for name, options, count in (("moment", ("--to-time", moments[0].strip("'")), 1), ("end", (), 3)):
        with restored(tmp_path / "backup", cluster.shards, name, *options) as other, other.connect(database="shop") as new:
            assert [rows(new, query.format("*", at)) for at in moments[:count]] == states[:count]
            await_verified(new)
            current, kept = rows(new, "SELECT * FROM accounts"), events(new, "'start'", "shop.accounts")
            assert rows(new, query.format("*", moments[-1])) == current, "later commits of the old cluster are not in the history"
            if options:
                assert current == states[0] and kept == stream[: len(kept)]
            for time_us in sorted({each["source"]["ts_us"] for each in kept})[-40:]:
                found = answer(new, query.format("SUM(balance), COUNT(*)", repr(shown_utc(time_us).removesuffix(" UTC"))))
                assert found == _WHOLE or found == 1525 and not options


def test_a_transaction_that_the_restore_point_interrupts_keeps_its_time(tmp_path):
    with started(2, 2) as cluster, cluster.connect() as client:
        run(client, "CREATE DATABASE shop", "USE shop", "CREATE TABLE t (id INT PRIMARY KEY, n INT)")
        run(client, "INSERT INTO t VALUES " + ", ".join(f"({number}, 0)" for number in range(20)))
        await_verified(client)
        back_up(cluster, tmp_path / "backup")
        before = now(client)
        run(client, "UPDATE t SET n = 1")
        after = now(client)
        back_up(cluster, tmp_path / "backup")
        backup, _ = read(tmp_path / "backup", None)
        gtids, committed = zip(*[_after_the_decision(cluster, shard) for shard in (0, 1)], strict=True)
    assert sorted(committed) == [False, True]
    write(tmp_path / "backup", replace(backup, points=(backup.points[0], replace(backup.points[1], gtids=gtids))), None)
    with restored(tmp_path / "backup", 2, "new") as other, other.connect(database="shop") as new:
        sums = [run(new, f"SELECT SUM(n) FROM t FOR SYSTEM_TIME AS OF {at}") for at in (before, after)]
        assert run(new, "SELECT SUM(n) FROM t") == [(20,)]
        assert sums == [[(0,)], [(20,)]]
        assert len({each["source"]["ts_us"] for each in events(new, before)}) == 1
        await_verified(new)


def _after_the_decision(cluster, shard: int) -> tuple[str, bool]:
    """Return a shard's GTID at the instant at which the last change of the table was decided, and whether it had committed."""
    with behind_the_back(cluster, cluster.primary(shard)) as server:
        logged = [row for name, _ in run(server, "SHOW BINARY LOGS") for row in run(server, f"SHOW BINLOG EVENTS IN '{name}'")]
    groups: list[tuple[str, set[str]]] = []
    for _, _, kind, _, _, text in logged:
        if kind == "Gtid":
            groups.append((text.split("GTID ")[1].split()[0], set()))
        elif kind == "Table_map":
            groups[-1][1].add(text.rpartition("(")[2].rstrip(")"))
    last = max(place for place, (_, tables) in enumerate(groups) if "shop.t" in tables)
    return (groups[last - 1][0], False) if "fauna_cluster.redo" in groups[last][1] else (groups[last][0], True)


@pytest.mark.parametrize("cluster", [1], indirect=True, ids=["one shard"])
def test_a_clients_timestamp_does_not_end_a_whole_second_early(cluster, client, tmp_path):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY)")
    back_up(cluster, tmp_path / "backup")
    run(client, "INSERT INTO t VALUES (1)")
    run(client, "BEGIN", "INSERT INTO t VALUES (2)", "SET timestamp = UNIX_TIMESTAMP() + 1000", "INSERT INTO t VALUES (3)")
    run(client, "COMMIT", "INSERT INTO t VALUES (4)", "SET timestamp = DEFAULT", "INSERT INTO t VALUES (5)")
    second = run(client, "SELECT UTC_TIMESTAMP() + INTERVAL 3 SECOND")[0][0]
    until(lambda: run(client, "SELECT UTC_TIMESTAMP()")[0][0] > second, "the clock stands still")
    run(client, "INSERT INTO t VALUES (6)")
    back_up(cluster, tmp_path / "backup")
    with restored(tmp_path / "backup", 1, "new", "--to-time", str(second)) as other, other.connect(database="shop") as new:
        for period in ("", "FOR SYSTEM_TIME ALL"):
            assert rows(new, f"SELECT * FROM t {period}") == [(1,), (2,), (3,), (4,), (5,)]


def test_a_backup_without_a_usable_ledger_restores_its_rows_and_gains_one(cluster, client, tmp_path, capsys):
    target, before = tmp_path / "backup", now(client)
    run(client, "CREATE TABLE t (id INT PRIMARY KEY)", "INSERT INTO t VALUES (1)")
    back_up(cluster, target)
    for file in target.glob("ledger-*/ledger.fbk"):
        file.write_bytes(file.read_bytes()[:-1])
    capsys.readouterr()
    assert main(["restore", str(target), "--data", str(tmp_path / "node"), "--shard", "0"]) == 0
    assert "the history of shard 0 is not restored" in capsys.readouterr().err and not (tmp_path / "node" / "ledger").exists()
    assert main(["backup", "verify", str(target)]) == 1
    write(target, replace(read(target, None)[0], histories=()), None)  # as an earlier release has left it
    with restored(target, cluster.shards, "old") as other, other.connect(database="shop") as new:
        await_verified(new)
        assert run(new, "SELECT * FROM t FOR SYSTEM_TIME AS OF NOW(6)") == [(1,)]
        assert errno(new, f"SELECT * FROM t FOR SYSTEM_TIME AS OF {before}") == 1525
    inserted = now(client)
    run(client, "DELETE FROM t")
    back_up(cluster, target)
    assert [each.kind for each in read(target, None)[0].taken].count("full") == cluster.shards
    with restored(target, cluster.shards, "new") as other, other.connect(database="shop") as new:
        assert run(new, f"SELECT * FROM t FOR SYSTEM_TIME AS OF {inserted}") == [(1,)] and run(new, "SELECT * FROM t") == []
