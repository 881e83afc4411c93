"""A replayed transaction keeps its rows, its GTID and its stamp."""

import re
import subprocess

import pytest

from fauna.cluster.chain.stamp import CommitStamp, stamps_in
from fauna.cluster.mariadb.relay_logs import _replayed
from fauna.cluster.mariadb.sequence_replay import with_merged_sequence_rows
from tests.harness import mariadb

OPTIONS = ("--log-bin=binlog", "--binlog-format=ROW", "--binlog-row-metadata=FULL", "--gtid-strict-mode=ON")
STAMP = CommitStamp(7, "a@h", tag="1f")
SCHEMA = (
    "CREATE OR REPLACE DATABASE d", "USE d", "CREATE SEQUENCE s NOCACHE", "CREATE SEQUENCE r CACHE 2",
    "CREATE TABLE t (id INT PRIMARY KEY, n INT)", "CREATE TABLE log (id INT PRIMARY KEY)",
    "CREATE TRIGGER logged AFTER UPDATE ON t FOR EACH ROW INSERT INTO log VALUES (NEXTVAL(r))",
    "INSERT INTO t VALUES (-1, 0), (-2, 0), (-3, 0)",
)  # fmt: skip


@pytest.fixture(scope="module")
def servers():
    if not mariadb.available():
        pytest.skip("MariaDB is not installed")
    with mariadb.start(*OPTIONS) as source, mariadb.start(*OPTIONS) as target:
        yield source, target


def binlog(server):
    path = server.query("SELECT @@log_bin_basename")[0][0]
    return subprocess.run(["mariadb-binlog", "--no-defaults", f"{path}.000001"], capture_output=True, check=True).stdout


def state(server):
    transactions = re.split(rb"\tGTID (?=0-)", binlog(server))[1:]
    stamps = [
        (text.split()[0], [stamp for line in text.splitlines() for stamp in stamps_in(line.removeprefix(b"#Q> "))])
        for text in transactions
    ]
    return stamps, [server.query(f"SELECT * FROM d.{name}") for name in ("t", "log", "s", "r")]


@pytest.mark.parametrize(
    "statements",
    [
        "INSERT INTO t VALUES (NEXTVAL(s), 1)",
        "INSERT INTO t SELECT NEXTVAL(s), NEXTVAL(r) FROM seq_1_to_2000",
        "UPDATE t SET n = NEXTVAL(s)",
        "SELECT NEXTVAL(s)",
        "SELECT NEXTVAL(s), NEXTVAL(r) FROM t",
        "BEGIN; DELETE FROM t LIMIT 1; INSERT INTO t VALUES (NEXTVAL(s), 1), (NEXTVAL(s), 2); SAVEPOINT a; UPDATE t SET n = 5; COMMIT",
        "BEGIN; INSERT INTO t VALUES (NEXTVAL(s), 1), (NEXTVAL(s), 2); ROLLBACK",
        "CREATE VIEW v AS SELECT 1 AS `\nSTART TRANSACTION\nBINLOG '\nx\ny`",
        "ALTER SEQUENCE s RESTART 50",
    ],
)
def test_statements_with_sequences(servers, statements):
    source, target = servers
    for server in servers:
        server.query("RESET MASTER")
    with source.connect(autocommit=True) as client:
        stamp = STAMP.comment() * statements.startswith(("INSERT", "UPDATE"))
        for sql in (*SCHEMA, *(stamp + statements).split("; "), "INSERT INTO log VALUES (-1)"):
            client.cursor().execute(sql)
    script = b"".join(with_merged_sequence_rows(_replayed(binlog(source).splitlines(True))))
    login = [f"--host={target.host}", f"--port={target.port}", "--user=root", f"--password={target.password}"]
    done = subprocess.run(["mariadb", "--no-defaults", "--binary-mode", *login], input=script, capture_output=True, check=False)
    assert done.returncode == 0, done.stderr[-300:]
    assert state(target) == state(source)
