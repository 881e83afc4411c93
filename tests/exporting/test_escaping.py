"""Names and values stay text in exports, on terminals and in logs, and exported files are private."""

from __future__ import annotations

import json
import logging
import os
import sys
from pathlib import Path

import pytest

from fauna import database
from fauna.cli import main
from fauna.printable import LogFormatter
from tests.exporting.samples import TABLE, VALUE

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
