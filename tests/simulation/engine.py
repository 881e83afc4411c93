"""Deterministic single-threaded simulation of the transaction engine, on several shards.

The seed decides whether a client, a sync, the applier or a checkpoint runs next, when the disk is full or fails, and when the
process is killed or the machine loses power.  The product's engine runs on real files.  After each crash the database is
reopened: acknowledged transactions must be present, prepared ones still prepared, the others atomic, and no lock may remain.
"""

from __future__ import annotations

import errno
import logging
import os
import random
import shutil
import tempfile
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import cache, partial
from itertools import count
from pathlib import Path
from typing import Any
from unittest.mock import patch

from fauna.chain.encoding import decode_header
from fauna.clock import HybridClock
from fauna.errors import SqlError
from fauna.shard.data_directory import COMMIT_LOG, DataDirectory
from fauna.shard.interrupt import Watch
from fauna.shard.shard import Isolation, TransactionOptions, locked
from fauna.shard.sqlite.settings import EngineSettings
from fauna.shard.sqlite.shard import SqliteShard
from fauna.shard.sqlite.transactions import prepared
from fauna.shard.sqlite.transactions.commit_log import CommitLog
from fauna.shard.sqlite.transactions.engine import Engine
from fauna.shard.sqlite.transactions.transaction import Transaction
from fauna.shard.sqlite.writer import ShardFile
from tests.simulation.clients import ACCOUNTS, ITEMS, START_AMOUNT, Client, Fate, Record, Torn, total_of
from tests.simulation.disk import Crash, Disk

_SCHEMA = """
CREATE TABLE account (id INTEGER PRIMARY KEY, amount INTEGER NOT NULL);
CREATE TABLE ware (id INTEGER PRIMARY KEY, name TEXT, worth INTEGER NOT NULL);
CREATE UNIQUE INDEX ware_name ON ware (name);
CREATE TABLE mark (id INTEGER PRIMARY KEY);
CREATE TABLE note (id INTEGER PRIMARY KEY);
CREATE TABLE counter (id INTEGER PRIMARY KEY, top INTEGER NOT NULL);
INSERT INTO counter VALUES (1, 0);
"""
_TRANSACTIONS = "SELECT gtrid, header FROM fauna_transactions JOIN fauna_blocks USING (height)"
_PAGE = 512
_MEMORY = Path("/dev/shm")
_QUIET_STEPS = 5_000


class Story(logging.Handler):
    """The trace of a run, including the product's log messages."""

    def __init__(self) -> None:
        super().__init__()
        self.lines: list[str] = []

    def say(self, text: str) -> None:
        self.lines.append(text)

    def emit(self, record: logging.LogRecord) -> None:
        self.say(f"log: {self.format(record)}")


class Syncs:
    """Stands in for `native.Syncs`, which syncs the commit log."""

    def __init__(self, disk: Disk, descriptor: int) -> None:
        self._disk = disk
        self.synced = self.problem = 0

    def is_over(self, number: int) -> bool:
        return number <= self.synced or bool(self.problem)

    def wait(self, number: int, latest: int, timeout_s: float | None) -> bool:
        try:
            self._disk.sync(COMMIT_LOG)
            self.synced = latest
        except OSError:
            self.fail()
        return True

    def fail(self) -> None:
        self.problem = errno.EIO

    def close(self) -> None:
        pass


@cache
def _template(shards: int) -> Path:
    path = Path(tempfile.mkdtemp(prefix="fauna-simulation-", dir=_MEMORY if _MEMORY.is_dir() else None))
    directory = DataDirectory(path)
    for number in range(shards):
        shard = SqliteShard(directory, number, settings=EngineSettings(page_size=_PAGE))
        shard.file.handle.connection.execute(_SCHEMA)
        rows = [(shards * each + number, START_AMOUNT) for each in range(ACCOUNTS)]
        shard.file.handle.connection.executemany("INSERT INTO account VALUES (?, ?)", rows)
        shard.close()
    directory.close()
    return path


