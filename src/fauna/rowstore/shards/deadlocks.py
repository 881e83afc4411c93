"""The detection of deadlocks that span shards, which no single server sees.

Every transaction in a deadlock is waiting in some statement. One that has branches on other shards names their connections in
a comment of that statement, so the servers' lists of lock waits are enough to connect the branches of all query nodes. Each
waiting transaction looks for a cycle in which it is the youngest, and then gives up.
"""

from __future__ import annotations

import re
import threading
import time
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from typing import Final, NamedTuple

from fauna.errors import SqlError
from fauna.rowstore.server import Server, ask
from fauna.rowstore.shards.node import Shards

Connection = tuple[int, int]
"""A shard, and a thread id on its primary."""
_WAITS: Final = (
    "SELECT r.trx_mysql_thread_id, b.trx_mysql_thread_id, r.trx_query FROM information_schema.INNODB_LOCK_WAITS w "
    "JOIN information_schema.INNODB_TRX r ON r.trx_id = w.requesting_trx_id AND r.trx_state = 'LOCK WAIT' "
    "JOIN information_schema.INNODB_TRX b ON b.trx_id = w.blocking_trx_id"
)
_LABEL: Final = re.compile(r"SET STATEMENT /\*(\d+) (\d+)((?: \d+:\d+)*)")
_FRESH_S: Final = 0.15  # InnoDB renews its list only after nobody has read it for 0.1 s


class Label(NamedTuple):
    """The description of a waiting transaction.

    age       its start time with random digits appended; the youngest has the highest
    request   the number of the waiting request, which tells a current wait from an earlier one
    branches  its other connections
    """

    age: int
    request: int
    branches: tuple[Connection, ...]

    def comment(self) -> str:
        return f"/*{self.age} {self.request}{''.join([f' {shard}:{thread}' for shard, thread in self.branches])}*/"


class Wait(NamedTuple):
    """A lock wait between two threads of one server, with the waiter's label if it has one."""

    waiter: int
    holder: int
    label: Label | None


def waits_on(server: Server) -> list[Wait]:
    rows = ask(server, _WAITS)[0].rows
    return [Wait(int(waiter or 0), int(holder or 0), _label_in(query or b"")) for waiter, holder, query in rows]


def _label_in(query: bytes) -> Label | None:
    found = _LABEL.match(query.decode("ascii", "replace"))
    if found is None:
        return None
    pairs = [each.partition(":") for each in found[3].split()]
    return Label(int(found[1]), int(found[2]), tuple([(int(shard), int(thread)) for shard, _, thread in pairs]))


def is_victim(label: Label, waits: Mapping[int, Iterable[Wait]]) -> bool:
    """Tell whether the labelled request is in a cycle of waits that has no younger transaction. Pure."""
    holders: dict[Connection, list[Connection]] = {}
    labels: dict[Connection, Label] = {}
    for shard, on_shard in waits.items():
        for waiter, holder, its_label in on_shard:
            holders.setdefault((shard, waiter), []).append((shard, holder))
            if its_label is not None:
                labels[shard, waiter] = its_label
    waiting_at = {branch: waiter for waiter, each in labels.items() for branch in each.branches}
    start = next((waiter for waiter, each in labels.items() if each[:2] == label[:2]), None)
    ahead, seen = [start] if start is not None else [], set()
    while ahead:
        for branch in holders.get(ahead.pop(), ()):
            waiter_there = waiting_at.get(branch, branch)
            if waiter_there == start:
                return True
            if waiter_there not in seen and (waiter_there not in labels or labels[waiter_there].age < label.age):
                seen.add(waiter_there)
                ahead.append(waiter_there)
    return False


class WaitGraph:
    """The lock waits of all shards, read once for all waiting transactions of a query node."""

    def __init__(self, shards: Shards) -> None:
        self._shards = shards
        self._lock = threading.Lock()
        self._read_s = 0.0
        self._waits: dict[int, Sequence[Wait]] = {}

    def current(self) -> Mapping[int, Sequence[Wait]]:
        with self._lock:
            if time.monotonic() > self._read_s + _FRESH_S:
                self._waits = {}
                for shard in filter(self._shards.is_up, range(self._shards.count)):
                    with suppress(SqlError), self._shards.admin_connection(shard) as server:
                        self._waits[shard] = waits_on(server)
                self._read_s = time.monotonic()
            return self._waits
