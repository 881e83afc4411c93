"""A database's life: writes of any width and size, DDL, retention, pruning, backups, restores and restarts.

Every run must end with a clean verification and a backup that restores equal. On the way, every noted moment must either
come back exactly, by AS OF and by a restore, or be refused; the backup must have said which.

    python -m tests.generators.life --seed N [--runs 10] [--steps 40] [--rows 200000]
"""

from __future__ import annotations

import argparse
import random
import shutil
import tempfile
from collections import Counter
from dataclasses import dataclass
from hashlib import sha256
from pathlib import Path

from fauna import database
from fauna.backup import verify as backups
from fauna.backup.create import Completed, take
from fauna.backup.restorable import covers
from fauna.backup.restore import AtTime
from fauna.clock import HybridClock, shown
from fauna.directories import remove_database
from fauna.execute.engine import configure
from fauna.link.exceptions import Error
from fauna.session.instance.instance import Instance
from fauna.settings import Settings
from fauna.txn.retention import Retention
from fauna.verification.verify import Request, verify
from tests.backup.workload import content, heads, opened, restored
from tests.harness.clock import ManualClock

HOUR_US = 3_600_000_000
ROWS_MAX = 200_000
COMMIT_BYTES_PER_ROW = 80  # a commit of wide rows has about this many bytes for each row that a narrow one may have
# A row's columns after its key, their values, and its size in bytes.
SHAPES = (
    ("", "", 4),
    (", a INT, b INT, KEY (a)", ", seq % 97, seq % 13", 12),
    (", v VARCHAR(200), FULLTEXT (v)", ", CONCAT('word', seq % 50, ' ', MD5(seq))", 200),
    (", v BLOB", ", REPEAT(UNHEX(MD5(seq)), 1 + seq % 4000)", 32_000),
    (", v LONGBLOB", ", CONCAT(RANDOM_BYTES(1024), REPEAT(CHAR(seq % 256), 1047552))", 1 << 20),
)


@dataclass
class Table:
    values: str
    row_bytes: int
    next_id: int = 1
    added: int = 0


@dataclass
class Moment:
    time_us: int
    digest: str
    tables: dict[str, tuple]


def digest(node: Instance) -> str:
    """Hash the rows, definitions and chain heads. A full-text index is derived, and its pages depend on how it was written."""
    stored = {name: value for name, value in content(node).items() if not (name.endswith(" rows") and " i" in name)}
    return sha256(repr((sorted(stored.items()), heads(node))).encode()).hexdigest()


