"""A backup taken after pruning restores every other table exactly, and says what the pruned ones hold."""

from __future__ import annotations

import json
import random
import time
from contextlib import closing
from pathlib import Path

import pytest

from fauna import database
from fauna.backup import verify as backups
from fauna.backup.create import take
from fauna.backup.restorable import covers
from fauna.backup.restore import AtTime
from fauna.clock import HybridClock, shown
from fauna.database import Database
from fauna.execute.engine import configure
from fauna.settings import Settings
from fauna.txn.retention import Retention
from fauna.verification.verify import verify
from tests.backup.commands import faunadb_command
from tests.backup.workload import restored
from tests.harness.clock import ManualClock
from tests.unit.changes.streams import node_of

PERIOD = "SYSTEM_VERSIONING_RETENTION = '1 second'"
Tables = dict[str, tuple[str, set[tuple]]]


def connect(data: Path, **settings: int) -> Database:
    return database.connect(path=data, database="shop", settings=Settings(data=data, retention_interval=0, **settings))


def prune_until(db: Database, time_us: int) -> None:
    node, clock = node_of(db), HybridClock(ManualClock(time_us + 1_000_000))
    Retention(lambda: node.storage.shards, lambda: node.storage.catalog, clock).prune()


def tables_of(db: Database) -> Tables:
    """Return each table's definition, without the counter, and its rows."""
    found = {}
    for (name,) in list(db.query("SHOW TABLES")):
        ((_, text),) = db.query(f"SHOW CREATE TABLE {name}")
        words = [word for word in text.split() if not word.startswith("AUTO_INCREMENT=")]
        found[name] = " ".join(words), {tuple(row) for row in db.query(f"SELECT * FROM {name}")}
    return found


def random_statement(dice: random.Random, step: int) -> str:
    table = dice.choice(("orders", "sessions", "sessions", "jobs"))
    if dice.random() < 0.15:
        return dice.choice((
            f"ALTER TABLE {table} ADD c{step} INT DEFAULT {step}", f"ALTER TABLE {table} ADD KEY (n)", f"TRUNCATE {table}",
            f"ALTER TABLE {table} MODIFY n BIGINT", f"DROP TABLE {table}", f"ALTER TABLE jobs {PERIOD}",
        ))  # fmt: skip
    return dice.choice((
        f"INSERT INTO {table} (n, v) SELECT seq, 'word{step}' FROM seq_1_to_{dice.randint(1, 9)}",
        f"INSERT INTO {table} (n, v) VALUES ({step}, 'one')",
        f"UPDATE {table} SET n = n + 1, v = 'new{step}' WHERE MOD(id, 3) = {dice.randrange(3)}",
        f"DELETE FROM {table} WHERE MOD(id, 5) = {dice.randrange(5)}",
    ))  # fmt: skip


