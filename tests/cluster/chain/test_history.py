"""Everything that reads the chain, through a query node."""

from __future__ import annotations

import json
import os
import signal
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress
from functools import partial

import mysql.connector
import pymysql
import pytest

from fauna.chain import checkpoint, proof
from fauna.chain.encoding import block_hash, decode_header, genesis
from fauna.cli import main
from fauna.cluster.chain import schema
from fauna.cluster.chain.requests import LedgerConnection
from fauna.cluster.chain.stamp import CommitStamp
from fauna.database import connect
from fauna.link.address import Address
from fauna.link.server_link import ServerLink
from tests.api.client import Client
from tests.cluster.chain.conftest import started
from tests.cluster.chain.support import Timeline, behind_the_back, events, now, payloads, problems, query_node, rows
from tests.generators import lost_definitions
from tests.generators.mistakes import Refused, case_count, undo_mistakes
from tests.harness.agent import SHOP, agent_on, interfere, make_and_undo_mistakes
from tests.harness.local_cluster import until
from tests.harness.server import PASSWORD
from tests.harness.statements import errno
from tests.router.shards.support import run

pytestmark = pytest.mark.timeout(300)
SIX = "VALUES (1, 1), (2, 2), (3, 3), (4, 4), (5, 5), (6, 6)"


def copied(client) -> None:
    """Wait until no table is being copied to the chain."""
    until(lambda: not any("copied" in what for *_, what in problems(client)), "a copy has not ended")


def test_every_state_is_read_back(client):
    timeline = Timeline(client)
    timeline.run(
        "CREATE TABLE p (name VARCHAR(9) PRIMARY KEY, n DECIMAL(30, 2), twice DOUBLE AS (n * 2) STORED, up DECIMAL(31, 2) AS (n + 1))",
        "CREATE TABLE c (id INT PRIMARY KEY, p VARCHAR(9), FOREIGN KEY (p) REFERENCES p (name) ON DELETE CASCADE ON UPDATE CASCADE)",
        "CREATE TABLE g (c INT, at TIMESTAMP(3) NULL, FOREIGN KEY (c) REFERENCES c (id) ON DELETE SET NULL)",
        "INSERT INTO p (name, n) VALUES ('a', 1), ('b', 2), ('c', 3);; INSERT INTO c VALUES (1, 'A'), (2, 'b'), (3, 'b')",
        "INSERT INTO g VALUES (1, '2020-01-01 10:00:00.5'), (2, NULL), (2, NULL)",
        "UPDATE p SET name = 'z' WHERE name = 'a'",
        "BEGIN;; DELETE FROM p WHERE name = 'b';; SAVEPOINT s;; DELETE FROM p;; ROLLBACK TO s;; COMMIT",
        "SET autocommit = 0;; DELETE FROM g WHERE c IS NULL LIMIT 1;; SET autocommit = 1",
        "BEGIN;; REPLACE INTO p (name, n) VALUES ('z', 9);; BEGIN;; DELETE FROM p;; ROLLBACK",
        "CREATE VIEW v AS SELECT COUNT(*) FROM p JOIN g",
    )
    timeline.check()
    assert problems(client) == []


@pytest.mark.parametrize("count", [3, pytest.param(100, marks=pytest.mark.long)])
def test_an_agent_previews_applies_and_undoes(client, count):
    place = {"host": client.host, "port": client.port, "user": "root", "password": PASSWORD, "database": "shop"}
    run(client, *SHOP)
    with connect(**place) as db, agent_on(place, "--write") as agent:
        time = db.query("SELECT NOW(6)").scalar()
        make_and_undo_mistakes(agent, db, count)
        assert list(db.diff("shop", old_time=time)) == []
        interfere(agent, db)
        assert {each.name for each in db.diff("shop", old_time=time)} == {"customers", "orders", "notes", "log"}
        for sql, kinds in (
            ("ALTER TABLE log ADD n INT", "ALTER TABLE"),
            ("TRUNCATE log", "TRUNCATE TABLE"),
            ("DROP TABLE log", "DROP TABLE"),
        ):
            db.execute(sql)
            assert db.commits(1)[0].statements == kinds
        assert db.query("SELECT statements FROM fauna.transactions WHERE gtrid = @@last_commit").scalar() == kinds
    assert problems(client) == []


@pytest.mark.parametrize("charset", ["utf8mb4", "latin1", "utf16"])
def test_cascaded_keys_are_recorded_as_stored(client, charset):
    timeline = Timeline(client)
    timeline.run(
        f"CREATE TABLE p (a CHAR(4), b VARCHAR(4), n INT, PRIMARY KEY (a, b, n)) CHARSET {charset}",
        "CREATE TABLE c (id INT PRIMARY KEY, a VARCHAR(20), b CHAR(4), n INT, "
        f"FOREIGN KEY (a, b, n) REFERENCES p (a, b, n) ON UPDATE CASCADE) CHARSET {charset}",
        "INSERT INTO p VALUES ('a', 'b', 1);; INSERT INTO c VALUES (1, 'A', 'B', 1), (2, 'a ', 'b', 1)",
        "UPDATE p SET n = 2",
        "UPDATE p SET b = 'x '",
        "UPDATE p SET a = 'é'",
    )
    timeline.check()
    assert problems(client) == []


@pytest.mark.parametrize("index", ["KEY (post, score)", "KEY (post, score DESC)", "KEY (post)"])
def test_an_action_visits_children_in_the_order_of_their_index(client, index):
    timeline = Timeline(client)
    timeline.run(
        "CREATE TABLE post (id INT PRIMARY KEY);; INSERT INTO post VALUES (1), (2)",
        f"CREATE TABLE note (id CHAR(1) PRIMARY KEY, post INT, reply CHAR(1), score INT, {index}, UNIQUE (id, post), "
        "FOREIGN KEY (post) REFERENCES post (id) ON DELETE CASCADE, "
        "FOREIGN KEY (reply, post) REFERENCES note (id, post) ON DELETE SET NULL)",
        "INSERT INTO note VALUES ('b', 1, NULL, 9), ('a', 1, 'b', 5), ('d', 2, NULL, 5), ('c', 2, 'd', 9)",
        "DELETE FROM post",
    )
    timeline.check()
    assert problems(client) == []


