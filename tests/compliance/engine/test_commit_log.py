"""After a crash, commits may be only in `commits.log`. No tool misses or destroys them."""

from __future__ import annotations

import shutil
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import apsw
import pytest

from fauna.backup.rekeying import rekey
from fauna.cli import main
from fauna.client.embedded_link import open_link
from fauna.database import Database
from fauna.encryption.key_source import KeySource
from fauna.errors import StartError
from fauna.execute.engine import configure, open_shard
from fauna.settings import Settings
from fauna.shard.data_directory import COMMIT_LOG, DataDirectory
from fauna.shard.sqlite.shard import SqliteShard
from fauna.verification.verify import verify
from tests.harness.local_cluster import until

ROWS = 20
SECRET = "an unusual phrase"


def opened(data: Path, **settings: object) -> Database:
    return Database(open_link(data, "shop", Settings(data=data, **settings)))  # type: ignore[arg-type]


@pytest.fixture(autouse=True)
def _files_lag(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(SqliteShard, "maintain", lambda self: None)


def written(data: Path, **settings: object) -> Database:
    """Return a database of two shards, whose last commit is in no file. The one before it is only in the file of shard 0."""
    database = opened(data, shards=2, **settings)
    database.execute("CREATE TABLE t (id INT PRIMARY KEY, n INT, note TEXT)")
    database.execute("INSERT INTO t VALUES " + ", ".join(f"({i}, 0, '')" for i in range(ROWS)))
    database.query("SELECT * FROM t FOR SYSTEM_TIME ALL")
    engine = database._link._place.session.storage.engine  # type: ignore[attr-defined]
    for n in (1, 2):
        engine.shards[0].file.catch_up()
        database.execute("BEGIN")
        for i in range(ROWS):
            database.execute("UPDATE t SET n = %s, note = %s WHERE id = %s", (n, SECRET, i))
        database.execute("COMMIT")
    assert [len(shard.file.backlog) for shard in engine.shards] == [1, 2]
    return database


def crashed(where: Path, **settings: object) -> Path:
    with closing(written(where / "live", **settings)):
        return Path(shutil.copytree(where / "live", where / "data", ignore=shutil.ignore_patterns("*-shm", "*.sock")))


@pytest.fixture
def data(tmp_path: Path) -> Path:
    return crashed(tmp_path)


@pytest.fixture
def live(tmp_path: Path) -> Iterator[Database]:
    with closing(written(tmp_path / "live")) as database:
        yield database


def assert_whole(data: Path, **settings: object) -> None:
    with closing(opened(data, **settings)) as database:
        assert list(database.query("SELECT COUNT(*), MIN(n) FROM t")) == [(ROWS, 2)]
    assert not (data / COMMIT_LOG).exists()


def stored(data: Path) -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in data.iterdir() if path.is_file() and not path.name.endswith("-shm")}


def test_verify_covers_them_and_changes_nothing(data: Path) -> None:
    before, report = stored(data), verify(data, configure)
    assert report.clean, report.findings
    assert stored(data) == before
    assert_whole(data)
    assert [shard.root for shard in verify(data, configure).shards] == [shard.root for shard in report.shards]


def test_verify_accepts_files_that_lag_behind_a_running_server(live: Database, tmp_path: Path) -> None:
    lagging = verify(tmp_path / "live", configure)
    assert lagging.clean, lagging.findings
    live.verify()
    caught_up = verify(tmp_path / "live", configure)
    assert [new.height - old.height for old, new in zip(lagging.shards, caught_up.shards, strict=True)] == [1, 2]


def test_verify_finds_that_the_log_is_gone(data: Path) -> None:
    (data / COMMIT_LOG).unlink()
    assert any("is not on shard 1" in finding.what for finding in verify(data, configure).findings)


@pytest.mark.parametrize("is_running", [False, True])
def test_a_backup_has_them(tmp_path: Path, is_running: bool, request: pytest.FixtureRequest) -> None:
    if is_running:
        live = request.getfixturevalue("live")
        live.query("CALL fauna.backup(%s)", (str(tmp_path / "backup"),))
        until((tmp_path / "backup" / "manifest.json").exists, "the backup does not end")
    else:
        assert main(["backup", "--data", str(crashed(tmp_path)), str(tmp_path / "backup")]) == 0
    assert main(["restore", str(tmp_path / "backup"), "--data", str(tmp_path / "restored")]) == 0
    assert_whole(tmp_path / "restored")


def alter_a_row(data: Path) -> None:
    with closing(apsw.Connection(str(data / "shard-1.db"))) as connection:
        configure(connection)
        table = connection.execute("SELECT name FROM sqlite_schema WHERE name GLOB 't[0-9]*'").get
        column = connection.execute(f"SELECT name FROM pragma_table_info('{table}') WHERE cid = 1").get
        connection.execute(f"UPDATE {table} SET {column} = 77 WHERE rowid = (SELECT min(rowid) FROM {table})")


def test_a_log_that_does_not_fit_is_kept_until_the_file_is_repaired(data: Path) -> None:
    alter_a_row(data)
    log = (data / COMMIT_LOG).read_bytes()
    with pytest.raises(StartError, match="does not continue"):
        opened(data)
    with closing(DataDirectory(data)) as directory, pytest.raises(StartError, match="does not continue"):
        open_shard(directory, 1)
    assert (data / COMMIT_LOG).read_bytes() == log
    assert any("cannot be applied" in finding.what for finding in verify(data, configure).findings)
    assert main(["repair", "--data", str(data)]) == 0
    assert_whole(data)


def test_the_log_is_encrypted_and_survives_a_new_key(tmp_path: Path) -> None:
    for name in ("old", "new"):
        (tmp_path / name).write_text(name * 20)
        (tmp_path / name).chmod(0o600)
    assert SECRET.encode() in (crashed(tmp_path / "plain") / COMMIT_LOG).read_bytes()
    data = crashed(tmp_path, encrypt_key_file=str(tmp_path / "old"))
    log = (data / COMMIT_LOG).read_bytes()
    assert log.strip(b"\0") and SECRET.encode() not in log and b"root@localhost" not in log
    assert main(["verify", "--data", str(data), "--encrypt-key-file", str(tmp_path / "old")]) == 0
    rekey(data, KeySource(file=str(tmp_path / "old")), KeySource(file=str(tmp_path / "new")), lambda done, name: None)
    assert_whole(data, encrypt_key_file=str(tmp_path / "new"))
