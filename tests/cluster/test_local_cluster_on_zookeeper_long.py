"""The rest of `test_local_cluster` on ZooKeeper."""

import pytest  # noqa: I001 (tests in the order in which they run)

from tests.cluster.test_local_cluster import (  # noqa: F401
    cluster,
    test_its_nodes_come_and_go,
    test_each_node_is_replaced_while_clients_write,
    test_one_that_stands_still_is_seen_and_goes_on,
    test_it_is_kept_from_another_machine_too,
    test_who_does_not_belong_to_it_is_refused,
    test_a_primary_without_replicas_answers_reads_and_refuses_writes,
    test_mistakes_are_named,
)

COORDINATOR = "zookeeper"
pytestmark = pytest.mark.long
