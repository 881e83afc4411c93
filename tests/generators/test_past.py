"""Historical queries and FLASHBACK against snapshots of the tables, after random DML, DDL, pruning and dropping of indexes."""

from __future__ import annotations

import random
import threading
from collections import Counter
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest

from fauna.errors import SqlError
from fauna.execute.engine import configure
from fauna.verification.verify import Request, verify
from tests.extent import extent
from tests.unit.session.history.moments import DAY_US, later, now
from tests.unit.session.instances import connect, opened, reshard
from tests.unit.session.running import ask

pytestmark = pytest.mark.configurations("shards")

TABLES = {
    "plain": "(id INT PRIMARY KEY, n INT, v VARCHAR(20), KEY (n))",
    "keyless": "(id INT, n INT, v VARCHAR(20))",
    "named": "(id INT, n INT, v VARCHAR(20), PRIMARY KEY (v, id))",
    "computed": "(id INT PRIMARY KEY, n INT, v VARCHAR(20), twice INT AS (n * 2) VIRTUAL)",
    "expiring": "(id INT PRIMARY KEY, n INT, v VARCHAR(20)) SYSTEM_VERSIONING_RETENTION = '3 days'",
}
WORDS = ("'a'", "'A'", "'b'", "'é'", "''")
# Each query runs on the present table when a snapshot is taken, and later with a FOR SYSTEM_TIME clause in place of each @.
QUERIES = (
    "SELECT * FROM {t} @",
    "SELECT * FROM {t} @ WHERE id = {k}",
    "SELECT id, n FROM {t} @ WHERE id IN ({k}, {j}, -1, 2, 3, 4, 5, 6, 7, 8, 9)",
    "SELECT id, n FROM {t} @ WHERE v = {w} OR id = {k}",
    "SELECT id FROM {t} @ WHERE id > {k} AND n <=> {j} % 4",
    "SELECT id FROM {t} @ ORDER BY id DESC LIMIT 3",
    "SELECT a.id, b.id FROM {t} @ a LEFT JOIN {t} @ b ON b.n = a.id",
    "SELECT a.id, (SELECT COUNT(*) FROM {t} @ b WHERE b.v = a.v) FROM {t} @ a",
)


