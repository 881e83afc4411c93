"""The chain under failovers, lost ledgers, upgrades and resharding. FAUNA_CHAIN_FAILOVERS sets the number of failovers."""

from __future__ import annotations

import os
import shutil
import signal
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from functools import partial
from itertools import accumulate
from random import Random

import pymysql
import pytest

from fauna.cluster.chain.requests import LedgerConnection
from fauna.cluster.peer_client import Unreachable
from tests.cluster.chain.conftest import started
from tests.cluster.chain.support import Timeline, behind_the_back, events, now, problems, query_node, rows
from tests.harness.local_cluster import until
from tests.harness.statements import errno
from tests.router.shards import bank
from tests.router.shards.support import run

pytestmark = pytest.mark.long
_PAGE_BYTES = 16384
_WHOLE = [(bank.ACCOUNTS * bank.OPENING, bank.ACCOUNTS)]


def _ledger(cluster, node: str) -> dict:
    with suppress(Unreachable), closing(LedgerConnection.local(str(cluster.directory / node / "data/ledger.socket"))) as ledger:
        return ledger.call("status")
    return {}


def _await_whole(cluster) -> None:
    def is_whole() -> bool:
        nodes = [node for node in cluster.nodes().values() if node["kind"] == "data"]
        ledgers = [_ledger(cluster, node["name"]) for node in nodes]
        are_following = all(each.get("copying") == 0 and not each["problem"] for each in ledgers)
        return are_following and all(node["role"] in ("primary", "replica") for node in nodes)

    until(is_whole, "a node or its ledger is down", 180)


def _opened(cluster):
    client = cluster.connect()
    run(client, "CREATE DATABASE IF NOT EXISTS shop", "USE shop")
    return client


def _sum(client, at: str):
    return run(client, f"SELECT SUM(balance), COUNT(*) FROM accounts FOR SYSTEM_TIME AS OF {at}")


def _await_transfers(clients: bank.Bank, more: int = 20) -> None:
    wanted = len(clients.acknowledged) + more
    until(lambda: len(clients.acknowledged) >= wanted, "the bank stands still", 120)


def _must_stream_the_balances(client) -> None:
    held = {}
    for each in [each for each in events(client, "'start'", "shop.accounts") if each["op"] != "ddl"]:
        assert held.get(each["key"]["id"]) == each["before"]
        held[each["key"]["id"]] = each["after"]
    assert {(row["id"], row["balance"]) for row in held.values()} == {*run(client, "SELECT * FROM accounts")}


@pytest.mark.parametrize("shards", [1, 2])
def test_no_sum_is_wrong_at_any_instant_and_heads_are_equal(shards):
    random = Random(shards)
    with started(shards, 3) as cluster, _opened(cluster) as client:
        bank.create(client)
        with bank.Bank(lambda: cluster.connect(database="shop"), faults=True) as clients:
            for round_ in range(int(os.environ.get("FAUNA_CHAIN_FAILOVERS", "6"))):
                _await_transfers(clients)
                assert _sum(client, "NOW(6)") == _WHOLE
                ledger = partial(_ledger, cluster, f"node{random.randint(1, 3 * shards)}")
                os.kill(
                    until(ledger, "the ledger process, which keeps this node's history, does not answer")["pid"], signal.SIGKILL
                )
                victim = cluster.primary(round_ % shards)
                cluster.run("kill", victim, *["--machine"] * (round_ % 3 == 2))
                _await_transfers(clients)
                cluster.run("up")
                cluster.run("resume")
                _await_whole(cluster)
            assert problems(client) == []
        clients.audit(client)
        steps = Counter()
        for balance, start, end in run(client, "SELECT balance, row_start, row_end FROM accounts FOR SYSTEM_TIME ALL"):
            steps[start] += balance
            steps[end] -= balance
        instants = sorted(steps)[:-1]
        assert len(instants) == run(client, "SELECT COUNT(*) + 1 FROM transfers")[0][0]
        assert set(accumulate([steps[each] for each in instants])) == {_WHOLE[0][0]}
        assert all(_sum(client, f"'{each}'") == _WHOLE for each in random.sample(instants, min(len(instants), 300)))
        _must_stream_the_balances(client)
        assert problems(client) == []
        print(f"{len(instants)} instants")


