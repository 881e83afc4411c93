"""Group commit: one sync serves all waiting threads, event loops and callbacks."""

from __future__ import annotations

import asyncio
import os
import signal
import threading
import time
import warnings
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path

import pytest

from fauna.errors import SqlError
from fauna.scheduler import inline_syncs
from fauna.scheduler.wakeups import Wakeups
from fauna.shard.sqlite.wal.group_commit import CommitTicket, GroupCommit


@pytest.fixture
def log(tmp_path: Path) -> Iterator[int]:
    with (tmp_path / "log").open("wb") as file:
        yield file.fileno()


@pytest.fixture
def unsyncable() -> Iterator[int]:
    with open(os.devnull, "wb") as file:  # fdatasync says EINVAL
        yield file.fileno()


def nothing() -> None: ...


def failure(ticket: CommitTicket) -> str:
    with pytest.raises(SqlError) as raised:
        ticket.check()
    assert raised.value.errno == 1180
    return str(raised.value)


def on_a_loop(wait: Callable[[Wakeups], None], until: Callable[[], bool]) -> None:
    """Have `wait` called on an event loop, which goes on `until` that is true."""

    async def run() -> None:
        wait(Wakeups(asyncio.get_running_loop()))
        ends_s = time.monotonic() + 10
        while not until() and time.monotonic() < ends_s:
            await asyncio.sleep(0.001)

    asyncio.run(run())
    assert until()


def test_many_wait_at_once(log: int) -> None:
    group, done = GroupCommit(log, nothing), []
    made = threading.Lock()

    def commit(number: int) -> None:
        for _ in range(50):
            with made:  # as in the engine
                ticket = group.ticket(is_new=True)
            if number % 2:
                assert ticket.wait()
            else:
                called = threading.Event()
                ticket.on_done(called.set)
                assert called.wait(10)
            assert ticket.done()
            ticket.check()
            done.append(number)

    threads = [threading.Thread(target=commit, args=(number,)) for number in range(8)]

    def wait(wakeups: Wakeups) -> None:
        for thread in threads:
            thread.start()

        def again(left: int) -> None:
            done.append(-1)
            if left:
                with made:
                    ticket = group.ticket(is_new=True)
                wakeups.when_done(ticket, lambda: again(left - 1))

        for _ in range(8):
            again(50)

    on_a_loop(wait, lambda: len(done) == 8 * 50 + 8 * 51)
    for thread in threads:
        thread.join()
    assert group.ticket(is_new=False).done()
    group.close()


def test_a_failure_reaches_all_that_wait_and_is_the_end(unsyncable: int) -> None:
    group, told = GroupCommit(unsyncable, nothing), []
    tickets = [group.ticket(is_new=True) for _ in range(3)]

    def wait(wakeups: Wakeups) -> None:
        for ticket in tickets:
            wakeups.when_done(ticket, lambda ticket=ticket: told.append(failure(ticket)))  # type: ignore[misc]

    on_a_loop(wait, lambda: len(told) == 3)
    assert '22 "Invalid argument"; a log could not be synced' in told[0]
    with pytest.raises(SqlError):
        tickets[0].wait()
    assert group.failed
    later = group.ticket(is_new=True)
    assert later.done()
    assert "Writes are refused" in failure(later)
    with pytest.raises(SqlError):
        group.must_sync()
    group.close()


def test_what_was_on_disk_before_a_failure_stays_acknowledged(log: int) -> None:
    group = GroupCommit(log, nothing)
    first, second = group.ticket(is_new=True), None
    assert first.wait()
    second = group.ticket(is_new=True)
    group.fail("disk I/O error")
    first.check()
    assert "disk I/O error; a log" in failure(second)
    group.close()


def test_who_has_just_begun_to_wait_hears_of_a_failed_checkpoint(log: int) -> None:
    groups, told = [GroupCommit(log, nothing) for _ in range(50)], []

    def wait(wakeups: Wakeups) -> None:
        for group in groups:
            wakeups.when_done(group.ticket(is_new=True), lambda: told.append(1))
            group.fail("disk I/O error")

    on_a_loop(wait, lambda: len(told) == 50)
    for group in groups:
        group.close()


def test_closing_syncs_what_waits(log: int) -> None:
    group, done = GroupCommit(log, nothing), []

    def wait(wakeups: Wakeups) -> None:
        for number in range(20):
            wakeups.when_done(group.ticket(is_new=True), lambda number=number: done.append(number))  # type: ignore[misc]
        ticket = group.ticket(is_new=True)
        ticket.on_done(lambda: done.append(20))
        group.close()
        assert ticket.done()

    on_a_loop(wait, lambda: sorted(done) == list(range(21)))


