"""Many concurrent threads: the total balance is preserved, and no waiter is lost in the lock queue."""

from __future__ import annotations

import gc
import random
import threading
import time
from functools import partial

import pytest

from fauna.errors import SqlError
from fauna.shard.engine_errors import UniqueViolation
from fauna.shard.interrupt import Watch
from fauna.shard.shard import Isolation, waited
from fauna.shard.sqlite.shard import SqliteShard
from fauna.sqltypes import MustWait
from tests.compliance.engine.actors import Actor, assert_idle, by_key, integrity, latest, scan
from tests.harness.local_cluster import until

ACCOUNTS = 20
TOTAL = ACCOUNTS * 100


def transfer(shard: SqliteShard, level: Isolation, chance: random.Random) -> bool:
    actor = Actor(shard, level)
    giver, taker = chance.sample(range(ACCOUNTS), 2)
    try:
        if level <= Isolation.READ_COMMITTED:
            balance, other = waited(lambda: actor.get_locked(giver)), waited(lambda: actor.get_locked(taker))
        else:
            balance, other = waited(partial(actor.get, giver)), waited(partial(actor.get, taker))
        amount = chance.randrange(10)
        waited(lambda: actor.put(giver, balance - amount))
        waited(lambda: actor.put(taker, other + amount))
        actor.commit()
    except SqlError as failed:
        assert failed.errno in (1205, 1213)
        actor.rollback()
        return False
    return True


@pytest.mark.parametrize(
    "level", [Isolation.READ_COMMITTED, Isolation.REPEATABLE_READ, Isolation.SERIALIZABLE], ids=lambda level: level.name
)
def test_bank(shard: SqliteShard, level: Isolation) -> None:
    setup = Actor(shard, level)
    setup.statements.write("DELETE FROM t1", ())
    setup.statements.write_many("INSERT INTO t1 VALUES (?, 100)", [(account,) for account in range(ACCOUNTS)])
    setup.commit()
    began = time.monotonic()
    done, tried, failures = [0] * 64, [0] * 64, []

    def continues() -> bool:
        """Return True for two seconds, and on a busy machine until there is enough progress to check."""
        passed_s = time.monotonic() - began
        return passed_s < 2 or (passed_s < 60 and (sum(done) <= 50 or min(tried) < 1))

    def work(number: int) -> None:
        chance = random.Random(number)
        try:
            while continues():
                tried[number] += 1
                if number % 8 == 0:
                    actor = Actor(shard, Isolation.REPEATABLE_READ, read_only=True)
                    parts = [actor.get(account) or 0 for account in range(ACCOUNTS)]
                    [(total,)] = actor.statements.query(scan("SELECT sum(c1) FROM t1"), (), inline=False)
                    actor.commit()
                    assert sum(parts) == total == TOTAL
                    done[number] += 1
                else:
                    done[number] += transfer(shard, level, chance)
        except BaseException as failed:
            failures.append(failed)
            raise

    threads = [threading.Thread(target=work, args=(number,)) for number in range(64)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(120)
    assert not failures
    assert sum(latest(shard).values()) == TOTAL
    assert min(tried) >= 1  # nobody is forgotten
    assert sum(done) > 50
    assert_idle(shard)
    assert integrity(shard) == "ok"


def test_chaos_leaves_nothing_behind(shard: SqliteShard) -> None:
    """Clients that vanish while they wait, are killed, time out, leave results half read: nobody's lock or snapshot stays."""
    end_s = time.monotonic() + 2
    watches = [Watch() for _ in range(16)]
    failures: list[BaseException] = []

    def work(number: int) -> None:
        chance, watch = random.Random(number), watches[number]
        while time.monotonic() < end_s:
            watch.clear()
            level = chance.choice(list(Isolation))
            actor = Actor(shard, level, watch=watch, lock_wait_timeout_s=chance.choice([0, 0.002, 1]))
            try:
                for _ in range(chance.randrange(1, 6)):
                    one_call(actor, chance)
                if chance.random() < 0.7:
                    actor.commit()
            except MustWait as wait:
                if chance.random() < 0.3:
                    wait.ticket.on_done(lambda: None)
            except (SqlError, UniqueViolation) as failed:
                if isinstance(failed, SqlError):
                    assert failed.errno in (1205, 1213, 1317), failed
            except BaseException as failed:
                failures.append(failed)
                raise
            finally:
                actor.rollback()

    def kill() -> None:
        chance = random.Random(99)
        while time.monotonic() < end_s:
            chance.choice(watches).interrupt()
            time.sleep(0.0005)

    threads = [threading.Thread(target=work, args=(number,)) for number in range(16)] + [threading.Thread(target=kill)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(30)
    assert not failures
    gc.collect()  # a dropped result gives its connection back when it is finalized, and a traceback may refer to it
    assert_idle(shard)
    # One connection belongs to the image, and the packer borrows another now and then.
    until(lambda: shard.pool.open <= len(shard.pool._idle) + 1, "a connection was not given back")
    assert integrity(shard) == "ok"


def one_call(actor: Actor, chance: random.Random) -> None:
    row = chance.randrange(50)
    match chance.randrange(7):
        case 0:
            actor.get(row)
        case 1:
            waited(lambda: actor.put(row, row))
        case 2:
            actor.put(row, row)
        case 3:
            rows = [(row + step, 1) for step in range(3)]
            waited(lambda: actor.statements.write_many("INSERT INTO t1 VALUES (?, ?)", rows))
        case 4:
            sql = "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 2000) SELECT i FROM n, t1"
            next(actor.statements.query(scan(sql), (), inline=False), None)
        case 5:
            waited(lambda: actor.delete(f"c0 > {row}"))
        case _:
            waited(lambda: actor.get_locked(row))


def test_reader_never_waits_for_a_writer(shard: SqliteShard) -> None:
    """Reads proceed while a transaction writes and while a large one commits."""
    writer = Actor(shard, Isolation.READ_COMMITTED)
    sql = "WITH RECURSIVE n (i) AS (SELECT 10 UNION ALL SELECT i + 1 FROM n WHERE i < 50000) INSERT INTO t1 SELECT i, i FROM n"
    finished = threading.Event()

    def write() -> None:
        writer.statements.write(sql, ())
        writer.commit()
        finished.set()

    thread = threading.Thread(target=write)
    thread.start()
    reads = 0
    while not finished.is_set():
        assert list(shard.query(by_key("SELECT c1 FROM t1 WHERE c0 = ?"), (1,), inline=False)) == [(10,)]
        reader = Actor(shard, Isolation.REPEATABLE_READ)
        assert reader.get(2) == 20
        reader.commit()
        reads += 1
    thread.join()
    assert reads > 50
