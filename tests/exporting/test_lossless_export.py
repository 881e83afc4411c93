"""Values that a format cannot hold are kept in another way, or reported."""

from __future__ import annotations

import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from fauna import database
from fauna.cli import main

LONG = ("12345678901234567890.0123456789", "18446744073709551615", "18446744073709551614")


def test_numbers_and_json_null(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    def export(*options: str) -> tuple[str, str]:
        assert main(["export", "--path", str(tmp_path / "data"), "-D", "r", *options]) == 0
        out, err = capfd.readouterr()
        return out, err

    with database.connect(path=tmp_path / "data", database="r") as db:
        db.execute("CREATE TABLE a (d DECIMAL(30,10), u BIGINT UNSIGNED, b BIT(64), e DECIMAL(19,4), f FLOAT(12,2))")
        db.execute(f"INSERT INTO a VALUES ({', '.join(LONG)}, 1.5, 1234567.25)")
        db.execute("CREATE TABLE b (j JSON, f FLOAT DEFAULT 1.2345678)")
        db.execute("INSERT INTO b (j) VALUES ('null'), (NULL)")
        _, err = export("-o", str(tmp_path / "r.sqlite"))
        assert [line.split(": ")[1] for line in err.splitlines()] == ["a.d", "a.u", "a.b", "b.j"]
        with closing(sqlite3.connect(tmp_path / "r.sqlite")) as file:
            assert file.execute("SELECT * FROM a").fetchall() == [(*LONG, 1.5, 1234567.25)]
        assert export("a")[0].endswith(",1234567.25\r\n")
        assert "f: any digits of this FLOAT" in export("--query", "SELECT f FROM b")[1]
        assert export("--query", "SELECT f FROM a") == ("f\r\n1234567.25\r\n", "")
        assert "b.j: the difference between JSON null (1 of" in export("b", "--format", "jsonl")[1]
        assert "query.j: the structure of text" in export("--query", "SELECT j FROM b", "--format", "jsonl")[1]
        assert "DEFAULT 1.2345677614212036" in export("b", "--format", "sql")[0]
