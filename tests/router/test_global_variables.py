"""An acknowledged SET GLOBAL holds, whatever other sessions do."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.harness import faunadb, mariadb
from tests.router.cluster import cluster
from tests.router.shards.support import until


@pytest.fixture(scope="module")
def own_cluster():
    if not mariadb.available():
        pytest.skip("MariaDB is not installed")
    with mariadb.start() as server, cluster(server) as found:
        yield found


@pytest.fixture(scope="module", params=["standalone", "query node"])
def node(request):
    if request.param == "query node":
        yield request.getfixturevalue("own_cluster").node
    else:
        with faunadb.start() as server:
            yield server


def test_concurrent_assignments(node):
    def count_up(name):
        with node.connect() as client, client.cursor() as cursor:
            for value in range(1000, 1150):
                cursor.execute(f"SET GLOBAL {name} = {value}")
                cursor.execute(f"SELECT @@GLOBAL.{name}")
                assert cursor.fetchone() == (value,)

    with ThreadPoolExecutor(3) as pool:
        list(pool.map(count_up, ["wait_timeout", "net_read_timeout", "group_concat_max_len"]))


def test_a_failed_set_undoes_only_its_own_assignments(node):
    node.query("SET GLOBAL lock_wait_timeout = 70, GLOBAL max_error_count = 70")
    failing = "SET @a = GET_LOCK('gate', 60), GLOBAL max_error_count = 71, SESSION sql_mode = 'wrong'"
    with ThreadPoolExecutor() as pool, node.connect() as holder:
        holder.query("DO GET_LOCK('gate', 0)")
        failed = pool.submit(node.query, failing)
        until(lambda: any(row[7] == failing for row in node.query("SHOW FULL PROCESSLIST")))
        holder.query("SET GLOBAL lock_wait_timeout = 71")
    assert failed.exception().args[0] == 1231
    assert node.query("SELECT @@GLOBAL.lock_wait_timeout, @@GLOBAL.max_error_count") == ((71, 70),)


def test_a_character_set_reaches_other_nodes_with_its_collation(own_cluster):
    own_cluster.node.query("SET GLOBAL character_set_server = latin1")
    with own_cluster.start_node("query2") as other:
        assert other.query("SELECT @@GLOBAL.collation_server") == (("latin1_swedish_ci",),)
