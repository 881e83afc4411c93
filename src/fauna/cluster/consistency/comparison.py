"""The operator's side of the consistency check.

Definitions are not part of a snapshot, and concurrent DDL can make a table unreadable in one. An object therefore counts only if
its definition was the same before and after the snapshot, and a difference is reported only if a second snapshot confirms it.
"""

from __future__ import annotations

import contextlib
import time
import uuid
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

from fauna.cluster.consistency.definitions import label
from fauna.cluster.consistency.inspector import CATCH_UP_S_MAX, DEFINITIONS_S_MAX
from fauna.cluster.peer_client import Peers, Reply
from fauna.errors import FaunaError

_ROUNDS: Final = 4
_SNAPSHOT_ATTEMPTS: Final = 3
_BETWEEN_ATTEMPTS_S: Final = 0.5
_STEP_S_MAX: Final = 5.0


class StoredTable(NamedTuple):
    database: str
    name: str
    bytes: int
    has_key: bool

    @property
    def label(self) -> str:
        return label("table", self.database, self.name)


@dataclass(slots=True)
class Outcome:
    """The result of a comparison. Objects are named by `definitions.label`.

    gtid       the position of the first snapshot
    equal      the objects that are the same on all nodes
    rows       the number of rows in those
    different  the confirmed differences, each with a description
    skipped    the objects that were not compared, each with the reason
    """

    gtid: str = ""
    equal: set[str] = field(default_factory=set)
    rows: int = 0
    different: dict[str, str] = field(default_factory=dict)
    skipped: dict[str, str] = field(default_factory=dict)


class Agents:
    """The agents that take part in one check, by name, with their addresses."""

    def __init__(self, peers: Peers, addresses: Mapping[str, str]) -> None:
        self.names = list(addresses)
        self._peers = peers
        self._addresses = addresses
        self._check = uuid.uuid4().hex

    def ask(self, step: str, names: Iterable[str], answer_s_max: float = _STEP_S_MAX, **more: Any) -> dict[str, Reply]:
        """Run a step on these agents in parallel; raise FaunaError if one of them fails."""
        question = {"ask": "inspect", "step": step, "check": self._check, **more}
        replies = self._peers.ask_all([(name, self._addresses[name]) for name in names], question, answer_s_max)
        found = {name: reply for name, reply in sorted(replies.items()) if isinstance(reply, dict)}
        for name in replies.keys() - found.keys():
            raise FaunaError(f"{name}: {getattr(replies[name], 'message', replies[name])}")
        return found


class Comparison:
    """A comparison of the primary with its replicas. Small tables come first; checksums stop after `seconds`."""

    def __init__(
        self, agents: Agents, primary: str, tables: Sequence[StoredTable], seconds: float, progress: Callable[[float, str], None]
    ) -> None:
        self._agents = agents
        self._primary = primary
        self._tables = {table.label: table for table in tables}
        self._left_s = seconds
        self._progress = progress
        self._bytes_total, self._bytes_done = sum(table.bytes for table in tables) + 1, 0
        self._outcome = Outcome()
        self._suspected: set[str] = set()

    def run(self) -> Outcome:
        """Compare; raise FaunaError if the nodes cannot take a common snapshot."""
        try:
            for number in range(_ROUNDS):
                self._round(set(self._outcome.skipped) if number else None)
                if not self._outcome.skipped or self._left_s <= 0:
                    break
        finally:
            with contextlib.suppress(FaunaError):
                self._agents.ask("end", self._agents.names)
        return self._outcome

    def _round(self, only: set[str] | None) -> None:
        """Compare all objects, or `only` these, in one snapshot."""
        agents = self._agents
        self._progress(min(self._bytes_done / self._bytes_total, 1), "reading the definitions")
        before = agents.ask("begin", agents.names, DEFINITIONS_S_MAX, seconds=self._left_s)
        gtid = self._snapshot()
        self._outcome.gtid = self._outcome.gtid or gtid
        after = agents.ask("definitions", agents.names, DEFINITIONS_S_MAX)
        labels = only or {each for reply in after.values() for each in reply["definitions"]}
        for each in sorted(labels, key=lambda name: (self._tables[name].bytes if name in self._tables else 0, name)):
            hashes = {node: reply["definitions"].get(each) for node, reply in after.items()}
            self._outcome.skipped.pop(each, None)
            if any(before[node]["definitions"].get(each) != hashes[node] for node in hashes):
                self._outcome.skipped[each] = "its definition kept changing"
            elif len(set(hashes.values())) > 1:
                self._differs(each, _definitions_differ(hashes, self._primary))
            elif hashes[self._primary] is not None:
                self._compare_rows(each)

    def _snapshot(self) -> str:
        for _ in range(_SNAPSHOT_ATTEMPTS - 1):
            with contextlib.suppress(FaunaError):
                return self._try_snapshot()
            time.sleep(_BETWEEN_ATTEMPTS_S)
        return self._try_snapshot()

    def _try_snapshot(self) -> str:
        agents, primary = self._agents, self._primary
        try:
            gtid = str(agents.ask("pause", [primary])[primary]["gtid"])
            agents.ask("snapshot", set(agents.names) - {primary}, 2 * CATCH_UP_S_MAX, gtid=gtid)
        finally:
            agents.ask("resume", [primary])
        return gtid

    def _compare_rows(self, name: str) -> None:
        table, outcome = self._tables.get(name), self._outcome
        if table is None:
            outcome.equal.add(name)
            return
        try:
            sums = self._checksums(table)
        except FaunaError as problem:
            outcome.skipped[name] = str(problem) if self._left_s > 0 else "the time for checksums ran out"
            return
        own = sums[self._primary]
        others = [f"{node} ({reply['rows']} rows)" for node, reply in sums.items() if reply != own]
        if others:
            self._differs(name, f"the rows on {' and '.join(others)} differ from those on {self._primary} ({own['rows']} rows)")
        else:
            outcome.equal.add(name)
            outcome.rows += own["rows"]

    def _checksums(self, table: StoredTable) -> dict[str, Reply]:
        agents, began_s, left_s = self._agents, time.monotonic(), self._left_s
        if left_s <= 0:
            raise FaunaError("the comparison of the nodes timed out")
        self._progress(min(self._bytes_done / self._bytes_total, 1), table.label)
        try:
            return agents.ask(
                "checksum", agents.names, left_s + _STEP_S_MAX, database=table.database, table=table.name, seconds=left_s
            )
        finally:
            self._left_s -= time.monotonic() - began_s
            self._bytes_done += table.bytes

    def _differs(self, name: str, how: str) -> None:
        if name in self._suspected:
            self._outcome.different[name] = how
        else:
            self._suspected.add(name)
            self._outcome.skipped[name] = f"{how}, but no time was left to confirm that"


def _definitions_differ(hashes: Mapping[str, str | None], primary: str) -> str:
    missing = [node for node, found in hashes.items() if found is None]
    if missing:
        return f"it is missing on {' and '.join(missing)}"
    others = [node for node, found in hashes.items() if found != hashes[primary]]
    return f"its definition on {' and '.join(others)} differs from that on {primary}"
