"""A directory of each stored format opens whole: it verifies, and gives the answers that its own release gave.

`format-N.json` lists an account, a statement and that answer. Formats 1 and 2 have two shards. Format 3 has three, and was
killed with a prepared XA transaction. `3-unfinished` was killed at each step of two-phase commit: it has commits that one shard has
lost, a decided transaction, one that is not prepared everywhere, and a small and a large one that wait for their clients.
"""

import hashlib
import json
import tarfile
from pathlib import Path

import pymysql
import pytest

from fauna.cli import main
from tests.harness import faunadb

HERE = Path(__file__).parent
PASSWORDS = {"root": "upgrade-secret-1", "ann": "ann-pw-1", "bob": "bob-pw-1"}


def as_json(value):
    return "0x" + value.hex() if isinstance(value, bytes) else str(sorted(value) if isinstance(value, set) else value)


def answer(connection, statement):
    with connection.cursor() as cursor:
        try:
            count = cursor.execute(statement)
        except pymysql.Error as problem:
            return f"ERROR {problem.args[0]}"
        return json.loads(json.dumps(cursor.fetchall(), default=as_json)) if cursor.description else f"OK {count}"


@pytest.mark.parametrize("number", ["1", "2", "3", "3-unfinished"])
def test_a_stored_format_opens_whole(tmp_path, monkeypatch, number):
    monkeypatch.setenv("FAUNADB_MASTER_KEY", hashlib.sha256(b"columns of the upgrade check").hexdigest())
    with tarfile.open(HERE / f"format-{number}.tar.xz") as archive:
        archive.extractall(tmp_path, filter="data")
    expected = json.loads((HERE / f"format-{number}.json").read_text("utf-8"))
    data = tmp_path / "data"
    assert main(["verify", "--data", str(data)]) == 0
    with faunadb.start(data=data) as server:
        options = {"host": server.host, "port": server.port, "autocommit": True, "init_command": "SET time_zone = '+00:00'"}
        users = {user for user, _, _ in expected}
        clients = {user: pymysql.connect(user=user, password=PASSWORDS[user], database="old", **options) for user in users}
        assert [[user, statement, answer(clients[user], statement)] for user, statement, _ in expected] == expected
        for client in clients.values():
            client.close()
    assert main(["verify", "--data", str(data)]) == 0
