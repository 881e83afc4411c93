"""`faunadb cluster import` under load, and a restore to a moment. FAUNA_IMPORT_ROWS sets the size of the large table."""

from __future__ import annotations

import os
import subprocess
import sys
import time
from functools import partial
from hashlib import sha256

import pytest

from fauna.chain import checkpoint
from fauna.cli import main
from tests.cluster.chain.support import now, payloads, problems, rows
from tests.harness import faunadb
from tests.harness.local_cluster import running, until
from tests.harness.server import PASSWORD
from tests.harness.statements import errno
from tests.router.shards import bank
from tests.router.shards.support import run

pytestmark = pytest.mark.long
_BANK = ("accounts", "transfers", "notes", "tickets")
_OBJECTS = (
    "CREATE ROLE clerk", "CREATE USER ann IDENTIFIED BY 'secret' WITH MAX_USER_CONNECTIONS 9", "GRANT SELECT ON moved.* TO clerk",
    "GRANT clerk TO ann", "SET DEFAULT ROLE clerk FOR ann",
    "CREATE USER eve IDENTIFIED WITH caching_sha2_password BY 'other'", "CREATE SEQUENCE numbers", "DO NEXTVAL(numbers)",
    "CREATE TABLE people (a VARCHAR(9), b BINARY(2), pin VARCHAR(200) HASHED, card TEXT ENCRYPTED, n INT DEFAULT NEXTVAL(numbers), PRIMARY KEY (a, b))",
    r"INSERT INTO people VALUES ('x\\''y', X'FF', '1', '4111', 0), ('ann', '', '2', '4222', 0)",
    "ALTER TABLE people ENABLE ROW LEVEL SECURITY", "CREATE POLICY own ON people TO clerk, ann USING (a = 'ann')",
    "CREATE DEFINER = ann TRIGGER counts BEFORE INSERT ON people FOR EACH ROW SET @n = 1",
    "CREATE DEFINER = ann VIEW seen AS SELECT a FROM people", "CREATE DEFINER = ann FUNCTION who() RETURNS TEXT RETURN CURRENT_USER()",
    "GRANT SELECT, TRIGGER ON moved.people TO ann",
    "CREATE DEFINER = clerk VIEW of_role AS SELECT COUNT(*) FROM accounts", "CREATE SEQUENCE dropped",
    "CREATE EVENT past ON SCHEDULE AT '2020-01-01' ON COMPLETION PRESERVE DISABLE DO SELECT 1",
    "CREATE TABLE gone (a INT)", "CREATE TABLE kept (a INT, `b, c` INT)", "GRANT SELECT ON gone TO eve",
    "GRANT SELECT (a, `b, c`), DELETE ON kept TO eve", "DROP TABLE gone", "ALTER TABLE kept DROP a",
    "CREATE TABLE hosts (ip INET6 PRIMARY KEY)", "INSERT INTO hosts VALUES ('::1.2.3.4'), ('1:0:2:3:4:5:6:7')",
    "CREATE TABLE marks (e ENUM('a', ''), f FLOAT DEFAULT 1.2345678)", "INSERT IGNORE INTO marks (e) VALUES ('z')",
    "CREATE TABLE visits (id INT PRIMARY KEY, at TIMESTAMP, h BIGINT AS (UNIX_TIMESTAMP(at)) STORED, n INT AS (-id)) TIME_ZONE = '+09:00'",
    "CREATE TABLE large (id INT AUTO_INCREMENT PRIMARY KEY, text VARCHAR(99))",
)  # fmt: skip


class _PacedBank(bank.Bank):
    """A bank that a sharded cluster on a busy machine can keep up with."""

    def _attempt(self, work, connection, random) -> None:
        super()._attempt(work, connection, random)
        self._stopping.wait(0.2)


def _await_transfers(clients: bank.Bank) -> None:
    wanted = len(clients.acknowledged) + 40
    until(lambda: len(clients.acknowledged) > wanted, "the bank stands still", 120)