def test_a_cluster_with_data_starts_its_chain_and_outlives_its_ledgers():
    with started(1, 2, "off") as cluster:
        with _opened(cluster) as client:
            bank.create(client)
            run(client, "INSERT INTO notes SELECT -1 FROM accounts a, accounts b, accounts c LIMIT 5000")
            before = now(client)
            assert errno(client, "SELECT * FROM notes FOR SYSTEM_TIME ALL") == 1235
        cluster.run("down")
        cluster.run("up", "--chain", "on")
        with _opened(cluster) as client:
            timeline = Timeline(client)
            with bank.Bank(lambda: cluster.connect(database="shop")) as clients:
                _await_whole(cluster)
                ledgers = [_ledger(cluster, node)["pid"] for node in ("node1", "node2")]
                for number in (signal.SIGSTOP, signal.SIGKILL):
                    for pid in ledgers:
                        os.kill(pid, number)
                    _await_transfers(clients)
                    run(client, f"ALTER TABLE kinds ADD c{number} INT")
            assert clients.problems == [] and errno(client, f"SELECT * FROM notes FOR SYSTEM_TIME AS OF {before}") == 1525
            timeline.run("DO 0", "DELETE FROM notes WHERE serial < 0")
            cluster.run("add-node")
            _await_whole(cluster)
            timeline.check()
            assert problems(client) == []
        for node in ("node1", "node2", "node3"):
            with behind_the_back(cluster, node) as server:
                run(server, "FLUSH LOCAL BINARY LOGS")
                until(lambda: len(run(server, "PURGE BINARY LOGS BEFORE NOW()", "SHOW BINARY LOGS")) == 1, "a binlog stays")
        cluster.run("down")
        for directory in cluster.directory.glob("*/data/ledger"):
            shutil.rmtree(directory)
        cluster.run("up")
        _await_whole(cluster)
        with _opened(cluster) as client:
            assert _sum(client, "NOW(6)") == _WHOLE and problems(client) == []
            assert errno(client, f"SELECT * FROM notes FOR SYSTEM_TIME AS OF {timeline.states[0][1]}") == 1525
            assert errno(client, f"CALL fauna.changes({timeline.states[0][1]}, 1, 0)") == 1236


def test_a_rebuilt_ledger_does_not_bring_pruned_history_back():
    query = "SELECT v FROM shop.t FOR SYSTEM_TIME ALL"
    with started(1, 2) as cluster:
        with cluster.connect() as client:
            until(lambda: not problems(client), "a ledger has not started")
            run(client, "CREATE DATABASE shop", "CREATE TABLE shop.t (v TEXT) SYSTEM_VERSIONING_RETENTION = '1 second'")
            run(client, "INSERT INTO shop.t VALUES ('secret')", "UPDATE shop.t SET v = 'new'")
            until(lambda: run(client, "CALL fauna.prune()", query) == [("new",)], "the old version stays")
        cluster.run("down")
        for directory in cluster.directory.glob("*/data/ledger"):
            shutil.rmtree(directory)
        cluster.run("up")
        with cluster.connect() as client:
            assert run(client, query) == [("new",)] and problems(client) == []


def _crc32c(data: bytes) -> bytes:
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return (crc ^ 0xFFFFFFFF).to_bytes(4, "big")


def test_verify_names_a_row_that_was_changed_in_its_file():
    with started(1, 2) as cluster:
        with _opened(cluster) as client:
            run(client, "CREATE TABLE t (id INT PRIMARY KEY, s CHAR(8))", "INSERT INTO t VALUES (1, 'one'), (2, 'original')")
            assert problems(client) == []
        cluster.run("down")
        (path,) = (cluster.directory / "node2").rglob("shop/t.ibd")
        data = bytearray(path.read_bytes().replace(b"original", b"tampered"))
        start = data.index(b"tampered") // _PAGE_BYTES * _PAGE_BYTES
        end = start + _PAGE_BYTES - 4  # InnoDB accepts a page whose checksum is right
        data[end : end + 4] = _crc32c(data[start:end])
        path.write_bytes(data)
        cluster.run("up")
        with _opened(cluster) as client:
            assert [(table, key, what[:5]) for table, key, what in problems(client)] == [("shop.t", "id=2", "node2")]


