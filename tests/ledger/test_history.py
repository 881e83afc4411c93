"""A ledger's history is the source's, or an error: its times, its gaps, and what reads and streams make of them."""

from __future__ import annotations

import json
import re
import time
from bisect import bisect_right
from contextlib import closing
from datetime import datetime, timedelta
from random import Random
from typing import Any

import pymysql
import pytest

from tests.harness.server import Server
from tests.ledger.pair import Pair, ask, followed, lagging, purge, rows, run

TABLE = "CREATE TABLE t (id INT PRIMARY KEY, n INT); INSERT INTO t VALUES (1, 0), (2, 0);"
_UTC = "SET time_zone = '+00:00'"
_DDL = (
    "ALTER TABLE t ADD c{0} INT DEFAULT {0}", "ALTER TABLE t ADD u{0} CHAR(36) DEFAULT (NOW(6))", "CREATE INDEX i{0} ON t (n)",
    "ALTER TABLE t MODIFY n DECIMAL(2{1}, 0)", "ALTER TABLE t ADD at{0} DATETIME(6) DEFAULT NOW(6)", "TRUNCATE t",
    "CREATE TABLE x LIKE t; INSERT INTO x SELECT * FROM t WHERE id > 2; RENAME TABLE t TO y, x TO t; DROP TABLE y",
)  # fmt: skip


class Oracle:
    """The states of the source's table, each with a time before its statement began and one after it ended."""

    def __init__(self, connection: pymysql.Connection) -> None:
        self._connection, self.states = connection, list[Any]()
        self.began, self.ended = list[datetime](), list[datetime]()

    def now(self) -> datetime:
        return ask(self._connection, "SELECT NOW(6)")[0][0]

    def run(self, script: str) -> None:
        for sql in script.split(";"):
            self.began.append(self.now())
            ask(self._connection, sql)
            self.ended.append(self.now())
            self.states.append(ask(self._connection, "SELECT * FROM t ORDER BY id"))

    def possible(self, at: datetime, precision: timedelta) -> list[Any]:
        return self.states[max(bisect_right(self.ended, at - precision) - 1, 0) : bisect_right(self.began, at + precision)]


@pytest.mark.parametrize("seed", [0, *[pytest.param(seed, marks=pytest.mark.long) for seed in range(1, 5)]])
def test_any_instant_has_the_rows_of_the_source_or_is_an_error(source: Server, seed: int) -> None:
    random, precision = Random(seed), timedelta(seconds=0.2 if "mysql" in source.name else 1.05)
    run(source, TABLE)
    with followed(source) as pair, closing(source.connect(database="d", init_command=_UTC)) as connection:
        oracle, vouched = Oracle(connection), list[datetime]()
        pair.catch_up()
        oracle.run("DO 0")
        outages = ["kill", "purge", "ddl", "none"] * (2 if seed else 1)
        for outage in random.sample(outages, len(outages)):
            if outage != "none":
                pair.ledger.kill()
            for _ in range(4):
                key, number = random.randrange(6), len(oracle.states)
                if outage in ("ddl", "none") and random.random() < 0.5:
                    oracle.run(random.choice(_DDL).format(number, number % 10))
                oracle.run(f"REPLACE INTO t (id, n) VALUES ({key}, {number}); DELETE FROM t WHERE id = {(key + 3) % 6}")
                time.sleep(random.random() * (0.8 if seed or outage == "kill" else 0.1))
                vouched += [oracle.now()] * (outage == "kill")
            if outage == "purge":
                purge(source)
            if outage != "none":
                pair.ledger.restart()
            pair.must_be_equal()
        with closing(pair.ledger.connect(database="d", init_command=_UTC)) as reader:
            first, span = oracle.ended[0], oracle.now() - oracle.ended[0]
            blocks = [at for (at,) in ask(reader, "SELECT time FROM fauna.blocks") if at > first]
            for at in [*vouched, *blocks, *[first + span * random.random() for _ in range(200)]]:
                try:
                    found = ask(reader, "SELECT * FROM t FOR SYSTEM_TIME AS OF %s ORDER BY id", (at,))
                except pymysql.MySQLError as problem:
                    assert problem.args[0] in (1525, 1146) and at not in vouched, (at, problem)
                else:
                    assert found in oracle.possible(at, precision), at
        assert copy_of(pair, "start") == {row[0]: len(row) for row in oracle.states[-1]}


