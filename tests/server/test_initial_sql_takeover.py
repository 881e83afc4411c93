"""Initial SQL neither repeats nor drops the work of another query node."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace

import pytest

from fauna.cluster.topology import query_lease
from fauna.errors import StartError
from fauna.server.initial_sql import InitialSql
from fauna.server.initial_sql_mark import NAME, ClusterMark
from fauna.server.standalone import Backend
from fauna.session.instance.instance import Instance
from fauna.settings import load
from fauna.txn.decision_log.log import LocalCoordinator


class Nodes:
    """Runners that share a coordinator and a database."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.coordinator = LocalCoordinator(directory)
        self.instance = Instance.open(directory / "data", load(environment={}))

    def run(self, node: str, sql: str, meanwhile: Callable[[], object] = lambda: None) -> None:
        """Run the script, and call `meanwhile` at its statement DO 0."""
        (script := self.directory / f"{node}.sql").write_text(sql)

        def open_session(client):
            session = Backend(self.instance).open_session(client)

            def execute(text, inline):
                if "DO 0" in text:
                    meanwhile()
                return session.execute(text, inline=inline)

            return SimpleNamespace(execute=execute, interrupt=session.interrupt, close=session.close)

        with closing(ClusterMark(self.coordinator, node)) as mark:
            initial = InitialSql(self.instance, [script], mark)
            self.instance.accounts.set_password("root", "%", "secret")
            initial.run(open_session, ord(node))

    def expire(self) -> None:
        self.coordinator.release_lease(self.coordinator.lease(NAME))

    def has(self, database: str) -> bool:
        return database in self.instance.storage.catalog.databases


@pytest.fixture
def nodes(tmp_path: Path) -> Iterator[Nodes]:
    made = Nodes(tmp_path)
    with closing(made.coordinator), closing(made.instance):
        yield made


@pytest.mark.parametrize("rest", ["", " + unknown", "; CREATE DATABASE shop", "; CREATE DATABASE late"])
def test_a_replaced_node_changes_nothing(nodes: Nodes, rest: str) -> None:
    with pytest.raises(StartError, match="taken over"):
        nodes.run("a", "DO 0" + rest, lambda: (nodes.expire(), nodes.run("b", "CREATE DATABASE shop")))
    assert nodes.has("shop") and not nodes.has("late")


def test_an_expired_lease_alone_does_not_stop_the_scripts(nodes: Nodes) -> None:
    nodes.run("a", "DO 0; CREATE DATABASE shop", nodes.expire)
    assert nodes.has("shop")


def test_nothing_is_dropped_while_another_node_serves(nodes: Nodes) -> None:
    nodes.coordinator.acquire_lease(query_lease("b"), "b", 600)
    with pytest.raises(StartError, match="query node b has served clients"):
        nodes.run("a", "CREATE DATABASE shop; DO unknown")
    assert nodes.has("shop")


@pytest.mark.parametrize("other", ["a", "b"])
def test_nothing_is_dropped_after_another_node_has_served(nodes: Nodes, other: str) -> None:
    without_scripts = InitialSql(nodes.instance, [], ClusterMark(nodes.coordinator, other))
    with pytest.raises(StartError, match=f"query node {other} has served clients"):
        nodes.run("a", "CREATE DATABASE shop; DO 0; DO unknown", lambda: without_scripts.run(None, 1))
    assert nodes.has("shop")


@pytest.mark.parametrize("end", ["", "COMMIT"])
def test_an_open_transaction_is_reported(nodes: Nodes, caplog: pytest.LogCaptureFixture, end: str) -> None:
    nodes.run("a", f"CREATE DATABASE d; CREATE TABLE d.t (i INT); SET autocommit = 0; INSERT INTO d.t VALUES (1); {end}")
    assert ("ends without COMMIT" in caplog.text) == (not end)
