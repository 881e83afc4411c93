"""The console of a local cluster's query node."""

from __future__ import annotations

import os
import re
import signal
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

from tests.console.browser import Tab, expect
from tests.harness.local_cluster import LocalCluster

pytestmark = pytest.mark.long


@pytest.fixture(scope="module")
def cluster(browser: object, tmp_path_factory: pytest.TempPathFactory) -> Iterator[LocalCluster]:
    started = LocalCluster(tmp_path_factory.mktemp("console") / "cluster")
    try:
        started.run("up", "--coordinator", "etcd")
    except AssertionError as failed:
        if "not installed" in str(failed):
            pytest.skip(str(failed).splitlines()[0])
        started.run("down")
        raise
    yield started
    started.run("down")


@pytest.fixture
def tab(cluster: LocalCluster, visit: Callable[..., Tab]) -> Tab:
    port = next(node["http_port"] for node in cluster.nodes().values() if node["kind"] == "query")
    return visit(f"https://127.0.0.1:{port}/").log_in()


def test_rows_are_edited_and_missing_features_give_their_reason(tab: Tab, cluster: LocalCluster) -> None:
    with cluster.connect() as connection, connection.cursor() as cursor:
        cursor.execute("CREATE DATABASE d")
        cursor.execute("CREATE TABLE d.t (id BIGINT PRIMARY KEY, f FLOAT, note TEXT, b BLOB, pw VARCHAR(50) HASHED)")
        cursor.execute(
            "INSERT INTO d.t VALUES (9007199254740992, 1.2345678, 'a', X'00ff', 'x'), (9007199254740993, 2, 'b', NULL, 'y')"
        )
        tab.open("data", db="d", table="t").edit(1, 2, "new")
        tab.commit()
        cursor.execute("SELECT note FROM d.t ORDER BY id")
        assert cursor.fetchall() == (("a",), ("new",))
    expect(tab.cell(0, 1)).to_have_text("1.2345678")
    tab.open("data", db="d", table="t", tab="structure").sees("CREATE TABLE `t`")
    for screen in ("data", "home", "history", "trust"):
        tab.open(screen).sees("so it has no history, undo or proofs")
    for screen in ("home", "activity", "backups", "access"):
        tab.open(screen).settle()
        tab.photograph(f"cluster-{screen}")
        expect(tab.page.locator(".notice.wrong")).to_have_count(0, timeout=1)


def test_the_commands_name_the_console_and_it_shows_the_coordinators(tab: Tab, cluster: LocalCluster) -> None:
    assert tab.base in cluster.run("status")
    expect(tab.open("cluster").page.locator(".node.coordinator:not(.down)")).to_have_count(3)


@pytest.mark.parametrize(
    ("held", "wanted"),
    [
        ("BEGIN; SELECT * FROM t", "ALTER TABLE t COMMENT 'new'"), ("LOCK TABLES t WRITE", "SELECT * FROM t"),
        ("DO GET_LOCK('job', 0)", "SELECT GET_LOCK('job', 300)"), ("BEGIN; DELETE FROM t", "DELETE FROM t WHERE id = 1"),
    ],
)  # fmt: skip
def test_the_holder_of_a_lock_is_shown(tab: Tab, cluster: LocalCluster, held: str, wanted: str) -> None:
    def run(connection: Any, script: str) -> None:
        for each in script.split("; "):
            connection.cursor().execute(each)

    with ThreadPoolExecutor() as threads, cluster.connect() as waiter:
        run(waiter, "CREATE OR REPLACE DATABASE locks; USE locks; CREATE TABLE t (id INT PRIMARY KEY); INSERT INTO t VALUES (1)")
        with cluster.connect() as holder:
            run(holder, f"USE locks; {held}")
            waiting = threads.submit(run, waiter, wanted)
            row = tab.open("activity").page.get_by_role("row").filter(has_text="blocks 1 session")
            expect(row.get_by_role("button", name=f"Kill session {holder.thread_id()}")).to_be_visible()
        waiting.result()


def test_a_backup_is_taken_and_its_restore_command_is_the_clusters(tab: Tab, tmp_path: Path) -> None:
    tab.open("backups").page.get_by_label("Backup directory").fill(str(tmp_path))
    tab.click("Back up now")
    tab.click("Start")
    tab.sees(f"faunadb cluster up --data ./restored --from-backup {tmp_path}")


def test_a_primary_dies_and_another_takes_over(tab: Tab, cluster: LocalCluster, axe: str) -> None:
    old = cluster.primary()
    primary = tab.open("cluster").page.locator(".node.primary")
    expect(primary).to_have_attribute("aria-label", old)
    places = "() => [...document.querySelectorAll('.node')].map(node => [node.ariaLabel, node.offsetLeft, node.offsetTop])"
    before = tab.page.evaluate(places)
    cluster.run("kill", old)
    expect(primary).to_have_attribute("aria-label", re.compile(f"^(?!{old}$)"))
    tab.photograph("failover-now")
    tab.sees("Writes paused for")
    assert tab.page.evaluate(places) == before
    tab.inspect("failover", axe)


def test_nothing_stays_green_while_the_data_nodes_or_the_query_node_are_paused(tab: Tab, cluster: LocalCluster) -> None:
    green = tab.open("cluster").page.locator("main .good, .node.primary")
    for kind, text in (("data", "writes paused"), ("query", "The cluster's state is unknown.")):
        expect(tab.page.get_by_text("writable", exact=True)).to_be_visible()
        paused = [node["pid"] for node in cluster.nodes().values() if node["kind"] == kind and node["pid"]]
        try:
            for pid in paused:
                os.kill(pid, signal.SIGSTOP)
            tab.sees(text)
            expect(green).to_have_count(0)
            tab.photograph(f"paused-{kind}")
        finally:
            for pid in paused:
                os.kill(pid, signal.SIGCONT)
    tab.tolerate("ERR_", "503")