def remove_templates() -> None:
    for shards in (2, 3, 4):
        shutil.rmtree(_template(shards))
    _template.cache_clear()


class World:
    def __init__(self, seed: int, root: Path) -> None:
        self.dice = dice = random.Random(seed)
        self.story = Story()
        self.number_of_shards = dice.randint(2, 4)
        self.disk = Disk(root, _template(self.number_of_shards), dice, self.story.say)
        self.settings = EngineSettings(page_size=_PAGE, unsealed=frozenset({"counter"}), chain=dice.random() < 0.8)
        self.books: list[Record] = []
        self.ticks = count(1)
        self.clients: list[Client] = []
        self.opened = ExitStack()
        self.mishaps = dice.random() < 0.3  # the disk is full, or syncs fail
        self.failed = False  # a sync fails in this life
        self.disk_full = False  # for the next write to the commit log

    @contextmanager
    def on_the_disk(self) -> Iterator[None]:
        """Make the engine's writes and syncs known to the disk, and its limits small."""
        disk, write, commit = self.disk, CommitLog._write, ShardFile._commit

        def writing(log: CommitLog, data: bytes, offset: int) -> int:
            if self.disk_full:
                self.disk_full = False
                write(log, data[: len(data) // 2], offset)
                raise OSError(errno.ENOSPC, "No space left on device")
            end = write(log, data, offset)
            disk.point("after a write to the commit log")
            return end

        def committing(file: ShardFile) -> None:
            commit(file)
            if file._is_durable:
                disk.synced(f"{file._shard.path.name}-wal")  # by SQLite
            disk.point(f"after a COMMIT in {file._shard.path.name}")

        replaced = {
            "transactions.commit_log.CommitLog._write": writing,
            "transactions.commit_log._GROWTH_BYTES": (_PAGE, _PAGE),
            "transactions.engine._LOG_BYTES_MAX": self.dice.choice([500, 5_000, 1 << 20]),
            "transactions.changes.ROWS_IN_MEMORY": self.dice.choice([3, 1_000]),
            "transactions.snapshots._BYTES_MAX": self.dice.choice([1_000, 1 << 20]),
            "wal.group_commit.Syncs": partial(Syncs, disk),
            "writer.ShardFile._commit": committing,
            "writer.sync_data": lambda descriptor: disk.sync(Path(os.readlink(f"/proc/self/fd/{descriptor}")).name),
        }
        with ExitStack() as patches:
            for name, new in replaced.items():
                patches.enter_context(patch(f"fauna.shard.sqlite.{name}", new))
            yield

    # ── a life of the database ──

    def open(self) -> None:
        """Open the database as an instance does, and end the prepared transactions.  This may also raise Crash."""
        self.failed = self.disk_full = False
        directory = DataDirectory(self.disk.path)
        self.opened.callback(directory.close)
        self.engine = engine = Engine(directory.path, HybridClock(), threads=False)
        self.opened.callback(engine.close)
        engine._names = map(f"fauna-{self.disk.lives}-{{}}".format, count())
        self.shards = [SqliteShard(directory, n, settings=self.settings, engine=engine) for n in range(self.number_of_shards)]
        self.disk.stop_if_crashed()
        for gtrid, held in prepared.find(engine).items():
            record, commits = self.books[int(gtrid[1:])], self.dice.random() < 0.5
            if record.fate not in (Fate.PREPARED, Fate.UNKNOWN):
                raise Torn(f"{record.number} is {record.fate.name.lower()}, and prepared")
            record.fate = Fate.UNKNOWN
            held.commit().wait() if commits else held.rollback()
            self.disk.stop_if_crashed()
            record.fate = Fate.PRESENT if commits else Fate.ABSENT
        self.clients = [
            Client(
                number, self.number_of_shards, self.dice, self.story.say, self.ticks, self._begin, self._check_sum, self.books,
                self.disk.stop_if_crashed,
            )
            for number in range(self.dice.randint(2, 5))
        ]  # fmt: skip

    def _begin(self, isolation: Isolation, lock_wait_timeout_s: float, watch: Watch) -> Transaction:
        return self.engine.begin(TransactionOptions(isolation, False, lock_wait_timeout_s, watch, checks_writes=lambda: True))

    # ── what can happen ──

    def step(self) -> bool:
        """Run one step; return False if no participant can proceed."""
        choices: list[tuple[Callable[[], object], int]] = [
            (client.proceed, 2 if client.is_idle else 6) for client in self.clients if client.can_go_on
        ]
        choices += self._background()
        if not choices:
            return False
        waiting = [client for client in self.clients if client.waits_for_lock]
        choices += [(client.interrupt, 1) for client in waiting if self.dice.random() < 0.05]
        chance = self.dice.random()
        if chance < 0.02:
            choices = [(self._add_up, 1)]
        elif chance < 0.03:
            choices = [(self.dice.choice(self.clients).leave, 1)]
        elif chance < 0.05:
            choices = [(self._checkpoint, 1)]
        elif chance < 0.07:
            choices = [(self._write_the_file, 1)]
        elif chance < 0.12:
            choices = [(self.dice.choice([self.engine.maintain, self.dice.choice(self.shards).file.catch_up]), 1)]
        elif self.mishaps and chance < 0.14:
            choices = [(self._fail, 1)]
        self._do(self.dice.choices([act for act, _ in choices], [weight for _, weight in choices])[0])
        return True

    def _do(self, act: Callable[[], object]) -> None:
        self.disk.point("between two actions", 1.0)
        self.disk.stop_if_crashed()
        act()
        self.disk.stop_if_crashed()

    def _background(self) -> list[tuple[Callable[[], object], int]]:
        """Return the background activities that a participant is waiting for."""
        return [(self.engine.sync_log, 4)] if self.engine._pending else []

    def _checkpoint(self) -> None:
        shard = self.dice.choice(self.shards)
        self.story.say(f"checkpoint of shard {shard.number}")
        with shard.without_views():
            self.disk.checkpoint(shard.path.name, shard._checkpointer.checkpoint)

    def _write_the_file(self) -> None:
        """Commit without the log, as DDL does."""
        shard = self.dice.choice(self.shards)
        self.books.append(record := Record(len(self.books), shards=[shard.number], fate=Fate.UNKNOWN))
        self.story.say(f"{record.number} writes the file of shard {shard.number}")
        try:
            transaction = locked(shard, is_durable=not self.settings.chain or self.dice.random() < 0.5)
            transaction.statements.write("INSERT INTO note VALUES (?1)", (record.number,))
            ticket = transaction.commit()
            if self.dice.random() < 0.5:
                ticket.wait()
                self.disk.stop_if_crashed()
                record.fate = Fate.PRESENT
        except SqlError:
            if not self.failed:
                raise

    def _fail(self) -> None:
        log = self.dice.choice([COMMIT_LOG, f"{self.dice.choice(self.shards).path.name}-wal"])
        if self.dice.random() < 0.7:
            self.disk_full = True
        else:
            self.story.say(f"from now on {log} cannot be synced")
            self.failed = True
            self.disk.failing.add(log)

    def _add_up(self) -> None:
        """A reader comes by: it sees all of a commit or nothing of it."""
        reader = self._begin(Isolation.REPEATABLE_READ, 0.0, Watch())
        total = total_of(reader, self.number_of_shards)
        reader.rollback()
        self._check_sum("a reader", total)

    def _check_sum(self, who: str, total: int) -> None:
        if total != START_AMOUNT * ACCOUNTS * self.number_of_shards:
            raise Torn(f"{who} sees {total}")

    def quiet(self) -> None:
        """Finish all open work without starting more, and check that no lock remains."""
        self._end_what_goes_on()
        unfinished = [client.number for client in self.clients if not client.is_idle]
        if not self.failed:  # otherwise a prepared transaction may keep its locks until the next start
            if unfinished:
                raise Torn(f"clients {unfinished} wait for ever")
            self.check_nothing_is_held()
        if any(client.commits for client in self.clients):
            raise Torn("a client waits for ever for what became of its commit")

    def _end_what_goes_on(self) -> None:
        for _ in range(_QUIET_STEPS):
            choices = [client.proceed for client in self.clients if client.can_go_on and not client.is_idle]
            background = [act for act, _ in self._background()]
            if not choices and not background:
                return
            self._do(self.dice.choice([*choices, *background]))
        raise Torn("it does not become quiet")

    # ── what must be ──

    def check_nothing_is_held(self) -> None:
        left = {
            "transactions": self.engine.open,
            "snapshots": self.engine.snapshots,
            "remembered commits": self.engine.recent.commits or self.engine.recent._archives,
            "locks": [table.name for shard in self.shards for table in shard.tables.values() if table.users],
            "prepared rows": self._query(0, "SELECT gtrid FROM fauna_prepared"),
        }
        for what, found in left.items():
            if found:
                raise Torn(f"{what} left: {found}")

    def _query(self, shard: int, sql: str) -> list[Any]:
        return list(self.shards[shard].autocommit_query(sql, (), inline=False))

    def check(self, *, last: bool = False) -> None:
        """Check after a start that the balances are right, no lock is held and every row can be written."""
        with self._no_crash():
            self._check(last)

    def _check(self, last: bool) -> None:
        self._check_times()
        shards = self.number_of_shards
        rows = [self._rows(number) for number in range(shards)]
        for record in self.books:
            self._settle(record, [record.number in rows[shard]["mark"] for shard in record.shards])
        here = [record for record in self.books if record.fate is Fate.PRESENT]
        amounts = dict.fromkeys(range(ACCOUNTS * shards), START_AMOUNT)
        items: dict[int, tuple[int, Any]] = {}
        tops = dict.fromkeys(range(shards), 0)
        for record in here:
            for account, delta in record.effects.deltas.items():
                amounts[account] += delta
            for item, written in record.effects.items.items():
                items[item] = max(written, items.get(item, written), key=lambda each: each[0])
            for shard, top in record.effects.tops.items():
                tops[shard] = max(top, tops[shard])
        expected = {item: value for item, (_, value) in items.items() if value is not None}
        for number in range(shards):
            self._same(f"accounts of shard {number}", rows[number]["account"], _of(amounts, number, shards))
            self._same(f"items of shard {number}", rows[number]["item"], _of(expected, number, shards))
            self._same(f"counter of shard {number}", rows[number]["counter"], {1: tops[number]})
        names = [name for number in range(shards) for name, _ in rows[number]["item"].values() if name is not None]
        self._same("names that are there twice", {name for name in names if names.count(name) > 1}, set())
        self.check_nothing_is_held()
        if last or self.dice.random() < 0.3:  # it syncs all, and so hides what was not
            self._write_everything()

    def _rows(self, shard: int) -> dict[str, Any]:
        query = partial(self._query, shard)
        return {
            "account": dict(query("SELECT id, amount FROM account")),
            "item": {item: (name, worth) for item, name, worth in query("SELECT id, name, worth FROM ware")},
            "counter": dict(query("SELECT id, top FROM counter")),
            "mark": {number for (number,) in query("SELECT id FROM mark UNION SELECT id FROM note")},
        }

    @staticmethod
    def _same(what: str, found: object, expected: object) -> None:
        if found != expected:
            raise Torn(f"{what}: {found}, not {expected}")

    def _check_times(self) -> None:
        """A transaction is of one moment on all of its shards."""
        times: dict[str, set[int]] = {}
        for shard in self.shards:
            for gtrid, header in self._query(shard.number, _TRANSACTIONS):
                times.setdefault(gtrid, set()).add(decode_header(header).time_us)
        apart = sorted(gtrid for gtrid, found in times.items() if len(found) > 1)
        if apart:
            raise Torn(f"{apart} are at several times")

    def _settle(self, record: Record, there: list[bool]) -> None:
        """Determine a transaction's outcome, which must not change afterwards."""
        if any(there) and not all(there):
            raise Torn(f"{record.number} is there in part: {dict(zip(record.shards, there, strict=True))}")
        if record.fate is Fate.PREPARED:
            raise Torn(f"{record.number} was prepared, and is gone")
        if record.fate is Fate.RUNNING:
            record.fate = Fate.ABSENT
        if record.fate in (Fate.COMMITTING, Fate.UNKNOWN):
            record.fate = Fate.PRESENT if any(there) else Fate.ABSENT
            self.story.say(f"{record.number} is {record.fate.name.lower()}")
        if any(there) and record.fate is Fate.ABSENT:
            raise Torn(f"{record.number} was rolled back, and is there")
        if record.shards and not any(there) and record.fate is Fate.PRESENT:
            raise Torn(f"{record.number} was acknowledged, and is gone")

    def _write_everything(self) -> None:
        """Every row can be written, in one transaction, without a wait."""
        transaction = self._begin(Isolation.REPEATABLE_READ, 0.0, Watch())
        for number in range(self.number_of_shards):
            writer = transaction.writer(number)
            writer.write("UPDATE account SET amount = amount", ())
            writer.write("UPDATE ware SET worth = worth", ())
            writer.write("UPDATE counter SET top = top", ())
            for item in range(ITEMS, ITEMS + 3):
                writer.write("INSERT INTO ware VALUES (?1, ?2, 0)", (item, f"n{item}"))
                writer.write("DELETE FROM ware WHERE id = ?1", (item,))
        transaction.commit().wait()
        self.check_nothing_is_held()

    @contextmanager
    def _no_crash(self) -> Iterator[None]:
        chance, self.disk.chance = self.disk.chance, 0.0
        try:
            yield
        finally:
            self.disk.chance = chance


def _of(rows: dict[int, Any], shard: int, shards: int) -> dict[int, Any]:
    return {key: value for key, value in rows.items() if key % shards == shard}


def _live(world: World) -> None:
    """Run from one start to the next crash."""
    try:
        world.open()
        world.check()
        for _ in range(world.dice.randint(20, 150)):
            if not world.step():
                break
        world.quiet()
        if world.dice.random() < 0.3:
            world.opened.close()
        world.disk.crash()
    except Crash:
        pass


def simulate(seed: int) -> list[str]:
    """Some lives of one database, the last of which ends in peace.  Its story; raises Torn with it."""
    with tempfile.TemporaryDirectory(prefix="fauna-simulation-", dir=_MEMORY if _MEMORY.is_dir() else None) as root:
        world = World(seed, Path(root))
        story = world.story
        logger = logging.getLogger("fauna")
        propagates, logger.propagate = logger.propagate, False
        logger.addHandler(story)
        patched = ExitStack()
        patched.enter_context(world.on_the_disk())
        try:
            for _ in range(world.dice.randint(1, 4)):
                world.disk.chance = world.dice.choice([0.0, 0.003, 0.01, 0.02, 0.04])
                _live(world)
                world.opened.close()
                world.disk.start_again()
            world.disk.chance = 0.0
            world.open()
            world.check(last=True)
        except BaseException as torn:
            torn.add_note("\n".join([*story.lines, f"replay: python -m tests.simulation --engine sqlite --seed {seed}"]))
            raise
        finally:
            logger.removeHandler(story)
            logger.propagate = propagates
            with patched:
                world.opened.close()
    return story.lines