class Life:
    def __init__(self, path: Path, seed: int, rows_max: int = ROWS_MAX) -> None:
        self.dice, self.path, self.rows_max = random.Random(seed), path, rows_max
        self.data, self.backup = path / "data", path / "backup"
        self.shards = self.dice.choice((1, 1, 2))
        self.tables: dict[str, Table] = {}
        self.moments: list[Moment] = []
        self.done: Counter[str] = Counter()
        self.log: list[str] = []
        self.open()

    def open(self) -> None:
        self.db = database.connect(path=self.data, database="life", settings=Settings(data=self.data, shards=self.shards))
        self.node: Instance = self.db._link._place.session.instance

    def run(self, steps: int) -> None:
        weights = {
            self.create: 2, self.insert: 6, self.update: 4, self.delete: 4, self.transaction: 2, self.alter: 3, self.drop: 1,
            self.retain: 3, self.prune: 4, self.note: 3, self.look_back: 2, self.back_up: 2, self.restore: 1, self.restart: 2,
        }  # fmt: skip
        try:
            for _ in range(steps):
                step = self.dice.choices(list(weights), list(weights.values()))[0] if self.tables else self.create
                self.log.append(step.__name__)
                step()
            self.finish()
        except BaseException as problem:
            problem.add_note("\n".join(self.log))
            raise
        finally:
            self.db.close()

    def execute(self, sql: str) -> None:
        self.log.append(f"    {sql}")
        self.db.execute(sql)

    def pick(self) -> tuple[str, Table]:
        return self.dice.choice(sorted(self.tables.items()))

    def count(self, table: Table) -> int:
        """Choose a commit's number of rows: one, the most, or any order of magnitude between."""
        most = max(1, min(self.rows_max, self.rows_max * COMMIT_BYTES_PER_ROW // table.row_bytes))
        return self.dice.choice((1, most, round(most ** self.dice.random())))

    # -- writes and definitions

    def create(self) -> None:
        name, (columns, values, row_bytes) = f"t{len(self.log)}", self.dice.choice(SHAPES[:1] + SHAPES)
        key = self.dice.choice(("INT PRIMARY KEY", "INT PRIMARY KEY", "BIGINT UNSIGNED PRIMARY KEY", "INT"))
        self.execute(f"CREATE TABLE {name} (id {key}{columns}) SYSTEM_VERSIONING_RETENTION = '{self.retention()}'")
        self.tables[name] = Table(values, row_bytes)
        self.insert(name)

    def retention(self) -> str:
        return self.dice.choice(("1 minutes", "1 minutes", "forever"))

    def insert(self, name: str = "") -> None:
        name, table = (name, self.tables[name]) if name else self.pick()
        last = table.next_id + self.count(table) - 1
        self.execute(f"INSERT INTO {name} SELECT seq{table.values}{', 0' * table.added} FROM seq_{table.next_id}_to_{last}")
        table.next_id = last + 1

    def update(self) -> None:
        name, table = self.pick()
        self.execute(f"UPDATE {name} SET id = id + {table.next_id} WHERE id >= {table.next_id - self.count(table)}")
        table.next_id *= 2 if table.next_id < 1 << 28 else 1
        if table.next_id >= 1 << 28:
            self.execute(f"DROP TABLE {name}")
            del self.tables[name]

    def delete(self) -> None:
        name, table = self.pick()
        self.execute(f"DELETE FROM {name} ORDER BY id LIMIT {self.count(table)}")

    def transaction(self) -> None:
        self.execute("BEGIN")
        for _ in range(self.dice.randint(2, 4)):
            self.dice.choice((self.insert, self.delete))()
        self.execute(self.dice.choice(("COMMIT", "COMMIT", "ROLLBACK")))

    def alter(self) -> None:
        name, table = self.pick()
        match self.dice.randrange(5):
            case 0 if table.added:
                table.added -= 1
                self.execute(f"ALTER TABLE {name} DROP c{table.added}")
            case 0 | 1:
                self.execute(f"ALTER TABLE {name} ADD c{table.added} INT NOT NULL DEFAULT 7")
                table.added += 1
            case 2:
                self.execute(f"ALTER TABLE {name} FORCE")
            case 3:
                self.execute(f"TRUNCATE TABLE {name}")
            case _:
                self.execute(f"RENAME TABLE {name} TO r{len(self.log) + 1}")
                self.tables[f"r{len(self.log)}"] = self.tables.pop(name)

    def drop(self) -> None:
        name, _ = self.pick()
        self.execute(f"DROP TABLE {name}")
        del self.tables[name]

    # -- history

    def retain(self) -> None:
        self.execute(f"ALTER TABLE {self.pick()[0]} SYSTEM_VERSIONING_RETENTION = '1 minutes'")

    def prune(self, *, to_the_end: bool = False) -> None:
        """Prune up to now or to a noted moment, sometimes stopping half-way as a shutdown does."""
        storage = self.node.storage
        until_us, allowed = storage.clock.now_us(), 1 << 30
        if not to_the_end:
            until_us = self.dice.choice([until_us, *[each.time_us for each in self.moments[-1:]]])
            allowed = self.dice.choice((allowed, allowed, self.dice.randrange(40)))
        clock, polls = HybridClock(ManualClock(until_us + 60_000_000)), iter(range(allowed))
        pruned = Retention(lambda: storage.shards, lambda: storage.catalog, clock).prune(stop=lambda: next(polls, None) is None)
        self.done["pruned changes"] += sum(each.changes for each in pruned)

    def summary(self, name: str, as_of: str = "") -> tuple:
        return tuple(self.db.query(f"SELECT COUNT(*), SUM(id) FROM {name}{as_of}").first())

    def note(self) -> None:
        tables = {name: self.summary(name) for name in self.tables}
        self.moments.append(Moment(self.node.storage.clock.next_us(), digest(self.node), tables))

    def look_back(self) -> None:
        for moment in self.dice.sample(self.moments, min(len(self.moments), 1)):
            self.db.execute("SET time_zone = '+00:00'")
            for name, expected in moment.tables.items():
                try:
                    assert self.summary(name, f" FOR SYSTEM_TIME AS OF '{shown(moment.time_us)}'") == expected, name
                    self.done["past tables read"] += 1
                except Error as problem:
                    assert problem.errno == 1525, problem

    def restart(self) -> None:
        self.db.close()
        if self.dice.random() < 0.3:
            self.log.append("    without the row versions")
            for path in list(self.data.glob("*.history.db")):
                remove_database(path)
        self.open()

    # -- backups

    def back_up(self) -> Completed:
        return take(self.node.backups.source, self.backup, full=self.dice.random() < 0.2)

    def restore(self) -> None:
        spans = self.back_up().exact
        for moment in self.dice.sample(self.moments, min(len(self.moments), 1)):
            if covers(spans, moment.time_us, moment.time_us):
                self.must_restore(moment)
            else:
                result = restored(self.backup, target := self.path / "restored", AtTime(moment.time_us))
                self.must_verify(target)
                shutil.rmtree(target)
                self.done["inexact restores" if result.inexact else "restores through pruned blocks"] += 1

    def must_restore(self, moment: Moment) -> None:
        target = self.path / "restored"
        restored(self.backup, target, AtTime(moment.time_us))
        with opened(target) as node:
            assert digest(node) == moment.digest
        self.must_verify(target)
        shutil.rmtree(target)
        self.done["restores"] += 1

    def must_verify(self, directory: Path) -> None:
        report = verify(directory, configure, Request(now_us=self.node.storage.clock.now_us() + HOUR_US))
        assert report.clean, f"{len(report.findings)} findings, such as: {report.findings[0]}"

    def finish(self) -> None:
        self.log.append("finish")
        self.prune(to_the_end=True)
        self.must_verify(self.data)
        assert self.db.query("SELECT COUNT(*) FROM fauna.changes").scalar() > 0
        expected, completed = digest(self.node), self.back_up()
        verified = backups.verify(self.backup, configure)
        assert (verified.problems, verified.restorable) == ([], completed.restorable)
        self.must_restore(Moment(completed.taken.at_us, expected, {}))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    for name, default in (("seed", 0), ("runs", 1), ("steps", 40), ("rows", ROWS_MAX)):
        parser.add_argument(f"--{name}", type=int, default=default)
    args = parser.parse_args()
    for seed in range(args.seed, args.seed + args.runs):
        with tempfile.TemporaryDirectory(prefix="faunadb-life-") as directory:
            life = Life(Path(directory), seed, args.rows)
            life.run(args.steps)
            print(f"seed {seed}: {life.shards} shards, {dict(life.done)}", flush=True)


if __name__ == "__main__":
    main()
