from __future__ import annotations

from collections.abc import Iterator

import pymysql
import pytest
from pymysql.constants import CLIENT

from tests.harness import Server, faunadb
from tests.router.application import ACCOUNT, TABLE
from tests.router.cluster import Cluster, cluster
from tests.router.shards.support import run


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


@pytest.fixture
def root(group):
    """Provide root's connection to a database with the table `t`."""
    group.forget_other_nodes()
    with group.node.connect(database="relay", client_flag=CLIENT.MULTI_STATEMENTS, local_infile=True) as connection:
        run(connection, *TABLE)
        yield connection


@pytest.fixture
def application(group, root):
    """Provide a connection of an account whose privileges cover only that database."""
    run(root, "CREATE USER application IDENTIFIED BY 'pw'", "GRANT ALL ON relay.* TO application")
    with group.node.connect(**ACCOUNT, client_flag=CLIENT.MULTI_STATEMENTS) as connection:
        yield connection
    group.node.query("DROP USER application")
