"""Recovery recognizes DDL that MariaDB has executed, even if the definitions look the same afterwards."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.router.shards.support import run, until

WAITING = "SELECT 1 FROM information_schema.PROCESSLIST WHERE STATE = 'Waiting for table metadata lock'"
SWAP = "ALTER TABLE t CHANGE v u INT AFTER id, CHANGE u v INT AFTER u"


def run_without_commit(group, client, statement):
    """Let MariaDB execute a statement, and cut the query node's connections before it has stored the new records."""
    with group.server.connect() as reader, group.server.connect() as blocker, ThreadPoolExecutor() as pool:
        run(reader, "BEGIN", "SELECT 1 FROM relay.t")
        running = pool.submit(run, client, statement)
        until(lambda: group.server.query(WAITING))
        run(blocker, "BEGIN", "SELECT 1 FROM fauna_cluster.catalog_version FOR UPDATE")
        run(reader, "COMMIT")
        committing = "SELECT ID FROM information_schema.PROCESSLIST WHERE INFO LIKE 'SELECT version + 1 INTO%'"
        until(lambda: group.server.query(committing))
        [[thread]] = group.server.query(committing)
        group.slam()
        group.server.query(f"BEGIN NOT ATOMIC DECLARE EXIT HANDLER FOR 1094 DO 0; KILL {thread}; END")
        until(lambda: not group.server.query(committing))
        run(blocker, "COMMIT")
        group.open_again()
        running.result()


@pytest.mark.parametrize("partitions", ["", "PARTITION BY KEY (id) PARTITIONS 2"], ids=["plain", "partitioned"])
def test_a_policy_follows_a_swapped_column(group, client, partitions):
    run(client, f"CREATE TABLE t (id INT PRIMARY KEY, u INT, v INT) {partitions}", "INSERT INTO t VALUES (1, 1, 666)")
    run(client, "CREATE POLICY small ON t USING (u < 100)")
    for row, guarded in (((1, 666, 1), "v"), ((1, 1, 666), "u")):  # the second marker must differ from the first
        run_without_commit(group, client, SWAP)
        assert run(client, "SELECT id, u, v FROM t") == [row]
        assert f"{guarded} < 100" in str(run(client, "SHOW POLICIES ON t")).replace("`", "")
    assert "AVG_ROW_LENGTH" not in run(client, "SHOW CREATE TABLE t")[0][1]


def test_a_column_that_is_dropped_and_added_is_new(group, client):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, v INT)", "INSERT INTO t VALUES (1, 5)")
    run_without_commit(group, client, "ALTER TABLE t DROP v, ADD v INT")
    assert run(client, "SELECT v FROM t") == [(None,)]


def test_a_policy_follows_a_swapped_table(group, client):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY)", "CREATE TABLE n LIKE t", "CREATE POLICY p ON t USING (id = 1)")
    run_without_commit(group, client, "RENAME TABLE t TO x, n TO t, x TO n")
    assert [len(run(client, f"SHOW POLICIES ON {name}")) for name in "tn"] == [0, 1]
