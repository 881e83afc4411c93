"""Imports from, and exports to, a real MySQL 8: the program that FAUNA_MYSQLD names, such as conda-forge's mysql-server."""

from __future__ import annotations

import functools
import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pymysql
import pytest

from fauna import database
from fauna.cli import main
from tests.importing import sample
from tests.servers.server import PASSWORD, Server, free_port

pytestmark = pytest.mark.long

SCHEMA = """
CREATE TABLE t (
  id BINARY(16) DEFAULT (uuid_to_bin(uuid())) PRIMARY KEY, made TIMESTAMP DEFAULT CURRENT_TIMESTAMP, token CHAR(36) DEFAULT (uuid()),
  j JSON DEFAULT (json_array()), x TEXT DEFAULT ('x'), a INT, v INT AS (a * 2) VIRTUAL INVISIBLE, h INT INVISIBLE, z INT(5) ZEROFILL,
  e VARCHAR(20) COLLATE utf8mb4_0900_as_ci, g GEOMETRYCOLLECTION, p POINT SRID 4326, d DOUBLE, f FLOAT, b BIT(9),
  UNIQUE KEY (e), UNIQUE KEY ((lower(e))), KEY k (a) INVISIBLE, KEY several ((CAST(j->'$.n' AS UNSIGNED ARRAY))),
  CHECK (a > 0) NOT ENFORCED
);
INSERT INTO t (made, j, x, a, h, z, e, p, d, f, b) VALUES
  ('2019-03-04 05:06:07', '{"n": [1, 2], "é": 1.5}', 'y', -2, 7, 12, 'a', ST_GeomFromText('POINT(48.1 11.5)', 4326), 3.3e-70, 0.1, 300),
  (NULL, NULL, NULL, 4, NULL, NULL, 'á', NULL, 1.2345678901234567e-14, 1.5, NULL);
CREATE TABLE u (a INT, h INT NOT NULL INVISIBLE);
INSERT INTO u (a, h) VALUES (1, 2);
CREATE VIEW w AS SELECT a FROM t;
CREATE TRIGGER r BEFORE INSERT ON u FOR EACH ROW SET NEW.a = 1;
CREATE FUNCTION f() RETURNS INT DETERMINISTIC RETURN 1;
CREATE EVENT e ON SCHEDULE EVERY 1 DAY STARTS '2037-01-01' DO DELETE FROM u
"""
ROWS = "SELECT id, made, token, j, x, a, v, h, z, e, HEX(p), d, f + 0e0, b + 0 FROM old.t ORDER BY a"


def answers(server: Server) -> bool:
    try:
        server.connect().close()
    except pymysql.MySQLError:
        return False
    return True