def test_a_parent_without_its_index_does_not_cascade(cluster, client):
    if cluster.shards > 1:
        pytest.skip("with several shards, the query node runs the actions and logs them")
    timeline = Timeline(client)
    timeline.run(
        "CREATE TABLE p (id INT, k INT PRIMARY KEY, UNIQUE (id));; INSERT INTO p VALUES (1, 1)",
        "CREATE TABLE c (id INT PRIMARY KEY, FOREIGN KEY (id) REFERENCES p (k) ON DELETE CASCADE);; INSERT INTO c VALUES (1)",
        "SET foreign_key_checks = 0;; ALTER TABLE p DROP PRIMARY KEY;; SET foreign_key_checks = 1",
        "DELETE FROM p",
    )
    timeline.check()


def test_past_rows_of_a_migrated_versioned_table_are_not_changes(cluster, client):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, n INT UNIQUE) BROADCAST")
    until(lambda: not problems(client), "a node does not have the table")
    for node in [name for name in cluster.nodes() if name.startswith("node")]:
        with behind_the_back(cluster, node) as server:
            run(server, "ALTER TABLE shop.t ADD SYSTEM VERSIONING")
    timeline = Timeline(client)
    for planned in ("OFF", "ON"):
        timeline.run(
            f"SET plan_all_statements = {planned};; INSERT INTO t {SIX}",
            "UPDATE t SET n = n + 10;; UPDATE t SET n = n",
            "BEGIN;; UPDATE t SET id = 9 WHERE id = 1;; DELETE FROM t WHERE id IN (2, 9);; INSERT INTO t VALUES (2, 0);; COMMIT",
            "REPLACE INTO t VALUES (3, 14), (5, 5)",
            "INSERT INTO t VALUES (6, 1), (7, 7) ON DUPLICATE KEY UPDATE n = 60",
            "DELETE FROM t",
        )
    timeline.check()
    assert problems(client) == []


@pytest.mark.parametrize("action", ["ANALYZE", "CHECK", "OPTIMIZE", "REPAIR", "/* tidy */ repair"])
def test_maintenance_leaves_no_gap(client, action):
    timeline = Timeline(client)
    timeline.run(f"CREATE TABLE t (id INT PRIMARY KEY, n INT);; INSERT INTO t {SIX}", f"{action} TABLE t", "UPDATE t SET n = 0")
    timeline.check()
    assert len(rows(client, "SELECT * FROM t FOR SYSTEM_TIME ALL")) == 12 and run(client, "SHOW WARNINGS") == []


def test_history_follows_ddl(client):
    timeline = Timeline(client)
    timeline.run(
        f"CREATE TABLE t (id INT PRIMARY KEY, n INT);; INSERT INTO t {SIX}",
        "ALTER TABLE t ADD s VARCHAR(5) NOT NULL DEFAULT '1.5';; UPDATE t SET s = '2.50' WHERE id = 2",
        "ALTER TABLE t DROP n, ADD e ENUM('x', 'y') NOT NULL FIRST",
        "ALTER TABLE t ADD d DOUBLE, ADD f FLOAT;; UPDATE t SET d = 1.5 WHERE id = 3",
        "CREATE TABLE u AS SELECT id FROM t WHERE id > 3",
        "RENAME TABLE t TO x, u TO t, x TO u",
        "TRUNCATE t",
        "DROP TABLE t",
    )
    run(client, "ALTER TABLE u MODIFY s DECIMAL(3, 0), ADD r CHAR(36) DEFAULT (UUID())")
    copied(client)
    timeline.run("DO 0", "DELETE FROM u WHERE id = 1")
    timeline.check()
    assert problems(client) == []


@pytest.mark.parametrize(
    "added", ["DATETIME(6) DEFAULT CURRENT_TIMESTAMP(6)", "TIMESTAMP DEFAULT '2020-01-01'", "CHAR(36) NOT NULL DEFAULT (UUID())"]
)
def test_an_added_column_never_has_a_placeholder(client, added):
    start = now(client)
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, n INT)", f"INSERT INTO t {SIX}", f"ALTER TABLE t ADD v {added}, ADD k INT")
    copied(client)
    changes = [each for each in events(client, start, "shop.t") if each["op"] != "ddl"][6:]
    assert [each["op"] for each in changes] == ["t", *"c" * 6]
    assert all(each["after"]["v"] for each in changes[1:])
    proof.verify_proof(*run(client, f"CALL fauna.change_proof('{changes[-1]['position']}')")[0])
    [(altered,)] = run(client, "SELECT MIN(row_end) FROM t FOR SYSTEM_TIME ALL")
    assert rows(client, f"SELECT * FROM t FOR SYSTEM_TIME ALL WHERE row_start >= '{altered}'") == rows(client, "SELECT * FROM t")
    assert problems(client) == []


