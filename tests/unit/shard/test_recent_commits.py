"""Recent commits are kept exactly as long as a snapshot needs them."""

from __future__ import annotations

import tracemalloc

from fauna.shard.sqlite.mvcc.recent_commits import SOMETHING, RecentCommits
from fauna.shard.sqlite.mvcc.write_set import Change
from fauna.shard.sqlite.settings import EngineSettings


def recent_commits(rows_max: int = 1000, commits: int = 2) -> RecentCommits:
    return RecentCommits(EngineSettings(recent_rows_max=rows_max, recent_commits_min=commits))


def commit(log: RecentCommits, *rowids: int, table: str = "t1", whole: frozenset[str] = frozenset()) -> None:
    log.committing = True
    changes: list[Change] = [(table, "UPDATE", rowid, rowid, None, None) for rowid in rowids]
    log.append(changes, whole)


def changed_since(log: RecentCommits, position: int) -> dict[str, set[int] | None] | None:
    commits = log.since(position)
    if commits is None:
        return None
    changed: dict[str, set[int] | None] = {}
    for entry in commits:
        entry.add_to(changed)
    return changed


def test_changed_since() -> None:
    log = recent_commits()
    first = log.pin()
    commit(log, 1)
    second = log.pin()
    commit(log, 2, 3)
    assert changed_since(log, first) == {"t1": {1, 2, 3}}
    assert changed_since(log, second) == {"t1": {2, 3}}
    assert changed_since(log, log.position) == {}
    assert not log.committing


def test_moved_rows_count_at_both_ends() -> None:
    log = recent_commits()
    start = log.pin()
    log.append([("t1", "UPDATE", 1, 9, None, None)], frozenset())
    assert changed_since(log, start) == {"t1": {1, 9}}


def test_whole_tables_and_things_that_never_conflict() -> None:
    log = recent_commits()
    start = log.pin()
    commit(log, 1, whole=frozenset({"t1", "t2", SOMETHING}))
    assert changed_since(log, start) == {"t1": None, "t2": None}


def test_kept_for_open_snapshots_only() -> None:
    log = recent_commits(commits=2)
    position = log.pin()
    for row in range(10):
        commit(log, row)
    assert changed_since(log, position) == {"t1": set(range(10))}
    log.unpin(position)
    commit(log, 10)
    assert changed_since(log, position) is None
    assert [entry.position for entry in log.remembered(0)] == [10, 11]


def test_bounded_even_for_open_snapshots() -> None:
    log = recent_commits(rows_max=10)
    position = log.pin()
    for row in range(10):
        commit(log, row)
    assert changed_since(log, position) is None
    assert changed_since(log, log.position - 1) == {"t1": {9}}


def test_snapshots_are_counted() -> None:
    log = recent_commits()
    first, second = log.pin(), log.pin()
    assert log.open_snapshots == 2
    log.unpin(first)
    log.unpin(second)
    assert log.open_snapshots == 0


def test_many_changes_take_some_bytes_each() -> None:
    log = recent_commits(rows_max=100_000)
    start = log.pin()
    tracemalloc.start(4)
    try:
        commit(log, *range(1_000, 21_000))
        from_here = tracemalloc.Filter(True, __file__, all_frames=True)  # other threads of this process allocate, too
        held = sum(trace.size for trace in tracemalloc.take_snapshot().filter_traces([from_here]).traces)
    finally:
        tracemalloc.stop()
    assert 20_000 <= held < 20_000 * 32
    changed = changed_since(log, start)
    assert changed == {"t1": set(range(1_000, 21_000))}
    assert list(log.remembered(start)[0].changes)[:2] == [("t1", "UPDATE", row, row, None, None) for row in (1_000, 1_001)]