def _importing(cluster, source) -> subprocess.Popen:
    """Start the command, and return once it has caught up."""
    command = ["cluster", "import", f"mysql://root:{PASSWORD}@127.0.0.1:{source.port}", "--data", str(cluster.directory)]
    process = subprocess.Popen(
        [sys.executable, "-m", "fauna", *command], stdout=subprocess.PIPE, text=True, env=faunadb.environment()
    )
    assert any("caught up" in line for line in process.stdout)
    return process


def test_a_running_server_moves_in_with_its_accounts_and_policies(cluster, client, monkeypatch):
    monkeypatch.setenv("FAUNADB_MASTER_KEY", "11" * 32)
    run(client, "DROP DATABASE IF EXISTS moved", "DROP USER IF EXISTS ann, eve", "DROP ROLE IF EXISTS clerk")
    with faunadb.start() as source, source.connect() as old:
        run(old, "CREATE DATABASE moved", "USE moved")
        with _importing(cluster, source) as process:
            bank.create(old)
            assert process.wait() != 0 and errno(client, "USE moved") == 1049
        many = f"accounts a, accounts b, accounts c, accounts d LIMIT {os.environ.get('FAUNA_IMPORT_ROWS', '3000')}"
        run(old, *_OBJECTS, f"INSERT INTO large (text) SELECT UUID() FROM {many}")
        run(old, "ALTER TABLE large ADD gone INT NOT NULL DEFAULT 1", "ALTER TABLE large DROP gone")
        with _PacedBank(partial(source.connect, database="moved"), writers=1) as clients:
            process = _importing(cluster, source)
            run(
                old,
                "DROP SEQUENCE dropped",
                "UPDATE people SET card = 'new', b = X'80'",
                "ALTER DATABASE moved CHARSET latin1 COMMENT 'it''s moving'",
                "DELETE FROM hosts WHERE ip = '::1.2.3.4'",
                "INSERT INTO visits (id, at) VALUES (1, NOW())",
                "INSERT INTO large VALUES (5000000, '')",
                "DELETE FROM large WHERE id = 5000000",
            )
            _await_transfers(clients)
        with process:
            began_s = time.monotonic()
            run(old, "SET GLOBAL read_only = ON")
            assert process.wait() == 0
            notes = process.stdout.read()
            assert "marks.e: the invalid ENUM value" in notes
            assert "visits." not in notes
            last = checkpoint.parse(notes.partition("names: ")[2].splitlines()[0])
            assert {each.shard: each.head.hex() for each in last.shards} == {
                row[0]: row[2] for row in run(old, "CALL fauna.chain_heads()")
            }
            [(database, _, key, digest)] = run(client, "CALL fauna.origin()")
            assert (database, key, digest) == (last.database, last.key_id, sha256(last.signed_bytes()).hexdigest())
            assert [digest.encode() in sealed for sealed in payloads(client)] == [True] * cluster.shards
            print(f"{time.monotonic() - began_s:.1f} s without writes")
        run(client, "USE moved")
        clients.audit(client)
        assert run(client, "SELECT * FROM hosts") == [("1::2:3:4:5:6:7",)]
        cluster.connect(user="ann", password="secret").close()  # the query node learns the fast hash that SHOW GRANTS prints
        queries = [f"{verb} {name}" for name in (*_BANK, "people", "seen") for verb in ("SELECT * FROM", "SHOW CREATE TABLE")]
        assert "GRANT SELECT (`b, c`), DELETE ON `moved`.`kept` TO `eve`@`%`" in [
            row[0] for row in run(client, "SHOW GRANTS FOR eve")
        ]
        assert "does not exist: GRANT SELECT ON `moved`.`gone`" in notes and "SELECT (`a`)" in notes
        queries += ["SHOW FULL TABLES", "SELECT * FROM of_role", "SELECT event_name, status FROM information_schema.events"]
        queries += ["SHOW CREATE DATABASE moved", "SELECT DEFAULT(f) + 0 FROM marks"]
        queries += ["SHOW GRANTS FOR ann", "SHOW CREATE USER ann", "SHOW POLICIES", "SHOW CREATE FUNCTION who"]
        for query in (*queries, "SELECT definer FROM information_schema.triggers WHERE trigger_schema = 'moved'"):
            assert rows(client, query) == rows(old, query), query
    assert run(client, "INSERT INTO large () VALUES ()", "SELECT LAST_INSERT_ID() > 5000000, NEXTVAL(numbers) > 1") == [(1, 1)]
    cluster.connect(user="eve", password="other").close()
    with cluster.connect(user="ann", password="secret", database="moved") as ann:
        assert run(ann, "SELECT a, card, pin = '2' FROM people") == [("ann", "<secret>", 1)]
    run(client, "DROP DATABASE moved")


