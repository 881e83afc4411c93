"""Write conflicts beside MariaDB, with innodb_snapshot_isolation ON and OFF."""

from __future__ import annotations

import random

import pymysql
import pytest

from tests.extent import extent
from tests.generators import conflicts, interleavings
from tests.harness import faunadb

pytestmark = pytest.mark.configurations("tested")


@pytest.fixture(scope="module", params=["1", "4"])
def tested(request):
    with faunadb.start("--shards", request.param) as server:
        yield server


@pytest.mark.parametrize("snapshot_isolation", [True, False])
def test_conflicts_are_mariadbs(mariadb_server, tested, snapshot_isolation):
    report = conflicts.check(mariadb_server, tested, 1, extent(40, 100), snapshot_isolation=snapshot_isolation)
    assert report is None, report


@pytest.mark.long
@pytest.mark.parametrize("snapshot_isolation", [True, False])
def test_conflicts_are_mariadbs_with_new_seeds(mariadb_server, tested, snapshot_isolation):
    report = conflicts.check(mariadb_server, tested, random.randrange(1 << 32), 5000, snapshot_isolation=snapshot_isolation)
    assert report is None, report


def update_after_another_commit(server):
    """Read a row, let another client change it, then change it too; return the row as the transaction sees it."""
    with server.database("stale"), server.connect(database="stale") as client, client.cursor() as cursor:
        for sql in (
            "CREATE TABLE job (id INT PRIMARY KEY, n INT)",
            "INSERT INTO job VALUES (1, 0)",
            "BEGIN",
            "SELECT * FROM job",
        ):
            cursor.execute(sql)
        server.query("UPDATE stale.job SET n = n + 10")
        cursor.execute("UPDATE job SET n = n + 1 WHERE id = 1")
        cursor.execute("SELECT n FROM job")
        return cursor.fetchall()


def test_the_error_names_the_switch_and_the_global_value_holds_for_new_sessions(tested):
    with pytest.raises(pymysql.OperationalError, match=r"1213.*innodb_snapshot_isolation=OFF"):
        update_after_another_commit(tested)
    tested.query("SET GLOBAL innodb_snapshot_isolation = OFF")
    try:
        assert update_after_another_commit(tested) == ((11,),)
    finally:
        tested.query("SET GLOBAL innodb_snapshot_isolation = ON")


def test_the_switch_is_a_server_setting():
    with faunadb.start("--innodb-snapshot-isolation", "off") as server:
        assert update_after_another_commit(server) == ((11,),)


MISSING_WRITES = [
    "DELETE FROM post WHERE id = 1 AND n = 0",
    "DELETE FROM post WHERE n = 0 ORDER BY id LIMIT 1",
    "DELETE IGNORE FROM post WHERE id = 1 AND n = 0",
    "DELETE post FROM post JOIN reply USING (id) WHERE post.n = 0",
    "UPDATE post SET id = 7 WHERE id = 1 AND n = 0",
    "UPDATE post SET n = 5 WHERE id = 1 AND n = 0 LIMIT 1",
    "UPDATE IGNORE post SET n = 5 WHERE id = 1 AND n = 0",
    "UPDATE post SET n = (SELECT MAX(id) FROM reply) WHERE id = 1 AND n = 0",
    "UPDATE post JOIN reply USING (id) SET post.n = 5, reply.n = 5 WHERE post.n = 0",
    "SELECT * FROM post JOIN reply USING (id) WHERE post.n = 0 FOR UPDATE",
]
STALE_WRITES = [
    "UPDATE post SET n = 1 WHERE id = 1 LIMIT 1",
    "REPLACE INTO tag VALUES ('1', 5)",
    "INSERT INTO tag VALUES ('1', 5) ON DUPLICATE KEY UPDATE n = 5",
]


@pytest.mark.parametrize("change", ["DELETE FROM {} WHERE id = '1'", "UPDATE {} SET n = 1 WHERE id = '1'"])
def test_only_a_write_that_reaches_a_row_after_a_stale_read_is_a_conflict(tested, change):
    with conflicts.clients(tested, snapshot_isolation=True) as found:
        for write in (*MISSING_WRITES, *STALE_WRITES):
            for sql in (*conflicts.RESET, "UPDATE reply SET post = NULL"):
                found["b"].query(sql)
            found["a"].begin()
            found["a"].cursor().execute(conflicts.TABLES)
            for table in ("post", "tag"):
                found["b"].query(change.format(table))
            is_refused = conflicts.answer(found["a"], write) == f"ERROR {conflicts.DEADLOCK}"
            assert is_refused == (write in STALE_WRITES and change.startswith("UPDATE")), write
            found["a"].rollback()


