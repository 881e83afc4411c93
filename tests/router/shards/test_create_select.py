"""CREATE TABLE … SELECT commits its table before the rows; other statements must not use or lose anything in between."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest

from tests.harness import faunadb
from tests.router.shards.support import answer, run, until

COPY = "SELECT id, v + GET_LOCK('gate', 60) - 1 AS v FROM t"
ROWS = [(1, 10), (2, 20), (3, 30)]


@pytest.fixture(scope="module", params=["embedded shards", "one shard", "three shards"])
def server(request):
    if request.param == "embedded shards":
        with faunadb.start("--shards", "4") as started:
            yield started
    else:
        yield request.getfixturevalue("_cluster" if request.param == "one shard" else "_three_shards").node


class Filling:
    """A database in which a statement has created the table `k`, and waits for `finish` before it fills it."""

    def __init__(self, stack, server, statement, before=()):
        self._threads = stack.enter_context(ThreadPoolExecutor(2))
        stack.enter_context(server.database("filling"))
        self.client, creator, self.other = (stack.enter_context(server.connect(database="filling")) for _ in range(3))
        run(self.client, "CREATE TABLE t (id INT PRIMARY KEY, v INT)", "INSERT INTO t VALUES (1, 10), (2, 20), (3, 30)")
        run(self.client, "CREATE TABLE l (id INT PRIMARY KEY, v INT)", "INSERT INTO l VALUES (7, 70)", *before)
        run(self.client, "DO GET_LOCK('gate', 0)")
        self._created = self._threads.submit(answer, creator, statement)
        listed = (
            "SELECT 1 FROM information_schema.columns WHERE table_schema = 'filling' AND table_name = 'k' AND column_name = 'id'"
        )
        until(lambda: self._created.done() or run(self.client, listed))

    def beside(self, statement):
        """Start a statement, let the fill go on once that waits, and return the answers of both."""
        started = self._threads.submit(answer, self.other, statement)
        waiting = "SELECT 1 FROM information_schema.processlist WHERE state = 'Waiting for table metadata lock'"
        until(lambda: started.done() or run(self.client, waiting))
        return self.finish(), started.result()

    def finish(self):
        run(self.client, "DO RELEASE_LOCK('gate')")
        return self._created.result()


@pytest.mark.parametrize(
    ("statement", "expected", "table", "rows"),
    [
        ("SELECT COUNT(*) FROM k", [(3,)], "k", ROWS),
        ("INSERT INTO k VALUES (1, 99)", 1062, "k", ROWS),
        ("UPDATE k SET v = 0", [], "k", [(1, 0), (2, 0), (3, 0)]),
        ("CREATE TABLE k2 SELECT * FROM k", [], "k2", ROWS),
        ("CREATE OR REPLACE TABLE k SELECT 5 AS id, 5 AS v", [], "k", [(5, 5)]),
        ("RENAME TABLE k TO former, l TO k", [], "former", ROWS),
    ],
)
def test_other_statements_wait_for_the_rows(server, statement, expected, table, rows):
    with ExitStack() as stack:
        filling = Filling(stack, server, f"CREATE TABLE k (PRIMARY KEY (id)) {COPY}")
        assert filling.beside(statement) == ([], expected)
        assert answer(filling.client, f"SELECT id, v FROM {table} ORDER BY id") == rows


def test_a_view_of_a_replaced_table_is_never_empty(server):
    with ExitStack() as stack:
        before = "CREATE TABLE k SELECT 1 AS v", "CREATE VIEW w AS SELECT v FROM k", "SELECT SUM(v) FROM w"
        filling = Filling(stack, server, f"CREATE OR REPLACE TABLE k {COPY}", before)
        assert filling.beside("SELECT SUM(v) FROM w") == ([], [(60,)])


def test_a_write_is_not_lost_with_a_table_that_cannot_be_filled(server):
    with ExitStack() as stack:
        filling = Filling(stack, server, f"CREATE TABLE k (CHECK (v < 30)) {COPY}")
        assert filling.beside("INSERT INTO k VALUES (9, 9)") == (4025, 1146)


def test_a_failed_fill_keeps_a_table_that_another_query_node_has_given_its_name(_cluster):
    with ExitStack() as stack:
        node = stack.enter_context(_cluster.start_node("renaming"))
        filling = Filling(stack, _cluster.node, f"CREATE TABLE k {COPY}")
        node.query("RENAME TABLE k TO former, l TO k", database="filling")
        filling.finish()
        assert answer(filling.client, "SELECT * FROM k") == [(7, 70)]
