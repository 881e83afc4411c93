"""Values and definitions of SQLite files that the import converts, reports or refuses."""

from __future__ import annotations

import sqlite3
from contextlib import closing

import pytest

from fauna.cli import main
from tests.importing.importer import Importer
from tests.importing.sources import sqlite_file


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