def test_each_kind_of_commit_has_its_time_and_author(cluster, client):
    run(
        client,
        "CREATE TABLE t (id INT PRIMARY KEY, n INT)",
        "CREATE OR REPLACE USER ann IDENTIFIED BY 'secret'",
        "GRANT ALL ON shop.* TO ann",
    )
    link = ServerLink(Address(port=cluster.port, user="ann", password="secret", database="shop", multi_statements=True))
    ways = [
        lambda n: link.run(f"/*fauna_stamp_1_626f62*/INSERT INTO t VALUES ({n}, 0)"),
        lambda n: link.run("INSERT INTO t VALUES (?, ?)", (n, 0)),
        lambda n: [link.run("BEGIN"), link.run("INSERT INTO t VALUES (?, ?)", (n, 0)), link.run("COMMIT")],
        lambda n: link.run(f"INSERT INTO t VALUES ({n}, @unset)"),
        lambda n: link.run(f"BEGIN; INSERT INTO t VALUES ({n}, 0); COMMIT"),
    ]
    times = [now(client)]
    for number in range(len(ways) * 30):  # often enough for a relay thread to take the connection
        ways[number // 30](number)
        times.append(now(client))
    link.close()
    starts = run(client, "SELECT CAST(row_start AS CHAR) FROM t FOR SYSTEM_TIME ALL ORDER BY id")
    assert [n for n, (start,) in enumerate(starts) if times[n] < f"'{start}'" <= times[n + 1]] == [*range(len(times) - 1)]
    assert run(client, f"SELECT user, COUNT(*) FROM fauna.transactions WHERE time > {times[0]} GROUP BY 1") == [
        ("ann@localhost", 150)
    ]


def test_queries_of_the_past(client):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, s VARCHAR(9))")
    run(client, f"INSERT INTO t VALUES {', '.join([f'({n}, {chr(65 + n % 20)!r})' for n in range(2000)])}", "SET @then = NOW(6)")
    run(client, "UPDATE t SET s = LOWER(s)", "DELETE FROM t WHERE id >= 200")
    was = "t FOR SYSTEM_TIME AS OF @then"
    assert run(client, f"SELECT COUNT(*) FROM t n LEFT JOIN {was} w ON w.s = n.s") == [(20_000,)]
    assert run(client, f"SELECT COUNT(*) FROM {was} WHERE s = 'a ' AND id NOT IN (SELECT id FROM t)") == [(90,)]
    assert run(client, "SELECT s FROM t FOR SYSTEM_TIME ALL WHERE id = 1 ORDER BY row_start") == [("B",), ("b",)]
    assert [row[0] for row in run(client, "CALL fauna.history('t', 300)")] == ["DELETE", "UPDATE", "INSERT"]
    assert run(client, "SET system_versioning_asof = @then", "SELECT s FROM t WHERE id = 300") == [("A",)]
    run(client, "SET system_versioning_asof = DEFAULT", f"INSERT INTO t SELECT * FROM {was} WHERE id = 300")
    assert run(client, "PREPARE p FROM 'SELECT COUNT(*) FROM t FOR SYSTEM_TIME AS OF ?'", "EXECUTE p USING NOW(6)") == [(201,)]
    for time in ("NOW() + INTERVAL 1 DAY", "'2001-01-01'"):
        assert errno(client, f"SELECT * FROM t FOR SYSTEM_TIME AS OF {time}") == 1525


def test_privileges_policies_and_ciphers_apply(cluster, client):
    run(
        client, "CREATE TABLE t (id INT PRIMARY KEY, card VARCHAR(20) ENCRYPTED, mail VARCHAR(20) ENCRYPTED DETERMINISTIC)",
        "CREATE TABLE hidden (id INT)", "CREATE OR REPLACE USER bob IDENTIFIED BY 'secret'", "GRANT SELECT ON shop.t TO bob",
    )  # fmt: skip
    begin = now(client)
    run(client, "INSERT INTO t VALUES (1, 'plain-4111', 'A@x'), (2, 'plain-4222', 'b@x')")
    then = f"FOR SYSTEM_TIME AS OF {now(client)}"
    run(client, "ALTER TABLE t ENABLE ROW LEVEL SECURITY", "CREATE POLICY first ON t USING (id = 1)", "DELETE FROM t")
    assert run(client, f"SELECT card FROM t {then} WHERE mail = 'a@X'") == [("plain-4111",)]
    with cluster.connect(user="bob", password="secret", database="shop") as bob:
        assert run(bob, f"SELECT id, card FROM t {then}") == [(1, "<secret>")]
        assert [each["key"] for each in events(bob, begin, "shop.t") if each["op"] != "ddl"] == [{"id": 1}] * 2
        refused = [f"SELECT * FROM hidden {then}", "SELECT * FROM fauna.changes", "CALL fauna.history('t', 2)"]
        assert [errno(bob, each) for each in refused] == [1142, 1142, 1032]
    assert not any(b"plain-4" in file.read_bytes() for file in cluster.directory.glob("*/data/ledger/*"))
    run(client, "CALL fauna.shred('t', 2)")
    assert rows(client, f"SELECT id, card FROM t {then}") == [(1, "plain-4111"), (2, None)]


@pytest.mark.parametrize("key", ["id INT PRIMARY KEY", "id VARCHAR(3) PRIMARY KEY", "id INT"])
def test_flashback(client, key):
    run(client, f"CREATE TABLE t ({key}, n INT UNIQUE)", f"INSERT INTO t {SIX}", "SET @then = NOW(6)")
    run(client, "CREATE TABLE c (n INT, FOREIGN KEY (n) REFERENCES t (n) ON DELETE CASCADE)", "INSERT INTO c VALUES (1), (2)")
    before = rows(client, "SELECT * FROM t")
    run(client, "BEGIN", "UPDATE t SET id = 9 WHERE n = 1", "DELETE FROM t WHERE n > 1", "INSERT INTO t VALUES (3, 7)", "COMMIT")
    [(name,)] = run(client, "SELECT gtrid FROM fauna.transactions ORDER BY time DESC LIMIT 1")
    run(client, f"FLASHBACK TRANSACTION '{name}' DRY RUN", f"FLASHBACK TRANSACTION '{name}'")
    assert (rows(client, "SELECT * FROM t"), rows(client, "SELECT * FROM c")) == (before, [(1,), (2,)])
    assert errno(client, f"FLASHBACK TRANSACTION '{name}'") == 1020
    run(client, "UPDATE t SET id = id + 10", "INSERT INTO t VALUES (8, 8)", "INSERT INTO c VALUES (8)")
    assert errno(client, "FLASHBACK TABLE t TO TIMESTAMP @then") == 1452
    run(client, "DELETE FROM c WHERE n = 8", "FLASHBACK TABLE t TO TIMESTAMP @then")
    assert (rows(client, "SELECT * FROM t"), rows(client, "SELECT * FROM c")) == (before, [(1,), (2,)])


