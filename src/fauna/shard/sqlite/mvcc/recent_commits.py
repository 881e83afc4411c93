"""Recent commits: the rows that they changed, and the open snapshots that need them.

Commits are numbered from 1 in this process. A snapshot at position p sees commits 1..p. A commit's changes are kept while an
older snapshot is open; the last few are always kept, for `changes`.
"""

from __future__ import annotations

import threading
from array import array
from collections import deque
from collections.abc import Collection, Iterator, Sequence
from typing import Final

from fauna import native
from fauna.shard.sqlite.mvcc.write_set import Change
from fauna.shard.sqlite.settings import EngineSettings

# Stands for a table that never conflicts, so that a commit to it still counts as a change.
SOMETHING: Final = ""
_PACKED_FROM: Final = 64


class CompactChanges:
    """A compact array of changes without row values: a few bytes each instead of a tuple."""

    __slots__ = ("_kinds", "_numbers", "_rowids")

    def __init__(self, changes: Sequence[Change]) -> None:
        kinds: dict[tuple[str, str], int] = {}
        self._numbers = array("I", [kinds.setdefault((change[0], change[1]), len(kinds)) for change in changes])
        self._rowids = array("q", [rowid for change in changes for rowid in change[2:4]])
        self._kinds = list(kinds)

    def __len__(self) -> int:
        return len(self._numbers)

    def __contains__(self, change: object) -> bool:
        return any(change == each for each in self)

    def __iter__(self) -> Iterator[Change]:
        rowids = iter(self._rowids)
        for number in self._numbers:
            table, op = self._kinds[number]
            yield table, op, next(rowids), next(rowids), None, None


class Commit:
    """A commit's changes. `whole` has the tables in which any row may have changed."""

    __slots__ = ("changes", "position", "whole")

    def __init__(self, position: int, changes: Collection[Change], whole: frozenset[str]) -> None:
        self.position: Final = position
        self.changes: Final = changes
        self.whole: Final = whole

    def add_to(self, changed: dict[str, set[int] | None], deleted_from: set[str] | None = None) -> None:
        """Merge this commit's changes into `changed`, and the tables that it has deleted from into `deleted_from`."""
        for change in self.changes:
            if deleted_from is not None and change[1] == "DELETE":
                deleted_from.add(change[0])
            table = change[0]
            rowids = changed.get(table)
            if rowids is None and table not in changed:
                rowids = changed[table] = set()
            if rowids is not None:
                rowids.add(change[2])
                if change[3] != change[2]:
                    rowids.add(change[3])
        for table in self.whole:
            if table != SOMETHING:
                changed[table] = None


class RecentCommits:
    """The list of recent commits. Only the holder of the write lock appends; any thread may read."""

    def __init__(self, settings: EngineSettings) -> None:
        self._settings = settings
        self._lock = threading.Lock()
        self._commits: deque[Commit] = deque()
        self._rows = 0
        self._snapshots: dict[int, int] = {}  # position -> how many are open
        self.position = 0
        # True from before a COMMIT until it is in here: a snapshot opened meanwhile may or may not see it.
        self.committing = False
        self.generation = native.generation()  # mirrors both for the worker threads in C

    def begin_commit(self) -> None:
        """Mark a commit as in progress, until `append` or `give_up_commit`."""
        self.committing = True
        self.generation.unsettle()

    def give_up_commit(self) -> None:
        """End a commit that has changed nothing."""
        self.committing = False
        self.generation.rise()

    def append(self, changes: Sequence[Change], whole: frozenset[str]) -> None:
        """Record the completion of the commit in progress."""
        kept = changes if len(changes) < _PACKED_FROM else CompactChanges(changes)
        lock = self._lock
        lock.acquire()  # `with` is slower under mypyc
        try:
            position = self.position + 1
            self._commits.append(Commit(position, kept, whole))
            self._rows += len(changes) + 1
            self._trim()
            self.position = position
            self.committing = False
            self.generation.rise()
        finally:
            lock.release()

    def pin(self) -> int:
        """Keep all later commits, for a snapshot that is about to open. Pass the result to `unpin`."""
        with self._lock:
            position = self.position
            self._snapshots[position] = self._snapshots.get(position, 0) + 1
            return position

    def unpin(self, position: int) -> None:
        with self._lock:
            left = self._snapshots[position] - 1
            if left:
                self._snapshots[position] = left
            else:
                del self._snapshots[position]

    def since(self, position: int) -> list[Commit] | None:
        """Return the commits after `position`, or None if they are no longer known."""
        with self._lock:
            missing = self.position - position
            if missing > len(self._commits):
                return None
            return [self._commits[index] for index in range(-missing, 0)]

    def remembered(self, position: int) -> list[Commit]:
        """Return the commits after `position` that are still known, oldest first."""
        with self._lock:
            return [commit for commit in self._commits if commit.position > position]

    def watch(self) -> CommitWatch:
        return CommitWatch(self)

    @property
    def open_snapshots(self) -> int:
        return sum(self._snapshots.values())

    def _trim(self) -> None:
        commits, settings = self._commits, self._settings
        oldest = next(iter(self._snapshots)) if self._snapshots else self.position  # the keys were added in ascending order
        count = len(commits)
        while count and (
            self._rows > settings.recent_rows_max or count > settings.recent_commits_min and commits[0].position <= oldest
        ):
            self._rows -= len(commits.popleft().changes) + 1
            count -= 1


class CommitWatch:
    """An implementation of `shard.ChangeWatch`."""

    def __init__(self, recent_commits: RecentCommits) -> None:
        self._recent_commits = recent_commits
        self._position = recent_commits.pin()

    def new_changes(self) -> dict[str, set[int] | None] | None:
        recent_commits, before = self._recent_commits, self._position
        self._position = recent_commits.pin()
        commits = recent_commits.since(before)
        recent_commits.unpin(before)
        if commits is None:
            return None
        changed: dict[str, set[int] | None] = {}
        for commit in commits:
            commit.add_to(changed)
        return changed

    def close(self) -> None:
        self._recent_commits.unpin(self._position)
