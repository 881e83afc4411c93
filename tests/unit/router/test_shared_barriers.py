"""Snapshots that wait for the same shards share a barrier, and none is opened outside it."""

from contextlib import contextmanager
from functools import partial

import pytest

from fauna.errors import SqlError, error
from fauna.router.loop_bridge import Call, LoopSteps
from fauna.rowstore.server import Reply
from fauna.rowstore.shards.barrier import SharedBarriers


class Node:
    """Two shards that reply when the test says so.  locked: the shards whose barrier is held."""

    def __init__(self):
        self.barriers = SharedBarriers(self)
        self.pending, self.locked, self.rounds, self.outcomes = [], set(), 0, []
        self.orphans, self.commit_error = [], None

    def signal(self):
        return Call(None)

    def in_background(self, steps):
        LoopSteps(None, steps, lambda rest, blocks: rest()).advance()

    @contextmanager
    def admin_connection(self, shard):
        yield type("Connection", (), {"requesting": staticmethod(partial(self._requesting, shard))})
        self.locked.discard(shard)

    def _requesting(self, shard, statements, effect, check=None):
        yield from self._waiting()
        if statements == ("COMMIT",):
            self.locked.remove(shard)
            return [Reply(error=self.commit_error)]
        self.locked.add(shard)
        self.rounds += shard == 0
        return [Reply(self.orphans)]

    def _waiting(self):
        self.pending.append(request := self.signal())
        yield request

    def open_snapshot(self):
        def work():
            assert self.locked == {0, 1}
            yield from self._waiting()
            assert self.locked == {0, 1}
            return True

        LoopSteps(None, self.barriers.sharing([1, 0], work), lambda rest, blocks: self.outcomes.append(rest)).advance()

    def reply(self, count=1000):
        while self.pending and (count := count - 1) >= 0:
            self.pending.pop(0).end(bool)


def test_those_that_arrive_before_the_lock_share_it_and_later_ones_get_the_next():
    node = Node()
    for replies in (0, 1, 1, 0, 1):
        node.open_snapshot()
        node.reply(replies)
    assert not node.outcomes
    node.reply()
    assert [outcome() for outcome in node.outcomes] == [True] * 5
    assert (node.rounds, node.locked) == (2, set())


def test_an_orphan_leaves_each_snapshot_to_its_own_barrier():
    node = Node()
    node.orphans = [[b"0.1"]]
    node.open_snapshot()
    node.open_snapshot()
    node.reply()
    assert [outcome() for outcome in node.outcomes] == [False, False]


def test_a_lost_lock_fails_all_snapshots_under_it():
    node = Node()
    node.commit_error = error("TRANSACTION_LOST")
    node.open_snapshot()
    node.open_snapshot()
    node.reply()
    assert len(node.outcomes) == 2
    for outcome in node.outcomes:
        with pytest.raises(SqlError):
            outcome()
