"""A snapshot does not read through an index that is newer than it."""

from __future__ import annotations

import random
import threading
from concurrent.futures import ThreadPoolExecutor

import pymysql
import pytest

from tests.extent import extent
from tests.router.shards.support import answer, on_each, run, until

ROWS = 12
TOTAL = "SELECT COUNT(*), SUM(n) FROM t"
QUERIES = [TOTAL, "SELECT id FROM t WHERE n = 100 ORDER BY id", "SELECT n FROM t ORDER BY n"]
INDEXED = "SELECT COUNT(*) FROM information_schema.STATISTICS WHERE table_schema = 'relay' AND column_name = 'n'"


@pytest.fixture(autouse=True)
def _table(client):
    values = ", ".join([f"({number}, 100)" for number in range(ROWS)])
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, n INT)", f"INSERT INTO t VALUES {values}")


@pytest.mark.parametrize("name", ["by_n", "größe`索引"])
@pytest.mark.parametrize("charset", ["utf8mb4", "latin1"])
def test_a_snapshot_from_before_an_index_keeps_its_rows(shards, client, name, charset):
    with shards.node.connect(database="relay", charset=charset) as reader:
        expected = [run(reader, query) for query in QUERIES]
        run(reader, "START TRANSACTION WITH CONSISTENT SNAPSHOT")
        run(client, "UPDATE t SET n = n + id", f"CREATE INDEX `{name.replace('`', '``')}` ON t (n)")
        assert [run(reader, query) for query in QUERIES] == expected


def test_an_index_that_only_some_shards_have_yet(shards, client):
    with ThreadPoolExecutor() as threads, shards.node.connect(database="relay") as reader:
        [[(first,), *_], *_] = on_each(shards, "SELECT id FROM relay.t")
        with shards.shards[2].server.connect() as blocker, shards.shards[0].server.connect() as first_blocker:
            run(first_blocker, "BEGIN", "SELECT * FROM relay.t")
            run(reader, "START TRANSACTION WITH CONSISTENT SNAPSHOT")
            building = threads.submit(run, client, "CREATE INDEX by_n ON t (n, id)")
            until(lambda: shards.shards[0].server.query("SELECT 1 FROM information_schema.PROCESSLIST WHERE STATE LIKE '%lock'"))
            run(blocker, "BEGIN", "SELECT * FROM relay.t")
            run(first_blocker, "COMMIT")
            until(lambda: on_each(shards, INDEXED) == [[(1,)], [(1,)], [(0,)]])
            assert run(reader, f"SELECT n FROM t WHERE n = 100 AND id = {first}") == [(100,)]
            reading = threads.submit(run, reader, TOTAL)
        assert reading.result(60) == [(ROWS, ROWS * 100)]
        run(reader, "COMMIT")
        building.result(60)


def test_totals_hold_while_indexes_are_built_beside_transfers(shards, client):
    done = threading.Event()

    def transfer(seed):
        draw = random.Random(seed)
        with shards.node.connect(database="relay") as connection:
            while not done.is_set():
                # Each writer has its own rows: a row wait can deadlock with the index build, which ends only in error 1205.
                changes = zip(sorted(draw.sample(range(seed, ROWS, 2), 2)), draw.sample((-3, 3), 2), strict=True)
                updates = [f"UPDATE t SET n = n + {amount} WHERE id = {number}" for number, amount in changes]
                run(connection, "BEGIN", *updates, "COMMIT")

    def totals():
        seen = set()
        with shards.node.connect(database="relay") as connection:
            while not done.is_set():
                try:
                    seen.update(run(connection, "START TRANSACTION WITH CONSISTENT SNAPSHOT", TOTAL))
                except pymysql.OperationalError as problem:  # InnoDB refuses an index whose whole build followed the snapshot
                    assert problem.args[0] == 1412
        return seen

    with ThreadPoolExecutor(4) as threads:
        writers, readers = [threads.submit(transfer, seed) for seed in range(2)], [threads.submit(totals) for _ in range(2)]
        try:
            for _ in range(extent(8, 200)):
                run(client, "CREATE INDEX by_n ON t (n)", "DROP INDEX by_n ON t")
        finally:
            done.set()
        for writer in writers:
            writer.result(60)
        assert set().union(*[reader.result(60) for reader in readers]) == {(ROWS, ROWS * 100)}


@pytest.mark.parametrize(
    ("change", "expected"),
    [
        ("ADD INDEX (n), ALGORITHM=INPLACE, LOCK=NONE", []),
        ("ADD INDEX (n), ALGORITHM=INSTANT", 1846),
        ("ADD INDEX (n), LOCK=EXCLUSIVE", []),
        ("ADD INDEX (n), LOCK=SHARED", 1235),
        ("ADD c INT, ALGORITHM=INPLACE, LOCK=NONE", []),
        ("ADD c INT, ADD INDEX (c), LOCK=NONE", 1235),
        ("ADD UNIQUE (id, n), ALGORITHM=INPLACE", 1235),
        ("MODIFY n BIGINT, LOCK=NONE", 1235),
        ("MODIFY n BIGINT, ALGORITHM=COPY, LOCK=EXCLUSIVE", []),
    ],
)
def test_algorithm_and_lock_hold_on_all_shards_or_are_refused(shards, client, change, expected):
    before = on_each(shards, "SHOW CREATE TABLE relay.t")
    assert answer(client, f"ALTER TABLE t {change}") == expected
    after = on_each(shards, "SHOW CREATE TABLE relay.t")
    assert after == [after[0]] * 3 and (after != before) == (expected == [])
    assert run(client, TOTAL) == [(ROWS, ROWS * 100)]


def test_algorithm_copy_copies_the_rows_of_all_shards(client):
    assert client.cursor().execute("ALTER TABLE t ADD INDEX (n), ALGORITHM=COPY") == ROWS
