"""Imports of SQLite databases, whose columns may hold values of any type."""

from __future__ import annotations

import sqlite3
from contextlib import closing
from datetime import date, datetime
from decimal import Decimal
from pathlib import Path
from typing import Any

import apsw
import pytest

from fauna import database
from fauna.cli import main
from tests.importing.importer import Importer
from tests.importing.sources import sqlite_file

SCHEMA = """
CREATE TABLE "a user" (
  "id" integer NOT NULL PRIMARY KEY AUTOINCREMENT, "name" varchar(150) NOT NULL UNIQUE, "joined" datetime NOT NULL, "active" bool NOT NULL,
  "price" decimal, "n" integer unsigned CHECK ("n" >= 0 AND "name" <> ')'), mail TEXT COLLATE NOCASE DEFAULT 'x''y', born date
);
INSERT INTO "a user" VALUES (1, 'Ann', '2024-01-31 10:11:12.123456', 1, 12.5, 3, 'A@b', '2024-01-31'),
  (5, 'ann', '2024-01-31T10:11:12Z', 0, 7, NULL, NULL, NULL);
CREATE TABLE post (id INTEGER PRIMARY KEY, author INTEGER REFERENCES "a user" ON DELETE CASCADE, body TEXT, pic BLOB, mixed);
INSERT INTO post VALUES (3, 1, 'it''s \\ two' || char(10) || 'lines', x'00ff', 1), (4, 5, '', x'', 2.5), (5, NULL, NULL, NULL, 'text');
CREATE INDEX by_author ON post (author, body);
CREATE VIEW z AS SELECT n FROM names;
CREATE VIEW names AS SELECT [id], name || '!' AS n FROM "a user";
CREATE TRIGGER later AFTER INSERT ON post BEGIN SELECT 1; END;
CREATE VIRTUAL TABLE words USING fts5(body);
"""


@pytest.fixture
def file(tmp_path: Path) -> Path:
    connection = apsw.Connection(str(tmp_path / "app.sqlite"))
    connection.execute(SCHEMA)
    connection.close()
    return tmp_path / "app.sqlite"


def run(directory: Path, sql: str) -> list[tuple[Any, ...]]:
    with database.connect(path=directory, database="app") as db:
        return [tuple(row) for row in db.query(sql)]


def test_all_of_a_file(file: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["import", str(file), "--path", str(tmp_path / "data")]) == 0
    out, err = capsys.readouterr()
    assert "app.post: 3 rows" in out and "words: a virtual table" in err and "later: a trigger" in err
    data = tmp_path / "data"
    assert run(data, "SELECT * FROM `a user`") == [
        (1, "Ann", datetime(2024, 1, 31, 10, 11, 12, 123456), 1, Decimal("12.50"), 3, "A@b", date(2024, 1, 31)),
        (5, "ann", datetime(2024, 1, 31, 10, 11, 12), 0, Decimal("7.00"), None, None, None),
    ]
    assert run(data, "SELECT * FROM post") == [
        (3, 1, "it's \\ two\nlines", b"\0\xff", "1"), (4, 5, "", b"", "2.5"), (5, None, None, None, "text"),
    ]  # fmt: skip
    assert run(data, "SELECT n FROM z ORDER BY 1") == [("Ann!",), ("ann!",)]
    assert run(data, "SELECT id FROM `a user` WHERE name = 'ANN'") == [] and run(
        data, "SELECT id FROM `a user` WHERE mail = 'a@B'"
    ) == [(1,)]
    definition = run(data, "SHOW CREATE TABLE post")[0][1]
    assert "KEY `by_author` (`author`,`body`)" in definition and "REFERENCES `a user` (`id`) ON DELETE CASCADE" in definition
    with database.connect(path=data, database="app") as db:
        db.execute("INSERT INTO `a user` (name, joined, active) VALUES ('Tom', NOW(), 1)")
        assert db.query("SELECT LAST_INSERT_ID()")[0][0] == 6
        with pytest.raises(database.Error):
            db.execute("UPDATE `a user` SET n = -1")


