"""A sequence's value reaches a client only after a replica has acknowledged its reservation."""

from concurrent.futures import ThreadPoolExecutor, wait

import pytest

from tests.harness import mariadb
from tests.router.cluster import cluster
from tests.router.shards.support import errno, run, until

UNACKNOWLEDGED = "SELECT 1 FROM information_schema.PROCESSLIST WHERE STATE LIKE '%semi-sync ACK%' AND INFO LIKE '%NEXTVAL%'"


@pytest.fixture(scope="module")
def logging_cluster():
    options = ("--log-bin=binlog", "--binlog-format=ROW", "--rpl-semi-sync-master-wait-point=AFTER_SYNC")
    with mariadb.start(*options, "--rpl-semi-sync-master-timeout=600000") as server, cluster(server) as found:
        found.node.query("CREATE DATABASE d")
        yield found


@pytest.mark.parametrize("start", ["DO 0", "BEGIN"])
def test_cached_values_wait_for_the_acknowledgement(logging_cluster, start):
    server, node = logging_cluster.server, logging_cluster.node
    with node.connect(database="d") as a, node.connect(database="d") as b, ThreadPoolExecutor() as pool:
        run(a, "CREATE OR REPLACE SEQUENCE s CACHE 5", start)
        run(b, "SELECT * FROM s", start)
        server.query("SET GLOBAL rpl_semi_sync_master_enabled = ON")  # without a replica, nothing is acknowledged
        try:
            reserving = pool.submit(run, a, "SELECT NEXTVAL(s)")
            until(lambda: server.query(UNACKNOWLEDGED))
            following = pool.submit(run, b, "SELECT NEXTVAL(s)")
            assert not wait([reserving, following], 0.3).done
        finally:
            server.query("SET GLOBAL rpl_semi_sync_master_enabled = OFF")
        assert (reserving.result(), following.result()) == ([(1,)], [(2,)])


def test_an_error_leaves_the_sequence_free(logging_cluster):
    node = logging_cluster.node
    with node.connect(database="d") as a, node.connect(database="d") as b:
        run(a, "CREATE SEQUENCE short MAXVALUE 2", "BEGIN", "DO NEXTVAL(short), NEXTVAL(short)")
        assert errno(a, "SELECT NEXTVAL(short)") == errno(b, "SELECT NEXTVAL(short)") == 4084
