"""Exports that were cut or edited, and scripts that lose data, are refused or reported."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import closing
from pathlib import Path

import apsw
import pytest

from fauna import database
from fauna.cli import main

Command = Callable[..., tuple[int, str]]


@pytest.fixture
def run(tmp_path: Path, capfd: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch) -> Command:
    monkeypatch.chdir(tmp_path)
    with database.connect(path=tmp_path / "data") as db:
        db.execute("CREATE DATABASE src")
        db.execute("CREATE TABLE src.t (id INT PRIMARY KEY, v DECIMAL(9, 2), e SET('', 'a'))")
        db.execute("INSERT INTO src.t VALUES (1, 1, 1), (2, 654321, 2)")

    def run(*words: str) -> tuple[int, str]:
        return main([*words, "--path", "data"]), "".join(capfd.readouterr())

    return run


@pytest.mark.parametrize(
    ("change", "options", "told"),
    [
        (lambda path: path.unlink(), [], "t has no rows"),
        (lambda path: path.write_bytes(path.read_bytes()[:-3]), [], "edited or truncated"),
        (lambda path: path.write_text("id,v,e,more\n1,2,a,3\n"), [], "does not have them: more"),
        (lambda path: path.write_text("id,v,e\n1,2.345,a\n"), ["--round"], "rounded or cut"),
        (lambda path: path.write_text("id;v;e\n1;2;a\n"), [], "--delimiter"),
        (lambda path: path.with_suffix(".tsv").write_text("id\n3\n"), [], "several files for the table t"),
        (lambda path: path.with_stem("z").write_text("id\n3\n"), [], "z is not in schema.sql"),
    ],
)
def test_a_changed_directory(run: Command, change: Callable[[Path], object], options: list[str], told: str) -> None:
    run("export", "-D", "src", "-o", "out/")
    change(Path("out/t.csv"))
    assert told in run("import", "out/", "--into", "dst", *options)[1]


def test_an_export_reports_ambiguous_values_and_earlier_files(run: Command) -> None:
    assert "may lose the member" in run("export", "-D", "src", "t", "-o", "t.csv")[1]
    run("export", "-D", "src", "-o", "out/")
    assert "t.csv is not part of this export" in run("export", "-D", "src", "-o", "out/", "--replace", "--format", "tsv")[1]


def test_a_truncated_export(run: Command) -> None:
    run("export", "-D", "src", "-o", "a.sql")
    text = Path("a.sql").read_text()
    Path("a.sql").write_text(text[: text.index("INSERT")])
    assert "may be truncated" in run("import", "a.sql", "--into", "first")[1]
    Path("a.sql").write_text(text[: text.index(",\n(2,")])
    assert run("import", "a.sql", "--into", "second")[0] == 1


@pytest.mark.parametrize(
    ("statement", "code", "told"),
    [
        ("ALTER TABLE s MODIFY a VARCHAR(2)", 1, "truncated"),
        ("UPDATE s SET a = 'abcdefgh'", 1, "truncated"),
        ("CREATE TABLE c (a CHAR(1)) SELECT a FROM s", 1, "truncated"),
        ("INSERT INTO t (id) VALUES (7), (NULL)", 1, "cannot be null"),
        ("SET max_error_count = 0;\nINSERT INTO s VALUES ('abcdefgh')", 1, "truncated"),
        ("DROP TABLE s", 0, "has removed 2 rows"),
        ("CREATE TABLE y (a YEAR(2))", 0, "two digits"),
        ("ALTER IGNORE TABLE s ADD UNIQUE (a)", 0, "1 of the rows"),
        ("/*!80000 INSERT INTO s VALUES ('b') */", 0, "another server version"),
        ("DROP TABLE IF EXISTS t", 0, "has removed 2 rows"),
    ],
)
def test_a_script_that_loses_data(run: Command, statement: str, code: int, told: str) -> None:
    start = "SET sql_mode = '';\nCREATE TABLE s (a VARCHAR(5));\nINSERT INTO s VALUES ('abcde'), ('abcde');\n"
    Path("a.sql").write_text(f"{start}{statement};\n")
    found = run("import", "a.sql", "--into", "src", "--add")
    assert found[0] == code and told in found[1]


def test_a_sequence_that_was_dumped_as_a_table(run: Command) -> None:
    with database.connect(path="data", database="src") as db:
        db.execute("CREATE SEQUENCE s INCREMENT BY 5")
        ((_, definition),) = db.query("SHOW CREATE TABLE s")
    Path("a.sql").write_text(f"{definition};\nINSERT INTO s VALUES (11, 1, 99, 1, 5, 0, 0, 0);\n")
    assert run("import", "a.sql", "--into", "dst")[0] == 0
    with database.connect(path="data", database="dst") as db:
        assert [tuple(row) for row in db.query("SELECT NEXTVAL(s), NEXTVAL(s)")] == [(11, 16)]


def test_an_event_whose_time_has_passed(run: Command) -> None:
    Path("a.sql").write_text("CREATE EVENT o ON SCHEDULE AT '2020-01-01' DO SET @a = 1;\n")
    assert "CREATE EVENT o: Event execution time is in the past" in run("import", "a.sql", "--into", "dst")[1]


def test_a_function_that_a_built_in_hides(run: Command) -> None:
    Path("a.sql").write_text("CREATE FUNCTION uuid_to_bin(u CHAR(36)) RETURNS BINARY(16) RETURN UNHEX(u);\n")
    assert "calls reach the built-in function unless they name the database" in run("import", "a.sql", "--into", "dst")[1]


def test_a_replaced_sqlite_file_loses_its_log(run: Command) -> None:
    Path("a.sqlite-wal").write_bytes(b"old")
    assert run("export", "-D", "src", "-o", "a.sqlite", "--replace")[0] == 0 and not Path("a.sqlite-wal").exists()


@pytest.mark.parametrize("output", ["out.sql", "out/"])
def test_unusual_tables_come_back(run: Command, output: str) -> None:
    with database.connect(path="data", database="src") as db:
        db.execute("CREATE TABLE u (` x` FLOAT, x INT, `a  b` INT, `a b` INT)")
        db.execute("INSERT INTO u VALUES (3.402823466e38, 1, 2, 3)")
        db.execute("CREATE TABLE g (v INT AS (1) VIRTUAL)")
        db.execute("INSERT INTO g VALUES ()" if output == "out.sql" else "DO 0")
    assert run("export", "-D", "src", "-o", output)[0] == 0 and run("import", output, "--into", "dst")[0] == 0
    with database.connect(path="data") as db:
        for table in "ug":
            source, copy = ([tuple(row) for row in db.query(f"SELECT * FROM {name}.{table}")] for name in ("src", "dst"))
            assert source == copy


def test_an_export_reports_further_results_and_renamed_sheets(run: Command) -> None:
    with database.connect(path="data", database="src") as db:
        db.execute("CREATE PROCEDURE p() BEGIN SELECT 1 AS a; SELECT 2 AS b; END")
        db.execute("CREATE TABLE `x/y` (a INT)")
    assert "other result sets" in run("export", "-D", "src", "--query", "CALL p()")[1]
    assert "its sheet is x_y" in run("export", "-D", "src", "-o", "a.xlsx")[1]


def test_an_sqlite_export_reports_counters_and_foreign_keys(run: Command) -> None:
    with database.connect(path="data", database="src") as db:
        db.execute("CREATE TABLE p (k VARCHAR(5) PRIMARY KEY, n BIGINT UNSIGNED AUTO_INCREMENT, KEY (n))")
        db.execute("CREATE TABLE c (k VARCHAR(5), FOREIGN KEY (k) REFERENCES p (k))")
        db.execute(f"INSERT INTO p VALUES ('é', {2**63})")
        db.execute("INSERT INTO c VALUES ('e')")
    told = run("export", "-D", "src", "-o", "a.sqlite")[1]
    assert "p.n: AUTO_INCREMENT" in told and "no parent in p" in told


def rows(sql: str) -> list[tuple[object, ...]]:
    with database.connect(path="data") as db:
        return [tuple(row) for row in db.query(sql)]


def test_qualified_names_do_not_reach_another_database(run: Command) -> None:
    Path("a.sql").write_text(
        "DROP TABLE IF EXISTS `src`.`t`;\nCREATE TABLE src.t (id INT PRIMARY KEY);\nINSERT INTO `src`.`t` VALUES (7);\n"
        "CREATE TABLE src.c (id INT, FOREIGN KEY (id) REFERENCES src.t (id));\nINSERT INTO src.c VALUES (7);\n"
    )
    assert "dst.t: 1 row" in run("import", "a.sql", "--into", "dst")[1]
    assert "already exists and contains" in run("import", "a.sql")[1]
    assert rows("SELECT id FROM src.t ORDER BY id") == [(1,), (2,)] and rows("SELECT id FROM dst.c") == [(7,)]


def test_a_statement_that_has_run_is_not_reported_as_left_out(run: Command) -> None:
    Path("a.sql").write_text("SET sql_mode = '';\nCREATE TABLE a (v CHAR(2));\nINSERT INTO a VALUES ('a'), ('abc');\n")
    told = run("import", "a.sql", "--into", "dst", "--skip-bad")[1]
    assert "dst.a: 2 rows" in told and "changed to fit" in told and "left out" not in told


def test_a_directory_whose_table_cannot_be_created(run: Command) -> None:
    run("export", "-D", "src", "-o", "out/")
    schema = Path("out/schema.sql")
    schema.write_text(schema.read_text().replace("COLLATE=utf8mb4_general_ci", "COLLATE=utf8mb4_myanmar_ci"))
    assert run("import", "out/", "--into", "dst")[0] == 1


def test_restarted_sequences_and_checked_texts_come_back(run: Command) -> None:
    with database.connect(path="data", database="src") as db:
        db.execute("CREATE SEQUENCE s START 10 NOCACHE")
        db.execute("ALTER SEQUENCE s RESTART 2")
        db.execute("CREATE TABLE j (a VARCHAR(9) CHECK (JSON_VALID(a)), b LONGTEXT CHECK (JSON_VALID(b) OR b = ''), c JSON)")
        db.execute("""INSERT INTO j VALUES ('"1"', '', '"1"')""")
    run("export", "-D", "src", "-o", "out/", "--format", "jsonl")
    assert run("import", "out/", "--into", "dst")[0] == 0
    assert rows("SELECT NEXTVAL(dst.s), a, b, CONCAT(c) FROM dst.j") == [(2, '"1"', "", '"1"')]


def test_the_external_content_of_a_full_text_table(run: Command) -> None:
    with closing(apsw.Connection("a.sqlite")) as file:
        file.execute("CREATE TABLE page_content (id INTEGER PRIMARY KEY, body TEXT); INSERT INTO page_content VALUES (1, 'a')")
        file.execute("CREATE VIRTUAL TABLE page USING fts5(body, content='page_content', content_rowid='id')")
    run("import", "a.sqlite", "--into", "dst")
    assert rows("SHOW TABLES FROM dst") == [("page_content",)]


def test_a_generated_column_that_rounds_comes_back(run: Command) -> None:
    with database.connect(path="data", database="src") as db:
        db.execute("CREATE TABLE g (p DECIMAL(9, 2), k DECIMAL(9, 2) AS (p * 1.19) STORED, t DATETIME, d DATE AS (t) STORED)")
        db.execute("INSERT INTO g (p, t) VALUES (9.99, '2020-01-02 03:04:05')")
    run("export", "-D", "src", "-o", "a.sql")
    assert run("import", "a.sql", "--into", "dst")[0] == 0 and rows("SELECT * FROM dst.g") == rows("SELECT * FROM src.g")


def test_binary_columns_of_a_converted_dump_are_reported(run: Command) -> None:
    Path("a.sql").write_bytes(b"CREATE TABLE b (v BLOB);\nINSERT INTO b VALUES ('\xff');\n")
    assert "--hex-blob" in run("import", "a.sql", "--into", "dst", "--encoding", "cp1252")[1]