@pytest.fixture(scope="module")
def mysql() -> Iterator[Server]:
    program = os.environ.get("FAUNA_MYSQLD")
    if not program:
        pytest.skip("FAUNA_MYSQLD does not name MySQL's mysqld")
    directory, port = Path(tempfile.mkdtemp(prefix="fauna-mysql-")), free_port()
    common = [program, "--no-defaults", f"--datadir={directory}/data", f"--tmpdir={directory}"]
    if os.geteuid() == 0:
        shutil.chown(directory, "nobody")
        common.append("--user=nobody")
    subprocess.run([*common, "--initialize-insecure"], check=True, capture_output=True)
    (directory / "init.sql").write_text(
        f"CREATE USER IF NOT EXISTS root@'127.0.0.1' IDENTIFIED BY '{PASSWORD}';\n"
        "GRANT ALL ON *.* TO root@'127.0.0.1' WITH GRANT OPTION;\n"
    )
    command = [*common, f"--port={port}", "--bind-address=127.0.0.1", f"--socket={directory}/s.sock", "--mysqlx=off",
               "--skip-name-resolve", "--skip-log-bin", f"--init-file={directory}/init.sql"]  # fmt: skip
    run = functools.partial(subprocess.Popen, command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    with Server("mysql", port, run(), directory, run, answers).wait_ready() as server:
        server.query("CREATE DATABASE old")
        for statement in SCHEMA.split(";\n"):
            server.query(statement, database="old")
        yield server


def uri(server: Server, name: str = "old", user: str = "root") -> str:
    return f"mysql://{user}:{PASSWORD}@{server.host}:{server.port}/{name}"


def rows(sql: str, **where: Any) -> list[tuple[Any, ...]]:
    with database.connect(**where) as db:
        db.execute("SET time_zone = '+00:00'")
        return [tuple(row) for row in db.query(sql)]


@pytest.mark.parametrize("way", ["live", "export", "mysqldump"])
def test_every_column_attribute_arrives(way: str, mysql: Server, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    source = uri(mysql) if way == "live" else str(tmp_path / "old.sql")
    if way == "export":
        assert main(["export", "--uri", uri(mysql), "-o", source]) == 0
    elif way == "mysqldump":
        program = Path(os.environ["FAUNA_MYSQLD"]).with_name("mysqldump")
        options = ["--no-defaults", "-h", mysql.host, f"-P{mysql.port}", "-uroot", f"-p{PASSWORD}", "-R", "-E", "-r", source]
        subprocess.run([program, *options, "old"], check=True, capture_output=True)
    data = tmp_path / "data"
    assert main(["import", source, "--path", str(data), "--into", "old"]) == 0
    err = capsys.readouterr().err
    for told in ("SRID 4326 of the column `p`", "multi-valued indexes", "INVISIBLE of the column `h`"):
        assert told in err
    assert err.count("left out: ") == 3 and "note: " not in err, err
    assert rows(ROWS, path=data) == rows(ROWS, uri=uri(mysql))
    assert len(rows("SELECT * FROM old.t", path=data)[0]) == len(rows("SELECT * FROM old.t", uri=uri(mysql))[0])
    assert rows("SELECT old.f(), COUNT(*) FROM old.w", path=data) == [(1, 2)]


@pytest.mark.parametrize(
    ("grant", "told"),
    [
        ("SELECT", ["triggers, if", "events, if", "procedures and functions, if", "the view w: "]),
        ("ALL", ["the function f: the source account cannot read its definition without SHOW_ROUTINE"]),
    ],
)
def test_hidden_objects(grant: str, told: list[str], mysql: Server, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    mysql.query(f"CREATE USER `{grant}` IDENTIFIED BY '{PASSWORD}'")
    mysql.query(f"GRANT {grant} ON old.* TO `{grant}`")
    for command in (
        ["import", uri(mysql, user=grant), "--path", str(tmp_path / "data")],
        ["export", "--uri", uri(mysql, user=grant), "-o", str(tmp_path / "old.sql")],
    ):
        assert main(command) == 0
        err = capsys.readouterr().err
        assert all(each in err for each in told), err


def test_an_export_loads_into_mysql(mysql: Server, tmp_path: Path) -> None:
    with database.connect(path=tmp_path / "data") as db:
        sample.fill(db._link, "shop")
        db.execute("CREATE TABLE d (u CHAR(36) DEFAULT uuid(), j JSON DEFAULT json_array(), t TEXT DEFAULT 'x', KEY (u) IGNORED)")
        db.execute("CREATE TRIGGER r BEFORE INSERT ON d FOR EACH ROW SET NEW.t = 'y'")
    assert main(["export", "--path", str(tmp_path / "data"), "-D", "shop", "-o", str(tmp_path / "shop.sql")]) == 0
    assert main(["import", str(tmp_path / "shop.sql"), "--uri", uri(mysql, ""), "--into", "shop"]) == 0
    mysql.query("INSERT INTO shop.d () VALUES ()")
    assert mysql.query("SELECT LENGTH(u), j, t FROM shop.d") == ((36, "[]", "y"),)
    assert mysql.query("SHOW COLUMNS FROM shop.d")[1][1] == "json"
