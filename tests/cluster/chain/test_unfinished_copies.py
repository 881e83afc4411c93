"""The readers of the chain, for a period in which a ledger had copied only a part of a table."""

from __future__ import annotations

import os
import signal
from contextlib import closing, contextmanager

import pytest

from fauna.cluster.chain import schema
from fauna.cluster.chain.requests import LedgerConnection
from tests.cluster.chain.conftest import started
from tests.cluster.chain.support import behind_the_back, events, now, problems, rows
from tests.harness.local_cluster import until
from tests.harness.statements import errno
from tests.router.shards.support import run

pytestmark = pytest.mark.timeout(300)


@contextmanager
def without_copies(cluster):
    """Stop all ledgers. They copy nothing of what is altered meanwhile until the end."""
    stopped = []
    try:
        for path in cluster.directory.glob("*/data/ledger.socket"):
            with closing(LedgerConnection.local(str(path))) as ledger:
                stopped.append(ledger.call("status")["pid"])
            os.kill(stopped[-1], signal.SIGSTOP)
        yield
    finally:
        for pid in stopped:
            os.kill(pid, signal.SIGCONT)


def _await_copies(client) -> None:
    until(lambda: not problems(client), "a copy has not ended", 120)


def _values(count: int, form: str = "({0}, {0})") -> str:
    return ", ".join([form.format(number) for number in range(1, count + 1)])


def _warnings(client, statement: str) -> set[int]:
    return {number for _, number, _ in run(client, statement, "SHOW WARNINGS")}


def test_a_transaction_on_a_row_that_was_not_copied_is_not_undone_in_part(cluster, client):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, v INT)", "CREATE TABLE archive (id INT PRIMARY KEY, v INT) SINGLE")
    run(client, f"INSERT INTO t VALUES {_values(20)}")
    assert not _warnings(client, "CALL fauna.commits(1)")
    with without_copies(cluster):
        run(client, "ALTER TABLE t MODIFY v DECIMAL(12, 2)")
        begin = now(client)
        for key in range(1, 9):  # with two shards, some of these rows are on the archive's shard and some are not
            run(client, "BEGIN", f"INSERT INTO archive VALUES ({key}, {key})", f"DELETE FROM t WHERE id = {key}", "COMMIT")
        run(client, "INSERT INTO archive VALUES (99, 99)")
    _await_copies(client)
    *partial, whole = [each["source"]["txId"] for each in events(client, begin, "shop.archive")]
    assert len(partial) == 8
    for name in partial:
        assert [errno(client, f"FLASHBACK TRANSACTION '{name}'{mode}") for mode in (" DRY RUN", "")] == [1525, 1525]
    run(client, f"FLASHBACK TRANSACTION '{whole}'")
    assert run(client, "SELECT id FROM archive UNION ALL SELECT id FROM t ORDER BY 1") == [(key,) for key in range(1, 21)]
    assert errno(client, f"FLASHBACK TABLE t TO TIMESTAMP {begin}") == 1525
    assert _warnings(client, "CALL fauna.history('t', 1)") == _warnings(client, "CALL fauna.commits(50)") == {1525}
    assert not _warnings(client, "CALL fauna.history('archive', 1)") | _warnings(client, "CALL fauna.commits(1)")


def test_a_client_that_writes_before_the_end_of_a_resharding_step_is_logged_stays_in_the_stream(cluster, client):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY) SINGLE")
    begin = now(client)
    with behind_the_back(cluster, cluster.primary()) as server:
        run(server, "SET sql_log_bin = 1", "BEGIN", *schema.sending({"phase": schema.MOVING}), "COMMIT")
    run(client, "INSERT INTO t VALUES (1)", "CREATE TABLE later (id INT)")
    assert [each["after"] for each in events(client, begin, "shop.t")] == [{"id": 1}]


def _replayed(found: list[dict]) -> list[tuple]:
    """Apply events strictly: each must find the row that its `before` shows."""
    held = {}
    for each in found:
        if each["op"] == "t":
            held.clear()
        elif each["op"] != "ddl":
            assert held.pop(str(each["key"]), None) == each["before"]
            held |= {str(each["key"]): each["after"]} if each["after"] else {}
    return sorted([tuple(row.values()) for row in held.values()], key=repr)


@pytest.mark.long
def test_a_stream_has_the_rows_that_were_copied_or_moved_during_resharding():
    keys = {"numbered": "id INT PRIMARY KEY", "named": "id VARCHAR(9) PRIMARY KEY", "keyless": "id INT"}
    tables = [*keys, "everywhere", "untouched"]
    with started(1, 2) as cluster, cluster.connect() as client:
        run(client, "CREATE DATABASE shop", "USE shop", *[f"CREATE TABLE {name} ({key}, v INT)" for name, key in keys.items()])
        run(client, "CREATE TABLE everywhere (id INT PRIMARY KEY, v INT) BROADCAST", "CREATE TABLE untouched LIKE numbered")
        run(client, *[f"INSERT INTO {name} VALUES {_values(300)}" for name in tables])
        _await_copies(client)
        begin, followed = now(client), events(client, "'start'", "shop.numbered")
        for resharding, change in (
            (lambda: cluster.run("add-shard"), "MODIFY v VARCHAR(9)"),
            (lambda: cluster.run("move", "0-3999", "--to", "1"), "ADD z INT DEFAULT (1 + RAND() * 9)"),
        ):
            # The session keeps this stream open, so the stream has to notice the new shard.
            position = client.escape(run(client, "CALL fauna.changes('now', 1, 0, 'shop.numbered')")[0][0])
            with without_copies(cluster):
                run(client, *[f"ALTER TABLE {name} {change}" for name in tables[:-1]])
                resharding()
            _await_copies(client)
            followed += events(client, position, "shop.numbered")
            assert _replayed(followed) == rows(client, "SELECT * FROM numbered")
            for name in tables:
                assert _replayed(events(client, "'start'", f"shop.{name}")) == rows(client, f"SELECT * FROM {name}"), name
        assert events(client, begin, "shop.untouched") == []
        found = events(client, begin, "shop.numbered")
        place = next(at for at, each in enumerate(found) if each["op"] == "c" and each["source"]["user"] == "resharding")
        assert events(client, f"'{found[place]['position']}'", "shop.numbered") == found[place + 1 :]
        assert errno(client, f"CALL fauna.change_proof('{found[place]['position']}')") == 1236