def undo_random_mistakes(client, seeds: range, reshard=lambda: None) -> None:
    def ask(sql: str):
        try:
            return run(client, sql)
        except pymysql.MySQLError as problem:
            raise Refused(*problem.args) from problem

    def is_copied(table: str) -> bool:
        with suppress(pymysql.MySQLError):
            return bool(run(client, f"SELECT COUNT(*) FROM {table} FOR SYSTEM_TIME AS OF NOW(6)"))
        return False

    undo_mistakes(ask, seeds, reshard, lambda table: until(lambda: is_copied(table), "a copy has not ended"))
    _await_copies(client)  # until verification finds nothing


def test_random_mistakes_are_undone(client):
    undo_random_mistakes(client, range(3))


@pytest.mark.long
@pytest.mark.parametrize("first", range(0, case_count(250), 25))
def test_many_random_mistakes_are_undone(client, first):
    undo_random_mistakes(client, range(1000 + first, 1025 + first))


@pytest.mark.long
@pytest.mark.timeout(900)
def test_random_mistakes_are_undone_after_resharding():
    def add_shard() -> None:
        cluster.run("add-shard")
        _await_copies(client)

    with started(1, 2) as cluster, cluster.connect() as client:
        run(client, "CREATE DATABASE shop", "USE shop")
        undo_random_mistakes(client, range(500, 525), add_shard)


@pytest.mark.long
def test_flashback_of_a_large_table(client):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, n INT)", "INSERT INTO t SELECT seq, seq FROM seq_1_to_120000")
    run(client, "SET @then = NOW(6)", "UPDATE t SET n = -n", "DELETE FROM t WHERE id <= 10")
    with client.cursor() as cursor:
        assert cursor.execute("FLASHBACK TABLE t TO TIMESTAMP @then") == 2 * 120_000 - 10
    assert run(client, "SELECT COUNT(*) FROM t WHERE n = id") == [(120_000,)]


def test_a_dropped_database_comes_back_and_is_forked(client):
    run(client, "CREATE SEQUENCE s", "CREATE TABLE p (id INT AUTO_INCREMENT PRIMARY KEY, n INT DEFAULT (NEXT VALUE FOR s))")
    run(client, "CREATE TABLE c (p INT, FOREIGN KEY (p) REFERENCES p (id))", "CREATE VIEW v AS SELECT COUNT(*) FROM c")
    run(client, "INSERT INTO p VALUES (), (), ()", "DELETE FROM p WHERE id = 3", "INSERT INTO c VALUES (1), (1)")
    before = lost_definitions.state(partial(run, client), "shop")
    run(client, "DROP DATABASE IF EXISTS trial", "FORK DATABASE shop TO trial", "INSERT INTO trial.p VALUES ()")
    assert run(client, "SELECT COUNT(DISTINCT n), MAX(id) FROM trial.p") == [(3, 4)]
    run(client, "DROP DATABASE trial", "DROP DATABASE shop", "FLASHBACK DATABASE shop")
    assert lost_definitions.state(partial(run, client), "shop") == before
    assert errno(client, "INSERT INTO p VALUES ()") == 4084  # the history lacks the sequence's value
    assert run(client, "ALTER SEQUENCE s RESTART WITH 9", "INSERT INTO p VALUES () RETURNING id, n") == [(4, 9)]
    run(client, "SET @then = NOW(6)", "ALTER TABLE p DROP n", "FLASHBACK TABLE p TO TIMESTAMP @then")
    run(client, "DROP TABLE c", "FLASHBACK TABLE c", "CREATE INDEX by_n ON p (n)", "FLASHBACK TRANSACTION @@last_commit")
    assert "by_n" not in run(client, "SHOW CREATE TABLE p")[0][1] and run(client, "SELECT * FROM v") == [(2,)]
    assert errno(client, "DELETE FROM p") == 1451 and errno(client, "INSERT INTO c VALUES (7)") == 1452
    assert not problems(client)


@pytest.mark.parametrize("seeds", [range(7, 8), pytest.param(range(100, 100 + case_count(250)), marks=pytest.mark.long)], ids=str)
def test_random_ddl_mistakes_are_undone(client, seeds):
    assert lost_definitions.check(partial(run, client), seeds, partial(copied, client)).total() == len(seeds)
    assert not problems(client)


def test_flashback_keeps_generated_values(client):
    run(client, "SET time_zone = '+05:00'", "CREATE TABLE t (at DATETIME, day DATE AS (DATE(at)) STORED, v INT AS (1))")
    run(client, "INSERT INTO t (at) VALUES ('2020-01-02 01:00')", "SET @then = UNIX_TIMESTAMP(NOW(6))", "DELETE FROM t")
    run(client, "SET time_zone = '+00:00'", "FLASHBACK TABLE t TO TIMESTAMP FROM_UNIXTIME(@then)")
    assert rows(client, "SELECT DAY(day) FROM t") == [(2,)]


def test_flashback_does_not_round_a_value(client):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, d DOUBLE, n INT)", "INSERT INTO t VALUES (1, 1.2345, 0), (2, 1.1, 0)")
    run(client, "ALTER TABLE t MODIFY d DOUBLE(10, 2)")
    copied(client)
    query, then = "SELECT id, d * 10000 FROM t", now(client)
    before = rows(client, query)
    run(client, "UPDATE t SET n = 1 WHERE id = 2", f"FLASHBACK TABLE t TO TIMESTAMP {then}", "UPDATE t SET n = 1")
    with suppress(pymysql.NotSupportedError):  # unless the ALTER TABLE has rounded the value
        run(client, f"FLASHBACK TABLE t TO TIMESTAMP {then}")
    assert rows(client, query) == before


@pytest.mark.parametrize("ddl", ["ALTER TABLE t ADD CHECK (id > 0)", "ALTER TABLE t MODIFY n BIGINT", "OPTIMIZE TABLE t"])
def test_history_has_the_values_that_a_rebuild_has_rounded(client, ddl):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, d DOUBLE, n INT)", "INSERT INTO t VALUES (1, 1.2345, 0), (2, 1.1, 0)")
    for statement in ("ALTER TABLE t MODIFY d DOUBLE(10, 2)", ddl):
        run(client, statement)
        copied(client)
    query = "SELECT id, d * 10000 FROM t"
    assert rows(client, f"{query} FOR SYSTEM_TIME AS OF NOW(6)") == rows(client, query) and problems(client) == []


