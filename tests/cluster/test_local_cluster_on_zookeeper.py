"""The coordinator-dependent tests of `test_local_cluster` on ZooKeeper, in a separate file to run in parallel with etcd's."""

from tests.cluster.test_local_cluster import (  # noqa: F401, I001 (in the order in which they run)
    cluster,
    test_it_outlives_its_primary,
    test_it_goes_on_after_down,
)

COORDINATOR = "zookeeper"
