"""Initial SQL on a cluster."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from fauna.cluster.local import local_cluster as description
from fauna.cluster.local.faults import restart_query_nodes
from tests.harness.local_cluster import LocalCluster, until

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]
SCHEMA = """CREATE DATABASE shop; USE shop;
CREATE USER app IDENTIFIED BY 'app password';
CREATE TABLE items (id INT PRIMARY KEY) PARTITION BY KEY (id);
INSERT INTO items VALUES (1), (2), (3), (4);
"""


@pytest.mark.parametrize("shards", [1, 2])
def test_a_failed_script_is_undone_and_a_completed_one_never_repeated(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, shards: int
) -> None:
    (scripts := tmp_path / "init").mkdir()
    (scripts / "1.sql").write_text(SCHEMA)
    (scripts / "2.sql").write_text("INSERT INTO shop.items VALUES (4)")
    monkeypatch.setenv("FAUNADB_INIT_SQL", str(scripts))
    cluster = LocalCluster(tmp_path / "cluster", shards)
    log = cluster.directory / "query1" / "log"
    with ThreadPoolExecutor(1) as thread:
        starting = thread.submit(cluster.run, "up", "--nodes", "2")
        try:
            until(lambda: starting.done() or log.exists() and "2.sql', line 1: ERROR 1062" in log.read_text(), "no failure", 300)
            (scripts / ".2.sql").write_text("INSERT INTO shop.items VALUES (5)")
            (scripts / ".2.sql").rename(scripts / "2.sql")  # the supervisor keeps restarting the query node
            starting.result()
            assert "ERROR 1062" in log.read_text() and "Traceback" not in log.read_text()
            with cluster.connect() as connection, connection.cursor() as cursor:
                cursor.execute("SELECT id FROM shop.items ORDER BY id")
                assert [row[0] for row in cursor.fetchall()] == [1, 2, 3, 4, 5]
                cursor.execute("DROP DATABASE shop")
            assert restart_query_nodes(description.LocalCluster.load(cluster.directory)) == ["query1"]
            with cluster.connect() as connection, connection.cursor() as cursor:
                assert cursor.execute("SHOW DATABASES LIKE 'shop'") == 0
        finally:
            cluster.run("down")
