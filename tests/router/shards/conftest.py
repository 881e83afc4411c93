from __future__ import annotations

import pytest

from tests.harness import NotAvailable
from tests.router.cluster import sharded_cluster


@pytest.fixture(scope="module")
def _three_shards():
    try:
        with sharded_cluster(3) as found:
            yield found
    except NotAvailable as reason:
        pytest.skip(str(reason))


@pytest.fixture
def shards(_three_shards):
    """Provide a cluster of three shards with an empty database `relay`."""
    _three_shards.node.query("CREATE OR REPLACE DATABASE relay")
    return _three_shards


@pytest.fixture
def client(shards):
    with shards.node.connect(database="relay") as connection:
        yield connection
