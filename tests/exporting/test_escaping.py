"""Names and values stay text in exports, on terminals and in logs, and exported files are private."""

from __future__ import annotations

import json
import logging
import os
import sqlite3
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from fauna import database
from fauna.cli import main
from fauna.printable import LogFormatter
from tests.exporting.samples import TABLE, VALUE
from tests.harness import Server
from tests.importing import sample

DATABASE = "sh\\'op"
ROWS = [{"=1+1": 1, "a;=1+1": VALUE}]


@pytest.fixture(scope="module")
def data(tmp_path_factory: pytest.TempPathFactory) -> Path:
    path = tmp_path_factory.mktemp("text") / "data"
    with database.connect(path=path, database=DATABASE) as db:
        db.execute("CREATE FUNCTION ran() RETURNS INT BEGIN SIGNAL SQLSTATE '45000'; RETURN 1; END")
        db.execute(f"CREATE TABLE `{TABLE}` (`=1+1` INT PRIMARY KEY, `a;=1+1` TEXT)")
        db.execute(f"INSERT INTO `{TABLE}` VALUES (1, _utf8mb4 X'{VALUE.encode().hex()}')")
    return path


@pytest.mark.parametrize("name", ["all.sql", "all.sqlite", "all/"])
def test_round_trip_through_private_files(data: Path, tmp_path: Path, name: str) -> None:
    output = f"{tmp_path}/{name}"
    umask = os.umask(0o022)
    try:
        assert main(["export", "--path", str(data), "-D", DATABASE, "-o", output]) == 0
    finally:
        os.umask(umask)
    assert {each.stat().st_mode & 0o077 for each in tmp_path.rglob("*")} == {0}
    assert main(["import", "--path", str(tmp_path / "copy"), "-D", "copy", output]) == 0
    with database.connect(path=tmp_path / "copy", database="copy") as db:
        assert [tuple(row) for row in db.query(f"SELECT `=1+1`, `a;=1+1` FROM `{TABLE}`")] == [(1, VALUE)]


def test_csv_header_is_no_formula(data: Path, capfd: pytest.CaptureFixture[str]) -> None:
    assert main(["export", "--path", str(data), "-D", DATABASE, TABLE]) == 0
    written = capfd.readouterr().out
    assert written.startswith('\'=1+1,"a;=1+1"')
    assert "\x1b" in written  # a pipe gets the value unchanged


@pytest.mark.parametrize(
    "command",
    [
        ["export", TABLE], ["export"], ["export", TABLE, "--format", "jsonl"], ["changes"], ["changes", "--json"],
        *[["sql", style, "-e", f"SELECT * FROM `{TABLE}`"] for style in ("--csv", "--json", "--batch", "--xml")],
    ],
)  # fmt: skip
def test_terminal_gets_no_control_characters(
    data: Path, command: list[str], capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
    assert main([*command, "--path", str(data), "-D", DATABASE]) == 0
    written = capsys.readouterr().out
    assert "2Jc" in written
    assert not {"\x1b", "\x9b", "\r"} & set(written.replace("\r\n", "\n"))
    if command[:2] == ["sql", "--json"]:
        assert json.loads(written)[0]["rows"] == ROWS


def test_only_a_log_record_starts_a_line() -> None:
    problem = ValueError("x\nforged\x1b")
    record = logging.LogRecord("n", logging.ERROR, "", 0, "name %s", ("a\nforged\x9b",), (ValueError, problem, None))
    assert LogFormatter().format(record).split("\n") == ["name a\\nforged\\x9b", "    ValueError: x", "    forged\\x1b"]


# Export and import round trips, from each server and in each format.
@pytest.fixture
def source(server: Server) -> Iterator[str]:
    uri = f"mysql://root:{server.password}@{server.host}:{server.port}/"
    with database.connect(uri=uri) as db:
        sample.fill(db._link, "old_shop")
        yield uri
        db.execute("DROP DATABASE old_shop")


@pytest.mark.parametrize("output", ["shop.sql", "shop.sql.zst", "csv/", "tsv/"])
def test_all_of_a_database(output: str, source: str, tmp_path: Path) -> None:
    options = ["--format", "tsv"] if output == "tsv/" else []
    assert main(["export", "--uri", source, "-D", "old_shop", "-o", f"{tmp_path}/{output}", *options]) == 0
    assert main(["import", f"{tmp_path}/{output}", "--path", str(tmp_path / "data"), "--into", "shop"]) == 0
    with database.connect(uri=source) as there, database.connect(path=tmp_path / "data") as here:
        expected, found = sample.content(there._link, "old_shop"), sample.content(here._link, "shop")
    assert found.keys() == expected.keys()
    for table, (rows, floats, definition) in expected.items():
        assert found[table][:2] == (rows, floats), table
        if not definition.startswith("CREATE ALGORITHM"):
            assert found[table][2] == definition


def test_by_way_of_sqlite(source: str, tmp_path: Path) -> None:
    """SQLite's types differ from MySQL's: the rows are equal, but a generated column is defined differently."""
    assert main(["export", "--uri", source, "-D", "old_shop", "-o", f"{tmp_path}/shop.sqlite"]) == 0
    file = sqlite3.connect(tmp_path / "shop.sqlite")
    assert file.execute("SELECT name, city FROM in_cities ORDER BY id").fetchall()[1] == ("=1+1", "北京")
    assert file.execute("SELECT price, f, seen, raw FROM person WHERE id = 1").fetchone() == (
        12.5, 0.1, "2024-01-31 10:11:12.123456", bytes.fromhex("00FF27225C0A0D1A"),
    )  # fmt: skip
    file.close()
    assert main(["import", f"{tmp_path}/shop.sqlite", "--path", str(tmp_path / "data"), "--into", "shop"]) == 0
    with database.connect(uri=source) as there, database.connect(path=tmp_path / "data") as here:
        expected, found = sample.content(there._link, "old_shop"), sample.content(here._link, "shop")
        values = [db.query("SELECT *, flag + 0 FROM person ORDER BY id") for db in (there, here)]
    assert {name: table[0] for name, table in found.items() if name != "person"} == {
        name: table[0] for name, table in expected.items() if name != "person"
    }
    for old, new in zip(*values, strict=True):  # BIT is a number there, FLOAT a DOUBLE
        assert {name: old[name] for name in old.keys() if name not in ("flag", "f")} == {
            name: new[name] for name in new.keys() if name not in ("flag", "f")
        }
