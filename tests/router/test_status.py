"""SHOW STATUS on a query node: its own clients' statements, and their cost on the primary."""

from __future__ import annotations

import pytest

from fauna import native
from fauna.session.status.session_counters import RELAYED
from tests.drivers.status_counters import READ_BY_TOOLS, gained, status
from tests.harness import NotAvailable, mariadb
from tests.harness.local_cluster import until
from tests.router.cluster import cluster

COMMANDS = ("Com_insert", "Com_select", "Com_update", "Com_delete", "Com_begin", "Com_commit")


@pytest.fixture(scope="module")
def group():
    try:
        behind = mariadb.start()
    except NotAvailable as reason:
        pytest.skip(str(reason))
    with behind, cluster(behind) as found:
        yield found


@pytest.fixture
def cursor(group):
    with group.node.database("d"), group.node.connect(database="d", autocommit=True) as connection, connection.cursor() as cursor:
        cursor.execute("CREATE TABLE t (id INT PRIMARY KEY, n INT)")
        yield cursor


@pytest.mark.parametrize("scope", ["SESSION", "GLOBAL"])
@pytest.mark.parametrize("times", [1, 300])
def test_statements_count_on_the_loop_and_in_threads(cursor, scope, times):
    before = status(cursor, scope)
    for key in range(times):
        for sql in (
            f"INSERT INTO t VALUES ({key}, 0)", "BEGIN", f"SELECT n FROM t WHERE id = {key}", f"UPDATE t SET n = 1 WHERE id = {key}",
            f"SELECT n FROM t WHERE id = {key}", "COMMIT",
        ):  # fmt: skip
            cursor.execute(sql)
    after = status(cursor, scope)
    assert gained(before, after, *COMMANDS, "Questions") == [times, 2 * times, times, 0, times, times, 6 * times + 1]
    assert (gained(before, after, RELAYED) != [0]) == (times > 1 and native.HAS_SOCKET_THREADS)


def test_each_question_counts_once(cursor):
    before = status(cursor)
    asked = ("SET @a = 1", "SET read_from = 'primary'", "USE d", "SELECT USER()", "SHOW TABLES", "DELETE FROM t", "SHOW GRANTS")
    for sql in asked:
        cursor.execute(sql)
    assert gained(before, status(cursor), "Questions", "Com_delete", "Com_show_tables") == [len(asked) + 1, 1, 1]


def test_pages_and_scans_are_the_primarys(group, cursor):
    cursor.execute("INSERT INTO t SELECT seq, 0 FROM seq_1_to_5000")
    before = status(cursor, "GLOBAL")
    assert set(before) >= READ_BY_TOOLS and before["Innodb_page_size"] == "16384"
    cursor.execute("SELECT SUM(n) FROM t")
    cursor.execute("SELECT VARIABLE_VALUE FROM information_schema.GLOBAL_STATUS WHERE VARIABLE_NAME = 'HANDLER_READ_RND_NEXT'")
    assert int(cursor.fetchone()[0]) - int(before["Handler_read_rnd_next"]) >= 5000
    assert "Handler_read_rnd_next" not in status(cursor), "clients share connections there"


def test_who_may_not_see_all_rows_is_not_told_how_many_were_read(group, cursor):
    cursor.execute("CREATE USER ann IDENTIFIED BY 'anns-Pass1'")
    asked = "SHOW GLOBAL STATUS LIKE 'Handler_read_rnd_next'"
    assert group.node.query(asked, user="ann", password="anns-Pass1")
    cursor.execute("ALTER TABLE t ENABLE ROW LEVEL SECURITY")
    assert group.node.query(asked) and not group.node.query(asked, user="ann", password="anns-Pass1")


def test_without_a_primary_it_answers(group, cursor):
    before = status(cursor, "GLOBAL")
    group.slam()
    until(lambda: not group.backend.open, "the proxy is still open")
    try:
        assert gained(before, status(cursor, "GLOBAL"), "Questions", "Innodb_buffer_pool_read_requests") == [1, 0]
    finally:
        group.open_again()
