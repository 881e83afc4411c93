"""A ledger from the preflight check to its promotion, through crashes, outages and what it must refuse."""

from __future__ import annotations

import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from random import Random

import pymysql
import pytest

from fauna.cli import main
from fauna.errors import StartError
from fauna.ledger import refresh
from fauna.ledger.ledger import Options
from fauna.ledger.programs import replace_programs
from fauna.ledger.source import Listing, Source
from fauna.ledger.start import open_ledger, promote
from fauna.ledger.target import Target
from fauna.link.address import address_of
from fauna.settings import Settings
from tests.harness import faunadb
from tests.harness.server import Server
from tests.ledger.pair import Pair, ask, contents, followed, lagging, position_of, purge, reset, run, start_source, uri

TABLE = "CREATE TABLE t (id INT PRIMARY KEY AUTO_INCREMENT, n INT); INSERT INTO t (n) VALUES (0), (0), (0), (0);"


@contextmanager
def transfers(source: Server, *, with_ddl: bool = False) -> Iterator[None]:
    """Run transfers that keep SUM(n) at zero. Each adds a row to a table without a key, where a repetition would show."""
    stop, random = threading.Event(), Random(1)

    def work() -> None:
        while not stop.wait(0.003):
            a, b = random.sample(range(1, 5), 2)
            run(
                source,
                f"BEGIN; UPDATE t SET n = n + 1 WHERE id = {a}; UPDATE t SET n = n - 1 WHERE id = {b}; INSERT INTO l VALUES ({a}); COMMIT",
            )
            if with_ddl and a == 1:
                run(source, "RENAME TABLE l TO x, m TO l, x TO m")

    with ThreadPoolExecutor(1) as threads:
        running = threads.submit(work)
        try:
            yield
        finally:
            stop.set()
            running.result()


