from __future__ import annotations

from collections.abc import Iterator

import pymysql
import pytest

from tests.harness import Server, faunadb
from tests.router.cluster import Cluster, cluster


@pytest.fixture(scope="session")
def _cluster(mariadb_server: Server) -> Iterator[Cluster]:
    with cluster(mariadb_server) as found:
        yield found


@pytest.fixture
def group(_cluster: Cluster) -> Iterator[Cluster]:
    """Provide the cluster with an empty database `relay`."""
    _cluster.node.query("CREATE OR REPLACE DATABASE relay")
    yield _cluster
    _cluster.node.query("DROP DATABASE IF EXISTS relay")


@pytest.fixture
def client(group: Cluster) -> Iterator[pymysql.Connection]:
    with group.node.connect(database="relay") as connection:
        yield connection


@pytest.fixture(scope="module")
def standalone():
    """Provide a standalone server, for tests that also run without a cluster."""
    with faunadb.start() as server:
        yield server
