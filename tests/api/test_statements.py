"""The statement cases on a server and on `faunadb console`, and what only a database with a chain has."""

from __future__ import annotations

import pytest

import fauna
from fauna.web.api.events import latest_commit
from tests.api.client import Client
from tests.api.statement_cases import *  # noqa: F403

pytestmark = pytest.mark.configurations("api")


def test_a_write_reports_its_commit(api: Client, db: str) -> None:
    assert api.query("SELECT 1")["last_commit"] is None
    commit = api.query("UPDATE t SET v = v + 1", database=db)["last_commit"]
    api.query(f"FLASHBACK TRANSACTION '{commit}'")
    assert api.rows(f"SELECT v FROM {db}.t ORDER BY id") == [["10"], ["20"]]
    versions = api.ok("GET", f"/api/history?table={db}.t&key=1")["results"][0]["rows"]
    assert [(row[0], row[-1]) for row in versions] == [("UPDATE", "10"), ("UPDATE", "11"), ("INSERT", "10")]
    assert versions[1][3] == commit


def test_the_event_stream_reports_commits_and_metrics(api: Client, db: str) -> None:
    with api.events() as events:
        events.next("hello")
        events.next("metrics")
        commit = api.query("INSERT INTO t SELECT seq, 0 FROM seq_3_to_22", database=db)["last_commit"]
        while (event := events.next("commit"))["transaction"] != commit:
            pass
        assert (event["user"], event["changes"]) == ("root@localhost", 20)
    samples = api.ok("GET", "/api/metrics")["samples"]
    assert samples == sorted(samples, key=lambda each: each["time"]) and any(each["statements"] for each in samples)


def test_a_commit_event_counts_all_shards_when_only_one_head_was_seen(api: Client, db: str) -> None:
    commit = api.query("INSERT INTO t SELECT seq, 0 FROM seq_3_to_22", database=db)["last_commit"]
    shard, height = api.rows(f"SELECT shard, height FROM fauna.blocks WHERE transaction = '{commit}'")[0]
    event = latest_commit(lambda sql, values: api.rows(sql.replace("?", "%r") % tuple(values)), {int(shard): int(height)})
    assert (event["transaction"], event["changes"]) == (commit, 20)


def test_the_topology_lists_the_embedded_shards(api: Client) -> None:
    api.query("SET GLOBAL sql_select_limit = 0")
    try:
        found = api.ok("GET", "/api/topology")
    finally:
        api.query("SET GLOBAL sql_select_limit = DEFAULT")
    assert (found["kind"], found["health"]["status"], sum(each["slots"] for each in found["shards"])) == ("embedded", "ok", 16384)


def test_a_script_is_split_with_offsets(root: Client) -> None:
    script = "SELECT 'é;'; -- note\nSELECT 2;\nDELIMITER //\nCREATE PROCEDURE p() BEGIN SELECT 1; END//\nSELECT 2"
    found = root.ok("POST", "/api/split", {"sql": script})["statements"]
    assert [each["sql"].splitlines()[-1] for each in found] == [
        "SELECT 'é;'",
        "SELECT 2",
        "CREATE PROCEDURE p() BEGIN SELECT 1; END",
        "SELECT 2",
    ]
    assert all(script.startswith(each["sql"], each["start"]) for each in found)


def test_a_proof_comes_with_its_checkpoint(api: Client, db: str) -> None:
    [[position]] = api.rows("SELECT position FROM fauna.changes WHERE `database` = ? AND `key` = '{\"id\":2}'", db)
    found = api.ok("POST", "/api/proofs", {"position": position})
    change = fauna.verify_proof(found["proof"], found["checkpoint"], found["public_key"]).change
    assert (change.table_name, change.values_after) == (f"{db}.t", {"id": 2, "v": 20})
    assert api.ask("POST", "/api/proofs", {"position": position, "block": 1}).status == 400


def test_a_script_is_split_by_the_mode_of_each_statement(root: Client) -> None:
    statements = [r"SELECT 'a\';'", r"SELECT 'b\'", "SELECT 'c;\rd\\'"]
    found = root.ok("POST", "/api/split", {"sql": "; ".join(statements), "backslash_escapes": [True, False]})
    assert [each["sql"] for each in found["statements"]] == statements


def test_a_statement_with_rows_reports_its_commit(api: Client, db: str) -> None:
    session = api.session(database=db)
    api.query("CREATE FUNCTION bump() RETURNS INT BEGIN UPDATE t SET v = v + 1; RETURN 1; END", session=session)
    writes = ["UPDATE t SET v = 0", "INSERT INTO t VALUES (5, 5) RETURNING id", "SELECT bump()"]
    assert len({api.query(each, session=session)["last_commit"] for each in writes}) == 3
    api.query("SELECT SQL_CALC_FOUND_ROWS ABS(id) FROM t LIMIT 1", session=session)
    assert api.rows("SELECT FOUND_ROWS()", session=session) == [["3"]]
    api.ok("DELETE", f"/api/sessions/{session}")


def test_a_statement_that_cannot_be_prepared_is_counted(root: Client) -> None:
    assert root.query("SELECT unheard_of + ?", 1e100, inline_errors=True)["error"]["errno"] == 1054
    assert root.rows("SELECT count, errors FROM fauna.statements WHERE statement LIKE '%unheard_of%'") == [["1", "1"]]


def test_a_statement_without_a_session_commits_whatever_the_default(api, db):
    api.rows("SET GLOBAL autocommit = 0")
    try:
        api.rows(f"DELETE FROM {db}.t")
        assert api.rows(f"SELECT COUNT(*) FROM {db}.t") == [["0"]]
    finally:
        api.rows("SET GLOBAL autocommit = 1")


def test_a_replaced_row_has_a_proof_of_its_old_values(api, db):
    for sql in ("CREATE TABLE r (k CHAR PRIMARY KEY, v INT)", "INSERT r VALUES ('a', 1), ('b', 2)", "REPLACE r VALUES ('a', 3)"):
        api.query(sql, database=db)
    position = api.rows(f"CALL fauna.changes('start', 100, 0, '{db}.r')")[-1][0]
    found = api.ok("POST", "/api/proofs", {"position": position})
    assert fauna.verify_proof(found["old_proof"], found["old_checkpoint"]).change.values_before == {"k": "a", "v": 1}
