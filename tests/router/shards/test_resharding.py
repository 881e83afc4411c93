"""Resharding through a query node while clients write."""

from __future__ import annotations

from contextlib import ExitStack
from functools import partial
from itertools import product

import pymysql
import pytest

from tests.harness import NotAvailable, mariadb
from tests.harness.statements import errno
from tests.router.cluster import INHERITED, sharded_cluster
from tests.router.shards import bank
from tests.router.shards.support import answer, is_settled, on_each, run, until


@pytest.fixture
def growing():
    """Provide a cluster whose rows are on one shard, with two more replica groups."""
    with ExitStack() as stack:
        try:
            found = stack.enter_context(sharded_cluster(1))
        except NotAvailable as reason:
            pytest.skip(str(reason))
        for _ in range(2):
            found.add_group(stack.enter_context(mariadb.start("--innodb-snapshot-isolation=ON")))
        found.node.query("CREATE DATABASE relay")
        yield found
        print("".join(found.node.output))


def status(client):
    return run(client, "CALL fauna.shards_status()")[0]


def reshard(client, call):
    run(client, f"CALL fauna.{call}")
    until(lambda: status(client)[0] == "done", 120, every_s=0.2)
    return [slots for (slots,) in run(client, "SELECT slots FROM fauna.shards ORDER BY shard")]


def test_from_one_shard_to_three_and_back_to_two_under_load(growing):
    connect = partial(growing.node.connect, database="relay")
    with connect() as client:
        bank.create(client)
        run(client, "CREATE VIEW rich AS SELECT id FROM accounts WHERE balance > -1000000")
        run(client, "CREATE TABLE old (a INT)", "INSERT INTO old SELECT seq FROM seq_1_to_50")
        run(client, "CREATE TABLE floats (f FLOAT PRIMARY KEY)", "INSERT INTO floats VALUES (1), (2), (3)")
        with bank.Bank(connect, writers=2) as clients:
            until(lambda: clients.acknowledged)
            assert reshard(client, "shards_add(2)") == [5462, 5461, 5461]
            assert all(count for [(count,)] in on_each(growing, "SELECT COUNT(*) FROM relay.old"))
            before = len(clients.acknowledged)
            until(lambda: len(clients.acknowledged) > before + 3)
            assert on_each(growing, "SELECT COUNT(*) FROM fauna_cluster.moving_rows") == [[(0,)]] * 3
            assert reshard(client, "shards_remove(2)") == [8192, 8192]
        clients.audit(client)
        assert on_each(growing, "SELECT COUNT(*) FROM relay.accounts")[2] == [(0,)]
        assert run(client, "DELETE FROM old WHERE a > 2", "UPDATE old SET a = -a", "SELECT a FROM old") == [(-1,), (-2,)]
        assert run(client, "SELECT COUNT(*) FROM rich JOIN floats ON f = id") == [(3,)]
        assert errno(client, "INSERT INTO transfers VALUES (NULL, 0, 1, 2, 3, 'none')") == 1452
        assert errno(client, "CALL fauna.shards_remove(1)") == errno(client, "CALL fauna.shards_add(2)") == 1105
        growing.shards.pop().close()
        until(lambda: is_settled(growing))


@pytest.mark.long
def test_load_data_during_resharding_loads_all_rows_or_can_be_retried(growing, tmp_path):
    rows, loads = tmp_path / "rows.tsv", []
    rows.write_text("1\n2\n3\n")
    with growing.node.connect(database="relay", local_infile=True) as client:

        def load():
            try:
                loads.append(run(client, f"LOAD DATA LOCAL INFILE '{rows}' INTO TABLE t"))
            except pymysql.MySQLError as problem:
                if problem.args[0] not in (1213, 1412):
                    raise
            return status(client)[0] == "done"

        run(client, "CREATE TABLE t (a INT)", "CALL fauna.shards_add(2)")
        until(load, 120)
        assert run(client, "SELECT a, COUNT(*) FROM t GROUP BY a") == [(a, len(loads)) for a in (1, 2, 3)]


@pytest.mark.long
def test_resharding_resumes_after_its_query_node_is_killed_in_a_batch(growing):
    connect = partial(growing.node.connect, database="relay")
    with connect() as client:
        bank.create(client)
        run(client, "CREATE TABLE big (id INT PRIMARY KEY, s VARCHAR(20))", "INSERT INTO big SELECT seq, seq FROM seq_1_to_30000")
    with bank.Bank(connect, faults=True) as clients:
        growing.node.query("CALL fauna.shards_add(2)")
        for _ in range(3):
            with connect() as client:
                moved = status(client)[3]
                until(lambda moved=moved, client=client: status(client)[3] > moved, 240, every_s=0.2)
            until(lambda: growing.server.query('SELECT 1 FROM fauna_cluster.catalog_intent WHERE work LIKE \'%"shown": ""%\''))
            growing.node.kill()
            growing.node.restart()
        with connect() as client:
            until(lambda: status(client)[0] == "done", 600, every_s=0.5)
    with connect() as client:
        clients.audit(client)
        assert run(client, "SELECT COUNT(*), COUNT(DISTINCT id), SUM(id = s) FROM big") == [(30000, 30000, 30000)]
    assert all(9000 < count < 11000 for [(count,)] in on_each(growing, "SELECT COUNT(*) FROM relay.big"))


