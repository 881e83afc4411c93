"""SHOW STATUS counters of scanned and sorted rows on every execution path, and of the shards' reads."""

from __future__ import annotations

import pytest

from fauna import native
from fauna.wire.offload import STREAK_MAX
from tests.drivers.status_counters import gained, status
from tests.harness import faunadb

pytestmark = pytest.mark.configurations("running")

ROWS = 30_000
STATS = ("Select_scan", "Handler_read_rnd_next", "Sort_scan", "Sort_range", "Select_full_join", "Created_tmp_disk_tables")
NONE = dict.fromkeys(STATS, 0)


@pytest.fixture(scope="module", params=[("--shards", "1"), ("--shards", "3")], ids=" ".join)
def running(request):
    """Start a server without the statistics thread, whose reads and writes would be counted too."""
    with faunadb.start(*request.param, "--innodb-stats-auto-recalc", "off") as server:
        server.query("CREATE DATABASE d")
        for table, rows in (("small", 50), ("middle", 900), ("large", ROWS)):
            server.query(f"CREATE TABLE d.{table} (id INT PRIMARY KEY, n INT, name VARCHAR(300))")
            server.query(f"INSERT INTO d.{table} SELECT seq, seq MOD 7, REPEAT(MD5(seq), 8) FROM d.seq_1_to_{rows}")
        server.options = request.param
        yield server


@pytest.fixture
def cursor(running):
    with running.connect(database="d", autocommit=True) as connection, connection.cursor() as cursor:
        yield cursor


def stats(cursor, *statements, scope="SESSION"):
    before = status(cursor, scope)
    for sql in statements:
        cursor.execute(sql)
    return dict(zip(STATS, gained(before, status(cursor, scope), *STATS), strict=True))


def test_rows_that_are_found_by_their_keys_take_none(cursor):
    asked = ("SELECT n FROM large WHERE id = 5", "UPDATE large SET n = 0 WHERE id = 7", "SELECT n FROM large WHERE id < 9")
    assert stats(cursor, *asked) == NONE


@pytest.mark.parametrize("begin", ["DO 1", "BEGIN"])
@pytest.mark.parametrize(("table", "rows"), [("small", 50), ("middle", 900), ("large", ROWS)])
@pytest.mark.parametrize("asked", ["SELECT id FROM {}", "SELECT SUM(n) FROM {}", "SELECT id FROM {} WHERE n = 9"])
def test_a_scan_counts_once(cursor, begin, asked, table, rows):
    """Also one that is begun on the event loop, and again beside it."""
    found = stats(cursor, begin, asked.format(table), asked.format(table), "COMMIT")
    assert found == {**NONE, "Select_scan": 2, "Handler_read_rnd_next": 2 * rows}


def test_writes_and_prepared_statements(cursor):
    cursor.execute("PREPARE p FROM 'SELECT id FROM middle WHERE n > ?'")
    for sql in ("EXECUTE p USING 9", "UPDATE middle SET n = 1 WHERE n = 9", "DELETE FROM middle WHERE n = 9"):
        found = stats(cursor, sql)
        assert found["Select_scan"] == 1 and found["Handler_read_rnd_next"] >= 900, sql


def test_sorts(cursor):
    assert stats(cursor, "SELECT name FROM large WHERE id < 20 ORDER BY name") == {**NONE, "Sort_range": 1}
    scanned = {**NONE, "Select_scan": 1, "Sort_scan": 1}
    assert stats(cursor, "SELECT name FROM small ORDER BY name") == {**scanned, "Handler_read_rnd_next": 50}
    assert stats(cursor, "SELECT n, COUNT(*) FROM small GROUP BY n") == {**scanned, "Handler_read_rnd_next": 50}
    spilled = stats(cursor, "SELECT CONCAT(name, name, name, name, name, name) FROM large ORDER BY n")
    assert spilled == {**scanned, "Handler_read_rnd_next": ROWS, "Created_tmp_disk_tables": 1}


def test_a_join_without_an_index(cursor):
    assert stats(cursor, "SELECT COUNT(*) FROM middle a JOIN middle b ON a.n = b.n + 1")["Select_full_join"] == 1
    assert stats(cursor, "SELECT COUNT(*) FROM middle a JOIN middle b ON a.n = b.id")["Select_full_join"] == 0


def test_the_server_counts_a_sessions_last_statement(running, cursor):
    """The statement is counted while the session is idle and after it has disconnected."""
    with running.connect(database="d") as other:
        before = status(cursor, "GLOBAL")
        other.query("SELECT SUM(n) FROM middle")
        assert gained(before, status(cursor, "GLOBAL"), "Handler_read_rnd_next") == [900]
    assert gained(before, status(cursor, "GLOBAL"), "Handler_read_rnd_next") == [900]


def test_what_a_reader_thread_answers(running, cursor):
    times = STREAK_MAX // 2 + 50 if running.options == ("--shards", "1") else 20
    found = stats(cursor, *["SELECT n FROM small ORDER BY n", "SELECT n FROM small WHERE id = 1"] * times)
    assert found == {**NONE, "Select_scan": times, "Sort_scan": times, "Handler_read_rnd_next": 50 * times}
    is_offloaded = running.options == ("--shards", "1") and native.HAS_SOCKET_THREADS
    assert (status(cursor)["Fauna_reader_thread_selects"] != "0") == is_offloaded


def test_pages(cursor):
    before = status(cursor, "GLOBAL")
    cursor.execute("SELECT SUM(LENGTH(name)) FROM large")
    read = status(cursor, "GLOBAL")
    pages_min = ROWS * 256 // int(read["Innodb_page_size"])
    asked, missed, written = gained(
        before, read, "Innodb_buffer_pool_read_requests", "Innodb_buffer_pool_reads", "Innodb_os_log_written"
    )
    assert asked >= pages_min and 0 <= missed <= asked and written == 0
    assert 0 < int(read["Innodb_buffer_pool_pages_data"]) <= int(read["Innodb_buffer_pool_pages_total"])
    for _ in range(5):
        cursor.execute("UPDATE large SET n = n + 1 WHERE id = 1")
    commits, syncs, pages = gained(
        read, status(cursor, "GLOBAL"), "Innodb_log_writes", "Innodb_data_fsyncs", "Innodb_log_write_requests"
    )
    assert commits == syncs == 5 <= pages
