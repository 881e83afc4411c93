"""The coordinator-dependent tests of `test_local_cluster`, repeated on ZooKeeper."""

import pytest

from tests.cluster.test_local_cluster import (  # noqa: F401, I001 (in the order in which they run)
    cluster,
    test_it_goes_on_after_down,
    test_it_outlives_its_primary,
)

pytestmark = pytest.mark.long
COORDINATOR = "zookeeper"