def test_preflight(source: Server, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    def refusal(*line: str) -> str:
        assert main(["follow", *line, "--data", str(tmp_path / "data"), "--port", "0", "--http", "off"]) == 1
        assert not (tmp_path / "data").exists()
        return capsys.readouterr().err

    run(
        source,
        "CREATE TABLE m (n INT) ENGINE MRG_MyISAM; CREATE TABLE c (v TEXT) CHARSET tis620; CREATE USER few IDENTIFIED BY 'p'",
    )
    source.query("SET GLOBAL binlog_format = MIXED, GLOBAL binlog_row_metadata = MINIMAL")
    try:
        told = refusal(uri(source))
    finally:
        source.query("SET GLOBAL binlog_format = ROW, GLOBAL binlog_row_metadata = FULL")
    assert all(
        each in told for each in ("binlog_format is MIXED", "binlog_row_metadata is", "--ignore 'd.m'", "tis620_thai_ci")
    ), told
    assert told.count("\n") == 5, told
    few = f"mysql://few:p@127.0.0.1:{source.port}"
    told = refusal(few)
    run(source, TABLE + told[told.index("GRANT") : told.index(" TO ")] + " TO few")
    with faunadb.follow(source, "--ignore", "d.m", "--ignore", "*.c", uri=few) as ledger:
        run(source, "INSERT INTO c VALUES ('x'); ALTER TABLE c ADD n INT; DELETE FROM t WHERE id = 1")
        Pair(source, ledger).catch_up()
        assert contents(ledger) == {("d", "t"): contents(source)["d", "t"]}


@pytest.mark.parametrize("kills", [1, pytest.param(8, marks=pytest.mark.long)])
def test_copy_kills_and_broken_connections_under_load(source: Server, kills: int) -> None:
    run(source, TABLE + "CREATE TABLE l (n INT); CREATE TABLE m (n INT)")
    with transfers(source):
        ledger = faunadb.follow(source)
    with ledger:
        pair = Pair(source, ledger)
        assert pair.catch_up()["copies"] == "1"
        with transfers(source, with_ddl=True):
            for _ in range(kills):
                ledger.kill()
                ledger.restart()
                pair.catch_up()
                for (number,) in source.query("SELECT id FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%'"):
                    with suppress(pymysql.MySQLError):
                        source.query(f"KILL {number}")
                assert ledger.query("SELECT SUM(n) FROM d.t") == ((0,),)
                assert pair.catch_up()["copies"] == "0"
        pair.must_be_equal()


@pytest.mark.long
def test_ddl_during_copies(source: Server) -> None:
    run(source, TABLE + "CREATE TABLE l (n INT); CREATE TABLE m (n INT)")
    with transfers(source, with_ddl=True):
        ledger = faunadb.follow(source)
    with ledger:
        Pair(source, ledger).must_be_equal()


def test_xa_across_the_copy_and_restarts(source: Server) -> None:
    run(source, TABLE + "XA START 'early'; DELETE FROM t WHERE id = 1; XA END 'early'; XA PREPARE 'early'")
    with followed(source) as pair:
        pair.follow("XA COMMIT 'early'", may_copy=True)
        pair.follow("XA START 'late'; DELETE FROM t WHERE id = 2; XA END 'late'; XA PREPARE 'late'")
        pair.follow("CREATE TABLE l (n INT); INSERT INTO l VALUES (1)")
        pair.ledger.kill()
        pair.ledger.restart()
        pair.follow("XA COMMIT 'late'")
        assert pair.status()["copies"] == "0"


@pytest.mark.long
def test_the_source_releases_the_lock_of_a_stalled_ledger(source: Server, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("fauna.ledger.source._KEPT_LOCK_SILENCE_MAX_S", 1)
    with closing(Source(address_of(uri(source), {}))) as stalled:
        stalled.begin_snapshot({("d", "m"): Listing("BASE TABLE", "MyISAM", False)}, [("d", "m")])
        run(source, "SET lock_wait_timeout = 60; CREATE TABLE t (n INT)")
    assert source.query("SHOW TABLES FROM d") == (("t",),)


def test_outage_of_the_source(pair: Pair) -> None:
    with pair.following():
        run(pair.source, TABLE + "FLUSH ENGINE LOGS")
        pair.source.kill()
        assert pair.wait(lambda status: status["state"] == "connecting")["seconds_behind"] == ""
        run(pair.source.restart(), "UPDATE t SET n = 1")
    pair.source.stop()
    assert pair.ledger.restart().query("SELECT SUM(n) FROM d.t") == ((4,),)
    pair.source.restart()
    pair.follow("UPDATE t SET n = 2")


def test_purged_binlogs(pair: Pair) -> None:
    source = pair.source
    pair.follow(TABLE + "CREATE TABLE gone (n INT); CREATE VIEW old AS SELECT 1")
    pair.ledger.stop()
    run(
        source,
        "UPDATE t SET n = 1 WHERE id = 1; DROP TABLE gone; DROP VIEW old; CREATE VIEW v AS SELECT n FROM t",
    )
    purge(source)
    pair.ledger.restart()
    pair.must_be_equal()
    assert pair.ledger.query("SHOW TABLES FROM d") == (("t",), ("v",))
    assert pair.ledger.query("SELECT COUNT(*) FROM d.t FOR SYSTEM_TIME ALL") == ((5,),)


@pytest.mark.parametrize(
    ("script", "message"),
    [
        ("SET binlog_format = STATEMENT; UPDATE t SET n = 1", "logged UPDATE as a statement"),
        pytest.param(
            "SET binlog_format = STATEMENT; CREATE TEMPORARY TABLE u SELECT 1", "TABLE … SELECT as a", marks=pytest.mark.long
        ),
        pytest.param("SET binlog_row_image = MINIMAL; UPDATE t SET n = 1", "binlog_row_image", marks=pytest.mark.long),
        pytest.param("CREATE TABLE m (n INT) ENGINE MRG_MyISAM", "d.m cannot be followed", marks=pytest.mark.long),
    ],
)
def test_stop_and_recopy(pair: Pair, script: str, message: str) -> None:
    pair.follow(TABLE)
    run(pair.source, script)
    assert message in pair.stopped()
    assert pair.ledger.query("SELECT SUM(n) FROM d.t") == ((0,),)
    pair.ledger.stop()
    run(pair.source, "DROP TABLE IF EXISTS m")
    with faunadb.follow(pair.source, "--recopy", data=pair.ledger.directory) as ledger:
        Pair(pair.source, ledger).follow("UPDATE t SET n = n + 1")


def test_promotion(source: Server) -> None:
    run(
        source, TABLE + "ALTER TABLE t ADD CHECK (n >= 0); CREATE TRIGGER x BEFORE INSERT ON t FOR EACH ROW SET NEW.n = NEW.n * 2"
    )
    with followed(source, "--promote") as pair:
        pair.follow("INSERT INTO t VALUES (50, 1); DELETE FROM t WHERE id = 50")
        if "mariadb" in source.name:
            pair.follow("CREATE SEQUENCE s CACHE 10; DO NEXTVAL(s)")
        run(source, "UPDATE t SET n = 3; SET GLOBAL read_only = ON")
        try:
            pair.wait(lambda status: not status)
        finally:
            source.query("SET GLOBAL read_only = OFF")
        assert contents(pair.ledger) == contents(source)
        assert pair.ledger.query("INSERT INTO d.t (n) VALUES (4) RETURNING id, n") == ((51, 8),)
        assert "mysql" in source.name or pair.ledger.query("SELECT NEXTVAL(d.s)") == ((11,),)
        with pytest.raises(pymysql.MySQLError, match="4025"):
            pair.ledger.query("INSERT INTO d.t (n) VALUES (-1)")
        pair.ledger.stop()
        with faunadb.start(data=pair.ledger.directory) as server:
            run(server, "DELETE FROM t")


def test_promotion_finds_rows_that_the_binlog_lacks(source: Server) -> None:
    run(source, TABLE + "CREATE TABLE m (n INT) ENGINE MyISAM")
    with followed(source, "--promote") as pair:
        pair.catch_up()
        run(source, "SET sql_log_bin = 0; DELETE FROM t WHERE id = 1; INSERT INTO m VALUES (1); SET GLOBAL read_only = ON")
        try:
            pair.wait(lambda status: not status)
        finally:
            source.query("SET GLOBAL read_only = OFF")
        assert contents(pair.ledger) == contents(source)


def test_the_check_rehearses_the_copy(source: Server, capsys: pytest.CaptureFixture[str]) -> None:
    run(source, "CREATE TABLE t (d DATE) PARTITION BY RANGE (TO_DAYS(d)) (PARTITION a VALUES LESS THAN (737790))")
    assert main(["follow", uri(source), "--check"]) == 0
    run(source, "SET sql_mode = ''; INSERT INTO t VALUES ('2024-05-00')")
    assert main(["follow", uri(source), "--check"]) == 1
    assert "none of the table's partitions accepts a row" in capsys.readouterr().err


def test_a_hosted_server(source: Server, capsys: pytest.CaptureFixture[str]) -> None:
    """It refuses the global lock, and logs its housekeeping as statements. After an XA COMMIT, MariaDB needs a lock too."""
    monitors = "REPLICATION CLIENT" if "mysql" in source.name else "BINLOG MONITOR, SLAVE MONITOR"
    run(
        source,
        f"""{TABLE} CREATE TABLE skipped (n INT); CREATE TABLE m (n INT) ENGINE MyISAM; CREATE USER hosted IDENTIFIED BY 'p';
        GRANT SELECT, TRIGGER, LOCK TABLES, REPLICATION SLAVE, {monitors} ON *.* TO hosted;
        CREATE TABLE mysql.rds_heartbeat2 (id INT PRIMARY KEY, value BIGINT);
        XA START 'a'; DELETE FROM t WHERE id = 4; XA END 'a'; XA PREPARE 'a'; XA COMMIT 'a'""",
    )
    hosted = f"mysql://hosted:p@127.0.0.1:{source.port}"
    try:
        assert main(["follow", hosted, "--check"]) == 1 and "d.m must be InnoDB" in capsys.readouterr().err
        run(source, "DROP TABLE m")
        assert main(["follow", hosted, "--check"]) == 0
        with faunadb.follow(source, "--ignore", "d.skipped", uri=hosted) as ledger:
            pair, statements = Pair(source, ledger), "SET binlog_format = STATEMENT;"
            heartbeat = "INSERT INTO mysql.rds_heartbeat2(id, value) values (1,7) ON DUPLICATE KEY UPDATE value = 7"
            run(source, f"{statements} {heartbeat}; REPLACE INTO skipped SELECT COUNT(*) FROM t; UPDATE skipped SET n = 1")
            run(source, "UPDATE t SET n = 1")
            assert pair.catch_up()["copies"] == "1" and ledger.query("SELECT SUM(n) FROM d.t") == ((3,),)
            run(source, f"CREATE TRIGGER x AFTER DELETE ON skipped FOR EACH ROW DELETE FROM t; {statements} DELETE FROM skipped")
            assert "logged DELETE as a statement" in pair.stopped()
    finally:
        run(source, "DROP USER hosted; DROP TABLE mysql.rds_heartbeat2")


@pytest.mark.parametrize("running_source", ["mariadb"], indirect=True)
def test_a_binlog_in_innodb_is_not_asked_for_offsets(source: Server, monkeypatch: pytest.MonkeyPatch) -> None:
    """The server's answer is changed to that of MariaDB 12.3, which lacks BINLOG_GTID_POS with this setting."""
    pairs, asked = Source.pairs, list[str]()

    def answer(self: Source, sql: str) -> dict[str, str]:
        asked.append(sql)
        return {"binlog_storage_engine": "innodb"} if "binlog_storage_engine" in sql else pairs(self, sql)

    monkeypatch.setattr(Source, "pairs", answer)
    with closing(Source(address_of(uri(source), {}))) as connected:
        assert connected.begin_snapshot({}) == position_of(source) and "Binlog_snapshot" not in str(asked)


@pytest.mark.long
@pytest.mark.parametrize("name", ["mysql84", "mysql9"])
def test_tagged_gtids(name: str) -> None:
    with start_source(name) as source:
        reset(source)
        run(source, TABLE + "SET gtid_next = 'AUTOMATIC:before'; UPDATE t SET n = 1")
        with followed(source) as pair:
            pair.follow("SET gtid_next = 'AUTOMATIC:fix';" + "UPDATE t SET n = n + 1;" * 200 + "ALTER TABLE t ADD m INT")
            with lagging(pair):
                run(source, "DELETE FROM t WHERE id = 1; SET gtid_next = 'AUTOMATIC:a_1'; UPDATE t SET n = 0")
            assert pair.status()["copies"] == "0"


def test_promotion_without_the_source(pair: Pair, capsys: pytest.CaptureFixture[str]) -> None:
    pair.follow(TABLE)
    pair.ledger.stop()
    assert main(["sql", "--data", str(pair.ledger.directory), "-e", "DELETE FROM d.t"]) == 1
    assert "--promote" in capsys.readouterr().err
    with faunadb.start("--promote", data=pair.ledger.directory) as server, closing(server.connect()) as connection:
        assert ask(connection, "INSERT INTO d.t (n) VALUES (1) RETURNING id") == ((5,),)


@pytest.mark.long
@pytest.mark.parametrize("reaches_position", [False, True])
def test_another_history_is_refused(pair: Pair, reaches_position: bool) -> None:
    is_mysql = "mysql" in pair.source.name
    pair.follow(TABLE + "DELETE FROM t")
    number = int(pair.status()["position"].rpartition("-")[2])
    pair.ledger.stop()
    pair.source.restart().query("RESET BINARY LOGS AND GTIDS" if is_mysql else "RESET MASTER")
    if reaches_position:
        run(pair.source, "SET timestamp = 1000;" + "INSERT INTO t (n) VALUES (1);" * number)
    pair.ledger.restart()
    assert "that the ledger has applied" in pair.stopped()


@pytest.mark.long
def test_another_history_is_refused_right_after_the_first_copy(pair: Pair) -> None:
    pair.follow(TABLE)
    number = int(pair.status()["position"].rpartition("-")[2])
    with followed(pair.source) as later:
        later.catch_up()
        later.ledger.stop()
        pair.source.restart().query("RESET BINARY LOGS AND GTIDS" if "mysql" in pair.source.name else "RESET MASTER")
        run(pair.source, "SET timestamp = 1000;" + "INSERT INTO t (n) VALUES (1);" * number)
        later.ledger.restart()
        assert "that the ledger has applied" in later.stopped()
    pair.ledger.stop()  # it is about to notice the same


@pytest.mark.long
def test_a_stale_table_prevents_promotion_until_it_is_ignored(pair: Pair) -> None:
    run(pair.source, TABLE + "CREATE TABLE m (n INT) ENGINE MRG_MyISAM")
    pair.stopped()
    pair.ledger.stop()
    with pytest.raises(StartError, match="d.m is not complete"):
        promote(Settings(data=pair.ledger.directory))
    with faunadb.follow(pair.source, "--ignore", "d.m", data=pair.ledger.directory) as ledger:
        Pair(pair.source, ledger).catch_up()
        assert ledger.query("SHOW TABLES FROM d") == (("t",),)
    promote(Settings(data=pair.ledger.directory))


@pytest.mark.long
def test_a_row_without_a_partition_is_explained(pair: Pair) -> None:
    pair.follow("CREATE TABLE t (d DATE) PARTITION BY RANGE (TO_DAYS(d)) (PARTITION a VALUES LESS THAN (737790))")
    run(pair.source, "SET sql_mode = ''; INSERT INTO t VALUES ('2024-05-00')")
    assert "none of the table's partitions accepts a row" in pair.stopped()


@pytest.mark.parametrize(("column", "value"), [("INT", 7), ("VARCHAR(5)", "seven")])
def test_a_table_is_copied_later_if_another_has_taken_its_name(
    source: Server, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, column: str, value: object
) -> None:
    """DDL on the source between two steps of a copy."""
    swaps = ["RENAME TABLE t TO x, u TO t, x TO u"]

    def swapped_first(target: Target, wanted: dict) -> list[str]:
        if swaps:
            run(source, swaps.pop())
        return replace_programs(target, wanted)

    run(source, "CREATE TABLE t (n INT UNIQUE); INSERT INTO t VALUES (1)")
    run(source, f"CREATE TABLE u (n {column}); INSERT INTO u VALUES ('{value}'), ('{value}')")
    with closing(open_ledger(Settings(data=tmp_path / "data"), address_of(uri(source), {}), Options())) as instance:
        monkeypatch.setattr(refresh, "replace_programs", swapped_first)
        run(source, "SET sql_log_bin = 0; UPDATE t SET n = 2; SET sql_log_bin = 1; UPDATE t SET n = 3")
        deadline_s = time.monotonic() + 60
        while True:
            status = instance.ledger.status()
            if not swaps and status.state == "following" and str(position_of(source)) in str(status):
                break
            assert status.state != "stopped" and time.monotonic() < deadline_s, status
            time.sleep(0.01)
        for name, expected in (("t", [(value,), (value,)]), ("u", [(3,)])):
            table = instance.storage.catalog.relation("d", name)
            sql = f"SELECT {table.columns[0].physical} FROM {table.physical}"
            assert list(instance.storage.shards[0].autocommit_query(sql, (), inline=False)) == expected
