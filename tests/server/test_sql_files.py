"""`faunadb sql` and the Python package against a real server."""

from __future__ import annotations

import gzip
import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from fauna import database
from tests.harness import Server, faunadb
from tests.harness.faunadb import environment

# `faunadb sql < dump.sql`: mariadb-dump's output loads unchanged, and input that is not SQL text is refused.
HEX = "SELECT id, HEX(b), HEX(v), HEX(CONVERT(u USING utf8mb4)), HEX(l), HEX(n) FROM dumped.t ORDER BY id"


def shell(server: Server, *options: str, given: bytes = b"") -> subprocess.CompletedProcess[bytes]:
    line = [sys.executable, "-m", "fauna", "sql", "-h", server.host, "-P", str(server.port), *options]
    return subprocess.run(
        line, input=given, capture_output=True, check=False, env=environment() | {"FAUNADB_PASSWORD": server.password}
    )


@pytest.fixture(scope="module")
def filled(mariadb_server: Server) -> Server:
    """Every byte, and text that looks like the end of a string in some character set."""
    every = bytes(range(256))
    with mariadb_server.connect() as connection, connection.cursor() as cursor:
        cursor.execute("CREATE OR REPLACE DATABASE dumped")
        cursor.execute(
            "CREATE TABLE dumped.t (id INT PRIMARY KEY, b BLOB, v VARBINARY(256), u VARCHAR(99), l VARCHAR(9) CHARACTER SET latin1, n BIT(9))"
        )
        cursor.execute(
            "INSERT INTO dumped.t VALUES (1, %s, %s, %s, 'é;''ü', 5)", (every, every[::-1], "誠'\"\\;\n\r\0\x1a`-- é😀")
        )
        cursor.execute("INSERT INTO dumped.t VALUES (2, %s, NULL, '', NULL, NULL)", (every * 200,))
    return mariadb_server


@pytest.mark.parametrize(
    "options",
    [
        (),
        ("--hex-blob",),
        ("--default-character-set=binary",),
        ("--default-character-set=binary", "--hex-blob"),
        ("--skip-extended-insert", "--skip-opt"),
    ],
    ids=" ".join,
)
def test_a_dump_comes_back_the_same(filled: Server, faunadb_server: Server, options: tuple[str, ...]) -> None:
    tool = shutil.which("mariadb-dump")
    assert tool is not None
    line = [
        tool,
        "--no-defaults",
        f"-h{filled.host}",
        f"-P{filled.port}",
        "-uroot",
        f"-p{filled.password}",
        "--skip-ssl",
        *options,
    ]
    dump = subprocess.run([*line, "--databases", "dumped"], capture_output=True, check=True).stdout
    faunadb_server.query("DROP DATABASE IF EXISTS dumped")
    done = shell(faunadb_server, given=dump)
    assert (done.returncode, done.stderr) == (0, b"")
    assert faunadb_server.query(HEX) == filled.query(HEX)


def test_text_in_another_character_set(faunadb_server: Server, tmp_path: Path) -> None:
    """The script or the command line names the character set, which also applies to results."""
    script = "SELECT '中' AS t, HEX(CONVERT('誠' USING utf8mb4)) AS h; SELECT 2;\n".encode("gbk")
    said = shell(faunadb_server, given=b"/*!40101 SET NAMES gbk */;\n" + script)
    assert (said.returncode, said.stderr) == (0, b"")
    assert said.stdout == "t\th\n中\tE8AAA0\n2\n2\n".encode("gbk")
    assert shell(faunadb_server, "--default-character-set", "gbk", given=script).stdout == said.stdout


def test_embedded(tmp_path: Path) -> None:
    script = b"CREATE TABLE t (v VARBINARY(9)); INSERT INTO t VALUES (_binary'\xff\\0;\xe9'); SELECT HEX(v) FROM t;"
    line = [sys.executable, "-m", "fauna", "sql", "--path", str(tmp_path / "data"), "-D", "shop"]
    done = subprocess.run(line, input=script, capture_output=True, check=False, env=environment())
    assert (done.returncode, done.stdout, done.stderr) == (0, b"HEX(v)\nFF003BE9\n", b"")


def test_marked_and_packed_files(faunadb_server: Server, tmp_path: Path) -> None:
    script = b"\xef\xbb\xbfSELECT 'one';\n"
    assert shell(faunadb_server, given=script).stdout == b"one\none\n"
    packed = tmp_path / "dump.sql.gz"
    packed.write_bytes(gzip.compress(script))
    assert shell(faunadb_server, str(packed)).stdout == b"one\none\n"
    assert shell(faunadb_server, given=packed.read_bytes()).stdout == b"one\none\n"
    cut = shell(faunadb_server, given=gzip.compress(b"-- " + os.urandom(4000).hex().encode() + b"\n")[:2000])
    assert cut.returncode == 1
    assert b"cannot decompress the file" in cut.stderr


@pytest.mark.parametrize("encoding", ["utf-16", "utf-16-le", "utf-8-sig"])
def test_as_windows_saves_it(faunadb_server: Server, encoding: str) -> None:
    assert shell(faunadb_server, "-N", given="SELECT '中\r\n';\r\n".encode(encoding)).stdout == "中\\n\n".encode()