def test_history_keeps_an_invalid_date(client):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, d DATE)")
    run(client, "SET STATEMENT sql_mode = 'ALLOW_INVALID_DATES' FOR INSERT INTO t (id, d) VALUES (2, '2020-02-31')")
    run(client, *[f"UPDATE t SET id = {number + 1} WHERE id = {number}" for number in range(2, 8)])
    assert rows(client, "SELECT id, CONCAT(d) FROM t FOR SYSTEM_TIME AS OF NOW(6)") == [(8, "2020-02-31")]


def test_a_waiting_stream_gets_a_transaction_that_can_be_proved(cluster, client):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, n INT)")
    [(earlier,)], begin = run(client, "CALL fauna.checkpoint()"), now(client)
    with cluster.connect() as other, ThreadPoolExecutor(1) as thread:
        [(position, _)] = run(other, f"CALL fauna.changes({begin}, 10, 0)")
        waiting = thread.submit(run, other, f"CALL fauna.changes('{position}', 10, 50000)")
        run(client, f"INSERT INTO t {SIX}")
        found = waiting.result()
    assert len(found) == 6 and len({json.loads(event)["source"]["txId"] for _, event in found}) == 1
    for position, _ in found:
        [(made, signed)] = run(client, f"CALL fauna.change_proof('{position}')")
        proof.verify_proof(made, signed)
    assert run(client, f"CALL fauna.consistency({client.escape(earlier)})") and run(client, "CALL fauna.commits(3)")


def test_a_failed_insert_without_checks_keeps_the_earlier_rows(client):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY)", "SET unique_checks = 0, foreign_key_checks = 0")
    run(client, "BEGIN", "INSERT INTO t VALUES (1)")
    assert errno(client, "INSERT INTO t VALUES (2), (2)") == 1062
    assert run(client, "COMMIT", "SELECT id, @@unique_checks FROM t") == [(1, 0)]
    assert problems(client) == []


def test_a_statement_prepared_in_the_present_reads_the_past(cluster, client):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, n INT)", f"INSERT INTO t {SIX}")
    then = now(client)
    run(client, "DELETE FROM t")
    with mysql.connector.connect(host="127.0.0.1", port=cluster.port, user="root", password=PASSWORD, autocommit=True) as other:
        cursor = other.cursor(prepared=True)
        for time, count in (("DEFAULT", 0), (then, 4), (then, 4), ("DEFAULT", 0)):
            other.cursor().execute(f"SET system_versioning_asof = {time}")
            cursor.execute("SELECT COUNT(*) FROM shop.t WHERE id > ?", (2,))
            assert cursor.fetchall() == [(count,)]


def test_inet6_has_one_spelling(client):
    spelled = {"1:0:2:3:4:5:6:7": "1::2:3:4:5:6:7", "::102:304": "::1.2.3.4", "0::1": "::1"}
    run(client, "CREATE TABLE t (ip INET6 PRIMARY KEY, e INET6 ENCRYPTED, d INET6 ENCRYPTED DETERMINISTIC UNIQUE)")
    run(client, *[f"INSERT INTO t VALUES ('{each}', '{each}', '{each}')" for each in spelled])
    then = now(client)
    was = f"t FOR SYSTEM_TIME AS OF {then}"
    run(client, "UPDATE t SET e = '::2'", "DELETE FROM t WHERE ip = '::102:304'")
    assert {event["key"]["ip"] for event in events(client, then)} == set(spelled.values())
    run(client, f"FLASHBACK TABLE t TO TIMESTAMP {then}")
    for given, shown in spelled.items():
        for source in ("t", was):
            for column in ("ip", "e", "d"):
                assert run(client, f"SELECT * FROM {source} WHERE {column} = '{given}'") == [(shown,) * 3]
    assert run(client, f"SELECT COUNT(*) FROM {was} w JOIN t ON t.ip = w.ip AND t.ip = w.e") == [(3,)]
    assert {text for (text,) in run(client, f"SELECT INET6_NTOA(UNHEX(HEX(ip))) FROM {was}")} == set(spelled.values())
    assert problems(client) == []


def test_a_range_across_a_gap_warns(client):
    def warned(period: str) -> set[int]:
        found = run(client, f"SELECT * FROM t FOR SYSTEM_TIME {period}", "SHOW WARNINGS")
        assert len(found) == len(set(found))
        return {number for _, number, _ in found}

    run(client, "CREATE TABLE t (id INT PRIMARY KEY, n INT)", f"INSERT INTO t {SIX}")
    before = now(client)
    assert not warned("ALL")
    run(client, "ALTER TABLE t ADD r DOUBLE DEFAULT (RAND())")
    copied(client)
    after = now(client)
    for _ in range(2):  # the second round has cached plans
        assert warned("ALL") == warned("ALL WHERE id = 9") == warned(f"BETWEEN {before} AND {after}") == {1525}
        assert not warned(f"BETWEEN {after} AND NOW(6)") | warned(f"FROM '2001-01-01' TO {before}") | warned(f"AS OF {after}")


def test_row_ids_survive_a_parser_that_reads_numbers_as_doubles(client):
    start = now(client)
    run(client, "CREATE TABLE log (n INT)", "INSERT INTO log SELECT seq FROM seq_1_to_50")
    created = [json.loads(json.dumps(each), parse_int=float) for each in events(client, start, "shop.log") if each["op"] == "c"]
    assert len({each["key"]["_rowid"] for each in created}) == 50
    assert len(run(client, f"CALL fauna.history('log', '{created[0]['key']['_rowid']}')")) == 1


