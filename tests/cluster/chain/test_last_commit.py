"""@@last_commit through a query node."""

from __future__ import annotations

from random import Random

import mysql.connector
import pytest

from fauna.session.status.session_counters import RELAYED
from fauna.wire.offload import STREAK_MAX
from tests.api.client import Client
from tests.cluster.chain.support import events, now, rows
from tests.harness.server import PASSWORD
from tests.router.shards.support import run

pytestmark = pytest.mark.timeout(300)
WRITES = [
    "UPDATE t SET n = n + 1 WHERE id = {id}",
    "UPDATE t SET n = n + 1",
    "BEGIN; UPDATE t SET n = n + 1 WHERE id = {id}; COMMIT",
    "BEGIN; UPDATE t SET n = n + 1; BEGIN; ROLLBACK",
    "SET autocommit = 0; UPDATE t SET n = n + 1 WHERE id >= {id}; SET autocommit = 1",
    "LOCK TABLES t WRITE; UPDATE t SET n = n + 1; UNLOCK TABLES",
    "CALL raise({id})",
    "XA START 'x'; UPDATE t SET n = n + 1; XA END 'x'; XA PREPARE 'x'; XA COMMIT 'x'",
    "XA START 'x'; UPDATE t SET n = n + 1 WHERE id = {id}; XA END 'x'; XA COMMIT 'x' ONE PHASE",
]
WITHOUT_EFFECT = ["UPDATE t SET n = n", "DELETE FROM t WHERE id = 99", "BEGIN; DELETE FROM t; ROLLBACK", "SELECT NEXTVAL(s)"]


def last_commit(client):
    return run(client, "SELECT @@last_commit")[0][0]


@pytest.fixture
def table(client):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, n INT DEFAULT 0)", "INSERT INTO t (id) VALUES (1), (2), (3), (4), (5), (6)")


def test_ddl_counts_and_every_kind_of_read_agrees(client, table):
    for ddl in ("CREATE TABLE names (name VARCHAR(99) PRIMARY KEY)", "TRUNCATE t", "ALTER TABLE t ADD m INT", "DROP TABLE t"):
        before = last_commit(client)
        name = run(client, ddl, "SHOW VARIABLES LIKE 'last_commit'")[0][1]
        assert last_commit(client) == name != before, ddl
        assert run(client, f"FLASHBACK TRANSACTION '{name}' DRY RUN")[1][1:3] == ("shop", "names" if "names" in ddl else "t")
    run(client, *["INSERT INTO names VALUES (@@last_commit)"] * 3, "SET @n = 0", "SET @n = @n + 1, @c = @@last_commit")
    assert run(client, "SELECT @n, @c")[0] == (1, last_commit(client))


def test_ddl_is_named_by_the_transaction_of_its_event(client, table):
    begin = now(client)
    run(client, "ALTER TABLE t ADD m INT")
    assert [each["transaction"]["id"] for each in events(client, begin) if each["op"] == "ddl"] == [last_commit(client)]


def test_a_prepared_write_counts_until_the_session_is_reset(client, table):
    with mysql.connector.connect(host="127.0.0.1", port=client.port, user="root", password=PASSWORD, autocommit=True) as other:
        other.cursor(prepared=True).execute("DELETE FROM shop.t WHERE id = ?", (1,))
        run(client, f"FLASHBACK TRANSACTION '{other.info_query('SELECT @@last_commit')[0]}'")
        other.reset_session()
        assert other.info_query("SELECT @@last_commit") == (None,)
    assert len(rows(client, "SELECT * FROM t")) == 6


def test_the_commits_of_a_relay_thread_have_their_author_and_count(cluster, client, table):
    if len(run(client, "SELECT shard FROM fauna.shards")) > 1:
        pytest.skip("only a cluster with one shard has its writes relayed")
    write = "UPDATE t SET n = n + 1 WHERE id = 1"

    def relayed():
        return int(run(client, f"SHOW SESSION STATUS LIKE '{RELAYED}'")[0][1])

    transaction = ["BEGIN", write, "COMMIT"]
    # In the last, the event loop commits what the thread has written.
    for script, ending in (([write], []), (transaction, []), (transaction, ["BEGIN", write, "DO 0", "COMMIT"])):
        begin, before, count = now(client), relayed(), 0
        for repeats in (50, 200, STREAK_MAX + 50):  # a refused offload lengthens the streak that the next one needs
            run(client, *script * repeats, *ending)
            count += repeats + bool(ending)
            if relayed() > before:
                break
        assert relayed() > before
        name, found = last_commit(client), [each["source"] for each in events(client, begin)]
        assert len(found) == count and found[-1]["txId"] == name
        assert {each["user"].partition("@")[0] for each in found} == {"root"}


def test_the_api_reports_it(cluster, client, table):
    api = Client(cluster.nodes()["query1"]["http_port"]).logged_in()
    name = api.ok("POST", "/api/query", {"sql": "DELETE FROM shop.t"})["last_commit"]
    assert len(run(client, f"FLASHBACK TRANSACTION '{name}'", "SELECT * FROM t")) == 6


def test_ddl_without_a_block_does_not_leave_the_earlier_name(client):
    run(
        client,
        "CREATE TABLE p (id INT PRIMARY KEY) PARTITION BY LIST (id) (PARTITION a VALUES IN (1))",
        "INSERT INTO p VALUES (1)",
    )
    run(client, "ALTER TABLE p TRUNCATE PARTITION a")
    assert last_commit(client) is None


def test_undoing_it_restores_the_state_before_the_last_write(cluster, client, table):
    """This test comes last, because no write passes through once the cluster has seen XA."""
    random = Random(1)
    run(
        client,
        "CREATE PROCEDURE raise(k INT) UPDATE t SET n = n + 1 WHERE id = k",
        "CREATE SEQUENCE s NOCACHE",
        "CREATE TABLE u (n INT)",
    )
    with cluster.connect() as other:
        for write in WRITES:
            run(client, WRITES[0].format(id=random.randint(1, 6)))
            before = rows(client, "SELECT * FROM t")
            run(client, *write.format(id=random.randint(1, 6)).split("; "))
            run(other, "INSERT INTO shop.u VALUES (1)")
            run(client, *"; ".join(random.sample(WITHOUT_EFFECT, 2)).split("; "))
            name = last_commit(client)
            assert name, write
            run(client, f"FLASHBACK TRANSACTION '{name}'")
            assert rows(client, "SELECT * FROM t") == before, write
            assert last_commit(client) not in (name, None)
