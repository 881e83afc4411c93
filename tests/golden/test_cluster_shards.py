"""The golden scripts on a cluster of 2 and of 3 shards: results match MariaDB's, except those in deployments.py."""

from __future__ import annotations

import pytest

from tests.golden import script
from tests.golden.deployments import CLUSTER_SHARDS, NOT_ON_CLUSTER_SHARDS, PLANNED, QUERY_NODE, SHARDS, check_query_node
from tests.harness import NotAvailable
from tests.router.cluster import sharded_cluster


@pytest.fixture(scope="module", params=[2, 3])
def cluster(request):
    try:
        with sharded_cluster(request.param) as found:
            yield found
    except NotAvailable as reason:
        pytest.skip(str(reason))


@pytest.mark.long
@pytest.mark.parametrize("name", [name for name in script.names() if name not in NOT_ON_CLUSTER_SHARDS])
def test_script(cluster, name):
    check_query_node(cluster.node, name, QUERY_NODE, PLANNED, SHARDS, CLUSTER_SHARDS, shards=len(cluster.shards))