def test_retention(client):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, n INT) SYSTEM_VERSIONING_RETENTION = '1 second'", f"INSERT INTO t {SIX}")
    run(client, "SET @then = NOW(6)", "UPDATE t SET n = 0")
    until(
        lambda: run(client, "SELECT MAX(row_start) < NOW(6) - INTERVAL 1 SECOND FROM t FOR SYSTEM_TIME ALL")[0][0], "it is young"
    )
    run(client, "CALL fauna.prune()")
    assert errno(client, "SELECT * FROM t FOR SYSTEM_TIME AS OF @then") == 1525
    assert run(client, "SELECT SUM(n), COUNT(*) FROM t FOR SYSTEM_TIME ALL") == [(0, 6)] and problems(client) == []


@pytest.mark.parametrize("setting", ["ALTER DATABASE shop SYSTEM_VERSIONING_RETENTION = %s", "SET GLOBAL history_retention = %s"])
def test_an_inherited_retention_reaches_a_dropped_table(client, setting):
    name = f"costly_{setting.split()[0]}"
    usage = f"SELECT dropped, retention, changes FROM fauna.history_usage WHERE `table` = '{name}'"
    run(client, f"CREATE TABLE {name} (id INT PRIMARY KEY, n INT)", f"INSERT INTO {name} {SIX}", f"DROP TABLE {name}")
    assert run(client, usage) == [(1, "forever", 6)]
    run(client, setting % "'1 second'")
    try:
        until(lambda: not run(client, "CALL fauna.compact()", usage), "the history remains")
    finally:
        run(client, setting % "''")
    assert problems(client) == []


@pytest.mark.parametrize("ending", ["TRUNCATE t", "ALTER TABLE t MODIFY n VARCHAR(20)"])
def test_a_new_retention_applies_to_the_history_before_a_copy(client, ending):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, n INT)", f"INSERT INTO t {SIX}", ending)
    copied(client)
    run(client, "DELETE FROM t", "ALTER TABLE t SYSTEM_VERSIONING_RETENTION = '1 second'")
    until(lambda: not run(client, "CALL fauna.prune()", "SELECT * FROM t FOR SYSTEM_TIME ALL"), "old versions remain")
    assert problems(client) == []


def test_verify_names_rows_that_were_changed_without_the_binlog(cluster, client):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, n INT) BROADCAST", f"INSERT INTO t {SIX}")
    assert problems(client) == []
    with behind_the_back(cluster, "node2") as server:
        run(server, "USE shop", "UPDATE t SET n = 0 WHERE id = 2", "DELETE FROM t WHERE id = 3", "INSERT INTO t VALUES (7, 7)")
    assert sorted([(table, key, what[:5]) for table, key, what in problems(client)]) == [
        ("shop.t", f"id={n}", "node2") for n in (2, 3, 7)
    ]


def test_verify_reports_a_missing_column_and_refuses_an_unknown_table(cluster, client):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, n INT)", f"INSERT INTO t {SIX}")
    assert [errno(client, f"CALL fauna.verify('{name}')") for name in ("shop.T", "shop", "other.t")] == [1105] * 3
    until(lambda: not problems(client), "the table is still being altered")
    with behind_the_back(cluster, "node2") as server:
        run(server, "ALTER TABLE shop.t RENAME COLUMN n TO m")
    found = run(client, "CALL fauna.verify('t')")
    assert [(row[0], row[4], row[6][:5]) for row in found if "cannot read" in row[6]] == [("finding", "shop.t", "node2")]


def test_a_prepared_xa_transaction_has_the_time_of_its_commit(cluster, client):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, n INT)")
    with cluster.connect(database="shop") as other:
        run(other, "XA START 'x'", f"INSERT INTO t {SIX}", "XA END 'x'", "XA PREPARE 'x'")
        assert run(client, "SELECT * FROM t FOR SYSTEM_TIME ALL") == []
        before = now(client)
        run(other, "XA COMMIT 'x'")
    query = f"SELECT COUNT(*), row_start > {before} FROM t FOR SYSTEM_TIME AS OF NOW(6) GROUP BY row_start"
    assert run(client, query) == [(6, 1)]


def test_a_query_node_with_a_wrong_clock_does_not_move_the_chain_into_the_future(cluster, client):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY) SINGLE")
    with behind_the_back(cluster, cluster.primary()) as server:
        run(server, "SET sql_log_bin = 1", f"{CommitStamp(4 * 10**15, 'ahead@h').comment()}INSERT INTO shop.t VALUES (1)")
    until(lambda: run(client, "SELECT * FROM t FOR SYSTEM_TIME AS OF NOW(6)"), "the row is in the future")


def test_the_console_has_history(cluster, client):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, n INT)", f"INSERT INTO t {SIX}")
    api = Client(cluster.nodes()["query1"]["http_port"]).logged_in()
    assert "history" not in api.ok("GET", "/api/me")["lacks"]
    assert api.ok("GET", "/api/history?table=shop.t&key=1") and api.ok("POST", "/api/proofs", {"block": 1})
    assert [row[4:6] for row in api.rows("CALL fauna.commits(1)") if row[0] == "commit"] == [["shop", "t"]]


def test_later_rows_do_not_get_the_ids_of_restored_ones(client):
    run(client, "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v INT)", "INSERT INTO t (v) VALUES (1), (2), (3), (4)")
    then = now(client)
    run(client, "TRUNCATE t", "INSERT INTO t (v) VALUES (100)", f"FLASHBACK TABLE t TO TIMESTAMP {then}")
    assert run(client, "REPLACE INTO t (v) VALUES (5)", "SELECT v FROM t ORDER BY id") == [(n,) for n in range(1, 6)]


def test_a_dry_run_shows_a_conflicting_row_that_has_moved_or_was_respelled(client):
    run(client, "CREATE TABLE t (id CHAR(1) PRIMARY KEY, k INT NOT NULL) PARTITION BY KEY (k)")
    [(name,)] = run(client, "INSERT INTO t VALUES ('b', 0)", "SELECT @@last_commit")
    for id_, k in [("B", 0), *[("b", k) for k in range(1, 7)]]:
        shown = run(client, f"UPDATE t SET id = '{id_}', k = {k}", f"FLASHBACK TRANSACTION '{name}' DRY RUN")
        assert [json.loads(row[5]) for row in shown if row[0] == "conflict"] == [{"id": id_, "k": k}]


