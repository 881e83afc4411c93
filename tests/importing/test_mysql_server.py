"""Imports of whole databases from running servers, from one consistent snapshot."""

from __future__ import annotations

import re
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

from fauna import database
from fauna.cli import main
from fauna.exporting.snapshot import Snapshot
from fauna.exporting.visibility import hidden_objects
from fauna.importing.server import snapshot as mysql_server
from fauna.link.exceptions import Error
from tests.harness import Server
from tests.importing import sample
from tests.importing.sources import uri


@pytest.fixture
def source(server: Server) -> Iterator[Server]:
    with database.connect(uri=uri(server)) as db:
        sample.fill(db._link, "old_shop")
        yield server
        db.execute("DROP DATABASE old_shop")


def test_everything_arrives(source: Server, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["import", uri(source, "old_shop"), "--path", str(tmp_path / "data"), "--into", "shop"]) == 0
    out, err = capsys.readouterr()
    assert "shop.person: 3 rows" in out and "verified: " in out and "left out" not in err and "note" not in err
    with database.connect(uri=uri(source)) as there, database.connect(path=tmp_path / "data") as here:
        expected, found = sample.content(there._link, "old_shop"), sample.content(here._link, "shop")
    assert found.keys() == expected.keys()
    for table, (rows, floats, definition) in expected.items():
        assert found[table][:2] == (rows, floats), table
        if not definition.startswith("CREATE ALGORITHM"):
            assert found[table][2] == definition


def test_as_of_one_moment(source: Server, tmp_path: Path) -> None:
    """Every writer's transaction changes two tables, and none is imported partially."""
    with database.connect(uri=uri(source, "old_shop")) as db:
        db.execute("CREATE TABLE a (n INT PRIMARY KEY, pad TEXT)")
        db.execute("CREATE TABLE z (n INT PRIMARY KEY)")
        db.execute_many("INSERT INTO a VALUES (%s, %s)", [(number, "x" * 500) for number in range(-5000, 0)])
        done, begun = threading.Event(), threading.Event()

        def write() -> None:
            with database.connect(uri=uri(source, "old_shop")) as writer:
                number = 0
                while not done.is_set():
                    with writer.transaction() as tx:
                        tx.execute("INSERT INTO a VALUES (%s, '')", (number,))
                        tx.execute("INSERT INTO z VALUES (%s)", (number,))
                    number += 1
                    begun.set()

        thread = threading.Thread(target=write)
        thread.start()
        begun.wait()
        try:
            assert main(["import", uri(source, "old_shop"), "--path", str(tmp_path / "data")]) == 0
        finally:
            done.set()
            thread.join()
        with database.connect(path=tmp_path / "data", database="old_shop") as here:
            pairs = here.query(
                "SELECT (SELECT COUNT(*) FROM a WHERE n >= 0), (SELECT COUNT(*) FROM z), (SELECT MAX(n) + 1 FROM z)"
            )[0]
        assert pairs[0] == pairs[1] == pairs[2] > 0
        assert db.query("SELECT COUNT(*) FROM z")[0][0] > pairs[0]


def test_ddl_waits_for_a_snapshot(mariadb_server: Server) -> None:
    with database.connect(uri=uri(mariadb_server)) as db:
        db.execute("CREATE DATABASE locked")
        db.execute("USE locked")
        db.execute("CREATE TABLE a (n INT)")
        db.execute("CREATE TABLE z (n INT) PARTITION BY HASH (n) PARTITIONS 2")
        try:
            with database.connect(uri=uri(mariadb_server)) as reader:
                snapshot = Snapshot(reader._link, "locked")
                db.execute("INSERT INTO z VALUES (1)")
                with snapshot.rows("a", []) as rows:
                    assert not list(rows)
                for ddl in ("RENAME TABLE z NOWAIT TO y", "ALTER TABLE z NOWAIT TRUNCATE PARTITION p0"):
                    with pytest.raises(Error, match="Lock wait timeout"):
                        db.execute(ddl)
                assert snapshot.strings("SELECT n FROM z") == []
                Snapshot(reader._link, "locked", ["a"])
                db.execute("RENAME TABLE z NOWAIT TO y")
        finally:
            db.execute("DROP DATABASE locked")


