"""Backups and checkpoints in a bucket of a real S3 server, with the failures that a network and a second writer bring."""

from __future__ import annotations

import os
import random
import shutil
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from pathlib import Path

import pymysql
import pytest

from fauna import database
from fauna.backup import manifest as manifests
from fauna.backup.archive import Archive
from fauna.backup.create import take
from fauna.backup.errors import BackupError, Busy, Damaged
from fauna.backup.progress import Step
from fauna.backup.secrets import Secret
from fauna.backup.verify import verify
from fauna.chain import checkpoint
from fauna.cli import main
from fauna.cluster.local.ports import free_ports
from fauna.database import Database
from fauna.errors import StartError
from fauna.execute.engine import configure
from fauna.session.instance.instance import Instance
from fauna.settings import Settings
from fauna.stores.bucket_url import BadLocation, BucketUrl, parse_url
from fauna.stores.location import store_at
from tests.backup.commands import faunadb_command
from tests.backup.workload import restored
from tests.harness import faunadb, s3
from tests.harness.s3_relay import Relay
from tests.unit.changes.streams import node_of

pytest.importorskip("obstore")


@pytest.fixture(scope="module")
def running(tmp_path_factory: pytest.TempPathFactory) -> Iterator[s3.S3Server]:
    if s3.program("seaweedfs", "weed") is None:
        pytest.skip(s3.MISSING)
    with s3.started(tmp_path_factory.mktemp("s3")) as server:
        yield server