UPSERT = "INSERT INTO post VALUES (4, 1) ON DUPLICATE KEY UPDATE n = 1"


@pytest.mark.parametrize(
    ("read", "write", "expected"),
    [
        ("n", UPSERT, "ERROR 1213"),
        ("n", "REPLACE post VALUES (4, 1)", "ERROR 1213"),
        ("1", UPSERT, 2),
        ("n", "DELETE FROM post WHERE id > 3", 1),
    ],
)
def test_a_value_that_was_read_as_missing_is_not_overwritten(tested, read, write, expected):
    with conflicts.clients(tested, snapshot_isolation=True) as found:
        found["a"].begin()
        assert conflicts.answer(found["a"], f"SELECT {read} FROM post WHERE id = 4") == []
        found["b"].query("INSERT INTO post VALUES (4, 7)")
        assert conflicts.answer(found["a"], write) == expected
        found["a"].rollback()


@pytest.mark.parametrize("key", ["1", "3"], ids=["new rowid", "reused rowid"])
@pytest.mark.parametrize(
    "later",
    [
        ["DELETE FROM tag WHERE id = '{}'"],
        ["UPDATE tag SET id = '8' WHERE id = '{}'"],
        ["UPDATE tag SET n = 7 WHERE id = '{}'"],
        ["ROLLBACK TO s", "INSERT INTO tag VALUES ('9', 9)"],
        ["ROLLBACK TO s", "UPDATE post SET n = 1 WHERE id = 1", "UPDATE tag SET n = 1 WHERE id = '2'"],
    ],
)
def test_a_key_that_another_client_deleted_is_written_again(mariadb_server, tested, key, later):
    read = ("a", "SELECT id, n FROM tag ORDER BY id")
    steps = [read, ("b", f"DELETE FROM tag WHERE id = '{key}'"), ("a", "SAVEPOINT s")]
    steps += [("a", f"INSERT INTO tag VALUES ('{key}', 60)"), read, *[("a", sql.format(key)) for sql in later], read]
    off = {"snapshot_isolation": False}
    with conflicts.clients(mariadb_server, **off) as theirs, conflicts.clients(tested, **off) as ours:
        assert conflicts.difference(theirs, ours, steps, **off) is None


@pytest.mark.parametrize("change", ["INSERT INTO reply VALUES (7, 2, 0)", "UPDATE reply SET post = 2", "DELETE FROM reply"])
def test_a_child_that_is_newer_than_the_snapshot_restricts_without_a_conflict(mariadb_server, tested, change):
    read = ("a", "SELECT id, n FROM reply ORDER BY id")
    steps = [read, ("b", change), ("a", "DELETE FROM post WHERE id = 2"), ("a", "DELETE FROM post WHERE id = 1"), read]
    mode = {"snapshot_isolation": True}
    with conflicts.clients(mariadb_server, **mode) as theirs, conflicts.clients(tested, **mode) as ours:
        assert conflicts.difference(theirs, ours, steps, **mode) is None


@pytest.mark.parametrize("shards", [1, 4])
def test_interleavings_end_as_their_serial_order_does_on_mariadb(mariadb_server, shards):
    assert interleavings.check(1, shards, extent(72, 1000), mariadb_server)["waits"]


def test_interleavings_of_large_transactions():
    with interleavings.spilling():
        assert interleavings.check(2, 1, extent(54, 1000))["waits"]


@pytest.mark.long
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("shards", [1, 4])
def test_interleavings_with_new_seeds(shards):
    assert interleavings.check(random.randrange(1 << 32), shards, 20_000)["waits"]


@pytest.mark.parametrize("columns", ["id DATE PRIMARY KEY, u INT UNIQUE", "id DATE, u INT UNIQUE", "id DATE PRIMARY KEY, u INT"])
@pytest.mark.parametrize("later", ["DO 0", "ALTER TABLE day ADD UNIQUE (n)"])
def test_a_row_whose_unique_value_has_changed_is_still_stale(tested, columns, later):
    with conflicts.clients(tested, snapshot_isolation=True) as found:
        for sql in (f"CREATE TABLE day ({columns}, n INT NOT NULL)", later, "INSERT INTO day VALUES ('2024-02-01', 1, 1)"):
            found["b"].query(sql)
        found["a"].begin()
        found["a"].cursor().execute("SELECT * FROM day")
        found["b"].query("UPDATE day SET u = 2, n = 2")
        assert conflicts.answer(found["a"], "UPDATE day SET n = 3") == "ERROR 1213"
