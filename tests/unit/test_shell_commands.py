"""The `faunadb sql` command: its arguments, and the commands that it shares with the command line."""

from __future__ import annotations

import argparse
import io
import subprocess
import sys
from pathlib import Path

import pytest

from fauna.cli import main
from fauna.cli.option_files import take_options
from fauna.cli.shell_commands import export_words, import_words
from fauna.cli.sql import words
from fauna.errors import StartError
from tests.harness import Server


@pytest.mark.parametrize(
    ("given", "read"),
    [
        ("-u root -p shop", "-u root --password= --word-after-p=shop shop"),
        ("-u root -p -D shop", "-u root --password= -D shop"),
        ("-uroot -psecret shop", "-uroot --password=secret shop"),
        ("-NBpsecret -e x", "-NB --password=secret -e x"),
        ("-e -p -D p -h -p", "-e -p -D p -h --password="),
        ("--password secret -- -p", "--password secret -- -p"),
        ("-upeter -Dp -P 1 -opeople.csv", "-upeter -Dp -P 1 -opeople.csv"),
    ],
)
def test_a_password_stands_right_behind_its_letter(given: str, read: str) -> None:
    assert words(given.split()) == read.split()


def test_words_of_import_and_export() -> None:
    assert import_words("'my people.csv' people --add") == ["my people.csv", "--into", "people", "--add"]
    assert export_words("orders -o a.csv") == ["orders", "-o", "a.csv"]
    assert export_words("SELECT a - 1 FROM t WHERE b > 'x y' -o a.csv") == [
        "--query", "SELECT a - 1 FROM t WHERE b > 'x y'", "-o", "a.csv",
    ]  # fmt: skip


def run(monkeypatch: pytest.MonkeyPatch, script: str, *arguments: str) -> int:
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(script.encode())))
    return main(["sql", *arguments])


def test_import_history_and_export(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "people.csv").write_text("id,name\n1,Zoë\n2,Ada\n", encoding="utf-8")
    script = f"""\\import {tmp_path}/people.csv
ALTER TABLE people ADD PRIMARY KEY (id);
UPDATE people SET name = 'Zoe' WHERE id = 1;
\\history people 1
\\export SELECT name FROM people ORDER BY id -o {tmp_path}/names.csv
\\import {tmp_path}/nothing.csv
"""
    assert run(monkeypatch, script, "--path", str(tmp_path / "data"), "-D", "shop") == 1
    seen = capfd.readouterr()
    assert "| UPDATE |" in seen.out and "| Zoë  |" in seen.out
    assert seen.err.startswith("ERROR at line 6: ") and "nothing.csv" in seen.err
    assert (tmp_path / "names.csv").read_text(encoding="utf-8").split() == ["name", "Zoe", "Ada"]


def test_the_first_examples_of_the_help(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    """A directory called as the database is not taken for a file; a file is."""
    monkeypatch.chdir(tmp_path)
    (tmp_path / "shop").mkdir()
    (tmp_path / "script").write_text("SELECT DATABASE();\n")
    assert run(monkeypatch, "SELECT DATABASE();", "--path", "./data", "shop") == 0
    assert run(monkeypatch, "", "--path", "./data", "shop", "script") == 0
    assert run(monkeypatch, "SELECT DATABASE();", "--path", "./data", "shop", "-") == 0
    assert capfd.readouterr().out == "DATABASE()\nshop\n" * 3
    assert run(monkeypatch, "", "--path", "./data", "shop", "more") == 1
    assert "unexpected argument 'more'" in capfd.readouterr().err


def test_changes_of_one_database(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]) -> None:
    monkeypatch.chdir(tmp_path)
    script = "CREATE DATABASE a; CREATE DATABASE b; CREATE TABLE a.t (i INT PRIMARY KEY); CREATE TABLE b.u (i INT PRIMARY KEY);"
    assert run(monkeypatch, script + "INSERT INTO a.t VALUES (1); INSERT INTO b.u VALUES (2);", "--path", "data") == 0
    assert main(["changes", "--path", "data", "-D", "b"]) == 0
    seen = capfd.readouterr().out
    assert "b.u" in seen and "a.t" not in seen


def test_a_directorys_text_in_another_character_set(tmp_path: Path) -> None:
    """Characters that the character set lacks become "?"; bytes are unchanged."""
    command = [sys.executable, "-m", "fauna", "sql", "--path", str(tmp_path / "data"), "-N", "--default-character-set=gbk"]
    done = subprocess.run(
        command, input="SELECT '中文', _utf8mb4 X'f09f9880', X'ff';".encode("gbk"), capture_output=True, check=True
    )
    assert done.stdout == "中文\t?\t".encode("gbk") + b"\xff\n"


def test_an_option_file(tmp_path: Path) -> None:
    file = tmp_path / "my.cnf"
    file.write_text("!include x\n[client]\nuser = ada\npassword='a#b'\nport=3307\nssl\n[mysqld]\nuser=mysql\n")
    names = ("host", "port", "user", "password", "database", "default_character_set", "tls_ca", "tls_cert", "tls_key")
    args = argparse.Namespace(**dict.fromkeys(names))
    args.port = 1
    take_options(args, str(file))
    assert (args.user, args.password, args.port, args.host) == ("ada", "a#b", 1, None)
    file.write_text("user = ada")
    with pytest.raises(StartError, match="not a valid option file"):
        take_options(args, str(file))


def test_the_word_after_p(faunadb_server: Server, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]) -> None:
    """The password, if it is that; else the database, as MySQL's clients have it, and the password is asked for."""
    asked: list[str] = []

    def ask(prompt: str) -> str:
        asked.append(prompt)
        return faunadb_server.password

    monkeypatch.setattr("getpass.getpass", ask)
    where = ["-h", faunadb_server.host, "-P", str(faunadb_server.port), "-u", faunadb_server.user]
    for arguments, database, times in (
        (["-p", faunadb_server.password, "-D", "fauna"], "fauna", 0),
        (["-p", faunadb_server.password, "fauna"], "fauna", 0),
        (["-p", "fauna"], "fauna", 1),
        (["-p", "-D", "fauna"], "fauna", 1),
        ([f"-p{faunadb_server.password}", "fauna"], "fauna", 0),
    ):
        asked.clear()
        assert main(["sql", *where, *arguments, "-NBe", "SELECT DATABASE()"]) == 0
        assert capfd.readouterr().out == f"{database}\n"
        assert len(asked) == times
