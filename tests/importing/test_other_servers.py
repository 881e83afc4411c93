"""Imports from, exports to, and the dump programs of real MySQL 8.4, MySQL 9 and MariaDB 11.8 with their own defaults."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import pymysql
import pytest

from fauna import database
from fauna.cli import main
from tests.harness import faunadb, other_releases
from tests.harness.server import PASSWORD, Server
from tests.importing import sample

pytestmark = pytest.mark.long

SCHEMAS = Path(__file__).with_name("schemas")
_LOST_FROM_MYSQL = ["SRID 4326 of the column `p`", "multi-valued indexes", "INVISIBLE of the column `h`"]
LOST = {
    "mysql84": _LOST_FROM_MYSQL,
    "mysql9": [*_LOST_FROM_MYSQL, "vector(3)"],
    "mariadb118": [
        "AS BIGINT UNSIGNED", "AS SMALLINT UNSIGNED", "WITHOUT OVERLAPS", "PERIOD FOR `stay`", "PERIOD FOR `valid`", "VECTOR KEY",
        "vector(3)", "uuid_v7()", "PERIOD FOR SYSTEM_TIME", "WITHOUT SYSTEM VERSIONING",
    ],
}  # fmt: skip
"""Everything that an import reports as left out."""
EXACT = {"float": "{} + 0e0", "bit": "{} + 0", "vector": "HEX({})"}
PROGRAMS = (
    "SELECT routine_name, routine_type, routine_comment FROM information_schema.routines WHERE routine_schema = DATABASE()",
    "SELECT trigger_name, action_timing, action_order FROM information_schema.triggers WHERE trigger_schema = DATABASE()",
    "SELECT event_name, status, starts, execute_at, event_comment FROM information_schema.events WHERE event_schema = DATABASE()",
)
# Defaults, generated columns, constraints, triggers and routines at work.
USE = (
    "INSERT INTO numbers () VALUES ()",
    "SELECT flag, mi, money, b1 + 0 FROM numbers WHERE id >= 100",
    "INSERT INTO numbers (ti) VALUES (13)",
    "INSERT INTO texts (id) VALUES (3)",
    "SELECT c, v, tx, bn, e, s, j, LENGTH(token), joined FROM texts WHERE id = 3",
    "INSERT INTO texts (id, v) VALUES (4, UPPER(DEFAULT(v)))",
    "INSERT INTO times (id) VALUES (3)",
    "SELECT day, dt > '2020-01-01', changed, DATEDIFF(due, today) FROM times WHERE id = 3",
    "INSERT INTO computed (id, a, name, j) VALUES (3, 3, 'z', JSON_OBJECT('k', 1))",
    "SELECT *, v FROM computed",
    "INSERT INTO computed (id, a, name) VALUES (4, 3, 'NÖ')",
    "INSERT INTO child VALUES (3, 3, 'three')",
    "INSERT INTO child VALUES (4, 9, 'orphan')",
    "UPDATE v_checked SET note = 'other'",
    "UPDATE child SET note = 'new' WHERE id = 1",
    "DELETE FROM times WHERE id = 2",
    "SELECT *, greet(note) FROM child",
    "SELECT what, @n FROM log",
    "INSERT INTO own (a, e) VALUES (5, 'Á')",
    "INSERT INTO own (a, e) VALUES (5, 'à')",
)


def load(name: str, server: Server, into: str, *files: str) -> None:
    server.query(f"CREATE DATABASE {into}")
    # conda-forge's clients are built with another default collation than the server's.
    text = b"SET NAMES utf8mb4;\n" + b"".join((SCHEMAS / file).read_bytes() for file in files)
    other_releases.client(name, server, "--default-character-set=utf8mb4", into, text=text)


@pytest.fixture(scope="module", params=other_releases.NAMES)
def source(request: pytest.FixtureRequest) -> Iterator[Server]:
    with other_releases.start(request.param) as server:
        load(server.name, server, "old", "common.sql", "mysql.sql" if server.name.startswith("mysql") else "mariadb.sql")
        yield server


@pytest.fixture
def target() -> Iterator[Server]:
    with faunadb.start() as server:
        yield server


def uri(server: Server, name: str = "old", user: str = "root") -> str:
    return f"mysql://{user}:{PASSWORD}@{server.host}:{server.port}/{name}"


def answers(server: Server, name: str, statements: Sequence[str]) -> dict[str, Any]:
    """Return the sorted rows of each statement, or "refused".  Changes are rolled back."""
    found: dict[str, Any] = {}
    with server.connect(database=name, autocommit=False) as connection, connection.cursor() as cursor:
        cursor.execute("SET time_zone = '+00:00'")
        for sql in statements:
            try:
                cursor.execute(sql)
                found[sql] = sorted(cursor.fetchall(), key=repr)
            except pymysql.MySQLError:
                if sql.startswith("SELECT"):
                    raise
                found[sql] = "refused"
    return found


def reads(server: Server, name: str) -> list[str]:
    """Return queries for all columns of all tables and views, invisible ones included."""
    tables = [table for table, kind in server.query(f"SHOW FULL TABLES FROM {name}") if kind != "SEQUENCE"]
    columns = {table: server.query(f"SHOW COLUMNS FROM {name}.{table}") for table in tables}
    return [
        f"SELECT {', '.join(EXACT.get(row[1].partition('(')[0], '{}').format(f'`{row[0]}`') for row in rows)} FROM `{table}`"
        for table, rows in columns.items()
    ]


def assert_equal(source: Server, old: str, target: Server, new: str, more: Sequence[str] = ()) -> None:
    statements = [*reads(source, old), *PROGRAMS, *more]
    assert len(statements) > 15
    theirs, ours = answers(source, old, statements), answers(target, new, statements)
    different = [f"{sql}: {str(theirs[sql])[:900]} != {str(ours[sql])[:900]}" for sql in statements if theirs[sql] != ours[sql]]
    assert not different, "\n".join(different)


@pytest.mark.parametrize("way", ["live", "export", "dump"])
def test_every_column_attribute_arrives(
    way: str, source: Server, target: Server, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file = tmp_path / "old.sql"
    if way == "export":
        assert main(["export", "--uri", uri(source), "-o", str(file)]) == 0
    elif way == "dump":
        file.write_bytes(other_releases.client(source.name, source, "--routines", "--events", "old", dump=True))
    capsys.readouterr()
    assert main(["import", uri(source) if way == "live" else str(file), "--uri", uri(target, ""), "--into", "new", "--json"]) == 0
    report = json.loads(capsys.readouterr().out)
    lost = [each for each in report["left_out"] if "a replication statement" not in each]
    expected = LOST[source.name]
    if (way, source.name) == ("live", "mariadb118"):
        expected = [*expected, "stamped: the history", "versioned: the history"]
    assert len(lost) == len(expected) and all(what in "\n".join(lost) for what in expected), lost
    notes = [note for note in report["notes"] if "has no transactions" not in note]
    expected = ["now follow the rules of MariaDB 10.11", "event_scheduler is ON", "texts: its FULLTEXT index"]
    if way != "live":
        expected.append("were computed again")
        if source.name == "mariadb118":
            expected += ["stamped: the dump has no history", "versioned: the dump has no history"]
    if way == "dump":
        expected += ["six digits of a FLOAT", "lacks its database's collation", "texts: a dump changes any ascii codes"]
        expected += ["shapes: for any values with a spatial"] * (source.name != "mariadb118")
    if way == "live":
        expected.append("the time: a_view_of_a_view, v_join")  # not compared: they call a stored function
    assert len(notes) == len(expected) and all(what in "\n".join(notes) for what in expected), notes
    assert_equal(source, "old", target, "new", USE)


def test_its_dump_program_reads_faunadb(source: Server, target: Server) -> None:
    """The other server's client loads the schema, and loads the dump into another database."""
    load(source.name, target, "first", "common.sql")
    assert b"-- Dump completed" in other_releases.client(source.name, target, "first", dump=True)
    dump = other_releases.client(source.name, target, "--routines", "--events", "--single-transaction", "first", dump=True)
    target.query("CREATE DATABASE second")
    other_releases.client(source.name, target, "second", text=dump)
    assert_equal(target, "first", target, "second", USE)


