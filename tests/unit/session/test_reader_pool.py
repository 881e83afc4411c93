"""The pool hands out connections on which a snapshot can begin."""

from __future__ import annotations

from fauna.session.session import Session
from fauna.shard.interrupt import Watch
from fauna.shard.sqlite.connection import NOWHERE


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


def test_the_budget_of_an_earlier_statement_leaves_no_old_snapshot(session: Session) -> None:
    shard = session.storage.shards[0]
    handle = shard.pool.take()
    for _ in range(20_000):
        shard.lasting_reads.see_latest(handle)
        handle.guard.start(None, inline=False)
        handle.execute("SELECT 1 FROM sqlite_schema LIMIT 1").fetchall()
        handle.guard.checks_left, handle.reads_at = 1, NOWHERE
        shard.lasting_reads.see_latest(handle)
        assert not handle.connection.txn_state("main")
    shard.pool.give(handle)


def test_an_interrupted_begin_leaves_no_unknown_transaction(session: Session) -> None:
    shard = session.storage.shards[0]
    handle = shard.pool.take()
    for _ in range(20_000):
        handle.guard.checks_left = 1
        shard.lasting_reads.see_latest(handle)
        handle.guard.start(None, inline=False)
        handle.end_reading()
        assert not handle.connection.in_transaction
    shard.pool.give(handle)
