"""CREATE TABLE … SELECT commits its table before the rows; other statements must not use or lose anything in between."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, nullcontext

import pytest

from tests.harness import faunadb
from tests.router.shards.support import answer, run, until

COPY = "SELECT id, v + GET_LOCK('gate', 60) - 1 AS v FROM t"
ROWS = [(1, 10), (2, 20), (3, 30)]


CLUSTERS = {"one shard": "_cluster", "three shards": "_three_shards"}


@pytest.fixture(scope="module", params=["embedded shards", *CLUSTERS, *[f"{each}, another node" for each in CLUSTERS]])
def servers(request):
    """Provide the server that runs CREATE TABLE … SELECT, and that of the other clients."""
    kind, _, other = request.param.partition(", ")
    if kind not in CLUSTERS:
        with faunadb.start("--shards", "4") as started:
            yield started, started
        return
    cluster = request.getfixturevalue(CLUSTERS[kind])
    with cluster.start_node("filling") if other else nullcontext(cluster.node) as node:
        yield node, cluster.node


class Filling:
    """A database in which a statement has created the table `k`, and waits for `finish` before it fills it."""

    def __init__(self, stack, servers, statement, before=()):
        creating, server = servers
        self._threads = stack.enter_context(ThreadPoolExecutor(2))
        stack.enter_context(server.database("filling"))
        self.client, creator, self.other = (
            stack.enter_context(each.connect(database="filling")) for each in (server, creating, server)
        )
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
def test_other_statements_wait_for_the_rows(servers, statement, expected, table, rows):
    with ExitStack() as stack:
        filling = Filling(stack, servers, f"CREATE TABLE k (PRIMARY KEY (id)) {COPY}")
        assert filling.beside(statement) == ([], expected)
        assert answer(filling.client, f"SELECT id, v FROM {table} ORDER BY id") == rows


def test_a_view_of_a_replaced_table_is_never_empty(servers):
    with ExitStack() as stack:
        before = "CREATE TABLE k SELECT 1 AS v", "CREATE VIEW w AS SELECT v FROM k", "SELECT SUM(v) FROM w"
        filling = Filling(stack, servers, f"CREATE OR REPLACE TABLE k {COPY}", before)
        assert filling.beside("SELECT SUM(v) FROM w") == ([], [(60,)])


def test_a_write_is_not_lost_with_a_table_that_cannot_be_filled(servers):
    with ExitStack() as stack:
        filling = Filling(stack, servers, f"CREATE TABLE k (CHECK (v < 30)) {COPY}")
        assert filling.beside("INSERT INTO k VALUES (9, 9)") == (4025, 1146)


@pytest.mark.parametrize("kind", CLUSTERS)
def test_a_table_is_dropped_if_the_node_that_fills_it_dies(request, kind):
    cluster = request.getfixturevalue(CLUSTERS[kind])
    with ExitStack() as stack:
        node = stack.enter_context(cluster.start_node("dying"))
        filling = Filling(stack, (node, cluster.node), f"CREATE TABLE k {COPY}")
        node.process.kill()
        assert answer(filling.other, "INSERT INTO k VALUES (9, 9)") == 1146
        run(filling.other, "CREATE TABLE k SELECT * FROM t")
        assert answer(filling.client, "SELECT * FROM k ORDER BY id") == ROWS
        assert not cluster.server.query("SELECT 1 FROM fauna_cluster.reservations")


def test_a_statement_whose_reservation_was_revoked_does_not_report_success(_cluster):
    with ExitStack() as stack:
        filling = Filling(stack, (_cluster.node, _cluster.node), f"CREATE TABLE k {COPY}")
        _cluster.server.query("UPDATE fauna_cluster.reservations SET revoked = 1")
        assert filling.finish() == 1180
        assert answer(filling.client, "SELECT * FROM k ORDER BY id") == ROWS
