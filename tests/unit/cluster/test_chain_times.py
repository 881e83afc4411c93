"""Commit stamps, the order of blocks, and the expiry of binlogs."""

from __future__ import annotations

from contextlib import closing, nullcontext
from random import Random

import pytest

from fauna.backup.cluster.moment import Moment
from fauna.backup.errors import BackupError
from fauna.cluster.chain.commit_times import in_time_order
from fauna.cluster.chain.stamp import CommitStamp, stamps_in
from fauna.cluster.chain.supervisor import purge_limit_s
from fauna.cluster.chain.windows import Group, Window
from fauna.cluster.mariadb.settings import binlog_expiry_s
from fauna.cluster_ledger.store import Store


def test_a_stamp_counts_only_at_the_start_of_a_statement():
    stamp = CommitStamp(7, "*/ä`@h", "xa.1+/=", (0, 2), 9, "0a1b")
    assert [*stamps_in(f"{stamp.comment()}INSERT".encode())] == [*stamps_in(stamp.savepoint().encode())] == [stamp]
    assert [*stamps_in(f"INSERT INTO t VALUES ('{stamp.comment()}')".encode())] == []


def test_a_transaction_on_several_shards_overtakes_only_what_committed_under_its_locks():
    assert in_time_order([1, 2], [CommitStamp(30), CommitStamp(20, "", "g", (0, 1), 0)], 10) == [(1, 20), (0, 30)]
    random = Random(1)
    for _ in range(500):
        stamps = [
            CommitStamp(random.randrange(30), "", random.choice(["", "g"]), (), random.randint(-1, n - 1)) for n in range(9)
        ]
        times = dict(in_time_order(range(9), stamps, 5))
        assert [*times.values()] == sorted({*times.values()}) and min(times.values()) > 5
        for place, stamp in enumerate(stamps):
            assert all(times[each] < times[place] for each in range(stamp.after + 1 if stamp.gtrid else place))


@pytest.mark.parametrize(("inherited", "at_us", "is_refused"), [([b"g"], 101, False), ([b"g"], 99, True), ([], 101, True)])
def test_a_restore_accepts_a_branch_whose_stamp_precedes_the_backup(tmp_path, inherited, at_us, is_refused):
    window = Window(tmp_path)
    window.groups.append(Group(2, 0, stamp=CommitStamp(100), is_partial=True, completes=b"g"))
    with pytest.raises(BackupError) if is_refused else nullcontext():
        Moment(at_us, "0-1-1", "", inherited)._take(window)


def test_binlogs_wait_for_the_ledger_unless_the_disk_fills(tmp_path):
    assert [purge_limit_s(5000, us, free) for us, free in ((9e9, 1e10), (1e9, 1e10), (1e9, 1e8))] == [5000, 940, 5000]
    (tmp_path / "cnf").write_text("[mariadb]\nexpire_logs_days = 0.5\n")
    assert (binlog_expiry_s(tmp_path / "cnf"), binlog_expiry_s(tmp_path / "none")) == (43_200, 864_000)


def test_a_window_keeps_its_items_in_order_when_it_outgrows_memory(tmp_path):
    with closing(Window(tmp_path)) as window:
        for item, size in ((b"a", 1), (b"b", 1), (b"c", 1 << 30), (b"d", 1)):
            window.add(item, size)
        window.cut_back(3)
        window.add(b"e", 1)
        assert [b"".join(window.items(Group(0, *ends))) for ends in ((0, 4), (1, 3), (3, 4), (0, 1))] == [
            b"abce",
            b"bc",
            b"e",
            b"a",
        ]
        window.cut_back(1)
        window.add(b"f", 1)
        assert [*window.items(Group(0, 0, window.count))] == [b"a", b"f"]


def test_blocks_are_the_same_however_many_share_a_commit(tmp_path):
    def head(name, commits):
        with closing(Store(tmp_path / name, "0" * 32, 0, "0-1-1")) as store:
            store.define([("CREATE TABLE t1 (c1 INTEGER PRIMARY KEY, c2 BLOB)", ())])
            for time_us, size in enumerate([0, 5, 5, 3 << 20, 7, 7, 9], 1):
                store.write("INSERT INTO t1 VALUES (1, ?1) ON CONFLICT DO UPDATE SET c2 = ?1", bytes(size))
                store.seal(CommitStamp(time_us, "a@h", *(("g", (0, 1)) if time_us == 6 else ())))
                if time_us in commits:
                    store.commit()
            with store.shard.chain.reading() as blocks:
                return store.shard.height, blocks.head()

    assert head("each", range(8)) == head("few", (1, 7)) and head("each again", range(8))[0] == 6
