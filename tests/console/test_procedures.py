"""CALL fauna.commits and fauna.backup_runs, from which the console draws its history and its backups."""

from __future__ import annotations

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pymysql
import pytest

from tests.harness import faunadb
from tests.harness.local_cluster import until
from tests.harness.server import Server


@pytest.fixture(scope="module")
def server() -> Iterator[Server]:
    with faunadb.start("--shards", "2") as started:
        yield started


def run(server: Server, database: str, *statements: str) -> None:
    server.query(f"CREATE DATABASE IF NOT EXISTS {database}")
    with server.connect(database=database) as connection, connection.cursor() as cursor:
        for statement in statements:
            cursor.execute(statement)


def commits(server: Server, *arguments: Any, **login: Any) -> list[tuple[str, int, int]]:
    rows = server.query(f"CALL fauna.commits({', '.join(['%s'] * len(arguments))})", arguments, **login)
    return [row[5:8] for row in rows if row[0] == "commit"]


def test_commits_name_tables_rows_and_definitions_newest_first(server: Server) -> None:
    run(
        server, "a", "CREATE TABLE t (id INT PRIMARY KEY, n INT)", "CREATE TABLE b (id INT PRIMARY KEY) BROADCAST",
        "INSERT INTO t VALUES " + ",".join(f"({n}, 0)" for n in range(3000)), "INSERT INTO b VALUES (1), (2)",
        "UPDATE t SET n = 1 WHERE id < 7", "TRUNCATE b", "DROP TABLE b",
    )  # fmt: skip
    assert commits(server, 100, "a") == [
        ("b", 0, 1),
        ("b", 0, 1),
        ("t", 7, 0),
        ("b", 2, 0),
        ("t", 3000, 0),
        ("b", 0, 1),
        ("t", 0, 1),
    ]
    assert commits(server, 2, "a", "t") == [("t", 7, 0), ("t", 3000, 0)]
    assert commits(server, 9, "a", "t", "nobody") == []
    assert len(commits(server, 9, "a", "t", "root")) == 3


def test_a_table_keeps_its_commits_through_a_rename_and_their_changes_end_with_them(server: Server) -> None:
    run(
        server, "r", "CREATE TABLE t (id INT)", "INSERT INTO t VALUES (1), (2)", "INSERT INTO t VALUES (3)", "RENAME TABLE t TO u"
    )
    assert commits(server, 9, "r", "u") == [("u", 0, 1), ("t", 1, 0), ("t", 2, 0), ("t", 0, 1)]
    time = str(server.query("CALL fauna.commits(9, 'r', 'u')")[3][1])
    position = server.query("SELECT position FROM fauna.changes WHERE time = %s", (time,))[0][0].partition(".")[0] + ".0"
    assert len(server.query("CALL fauna.changes(%s, 9, 0, NULL, %s)", (position, time))) == 2


@pytest.mark.parametrize(
    ("held", "wanted", "kind"),
    [
        ("SELECT * FROM t FOR UPDATE", "DELETE FROM t", "row"), ("SELECT * FROM t FOR UPDATE", "ALTER TABLE t ADD n INT", "row"),
        ("LOCK TABLES t READ", "DELETE FROM t", "table"), ("DO GET_LOCK('job', 0)", "DO GET_LOCK('JOB', 300)", "named"),
    ],
)  # fmt: skip
def test_lock_waits_name_the_holder(server: Server, held: str, wanted: str, kind: str) -> None:
    run(server, "w", "CREATE OR REPLACE TABLE t (id INT PRIMARY KEY)", "INSERT INTO t VALUES (1)")
    with server.connect(database="w") as waiter, ThreadPoolExecutor() as threads:
        with server.connect(database="w") as holder:
            holder.begin()
            holder.cursor().execute(held)
            waiting = threads.submit(waiter.cursor().execute, wanted)
            expected = ((waiter.thread_id(), holder.thread_id(), kind),)
            until(lambda: server.query("CALL fauna.lock_waits()") == expected, "the wait is not listed")
        waiting.result()
    assert not server.query("CALL fauna.lock_waits()")


def test_pages_list_every_transaction_once(server: Server) -> None:
    inserts = [f"INSERT INTO t VALUES ({n})" + (f", ({-n}), ({n + 1000})" if n % 3 == 0 else "") for n in range(1, 601)]
    run(server, "p", "CREATE TABLE t (id INT PRIMARY KEY)", *inserts[:300], "CREATE TABLE u (id INT)", *inserts[300:])
    found, end = [], None
    for _ in range(2):
        rows = server.query("CALL fauna.commits(400, 'p', 't', NULL, NULL, %s)", (end and str(end),))
        found += [row[2] for row in rows if row[0] == "commit"]
        end = next((row[1] for row in rows if row[0] == "more"), None)
    expected = server.query("SELECT transaction FROM fauna.changes WHERE `database` = 'p' AND `table` = 't' ORDER BY time DESC")
    assert (found, end) == (list(dict.fromkeys(row[0] for row in expected)), None)


def test_an_account_sees_only_tables_whose_rows_it_may_all_read(server: Server) -> None:
    run(
        server, "s", *[f"CREATE TABLE {name} (id INT PRIMARY KEY)" for name in ("open", "closed", "guarded")],
        "CREATE POLICY own ON guarded USING (id = 1)", "ALTER TABLE guarded ENABLE ROW LEVEL SECURITY",
        "CREATE USER ann IDENTIFIED BY 'a long password'", "GRANT SELECT ON open TO ann", "GRANT SELECT ON guarded TO ann",
        *[f"INSERT INTO {name} VALUES (1), (2)" for name in ("open", "closed", "guarded")],
    )  # fmt: skip
    ann = {"user": "ann", "password": "a long password"}
    assert commits(server, 100, **ann) == [("open", 2, 0), ("open", 0, 1)]
    for table in ("closed", "guarded", "absent"):
        with pytest.raises(pymysql.MySQLError) as refused:
            commits(server, 100, "s", table, **ann)
        assert refused.value.args[0] == 1142


def test_moving_rows_between_shards_is_no_commit_to_the_table(server: Server) -> None:
    run(server, "m", "CREATE TABLE t (id INT PRIMARY KEY)", "INSERT INTO t VALUES " + ",".join(f"({n})" for n in range(50)))
    server.query("CALL fauna.shards_move('0-500', 1)")
    until(lambda: server.query("CALL fauna.shards_status()")[0][0] == "done", "the slots have not moved")
    assert commits(server, 100, "m", "t") == [("t", 50, 0), ("t", 0, 1)]


def test_backup_runs_give_consecutive_spans_and_name_missing_files(server: Server, tmp_path: Path) -> None:
    for number in range(2):
        run(server, "k", f"CREATE TABLE t{number} (id INT)")
        server.query("CALL fauna.backup(%s)", (str(tmp_path),))
        until(lambda: server.query("CALL fauna.backup_status()")[0][0] == "done", "the backup has not ended")
    lost = next(tmp_path.glob("blocks-2-*"))
    lost.unlink()
    full, added = server.query("CALL fauna.backup_runs(%s)", (str(tmp_path),))
    assert (full[1], full[5], added[1]) == ("full", "", "blocks")
    assert full[2] < full[3] == added[2] < added[3]
    assert lost.name in added[5]
    with pytest.raises(pymysql.MySQLError, match="is not a backup"):
        server.query("CALL fauna.backup_runs(%s)", (str(tmp_path / "full-1"),))