def events_after(pair: Pair, position: str) -> list[dict[str, Any]]:
    found = []
    with closing(pair.ledger.connect()) as connection:
        while (batch := ask(connection, "CALL fauna.changes(%s, 1000, 0, 'd.t')", (position,)))[0][1] is not None:
            found, position = found + [json.loads(event) for _, event in batch], batch[-1][0]
    return found


def copy_of(pair: Pair, position: str) -> dict[int, int]:
    """Apply a stream, and return the number of columns of each row."""
    copied: dict[int, int] = {}
    for event in events_after(pair, position):
        if event["op"] == "t":
            copied.clear()
        elif event["op"] == "d":
            del copied[event["key"]["id"]]
        elif event["op"] != "ddl":
            copied[event["key"]["id"]] = len(event["after"])
    return copied


def test_commits_during_an_outage_keep_their_times(pair: Pair) -> None:
    pair.follow(TABLE)
    with lagging(pair):
        time.sleep(1)
        run(pair.source, "UPDATE t SET n = 1")
        ((committed,),) = pair.source.query("SELECT UNIX_TIMESTAMP(NOW(6))")
        time.sleep(1.5)
    ((dated,),) = rows(pair, "SELECT UNIX_TIMESTAMP(MAX(row_start)) FROM t FOR SYSTEM_TIME ALL")
    assert dated < committed + 1 and rows(pair, "SELECT SUM(n) FROM t FOR SYSTEM_TIME AS OF NOW(6)") == ((2,),)


def test_nothing_shows_the_values_of_a_gap(pair: Pair) -> None:
    pair.follow(TABLE)
    ((before,),), ((position, _),) = rows(pair, "SELECT NOW(6)"), rows(pair, "CALL fauna.changes('now', 1, 0)")
    pair.follow("UPDATE t SET n = 1 WHERE id = 1; ALTER TABLE t ADD u CHAR(36) DEFAULT (NOW(6))", may_copy=True)
    true = {value for (value,) in pair.source.query("SELECT u FROM d.t")}
    assert {value for (value,) in rows(pair, "SELECT u FROM t FOR SYSTEM_TIME ALL")} - {None} == true
    assert {row[-1] for row in rows(pair, "CALL fauna.history('t', 1)")} - {None} == true
    with pytest.raises(pymysql.MySQLError, match="1525"):
        rows(pair, f"SELECT * FROM t FOR SYSTEM_TIME BETWEEN '{before}' AND NOW(6)")
    batch = rows(pair, f"CALL fauna.changes('{position}', 1000, 0, 'd.t')")
    assert json.loads(batch[0][1])["after"] == {"id": 1, "n": 1}
    with pytest.raises(pymysql.MySQLError, match="1236.*has a gap") as refusal:
        events_after(pair, batch[-1][0])
    resumed = events_after(pair, re.findall(r"use the position ([\d.]+)", str(refusal.value))[0])
    assert [each["op"] for each in resumed if each["op"] != "ddl"] == ["t", "r", "r"]
    assert {each["after"]["u"] for each in resumed if each["after"]} == true and copy_of(pair, "start") == {1: 3, 2: 3}


def test_a_stream_passes_a_migration_that_the_comparison_confirms(pair: Pair) -> None:
    pair.follow(TABLE)
    ((position, _),) = rows(pair, "CALL fauna.changes('now', 1, 0)")
    pair.follow("ALTER TABLE t ADD m INT DEFAULT 4; UPDATE t SET n = 1 WHERE id = 1")
    assert [each["op"] for each in events_after(pair, position)] == ["ddl", "t", "r", "r", "u"]


@pytest.mark.long
def test_a_change_that_is_never_logged_opens_a_gap_back_to_the_last_comparison(source: Server) -> None:
    run(source, TABLE)
    with followed(source) as pair:
        pair.catch_up()
        run(source, "SET sql_log_bin = 0; UPDATE t SET n = 1; CREATE TABLE hidden (n INT)")
        ((changed,),) = rows(pair, "SELECT NOW(6)")
        pair.wait(lambda status: status["copies"] != "1")
        pair.must_be_equal()
        with pytest.raises(pymysql.MySQLError, match="1525"):
            rows(pair, f"SELECT * FROM t FOR SYSTEM_TIME AS OF '{changed}'")
