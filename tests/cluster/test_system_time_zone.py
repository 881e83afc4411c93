"""An ALTER TABLE that converts times in the zone SYSTEM is never replayed in another zone."""

import pytest
from pymysql import MySQLError

from fauna.cli import main
from fauna.cluster.mariadb.sql import ServerFailed
from fauna.ddl.mariadb.system_zone import replicated_check
from tests.cluster.chain.conftest import started
from tests.cluster.chain.support import now
from tests.cluster.replica_group import NEEDS_PROGRAMS, three_nodes, until
from tests.router.shards.support import run

pytestmark = NEEDS_PROGRAMS

BERLIN = "CET-1CEST,M3.5.0,M10.5.0/3"
NOON = "2026-07-01 12:00:00"


@pytest.mark.long
@pytest.mark.parametrize("shards", [1, 2])
def test_a_restore_in_another_zone_is_refused(shards, monkeypatch, tmp_path, capsys):
    monkeypatch.setenv("TZ", BERLIN)
    backup = str(tmp_path / "backup")
    with started(shards, 2) as cluster, cluster.connect() as client:
        run(client, "CREATE DATABASE d", "USE d", "CREATE TABLE t (id INT PRIMARY KEY, ts TIMESTAMP NULL)")
        run(client, *[f"INSERT INTO t VALUES ({number}, '{NOON}')" for number in range(6)])
        assert main(["backup", backup, "--data", str(cluster.directory)]) == 0
        run(client, "ALTER TABLE t MODIFY ts DATETIME", "ALTER TABLE t ADD added DATETIME DEFAULT NOW()")
        for when in ("", f"FOR SYSTEM_TIME AS OF {now(client)}"):
            assert run(client, f"SELECT DISTINCT CAST(ts AS CHAR) FROM t {when}") == [(NOON,)]
        assert main(["backup", backup, "--data", str(cluster.directory)]) == 0
    restore = ["restore", backup, "--data", str(tmp_path / "node"), "--shard", "0"]
    monkeypatch.setenv("TZ", "UTC")
    assert main(restore) == 1 and "set TZ" in capsys.readouterr().err
    monkeypatch.setenv("TZ", BERLIN)
    assert main(restore) == 0


@pytest.mark.long
def test_the_check_of_the_zone_works_while_the_table_is_locked(monkeypatch):
    monkeypatch.setenv("TZ", BERLIN)
    with started(1, 2) as cluster, cluster.connect() as client:
        run(client, "CREATE DATABASE d", "USE d", "CREATE TABLE t (id INT PRIMARY KEY, ts TIMESTAMP NULL)")
        run(client, f"INSERT INTO t VALUES (1, '{NOON}')", "ALTER TABLE t ADD added DATETIME DEFAULT SYSDATE()")
        run(client, "LOCK TABLES t WRITE", "ALTER TABLE t MODIFY ts DATETIME", "UNLOCK TABLES")
        assert run(client, "SELECT CAST(ts AS CHAR), ABS(TIMESTAMPDIFF(MINUTE, added, NOW())) < 10 FROM t") == [(NOON, 1)]


@pytest.mark.long
def test_a_replica_in_another_zone_copies_the_converted_rows(monkeypatch):
    with three_nodes() as nodes:
        replica = min(nodes.running.keys() - {nodes.open(members=3)})
        nodes.stop(replica)
        monkeypatch.setenv("TZ", "EST5")
        nodes.start(replica)
        nodes.open(members=3)
        with nodes.client() as client:
            client.query("CREATE DATABASE d")
            client.query("CREATE TABLE d.t (id INT PRIMARY KEY, ts TIMESTAMP NULL)")
            client.query(f"INSERT INTO d.t VALUES (1, '{NOON}')")
            for step in replicated_check():
                client.query(step.text)
            client.query("ALTER TABLE d.t MODIFY ts DATETIME")

        def converted():
            try:
                sql = nodes.server(replica).sql
                return "datetime" in sql.run("SHOW CREATE TABLE d.t")[0]["Create Table"] and sql.run("SELECT ts FROM d.t")
            except MySQLError, ServerFailed:
                return None

        assert [str(row["ts"]) for row in until(converted, 120, "the replica has the new definition")] == [NOON]
