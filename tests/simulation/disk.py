"""A model of which file contents survive a crash.

A log, which is the commit log or a shard's WAL, is durable up to its last sync.  After a power loss, all, none, a prefix or any
sectors of the later writes remain.  After a process crash they all remain, but are still not durable.
"""

from __future__ import annotations

import errno
import random
import shutil
from collections.abc import Callable
from pathlib import Path

_LOGS = ("-wal", ".log")
_SECTOR = 512
_WAL_HEADER = 32  # SQLite syncs it before it overwrites any frame


class Crash(BaseException):
    """A simulated crash, which stops all activity."""


class Disk:
    """The directories of one seed, one for each life of the database."""

    def __init__(self, root: Path, template: Path, dice: random.Random, say: Callable[[str], None]) -> None:
        self._root = root
        self._dice = dice
        self._say = say
        self._lives = 0
        self._durable: dict[str, bytes] = {}  # by log: what no crash takes
        self.failing: set[str] = set()  # logs whose syncs fail
        self.chance = 0.0  # of a crash at a point where one can be
        self.crashed = False
        self.path = self._following = self._next()
        for file in template.iterdir():
            shutil.copyfile(file, self.path / file.name)
            if file.name.endswith(_LOGS):
                self._durable[file.name] = file.read_bytes()

    def _next(self) -> Path:
        self._lives += 1
        path = self._root / f"life-{self._lives}"
        path.mkdir()
        return path

    @property
    def lives(self) -> int:
        return self._lives

    def point(self, where: str, weight: float = 3.0) -> None:
        """A crash may come here.  The running action goes on, but nothing that it does from now on counts."""
        if not self.crashed and self._dice.random() < self.chance * weight:
            self._say(f"CRASH {where}")
            self._freeze()

    def stop_if_crashed(self) -> None:
        if self.crashed:
            raise Crash

    def crash(self) -> None:
        if not self.crashed:
            self._freeze()
        raise Crash

    def _freeze(self) -> None:
        """Fix the file contents that the next start will find."""
        self.crashed = True
        following = self._next()
        power = self._dice.random() < 0.7
        self._say("the machine loses power" if power else "the process is killed")
        for file in sorted(self.path.iterdir()):
            name = file.name
            if name.endswith(_LOGS):
                left = file.read_bytes()
                if power:
                    left = self._durable[name] = self._torn(name, left)
                (following / name).write_bytes(left)
            elif name.endswith(".db"):
                shutil.copyfile(file, following / name)
        self._following = following

    def _torn(self, name: str, now: bytes) -> bytes:
        durable = self._durable.get(name, b"")
        if name.endswith("-wal") and len(now) > _WAL_HEADER:
            durable = now[:_WAL_HEADER] + durable[_WAL_HEADER:]
        what = self._dice.randrange(4)
        self._say(f"what is not synced of {name} is {('kept', 'lost', 'cut', 'torn')[what]}")
        if what < 2:
            return durable if what else now
        if what == 3:
            return _mixed(durable, now, self._dice)
        unsynced = [at for at in range(0, len(now), _SECTOR) if now[at : at + _SECTOR] != durable[at : at + _SECTOR]]
        at = (unsynced or [0])[int(self._dice.random() * len(unsynced))] + self._dice.randrange(_SECTOR)
        return now[:at] + durable[at:]

    def start_again(self) -> None:
        """The next life, after a crash."""
        shutil.rmtree(self.path)
        self.path = self._following
        self.failing.clear()
        self.crashed = False

    def sync(self, name: str) -> None:
        """Sync the log `name`."""
        self.point(f"before the sync of {name}")
        if name in self.failing:
            self._say(f"the sync of {name} fails")
            raise OSError(errno.EIO, "Input/output error")
        self.synced(name)
        self.point(f"after the sync of {name}")

    def synced(self, name: str) -> None:
        if not self.crashed:
            self._durable[name] = (self.path / name).read_bytes()
            self._say(f"{name} is synced")

    def checkpoint(self, name: str, run: Callable[[], None]) -> None:
        """Run a checkpoint of the database `name`, or get half-way: some pages are moved and some are not."""
        file = self.path / name
        if f"{name}-wal" in self.failing:
            return
        before = file.read_bytes()
        run()
        after = file.read_bytes()
        if after != before:
            self.synced(f"{name}-wal")  # by SQLite
            if self._dice.random() < 5 * self.chance:
                file.write_bytes(_mixed(before, after, self._dice))
                self._say(f"CRASH in the checkpoint of {name}")
                self.crash()


def _mixed(old: bytes, new: bytes, dice: random.Random) -> bytes:
    """Return a file that has each sector from either of two states."""
    old, sectors = old.ljust(len(new), b"\0")[: len(new)], random.Random(dice.random())
    return b"".join([(new if sectors.random() < 0.7 else old)[at : at + _SECTOR] for at in range(0, len(new), _SECTOR)])
