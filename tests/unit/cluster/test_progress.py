"""A primary under load: slow replicas and disks against failed ones, and flow control."""

from __future__ import annotations

from pathlib import Path

from fauna.cluster.failover.replica_monitor import ALL_LAG_S, ONE_LAG_S, THROTTLE_MAX, FlowControl
from fauna.cluster.mariadb.progress import RELAY_LOG, STALLED_S, UNHEARD_S, CommitProgress, end_of_log
from fauna.cluster.mariadb.sql import Acknowledgements

WAITING = Acknowledgements(listeners=2, waiting=1, heard=7)


def test_replicas_count_while_they_receive_and_not_after() -> None:
    progress = CommitProgress()
    assert progress.listeners(WAITING._replace(waiting=0), 0) == 2
    for now_s in range(100, 160):
        assert progress.listeners(WAITING, now_s) == 2
        progress.note_receiving(now_s)
    assert progress.waited_s(160) == 60
    assert progress.listeners(WAITING, 160 + UNHEARD_S) == 0
    assert progress.listeners(WAITING._replace(heard=8), 170) == 2


def test_a_disk_counts_as_hung_only_when_the_binlog_stops_growing() -> None:
    progress = CommitProgress()
    assert all(progress.is_writing(f"binlog.000001:{size}", size) for size in range(60))
    assert progress.is_writing("binlog.000001:59", 58 + STALLED_S)
    assert not progress.is_writing("binlog.000001:59", 60 + STALLED_S)
    progress.listeners(WAITING, 100)  # the clients' commits are progress too
    assert progress.is_writing("binlog.000001:59", 101)


def test_the_end_of_a_log_is_that_of_its_newest_file(tmp_path: Path) -> None:
    assert end_of_log(tmp_path, RELAY_LOG) == ""
    (tmp_path / "relay.index").write_text("./relay.000001\n./relay.000002\n")
    (tmp_path / "relay.000002").write_bytes(b"abc")
    assert end_of_log(tmp_path, RELAY_LOG) == "./relay.000002:3"


def test_the_throttle_grows_with_the_lag_of_the_best_replica() -> None:
    throttles = [FlowControl().throttle({"a": lag_s, "b": 1000}) for lag_s in (0, ALL_LAG_S, 2 * ALL_LAG_S, 1000)]
    assert throttles == [0, 1, 4, THROTTLE_MAX]
    assert FlowControl().throttle({}) == 0


def test_one_replica_throttles_only_if_it_fell_behind_while_replicating() -> None:
    flow = FlowControl()
    assert flow.throttle({"a": 0, "b": 0}) == flow.throttle({"a": 0, "b": ONE_LAG_S - 1}) == 0
    assert flow.throttle({"a": 0, "b": ONE_LAG_S}) == 1
    assert flow.throttle({"a": 0}) == flow.throttle({"a": 0, "b": 3600}) == 0  # it was down, and is catching up
