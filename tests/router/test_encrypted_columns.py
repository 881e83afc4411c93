"""ENCRYPTED columns on a cluster: all query nodes with the master key share the wrapped keys."""

from __future__ import annotations

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pymysql
import pytest

from tests.harness import NotAvailable, Server, mariadb
from tests.harness.statements import errno, run
from tests.router.cluster import Cluster, cluster

KEY = "5a" * 32
Pair = tuple[pymysql.Connection, pymysql.Connection]
Nodes = tuple[Cluster, Server, Server]


@pytest.fixture(scope="module")
def nodes() -> Iterator[Nodes]:
    """Provide a cluster whose own query node has no master key, and two more nodes that have it."""
    try:
        server = mariadb.start()
    except NotAvailable as reason:
        pytest.skip(str(reason))
    with server, cluster(server) as found, found.start_node("query2", FAUNADB_MASTER_KEY=KEY) as one:
        with found.start_node("query3", FAUNADB_MASTER_KEY=KEY) as other:
            yield found, one, other


@pytest.fixture
def pair(nodes: Nodes) -> Iterator[Pair]:
    nodes[1].query("CREATE OR REPLACE DATABASE d")
    with nodes[1].connect(database="d", autocommit=True) as one, nodes[2].connect(database="d", autocommit=True) as other:
        run(
            one,
            "CREATE TABLE p (id INT AUTO_INCREMENT PRIMARY KEY, mail VARCHAR(60) ENCRYPTED DETERMINISTIC UNIQUE, "
            "finding TEXT ENCRYPTED, j JSON ENCRYPTED)",
            "INSERT INTO p (mail, finding) VALUES ('ann@x', 'a cold'), ('bo@x', 'a sprain')",
        )
        yield one, other


def test_another_node_reads_and_finds_the_values(nodes: Nodes, pair: Pair) -> None:
    one, other = pair
    assert run(other, "SELECT id, finding FROM p WHERE mail = 'BO@x'") == ((2, "a sprain"),)
    assert errno(other, "INSERT INTO p (mail) VALUES ('Ann@x')") == 1062
    assert errno(other, "INSERT INTO p (j) VALUES ('{')") == 4025
    run(other, "UPDATE p SET id = 7 WHERE id = 1", "CREATE TABLE q SELECT * FROM p", "CREATE TABLE r LIKE p")
    run(other, "INSERT INTO r SELECT * FROM q")
    assert run(one, "SELECT id, mail, finding FROM r ORDER BY id") == ((2, "bo@x", "a sprain"), (7, "ann@x", "a cold"))
    assert not nodes[0].server.query("SELECT 1 FROM d.r WHERE finding LIKE '%cold%' OR mail LIKE '%@x'")
    assert not list(nodes[0].directory.glob("query*/row-keys.db"))


def test_a_new_node_reads_a_large_load(nodes: Nodes, pair: Pair) -> None:
    run(pair[0], f"INSERT INTO p (id, finding) VALUES {', '.join(f'({n}, {n})' for n in range(10, 1210))}")
    with nodes[0].start_node("query4", FAUNADB_MASTER_KEY=KEY) as new, new.connect() as root:
        assert run(root, "SELECT COUNT(*) FROM d.p WHERE finding = CONCAT(id)") == ((1200,),)


def test_nodes_agree_on_the_key_of_a_new_column(pair: Pair) -> None:
    run(pair[0], f"CREATE TABLE u ({', '.join(f'c{n} INT ENCRYPTED DETERMINISTIC' for n in range(20))})")
    with ThreadPoolExecutor(2) as threads:
        list(threads.map(lambda client: run(client, f"INSERT INTO u VALUES ({', '.join('1' * 20)})"), pair))
    assert run(pair[1], f"SELECT COUNT(*) FROM u WHERE {' AND '.join(f'c{n} = 1' for n in range(20))}") == ((2,),)