@pytest.mark.parametrize("name", other_releases.NAMES)
def test_a_dump_of_all_databases_restores_them(name: str, target: Server) -> None:
    target.query("CREATE DATABASE shop")
    target.query("CREATE TABLE shop.t SELECT 4242 AS n")
    dump = other_releases.client(name, target, "--all-databases", dump=True)
    target.query("DROP DATABASE shop")
    other_releases.client(name, target, text=dump)
    assert list(target.query("SELECT n FROM shop.t")) == [(4242,)]


@pytest.mark.parametrize("grant", ["SELECT", "ALL"])
def test_hidden_objects(grant: str, source: Server, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    told = ["triggers, if", "events, if", "procedures and functions, if", "the view v_join: "]
    if grant == "ALL":  # which includes SHOW CREATE ROUTINE on MariaDB 11.8
        told = [] if source.name == "mariadb118" else ["the function greet: the source account cannot read its definition"]
    source.query(f"CREATE USER `{grant}` IDENTIFIED BY '{PASSWORD}'")
    source.query(f"GRANT {grant} ON old.* TO `{grant}`")
    for command in (
        ["import", uri(source, user=grant), "--path", str(tmp_path / "data")],
        ["export", "--uri", uri(source, user=grant), "-o", str(tmp_path / "old.sql")],
    ):
        assert main(command) == 0
        err = capsys.readouterr().err
        assert all(each in err for each in told) and ("the source account" in err) == bool(told), err


def test_what_mysql_does_not_show(source: Server, target: Server, capsys: pytest.CaptureFixture[str]) -> None:
    if source.name != "mysql9":
        pytest.skip("only MySQL 9 has all of these")
    command = ["import", uri(source, "unshown"), "--uri", uri(target, "")]
    source.query("CREATE DATABASE unshown")
    with database.connect(uri=uri(source, "unshown")) as db:
        db.execute("SET sql_generate_invisible_primary_key = ON")
        db.execute("CREATE TABLE t (e ENUM('👍', '👎'))")
        db.execute("CREATE LIBRARY l LANGUAGE JAVASCRIPT AS 'export function f() {}'")
        assert main(command) == 1 and "store each member in a row" in capsys.readouterr().err
        db.execute("INSERT INTO t VALUES (1), (2)")
        db.execute("SET GLOBAL show_gipk_in_create_table_and_information_schema = OFF")
        try:
            assert main(command) == 0 and "left out: the library l" in capsys.readouterr().err
        finally:
            db.execute("SET GLOBAL show_gipk_in_create_table_and_information_schema = ON")
    assert target.query("SELECT my_row_id, e FROM unshown.t ORDER BY 1") == ((1, "👍"), (2, "👎"))


def test_a_language_collation_is_replaced_in_programs_and_views(source: Server, target: Server, capsys) -> None:
    collation = "utf8mb4_uca1400_swedish_ai_ci" if source.name == "mariadb118" else "utf8mb4_sv_0900_ai_ci"
    name = f"swedish_{source.name}"
    source.query(f"CREATE DATABASE {name} COLLATE {collation}")
    with database.connect(uri=uri(source, name)) as db:
        db.execute("CREATE FUNCTION f(x VARCHAR(9)) RETURNS VARCHAR(9) DETERMINISTIC RETURN x")
        db.execute(f"CREATE VIEW v AS SELECT 'a' COLLATE {collation} AS a")
        db.execute("SET GLOBAL max_join_size = 2")
        try:
            assert main(["import", uri(source, name), "--uri", uri(target, "")]) == 0
        finally:
            db.execute("SET GLOBAL max_join_size = DEFAULT, GLOBAL sql_big_selects = 1")
    assert f"the function f: {collation} is replaced" in capsys.readouterr().err
    assert target.query(f"SELECT {name}.f(a) FROM {name}.v") == (("a",),)


def test_an_export_loads_there(source: Server, tmp_path: Path) -> None:
    with database.connect(path=tmp_path / "data") as db:
        sample.fill(db._link, "shop")
        db.execute("CREATE TABLE d (u CHAR(36) DEFAULT uuid(), j JSON DEFAULT json_array(), t TEXT DEFAULT 'x', KEY (u) IGNORED)")
        for table in ("c1", "c2"):
            db.execute(f"CREATE TABLE {table} (x INT, CHECK (x > 0), CONSTRAINT small CHECK (x < 9))")
        db.execute("CREATE TRIGGER r BEFORE INSERT ON d FOR EACH ROW SET NEW.t = 'y'")
    assert main(["export", "--path", str(tmp_path / "data"), "-D", "shop", "-o", str(tmp_path / "shop.sql")]) == 0
    assert main(["import", str(tmp_path / "shop.sql"), "--uri", uri(source, ""), "--into", "shop"]) == 0
    source.query("INSERT INTO shop.d () VALUES ()")
    assert source.query("SELECT LENGTH(u), j, t FROM shop.d") == ((36, "[]", "y"),)
    assert source.query("SHOW COLUMNS FROM shop.d")[1][1] == ("longtext" if source.name == "mariadb118" else "json")


def test_what_mysql_changes_in_a_file_is_reported(source: Server, tmp_path: Path, capsys) -> None:
    if not source.name.startswith("mysql"):
        pytest.skip("MariaDB keeps JSON as text, and refuses emoji in names")
    path = tmp_path / "t.json"
    path.write_text('[{"j": [94.52706955539223], "a😀": 1}]', encoding="utf-8")
    address = f"mysql://root:{source.password}@{source.host}:{source.port}"
    assert main(["import", str(path), "--uri", address, "--into", "from_file.t"]) == 0
    told = capsys.readouterr().err
    assert "j: MySQL sorts JSON members" in told and "this name as ?" in told


def test_a_read_only_database_is_reported(source: Server, tmp_path: Path, capsys) -> None:
    if not source.name.startswith("mysql"):
        pytest.skip("only MySQL has read-only databases")
    for sql in ("CREATE DATABASE frozen", "CREATE TABLE frozen.t (n INT)", "ALTER DATABASE frozen READ ONLY = 1"):
        source.query(sql)
    assert main(["import", uri(source, "frozen"), "--path", str(tmp_path / "data")]) == 0
    assert "the copy accepts writes" in capsys.readouterr().err


def test_views_are_compared_in_the_default_modes(source: Server, tmp_path: Path, capsys) -> None:
    source.query("CREATE DATABASE modes")
    source.query("CREATE VIEW modes.v AS SELECT STR_TO_DATE('2020-05', '%Y-%m') IS NULL d")
    assert main(["import", uri(source, "modes"), "--path", str(tmp_path / "data")]) == 0
    assert ("the values of d differ" in capsys.readouterr().err) == source.name.startswith("mysql")
