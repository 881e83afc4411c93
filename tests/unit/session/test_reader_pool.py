"""The pool hands out connections on which a snapshot can begin."""

from __future__ import annotations

from fauna.session.session import Session
from fauna.shard.interrupt import Watch


def test_the_interrupted_watch_of_an_earlier_statement_leaves_no_transaction_open(session: Session) -> None:
    shard, watch = session.storage.shards[0], Watch()
    watch.interrupt()
    for _ in range(20_000):  # SQLite calls the progress handler only once in thousands of steps
        handle = shard.pool.take_latest()
        shard.lasting_reads.see_latest(handle)
        handle.guard.start(watch, inline=False)
        shard.pool.give(handle)
        handle = shard.pool.take()
        is_open = handle.connection.in_transaction
        shard.pool.give(handle)
        assert not is_open