@pytest.mark.parametrize("seed", [0, 1, *[pytest.param(seed, marks=pytest.mark.long) for seed in range(2, 7)]])
def test_random_histories(tmp_path: Path, seed: int) -> None:
    dice, target, shards = random.Random(seed), tmp_path / "backup", 1 + seed % 2
    moments: list[tuple[int, Tables]] = []
    with closing(connect(tmp_path / "data", shards=shards)) as db:
        node, pruned_us = node_of(db), 0
        for step in range(45):
            for name in ("orders", "sessions", "jobs"):
                columns = "id INT AUTO_INCREMENT PRIMARY KEY, n INT, v VARCHAR(20)" + ", FULLTEXT (v)" * (seed % 4 == 2)
                db.execute(f"CREATE TABLE IF NOT EXISTS {name} ({columns}) {PERIOD if name == 'sessions' else ''}")
            db.execute(random_statement(dice, step))
            moments.append((node.storage.clock.next_us(), tables_of(db)))
            if step % 15 == 14:
                pruned_us = dice.choice(moments[-12:])[0]
                prune_until(db, pruned_us)
                if dice.random() < 0.3:
                    db.query("CALL fauna.compact()" if seed % 3 == 2 else "SELECT 1")
            if seed % 3 and dice.random() < 0.08:
                take(node.backups.source, target)
        completed = take(node.backups.source, target)
    assert covers(completed.restorable, moments[0][0], moments[-1][0])
    verified = backups.verify(target, configure)
    assert (verified.problems, verified.restorable) == ([], completed.restorable)
    time.sleep(1)  # until the period has really passed
    for time_us, expected in dice.sample(moments, 4):
        result = restored(target, data := tmp_path / str(time_us), AtTime(time_us))
        assert verify(data, configure).findings == []
        assert not (result.inexact and covers(completed.exact, time_us, time_us))
        with closing(connect(data)) as db:
            found = tables_of(db)
            assert {name: each[0] for name, each in found.items()} == {name: each[0] for name, each in expected.items()}
            for name, (_, rows) in found.items():
                told = [each for each in result.inexact if each.table == name]
                assert not (told and name == "orders")
                past = f"SELECT * FROM {name} FOR SYSTEM_TIME AS OF '{shown(time_us)}'"
                if told:
                    with pytest.raises(database.Error, match="the history has a gap"):
                        list(db.query(past))
                if not told:
                    assert rows == expected[name][1] == {tuple(row) for row in db.query(past)}
                elif all(each.holds == "part" for each in told):
                    assert rows <= expected[name][1]
                elif [each.shards for each in told] == [tuple(range(shards))]:
                    later = next(tables for at_us, tables in moments if at_us >= told[0].at_us)
                    assert told[0].at_us > time_us and {row[:3] for row in rows} == {row[:3] for row in later[name][1]}
                db.execute(f"INSERT INTO {name} (n) SELECT seq FROM seq_1_to_30")
                db.execute(f"UPDATE {name} SET n = 0, v = 'after'")
        assert verify(data, configure).findings == []


def test_the_command_names_what_is_not_exact(tmp_path: Path) -> None:
    """The only backup follows the pruning, and the period was set after the restored time."""
    target = tmp_path / "backup"
    with closing(connect(tmp_path / "data")) as db:
        db.execute("CREATE TABLE sessions (id INT AUTO_INCREMENT PRIMARY KEY)")
        db.execute("CREATE TABLE orders (id INT PRIMARY KEY, s INT, CONSTRAINT made_in FOREIGN KEY (s) REFERENCES sessions (id))")
        db.execute("INSERT INTO sessions VALUES (1), (2)")
        db.execute("INSERT INTO orders VALUES (7, 1)")
        noted_us = node_of(db).storage.clock.next_us()
        for sql in ("DROP TABLE orders", "DELETE FROM sessions WHERE id = 1", "INSERT INTO sessions VALUES (3)"):
            db.execute(sql)
        db.execute(f"ALTER TABLE sessions {PERIOD}")
        time.sleep(1.1)
        db.query("CALL fauna.prune()")
        assert "may not be restored exactly" in take(node_of(db).backups.source, target).warning
    data = tmp_path / "restored"
    done = faunadb_command("restore", str(target), "--data", str(data), "--to-time", shown(noted_us), "--json")
    (table,) = json.loads(done.stdout)["inexact_tables"]
    assert (table["table"], table["holds"], table["foreign_keys"]) == ("sessions", "later", ["shop.orders.made_in"])
    assert "shop.sessions is not exact" in done.stderr and verify(data, configure).findings == []
    with closing(connect(data)) as db:
        db.execute("INSERT INTO sessions VALUES (NULL)")
        db.query("CALL fauna.shards_add(1)")
        while db.query("CALL fauna.shards_status()")[0]["state"] == "running":
            time.sleep(0.02)
        found = tables_of(db)
    assert (found["orders"][1], found["sessions"][1]) == ({(7, 1)}, {(2,), (3,), (4,)})
    assert "RETENTION" not in found["sessions"][0] and verify(data, configure).findings == []
