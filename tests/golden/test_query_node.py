"""The golden scripts through a query node: results match MariaDB's or standalone FaunaDB's, except those in `DIFFERENT`."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

import pytest

from tests.golden import run, script
from tests.golden.sampling import sampled
from tests.harness import NotAvailable, Server, faunadb, mariadb
from tests.router.cluster import Cluster, cluster

_GLOBAL_READ_LOCK = "FLUSH TABLES WITH READ LOCK of all tables is error 1235 on a cluster"
_SNAPSHOT = "data nodes have innodb_snapshot_isolation on, with which there are no lost updates; the recorded answers are without"
_TABLE_LOCKS = "MariaDB holds the table locks, and the query node plans DDL before it asks MariaDB"
_REPLICATION = "a query node does not describe itself as a data node"
_RELEVANCE = "a planned search has no word statistics"
_NO_CHAIN = "this test's cluster has no chain"
_ROW_ORDER = "without ORDER BY the rows come in another order"

# (script, line) -> why
DIFFERENT = {
    ("ddl/combined_actions", 101): "renaming and copying a table with foreign keys at once is error 1235, not 1452",
    ("ddl/defaults_beside_other_columns", 40): _NO_CHAIN,
    ("ddl/partition_by_key", 95): "a table of a cluster has no partitions to remove",
    ("ddl/sequences_as_tables", 60): _NO_CHAIN,
    ("session/flush", 35): _GLOBAL_READ_LOCK,
    **{("transactions/lock_tables", line): _TABLE_LOCKS for line in (39, 45)},
    **{("transactions/lock_tables", line): _GLOBAL_READ_LOCK for line in (49, 168, 173, 178, 180)},
    **{("transactions/lock_tables_and_functions", line): _GLOBAL_READ_LOCK for line in (28, 30, 34)},
    **{("transactions/one_row", line): _SNAPSHOT for line in (242, 245, 251)},
    **{("transactions/queue_snapshot", line): _SNAPSHOT for line in (17, 22, 29)},
    **{("write/load_and_locks", line): _REPLICATION for line in (80, 82)},
}
# With plan_all_statements, besides those.
DIFFERENT_WHEN_PLANNED = {
    ("fulltext/boolean_mode", 144): _RELEVANCE,
    ("fulltext/elsewhere", 6): _RELEVANCE,
    ("fulltext/natural_language", 15): _RELEVANCE,
    **{("query/set_operations_sorted", line): _ROW_ORDER for line in (114, 119)},
    ("query/set_operations_within", 94): _ROW_ORDER,
}
# Of tests/oracle and tests/drivers, with FAUNA_QUERY_NODE=1.
PRIVILEGE_DIFFERENCES = {
    "test_a_view_and_a_procedure_have_the_rights_of_their_definer[faunadb]": "who may do everything reads a view whose definer may no longer",
    "test_load_data[faunadb]": "LOAD DATA without LOCAL is error 1235 for everybody: it would read the server's files",
}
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
    check(node, name, DIFFERENT)


@pytest.mark.parametrize(
    "name", [name if name.startswith("write/i") else pytest.param(name, marks=pytest.mark.long) for name in NAMES]
)
def test_script_when_everything_is_planned(node: Server, name: str) -> None:
    node.query("SET GLOBAL plan_all_statements = ON")
    try:
        check(node, name, DIFFERENT | DIFFERENT_WHEN_PLANNED)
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
@pytest.mark.parametrize("name", NAMES)
def test_script_as_an_ordinary_account(node: Server, _standalone: Server, name: str, planned: bool) -> None:
    """Each answer is the one that root gets, or that this account gets from a standalone server."""
    different = DIFFERENT | (DIFFERENT_WHEN_PLANNED if planned else {})
    node.query(f"SET GLOBAL plan_all_statements = {planned}")
    try:
        found = ordinary_answers(node, name)
    finally:
        node.query("SET GLOBAL plan_all_statements = OFF")
    statements = [each for each in script.load(name).statements if (name, each.line) not in different]
    changed = [each for each in statements if not run.same(each.expected, found[each.line])]
    standalone = ordinary_answers(_standalone, name) if changed else {}
    unexpected = [
        run.Difference(name, each.line, each.sql, standalone[each.line], found[each.line])
        for each in changed if not run.same(standalone[each.line], found[each.line])
    ]  # fmt: skip
    assert not unexpected, "\n\n".join(map(str, unexpected[:8]))


def check(node: Server, name: str, different: dict[tuple[str, int], str], shards: int = 1) -> None:
    recorded = {statement.line: statement.expected for statement in script.load(name).statements}
    found = run.differences(node, script.load(name), shards=shards)
    unexpected = [
        each for each in found
        if not run.same(recorded[each.line], each.actual) and (name, each.line) not in different
    ]  # fmt: skip
    assert not unexpected, "\n\n".join(map(str, unexpected[:8]))