def test_copied_rows_keep_the_generated_values_of_their_writers(growing):
    columns = (
        "id INT AUTO_INCREMENT PRIMARY KEY, who INT, at TIMESTAMP, text VARCHAR(10), day DATE AS (DATE(at)) STORED, "
        "local DATETIME AS (at) STORED, parsed DATE AS (CAST(text AS DATE)) STORED, third FLOAT AS (who / 3) STORED, "
        "j JSON DEFAULT '[1]', nested TEXT AS (JSON_ARRAY(j)) STORED, UNIQUE (who, day)"
    )
    writers = [("+09:00", ""), ("+05:45", "NO_ZERO_IN_DATE"), ("-08:00", "ALLOW_INVALID_DATES")]
    with growing.node.connect(database="relay") as client:
        run(client, f"CREATE TABLE visits ({columns}) {INHERITED} PARTITION BY KEY (who)")
        run(client, f"CREATE TABLE copies ({columns}) {INHERITED} BROADCAST")
        for who, table in product(range(12), ("visits", "copies")):
            run(client, "SET time_zone = '{}', sql_mode = '{}'".format(*writers[who % 3]))
            rows = f"({who}, '2024-01-01 23:00:00', '2020-00-01'), ({who}, '2024-01-02 03:00:00', '2020-02-31')"
            run(client, f"INSERT INTO {table} (who, at, text) VALUES {rows}")
        before = run(client, "SELECT * FROM visits ORDER BY id")
        reshard(client, "shards_add(1)")
        assert run(client, "SELECT * FROM visits ORDER BY id") == before
        assert len({tuple(each.server.query("SELECT * FROM relay.copies ORDER BY id")) for each in growing.shards[:2]}) == 1
        for key in ("(who, local)", "(id, local)"):  # within a shard, and across shards
            assert run(client, f"ALTER TABLE visits ADD UNIQUE {key}", "SELECT * FROM visits ORDER BY id") == before
        _must_stop_before_rows_that_cannot_move(growing, client)


def _must_stop_before_rows_that_cannot_move(cluster, client):
    for column, zone, behind, reason in [
        ("g DATETIME AS (at) STORED", "+00:07", "DO 0", "cannot be computed again"),
        ("g DATE AS (DATE(at)) VIRTUAL, s INT AS (-who) STORED, UNIQUE (who, g)", "+09:00", "DO 0", "equal values"),
        ("g CHAR(1) CHARSET ascii", "+00:00", "UPDATE relay.odd SET g = x'e9'", "Unicode"),
    ]:
        run(
            client,
            f"CREATE OR REPLACE TABLE odd (who INT, at TIMESTAMP, {column}, PRIMARY KEY (who, at)) {INHERITED} PARTITION BY KEY (who)",
        )
        for at in ("2024-01-01 23:00:00", "2024-01-02 03:00:00"):
            run(client, f"SET time_zone = '{zone}'", f"INSERT INTO odd (who, at) SELECT seq, '{at}' FROM seq_1_to_10")
        cluster.shards[0].server.query(behind)
        run(client, "CALL fauna.shards_move('0-16383', 1)")
        until(lambda: status(client)[0] == "stopped", 120, every_s=0.2)
        assert reason in str(status(client)) and run(client, "SELECT COUNT(*) FROM odd") == [(20,)]


def test_resharding_stops_before_a_row_replaces_one_that_mariadb_takes_for_equal(growing):
    with growing.node.connect(database="relay") as client:
        reshard(client, "shards_add(1)")
        for columns in ("k {} PRIMARY KEY, id INT", "k {} UNIQUE, id INT PRIMARY KEY"):
            run(client, f"CREATE OR REPLACE TABLE t ({columns.format('VARCHAR(5) CHARSET gb2312')})")
            for number in range(20):  # a pair is accepted if its two spellings are on different shards
                answer(client, f"INSERT INTO t VALUES ('Y{number}', {2 * number}), ('~{number}', {2 * number + 1})")
            before = run(client, "SELECT * FROM t ORDER BY id")
            run(client, "CALL fauna.shards_move('0-16383', 0)")
            until(lambda: status(client)[0] in ("stopped", "done"), 120, every_s=0.2)
            assert status(client)[0] == "stopped" and run(client, "SELECT * FROM t ORDER BY id") == before
