"""What an operator sees of a replica group: role changes, replication lag and addresses."""

from __future__ import annotations

import contextlib
import threading
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from fauna.cluster import role_changes
from fauna.cluster.failover.decide import Do, Server, View, decide
from fauna.cluster.mariadb.lag import ReplicationLag
from fauna.cluster.role_changes import KEPT_MAX, RoleChanges, read_role_changes
from fauna.cluster.topology import Group, Member, State
from fauna.coordinator.local import LocalCoordinator
from fauna.coordinator.protocol import CoordinatorUnreachable
from fauna.scheduler.ports import advertised_address


def test_the_history_is_shared_bounded_and_without_retries(tmp_path: Path) -> None:
    with contextlib.closing(LocalCoordinator(tmp_path)) as coordinator:
        first, second = RoleChanges(coordinator, "a"), RoleChanges(coordinator, "b")
        for number in range(KEPT_MAX + 20):
            first.record("clone", number, "is cloning", f"of reason {number}")
        first.close()
        for _ in range(3):
            second.record("promotion", 500, "became the primary", "a resigned")
        second.close()
        stored = read_role_changes(coordinator)
    assert [each.epoch for each in stored] == [*range(21, KEPT_MAX + 20), 500]
    assert stored[-1].message == "b became the primary because a resigned."


def test_a_change_is_stored_once_although_the_reply_was_lost(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(role_changes, "_RETRY_S", 0.01)
    with contextlib.closing(LocalCoordinator(tmp_path)) as coordinator:
        write, attempts, retried = coordinator.compare_and_set, [], threading.Event()

        def unreliable(*arguments: Any) -> Any:
            attempts.append(write(*arguments))
            if len(attempts) == 1:
                raise CoordinatorUnreachable("no member answers")
            retried.set()
            return attempts[-1]

        monkeypatch.setattr(coordinator, "compare_and_set", unreliable)
        recorder = RoleChanges(coordinator, "a")
        recorder.record("fencing", 3, "stopped accepting writes", "its leader lease expired")
        assert retried.wait(30)
        recorder.close()
        assert [each.kind for each in read_role_changes(coordinator)] == ["fencing"]


@pytest.mark.parametrize(
    ("changes", "why"),
    [
        ({"state": State.OPEN}, "the leader lease of a expired"),
        ({}, "the previous primary, a, resigned"),
        ({"candidate": "b"}, "an operator requested a switchover from a"),
        ({"primary": "b"}, "it was the last primary"),
    ],
)
def test_a_promotion_names_its_cause(changes: dict[str, Any], why: str) -> None:
    group = Group("id", 3, State.CLOSED, "a", members=dict.fromkeys("abc", Member("h:1", "h:2")))
    action = decide(View("b", replace(group, **changes), Server(), holder="b", lease=4, began=4), 0)
    assert action.do is Do.DECIDING
    assert action.why.startswith(why)


def replica(received: int, receiving: str = "Yes", behind_s: int | None = 0) -> dict[str, Any]:
    return {
        "Gtid_IO_Pos": f"0-1-{received}", "Slave_IO_Running": receiving, "Slave_SQL_Running": "Yes",
        "Seconds_Behind_Master": behind_s,
    }  # fmt: skip


def test_lag_is_the_age_of_the_oldest_unapplied_transaction() -> None:
    lag = ReplicationLag()
    assert lag.note({}, 0, 0.0) is None
    assert lag.note(replica(5), 5, 0.0) == 0
    assert lag.note(replica(7), 5, 1.0) == 1
    assert lag.note(replica(9, behind_s=1), 6, 1.125) == 125
    assert lag.note(replica(9), 7, 1.5) == 375
    assert lag.note(replica(9, "No", None), 8, 3.125) == 2000  # fenced, and still applying
    assert lag.note(replica(9, "No", None), 9, 4.0) is None
    assert lag.note(replica(20, behind_s=60), 9, 5.0) == 59_000


def test_a_wildcard_host_is_replaced_by_a_usable_one() -> None:
    assert advertised_address("0.0.0.0", 3306, [("127.0.0.1", 4306)]) == "127.0.0.1:3306"
    assert advertised_address("db.example", 3306, []) == "db.example:3306"
    assert advertised_address("::1", 3306, []) == "[::1]:3306"