@pytest.fixture
def server(running: s3.S3Server, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> s3.S3Server:
    for name in [name for name in os.environ if name.startswith("AWS_")]:
        monkeypatch.delenv(name)
    for name, value in running.variables.items():
        monkeypatch.setenv(name, value)
    monkeypatch.setenv("AWS_SHARED_CREDENTIALS_FILE", str(tmp_path / "credentials"))
    return running


@pytest.fixture
def url(server: s3.S3Server, tmp_path: Path) -> str:
    return server.url(tmp_path.name)


@pytest.fixture
def relay(server: s3.S3Server) -> Iterator[Relay]:
    with closing(Relay(server.port)) as relay:
        yield relay


@pytest.fixture
def db(tmp_path: Path) -> Iterator[Database]:
    with database.connect(path=tmp_path / "data", database="shop") as db:
        db.execute("CREATE TABLE t (id INT PRIMARY KEY, v LONGBLOB)")
        yield db


def ids_in(url: str, data: Path) -> list[int]:
    assert verify(url, configure).problems == []
    restored(url, data)
    with database.connect(path=data, database="shop") as db:
        return [row.id for row in db.query("SELECT id FROM t ORDER BY id")]


def test_a_lost_directory_comes_back_at_the_next_start(server: s3.S3Server, url: str, tmp_path: Path) -> None:
    """The server is killed under load and its encrypted directory deleted. It had archived all but the last runs' commits."""
    data, key = tmp_path / "data", tmp_path / "key"
    key.write_text("ab" * 32)
    key.chmod(0o600)
    flags = ("--archive-target", url, "--restore-if-empty", "--encrypt-key-file", str(key), "--shards", "2")
    acknowledged: list[int] = []

    def write() -> None:
        with suppress(pymysql.MySQLError), first.connect(database="shop") as connection, connection.cursor() as cursor:
            while True:
                cursor.execute("INSERT INTO t VALUES (%s, 'plain text')", (len(acknowledged),))
                acknowledged.append(time.time_ns() // 1000)
                time.sleep(0.005)

    with faunadb.start(*flags, data=data) as first:
        first.query("CREATE DATABASE shop")
        first.query("CREATE TABLE shop.t (id INT PRIMARY KEY, v TEXT)")
        (writer := threading.Thread(target=write)).start()
        while (status := first.query("CALL fauna.archive_status()")[0])[6] < 3:
            assert status[0] != "failed", status
            time.sleep(0.05)
        first.kill()
        writer.join()
        shutil.rmtree(data)
        with pytest.raises(BackupError, match="the backup is encrypted"):
            verify(url, configure)
        secret = Secret(Settings(encrypt_key_file=str(key)).key.read())
        assert verify(url, configure, secret).problems == []
        end_us = manifests.read(url, secret)[0].newest_us
        first.restart()
        ((count, highest),) = first.query("SELECT COUNT(*), MAX(id) FROM shop.t")
        assert count == highest + 1 >= sum(at_us <= end_us for at_us in acknowledged) > 0
        first.query("INSERT INTO shop.t VALUES (-1, '')")
        shown = str(first.query("SHOW VARIABLES")) + str(first.query("CALL fauna.archive_status()"))
        assert not any(value in shown for value in server.variables.values())
        first.query("CREATE USER operator IDENTIFIED BY %s", (first.password,))
        first.query("GRANT EXECUTE ON PROCEDURE fauna.backup_periods TO operator")
        assert first.query("CALL fauna.backup_periods(%s)", (url,), user="operator")
        with pytest.raises(pymysql.MySQLError, match="SUPER"):
            first.query("CALL fauna.backup_periods(%s)", (server.url("another"),), user="operator")
        first.stop()
    assert faunadb_command("verify", "--data", str(data), "--encrypt-key-file", str(key)).returncode == 0
    assert manifests.read(url, secret)[0].newest_us > end_us


def test_the_commands(
    url: str, db: Database, tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("fauna.stores.bucket._PART_BYTES", 5 << 20)
    db.execute("INSERT INTO t VALUES (1, %s)", (random.Random(1).randbytes(3 << 20),))  # with its block, two parts
    assert main(["backup", url, "--data", str(tmp_path / "data")]) == 0
    db.execute("INSERT INTO t VALUES (2, '')")
    assert main(["backup", url, "--data", str(tmp_path / "data")]) == 0
    assert [row.problem for row in db.query("CALL fauna.backup_runs(%s)", (url,))] == ["", ""]
    assert main(["backup", "verify", url]) == 0 and main(["restore", url, "--data", str(tmp_path / "restored")]) == 0
    assert main(["backup", "verify", url.replace("?", "/none?")]) == 2 and "is not a backup" in capsys.readouterr().err
    assert main(["backup", url.replace(tmp_path.name, ""), "--data", str(tmp_path / "data")]) == 1
    assert "and is not a backup" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("fault", "file", "expected"),
    [("drop request", "blocks-", [1]), ("drop request", "manifest", [1]), ("drop reply", "manifest", [1, 2])],
)
def test_an_interrupted_upload(
    server: s3.S3Server, relay: Relay, db: Database, tmp_path: Path, fault: str, file: str, expected: list[int]
) -> None:
    url = server.url(tmp_path.name, relay.server_port)
    with closing(Archive(node_of(db).backups.source, store_at(url), None, 0)) as archive:
        db.execute("INSERT INTO t (id) VALUES (1)")
        archive.add()
        db.execute("INSERT INTO t (id) VALUES (2)")
        relay.fault = lambda method, path: fault if method == "PUT" and file in path else ""
        with pytest.raises(BackupError, match="cannot write to 's3://backups/.*': no answer from http://127.0.0.1"):
            archive.add()
        assert ids_in(url, tmp_path / "before") == expected
        relay.fault = lambda method, path: ""
        archive.add()
    assert ids_in(url, tmp_path / "after") == [1, 2]


def test_an_altered_object(url: str, db: Database, tmp_path: Path) -> None:
    store = store_at(url)
    for number in range(2):
        db.execute("INSERT INTO t (id) VALUES (%s)", (number,))
        name = take(node_of(db).backups.source, url).taken.elements[0].file
    data = store.read(name)[0]
    for spoiled in (data[:-9] + bytes([data[-9] ^ 1]) + data[-8:], data[:-1], b""):
        store.write(name, spoiled)
        (problem,) = verify(url, configure).problems
        assert store.shown(name) in problem
        with pytest.raises(Damaged, match=name):
            restored(url, tmp_path / "restored")
        assert not (tmp_path / "restored").exists()


def test_a_second_writer(url: str, db: Database, tmp_path: Path) -> None:
    """A restored copy adds a run with the same number while the original is in the middle of its own."""
    take(node_of(db).backups.source, url)
    restored(url, tmp_path / "copy")
    with database.connect(path=tmp_path / "copy", database="shop") as copy:
        db.execute("INSERT INTO t (id) VALUES (1)")
        copy.execute("INSERT INTO t (id) VALUES (2)")

        def overtake(step: Step) -> None:
            take(node_of(copy).backups.source, url)

        with pytest.raises(Busy, match="another process has written to 's3://backups/"):
            take(node_of(db).backups.source, url, watcher=overtake)
    with pytest.raises(BackupError, match="a second server that was restored from the backup writes to it"):
        take(node_of(db).backups.source, url)
    assert ids_in(url, tmp_path / "restored") == [2]


def test_one_of_simultaneous_conditional_writes_succeeds(url: str) -> None:
    store, version = store_at(url), None

    def attempt(data: bytes) -> str | None:
        with suppress(FileExistsError):
            return store.swap("contested", data, version)
        return None

    with ThreadPoolExecutor(3) as pool:
        for turn in range(2):
            (version,) = filter(None, list(pool.map(attempt, [b"%d %d" % (turn, each) for each in range(3)])))


def test_a_server_that_ignores_conditions(server: s3.S3Server, relay: Relay, db: Database, tmp_path: Path) -> None:
    relay.fault = lambda method, path: "ignore conditions"
    with pytest.raises(BackupError, match="ignores If-Match or If-None-Match"):
        take(node_of(db).backups.source, server.url(tmp_path.name, relay.server_port))


def test_unusable_servers(server: s3.S3Server, url: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """None of them is taken for a missing backup, which would start an empty database."""
    monkeypatch.setenv("AWS_ENDPOINT_URL_S3", f"http://127.0.0.1:{server.port}")  # the URL's own endpoint comes first
    closed = server.url("a", free_ports(1)[0])
    done = faunadb_command(
        "serve", "--data", str(tmp_path / "new"), "--archive-target", closed, "--restore-if-empty", **os.environ
    )
    assert done.returncode and "connection refused" in done.stderr and not (tmp_path / "new").exists()
    with pytest.raises(BackupError, match="NoSuchBucket: create the bucket first"):
        manifests.exists(url.replace(s3.BUCKET, "another", 1))
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "wrong")
    with pytest.raises(BackupError, match="answered SignatureDoesNotMatch: check the credentials$"):
        manifests.exists(url)


def test_credentials(server: s3.S3Server, relay: Relay, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The relay also stands in for the metadata service."""
    url, file = server.url("a", relay.server_port), tmp_path / "credentials"
    monkeypatch.setenv("AWS_METADATA_ENDPOINT", f"http://127.0.0.1:{relay.server_port}")
    for name in server.variables:
        monkeypatch.delenv(name)
        with pytest.raises(BackupError, match="no credentials"):
            manifests.exists(url)
    for setting in ("archive_target", "checkpoint_target"):
        with pytest.raises(StartError, match=f"{setting}: no credentials"):
            Instance.open(tmp_path / "data", Settings(data=tmp_path / "data", **{setting: url}))
    lines = "".join(f"{name.lower()} = {value}\n" for name, value in server.variables.items())
    file.write_text(lines)
    with pytest.raises(BackupError, match=r"is not a credentials file: expected \[default\] and its keys$"):
        manifests.exists(url)
    assert relay.requests == []
    file.write_text(f"[backups]\n{lines}")
    monkeypatch.setenv("AWS_PROFILE", "backups")
    assert not manifests.exists(url) and [path for _, path, _ in relay.requests] == ["/backups/a/manifest.json"]


def test_checkpoints(url: str, tmp_path: Path) -> None:
    store = store_at(url)
    with closing(Instance.open(tmp_path / "data", Settings(data=tmp_path / "data", checkpoint_target=url).checked())) as node:
        while not (outcomes := node.witness.outcomes()):
            time.sleep(0.01)
    assert list(outcomes.values()) == [""]
    (name,) = store.sizes()
    (tmp_path / name).write_bytes(store.read(name)[0])
    assert checkpoint.parse(tmp_path / name).made_us in outcomes


def test_urls() -> None:
    assert parse_url("s3://b/a//c/?endpoint=localhost:9000") == BucketUrl("b", "a/c", "http://localhost:9000", "", True, False)
    found = parse_url("s3://b?endpoint=s3.example&region=r&forcePathStyle=false&credentials=metadata")
    assert found == BucketUrl("b", "", "https://s3.example", "r", False, True)
    for rest in ("", "id:hush@b/a", "id:hush/x@b", "b/../a", "b?key=hush", "b?hush", "b?credentials=hush", "b?endpoint=id:hush@h",
                 "b?endpoint=", "b?endpoint=ftp://h", "b?endpoint=h:99999", "b?forcePathStyle=hush", "b/a#hush"):  # fmt: skip
        with pytest.raises(BadLocation) as caught:
            parse_url(f"s3://{rest}")
        assert "hush" not in str(caught.value)
