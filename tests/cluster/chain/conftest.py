from __future__ import annotations

import shutil
import tempfile
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.cluster.chain.support import problems
from tests.harness.local_cluster import running, until
from tests.router.shards.support import run


@contextmanager
def started(shards: int, nodes: int, chain: str = "on"):
    directory = Path(tempfile.mkdtemp(prefix="fauna-chain-"))
    try:
        with running(directory / "cluster", shards, "--nodes", str(nodes), "--chain", chain, "--coordinator", "etcd") as cluster:
            yield cluster
    finally:
        shutil.rmtree(directory, ignore_errors=True)


@pytest.fixture(scope="module", params=[1, pytest.param(2, marks=pytest.mark.long)], ids=["one shard", "two shards"])
def cluster(request):
    with started(request.param, 2) as found:
        with found.connect() as connection:
            until(lambda: not problems(connection), "a node's ledger has not started")
        yield found


@pytest.fixture
def client(cluster):
    with cluster.connect() as connection:
        run(connection, "CREATE OR REPLACE DATABASE shop", "USE shop")
        yield connection
