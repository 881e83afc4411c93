"""ENCRYPTED columns on real servers: killed, followed, with another master key."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from tests.harness import Server, faunadb
from tests.server.followers import caught_up

TABLE = "CREATE TABLE d.t (id INT AUTO_INCREMENT PRIMARY KEY, mail VARCHAR(99) ENCRYPTED DETERMINISTIC UNIQUE, s TEXT ENCRYPTED CHECK (s <> ''))"

REFERRING = (
    "CREATE TABLE d.o (who VARCHAR(99) ENCRYPTED DETERMINISTIC PRIMARY KEY,"
    " FOREIGN KEY (who) REFERENCES d.t (mail) ON UPDATE CASCADE)"
)


def write_key(path: Path, letter: str) -> Path:
    path.write_text(letter * 64)
    return path


def soon(found: Callable[[], Any], wanted: Any) -> None:
    deadline = time.monotonic() + 30
    while found() != wanted and time.monotonic() < deadline:
        time.sleep(0.05)
    assert found() == wanted


def planted(*servers: Server) -> list[Path]:
    files = [each for server in servers for each in server.directory.rglob("*") if each.is_file()]
    return [each for each in files if b"planted" in each.read_bytes()]


def test_followed_and_rotated(tmp_path: Path) -> None:
    old, new = write_key(tmp_path / "old.key", "a"), write_key(tmp_path / "new.key", "b")
    theirs = write_key(tmp_path / "theirs.key", "a")
    with faunadb.start("--master-key-file", str(old)) as source:
        source.query("CREATE DATABASE d")
        source.query(TABLE)
        source.query("INSERT INTO d.t (mail, s) VALUES ('planted 1', 'planted a'), ('planted 2', 'planted b')")
        with faunadb.follow(source, "--master-key-file", str(theirs)) as follower:
            source.query("INSERT INTO d.t (mail, s) VALUES ('planted 3', 'planted c')")
            source.query(REFERRING)
            source.query("INSERT INTO d.o VALUES ('planted 3')")
            source.query("UPDATE d.t SET mail = 'planted 4' WHERE id = 3")
            caught_up(source, follower)
            assert follower.query("SELECT id, who FROM d.o JOIN d.t ON who = mail") == ((3, "planted 4"),)
            source.query("UPDATE d.t SET mail = 'planted 3' WHERE id = 3")
            caught_up(source, follower)
            rows = ((1, "planted 1", "planted a"), (2, "planted 2", "planted b"), (3, "planted 3", "planted c"))
            assert follower.query("SELECT * FROM d.t ORDER BY id") == rows
            assert follower.query("SELECT id FROM d.t WHERE mail = 'planted 2'") == ((2,),)

            source.query("CALL fauna.shred('d.t', 1)")
            soon(lambda: follower.query("SELECT s FROM d.t WHERE id = 1"), ((None,),))

            assert source.query(f"CALL fauna.rotate_master_key('{new}')")[0][0] == 4  # two rows and two columns
            source.query("INSERT INTO d.t (mail, s) VALUES ('planted 4', 'planted d')")
            write_key(theirs, "b")
            rows = ((1, "planted 1", None), *rows[1:], (4, "planted 4", "planted d"))
            assert source.query("SELECT * FROM d.t ORDER BY id") == rows
            caught_up(source, follower)
            soon(lambda: follower.query("SELECT * FROM d.t ORDER BY id"), rows)
            assert planted(source, follower) == []


@pytest.mark.parametrize("shards", [pytest.param("1", marks=pytest.mark.long), "4"])
def test_killed(tmp_path: Path, shards: str) -> None:
    key = write_key(tmp_path / "master.key", "a")
    with faunadb.start("--master-key-file", str(key), "--shards", shards) as server:
        server.query("CREATE DATABASE d")
        server.query(TABLE)
        for number in range(1, 31):
            server.query(f"INSERT INTO d.t (mail, s) VALUES ('planted {number}', 'planted row {number}')")
        with contextlib.closing(server.connect()) as connection, connection.cursor() as cursor:
            for statement in (
                "XA START 'x'", "INSERT INTO d.t (mail, s) VALUES ('planted x', 'planted x'), ('planted y', 'planted y')",
                "UPDATE d.t SET s = 'planted z' WHERE mail = 'planted 1'", "XA END 'x'", "XA PREPARE 'x'",
            ):  # fmt: skip
                cursor.execute(statement)
        server.kill()
        assert planted(server) == []
        server.restart()
        server.query("XA COMMIT 'x'")
        assert server.query("SELECT count(*), count(DISTINCT s) FROM d.t WHERE s LIKE 'planted %'") == ((32, 32),)
        assert server.query("SELECT s FROM d.t WHERE mail IN ('planted 1', 'planted x') ORDER BY s") == (
            ("planted x",),
            ("planted z",),
        )
