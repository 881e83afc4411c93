"""The golden scripts through a query node: results match MariaDB's or standalone FaunaDB's, except those in deployments.py."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

import pytest

from tests.golden import run, script
from tests.golden.deployments import PLANNED, QUERY_NODE, UNLISTED_DEFINITIONS, check_query_node, different_lines
from tests.golden.sampling import sampled
from tests.harness import NotAvailable, Server, faunadb, mariadb
from tests.router.cluster import Cluster, cluster

NAMES = script.names()


@pytest.fixture(scope="module")
def _cluster() -> Iterator[Cluster]:
    """Start a query node in front of a MariaDB server that has a data node's client-visible settings."""
    try:
        server = mariadb.start("--innodb-snapshot-isolation=ON")
    except NotAvailable as reason:
        pytest.skip(str(reason))
    with server, cluster(server) as found:
        yield found


@pytest.fixture
def node(_cluster: Cluster) -> Server:
    _cluster.leave_xa_mode()
    return _cluster.node


@pytest.mark.parametrize("name", sampled("query node", NAMES))
def test_script(node: Server, name: str) -> None:
    check_query_node(node, name, QUERY_NODE)


@pytest.mark.parametrize(
    "name", [name if name.startswith("write/i") else pytest.param(name, marks=pytest.mark.long) for name in NAMES]
)
def test_script_when_everything_is_planned(node: Server, name: str) -> None:
    node.query("SET GLOBAL plan_all_statements = ON")
    try:
        check_query_node(node, name, QUERY_NODE, PLANNED)
    finally:
        node.query("SET GLOBAL plan_all_statements = OFF")


@pytest.fixture(scope="module")
def _standalone() -> Iterator[Server]:
    with faunadb.start() as server:
        yield server


def ordinary_answers(server: Server, name: str) -> dict[int, str]:
    """Run a script as an account whose privileges cover only the script's database, and return the answers by line."""
    server.query(f"GRANT ALL ON {run.DATABASE}.* TO ordinary IDENTIFIED BY '{server.password}'")
    try:
        answers = run.execute(replace(server, user="ordinary"), script.load(name))
        return {statement.line: "\n".join(answer + later) for statement, answer, later in answers}
    finally:
        server.query("DROP USER ordinary")


@pytest.mark.long
@pytest.mark.parametrize("planned", [False, True], ids=["routed", "planned"])
@pytest.mark.parametrize("name", [name for name in NAMES if name not in UNLISTED_DEFINITIONS])
def test_script_as_an_ordinary_account(node: Server, _standalone: Server, name: str, planned: bool) -> None:
    """Each answer is the one that root gets, or that this account gets from a standalone server."""
    different = different_lines(name, QUERY_NODE, PLANNED if planned else {})
    node.query(f"SET GLOBAL plan_all_statements = {planned}")
    try:
        found = ordinary_answers(node, name)
    finally:
        node.query("SET GLOBAL plan_all_statements = OFF")
    statements = [each for each in script.load(name).statements if each.line not in different]
    changed = [each for each in statements if not run.same(each.expected, found[each.line])]
    standalone = ordinary_answers(_standalone, name) if changed else {}
    unexpected = [
        run.Difference(name, each.line, each.sql, standalone[each.line], found[each.line])
        for each in changed if not run.same(standalone[each.line], found[each.line])
    ]  # fmt: skip
    assert not unexpected, "\n\n".join(map(str, unexpected[:8]))
