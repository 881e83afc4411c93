"""Encryption at rest: planted values appear in no file while the server runs, after `kill -9` or in backups."""

from __future__ import annotations

import os
import random
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterator
from compression import zstd
from pathlib import Path

import pymysql
import pymysql.cursors
import pytest

from tests.extent import FULL
from tests.harness import Server, faunadb
from tests.harness.server import PASSWORD
from tests.server.followers import caught_up

SECRET = "Planted-Secret"
NEEDLES = {SECRET.encode(code) for code in ("utf-8", "utf-16-le", "utf-16-be")}
ZSTD = b"\x28\xb5\x2f\xfd"
KEY = "of these tests alone"


def contents(data: bytes) -> Iterator[bytes]:
    """The bytes, and what can be unpacked in them."""
    yield data
    at = data.find(ZSTD)
    while at >= 0:
        try:
            yield zstd.ZstdDecompressor().decompress(data[at:])
        except zstd.ZstdError:
            pass
        at = data.find(ZSTD, at + 1)


def tells(data: bytes) -> bool:
    return any(needle in content for content in contents(data) for needle in NEEDLES)


def telling(*directories: Path) -> list[str]:
    """Files in which the secret can be read."""
    return [path.name for place in directories for path in place.rglob("*") if path.is_file() and tells(path.read_bytes())]


def nameless_files(server: Server) -> list[bytes]:
    """Return the server's current unlinked temporary files."""
    found = []
    for descriptor in Path(f"/proc/{server.process.pid}/fd").iterdir():
        try:
            name = os.readlink(descriptor)
            if name.startswith("/") and name.endswith("(deleted)"):
                found.append(descriptor.read_bytes())
        except OSError:
            pass  # it is closed
    return found


def command(*arguments: str, code: int = 0, **environment: str) -> str:
    """Run a command of ours; what it says."""
    done = subprocess.run(
        [sys.executable, "-m", "fauna", *arguments], capture_output=True, text=True, timeout=240, check=False, cwd="/",
        env=faunadb.environment() | {"FAUNADB_PASSWORD": PASSWORD} | environment,
    )  # fmt: skip
    assert done.returncode == code and "Traceback" not in done.stderr, done.stdout + done.stderr
    return done.stdout + done.stderr


def must_verify(data: Path, backup: Path) -> None:
    assert "everything matches the sealed history" in command("verify", "--data", str(data), FAUNADB_ENCRYPT_KEY=KEY)
    assert "no problems found" in command("backup", "verify", str(backup), "--restore", FAUNADB_ENCRYPT_KEY=KEY)


def work(server: Server, backup: Path) -> list[bytes]:
    """Rows, an index, long values, history, a temporary table, sorts and a transaction that go to disk, a backup; and then the
    server is killed in a transaction.  What was in files without a name meanwhile."""
    server.query("CREATE DATABASE shop")
    connection = server.connect(database="shop")
    cursor = connection.cursor()
    cursor.execute(
        "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, a VARCHAR(500) DEFAULT %s, b LONGTEXT, KEY (a))", (SECRET,)
    )
    cursor.execute("INSERT INTO t (a) SELECT CONCAT(%s, seq, REPEAT('x', 300)) FROM seq_1_to_21000", (SECRET,))
    cursor.execute("INSERT INTO t (a, b) VALUES ('long', REPEAT(%s, 300000))", (SECRET,))
    cursor.execute("UPDATE t SET a = CONCAT(a, 'new') WHERE id <= 5000")
    cursor.execute("SELECT COUNT(*) FROM t FOR SYSTEM_TIME ALL")
    cursor.execute("CREATE TEMPORARY TABLE temporary_one AS SELECT a FROM t")
    seen = []
    for sql in (  # more than a socket takes, or the sort would be over
        "SELECT a, id, seq FROM t, seq_1_to_5 ORDER BY a DESC, seq",
        "SELECT a FROM temporary_one, seq_1_to_5 ORDER BY a",
        "SELECT DISTINCT a, seq FROM t, seq_1_to_5",
    ):
        with connection.cursor(pymysql.cursors.SSCursor) as rows:
            rows.execute(sql)
            rows.fetchone()
            seen += nameless_files(server)
    command("backup", str(backup), "-P", str(server.port), "-u", "root")
    cursor.execute("BEGIN")
    cursor.execute("INSERT INTO t (a) SELECT CONCAT(%s, seq, REPEAT('x', 300)) FROM seq_1_to_21000", (SECRET,))
    seen += nameless_files(server)
    os.kill(server.process.pid, signal.SIGKILL)
    server.process.wait()
    return seen


