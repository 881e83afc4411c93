"""Initial SQL, which runs at a server's first start."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from fauna.cluster.topology import query_lease
from fauna.coordinator.local import LocalCoordinator
from fauna.errors import StartError, error
from fauna.server.initial_sql import FileMark, InitialSql
from fauna.server.initial_sql_mark import NAME, ClusterMark
from fauna.session.client_info import ClientInfo
from fauna.session.instance.instance import Instance
from fauna.settings import load
from fauna.wire.instance_backend import InstanceBackend


# A statement in initial SQL has the same effect as one that a client sends.
def stored_by(directory: Path, sql: str, second: str = "DO 1") -> list[str]:
    """Run two scripts and return the values in their table. The commit of the statement DO 0 fails."""
    (later := directory / "b.sql").write_text(second)
    (script := directory / "a.sql").write_bytes(f"CREATE DATABASE d; USE d; CREATE TABLE t (v TEXT);\n{sql}".encode())

    def open_session(client):
        session = InstanceBackend(instance).open_session(client)

        def execute(text, inline):
            result = session.execute(text, inline=inline)
            if text == "DO 0":
                result.durable = Mock(wait=Mock(side_effect=error("WRONG_ARGUMENTS", "fsync")))
            return result

        return SimpleNamespace(execute=execute, interrupt=session.interrupt, close=session.close)

    with closing(Instance.open(directory / "data", load(environment={}))) as instance:
        initial = InitialSql(instance, [script, later], FileMark(directory / "data"))
        instance.accounts.set_password("root", "%", "secret")
        initial.run(open_session, 1)
        with closing(open_session(ClientInfo(2, "root", "localhost", None))) as session:
            return [row[0] for row in session.execute("SELECT v FROM d.t", inline=False).rows]


CASES = {
    "long comment": ("-- licence\n" * 500 + "/* a */ /*!40101 SET NAMES latin1 */; INSERT INTO t VALUES ('é')", ["Ã©"]),
    "row count": ("INSERT INTO t SET v = 'Charles'; INSERT INTO t VALUES (ROW_COUNT())", ["Charles", "1"]),
    "found rows": ("SELECT 1 UNION SELECT 2; SET @names = 'Charles'; INSERT INTO t VALUES (FOUND_ROWS())", ["2"]),
    "select limit": ("SET sql_select_limit = 0; SET character_set_client = latin1; INSERT INTO t VALUES ('é')", ["Ã©"]),
    "wait": ("XA START 'a'; INSERT INTO t VALUES ('x'); XA END 'a'; XA PREPARE 'a'; XA COMMIT 'a'", ["x"]),
}


@pytest.mark.parametrize("case", CASES)
def test_stored_values(tmp_path: Path, case: str) -> None:
    sql, expected = CASES[case]
    assert stored_by(tmp_path, sql) == expected


def test_a_commit_that_does_not_become_durable_fails_the_script(tmp_path: Path) -> None:
    with pytest.raises(StartError, match=r"line 2.*fsync"):
        stored_by(tmp_path, "DO 0")


def test_a_script_that_makes_sessions_read_only_is_undone(tmp_path: Path) -> None:
    with pytest.raises(StartError, match="ERROR 1054"):
        stored_by(tmp_path, "SET GLOBAL tx_read_only = 1; DO unknown")
    assert stored_by(tmp_path, "") == []


def test_a_script_is_split_in_the_global_sql_mode(tmp_path: Path) -> None:
    second = "INSERT INTO d.t VALUES ('a\\');\nINSERT INTO d.t VALUES ('b\\');"
    assert stored_by(tmp_path, "SET GLOBAL sql_mode = 'NO_BACKSLASH_ESCAPES';", second) == ["a\\", "b\\"]


# Initial SQL neither repeats nor drops the work of another query node.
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
            session = InstanceBackend(self.instance).open_session(client)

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
