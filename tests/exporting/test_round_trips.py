"""Export and import round trips, from each server and in each format."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator
from pathlib import Path

import pytest

from fauna import database
from fauna.cli import main
from tests.harness import Server
from tests.importing import sample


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
