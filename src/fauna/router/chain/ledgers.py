"""Requests to the ledgers. Each request names a closed time, and only a ledger that has sealed that time answers it."""

from __future__ import annotations

import ssl
import threading
import time
from collections.abc import Callable
from typing import Any, Final

from fauna.clock import shown
from fauna.cluster.chain.requests import AWAITS_COPY, NOT_RUNNING, LedgerConnection
from fauna.cluster.chain.schema import CLOCK, tick
from fauna.cluster.peer_client import Unreachable
from fauna.errors import SqlError, error, unsupported
from fauna.router.shards.groups import ShardGroup, ShardGroups
from fauna.rowstore.server import Effect, ask
from fauna.sqltypes import MustMove

Stop = Callable[[], SqlError | None]
WAIT_S: Final = 30.0
_AGAIN_S: Final = 0.1
_START_S: Final = 15
_IDLE_MAX: Final = 4
_TICK_AGAIN: Final = (1180, 1205, 1213)


def never() -> SqlError | None:
    return None


def raise_if_stopped(stop: Stop) -> None:
    if (reason := stop()) is not None:
        raise reason


class ShardLedgers:
    """The ledgers of one shard. Any worker thread may use them.

    start      identifies the chain that has answered last; `on_new_chain` is called when that changes
    closed_us  a time that some ledger has sealed, and `height` the number of blocks up to then
    latest_us  the time of the latest commit that this node has heard of
    begins_us  the start of the complete history
    """

    def __init__(
        self, groups: ShardGroups, group: ShardGroup, tls: ssl.SSLContext | None, on_new_chain: Callable[[], None]
    ) -> None:
        self.group, self.number = group, group.shard
        self.start = ""
        self.closed_us = self.latest_us = self.begins_us = self.height = 0
        self._groups, self._tls, self._on_new_chain = groups, tls, on_new_chain
        self._preferred = ""
        self._lock = threading.Lock()
        self._idle: dict[str, list[LedgerConnection]] = {}

    def members(self) -> list[str]:
        """Return the nodes in the order in which they are tried: the one that answered last, replicas, the primary."""
        group = self.group.primary.group
        return sorted(group.members, key=lambda name: (name != self._preferred, name == group.primary, name)) if group else []

    def at(self, member: str, name: str, *arguments: object, closed_us: int = 0, stop: Stop = never) -> Any:
        """Ask one node's ledger; raise Unreachable if it cannot answer."""
        if threading.current_thread() is threading.main_thread():  # which runs the event loop
            raise MustMove
        group = self.group.primary.group
        if group is None or member not in group.members:
            raise Unreachable("the node has left the replica group")
        request = {"call": name, "arguments": arguments, "closed_us": closed_us or self.closed_us}
        connection = self._connection(member, group.members[member].address)
        try:
            reply = connection.exchange(request, lambda: raise_if_stopped(stop))
        except BaseException:
            connection.close()
            raise
        with self._lock:
            idle = self._idle.setdefault(member, [])
            idle.append(connection)
            if len(idle) > _IDLE_MAX:
                idle.pop(0).close()
            if reply["start"] != self.start:
                self.start = reply["start"]
                self._on_new_chain()
        return reply["result"]

    def once_started(self, member: str, name: str, *arguments: object, closed_us: int = 0, stop: Stop = never) -> Any:
        """Ask one node's ledger like `at`, but wait for one that is starting, which takes a few seconds longer than its node."""
        deadline_s = time.monotonic() + _START_S
        while True:
            try:
                return self.at(member, name, *arguments, closed_us=closed_us, stop=stop)
            except Unreachable as problem:
                is_starting = NOT_RUNNING in str(problem) or AWAITS_COPY in str(problem)
                if not is_starting or time.monotonic() > deadline_s:
                    raise
            raise_if_stopped(stop)
            time.sleep(_AGAIN_S)

    def _connection(self, member: str, address: str) -> LedgerConnection:
        with self._lock:
            while self._idle.get(member):
                connection = self._idle[member].pop()
                if connection.is_open:
                    return connection
                connection.close()
        return LedgerConnection.remote(address, self._tls, self.number)

    def call(self, name: str, *arguments: object) -> Any:
        return self.at_any(name, *arguments)[1]

    def at_any(
        self, name: str, *arguments: object, closed_us: int = 0, stop: Stop = never, wait_s: float = WAIT_S
    ) -> tuple[str, Any]:
        """Return the first node that can answer, and its answer. Later rounds tick again, for a chain that has just started."""
        deadline_s = time.monotonic() + wait_s
        while True:
            self.must_have_chain()
            problems = []
            for member in self.members():
                raise_if_stopped(stop)
                try:
                    result = self.at(member, name, *arguments, closed_us=closed_us, stop=stop)
                except Unreachable as problem:
                    problems.append(f"{member}: {problem}")
                else:
                    self._preferred = member
                    return member, result
            if time.monotonic() >= deadline_s:
                raise error(
                    "NO_LEDGER", self.number, shown(closed_us or self.closed_us or time.time_ns() // 1000), "; ".join(problems)
                )
            time.sleep(_AGAIN_S)
            if closed_us:
                self.close_time(closed_us)

    def must_have_chain(self) -> None:
        if self.group.pool.keeps_chain is False:
            raise unsupported("history on a cluster whose data nodes run with --chain off")

    def refresh(self, closed_us: int = 0, stop: Stop = never, wait_s: float = WAIT_S) -> dict[str, Any]:
        """Read a ledger's status once it has sealed a time."""
        status: dict[str, Any] = self.at_any("sealed", closed_us=closed_us, stop=stop, wait_s=wait_s)[1]
        with self._lock:
            self.begins_us, self.latest_us = status["begins_us"], max(self.latest_us, status["latest_us"])
            self.closed_us = max(self.closed_us, status["closed_us"])
            self.height = status["height"]
        return status

    def close_time(self, time_us: int) -> None:
        """Commit the two ticks after which the ledgers seal a time. If they fail, the primary's own ticks follow."""
        try:
            with self._groups.admin_connection(self.number) as server:
                ask(server, tick(time_us), tick(time_us), effect=Effect.AUTOCOMMITS)
        except SqlError as problem:
            if problem.errno not in _TICK_AGAIN:
                raise

    def close_commits(self) -> int:
        """Close and return a time that is sealed only after all commits so far, even if this node's clock is behind."""
        self._groups.bridge.must_be_in_thread()
        with self._groups.admin_connection(self.number) as server:
            rows = ask(server, f"SELECT closed FROM {CLOCK} LOCK IN SHARE MODE WAIT 5")[0].rows
        time_us = max([time.time_ns() // 1000, *[int(row[0] or 0) + 1 for row in rows]])
        self.close_time(time_us)
        return time_us

    def close(self) -> None:
        with self._lock:
            for connection in [each for idle in self._idle.values() for each in idle]:
                connection.close()
            self._idle.clear()