@pytest.mark.parametrize("given", [b"SQLite format 3\0", b"PGDMP", b"%PDF-1.4"])
def test_what_is_no_text_is_refused(faunadb_server: Server, given: bytes) -> None:
    done = shell(faunadb_server, given=given)
    assert (done.returncode, done.stdout) == (1, b"")
    assert done.stderr.startswith(b"faunadb: standard input: not an SQL script: ")
    assert done.stderr.count(b"\n") == 1


def test_h_alone_is_help(tmp_path: Path) -> None:
    done = subprocess.run(
        [sys.executable, "-m", "fauna", "sql", "-h"], capture_output=True, text=True, check=False, env=environment()
    )
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout.startswith("usage: faunadb sql")


@pytest.mark.parametrize(
    ("options", "printed"),
    [
        (("mysql_habit", "-N", "-B", "-e", "SELECT DATABASE(), 5 AS x"), b"mysql_habit\t5\n"),
        (("-D", "mysql_habit", "-NBe", "SELECT DATABASE()"), b"mysql_habit\n"),
        (("-N", "-t", "-e", "SELECT 5 AS x"), b"+---+\n| 5 |\n+---+\n"),
        (("-N", "-E", "-e", "SELECT 5 AS x"), b"*************************** 1. row ***************************\n5\n"),
    ],
    ids=lambda each: " ".join(each) if isinstance(each, tuple) else "",
)
def test_a_value_for_a_script(faunadb_server: Server, options: tuple[str, ...], printed: bytes) -> None:
    with faunadb_server.database("mysql_habit"):
        done = shell(faunadb_server, *options)
    assert (done.returncode, done.stdout, done.stderr) == (0, printed, b"")


def test_a_dump_goes_into_the_database_that_is_named(faunadb_server: Server) -> None:
    with faunadb_server.database("mysql_habit"):
        done = shell(faunadb_server, "mysql_habit", given=b"CREATE TABLE t (i INT);\nINSERT INTO t VALUES (7);\n")
        assert (done.returncode, done.stderr) == (0, b"")
        assert faunadb_server.query("SELECT i FROM mysql_habit.t") == ((7,),)
    for name in ("mysql_habit", "no_such_file.sql"):
        done = shell(faunadb_server, name, given=b"SELECT 1;\n")
        assert (done.returncode, done.stdout) == (1, b""), name
    done = shell(faunadb_server, "-D", "mysql_habit", "dump.sql", "-e", "SELECT 1")
    assert done.returncode == 1
    assert b"unexpected argument dump.sql" in done.stderr


# The Python package and the commands return every value as SQL has it.
def test_a_float_has_its_declared_decimals_on_every_path(tmp_path):
    with faunadb.start() as server:
        for target in ({"path": tmp_path / "data"}, {"uri": f"mysql://root:{server.password}@{server.host}:{server.port}"}):
            with database.connect(**target) as db:
                db.query("CREATE DATABASE d")
                db.query("CREATE TABLE d.t (g FLOAT(9,2)) SELECT 12345.67 g")
                for _ in range(5):
                    assert db.query("SELECT g FROM d.t")[0]["g"] == 12345.67
                    assert db.query("SELECT g FROM d.t WHERE g > %s", [0])[0]["g"] == 12345.67


def test_json_output_keeps_repeated_names_and_times(tmp_path):
    def run(command, *arguments):
        line = [sys.executable, "-m", "fauna", command, "--data", tmp_path / "data", "--json", *arguments]
        return json.loads(subprocess.check_output(line, timeout=120))

    script = """CREATE DATABASE d; CREATE TABLE d.t (id INT PRIMARY KEY, op TIME(1), n DECIMAL(20,10));
        INSERT INTO d.t VALUES (1, '-25:00:00.5', 0); SELECT op x, n x FROM d.t"""
    assert run("sql", "-e", script)[-1]["rows"] == [{"x": "-25:00:00.500000", "x_2": "0.0000000000"}]
    [version] = run("history", "d.t", "1")
    assert (version["op"], version["op_2"]) == ("INSERT", "-25:00:00.500000")


SCRIPT = "SELECT 1/0; SELECT 2; SET @a = 1; SELECT 1/(5000 - seq) FROM mysql.seq_1_to_5000; DO 1/0; DO 1"


@pytest.mark.parametrize("style", ["--batch", "--table"])
def test_a_warning_is_printed_once(tmp_path, style):
    """`faunadb sql --show-warnings` prints each warning once, whether a result is streamed or not."""
    with faunadb.start() as server:
        for target in (["--data", tmp_path / "data"], ["--uri", f"mysql://root:{server.password}@{server.host}:{server.port}"]):
            command = [sys.executable, "-m", "fauna", "sql", *target, style, "--show-warnings", "-e", SCRIPT]
            done = subprocess.run(command, capture_output=True, text=True, timeout=120)
            assert done.stdout.count("Code 1365") == 3, done.stderr
