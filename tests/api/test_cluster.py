"""The statement cases on a query node, tokens on a cluster, and the topology during a failover."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.api.client import Client
from tests.api.million_rows import read_a_million_rows
from tests.api.statement_cases import *  # noqa: F403
from tests.harness.local_cluster import LocalCluster, running, until

pytestmark = pytest.mark.long
STREAMING = ("test_a_cursor_ends_when_closed_or_replaced", "test_a_million_rows_pass_through_in_flat_memory")


@pytest.fixture(scope="module", params=[1, 2], ids=["one_shard", "two_shards"])
def cluster(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[LocalCluster]:
    with running(tmp_path_factory.mktemp("api") / "cluster", request.param, "--coordinator", "etcd") as started:
        yield started


@pytest.fixture(scope="module")
def api(cluster: LocalCluster) -> Client:
    return Client(query_node(cluster)["http_port"]).logged_in()


@pytest.fixture(autouse=True)
def only_pass_through_streams(request: pytest.FixtureRequest, cluster: LocalCluster) -> None:
    if cluster.shards > 1 and request.node.originalname in STREAMING:
        pytest.skip("with several shards, a query node reads a whole result into a temporary file first")


def query_node(cluster: LocalCluster) -> dict:
    return next(node for node in cluster.nodes().values() if node["kind"] == "query")


def test_a_million_rows_pass_through_in_flat_memory(api: Client, cluster: LocalCluster, db: str) -> None:
    read_a_million_rows(api, db, query_node(cluster)["pid"])


def test_tokens_work_and_history_is_reported_as_lacking(api: Client) -> None:
    me = api.ok("GET", "/api/me")
    assert me["deployment"] == "cluster" and "history" in me["lacks"]
    assert api.ask("POST", "/api/proofs", {"block": 1}).refusal == (400, 1235)
    assert api.rows("SELECT @@last_commit") == [[None]]
    token = api.ok("POST", "/api/tokens", {"name": "n", "scope": "read", "expires_in_s": 600})
    reader = api.bearing(token["token"])
    for sql in ("CREATE DATABASE r", "CREATE TABLE r.t (id INT PRIMARY KEY)", "CREATE SEQUENCE r.s",
                "CREATE FUNCTION r.f() RETURNS INT BEGIN INSERT INTO r.t VALUES (1); RETURN 1; END"):  # fmt: skip
        api.query(sql)
    assert [reader.errno(f"SELECT {each}") for each in ("COUNT(*) FROM r.t", "r.f()", "NEXTVAL(r.s)")] == [0, 1792, 1792]
    api.ok("DELETE", f"/api/tokens/{token['id']}")
    assert reader.ask("GET", "/api/tokens").status == 401
    assert api.ok("POST", "/api/sample") == {"database": "shop"}


def test_the_topology_shows_a_failover(api: Client, cluster: LocalCluster) -> None:
    before = api.ok("GET", "/api/topology")
    old = before["shards"][0]["primary"]
    assert (before["kind"], old) == ("cluster", cluster.primary())
    assert {(node["kind"], node["state"]) for node in before["nodes"]} == {("data", "up"), ("query", "up"), ("coordinator", "up")}
    with api.events() as events:
        cluster.run("pause", old, "--machine")  # a killed server may be back before the topology shows it
        while (after := events.next("topology"))["shards"][0]["primary"] in (old, None):
            pass
    assert after["shards"][0]["epoch"] > before["shards"][0]["epoch"]

    def is_told() -> bool:
        found = api.ok("GET", "/api/topology")
        return old in found["health"]["reason"] and any(each["paused_ms"] for each in found["events"])

    until(is_told, "the dead node and the pause are not reported")
    cluster.run("resume", old)
