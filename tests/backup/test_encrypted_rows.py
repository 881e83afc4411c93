"""Encrypted rows in files, backups and restored databases; rows whose keys were destroyed stay unreadable but provable."""

from __future__ import annotations

import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from fauna import database
from fauna.access.secrets.shredded_keys import FILE
from fauna.backup.create import take
from fauna.backup.errors import BackupError
from fauna.backup.restore import Restored, restore
from fauna.backup.verify import verify as verify_backup
from fauna.errors import FaunaError, StartError
from fauna.execute.engine import configure
from fauna.session.instance.instance import Instance
from fauna.settings import Settings
from fauna.verification.verify import verify

PLANTED = b"planted"


@pytest.fixture(autouse=True)
def master_key(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.setenv("FAUNADB_MASTER_KEY", "m" * 32)
    yield


def run(path: Path, *statements: str) -> list[tuple[object, ...]]:
    """The rows of the last statement."""
    with database.connect(path=path, database="d") as db:
        return [[tuple(row) for row in db.query(each)] for each in statements][-1]


def back_up(data: Path, target: Path) -> None:
    node = Instance.open(data, Settings(data=data))
    try:
        take(node.backups.source, target)
    finally:
        node.close()


def restored(source: Path, data: Path, shredded: Path | None = None) -> Restored:
    return restore(source, Settings(data=data), lambda directory: None, shredded=shredded)


def test_a_row_is_forgotten_and_can_be_proved(tmp_path: Path) -> None:
    data, backup, old = tmp_path / "data", tmp_path / "backup", tmp_path / "old"
    run(
        data,
        "CREATE TABLE t (id INT PRIMARY KEY, s TEXT ENCRYPTED CHECK (s <> ''))",
        "INSERT INTO t VALUES (1, 'planted 1'), (2, 'planted 2')",
    )
    back_up(data, backup)
    shutil.copytree(backup, old)
    run(data, "UPDATE t SET s = 'planted 3' WHERE id = 1", "DELETE FROM t WHERE id = 2")
    back_up(data, backup)
    assert run(data, "SELECT s FROM t FOR SYSTEM_TIME ALL ORDER BY s") == [("planted 1",), ("planted 2",), ("planted 3",)]

    # A deleted row too; the list goes to the backup at once.
    assert run(data, "CALL fauna.shred('t', 2)") == [(1, str(data), ""), (1, str(backup), "")]
    with pytest.raises(Exception, match="has been shredded"):
        run(data, "CALL fauna.shred('t', 2)")
    assert run(data, "SELECT id, s FROM t FOR SYSTEM_TIME ALL ORDER BY id, s") == [(1, "planted 1"), (1, "planted 3"), (2, None)]
    assert not verify(data, configure).findings and not verify_backup(backup, configure).problems

    for source, given in ((backup, None), (old, data), (old, backup / FILE)):
        again = tmp_path / "again"
        found = restored(source, again, given).shredded
        assert found is not None and len(found.keys) == 1
        assert run(again, "SELECT id, s FROM t FOR SYSTEM_TIME ALL WHERE id = 2") == [(2, None)]
        assert ("planted 1",) in run(again, "SELECT s FROM t FOR SYSTEM_TIME ALL WHERE id = 1")
        assert not verify(again, configure).findings
        shutil.rmtree(again)
    assert [each for each in tmp_path.rglob("*") if each.is_file() and PLANTED in each.read_bytes()] == []


def test_a_wrong_master_key_is_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    data = tmp_path / "data"
    run(
        data,
        "CREATE TABLE t (id INT PRIMARY KEY, n INT, s TEXT ENCRYPTED, CHECK (n > 0 OR s <> ''))",
        "INSERT INTO t VALUES (1, 1, 'a')",
    )
    monkeypatch.setenv("FAUNADB_MASTER_KEY", "w" * 32)
    with pytest.raises(StartError, match="the given master key"):
        run(data, "SELECT 1")
    monkeypatch.delenv("FAUNADB_MASTER_KEY")
    assert run(data, "UPDATE t SET n = 2", "SELECT id, n FROM t") == [(1, 2)]  # what needs no key goes on
    for statement in ("SELECT s FROM t", "UPDATE t SET s = 'b'", "INSERT INTO t VALUES (2, 2, 'b')",
                      "CREATE TABLE u (s TEXT ENCRYPTED)"):  # fmt: skip
        with pytest.raises(FaunaError, match="3185.*Can't find master key"):
            run(data, statement)
    monkeypatch.setenv("FAUNADB_MASTER_KEY", "m" * 32)
    assert run(data, "SELECT * FROM t") == [(1, 2, "a")]


def test_lost_keys_are_refused(tmp_path: Path) -> None:
    data, backup = tmp_path / "data", tmp_path / "backup"
    run(data, "CREATE TABLE t (id INT PRIMARY KEY, s TEXT ENCRYPTED)")
    back_up(data, backup)  # without any row
    restored(backup, tmp_path / "again")
    assert run(tmp_path / "again", "INSERT INTO t VALUES (1, 'a')", "SELECT s FROM t") == [("a",)]

    run(data, "INSERT INTO t VALUES (1, 'a')")
    kept = (data / "row-keys.db").read_bytes()
    (data / "row-keys.db").unlink()
    with pytest.raises(StartError, match="row-keys.db' is missing"):
        run(data, "SELECT 1")
    (data / "row-keys.db").touch()
    assert run(data, "SELECT id FROM t") == [(1,)]
    with pytest.raises(FaunaError, match="whose encryption key .* is not in row-keys.db"):
        run(data, "SELECT s FROM t")
    (data / "row-keys.db").write_bytes(kept)
    assert run(data, "SELECT s FROM t") == [("a",)]


def test_a_damaged_list_is_refused(tmp_path: Path) -> None:
    data, backup = tmp_path / "data", tmp_path / "backup"
    run(data, "CREATE TABLE t (id INT PRIMARY KEY, s TEXT ENCRYPTED)", "INSERT INTO t VALUES (1, 'a')")
    back_up(data, backup)
    run(data, "CALL fauna.shred('t', 1)")
    found = (backup / FILE).read_text()
    (backup / FILE).write_text(found.replace('"keys": [\n', '"keys": [],\n"more": [\n'))
    with pytest.raises(BackupError, match="has been altered"):
        restored(backup, tmp_path / "again")
    assert not (tmp_path / "again").exists()
