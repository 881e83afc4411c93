"""The order of the requests of a commit on several shards, on servers that accept everything."""

from __future__ import annotations

from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from fauna.cluster.chain.stamp import CommitStamp
from fauna.errors import SqlError, error
from fauna.rowstore.server import Reply
from fauna.rowstore.shards.commit import TwoPhaseCommit
from fauna.rowstore.shards.redo_log import Batch, RedoLog
from fauna.rowstore.steps import finish

KINDS = {"INTO fauna_cluster.decisions": "decision", "INTO fauna_cluster.live": "marker", "INTO fauna_cluster.redo": "redo",
         "barrier": "barrier", "COMMIT": "commit", "ORPHANS": "check"}  # fmt: skip


class Cluster:
    """The shards. steps: the requests by the number of replies that they have waited for, one after the other."""

    def __init__(self, count, author):
        self.steps, self.stamps, self.rolled_back, self._answered = {}, [], set(), 0
        self.branches = [self._branch(shard, author) for shard in range(count)]

    def requesting(self, shard, *statements):
        step, text = self._answered + 1, " ".join(statements)
        self.steps.setdefault(step, []).extend(f"{kind} {shard}" for part, kind in KINDS.items() if part in text)
        self.stamps += [each for each in statements if each.startswith("SAVEPOINT")]
        yield object()
        self._answered = max(self._answered, step)
        return [Reply([(b"0-1-5", b"1.5") if "gtid" in each else (b"0",)], 1) for each in statements]

    def admin_connection(self, shard):
        return nullcontext(SimpleNamespace(requesting=lambda statements, _: self.requesting(shard, *statements)))

    def _branch(self, shard, author):
        redo = RedoLog()
        redo.add(1, Batch("", ["DELETE"], 1))
        return SimpleNamespace(
            shard=shard, redo=redo, server=SimpleNamespace(author=author, stamp=CommitStamp), restore_after_end=len,
            controlling=lambda *statements, effect: self.requesting(shard, *statements),
            committing=lambda *stamp: self.requesting(shard, *stamp, "COMMIT"), rollback=lambda: self.rolled_back.add(shard),
        )  # fmt: skip

    def commit(self, checking):
        finish(TwoPhaseCommit(self, None, self.branches).running(checking))
        return [" ".join(each) for each in self.steps.values()]


@pytest.mark.parametrize("author", ["a@h", None])
def test_two_shards_take_five_steps_and_one_stamp_each(author):
    cluster = Cluster(2, author)
    steps = cluster.commit(cluster.requesting(0, "ORPHANS"))
    assert steps == ["decision 0 marker 1 check 0", "redo 1", "barrier 1", "commit 0", "commit 1"]
    assert len(cluster.stamps) == (2 if author else 0)


def test_only_the_barriers_are_locked_one_after_the_other():
    cluster = Cluster(3, "a@h")
    steps = cluster.commit(cluster.requesting(0, "ORPHANS"))
    assert steps[1:] == ["redo 1 redo 2", "barrier 1", "barrier 2", "commit 0", "commit 1 commit 2"]


def test_a_failed_check_leaves_no_redo_rows():
    def checking():
        yield from cluster.requesting(0, "ORPHANS")
        raise error("LOCK_DEADLOCK")

    cluster = Cluster(2, "a@h")
    with pytest.raises(SqlError, match="Deadlock"):
        cluster.commit(checking())
    assert len(cluster.steps) == 1 and cluster.rolled_back == {0, 1}
