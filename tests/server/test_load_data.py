"""LOAD DATA on a real server."""

import random

import pytest

from tests.harness import faunadb
from tests.router.shards.support import run

# The SET expressions of LOAD DATA store what MariaDB stores, also for fields that are not valid in the file's character set.
FIELDS = [b"\x89PNG\xff", "é日本 ".encode(), b"", b"plain", b"\\N", b" a\xffb ", "日本".encode("gbk")]
ASSIGNMENTS = [
    ("BLOB", "NULLIF(@v, '')"),
    ("VARBINARY(40)", "CONCAT(@w, TRIM(@v))"),
    ("BLOB", "IF(@v = 'plain', UPPER(@v), @v)"),
    ("VARCHAR(40)", "HEX(@v)"),
    ("VARCHAR(40)", "CONCAT('#', MD5(CONCAT(@w, @v)))"),
    ("VARCHAR(40)", "TO_BASE64(@v)"),
    ("VARCHAR(40)", "NULLIF(@v, '')"),
    ("INT", "LENGTH(@v) + CRC32(@v) % 1000"),
]


@pytest.fixture(scope="module")
def clients(mariadb_server):
    with (
        faunadb.start() as server,
        server.connect(local_infile=True) as ours,
        mariadb_server.connect(local_infile=True) as theirs,
    ):
        for client in (ours, theirs):
            run(client, "CREATE DATABASE invalid_text CHARACTER SET utf8mb4", "USE invalid_text")
        yield ours, theirs
        run(theirs, "DROP DATABASE invalid_text")


@pytest.mark.parametrize("charset", ["utf8mb4", "latin1"])
@pytest.mark.parametrize(("column", "value"), ASSIGNMENTS)
def test_an_expression_keeps_the_bytes_or_warns(clients, tmp_path, charset, column, value):
    (tmp_path / "f").write_bytes(b"".join(b"%d\t%s\tw\n" % each for each in enumerate(FIELDS)))
    load = f"LOAD DATA LOCAL INFILE '{tmp_path}/f' INTO TABLE t CHARACTER SET {charset} (id, @v, @w) SET c = {value}"
    found = []
    for client in clients:
        warnings = run(client, f"CREATE OR REPLACE TABLE t (id INT PRIMARY KEY, c {column})", load, "SHOW WARNINGS")
        found.append((warnings, run(client, "SELECT * FROM t ORDER BY id")))
    assert found[0] == found[1]


@pytest.mark.parametrize("given", [False, True])
def test_runs_of_lines_between_duplicates_and_odd_values(clients, tmp_path, given):
    dice, lines = random.Random(given), []
    for number in range(1, 3000):
        a, b = dice.randrange(number) if dice.random() < 0.01 else number, 999 if dice.random() < 0.005 else 1
        lines.append(f"{number if given else '\\N'}\t{a}\t{b}\n")
    (tmp_path / "f").write_text("".join(lines))
    found = []
    for client in clients:
        run(client, "CREATE OR REPLACE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, a INT UNIQUE, b TINYINT)")
        warnings = run(client, f"LOAD DATA LOCAL INFILE '{tmp_path}/f' INTO TABLE t", "SHOW WARNINGS")
        found.append((warnings, run(client, "SELECT * FROM t ORDER BY id")))
    assert found[0] == found[1]


@pytest.mark.parametrize("clause", ["", "CHARACTER SET utf8mb4"])
@pytest.mark.parametrize(("database", "connection"), [("bin", "general_ci"), ("general_ci", "bin"), ("unicode_ci", "general_ci")])
def test_a_variable_has_the_collation_of_the_database(clients, tmp_path, database, connection, clause):
    (tmp_path / "f").write_text("x\nX\nß\n")
    found = []
    for client in clients:
        run(client, f"ALTER DATABASE invalid_text COLLATE utf8mb4_{database}", f"SET NAMES utf8mb4 COLLATE utf8mb4_{connection}")
        run(client, "CREATE OR REPLACE TABLE t (id SERIAL, c TEXT)")
        run(client, f"LOAD DATA LOCAL INFILE '{tmp_path}/f' INTO TABLE t {clause} (@v) SET c = CONCAT(@v = 'X', @v = 'ss')")
        found.append(run(client, "SELECT c, COLLATION(@v) FROM t ORDER BY id"))
        run(client, "ALTER DATABASE invalid_text COLLATE utf8mb4_general_ci", "SET NAMES utf8mb4")
    assert found[0] == found[1]


# Triggers and stored functions in LOAD DATA see each record's variables, and the rows before it.
@pytest.mark.parametrize("shards", ["1", "4"])
def test_each_record_in_turn(shards, tmp_path):
    (tmp_path / "f").write_text("1\t5\n2\t6\n3\t\\N\n")
    load = f"LOAD DATA LOCAL INFILE '{tmp_path}/f' INTO TABLE"
    with faunadb.start("--shards", shards) as server, server.connect(local_infile=True) as client:
        run(client, "CREATE DATABASE d", "USE d", "CREATE TABLE t (id INT PRIMARY KEY, field INT, earlier INT)")
        run(
            client,
            "CREATE FUNCTION given() RETURNS INT RETURN @a",
            "CREATE FUNCTION so_far() RETURNS INT RETURN (SELECT COUNT(*) FROM t)",
        )
        run(client, f"{load} t (id, @a) SET field = given(), earlier = so_far()")
        assert run(client, "SELECT * FROM t ORDER BY id") == [(1, 5, 0), (2, 6, 1), (3, None, 2)]
        run(client, "CREATE TABLE u LIKE t", "CREATE TRIGGER copies BEFORE INSERT ON u FOR EACH ROW SET NEW.field = @a")
        run(client, f"{load} u (id, @a)")
        assert run(client, "SELECT field FROM u ORDER BY id") == [(5,), (6,), (None,)]


def test_a_new_plan_in_a_trigger_repeats_no_write(tmp_path):
    (tmp_path / "f").write_text("1\n999999999999999999\n3\n")
    with faunadb.start() as server, server.connect(local_infile=True) as client:
        run(client, "CREATE DATABASE d", "USE d", "CREATE TABLE t (x DECIMAL(18, 0))", "CREATE TABLE log (v INT)")
        run(
            client,
            "CREATE TABLE squares (n INT, d DECIMAL(40, 0))",
            "CREATE FUNCTION logged() RETURNS INT BEGIN INSERT INTO log VALUES (1); RETURN 1; END",
            "CREATE TRIGGER g AFTER INSERT ON t FOR EACH ROW INSERT INTO squares VALUES (logged(), NEW.x * NEW.x)",
            f"LOAD DATA LOCAL INFILE '{tmp_path}/f' INTO TABLE t",
        )
        assert [run(client, f"SELECT COUNT(*) FROM {name}") for name in ("t", "log", "squares")] == [[(3,)]] * 3