def test_a_failed_import_leaves_no_accounts(cluster, client):
    run(client, "DROP DATABASE shop")
    with faunadb.start() as source, source.connect() as old:
        run(old, "CREATE DATABASE e", "CREATE TABLE e.t (n INT)", "CREATE USER late", "CREATE ROLE later")
        run(old, "CREATE VIEW e.v AS SELECT n FROM e.t", "DROP TABLE e.t")
        with _importing(cluster, source) as process:
            run(old, "SET GLOBAL read_only = ON")
            assert process.wait() != 0
    assert run(client, "SELECT user FROM mysql.user WHERE user LIKE 'late%'") == [] and errno(client, "USE e") == 1049


def test_a_backup_restores_the_state_of_any_moment(cluster, client, tmp_path):
    take, moments = ["backup", str(tmp_path / "backup"), "--data", str(cluster.directory)], []
    bank.create(client)
    with bank.Bank(partial(cluster.connect, database="shop"), faults=True) as clients:
        for _ in range(2):
            assert main(take) == 0
            _await_transfers(clients)
        moments.append(now(client))
        _await_transfers(clients)
    moments.append(now(client))
    run(client, "DROP TABLE accounts")
    states = [{name: rows(client, f"SELECT * FROM {name} FOR SYSTEM_TIME AS OF {at}") for name in _BANK} for at in moments]
    assert main(take) == 0
    for number, (at, state) in enumerate(zip(moments, states, strict=True)):
        options = "--coordinator", "etcd", "--nodes", "2", "--chain", "on", "--from-backup", take[1], "--to-time", at.strip("'")
        with running(tmp_path / str(number), cluster.shards, *options) as restored, restored.connect(database="shop") as new:
            assert {name: rows(new, f"SELECT * FROM {name}") for name in _BANK} == state
            run(new, "INSERT INTO transfers (serial, source, target, amount) VALUES (0, 1, 2, 0)")
            until(lambda: problems(new) == [], "the new chain is incomplete")


def test_a_whole_second_is_restored_to_its_end(cluster, client, tmp_path):
    take = ["backup", str(tmp_path / "backup"), "--data", str(cluster.directory)]

    def await_next_second() -> None:
        second = run(client, "SELECT NOW()")
        until(lambda: run(client, "SELECT NOW()") > second, "the clock stands still")

    run(client, "CREATE TABLE t (id INT PRIMARY KEY)")
    assert main(take) == 0
    for number in (1, 2):
        await_next_second()
        run(client, f"INSERT INTO t VALUES ({number})")
    [(second,)] = run(client, "SELECT DATE_FORMAT(MIN(row_start), '%Y-%m-%d %T') FROM t FOR SYSTEM_TIME ALL")
    assert main(take) == 0
    options = "--coordinator", "etcd", "--nodes", "2", "--from-backup", take[1], "--to-time", second
    with running(tmp_path / "new", cluster.shards, *options) as restored, restored.connect() as new:
        assert run(new, "SELECT * FROM shop.t") == [(1,)]
