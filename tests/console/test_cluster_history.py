"""The console's history, undo and proofs, through a query node on two shards."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from tests.cluster.chain.conftest import started
from tests.cluster.chain.support import problems
from tests.console.browser import Tab, expect
from tests.harness.local_cluster import until
from tests.router.shards.support import run

pytestmark = pytest.mark.long


def test_a_commit_is_seen_proved_and_undone(visit: Callable[..., Tab]) -> None:
    with started(2, 2) as cluster, cluster.connect() as client:
        run(client, "CREATE DATABASE d", "USE d", "CREATE TABLE t (id INT PRIMARY KEY, note VARCHAR(9))")
        run(client, "INSERT INTO t SELECT seq, 'old' FROM seq_1_to_6", "UPDATE t SET note = 'new'")
        until(lambda: not problems(client), "a node's ledger has not started")
        port = next(node["http_port"] for node in cluster.nodes().values() if node["kind"] == "query")
        tab = visit(f"https://127.0.0.1:{port}/").log_in()

        tab.open("data", db="d", table="t")
        expect(tab.cell(0, 1)).to_have_text("new")
        tab.page.get_by_role("slider", name="Time").press("ArrowLeft")
        expect(tab.cell(0, 1)).to_have_text("old")
        tab.open("data", db="d", table="t", row='["2"]').click("Prove")
        tab.sees("The proof is valid.")

        tab.open("trust").click("Sign a checkpoint")
        tab.click("Verify now")
        tab.sees("Everything matches.")
        tab.photograph("cluster-trust")

        tab.open("history", db="d").page.locator(".commit > button").first.click()
        tab.click("Undo")
        tab.sees("Puts back 6 rows in 1 table")
        tab.photograph("cluster-undo")
        tab.click("Apply undo")
        expect(tab.dialog).to_have_count(0)
        assert run(client, "SELECT DISTINCT note FROM t") == [("old",)]
        tab.page.goto("about:blank")  # the page would report the end of the cluster