@pytest.mark.timeout(600)
@pytest.mark.parametrize("shards", [pytest.param("1", marks=pytest.mark.long), "2"])
def test_nothing_planted_is_found(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, shards: str) -> None:
    places = data, backup, temporary = [tmp_path / name for name in ("data", "backup", "temporary")]
    temporary.mkdir()
    monkeypatch.setenv("TMPDIR", str(temporary))
    with pytest.MonkeyPatch.context() as keyed:
        keyed.setenv("FAUNADB_ENCRYPT_KEY", KEY)
        with faunadb.start("--encrypt", "--shards", shards, data=data) as server:
            seen = work(server, backup)
    assert len(seen) >= 2 and sum(map(len, seen)) > 2_000_000
    assert not any(map(tells, seen))
    assert telling(*places) == []
    log = "".join(server.output)
    assert KEY not in log and SECRET not in log
    with_key = {"FAUNADB_ENCRYPT_KEY": KEY}
    if FULL:  # the short tests verify a small directory
        must_verify(data, backup)
    command("restore", str(backup), "--data", str(tmp_path / "restored"), **with_key)
    assert telling(*places, tmp_path / "restored") == []
    found = command(
        "sql", "--path", str(tmp_path / "restored"), "-D", "shop", "-NBe", "SELECT COUNT(*), MAX(LENGTH(b)) FROM t", **with_key
    )
    assert found.split() == ["21001", str(300_000 * len(SECRET.encode()))]