def test_shredding_reaches_a_node_that_has_cached_the_key(pair: Pair) -> None:
    one, other = pair
    assert run(other, "SELECT finding FROM p ORDER BY id") == (("a cold",), ("a sprain",))
    run(one, "BEGIN", "UPDATE p SET id = 9 WHERE id = 1", "ROLLBACK")
    assert run(one, "CALL fauna.shred('p', 1)")[0][0] == 1
    assert run(other, "SELECT mail, finding FROM p ORDER BY id") == (("ann@x", None), ("bo@x", "a sprain"))
    run(other, "UPDATE p SET finding = 'new' WHERE id = 1", "DELETE FROM p WHERE id = 2")
    assert run(one, "CALL fauna.shred('p', 2)")[0][0] == 1
    assert errno(other, "CALL fauna.shred('p', 2)") == 1032
    assert run(one, "SELECT finding FROM p") == (("new",),)


def test_a_reused_primary_key_gets_its_own_key(pair: Pair) -> None:
    one, other = pair
    run(other, "UPDATE p SET id = 9 WHERE id = 1")
    run(one, "INSERT INTO p (id, finding) VALUES (1, 'other')", "CALL fauna.shred('p', 1)")
    assert run(other, "SELECT id, finding FROM p WHERE id <> 2 ORDER BY id") == ((1, None), (9, "a cold"))


def test_an_account_without_decrypt_gets_masks(nodes: Nodes, pair: Pair) -> None:
    run(pair[0], "CREATE OR REPLACE USER bob IDENTIFIED BY 'pw'", "GRANT SELECT ON d.* TO bob")
    with nodes[2].connect(user="bob", password="pw", database="d") as bob:
        assert run(bob, "SELECT id, finding FROM p WHERE mail = 'ann@x'") == ((1, "<secret>"),)
        assert errno(bob, "CALL fauna.shred('p', 1)") == 1142


def test_a_node_needs_the_clusters_master_key(nodes: Nodes, pair: Pair) -> None:
    with nodes[0].node.connect(database="d", autocommit=True) as root:
        assert run(root, "SELECT id FROM p ORDER BY id") == ((1,), (2,))
        for text in ("SELECT finding FROM p", "INSERT INTO p (finding) VALUES ('x')", "CREATE TABLE u (a INT ENCRYPTED)"):
            assert errno(root, text) == 3185
    with pytest.raises(Exception, match="differs from the one that encrypted columns were written with"):
        nodes[0].start_node("query5", FAUNADB_MASTER_KEY="a5" * 32).stop()


def test_what_mariadb_could_do_only_with_the_keys_is_refused(pair: Pair) -> None:
    run(pair[0], "CREATE TABLE h (id INT PRIMARY KEY, x INT ENCRYPTED) PARTITION BY HASH (id) PARTITIONS 2")
    run(pair[0], "CREATE TABLE e (id INT PRIMARY KEY, x INT ENCRYPTED)")
    for text in (
        "CREATE TABLE u (n INT ENCRYPTED CHECK (n > 0))",
        "ALTER TABLE p ADD CHECK (finding <> '')",
        "CREATE TABLE u (id INT PRIMARY KEY, n INT ENCRYPTED, FOREIGN KEY (id) REFERENCES p (id) ON UPDATE CASCADE)",
        "ALTER TABLE e ADD FOREIGN KEY (id) REFERENCES p (id) ON UPDATE CASCADE",
        "ALTER TABLE p MODIFY finding TEXT NOT ENCRYPTED",
        "ALTER TABLE p ADD n INT ENCRYPTED DEFAULT 1",
        "ALTER TABLE p ADD n TEXT DEFAULT (finding)",
        "ALTER TABLE h EXCHANGE PARTITION p0 WITH TABLE e",
        "CREATE TRIGGER b BEFORE INSERT ON p FOR EACH ROW SET NEW.finding = 'plain'",
        "CALL fauna.rotate_master_key()",
    ):
        assert errno(pair[0], text) == 1235, text


def test_shredding_spares_a_row_whose_key_only_mysql_finds_equal(pair: Pair) -> None:
    one, _ = pair
    run(one, "CREATE TABLE t (k VARCHAR(8) COLLATE utf8mb4_0900_ai_ci PRIMARY KEY, e INT ENCRYPTED)")
    run(one, "INSERT INTO t VALUES ('їх', 1), ('іх', 2)", "CALL fauna.shred('t', 'їх')")
    assert [*run(one, "SELECT k FROM t WHERE e IS NOT NULL")] == [("іх",)]
