"""The golden scripts through a query node: results match MariaDB's or standalone FaunaDB's, except those in `DIFFERENT`."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.golden import run, script
from tests.golden.sampling import sampled
from tests.harness import NotAvailable, Server, mariadb
from tests.router.cluster import cluster

_ONE_SHARD = "a cluster has one shard: PARTITION BY KEY is read, and says nothing"
_VIEW_S_COLLATION = "the catalog of a query node does not know in which collation a view was made"
_IN_PREPARED = "USE and SET in a prepared statement are done as if they had been sent by themselves"
_LITERAL = "the server gets a literal in the place of USER()"
_VARIABLES = "variables are remembered by the query node: FLUSH leaves them, and a session that moves has them as plain values"
_GLOBAL_READ_LOCK = "FLUSH TABLES WITH READ LOCK of all tables is error 1235 on a cluster"
_XA = "clients' XA is error 1235 on a cluster"
_SNAPSHOT = "data nodes have innodb_snapshot_isolation on, with which there are no lost updates; the recorded answers are without"

# (script, line) -> why
DIFFERENT = {
    ("ddl/kept_texts", 97): _VIEW_S_COLLATION,
    ("ddl/kept_texts", 106): _VIEW_S_COLLATION,
    ("ddl/sequences_as_tables", 60): "time travel is error 1235 on a cluster",
    ("fulltext/elsewhere", 73): "every table of a cluster is InnoDB's, which searches by keys alone",
    ("functions/collations", 63): _LITERAL,
    ("functions/collations", 74): _LITERAL,
    ("functions/information", 4): "the statement before it was one of the query node's own",
    ("functions/information", 68): "IS_USED_LOCK gives the server's number of the session, CONNECTION_ID the query node's",
    **{("information_schema/user_variables", line): _VARIABLES for line in (20, 35, 37)},
    ("query/found_rows_elsewhere", 22): "the node has read the variable that the SELECT has set",
    ("query/fetch_first", 93): "the server's own text of the view, which names the table once more",
    **{("session/prepared_elsewhere", line): _IN_PREPARED for line in (120, 331, 338, 349, 352)},
    **{("session/prepared", line): "a query node refuses to prepare a text that is only a comment" for line in (100, 102, 104)},
    **{("write/load_and_locks", line): "SHOW statements about the binlog are error 1235 on a cluster" for line in (80, 82)},
    ("session/flush", 35): _GLOBAL_READ_LOCK,
    **{("transactions/lock_tables", line): _GLOBAL_READ_LOCK for line in (49, 168, 173, 178, 180)},
    **{("transactions/basics", line): _XA for line in (201, 203, 205)},
    **{("transactions/one_row", line): _SNAPSHOT for line in (242, 245, 251)},
    **{("transactions/queue_snapshot", line): _SNAPSHOT for line in (17, 22, 29)},
}
# Of tests/oracle and tests/drivers, with FAUNA_QUERY_NODE=1.
PRIVILEGE_DIFFERENCES = {
    "test_a_view_and_a_procedure_have_the_rights_of_their_definer[faunadb]": "who may do everything reads a view whose definer may no longer",
    "test_a_temporary_table_hides_one_that_may_not_be_read[faunadb]": "that is error 1235: a failover would uncover the real one",
    "test_prepared_statements_of_all[faunadb]": "statements are prepared at the server: max_prepared_stmt_count is error 1235",
    "test_load_data[faunadb]": "LOAD DATA without LOCAL is error 1235 for everybody: it would read the server's files",
    "test_what_a_definers_procedure_creates_is_the_definers[faunadb]": "an ordinary account's routine creates no views: error 1235",
    "test_an_invoker_function_in_a_view_has_the_rights_of_the_views_definer[faunadb]": "it is refused with 1142, not 1356",
    "test_needs_a_privilege[faunadb-BEGIN NOT ATOMIC DECLARE x ROW TYPE OF closed.t; END-1142]": "it is refused with 1235",
}
NOT_COMPARED = {
    **dict.fromkeys(
        [name for name in script.names() if name.startswith("transactions/xa")], "clients' XA is error 1235 on a cluster"
    ),
    "ddl/partition_by_key": _ONE_SHARD,
    "programs/events_as_rows": "the database `mysql` is the query node's own, which keeps no events",
    "triggers/rights": "triggers run with all rights on a cluster: who may not do everything makes none",
    **{
        name: "a body goes to the server as it is, like that of the others"
        for name in script.names()
        if name.startswith("routines/") and not any(word in name for word in ("function", "parameters", "cursors", "shown"))
    },
    "routines/compound_statements": "BEGIN NOT ATOMIC and its like are error 1235 on a cluster",
}


@pytest.fixture(scope="module")
def node() -> Iterator[Server]:
    """Start a query node in front of a MariaDB server that has a data node's client-visible settings."""
    try:
        server = mariadb.start("--innodb-snapshot-isolation=ON")
    except NotAvailable as reason:
        pytest.skip(str(reason))
    with server, cluster(server) as found:
        yield found.node


@pytest.mark.parametrize("name", sampled("query node", [name for name in script.names() if name not in NOT_COMPARED]))
def test_script(node: Server, name: str) -> None:
    recorded = {statement.line: statement.expected for statement in script.load(name).statements}
    found = run.differences(node, script.load(name))
    unexpected = [
        each for each in found
        if not run.same(recorded[each.line], each.actual) and (name, each.line) not in DIFFERENT
    ]  # fmt: skip
    assert not unexpected, "\n\n".join(map(str, unexpected[:8]))