def test_rows_that_break_a_foreign_key(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    connection = apsw.Connection(str(tmp_path / "app.db"))
    connection.execute(
        "CREATE TABLE a (id INTEGER PRIMARY KEY); CREATE TABLE b (a INTEGER REFERENCES a); INSERT INTO b VALUES (7)"
    )
    connection.close()
    assert main(["import", str(tmp_path / "app.db"), "--path", str(tmp_path / "data")]) == 0
    assert "b: its foreign keys" in capsys.readouterr().err and run(tmp_path / "data", "SELECT a FROM b") == [(7,)]


def test_a_damaged_file_leaves_nothing(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "app.db").write_bytes(b"SQLite format 3\0" + b"x" * 5000)
    assert main(["import", str(tmp_path / "app.db"), "--path", str(tmp_path / "data")]) == 1
    assert "cannot open the SQLite file" in capsys.readouterr().err


def imported(importer: Importer, script: str) -> str:
    importer.clear()
    connection = apsw.Connection(str(importer.file("t.sqlite")))
    connection.execute(script)
    connection.close()
    outcome = importer.run(importer.directory / "t.sqlite")
    assert not outcome.refused, outcome.told
    importer.db.execute("USE x")
    return outcome.told


def test_keys_keep_their_meaning(importer: Importer) -> None:
    told = imported(
        importer,
        """
        CREATE TABLE Parent (id INTEGER PRIMARY KEY, code TEXT, mail TEXT, name TEXT COLLATE NOCASE UNIQUE);
        CREATE UNIQUE INDEX by_mail ON Parent (mail COLLATE NOCASE);
        INSERT INTO Parent VALUES (1, 'c', 'a@b', 'Noel'), (2, 'c', NULL, 'Noël');
        CREATE TABLE child (p INT REFERENCES parent (ID), code TEXT REFERENCES parent (code), n INT DEFAULT '');
        CREATE TABLE wide (a TEXT, b TEXT, c TEXT, d TEXT, e VARCHAR(9000), f VARCHAR(9000), PRIMARY KEY (a, b, c, d));
        CREATE INDEX long ON wide (e, f);
        CREATE TABLE cased (s TEXT COLLATE NOCASE PRIMARY KEY);
        INSERT INTO cased VALUES ('é'), ('É'), (NULL);
        """,
    )
    for each in (
        "from code to parent",
        "child.n: its default ''",
        "TEXT instead of VARCHAR",
        "cased.s: COLLATE NOCASE",
        "NULL values",
        *(f"{table}: its keys limit the length" for table in ("Parent", "child", "wide", "cased")),
    ):
        assert each in told
    assert "by_mail uses LOWER()" in told and "long is shortened" in told
    assert len(told.splitlines()) == 11
    importer.db.execute("INSERT INTO child (p) VALUES (1)")
    for sql in ("child (p) VALUES (3)", "Parent (mail) VALUES ('A@B')", "Parent (name) VALUES ('NOEL')", "cased VALUES ('é')"):
        with pytest.raises(database.IntegrityError):
            importer.db.execute(f"INSERT INTO {sql}")


def test_values_and_expressions_keep_their_meaning(importer: Importer) -> None:
    told = imported(
        importer,
        """
        CREATE TABLE t (a INT, twice INT AS (a * 2), half AS (a / 2), big, n INTEGER, at DATETIME, s TEXT CHECK (length(s) < 2));
        INSERT INTO t VALUES (7, 9007199254740995, 1, '2025-03-17 01:02:03.1234567', 'é'), (8, 0.25, '', NULL, NULL);
        CREATE VIEW v AS SELECT length(s) AS chars, a / 2.0 AS half FROM t;
        """,
    )
    for each in (
        "t.half: AS (a / 2)",
        "t.n: LONGTEXT",
        "t.at: LONGTEXT instead of DATETIME",
        "the view v may give different results",
    ):
        assert each in told
    importer.db.execute("UPDATE t SET a = 5 WHERE a = 7")
    assert importer.texts()[0] == ("5", "10", "3", "9007199254740995.00", "1", "2025-03-17 01:02:03.1234567", "é")
    assert importer.texts("SELECT chars FROM v")[0] == ("1",)


def test_a_view_is_kept_only_with_equal_rows(importer: Importer) -> None:
    different = {"joined": "s || p", "inverted": "~a", "coerced": "s = 0", "day": "d + 0", "half": "a / 2"}
    told = imported(
        importer,
        """
        CREATE TABLE t (a INT, b INT, s TEXT, p DECIMAL(10,2), d DATE, at DATETIME, c TIME, r REAL, mixed, bin BLOB);
        INSERT INTO t VALUES (3, 4, 'x', 1.5, '2024-01-01', '2024-01-31T10:11:10.5Z', '10:00', 1e-7, 1, x'00ff'),
          (9, 5, 'é', 0.1, NULL, '2024-01-31 00:00:00', NULL, 2, 'y', x'');
        CREATE VIEW above AS SELECT 1 AS one FROM half;
        CREATE VIEW plain AS SELECT * FROM t;
        CREATE VIEW scalar AS SELECT max(a, b) AS m, min(a, b, 4) AS n FROM t;
        CREATE VIEW summed AS SELECT max(coalesce(a, b)) AS m, sum(p) AS p, sum(r) AS r FROM t;
        CREATE VIEW cased AS SELECT CASE WHEN a > 3 THEN 'x' ELSE 'X' END = 'x' AS same FROM t;
        """
        + "".join(f"CREATE VIEW {name} AS SELECT {sql} AS v FROM t;" for name, sql in different.items()),
    )
    for name in different:
        assert f"the view {name}: its values would differ" in told
    assert "the view above: it reads a view that is left out" in told and "plain" not in told
    assert {row[0] for row in importer.texts("SHOW TABLES")} == {"t", "plain", "scalar", "summed", "cased"}, told
    assert importer.texts("SELECT * FROM scalar") == [("4", "3"), ("9", "4")]
    assert importer.texts("SELECT * FROM cased") == [("0",), ("1",)]


# Values and definitions of SQLite files that the import converts, reports or refuses.
def test_sqlite_values(importer: Importer) -> None:
    importer.clear()
    script = "CREATE TABLE t (g REAL, m REAL AS (g*(1+0.14)), n REAL AS (g*0.5), c TIME); INSERT INTO t VALUES (100, '3:45')"
    told = importer.run(sqlite_file(importer, script)).told
    assert "t.m: it is computed" in told and "t.n" not in told and "'3:45' as 03:45:00" in told


def test_sqlite_column_names(importer: Importer) -> None:
    importer.clear()
    script = f"""CREATE TABLE t ("x " INT UNIQUE CHECK ("x " > 0), x INT, {"y" * 70} INT, "" INT, "a  b" INT AS ("x " + 4));
        INSERT INTO t VALUES (1, 2, 3, 4); CREATE VIEW v AS SELECT "x " FROM t; CREATE VIEW broken AS SELECT * FROM gone"""
    outcome = importer.run(sqlite_file(importer, script))
    assert outcome.names == ["x_2", "x", "y" * 64, "column_5", "a  b"], outcome.told
    assert outcome.told.count("renamed") == 3 and "CHECK" not in outcome.told
    assert importer.texts("SELECT * FROM x.t, x.v") == [("1", "2", "3", "4", "5", "1")]


def test_a_failed_sqlite_import_removes_only_its_tables(importer: Importer) -> None:
    importer.clear("CREATE TABLE t (a INT)")
    assert importer.run(sqlite_file(importer, "CREATE TABLE s (a); CREATE TABLE t (a)"), "--add").refused
    assert importer.texts("SHOW TABLES FROM x") == [("t",)]


def test_a_reference_that_only_sqlite_resolves_is_reported(importer: Importer) -> None:
    importer.clear()
    script = """CREATE TABLE p (k TEXT COLLATE NOCASE PRIMARY KEY); INSERT INTO p VALUES ('ä'), ('Ä'), ('a');
        CREATE TABLE c (k TEXT REFERENCES p); INSERT INTO c VALUES ('A')"""
    assert "no parent row for 1 of its rows" in importer.run(sqlite_file(importer, script)).told


def test_a_sqlite_file_that_ends_inside_a_page_is_refused(importer: Importer) -> None:
    importer.clear()
    path = sqlite_file(importer, "CREATE TABLE t (n INT); INSERT INTO t VALUES (123456)")
    path.write_bytes(path.read_bytes()[:-1])
    outcome = importer.run(path)
    assert outcome.refused and "truncated" in outcome.told


def test_a_decimal_has_room_for_a_real_just_below_a_power_of_ten(importer: Importer) -> None:
    importer.clear()
    assert "after the 15th" in importer.run(sqlite_file(importer, "CREATE TABLE t (d DECIMAL); INSERT INTO t VALUES (1e23)")).told
    assert importer.texts() == [(f"{10**23}.00",)]


def test_zones_are_reported_also_when_a_sqlite_column_changes_its_type(importer: Importer) -> None:
    importer.clear()
    told = importer.run(sqlite_file(importer, "CREATE TABLE t (v TIME); INSERT INTO t VALUES ('2024-01-31 10:00:00+02:00')")).told
    assert "to UTC" in told and "instead of TIME" in told


def test_an_infinite_default_and_a_textual_counter_in_a_sqlite_file(importer: Importer) -> None:
    importer.clear()
    script = """CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT, r REAL DEFAULT 1e999); INSERT INTO t VALUES (1, 2);
        UPDATE sqlite_sequence SET seq = 'x'"""
    assert "its default 1e999" in importer.run(sqlite_file(importer, script)).told
    assert importer.texts() == [("1", "2")]


def test_narrowed_keys_and_date_arithmetic_in_a_sqlite_file_are_reported(importer: Importer) -> None:
    importer.clear()
    script = "CREATE TABLE t (a VARCHAR(700), b VARCHAR(700), s DATE, e DATE, PRIMARY KEY (a, b), CHECK (e - s <= 1))"
    told = importer.run(sqlite_file(importer, script)).told
    assert "a VARCHAR(384)" in told and "may accept different rows" in told


def test_a_negative_zero_is_reported(importer: Importer) -> None:
    importer.clear()
    told = importer.run(sqlite_file(importer, "CREATE TABLE t (a, b); INSERT INTO t VALUES (-0.0, 0.0)")).told
    assert "t.a: -0" in told and "t.b: -0" not in told


@pytest.mark.parametrize(
    ("script", "told"),
    [
        (f"CREATE TABLE t (a INT); CREATE INDEX {'x' * 80} ON t (a)", f"is renamed to `{'x' * 64}`"),
        ("CREATE TABLE t (a VARCHAR(700), b VARCHAR(700)); CREATE INDEX i ON t (a, b)", "is shortened to (`a`(384)"),
        ("CREATE TABLE t (a TEXT); CREATE INDEX i ON t (a COLLATE NOCASE)", "its order follows"),
        ("CREATE TABLE t (a TEXT); CREATE UNIQUE INDEX i ON t (a COLLATE NOCASE)", "uses LOWER()"),
        ("CREATE TABLE t (a INT, b INT, PRIMARY KEY (a, b DESC))", "DESC in the primary key"),
        ("CREATE TABLE t (a TEXT); INSERT INTO t VALUES (hex(zeroblob(900))); CREATE INDEX i ON t (a)", "is shortened"),
    ],
)
def test_a_changed_index_is_reported(importer: Importer, script: str, told: str) -> None:
    importer.clear()
    assert told in importer.run(sqlite_file(importer, script)).told


def test_a_negative_value_in_an_unsigned_column(importer: Importer) -> None:
    importer.clear()
    script = "CREATE TABLE t (a tinyint unsigned); INSERT INTO t VALUES (-1)"
    assert "BIGINT instead of tinyint unsigned" in importer.run(sqlite_file(importer, script)).told


def test_exported_indexes_get_free_names(importer: Importer) -> None:
    importer.clear("CREATE TABLE a (x INT, KEY b (x), KEY b_x (x))", "CREATE TABLE a_b (x INT, KEY x (x))")
    path = importer.directory / "indexes.sqlite"
    assert main(["export", "--path", str(importer.directory / "data"), "-D", "x", "-o", str(path)]) == 0
    with closing(sqlite3.connect(path)) as file:
        names = file.execute("SELECT name FROM sqlite_master WHERE type = 'index' ORDER BY name").fetchall()
    assert names == [("a_b_2",), ("a_b_x",), ("a_b_x_2",)]


@pytest.mark.parametrize(
    ("column", "told"),
    [
        ("datetime check (d > '2024-01-01')", "may accept different rows"),
        ("int unsigned check (d - 5 < 10)", "may accept different rows"),
        ("text collate nocase check (d between 'a' and 'z')", "may accept different rows"),
        ("numeric", "rounds later ones"),
    ],
)
def test_a_column_that_treats_later_values_differently(importer: Importer, column: str, told: str) -> None:
    importer.clear()
    assert told in importer.run(sqlite_file(importer, f"CREATE TABLE t (d {column})")).told
