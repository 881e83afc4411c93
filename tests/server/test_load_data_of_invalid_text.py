"""The SET expressions of LOAD DATA store what MariaDB stores, also for fields that are not valid in the file's character set."""

import pytest

from tests.harness import faunadb
from tests.router.shards.support import run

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