@pytest.mark.parametrize(("select", "everything", "count"), [("wild", "wi%", 3), ("wil%", "w%", 3), ("wi%", "wild", 0)])
def test_only_one_matching_grant_counts(mariadb_server: Server, select: str, everything: str, count: int) -> None:
    mariadb_server.query("CREATE DATABASE wild")
    mariadb_server.query(f"GRANT SELECT ON `{select}`.* TO wild IDENTIFIED BY '{mariadb_server.password}'")
    try:
        mariadb_server.query(f"GRANT ALL ON `{everything}`.* TO wild")
        with database.connect(uri=uri(mariadb_server).replace("root:", "wild:")) as db:
            assert len(hidden_objects(Snapshot(db._link, "wild"))) == count
    finally:
        mariadb_server.query("DROP USER wild")
        mariadb_server.query("DROP DATABASE wild")


def test_what_there_is_not_is_told(mariadb_server: Server, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    with database.connect(uri=uri(mariadb_server)) as db:
        db.execute("CREATE DATABASE odd")
        try:
            for sql in (
                "CREATE TABLE odd.t (id INT PRIMARY KEY, v INT) PARTITION BY RANGE (id) (PARTITION p0 VALUES LESS THAN (10))",
                "INSERT INTO odd.t VALUES (1, 7)",
                "CREATE TABLE odd.m (id INT) ENGINE=MyISAM",
                "CREATE TRIGGER odd.r BEFORE INSERT ON odd.t FOR EACH ROW SET NEW.v = 1",
                "CREATE FUNCTION odd.f() RETURNS INT RETURN 1",
                "CREATE FUNCTION odd.broken(x ROW (a INT)) RETURNS INT RETURN x.a",
                "CREATE EVENT odd.e ON SCHEDULE EVERY 1 DAY STARTS '2027-01-01 00:00:00' DO DELETE FROM t",
                "CREATE PROCEDURE odd.p() SELECT 5",
                "CREATE SEQUENCE odd.s START WITH 5 NOCACHE",
                "SELECT NEXTVAL(odd.s)",
            ):
                db.execute(sql)
            assert main(["import", uri(mariadb_server, "odd"), "--path", str(tmp_path / "data")]) == 0
        finally:
            db.execute("DROP DATABASE odd")
    err = capsys.readouterr().err
    for told in ("m: may be inconsistent with the other tables", "the function broken: "):
        assert told in err
    with database.connect(path=tmp_path / "data", database="odd") as here:
        assert here.query("SELECT v FROM t PARTITION (p0)")[0][0] == 7 and here.query("CALL p()")[0][0] == 5
        assert here.query("SELECT f()")[0][0] == 1 and here.query("SHOW EVENTS")[0]["Name"] == "e"
        here.execute("INSERT INTO t VALUES (2, 7)")
        assert here.query("SELECT v FROM t WHERE id = 2")[0][0] == 1
        assert here.query("SELECT NEXTVAL(s)")[0][0] >= 6  # a sequence may leave numbers out, and gives none twice


def test_refusals(mariadb_server: Server, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["import", uri(mariadb_server), "--path", str(tmp_path / "data")]) == 1
    err = capsys.readouterr().err
    assert "has no database name" in err and mariadb_server.password not in err
    assert main(["import", uri(mariadb_server, "nowhere"), "--path", str(tmp_path / "data")]) == 1
    assert re.search("Unknown database 'nowhere'", capsys.readouterr().err)


def test_a_changed_value_stops_the_import(
    faunadb_server: Server, tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(mysql_server, "_literal", lambda value: "'other'")
    faunadb_server.query("CREATE DATABASE changed")
    with database.connect(uri=uri(faunadb_server, "changed")) as db:
        db.execute("CREATE TABLE t (id INT, v TEXT)")
        db.execute("INSERT INTO t VALUES (1, 'a')")
        assert main(["import", uri(faunadb_server, "changed"), "--path", str(tmp_path / "data")]) == 1
        db.execute("DROP DATABASE changed")
    assert "t: the values of v differ from the source's" in capsys.readouterr().err
    with database.connect(path=tmp_path / "data") as here:
        assert not here.query("SHOW DATABASES LIKE 'changed'")


def test_what_the_account_cannot_see_is_told(server: Server, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    for sql in (
        "CREATE DATABASE un_seen",
        "CREATE TABLE un_seen.t (a INT, v INT AS (a * 2) VIRTUAL INVISIBLE)",
        "INSERT INTO un_seen.t (a) VALUES (1)",
        "CREATE FUNCTION un_seen.f() RETURNS INT RETURN 1",
        f"CREATE USER un_seen IDENTIFIED BY '{server.password}'",
        "GRANT SELECT, TRIGGER ON un_seen.* TO un_seen",
    ):
        server.query(sql)
    command = ["import", uri(server, "un_seen").replace("root:", "un_seen:"), "--path", str(tmp_path / "data")]
    try:
        assert main(command) == 0
        err = capsys.readouterr().err
        assert err.startswith("warning: this import will leave out events") and "procedures and functions" in err
        assert "triggers" not in err
        server.query("GRANT ALL ON un_seen.* TO un_seen")
        assert main([*command, "--into", "again"]) == 0
        assert "left out: the function f: the source account cannot read its definition" in capsys.readouterr().err
    finally:
        server.query("DROP USER un_seen")
        server.query("DROP DATABASE un_seen")


BACKSLASHES = (
    "CREATE TABLE first (a TEXT)",
    r"""CREATE TABLE t (id INT, d VARCHAR(9) DEFAULT 'a\\b\n''', x TEXT DEFAULT 'it''s\\', e ENUM('\\', 'n\n') DEFAULT '\\',
        g VARCHAR(20) AS (concat(d, '\\''')) STORED, r VARCHAR(9) COMMENT 'c:\\', CHECK (d <> '\\')) COMMENT '\\n'""",
    r"INSERT INTO t (id, d, e) VALUES (1, '\\n', 'n\n')",
    r"CREATE VIEW v AS SELECT concat(d, '\\''\n') AS c FROM t",
    r"CREATE TRIGGER r BEFORE INSERT ON t FOR EACH ROW SET NEW.r = 'a\\n''é'",
    r"CREATE FUNCTION f() RETURNS TEXT RETURN 'a\\n'''",
)


@pytest.mark.parametrize("way", ["live", "export"])
def test_backslashes_in_definitions(way: str, server: Server, tmp_path: Path) -> None:
    def observed(db: database.Database) -> list[object]:
        db.execute("INSERT INTO t (id) VALUES (2)")
        with pytest.raises(Error, match="CONSTRAINT"):
            db.execute("INSERT INTO t (id, d) VALUES (3, CHAR(92))")
        comment = "SELECT table_comment FROM information_schema.tables WHERE table_schema = DATABASE() AND table_name = 't'"
        return [[tuple(row) for row in db.query(sql)] for sql in ("SELECT *, f() FROM t", "SELECT * FROM v", comment)]

    server.query("CREATE DATABASE slashes")
    address, file = uri(server, "slashes"), str(tmp_path / "old.sql")
    try:
        with database.connect(uri=address) as there:
            for sql in BACKSLASHES:
                there.execute(sql)
            if way == "export":
                assert main(["export", "--uri", address, "-o", file]) == 0
            assert (
                main(["import", address if way == "live" else file, "--path", str(tmp_path / "data"), "--into", "slashes"]) == 0
            )
            with database.connect(path=tmp_path / "data", database="slashes") as here:
                assert observed(here) == observed(there)
    finally:
        server.query("DROP DATABASE slashes")


def test_an_export_keeps_row_start(mariadb_server: Server, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    file = str(tmp_path / "old.sql")
    mariadb_server.query("CREATE DATABASE stamped")
    try:
        mariadb_server.query(
            "CREATE TABLE stamped.t (id INT PRIMARY KEY, born TIMESTAMP(6) GENERATED ALWAYS AS ROW START, "
            "died TIMESTAMP(6) GENERATED ALWAYS AS ROW END, PERIOD FOR SYSTEM_TIME (born, died)) WITH SYSTEM VERSIONING"
        )
        mariadb_server.query("SET STATEMENT timestamp = 1000000000 FOR INSERT INTO stamped.t (id) VALUES (1)")
        assert main(["export", "--uri", uri(mariadb_server, "stamped"), "-o", file]) == 0
        assert "left out: t: the history of its rows" in capsys.readouterr().err
        assert main(["import", uri(mariadb_server, "stamped"), "--path", str(tmp_path / "data"), "--into", "live"]) == 0
        assert "left out: t: the history of its rows" in capsys.readouterr().err
        mariadb_server.query("DROP TABLE stamped.t")
        assert main(["import", file, "--uri", uri(mariadb_server), "--into", "stamped"]) == 0
        assert mariadb_server.query("SELECT id FROM stamped.t") == ((1,),)
    finally:
        mariadb_server.query("DROP DATABASE stamped")
    assert main(["import", file, "--path", str(tmp_path / "data"), "--into", "stamped"]) == 0
    with database.connect(path=tmp_path / "data", database="stamped") as here:
        assert here.query("SELECT UNIX_TIMESTAMP(born) FROM t")[0][0] == 1000000000


def test_a_generated_column_that_divides_by_zero(source: Server, tmp_path: Path) -> None:
    with database.connect(uri=uri(source, "old_shop")) as db:
        db.execute("CREATE TABLE ratio (a INT, b INT, r DOUBLE AS (a / b) STORED)")
        db.execute("INSERT IGNORE INTO ratio (a, b) VALUES (1, 0), (4, 2), (5, 0)")
    assert main(["import", uri(source, "old_shop"), "--path", str(tmp_path / "data")]) == 0
    with database.connect(path=tmp_path / "data") as here:
        assert list(here._link.run("SELECT * FROM old_shop.ratio").rows) == [(1, 0, None), (4, 2, 2), (5, 0, None)]


def test_a_literal_that_mariadb_misprints_is_reported(mariadb_server: Server, tmp_path: Path, capsys) -> None:
    mariadb_server.query("CREATE DATABASE misprinted")
    mariadb_server.query("CREATE TABLE misprinted.t (b VARBINARY(9) DEFAULT (CONCAT(_binary x'ff', x'80')))")
    code = main(["import", uri(mariadb_server, "misprinted"), "--path", str(tmp_path / "data")])
    mariadb_server.query("DROP DATABASE misprinted")
    assert code == 0 and "the literal _binary'xFF'" in capsys.readouterr().err


@pytest.mark.parametrize("completion", ["CHAIN", "RELEASE"])
def test_the_completion_type_of_the_server(source: Server, tmp_path: Path, completion: str) -> None:
    dump = str(tmp_path / "shop.sql")
    source.query(f"SET GLOBAL completion_type = '{completion}'")
    try:
        assert main(["export", "--uri", uri(source, "old_shop"), "-o", dump]) == 0
        for origin in (dump, uri(source, "old_shop")):
            with source.database("completed"):
                assert main(["import", origin, "--uri", uri(source), "--into", "completed"]) == 0
                assert source.query("SELECT COUNT(*) FROM completed.person") == ((3,),)
    finally:
        source.query("SET GLOBAL completion_type = 'NO_CHAIN'")


def test_a_snapshot_overrides_a_short_wait_timeout(source: Server) -> None:
    with database.connect(uri=uri(source)) as db:
        db.execute("SET wait_timeout = 60")
        assert int(Snapshot(db._link, "old_shop").strings("SELECT @@wait_timeout")[0]) >= 86_400