def test_a_dry_run_shows_a_row_that_changed_its_shard_once(client):
    run(
        client, "CREATE TABLE t (id INT PRIMARY KEY, k INT) PARTITION BY KEY (k)", "INSERT INTO t SELECT seq, seq FROM seq_1_to_8"
    )
    [(name,)] = run(client, "UPDATE t SET k = k + 21", "SELECT @@last_commit")
    for kind in ("change", "conflict"):
        shown = run(client, f"FLASHBACK TRANSACTION '{name}' DRY RUN")[2:]
        assert [(row[0], row[3]) for row in shown] == [(kind, "UPDATE")] * 8
        assert sorted(tuple(json.loads(row[5]).values()) for row in shown) == run(client, "SELECT * FROM t ORDER BY id")
        run(client, "UPDATE t SET k = k + 21")


def test_an_open_stream_returns_every_acknowledged_commit(cluster, client):
    [(position, _)] = run(client, "CREATE TABLE t (id INT PRIMARY KEY)", "CALL fauna.changes('now', 9, 0)")
    with cluster.connect() as other:
        for number in range(8):
            run(other, f"INSERT INTO shop.t VALUES ({number})")
            [(position, event)] = run(client, f"CALL fauna.changes('{position}', 9, 0)")
            assert json.loads(event)["after"] == {"id": number}


def test_flashback_finds_a_key_that_was_reused_under_another_shard_key(client):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, k INT NOT NULL) PARTITION BY KEY (k)", "INSERT INTO t VALUES (1, 0)")
    [(name,)] = run(client, "DELETE FROM t", "SELECT @@last_commit")
    for other in range(1, 7):
        run(client, f"INSERT INTO t VALUES (1, {other})", f"FLASHBACK TRANSACTION '{name}' DRY RUN")
        with pytest.raises(pymysql.MySQLError, match=r"1020.*shop\.t\(id=1\)"):
            run(client, f"FLASHBACK TRANSACTION '{name}'")
        run(client, "DELETE FROM t")
    assert run(client, f"FLASHBACK TRANSACTION '{name}'", "SELECT * FROM t") == [(1, 0)]


# ── a period in which a ledger had copied only a part of a table ──


@contextmanager
def without_copies(cluster):
    """Stop all ledgers. They copy nothing of what is altered meanwhile until the end."""
    stopped = []
    try:
        for path in cluster.directory.glob("*/data/ledger.socket"):
            with closing(LedgerConnection.local(str(path))) as ledger:
                stopped.append(ledger.call("status")["pid"])
            os.kill(stopped[-1], signal.SIGSTOP)
        yield
    finally:
        for pid in stopped:
            os.kill(pid, signal.SIGCONT)


def _await_copies(client) -> None:
    until(lambda: not problems(client), "a copy has not ended", 120)


def _values(count: int, form: str = "({0}, {0})") -> str:
    return ", ".join([form.format(number) for number in range(1, count + 1)])


def _warnings(client, statement: str) -> set[int]:
    return {number for _, number, _ in run(client, statement, "SHOW WARNINGS")}


def test_a_transaction_on_a_row_that_was_not_copied_is_not_undone_in_part(cluster, client):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, v INT)", "CREATE TABLE archive (id INT PRIMARY KEY, v INT) SINGLE")
    run(client, f"INSERT INTO t VALUES {_values(20)}")
    assert not _warnings(client, "CALL fauna.commits(1)")
    with without_copies(cluster):
        run(client, "ALTER TABLE t MODIFY v DECIMAL(12, 2)")
        begin = now(client)
        for key in range(1, 9):  # with two shards, some of these rows are on the archive's shard and some are not
            run(client, "BEGIN", f"INSERT INTO archive VALUES ({key}, {key})", f"DELETE FROM t WHERE id = {key}", "COMMIT")
        run(client, "INSERT INTO archive VALUES (99, 99)")
    _await_copies(client)
    *partial, whole = [each["source"]["txId"] for each in events(client, begin, "shop.archive")]
    assert len(partial) == 8
    for name in partial:
        assert [errno(client, f"FLASHBACK TRANSACTION '{name}'{mode}") for mode in (" DRY RUN", "")] == [1525, 1525]
    run(client, f"FLASHBACK TRANSACTION '{whole}'")
    assert run(client, "SELECT id FROM archive UNION ALL SELECT id FROM t ORDER BY 1") == [(key,) for key in range(1, 21)]
    assert errno(client, f"FLASHBACK TABLE t TO TIMESTAMP {begin}") == 1525
    assert _warnings(client, "CALL fauna.history('t', 1)") == _warnings(client, "CALL fauna.commits(50)") == {1525}
    assert not _warnings(client, "CALL fauna.history('archive', 1)") | _warnings(client, "CALL fauna.commits(1)")


def test_a_client_that_writes_before_the_end_of_a_resharding_step_is_logged_stays_in_the_stream(cluster, client):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY) SINGLE")
    begin = now(client)
    with behind_the_back(cluster, cluster.primary()) as server:
        run(server, "SET sql_log_bin = 1", "BEGIN", *schema.sending({"phase": schema.MOVING}), "COMMIT")
    run(client, "INSERT INTO t VALUES (1)", "CREATE TABLE later (id INT)")
    assert [each["after"] for each in events(client, begin, "shop.t")] == [{"id": 1}]


def _replayed(found: list[dict]) -> list[tuple]:
    """Apply events strictly: each must find the row that its `before` shows."""
    held = {}
    for each in found:
        if each["op"] == "t":
            held.clear()
        elif each["op"] != "ddl":
            assert held.pop(str(each["key"]), None) == each["before"]
            held |= {str(each["key"]): each["after"]} if each["after"] else {}
    return sorted([tuple(row.values()) for row in held.values()], key=repr)


