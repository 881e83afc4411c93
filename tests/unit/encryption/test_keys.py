"""The key of a data directory: its sources, what it opens, and the errors for a wrong key."""

from __future__ import annotations

import shutil
import sys
from pathlib import Path

import apsw
import pytest

from fauna.encryption import keyring
from fauna.encryption.key_source import NO_KEY, KeySource
from fauna.errors import StartError
from fauna.settings import SettingsError, load, with_key
from fauna.shard.sqlite_files import connect

KEY = KeySource(text="a key")


def test_a_file_a_command_and_the_environment_give_the_same(tmp_path: Path) -> None:
    path = tmp_path / "the key"
    for end in ("", "\n", "\r\n"):
        path.write_text(f"a key{end}", newline="")
        assert KeySource(file=str(path)).read() == b"a key" == KEY.read()
        assert KeySource(command=f"cat '{path}'").read() == b"a key"
    path.write_bytes(b"\0\xff\n\n")
    assert KeySource(file=str(path)).read() == b"\0\xff\n"


@pytest.mark.parametrize(
    ("source", "problem"),
    [
        (KeySource(file="/nowhere/key"), "cannot read the key of the data directory in '/nowhere/key': No such file"),
        (KeySource(file="/dev/null"), "is empty"),
        (KeySource(file="/dev/zero"), "more than 4,096 bytes"),
        (KeySource(command="/nowhere/program"), "cannot run encrypt_key_command: No such file"),
        (KeySource(command="'"), "cannot parse encrypt_key_command: No closing quotation"),
        (KeySource(command=f"'{sys.executable}' -c 'import sys; print(\"hidden\"); sys.exit(\"vault is sealed\")'"),
         "exit code 1: vault is sealed"),
    ],
)  # fmt: skip
def test_no_key(source: KeySource, problem: str) -> None:
    with pytest.raises(StartError) as raised:
        source.read()
    assert problem in str(raised.value) and "hidden" not in str(raised.value)


def test_a_directory_opens_with_its_key_alone(tmp_path: Path) -> None:
    keyring.unlock(tmp_path, KEY)
    with connect(tmp_path / "a.db") as connection:
        connection.execute("CREATE TABLE t (a); INSERT INTO t VALUES ('secret')")
    connection.close()
    before = {path.name: path.read_bytes() for path in tmp_path.iterdir()}
    assert b"secret" not in b"".join(before.values()) and b"a key" not in b"".join(before.values())
    for wrong, problem in ((NO_KEY, "is encrypted .give its key"), (KeySource(text="another"), "wrong key for")):
        with pytest.raises(StartError, match=problem):
            keyring.unlock(tmp_path, wrong)
        with pytest.raises(apsw.NotADBError):
            connect(tmp_path / "a.db").execute("SELECT * FROM t")
    keyring.unlock(tmp_path, KEY)
    assert connect(tmp_path / "a.db").execute("SELECT * FROM t").fetchall() == [("secret",)]
    assert {path.name: path.read_bytes() for path in tmp_path.iterdir()} == before
    keyring.forget(tmp_path)


def test_a_plain_directory_is_refused_with_a_key(tmp_path: Path) -> None:
    connect(tmp_path / "a.db").execute("CREATE TABLE t (a)")
    with pytest.raises(
        StartError, match="is not encrypted .omit the key, or encrypt the directory first: faunadb encrypt --data"
    ):
        keyring.unlock(tmp_path, KEY)
    keyring.unlock(tmp_path, NO_KEY)
    assert [path.name for path in tmp_path.iterdir()] == ["a.db"]


def test_the_key_is_kept_elsewhere(tmp_path: Path) -> None:
    (tmp_path / "data").mkdir()
    (tmp_path / "data" / "key").write_text("a key")
    with pytest.raises(StartError, match="is in the data directory .keep it elsewhere"):
        keyring.unlock(tmp_path / "data", KeySource(file=str(tmp_path / "data" / ".." / "data" / "key")))
    assert [path.name for path in (tmp_path / "data").iterdir()] == ["key"]


def test_a_damaged_key_file_is_named(tmp_path: Path) -> None:
    keyring.unlock(tmp_path, KEY)
    for damage in (
        "",
        "{}",
        '{"format": 2, "kdf": "scrypt"}',
        '{"format": 1, "kdf": "scrypt", "n": 1000000000000, "r": 8, "p": 1}',
    ):
        (tmp_path / "encryption.json").write_text(damage)
        with pytest.raises(StartError, match="encryption.json"):
            keyring.unlock(tmp_path, KEY)
    shutil.rmtree(tmp_path)


def test_settings(tmp_path: Path) -> None:
    assert load({"encrypt_key_file": "f"}, environment={}).key == KeySource(file="f")
    assert load({}, environment={"FAUNADB_ENCRYPT_KEY": "k"}).key == KeySource(text="k")
    assert "secret" not in repr(load({}, environment={"FAUNADB_ENCRYPT_KEY": "secret"}))
    with pytest.raises(SettingsError, match="encrypt needs a key"):
        load({"encrypt": "on"}, environment={})
    with pytest.raises(SettingsError, match="mutually exclusive"):
        load({"encrypt_key_file": "f"}, environment={"FAUNADB_ENCRYPT_KEY": "k"})
    assert with_key(tmp_path, {"encrypt_key_file": "f"}, {"FAUNADB_ENCRYPT_KEY": "k"}).key == KeySource(file="f")
    assert with_key(tmp_path, {}, {"FAUNADB_ENCRYPT_KEY": "k", "FAUNADB_PORT": "x"}).key == KeySource(text="k")