def test_a_loop_that_has_gone_keeps_nobody(log: int) -> None:
    group = GroupCommit(log, nothing)
    for _ in range(10):  # more event loops than C has notifiers
        asyncio.run(waits_for(group.ticket(is_new=True)))
        assert group.ticket(is_new=True).wait(10)
    done: list[int] = []
    on_a_loop(lambda wakeups: wakeups.when_done(group.ticket(is_new=True), lambda: done.append(1)), lambda: done == [1])
    group.close()


async def waits_for(ticket: CommitTicket) -> None:
    Wakeups(asyncio.get_running_loop()).when_done(ticket, lambda: None)


class Keys:
    """Some are new from `add` on."""

    def __init__(self) -> None:
        self.new = self.failing = False
        self.syncs = 0

    def is_synced(self) -> bool:
        return not self.new

    def sync(self) -> None:
        if self.failing:
            raise OSError(5, "Input/output error")
        self.syncs += self.new
        self.new = False


def test_what_a_commit_rests_on_is_synced_before_it(log: int) -> None:
    keys = Keys()
    group, done = GroupCommit(log, nothing, foundation=keys), []
    keys.new = True
    on_a_loop(lambda wakeups: wakeups.when_done(group.ticket(is_new=True), lambda: done.append(keys.syncs)), lambda: done == [1])
    keys.new = True
    assert group.ticket(is_new=True).wait() and keys.syncs == 2
    keys.new = keys.failing = True
    ticket = group.ticket(is_new=True)
    with pytest.raises(SqlError):
        ticket.wait()
    assert '5 "Input/output error"' in failure(ticket)
    group.close()


def test_a_sync_does_not_wait_for_clients_that_have_left(log: int) -> None:
    group, done = GroupCommit(log, nothing), []

    def commit_in_turn(wakeups: Wakeups) -> None:
        done.append(1)
        if len(done) < 20:
            wakeups.when_done(group.ticket(is_new=True), lambda: commit_in_turn(wakeups))

    def after_a_crowd(wakeups: Wakeups) -> None:
        for client in range(64):
            wakeups.note_commit(client)
        commit_in_turn(wakeups)

    on_a_loop(after_a_crowd, lambda: len(done) == 20)
    assert group.syncs.synced == 19
    group.close()


def test_a_fork_uses_nothing_of_it(log: int) -> None:
    group = GroupCommit(log, nothing)
    done: list[int] = []
    on_a_loop(lambda wakeups: wakeups.when_done(group.ticket(is_new=True), lambda: done.append(1)), lambda: done == [1])
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")  # that there are threads
        child = os.fork()
    if not child:
        signal.alarm(10)
        try:
            group.syncs = None
            os._exit(7)
        finally:
            os._exit(1)  # it is not to go on as a second pytest
    assert os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) == 7
    assert group.ticket(is_new=True).wait()
    group.close()


def _after_streak(client: int) -> inline_syncs.InlineSyncs:
    syncs = inline_syncs.InlineSyncs()
    for _ in range(inline_syncs.STREAK_MIN):
        syncs.received_from(client)
    return syncs


def test_only_the_single_active_client_is_alone() -> None:
    syncs = _after_streak(1)
    assert [syncs.is_alone(2), syncs.is_alone(1)] == [False, True]
    syncs.received_from(2)
    syncs.received_from(1)
    assert [syncs.is_alone(2), syncs.is_alone(1)] == [False, False]


def test_a_slow_sync_keeps_the_next_ones_off_the_loop(log: int) -> None:
    syncs, slow_s = _after_streak(1), 10 * inline_syncs.SLOW_SYNC_S
    with closing(GroupCommit(log, lambda: time.sleep(slow_s), threads=False)) as group:
        syncs.sync(first := group.ticket(is_new=True))
        syncs.sync(second := group.ticket(is_new=True))
        assert first.done() and not second.done()


def test_a_failed_sync_on_the_loop_is_reported_by_the_ticket(unsyncable: int) -> None:
    with closing(GroupCommit(unsyncable, nothing)) as group:
        _after_streak(1).sync(ticket := group.ticket(is_new=True))
        assert ticket.done() and "could not be synced" in failure(ticket)
