"""The shell and the mariadb client on the same server: the same output to the byte, the same errors, the same exit codes."""

from __future__ import annotations

import io
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from fauna.cli import main
from tests.harness import Server

MARIADB = shutil.which("mariadb")
pytestmark = pytest.mark.skipif(MARIADB is None, reason="the mariadb client is not installed")
TABLE = """CREATE TABLE v (id INT PRIMARY KEY, t TEXT, b VARBINARY(20), d DECIMAL(8,2), f DOUBLE, j JSON, bt BIT(9), dt DATETIME(3),
  z INT(6) ZEROFILL) CHARSET utf8mb4;
INSERT INTO v VALUES (1, 'a\\tb\\nc\\\\d\\0e', X'00ff0a09', 1.5, 1e100, '{"a": 1}', 5, '2020-01-01', 7),
  (2, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL), (-4, '', '', 0, -0.0, '1', 1, '2020-01-01', 1),
  (3, '中文王芳 é 😀', 'abc', -3, 0.1, '[]', 0, '2020-01-01', 1);
CREATE PROCEDURE p() BEGIN SELECT 1; SELECT 2 FROM v WHERE 0; SELECT 3, 4; END;
"""


@pytest.fixture
def server(faunadb_server: Server) -> Iterator[Server]:
    with faunadb_server.database("beside"), faunadb_server.connect(database="beside") as connection:
        for statement in TABLE.split(";\n")[:3]:
            with connection.cursor() as cursor:
                cursor.execute(statement)
        yield faunadb_server


Outcome = tuple[int, bytes, bytes]
Both = Callable[..., tuple[Outcome, Outcome]]


@pytest.fixture
def both(server: Server, capfdbinary: pytest.CaptureFixture[bytes], monkeypatch: pytest.MonkeyPatch) -> Both:
    """Runs a script with each: exit code, output and errors of theirs and of ours."""
    monkeypatch.setenv("MYSQL_PWD", server.password)
    monkeypatch.delenv("FAUNADB_PASSWORD", raising=False)
    where = ["--default-character-set=utf8mb4", "-h", server.host, "-P", str(server.port), "-u", server.user, "beside"]

    def run(arguments: list[str], script: str | bytes = b"", our_name: str = "") -> tuple[Outcome, Outcome]:
        data = script if isinstance(script, bytes) else script.encode()
        assert MARIADB is not None
        theirs = subprocess.run(
            [MARIADB, "--no-defaults", "--loose-skip-print-query-on-error", *where, *arguments], input=data, capture_output=True,
            check=False,
        )  # fmt: skip
        monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(data)))
        capfdbinary.readouterr()
        code = main(["sql", *where, *([our_name] if our_name else arguments)])
        return (theirs.returncode, theirs.stdout, theirs.stderr), (code, *capfdbinary.readouterr())

    return run


@pytest.mark.parametrize(
    "options", ["-B", "-N", "-NB", "-t", "-tN", "-E", "-EN", "-r", "-s", "-X", "-XN", "-v", "-vv", "-ss", "-ts", "-tr", "-Ev"]
)
def test_each_form(both: Both, options: str) -> None:
    names = "SELECT 1 AS `a<b>`, 'x' AS `中文`, 2 AS ``; SELECT NULL AS abcdefgh, 'y' AS `a\tb`"
    theirs, ours = both([options, "-e", f"SELECT * FROM v; SELECT 1 FROM v LIMIT 0; {names}"])
    assert ours == theirs


def test_html(both: Both) -> None:
    theirs, ours = both(["-H"], "SELECT * FROM v; SELECT 1 AS `<`;", "--html")
    assert ours == theirs


@pytest.mark.parametrize(
    "script",
    [
        "select 1;;select 2\\G select 3\\g use beside",
        "use beside\nselect 1\\c select 2;\nselect 5 \\p;\n",
        "use nowhere\nselect 1;\n",
        "DELIMITER //\nselect 1//\nselect 2;//\ndelimiter ;\nselect 3;\n",
        "select 1; -- comment; select 9\n-- only\n#x\n--nospace\nselect 2 -- 1\n;",
        "select 'a\r\nb';\r\nselect 2;\r\n",
        "select 'it''s; fine', \"a;b\", `id` from v limit 1; select 'unclosed\n",
        "warnings\nselect 1/0;\nselect cast('a' as int);\nnowarning\nselect 1/0;show warnings;",
        "warnings\ninsert into v (id) values (1);",
        "select row_count(); update v set d = 7 where id = 1; select row_count(); update v set d = 1.5 where id = 1;",
        "\\z\nselect 1;\n",
        "select 1;\nexit\nselect 2;\n",
        "call p(); call nope(); select 1",
        "select\n\n\nnope from\n\n v;\nselect 1;",
        "select repeat('x', 1030) a, 1; select 123.5e3, -1, date'2020-01-01', true, x'41', b'1010', time'10:00:00';",
        "show tables; describe v; show create table v\\G show create table v;",
        "\ufeffselect 1;",
    ],
)
def test_scripts(both: Both, script: str) -> None:
    theirs, ours = both([], script)
    assert ours == theirs


def test_force(both: Both) -> None:
    theirs, ours = both(["-f"], "select 1; nope; select 2; use nowhere; select 3;")
    assert ours == theirs
    assert ours[0] == 0


def test_other_character_sets(both: Both) -> None:
    for charset, character in (("latin1", b"\xe9"), ("gbk", b"\xd5\x5c")):
        script = b"select '%s', hex('%s'), t from v where id = 3;" % (character, character)
        theirs, ours = both(["-t", f"--default-character-set={charset}"], script)
        assert ours == theirs
        assert both([f"--default-character-set={charset}"], script)[1][1].count(character) >= 3


def test_source(both: Both, tmp_path: Path) -> None:
    file = tmp_path / "bad.sql"
    file.write_text("select 'a';\nselect * from nope;\nselect 'b';\n")
    for options in ([], ["--abort-source-on-error"]):
        theirs, ours = both(options, f"select 1;\nsource {file}\nselect 2;\n")
        assert ours == theirs


def test_who_cannot_come_in(both: Both) -> None:
    theirs, ours = both(["--password=wrong", "-e", "select 1"])
    assert ours == theirs
    assert ours[0] == 1 and ours[2].startswith(b"ERROR 1045 (28000): Access denied")
