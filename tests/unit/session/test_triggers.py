"""Triggers and events in a program that embeds the database: what they write is there exactly once, whatever the way in."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pymysql
import pytest

from fauna import database
from fauna.database import Database
from fauna.link.exceptions import OperationalError
from fauna.session import triggers
from fauna.session.session import Session
from fauna.settings import Settings
from fauna.sqltypes import MustMove
from tests.harness import Server
from tests.unit.session.running import ask, run_on

SHARDS = pytest.mark.parametrize("shards", [1, 3])


def opened(path: Path, shards: int = 1) -> Database:
    db = database.connect(path=path, settings=Settings(data=path, shards=shards))
    db.execute("CREATE DATABASE IF NOT EXISTS d")
    db.execute("USE d")
    return db


def until(condition: Callable[[], object]) -> None:
    end = time.monotonic() + 30
    while not condition():
        assert time.monotonic() < end, "it does not happen"
        time.sleep(0.02)


@pytest.mark.parametrize(("shards", "explicit"), [(1, False), (1, True), (3, False)])
def test_a_wait_does_nothing_twice(tmp_path: Path, shards: int, explicit: bool) -> None:
    with opened(tmp_path / "data", shards) as here, database.connect(path=tmp_path / "data", database="d") as there:
        here.execute("CREATE TABLE t (id INT PRIMARY KEY, v INT DEFAULT 0)")
        here.execute("CREATE TABLE sums (k INT PRIMARY KEY, total INT)")
        here.execute("CREATE TABLE log (n INT AUTO_INCREMENT PRIMARY KEY, id INT)")
        here.execute("INSERT INTO sums VALUES (1, 0)")
        for event in ("INSERT", "UPDATE"):
            here.execute(
                f"CREATE TRIGGER t_{event} AFTER {event} ON t FOR EACH ROW BEGIN INSERT INTO log (id) VALUES (NEW.id); "
                "SET @n = IFNULL(@n, 0) + 1; UPDATE sums SET total = total + 1 WHERE k = 1; END"
            )
        done = 0
        for sql, count in (
            ("INSERT INTO t (id) VALUES (1), (2), (3)", 3),
            ("UPDATE t SET v = v + 1 WHERE id < 3", 2),
            ("INSERT INTO t (id) VALUES (1), (9) ON DUPLICATE KEY UPDATE v = v + 1", 2),
        ):
            here.execute("START TRANSACTION")
            here.execute("UPDATE sums SET total = total + 1000 WHERE k = 1")
            there.execute("SET @n = 0")
            if explicit:
                there.execute("START TRANSACTION")
            writer = threading.Thread(target=there.execute, args=(sql,))
            writer.start()
            writer.join(0.3)
            assert writer.is_alive()
            here.execute("COMMIT")
            writer.join()
            there.execute("COMMIT")
            done += count
            assert there.query("SELECT @n")[0][0] == count
            assert here.query("SELECT COUNT(*) FROM log")[0][0] == done
            assert here.query("SELECT total % 1000 FROM sums")[0][0] == done


@SHARDS
def test_functions_that_wait_for_one_row(tmp_path: Path, shards: int) -> None:
    """The write lock is handed on only when the engine is out of the statement that has called the function."""

    def numbered(first: int) -> None:
        with database.connect(path=tmp_path / "data", database="d") as own:
            for key in range(first, first + 15):
                while True:
                    try:
                        own.execute("START TRANSACTION")
                        own.execute("SET @n = ticket()" if key % 2 else f"INSERT INTO t VALUES ({key}, ticket())")
                        own.execute("COMMIT")
                        break
                    except OperationalError as problem:
                        assert problem.errno == 1213 and shards > 1  # there they may wait in a circle

    with opened(tmp_path / "data", shards) as db:
        db.execute("CREATE TABLE t (id INT PRIMARY KEY, n INT)")
        db.execute("CREATE TABLE counter (id INT PRIMARY KEY, n INT)")
        db.execute("INSERT INTO counter VALUES (1, 0)")
        db.execute("CREATE TABLE given (id INT AUTO_INCREMENT PRIMARY KEY)")
        db.execute(
            "CREATE FUNCTION ticket() RETURNS INT BEGIN UPDATE counter SET n = n + 1 WHERE id = 1; "
            "INSERT INTO given VALUES (NULL); RETURN 1; END"
        )
        with ThreadPoolExecutor(3) as pool:
            list(pool.map(numbered, (0, 100, 200)))
        assert db.query("SELECT n FROM counter")[0][0] == db.query("SELECT COUNT(*) FROM given")[0][0] == 45


@SHARDS
def test_load_data_meets_them(tmp_path: Path, shards: int) -> None:
    opened(tmp_path / "data", shards).close()
    (tmp_path / "rows.csv").write_text("".join([f"{number},a{number}\n" for number in range(300)]))
    with database.connect(path=tmp_path / "data", database="d", local_infile=True) as db:
        db.execute("CREATE TABLE t (id INT PRIMARY KEY, v VARCHAR(9))")
        db.execute("CREATE TABLE log (id INT)")
        db.execute("CREATE TRIGGER t_bi BEFORE INSERT ON t FOR EACH ROW SET NEW.v = UPPER(NEW.v)")
        db.execute("CREATE TRIGGER t_ai AFTER INSERT ON t FOR EACH ROW INSERT INTO log VALUES (NEW.id)")
        load = f"LOAD DATA LOCAL INFILE '{tmp_path / 'rows.csv'}' {{}} INTO TABLE t FIELDS TERMINATED BY ','"
        db.execute(load.format(""))
        assert db.query("SELECT COUNT(DISTINCT id), COUNT(*) FROM log")[0] == (300, 300)
        db.execute(load.format("REPLACE"))
        assert db.query("SELECT COUNT(DISTINCT id), COUNT(*) FROM log")[0] == (300, 600)
        assert db.query("SELECT v FROM t WHERE id = 7")[0][0] == "A7"
        (tmp_path / "rows.csv").write_text("1,\\N\n2,\\N\n")
        db.execute("CREATE OR REPLACE TABLE t (id INT PRIMARY KEY, n INT NOT NULL)")
        db.execute("CREATE TRIGGER t_bi BEFORE INSERT ON t FOR EACH ROW SET NEW.n = IF(NEW.id = 1, IFNULL(NEW.n, 77), NEW.n)")
        db.execute(load.format(""))
        assert list(map(tuple, db.query("SELECT * FROM t ORDER BY id"))) == [(1, 77), (2, 0)]


@SHARDS
def test_every_way_to_write_meets_them(tmp_path: Path, shards: int) -> None:
    with opened(tmp_path / "data", shards) as db:
        db.execute("CREATE TABLE t (id INT PRIMARY KEY, v INT)")
        db.execute("CREATE TABLE log (n INT AUTO_INCREMENT PRIMARY KEY, id INT)")

        def write(first: int) -> None:
            for number in range(first, first + 3):
                db.execute("INSERT INTO t VALUES (%s, %s)", (number, 1))
            with db.transaction() as tx:
                for number in range(first + 3, first + 6):
                    tx.execute("INSERT INTO t VALUES (%s, %s)", (number, 1))
            db.execute("INSERT INTO t VALUES " + ", ".join([f"({number}, 1)" for number in range(first + 6, first + 600)]))

        write(0)
        db.execute("CREATE TRIGGER t_ai AFTER INSERT ON t FOR EACH ROW INSERT INTO log (id) VALUES (NEW.id)")
        before = db.query("SELECT NOW(6)")[0][0]
        write(1000)
        assert db.query("SELECT COUNT(*), COUNT(DISTINCT id), MIN(id), MAX(id) FROM log")[0] == (600, 600, 1000, 1599)
        with pytest.raises(database.Error), db.transaction() as tx:
            tx.execute("INSERT INTO t VALUES (5000, 1)")
            tx.execute("INSERT INTO t VALUES (5001, 1), (5000, 1)")
        assert db.query("SELECT COUNT(*) FROM log")[0][0] == 600
        db.execute(f"FLASHBACK TABLE t TO TIMESTAMP '{before}'")  # a table goes back without a word to its triggers
        assert db.query("SELECT COUNT(*) FROM t")[0][0] == 600 and db.query("SELECT COUNT(*) FROM log")[0][0] == 600
    with opened(tmp_path / "data", shards) as db:
        db.execute("INSERT INTO t VALUES (7000, 1)")
        assert db.query("SELECT MAX(id) FROM log")[0][0] == 7000
        assert db.verify()


def test_events(tmp_path: Path) -> None:
    with opened(tmp_path / "data") as db:
        db.execute("CREATE TABLE t (a INT, who VARCHAR(50))")
        db.execute("CREATE EVENT once ON SCHEDULE AT NOW() + INTERVAL 1 SECOND DO INSERT INTO t VALUES (1, CURRENT_USER())")
        db.execute(
            "CREATE EVENT kept ON SCHEDULE AT NOW() + INTERVAL 1 SECOND ON COMPLETION PRESERVE DO INSERT INTO nosuch VALUES (1)"
        )
        db.execute("CREATE EVENT often ON SCHEDULE EVERY 1 SECOND DO BEGIN INSERT INTO t VALUES (2, ''); SELECT 1; END")
        assert db.query("SELECT COUNT(*) FROM t")[0][0] == 0
        db.execute("SET GLOBAL event_scheduler = ON")
        until(lambda: db.query("SELECT COUNT(*) > 1 AND MIN(a) = 1 FROM t")[0][0])
        until(lambda: [row[1] for row in db.query("SHOW EVENTS")] == ["kept", "often"])
        until(lambda: db.query("SELECT status FROM information_schema.events WHERE event_name = 'kept'")[0][0] == "DISABLED")
        assert db.query("SELECT last_executed IS NOT NULL FROM information_schema.events WHERE event_name = 'often'")[0][0]
        assert db.query("SELECT last_executed >= starts FROM mysql.event WHERE name = 'often'")[0][0]
        assert db.query("SELECT who FROM t WHERE a = 1")[0][0] == "root@localhost"
        ran = "SELECT event_name FROM information_schema.events WHERE last_executed IS NOT NULL ORDER BY 1"
        db.execute("ALTER EVENT often RENAME TO renamed")
        db.execute("ALTER EVENT kept ON SCHEDULE AT NOW() + INTERVAL 1 DAY")
        assert [row[0] for row in db.query(ran)] == ["kept", "renamed"]
        db.execute("CREATE OR REPLACE EVENT kept ON SCHEDULE EVERY 1 DAY STARTS NOW() + INTERVAL 1 DAY DO DO 1")
        db.execute("CREATE EVENT often ON SCHEDULE AT NOW() + INTERVAL 1 DAY DO DO 1")
        db.execute("DROP EVENT renamed")
        assert not db.query(ran)
        db.execute("SET GLOBAL event_scheduler = OFF")
    with opened(tmp_path / "data") as db:
        assert [row[1] for row in db.query("SHOW EVENTS")] == ["kept", "often"]
        db.execute("DROP DATABASE d")
        assert db.query("SELECT COUNT(*) FROM information_schema.events")[0][0] == 0


def test_an_event_that_alters_itself_runs_once(tmp_path: Path) -> None:
    with opened(tmp_path / "data") as db:
        db.execute("CREATE TABLE t (name CHAR(9))")
        db.execute("SET GLOBAL event_scheduler = ON")
        for name, schedule in (("daily", "EVERY 1 DAY"), ("once", "AT NOW() + INTERVAL 1 SECOND")):
            body = f"BEGIN INSERT INTO t VALUES ('{name}'); ALTER EVENT {name} COMMENT 'ran'; END"
            db.execute(f"CREATE EVENT {name} ON SCHEDULE {schedule} DO {body}")
        until(lambda: [row[1] for row in db.query("SHOW EVENTS")] == ["daily"])
        db.execute("SET GLOBAL event_scheduler = OFF")
        db.execute("SET GLOBAL event_scheduler = ON")
        db.execute("CREATE EVENT later ON SCHEDULE AT NOW() + INTERVAL 1 SECOND DO DO 1")
        until(lambda: len(db.query("SHOW EVENTS")) == 1)
        assert db.query("SELECT name FROM t ORDER BY name") == [("daily",), ("once",)]


def test_an_event_runs_in_its_own_time_zone(tmp_path: Path) -> None:
    with opened(tmp_path / "data") as db:
        db.execute("CREATE TABLE t (ts TIMESTAMP NULL, zone VARCHAR(40))")
        db.execute("SET time_zone = 'Asia/Kolkata'")
        db.execute("CREATE EVENT e ON SCHEDULE EVERY 1 SECOND DO INSERT INTO t VALUES ('2020-01-01', @@time_zone)")
        db.execute("SET GLOBAL event_scheduler = ON")
        until(lambda: db.query("SELECT COUNT(*) FROM t")[0][0])
        assert tuple(db.query("SELECT CONCAT(ts), zone FROM t")[0]) == ("2020-01-01 00:00:00", "Asia/Kolkata")


@pytest.mark.parametrize("completion", ["PRESERVE", "NOT PRESERVE"])
@pytest.mark.parametrize("ending", ["SIGNAL SQLSTATE '45000'", "SET SESSION TRANSACTION READ ONLY"])
def test_an_events_last_run_rolls_back_what_it_leaves_open(tmp_path: Path, completion: str, ending: str) -> None:
    body = f"BEGIN INSERT INTO t VALUES (1); START TRANSACTION; INSERT INTO t VALUES (2); {ending}; END"
    with opened(tmp_path / "data") as db:
        db.execute("CREATE TABLE t (a INT)")
        db.execute(f"CREATE EVENT e ON SCHEDULE AT NOW() + INTERVAL 1 SECOND ON COMPLETION {completion} DO {body}")
        db.execute("SET GLOBAL event_scheduler = ON")
        until(lambda: not db.query("SELECT COUNT(*) FROM information_schema.events WHERE status = 'ENABLED'")[0][0])
        assert [row[0] for row in db.query("SELECT a FROM t")] == [1]


# Stored functions that define or use tables while CREATE TABLE … SELECT fills one.
def test_a_function_drops_its_temporary_table(server: Server) -> None:
    with server.database("filling") as name, server.connect(database=name) as connection, connection.cursor() as cursor:
        cursor.execute("CREATE TABLE a SELECT 1 AS n UNION SELECT 2")
        cursor.execute(
            "CREATE FUNCTION f() RETURNS INT BEGIN CREATE TEMPORARY TABLE s (n INT); DROP TEMPORARY TABLE s; RETURN 1; END"
        )
        assert cursor.execute("CREATE TABLE b SELECT f() AS n FROM a") == 2
        assert cursor.execute("INSERT INTO b SELECT f() FROM a") == 2


def test_a_function_uses_the_table_that_is_replaced(server: Server) -> None:
    with server.database("filling") as name, server.connect(database=name) as connection, connection.cursor() as cursor:
        cursor.execute("CREATE TABLE a (n INT)")
        cursor.execute("CREATE FUNCTION f() RETURNS INT BEGIN INSERT INTO a VALUES (1); RETURN 1; END")
        with pytest.raises(pymysql.MySQLError, match="1093"):
            cursor.execute("CREATE OR REPLACE TABLE a SELECT f() AS n")
        assert cursor.execute("SELECT * FROM a") == 0


@pytest.mark.parametrize(
    ("last", "moves"),
    [("SET @done = 1", False), ("INSERT INTO log (n) SELECT 1 FROM t WHERE id < 0", True)],
    ids=["stays", "moves"],
)
def test_a_short_statement_runs_on_the_event_loop_and_a_move_does_nothing_twice(
    session: Session, monkeypatch: pytest.MonkeyPatch, last: str, moves: bool
) -> None:
    monkeypatch.setattr(triggers, "_INLINE_S", 60)
    for sql in (
        "CREATE TABLE t (id INT PRIMARY KEY, v INT)",
        "CREATE TABLE log (id INT AUTO_INCREMENT PRIMARY KEY, n INT)",
        "INSERT INTO t VALUES (1, 0)",
        "SET @n = 0",
        f"CREATE TRIGGER a AFTER UPDATE ON t FOR EACH ROW BEGIN SET @n = @n + 1; INSERT INTO log (n) VALUES (@n); {last}; END",
    ):
        run_on(session, sql)
    update, moved = "UPDATE t SET v = v + 1 WHERE id = 1", []
    for _ in range(4):
        try:
            result = session.execute(update, inline=True)
        except MustMove:
            moved.append(True)
            result = session.execute(update, inline=False)
        result.durable.wait()
    assert len(moved) == 4 if moves else len(moved) < 4
    assert ask(session, "SELECT id, n FROM log ORDER BY id") == [(n, n) for n in range(1, 5)]
