"""Planner statistics: gathered without being asked for, and in effect on every connection at once."""

from __future__ import annotations

import contextlib
import threading
import time
from collections.abc import Iterator
from pathlib import Path

import apsw
import pytest

from fauna import database
from fauna.session.client_info import ClientInfo
from fauna.session.instance.instance import Instance
from fauna.session.session import Session
from fauna.settings import Settings
from fauna.txn.statistics import StatisticsGatherer
from tests.unit.session.conftest import rows
from tests.unit.session.running import run_on

pytestmark = pytest.mark.configurations("session")

SELECTIVE = "SELECT id FROM t WHERE owner IN (7, 8, 9) AND active = 1"


@pytest.fixture(params=[1, 4])
def session(tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[Session]:
    node = Instance.open(tmp_path, Settings(data=tmp_path, shards=request.param))
    found = Session(node, ClientInfo(1, "root", "localhost", None, False, False, True, 45, {}))
    run_on(found, "CREATE DATABASE d")
    run_on(found, "USE d")
    run_on(found, "CREATE TABLE t (id INT PRIMARY KEY, owner INT, active INT, at INT, KEY (owner), KEY (active), KEY (at))")
    yield found
    node.close()


def fill(session: Session, first: int, rows_per_shard: int, values: str = "seq DIV 4, seq % 500 > 0, seq") -> None:
    last = first + rows_per_shard * len(session.storage.shards)
    run_on(session, f"INSERT INTO t SELECT seq, {values} FROM seq_{first}_to_{last}")


def gather(session: Session) -> None:
    gatherer = StatisticsGatherer(lambda: session.storage.shards, lambda: session.storage.catalog)
    for _ in range(5):
        gatherer.refresh()


def key_of(session: Session, query: str) -> object:
    return rows(session, f"EXPLAIN {query}")[0][5]


def test_they_are_gathered_on_every_shard_and_add_no_block(session: Session) -> None:
    fill(session, 1, 1500)
    heights = [shard.height for shard in session.storage.shards]
    assert key_of(session, SELECTIVE) == "active"
    gather(session)
    assert key_of(session, SELECTIVE) == "owner"
    assert all(shard.statistics.published() for shard in session.storage.shards)
    assert [shard.height for shard in session.storage.shards] == heights


def test_a_small_database_gets_none_and_unchanged_ones_are_not_written_again(session: Session) -> None:
    fill(session, 1, 100)
    gather(session)
    assert not session.storage.shards[0].statistics.published()
    fill(session, 1000, 1500)
    gather(session)
    position = session.storage.shards[0].position
    gather(session)
    assert session.storage.shards[0].position == position


def test_each_analyze_reaches_connections_that_have_cached_the_statement(session: Session) -> None:
    fill(session, 1, 1500, "7, seq, seq")
    run_on(session, "ANALYZE TABLE t")
    assert key_of(session, SELECTIVE) == "active"
    run_on(session, "UPDATE t SET owner = id, active = 1")
    assert key_of(session, SELECTIVE) == "active"
    run_on(session, "ANALYZE TABLE t")
    assert key_of(session, SELECTIVE) == "owner"


def test_the_planner_calls_no_function_for_a_skewed_index(session: Session) -> None:
    run_on(session, "CREATE TABLE m (id INT PRIMARY KEY, state VARCHAR(9), ended DATETIME, KEY (state), KEY (ended))")
    count = 6000 * len(session.storage.shards)
    values = "seq, IF(seq % 20, 'done', 'new'), IF(seq % 20, NULL, '2020-01-01')"
    run_on(session, f"INSERT INTO m SELECT {values} FROM seq_1_to_{count}")
    run_on(session, "ANALYZE TABLE m")
    for condition in (
        "state LIKE 'n%'", "state = LEFT('news', 3)", "state IN (LEFT('news', 3), SHA2('a', 256))", "ended > FROM_UNIXTIME(99999)",
        "state IN (SELECT x FROM (SELECT id, LEFT('news', 3) AS x FROM m) q WHERE id = 1)",
    ):  # fmt: skip
        assert rows(session, f"SELECT COUNT(*) FROM m WHERE {condition}") == [(count // 20,)], condition
        assert not rows(session, "SHOW WARNINGS")


def test_a_flag_is_searched_for_its_rare_value_only(session: Session) -> None:
    fill(session, 1, 6000)
    gather(session)
    assert key_of(session, "SELECT * FROM t WHERE active = 0 ORDER BY at LIMIT 10") == "active"
    assert key_of(session, "SELECT * FROM t WHERE active = 1 ORDER BY at LIMIT 10") == "at"


def test_an_equality_without_a_histogram_is_prepared_once(tmp_path: Path) -> None:
    with database.connect(path=tmp_path, database="d", settings=Settings(shards=1)) as db:
        db.execute("CREATE TABLE t (id INT PRIMARY KEY, a INT, b VARCHAR(9), c DATE, KEY (a, b))")
        db.execute("INSERT INTO t VALUES (1, 1, 'x', '2020-01-01')")
        with db.transaction() as tx:
            tx.execute("UPDATE t SET a = 2")
            prepared: list[int] = []
            connection = db._link._place.session.storage.shards[0].image.connection
            connection.authorizer = lambda action, *names: prepared.append(action) or apsw.SQLITE_OK
            for number in range(4):
                prepared.clear()
                sql = f"SELECT t.id FROM t JOIN t u ON u.id = t.id WHERE t.a = {number} AND t.b = 'X' AND t.c <=> '2020-01-01' ORDER BY t.c"
                assert len(tx.query(sql)) == (number == 2)
                assert (apsw.SQLITE_SELECT in prepared) == (number == 0)
            connection.authorizer = None


@pytest.mark.parametrize("is_on", [True, False])
def test_a_setting_turns_the_background_rounds_off(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, is_on: bool) -> None:
    def rounds_after_one_wait() -> int:
        rounds, stops = [], [True, False]
        monkeypatch.setattr(node.statistics, "refresh", lambda: rounds.append(1))
        monkeypatch.setattr(node.statistics._stopping, "wait", lambda seconds: stops.pop())
        node.statistics._run()
        return len(rounds)

    with contextlib.closing(Instance.open(tmp_path, Settings(data=tmp_path, innodb_stats_auto_recalc=is_on))) as node:
        session = Session(node, ClientInfo(1, "root", "localhost", None, False, False, True, 45, {}))
        assert rows(session, "SELECT @@innodb_stats_auto_recalc") == [(int(is_on),)]
        assert rounds_after_one_wait() == is_on
        run_on(session, f"SET GLOBAL innodb_stats_auto_recalc = {int(not is_on)}")
        assert rounds_after_one_wait() != is_on


def test_a_search_right_after_a_bulk_write_does_not_wait_for_the_thread(session: Session) -> None:
    session.instance.statistics._runner = threading.current_thread()  # a thread that has not had its turn
    try:
        fill(session, 1, 1500, "seq DIV 4, 1, seq")
        assert key_of(session, SELECTIVE) == "owner"
        run_on(session, "BEGIN")
        fill(session, 10_000, 1500)
        assert len(rows(session, SELECTIVE)) == 12 and session.instance.statistics.is_behind()
        run_on(session, "COMMIT")
        assert len(rows(session, SELECTIVE)) == 12 and not session.instance.statistics.is_behind()
    finally:
        session.instance.statistics._runner = None


def test_the_background_thread_gathers_them(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, start_statistics_thread) -> None:
    monkeypatch.setattr(StatisticsGatherer, "start", start_statistics_thread)
    node = Instance.open(tmp_path)
    try:
        session = Session(node, ClientInfo(1, "root", "localhost", None, False, False, True, 45, {}))
        run_on(session, "CREATE DATABASE d")
        run_on(session, "CREATE TABLE d.t (id INT PRIMARY KEY) SELECT seq AS id FROM d.seq_1_to_2000")
        deadline = time.monotonic() + 60
        while not node.storage.shards[0].statistics.published():
            assert time.monotonic() < deadline
            time.sleep(0.05)
    finally:
        node.close()


def test_a_steady_table_is_sampled_less_often_and_a_later_change_is_still_found(session: Session, monkeypatch) -> None:
    gatherer = StatisticsGatherer(lambda: session.storage.shards, lambda: session.storage.catalog)
    now_s = time.monotonic()
    monkeypatch.setattr(time, "monotonic", lambda: now_s)
    fill(session, 1, 1500, "7, seq, seq")
    for change in ("at = at", "at = at + 1", "owner = id, active = 1"):
        run_on(session, f"UPDATE t SET {change}")
        for _ in range(5):
            gatherer.refresh()
    assert key_of(session, SELECTIVE) == "active"
    now_s += 11
    for _ in range(5):
        gatherer.refresh()
    assert key_of(session, SELECTIVE) == "owner"


@pytest.mark.parametrize("session", [1], indirect=True)
def test_a_join_starts_at_an_unindexed_equality_rather_than_a_range_or_a_flag(session: Session) -> None:
    for name, count in (("a", 4000), ("b", 3500)):
        run_on(session, f"CREATE TABLE {name} (id INT PRIMARY KEY, code INT, flag BOOL)")
        run_on(session, f"INSERT INTO {name} SELECT seq, seq % 200, seq % 2 FROM seq_1_to_{count}")
    fill(session, 1, 40_000, "seq % 4000, 1, seq % 3500")
    gather(session)
    for other in ("b.code BETWEEN 1 AND 50", "b.flag = 1"):
        query = f"SELECT t.id FROM b, t, a WHERE t.owner = a.id AND t.at = b.id AND a.code = 7 AND {other}"
        assert rows(session, f"EXPLAIN {query}")[0][2] == "a"
