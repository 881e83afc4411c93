"""`faunadb doctor`."""

from __future__ import annotations

import json
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from fauna import database
from fauna.catalog.schema import Table
from fauna.cli import main
from fauna.execute.engine import configure
from fauna.shard.sqlite_files import connect
from fauna.verification.files import register
from fauna.verification.names import read_catalog
from tests.harness import faunadb

# `faunadb doctor` on data whose keys are broken.
TABLES = """
CREATE TABLE account (id INT PRIMARY KEY, mail VARCHAR(20) UNIQUE);
CREATE TABLE note (id INT PRIMARY KEY, mail VARCHAR(20), CONSTRAINT author FOREIGN KEY (mail) REFERENCES account (mail));
CREATE TABLE country (code CHAR(2) PRIMARY KEY, name VARCHAR(20)) BROADCAST;
CREATE TABLE region (id INT PRIMARY KEY) SINGLE;
CREATE TABLE town (id INT PRIMARY KEY, region INT, CONSTRAINT lies_in FOREIGN KEY (region) REFERENCES region (id)) SINGLE;
INSERT INTO account VALUES (1, 'a'), (2, 'b'), (3, 'c'), (4, 'd'), (5, 'e'), (6, NULL), (7, NULL);
INSERT INTO note VALUES (1, 'A'), (2, 'c'), (3, NULL);
INSERT INTO country VALUES ('fr', 'France'), ('it', 'Italy')"""


@pytest.fixture
def data(tmp_path: Path) -> Path:
    with faunadb.start("--shards", "4", data=tmp_path / "data") as server:
        server.query("CREATE DATABASE d")
        for sql in TABLES.split(";"):
            server.query(sql, database="d")
    return tmp_path / "data"


def in_file(data: Path, shard: int, table: str, sql: str) -> list[Any]:
    """Run `sql` on one shard's file, bypassing every check; `{t}` is the table's physical name and `{id}` its number."""
    with closing(connect(data / "shard-0.db")) as first, closing(connect(data / f"shard-{shard}.db")) as file:
        register(file, configure)
        catalog = read_catalog(first)
        assert catalog is not None
        found = catalog.relation("d", table)
        assert isinstance(found, Table)
        return file.execute(sql.format(t=found.physical, id=found.id)).fetchall()


def wrong(data: Path, capsys: pytest.CaptureFixture[str]) -> dict[str, Any]:
    main(["doctor", "--data", str(data), "--port", "0", "--json"])
    findings = json.loads(capsys.readouterr().out)
    assert findings[-1]["state"] != "warning"
    return {each["detail"]: each for each in findings if each["state"] == "wrong" and each["check"] != "data directory"}


def test_sound_keys(data: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["doctor", "--data", str(data), "--port", "0"]) == 0
    assert "ok       keys:" in capsys.readouterr().out


def test_broken_keys_are_named_and_the_advice_repairs_them(data: Path, capsys: pytest.CaptureFixture[str]) -> None:
    homes = {row[0]: shard for shard in range(4) for row in in_file(data, shard, "account", "SELECT c1 FROM {t}")}
    twin = next(number for number in (2, 4, 5) if homes[number] != homes[1])
    in_file(data, homes[twin], "account", f"UPDATE {{t}} SET c2 = 'A' WHERE c1 = {twin}")
    in_file(data, homes[3], "account", "DELETE FROM {t} WHERE c1 = 3")
    in_file(data, 2, "country", "UPDATE {t} SET c2 = 'ITALY' WHERE c1 = 'it'")
    in_file(data, 0, "town", "DROP TRIGGER fk{id}_1_ci")
    assert main(["doctor", "--data", str(data), "--port", "0"]) == 1
    assert "`id` = 2 AND `mail` = 'c'" in capsys.readouterr().out
    found = wrong(data, capsys)
    duplicates = found.pop("2 rows of `d`.`account` share their value of key mail with another row")["rows"]
    assert sorted(duplicates) == ["`id` = 1 AND `mail` = 'a'", f"`id` = {twin} AND `mail` = 'A'"]
    (orphan,) = found.pop("1 rows of `d`.`note` have no parent row for author")["rows"]
    copies = found.pop("4 copies of rows of `d`.`country` are not on every shard")["rows"]
    assert "`code` = 'it' AND `name` = 'ITALY' /* shard 2 */" in copies
    rebuild = found.pop("lies_in of `d`.`town` is not enforced completely")["advice"]
    assert not found

    with faunadb.start(data=data) as server, server.connect(database="d") as connection, connection.cursor() as cursor:
        assert len(wrong(data, capsys)) == 4
        for sql in (
            "SET foreign_key_checks = 0", f"UPDATE account SET mail = 'z' WHERE {sorted(duplicates)[1]}",
            f"DELETE FROM note WHERE {orphan}", "TRUNCATE TABLE country", "INSERT INTO country VALUES ('it', 'Italy')", rebuild,
        ):  # fmt: skip
            cursor.execute(sql)
        assert not wrong(data, capsys)


def test_misplaced_rows_are_named_and_the_advice_repairs_them(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    data = tmp_path / "data"
    keys = {"INT": "seq", "BIGINT UNSIGNED": "seq", "VARCHAR(9)": "CONCAT('Ké', seq)", "DECIMAL(30, 2)": "seq / 4",
            "DATETIME": "'2020-01-01' + INTERVAL seq HOUR", "VARBINARY(9)": "CHAR(seq)"}  # fmt: skip
    numbers = "WITH RECURSIVE n (seq) AS (SELECT 1 UNION ALL SELECT seq + 1 FROM n WHERE seq < 40)"
    with faunadb.start("--shards", "4", data=data) as server:
        server.query("CREATE DATABASE d")
        for number, (sql_type, value) in enumerate(keys.items()):
            server.query(f"CREATE TABLE d.t{number} (k {sql_type}, v INT) PARTITION BY KEY (k{', v' * (number % 2)})")
            server.query(f"INSERT INTO d.t{number} {numbers} SELECT IF(seq = 1, NULL, {value}), seq FROM n")
    assert not wrong(data, capsys)

    (key,), *_ = in_file(data, 1, "t0", "SELECT c1 FROM {t} WHERE c1 IS NOT NULL")
    moved = len(in_file(data, 2, "t0", f"UPDATE {{t}} SET c1 = {key} RETURNING 1"))
    [(detail, finding)] = wrong(data, capsys).items()
    assert detail == f"{moved} rows of `d`.`t0` are on the wrong shard, so lookups by `k` miss them"
    assert finding["rows"] == [f"`k` = {key}"] * moved

    with faunadb.start(data=data) as server:
        for sql in ("CREATE TABLE new LIKE t0", "INSERT INTO new SELECT * FROM t0", "DROP TABLE t0", "RENAME TABLE new TO t0"):
            server.query(sql, database="d")
        assert server.query(f"SELECT COUNT(*) FROM d.t0 WHERE k = {key}") == ((moved + 1,),)
    assert not wrong(data, capsys)


def test_only_hidden_functions_are_listed(tmp_path, capsys, silent_port):
    """`faunadb doctor` lists the stored functions that a built-in hides."""
    with database.connect(path=tmp_path, database="d") as db:
        for name in ("crc32c", "own"):
            db.execute(f"CREATE FUNCTION {name}(x INT) RETURNS INT RETURN x")
    main(["doctor", "--data", str(tmp_path), "--port", str(silent_port), "--http-port", "0", "--json"])
    [found] = [each for each in json.loads(capsys.readouterr().out) if each["check"] == "function"]
    assert found["state"] == "warning" and "`d`.`crc32c`" in found["detail"]
