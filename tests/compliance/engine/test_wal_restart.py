"""WAL restart against opening snapshots, in every order of events, with a checkpointer that the test steps."""

from __future__ import annotations

from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from itertools import count
from pathlib import Path

import pytest

from fauna.shard.shard import Isolation
from fauna.shard.sqlite.settings import EngineSettings
from fauna.shard.sqlite.shard import SqliteShard
from tests.compliance.engine.actors import Actor, make_tables
from tests.compliance.engine.conftest import OpenShard
from tests.compliance.engine.log_file import LogFile
from tests.harness.local_cluster import until

RESTART_PAGES = 100
PATIENCE_S = 60.0


class Scene:
    def __init__(self, shard: SqliteShard, thread: ThreadPoolExecutor) -> None:
        self.shard = shard
        self.checkpointer = shard._checkpointer
        self.log = LogFile(Path(f"{shard.path}-wal"))
        self._thread = thread
        self._values = count(100)

    def writer(self) -> Actor:
        """Return an actor that holds the write lock."""
        actor = Actor(self.shard, Isolation.READ_COMMITTED)
        actor.put(1, next(self._values))
        return actor

    def snapshot(self) -> Actor:
        actor = Actor(self.shard, Isolation.REPEATABLE_READ, gated=True)
        assert actor.get(2) == 20
        return actor

    def fill(self, pages: int) -> None:
        while self.checkpointer._done_pages < pages:
            self.writer().commit()

    def move(self) -> Future[None]:
        self.checkpointer._patience_s = PATIENCE_S
        return self._thread.submit(self.checkpointer._move)

    def until_gate_is_closed(self) -> None:
        until(lambda: self.shard.starts.ticket is not None, "new transactions are not held back")

    def until_lock_is_asked_for(self) -> None:
        until(lambda: self.shard.queue.waiting, "the checkpointer does not ask for the write lock")

    def has_started_over(self) -> bool:
        """Return whether the log restarts while a current snapshot is open, which would pin a log that is not fully
        checkpointed.
        """
        reader = self.snapshot()
        self.writer().commit()
        reader.commit()
        return self.log.times_started_over == 1


@pytest.fixture
def scene(open_shard: OpenShard) -> Iterator[Scene]:
    shard = open_shard(EngineSettings(checkpoint_pages=RESTART_PAGES, restart_pages=RESTART_PAGES), threads=False)
    make_tables(shard)
    with ThreadPoolExecutor(1) as thread:
        scene = Scene(shard, thread)
        scene.fill(RESTART_PAGES)
        yield scene
        scene.checkpointer.stop()


def test_a_snapshot_opens_while_the_write_lock_is_waited_for(scene: Scene) -> None:
    writer = scene.writer()
    moving = scene.move()
    scene.until_lock_is_asked_for()
    assert scene.shard.starts.ticket is None
    reader = scene.snapshot()
    writer.commit()
    scene.until_gate_is_closed()
    reader.commit()
    moving.result(PATIENCE_S / 2)
    assert scene.shard.starts.ticket is None and scene.has_started_over()


def test_a_snapshot_opens_when_the_gate_has_closed(scene: Scene) -> None:
    """The snapshot's transaction passed the gate just before it closed."""
    first, writer = scene.snapshot(), scene.writer()
    moving = scene.move()
    scene.until_gate_is_closed()
    first.commit()
    scene.until_lock_is_asked_for()
    late = scene.snapshot()
    writer.commit()
    until(lambda: not scene.shard.queue.held, "the checkpointer keeps the write lock")
    assert scene.shard.starts.ticket is not None
    late.commit()
    moving.result(PATIENCE_S / 2)
    assert scene.shard.starts.ticket is None and scene.has_started_over()


def test_after_a_snapshot_that_took_too_long_the_log_only_doubles(scene: Scene) -> None:
    slow = scene.snapshot()
    scene.writer().commit()
    scene.checkpointer._move()
    assert scene.shard.starts.ticket is None
    slow.commit()
    scene.fill(2 * scene.checkpointer._done_pages)
    reader = scene.snapshot()
    scene.writer().commit()
    moving = scene.move()
    scene.until_gate_is_closed()
    reader.commit()
    moving.result(PATIENCE_S / 2)
    assert scene.has_started_over()