def test_history_and_streams_span_resharding():
    with started(1, 2) as cluster, _opened(cluster) as client:
        bank.create(client)
        run(client, "CREATE TABLE rates (id INT PRIMARY KEY, n INT) BROADCAST", "INSERT INTO rates VALUES (1, 1), (2, 2)")
        timeline = Timeline(client)
        timeline.record("one shard")
        run(client, "UPDATE rates SET n = 0")
        with bank.Bank(lambda: cluster.connect(database="shop")) as clients:
            _await_transfers(clients)
            cluster.run("add-shard")
            _await_transfers(clients)
        _await_whole(cluster)
        timeline.record("two shards")
        timeline.check()
        for account in range(bank.ACCOUNTS):
            *later, first = versions = run(client, f"CALL fauna.history('shop.accounts', {account})")
            assert first[0] == "INSERT" and all(each[0] == "UPDATE" for each in later)
            assert [each[2] for each in versions] == [None, *[each[1] for each in later]]
        query = f"SELECT time, user FROM fauna.blocks WHERE time > {timeline.states[0][1]}"
        blocks, answered = rows(client, query), 0
        for at, _ in [each for place, each in enumerate(blocks) if each[1] == "resharding" or place % 20 == 0]:
            try:
                assert _sum(client, f"'{at}'") == _WHOLE
                answered += 1
            except pymysql.MySQLError as problem:
                assert problem.args[0] == 1525
        _must_stream_the_balances(client)
        assert answered and problems(client) == []
        cluster.run("add-shard")
        assert errno(client, f"FLASHBACK TABLE accounts TO TIMESTAMP {timeline.states[1][1]}") == 1235
        run(client, f"FLASHBACK TABLE rates TO TIMESTAMP {timeline.states[1][1]}")
        run(client, f"FLASHBACK TABLE rates TO TIMESTAMP {timeline.states[0][1]}")
        assert rows(client, "SELECT * FROM rates") == [(1, 1), (2, 2)]
        timeline.record("three shards")
        timeline.check()
        assert "--discard-history" in cluster.run("remove-shard", "2", succeeds=False)
        timeline.check()
        cluster.run("remove-shard", "2", "--discard-history")
        for _, at, _ in timeline.states[::-1]:
            assert errno(client, f"SELECT * FROM accounts FOR SYSTEM_TIME AS OF {at}") == 1525
        assert _sum(client, "NOW(6)") == _WHOLE and problems(client) == []
        assert "was removed" in str(run(client, "SELECT * FROM accounts FOR SYSTEM_TIME ALL", "SHOW WARNINGS"))
        for sql in (
            "SELECT COUNT(*) FROM fauna.changes",
            "SELECT COUNT(*) FROM fauna.transactions",
            "CALL fauna.commits(5, 'shop')",
        ):
            assert "has a gap" in str(run(client, sql, "SHOW WARNINGS")), sql
        for (account,) in run(client, "SELECT id FROM accounts LIMIT 5"):
            assert len(run(client, f"CALL fauna.history('shop.accounts', {account})")) == 1
        assert [row[0] for row in run(client, "CALL fauna.commits(5, 'shop')")] == ["until"]