class Life:
    """A database, and the answers that its tables gave at earlier times."""

    def __init__(self, path: Path, seed: int, shards: int) -> None:
        self.path, self.dice = path, random.Random(seed)
        self.node = opened(path, shards)
        self.session = connect(self.node)
        self.moments: list[tuple[str, str, dict[str, Counter[Any]]]] = []
        self.counts, self.days = Counter[str](), 0
        for sql in ("CREATE DATABASE d", "USE d", *[f"CREATE TABLE {name} {text}" for name, text in TABLES.items()]):
            ask(self.session, sql)

    def filled(self, text: str, table: str) -> str:
        dice = self.dice
        return text.format(t=table, k=dice.randint(-2, 12), j=dice.randint(1, 12), w=dice.choice(WORDS), c=dice.randint(1, 3))

    def attempt(self, table: str, *texts: str) -> None:
        with suppress(SqlError):  # a duplicate key, or a column that is or is not there
            ask(self.session, self.filled(self.dice.choice(texts), table))

    def write(self, table: str) -> None:
        ask(self.session, "START TRANSACTION")
        for _ in range(self.dice.randint(1, 4)):
            self.attempt(
                table,
                "INSERT IGNORE INTO {t} (id, n, v) SELECT seq + {k}, seq % 4, {w} FROM seq_1_to_4",
                "REPLACE INTO {t} (id, n, v) VALUES ({k}, NULL, {w})",
                "UPDATE {t} SET n = (id + {j}) % 4 WHERE id >= {k}",
                "UPDATE {t} SET id = {j}, v = {w} WHERE id = {k}",
                "DELETE FROM {t} WHERE id IN ({k}, {j})",
            )
        if self.moments and self.dice.random() < 0.2:
            self.compare()  # which must not see this transaction
        ask(self.session, self.dice.choice(("COMMIT", "COMMIT", "COMMIT", "ROLLBACK")))

    def define(self, table: str) -> None:
        self.attempt(
            table,
            "ALTER TABLE {t} ADD COLUMN x{c} INT DEFAULT {j}",
            "ALTER TABLE {t} ADD COLUMN x{c} DOUBLE DEFAULT (id + 1)",
            "ALTER TABLE {t} DROP COLUMN x{c}",
            "ALTER TABLE {t} ADD UNIQUE KEY u (id, n)",
            "ALTER TABLE {t} DROP KEY u",
            "ALTER TABLE {t} COMMENT ''",
            "ALTER TABLE {t} FORCE",
            "TRUNCATE {t}",
            f"CREATE OR REPLACE TABLE {{t}} {TABLES[table]}",
            "CREATE USER u{j}",
        )

    def remember(self, table: str) -> None:
        texts = [self.filled(text, table) for text in QUERIES]
        self.moments.append((table, now(self.session), {text: self.rows(text.replace("@", "")) for text in texts}))

    def rows(self, sql: str) -> Counter[Any]:
        return Counter(ask(self.session, sql))

    def is_refused_rightly(self, table: str, problem: SqlError) -> bool:
        return table == "expiring" and problem.errno == 1525 and self.days > 0

    def compare(self, _: str = "") -> None:
        table, time, answers = self.dice.choice(self.moments)
        period = self.dice.choices((f"AS OF '{time}'", f"BETWEEN '{time}' AND '{time}'"), (8, 1))[0]
        for text in self.dice.sample(sorted(answers), 3):
            try:
                assert self.rows(text.replace("@", f"FOR SYSTEM_TIME {period}")) == answers[text], (text, period)
                self.counts[period[:5]] += 1
            except SqlError as problem:
                if not self.is_refused_rightly(table, problem):
                    raise

    def flashback(self, _: str) -> None:
        table, time, answers = self.dice.choice(self.moments[-6:])
        try:
            ask(self.session, f"FLASHBACK TABLE {table} TO TIMESTAMP '{time}'")
        except SqlError as problem:
            if problem.errno != 1235 and not self.is_refused_rightly(table, problem):
                raise
        else:
            assert self.rows(f"SELECT * FROM {table}") == answers[f"SELECT * FROM {table} @"]
            self.counts["FLASHBACK"] += 1

    def prune(self, _: str) -> None:
        self.days += 2
        later(self.node, self.days)
        ask(self.session, "CALL fauna.prune()")

    def drop_indexes(self, _: str) -> None:
        for shard in self.node.storage.shards:
            shard.past.drop_indexes()

    def run(self, steps: int) -> None:
        kinds = (self.write, self.remember, self.compare, self.define, self.flashback, self.prune, self.drop_indexes)
        self.remember("plain")
        for step in range(steps):
            if step == steps * 3 // 4:
                reshard(self.session, "shards_add(1)")
            self.dice.choices(kinds, (40, 14, 22, 7, 6, 3, 4))[0](self.dice.choice(list(TABLES)))

    def close(self) -> None:
        then_us = self.node.storage.clock.now_us() + self.days * DAY_US
        self.node.close()
        assert verify(self.path, configure, Request(now_us=then_us)).findings == []


@pytest.mark.parametrize("shards", [1, 4])
@pytest.mark.parametrize("seed", range(extent(1, 12)))
def test_the_past_is_what_the_tables_held(tmp_path: Path, seed: int, shards: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("fauna.shard.sqlite.history.versions._CHANGES_AT_ONCE", 3)
    life = Life(tmp_path / "data", seed, shards)
    try:
        life.run(extent(200, 300))
    finally:
        life.close()
    assert life.counts["AS OF"] > 50 and life.counts["BETWE"] and life.counts["FLASHBACK"]


@pytest.mark.parametrize("shards", [1, 4])
def test_the_past_stands_still_while_others_write_and_drop_indexes(tmp_path: Path, shards: int) -> None:
    life, done, allowed = Life(tmp_path / "data", 0, shards), threading.Event(), threading.Semaphore(0)
    ask(life.session, "INSERT INTO plain SELECT seq, seq % 4, 'a' FROM seq_1_to_12")

    def write() -> None:
        session, dice = connect(life.node, "d"), random.Random(1)
        while allowed.acquire() and not done.is_set():
            ask(session, f"UPDATE plain SET n = n + IF(id = 1, 1, -1) WHERE id IN (1, {dice.randint(2, 12)})")
            if dice.random() < 0.1:
                life.drop_indexes("")

    writer = threading.Thread(target=write)
    life.remember("plain")
    writer.start()
    try:
        for _ in range(extent(15, 60)):
            allowed.release(8)
            life.compare()
            for period in ("AS OF NOW(6)", f"BETWEEN '{(time := now(life.session))}' AND '{time}'"):
                assert ask(life.session, f"SELECT COUNT(*), SUM(n) FROM plain FOR SYSTEM_TIME {period}") == [(12, 18)]
    finally:
        done.set()
        allowed.release()
        writer.join()
        life.close()
