"""The directories in which `faunadb serve` creates a database, and resetting a forgotten root password."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pymysql
import pytest

from fauna.cli import main
from fauna.directories.occupied import must_be_free
from fauna.errors import StartError
from tests.harness import faunadb


@pytest.mark.parametrize(
    ("name", "message"), [("ibdata1", "MariaDB or MySQL"), ("PG_VERSION", "PostgreSQL"), ("a.txt", "'a.txt'")]
)
def test_not_in_a_directory_that_holds_something_else(
    name: str, message: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / name).touch()
    assert main(["serve", "--data", str(tmp_path), "--port", "0", "--http", "off"]) == 1
    assert message in capsys.readouterr().err
    assert [each.name for each in tmp_path.iterdir()] == [name]


def test_nobody_makes_one_beside_another_systems_files(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "ibdata1").touch()
    assert main(["sql", "--path", str(tmp_path), "-e", "SELECT 1"]) == 1
    assert "faunadb import mysql://" in capsys.readouterr().err


def test_what_may_lie_there_before(tmp_path: Path) -> None:
    for name in ("lost+found", ".gitkeep", "server-cert.pem", "faunadb.toml", "LOCK"):
        (tmp_path / name).touch()
    must_be_free(tmp_path)
    must_be_free(tmp_path / "not there")
    (tmp_path / "notes.txt").touch()
    with pytest.raises(StartError, match="notes"):
        must_be_free(tmp_path)
    (tmp_path / "shard-0.db").touch()
    must_be_free(tmp_path)


def test_a_forgotten_password(tmp_path: Path) -> None:
    server = faunadb.start(data=tmp_path / "data")
    try:
        server.query("CREATE DATABASE kept")
        server.stop()
        command = [sys.executable, "-m", "fauna", "sql", "--path", str(tmp_path / "data"), "-e"]
        subprocess.run([*command, "ALTER USER root IDENTIFIED BY 'a new password'"], check=True, env=faunadb.environment())
        server.restart()
        with pytest.raises(pymysql.err.OperationalError, match="1045"):
            server.query("SELECT 1")
        server.password = "a new password"
        assert ("kept",) in server.query("SHOW DATABASES")
    finally:
        server.stop()


def test_a_directory_that_cannot_be_entered_is_named(tmp_path, monkeypatch):
    def denied(path):
        raise PermissionError(13, "Permission denied")

    with monkeypatch.context() as patch, pytest.raises(StartError, match="cannot open the data directory"):
        patch.setattr(type(tmp_path), "exists", denied)  # permissions do not stop root, who may run the tests
        must_be_free(tmp_path)