def test_copies_and_ddl_under_load_leave_the_chain_exact():
    with started(1, 2) as cluster, _opened(cluster) as client:
        bank.create(client)
        key = "FOREIGN KEY (owner) REFERENCES tickets (owner) ON DELETE CASCADE ON UPDATE CASCADE"
        run(client, f"CREATE TABLE stubs (n INT AUTO_INCREMENT PRIMARY KEY, owner VARCHAR(20), {key})")
        run(client, "INSERT INTO notes SELECT -1 FROM accounts a, accounts b, accounts c LIMIT 5000")
        with bank.Bank(lambda: cluster.connect(database="shop")) as clients:
            for round_ in range(4):
                for table in ("accounts", "notes", "tickets", "stubs"):
                    with suppress(pymysql.OperationalError):  # a deadlock with the clients
                        run(client, "INSERT INTO stubs (owner) SELECT owner FROM tickets")
                        run(
                            client,
                            f"ALTER TABLE {table} ADD c{round_} DOUBLE INVISIBLE DEFAULT ({'RAND()' if round_ % 2 else 1})",
                        )
                    _await_transfers(clients, 5)
        until(lambda: not any("copied" in each[2] for each in problems(client)), "a copy has not ended")
        assert problems(client) == []
        instants, answered = run(client, "SELECT DISTINCT row_start FROM accounts FOR SYSTEM_TIME ALL"), 0
        for (at,) in instants[:: len(instants) // 300 + 1]:
            try:
                assert _sum(client, f"'{at}'") == _WHOLE
                answered += 1
            except pymysql.MySQLError as problem:
                assert problem.args[0] == 1525
        assert answered


def test_rows_inserted_during_a_copy_stay_in_the_history():
    with started(1, 2) as cluster, _opened(cluster) as client, ThreadPoolExecutor(2) as pool:

        def insert(table, stop):
            with cluster.connect(database="shop") as writer:
                while not stop.wait(0.005):
                    run(writer, f"INSERT INTO {table} (v) VALUES (2)")

        def is_copied(table):
            with suppress(pymysql.MySQLError):
                return run(client, f"SELECT COUNT(*) FROM {table} FOR SYSTEM_TIME AS OF NOW(6)")

        for table in [f"t{round_}" for round_ in range(20)]:
            run(client, f"CREATE TABLE {table} (id INT AUTO_INCREMENT PRIMARY KEY, v INT)")
            run(client, f"INSERT INTO {table} (v) VALUES (1)" + ", (1)" * 499)
            stop = threading.Event()
            writers = [pool.submit(insert, table, stop) for _ in range(2)]
            try:
                run(client, f"ALTER TABLE {table} MODIFY v VARCHAR(20)")
                until(partial(is_copied, table), "the copy has not ended")
            finally:
                stop.set()
            for writer in writers:
                writer.result()
        assert problems(client) == []


def test_an_expired_binlog_waits_for_the_ledger():
    with started(1, 2) as cluster:
        cluster.run("down")
        for directory in cluster.directory.glob("node*/data"):
            (directory / "mariadb.cnf").write_text("[mariadb]\nbinlog_expire_logs_seconds = 1\n")
        cluster.run("up")
        _await_whole(cluster)
        primary = cluster.primary()
        replica = {"node1": "node2", "node2": "node1"}[primary]
        with behind_the_back(cluster, primary) as reading, behind_the_back(cluster, replica) as stalled:
            ledger = _ledger(cluster, replica)["pid"]
            os.kill(ledger, signal.SIGSTOP)
            for (thread,) in run(stalled, "SELECT id FROM information_schema.processlist WHERE command = 'Binlog Dump'"):
                run(stalled, f"KILL {thread}")  # MariaDB itself keeps a file that is being sent
            needed = run(stalled, "FLUSH LOCAL BINARY LOGS", "SHOW BINARY LOGS")[-2]
            run(reading, "FLUSH LOCAL BINARY LOGS")
            until(lambda: len(run(reading, "SHOW BINARY LOGS")) == 1, "a binlog that was read is not purged", 180)
            assert needed in run(stalled, "SHOW BINARY LOGS")
            os.kill(ledger, signal.SIGCONT)


def test_a_killed_query_node_leaves_a_rebuild_whole_or_undone(cluster, client):
    dice, whole = Random(1), "SELECT COUNT(*), SUM(v) FROM shop.p JOIN shop.c USING (id)"
    run(client, "CREATE TABLE p (id INT PRIMARY KEY, v INT) SELECT seq id, 1 v FROM seq_1_to_5000")
    run(client, "CREATE TABLE c (id INT PRIMARY KEY, FOREIGN KEY (id) REFERENCES p (id)) SELECT id FROM p")

    def undo(node, commit):
        with closing(node.connect()) as connection:
            run(connection, f"FLASHBACK TRANSACTION '{commit}'")

    with query_node(cluster, "doomed") as node, ThreadPoolExecutor(1) as pool:
        for _ in range(8):
            [(commit,)] = run(client, "ALTER TABLE p DROP v", "SELECT @@last_commit")
            _await_whole(cluster)
            undoing = pool.submit(undo, node, commit)
            time.sleep(dice.uniform(0, 1.5))
            node.kill()
            undoing.exception()
            run(client, "CREATE OR REPLACE TABLE other (n INT)")  # it waits for the DDL lock, and settles the intent
            if "`v`" not in run(client, "SHOW CREATE TABLE p")[0][1]:
                run(client, f"FLASHBACK TRANSACTION '{commit}'")
            assert run(client, whole) == [(5000, 5000)] and errno(client, "DELETE FROM p") == 1451
            _await_whole(cluster)
            node.restart()
    assert not problems(client)