@pytest.mark.long
def test_it_would_be_found(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Control test: without a key, the planted values are found in each kind of file."""
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    with faunadb.start(data=tmp_path / "data") as server:
        seen = work(server, tmp_path / "backup")
    assert any(map(tells, seen))
    assert {"shard-0.db-wal", "shard-0.history.db-wal", "shard-0.fbk"} <= set(telling(tmp_path))


@pytest.fixture
def data(tmp_path: Path) -> Path:
    directory = tmp_path / "data"
    with faunadb.start("--shards", "2", data=directory) as server:
        server.query("CREATE DATABASE shop")
        server.query("CREATE TABLE t (id INT PRIMARY KEY, a VARCHAR(500))", database="shop")
        server.query("INSERT INTO t SELECT seq, %s FROM seq_1_to_1000", (SECRET,), database="shop")
        server.query("UPDATE t SET a = CONCAT(a, id)", database="shop")
    return directory


def test_verification_after_a_kill_leaves_no_plaintext(data: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    monkeypatch.setenv("FAUNADB_ENCRYPT_KEY", KEY)
    command("encrypt", "--data", str(data))
    with faunadb.start(data=data) as server:
        server.query("UPDATE shop.t SET a = CONCAT(a, 'new')")
        command("backup", str(tmp_path / "backup"), "-P", str(server.port), "-u", "root")
        server.kill()
    must_verify(data, tmp_path / "backup")
    assert telling(tmp_path) == []


def test_refused_without_the_key(data: Path) -> None:
    told = command("serve", "--data", str(data), "--port", "0", code=1, FAUNADB_ENCRYPT_KEY=KEY)
    assert "is not encrypted" in told and "faunadb encrypt --data" in told
    command("encrypt", "--data", str(data), FAUNADB_ENCRYPT_KEY=KEY)
    before = {path.name: path.read_bytes() for path in data.iterdir() if path.name != "LOCK"}
    for arguments in (
        ["serve", "--port", "0", "--http-port", "0"],
        ["backup", str(data.parent / "backup")],
        ["rekey"],
        ["encrypt"],
    ):
        new = {"FAUNADB_NEW_ENCRYPT_KEY": "new"} if arguments == ["rekey"] else {}
        if arguments != ["encrypt"]:
            assert "is encrypted (give its key" in command(*arguments, "--data", str(data), code=1, **new)
        told = command(*arguments, "--data", str(data), code=1, FAUNADB_ENCRYPT_KEY="wrong", **new)
        assert "wrong key for" in told or "is already encrypted" in told
    assert "is encrypted" in command("verify", "--data", str(data), code=2)
    assert "is encrypted" in command("sql", "--path", str(data), "-e", "SELECT 1", code=1)
    assert {path.name: path.read_bytes() for path in data.iterdir() if path.name != "LOCK"} == before


@pytest.mark.timeout(300)
def test_followers_and_further_shards(tmp_path: Path) -> None:
    """A follower has a key of its own, also when it is promoted."""
    with pytest.MonkeyPatch.context() as keyed:
        keyed.setenv("FAUNADB_ENCRYPT_KEY", KEY)
        source = faunadb.start(data=tmp_path / "data")
        keyed.setenv("FAUNADB_ENCRYPT_KEY", "the follower's")
        with source:
            source.query("CREATE DATABASE shop")
            source.query("CREATE TABLE t (id INT PRIMARY KEY, a VARCHAR(500))", database="shop")
            source.query("INSERT INTO t SELECT seq, %s FROM seq_1_to_1000", (SECRET,), database="shop")
            command("shards", "add", "1", "-P", str(source.port), "-u", "root")
            with faunadb.follow(source, data=tmp_path / "copy") as follower:
                source.query("UPDATE t SET a = CONCAT(a, id)", database="shop")
                caught_up(source, follower)
                assert follower.query("SELECT COUNT(DISTINCT a) FROM t", database="shop") == ((1000,),)
                assert telling(tmp_path) == []
        with faunadb.start("--promote", data=tmp_path / "copy") as promoted:
            promoted.query("DELETE FROM t WHERE id = 1", database="shop")
            assert promoted.query("SELECT COUNT(*) FROM t", database="shop") == ((999,),)
    assert len(list((tmp_path / "copy").glob("shard-?.db"))) == 2
    assert telling(tmp_path) == []


@pytest.mark.timeout(900)
@pytest.mark.parametrize("times", [1, pytest.param(50, marks=pytest.mark.long)])
def test_killed_at_any_moment_it_opens(data: Path, times: int) -> None:
    """Encrypting, rekeying or decrypting can be killed: the directory opens intact with the old key or the new one."""
    seed = random.randrange(1 << 30)
    print(f"seed {seed}")
    dice = random.Random(seed)
    steps = [
        ("encrypt", [], "", KEY), ("rekey", [], KEY, "another"), ("encrypt", ["--remove"], "another", ""),
    ]  # fmt: skip
    killed = 0
    for name, options, before, after in steps:
        given = {"FAUNADB_ENCRYPT_KEY": before or after}
        if name == "rekey":
            given["FAUNADB_NEW_ENCRYPT_KEY"] = after
        for number in [dice.randint(1, 3), *dice.sample(range(4, 60), times)]:  # at the first it is surely not done
            copy = data.with_name("copy")
            shutil.copytree(data, copy)
            done = subprocess.run(
                [sys.executable, "-m", "tests.backup.killed", str(number), str(copy), name, *options, "--data", str(copy)],
                capture_output=True, text=True, check=False, cwd=faunadb.ROOT, env=faunadb.environment() | given,
            )  # fmt: skip
            assert done.returncode in (0, -signal.SIGKILL), done.stderr
            killed += done.returncode != 0
            opening = [key for key in (before, after) if opens(copy, key)]
            assert opening == ([before] if done.returncode and opening == [before] else [after]), (name, number)
            key = {"FAUNADB_ENCRYPT_KEY": opening[0]} if opening[0] else {}
            assert "everything matches the sealed history" in command("verify", "--data", str(copy), **key)
            assert bool(telling(copy)) is not bool(opening[0])
            shutil.rmtree(copy)
        command(name, *options, "--data", str(data), **given)
    assert killed >= len(steps)


def opens(data: Path, key: str) -> bool:
    given = {"FAUNADB_ENCRYPT_KEY": key} if key else {}
    done = subprocess.run(
        [sys.executable, "-m", "fauna", "sql", "--path", str(data), "-D", "shop", "-NBe", "SELECT COUNT(*) FROM t"],
        capture_output=True, text=True, check=False, cwd="/", env=faunadb.environment() | given,
    )  # fmt: skip
    assert done.stdout.strip() == "1000" if not done.returncode else "key" in done.stderr, done.stderr
    return not done.returncode