@pytest.mark.long
def test_a_stream_has_the_rows_that_were_copied_or_moved_during_resharding():
    keys = {"numbered": "id INT PRIMARY KEY", "named": "id VARCHAR(9) PRIMARY KEY", "keyless": "id INT"}
    tables = [*keys, "everywhere", "untouched"]
    with started(1, 2) as cluster, cluster.connect() as client:
        run(client, "CREATE DATABASE shop", "USE shop", *[f"CREATE TABLE {name} ({key}, v INT)" for name, key in keys.items()])
        run(client, "CREATE TABLE everywhere (id INT PRIMARY KEY, v INT) BROADCAST", "CREATE TABLE untouched LIKE numbered")
        run(client, *[f"INSERT INTO {name} VALUES {_values(300)}" for name in tables])
        _await_copies(client)
        begin, followed = now(client), events(client, "'start'", "shop.numbered")
        for resharding, change in (
            (lambda: cluster.run("add-shard"), "MODIFY v VARCHAR(9)"),
            (lambda: cluster.run("move", "0-3999", "--to", "1"), "ADD z INT DEFAULT (1 + RAND() * 9)"),
        ):
            # The session keeps this stream open, so the stream has to notice the new shard.
            position = client.escape(run(client, "CALL fauna.changes('now', 1, 0, 'shop.numbered')")[0][0])
            with without_copies(cluster):
                run(client, *[f"ALTER TABLE {name} {change}" for name in tables[:-1]])
                resharding()
            _await_copies(client)
            followed += events(client, position, "shop.numbered")
            assert _replayed(followed) == rows(client, "SELECT * FROM numbered")
            for name in tables:
                assert _replayed(events(client, "'start'", f"shop.{name}")) == rows(client, f"SELECT * FROM {name}"), name
        assert events(client, begin, "shop.untouched") == []
        found = events(client, begin, "shop.numbered")
        place = next(at for at, each in enumerate(found) if each["op"] == "c" and each["source"]["user"] == "resharding")
        assert events(client, f"'{found[place]['position']}'", "shop.numbered") == found[place + 1 :]
        assert errno(client, f"CALL fauna.change_proof('{found[place]['position']}')") == 1236


# ── blocks and checkpoints ──


def test_the_blocks_lead_to_the_heads_of_a_checkpoint(client):
    values = [os.urandom(400_000) for _ in range(12)]
    inserts = [f"INSERT INTO t VALUES ({number}, X'{value.hex()}')" for number, value in enumerate(values)]
    run(client, "CREATE TABLE t (id INT PRIMARY KEY, b LONGBLOB)", "BEGIN", *inserts, "COMMIT")
    heads, signed = run(client, "CALL fauna.chain_heads()"), checkpoint.parse(run(client, "CALL fauna.checkpoint()")[0][0])
    for shard, height, head, _, database, *_ in heads:
        previous = genesis(database, shard)
        for number, (found, *_, header, _) in enumerate(run(client, f"CALL fauna.blocks({shard}, 1, 0, 0)"), 1):
            assert (found, decode_header(header).previous) == (number, previous)
            previous = block_hash(header)
        assert (found, previous.hex(), previous) == (height, head, signed.head_of(shard).head)
        parts = run(client, f"CALL fauna.blocks({shard}, {height}, 1, 0)")
        assert [(row[0], row[1], bool(row[3])) for row in parts] == [(height, part, not part) for part in range(parts[0][2])]
    sealed = b"".join(payloads(client))
    assert [sealed.count(value) for value in values] == [1] * len(values)


def test_a_client_waits_for_the_next_block(cluster, client):
    run(client, "CREATE TABLE t (id INT PRIMARY KEY)")
    settled_us = run(client, "CALL fauna.chain_heads()")[0][5]
    with cluster.connect() as other, ThreadPoolExecutor(1) as pool:
        waiting = pool.submit(run, other, f"CALL fauna.chain_heads({settled_us}, 60000)")
        assert max([row[3] for row in run(client, f"CALL fauna.chain_heads({settled_us}, 500)")]) <= settled_us
        assert not waiting.done()
        run(client, "INSERT INTO t VALUES (1)")
        assert max([row[3] for row in waiting.result(30)]) > settled_us


def test_all_query_nodes_list_the_same_checkpoints(cluster, client):
    query = "SELECT checkpoint FROM fauna.checkpoints ORDER BY made_at"
    with query_node(cluster, "other") as other:
        made = [run(client, "CALL fauna.checkpoint()")[0], other.query("CALL fauna.checkpoint()")[0]]
        assert run(client, query)[-2:] == made == list(other.query(query))[-2:]


def test_only_a_signed_checkpoint_becomes_the_origin(cluster, client):
    [(text,)], before = run(client, "CALL fauna.checkpoint()"), run(client, "CALL fauna.origin()")
    signed = checkpoint.parse(text)
    assert errno(client, f"CALL fauna.origin('{text.replace(signed.database, signed.database[::-1])}')") == 1105
    run(client, "CREATE OR REPLACE USER reader IDENTIFIED BY 'secret'", "GRANT SELECT ON *.* TO reader")
    with cluster.connect(user="reader", password="secret") as reader:
        assert (errno(reader, f"CALL fauna.origin('{text}')"), run(reader, "CALL fauna.origin()")) == (1227, before)
        run(client, "CREATE TABLE t (id INT PRIMARY KEY)", "BEGIN", "INSERT INTO t VALUES (1)")
        assert errno(client, f"CALL fauna.origin('{text}')") == 1179
        run(client, "ROLLBACK", f"CALL fauna.origin('{text}')")
        assert run(reader, "CALL fauna.origin()")[0][::2] == (signed.database, signed.key_id)
    run(client, "DROP USER reader")


def test_a_follower_is_refused_before_it_creates_anything(cluster, tmp_path, capsys):
    ports = "--port", "0", "--http", "off"
    assert main(["follow", f"mysql://root:{PASSWORD}@127.0.0.1:{cluster.port}", "--data", str(tmp_path / "copy"), *ports]) != 0
    assert "is a cluster" in capsys.readouterr().err and not list(tmp_path.rglob("*.db"))
