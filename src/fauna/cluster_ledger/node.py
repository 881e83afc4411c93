"""The state that the threads of a ledger process share, and their connections to the node's MariaDB server."""

from __future__ import annotations

import os
import ssl
import threading
import time
from dataclasses import dataclass, field
from typing import Any, Final

from fauna.cluster.chain.windows import WindowReader
from fauna.cluster.failover.gtid import position_of
from fauna.cluster.proxy.server_login import USER
from fauna.cluster_ledger.store import Store
from fauna.link.address import Address
from fauna.link.server_link import ServerLink

_SERVER_SOCKET: Final = "mariadb/socket"  # the process runs in the node's directory
STARTING: Final = "the ledger is starting"
_ROLE_S_MAX: Final = 2.0
_SETTINGS: Final = (
    "SET sql_mode = 'ALLOW_INVALID_DATES', time_zone = '+00:00', autocommit = 1, max_statement_time = 0, lock_wait_timeout = 1, "
    f"max_sort_length = 16384, sql_select_limit = {(1 << 64) - 1}, innodb_snapshot_isolation = 0, net_write_timeout = 60"
)


def connect(*, writes: bool = False) -> ServerLink:
    """Connect to the server. A writer has the clients' account, which a fenced server refuses."""
    link = ServerLink(Address(user=USER if writes else "root", read_timeout=60, unix_socket=_SERVER_SOCKET))
    try:
        link.run(_SETTINGS)
    except BaseException:
        link.close()
        raise
    return link


def value_of(link: ServerLink, query: str) -> str:
    rows = list(link.raw_rows(query))
    return (rows[0][0] or b"").decode() if rows else ""


@dataclass
class Node:
    """The shared state.

    cluster    the id that the chain names as its database; see `Group.chain_id`
    peers      the addresses of the group's other members; None until the agent has told them
    problem    why the ledger is not following, or ''
    lost       the start of the chain that this node cannot continue without a peer's file, or ''
    behind_us  the time up to which the ledger is known to have sealed everything
    sealed     is notified after each window
    promoted   is set while the agent's last request allowed writes
    """

    name: str
    cluster: str
    shard: int
    tls: ssl.SSLContext
    peers: list[str] | None = None
    store: Store | None = None
    reader: WindowReader | None = None
    problem: str = STARTING
    lost: str = ""
    behind_us: int = 0
    durable_us: int = 0
    sealed: threading.Condition = field(default_factory=threading.Condition)
    promoted: threading.Event = field(default_factory=threading.Event)
    _writes_until_s: float = 0.0

    @property
    def may_write(self) -> bool:
        return time.monotonic() < self._writes_until_s

    def supervise(self, may_write: bool, peers: list[str]) -> dict[str, Any]:
        self._writes_until_s, self.peers = time.monotonic() + _ROLE_S_MAX if may_write else 0.0, peers
        (self.promoted.set if may_write else self.promoted.clear)()
        return self.status()

    def status(self) -> dict[str, Any]:
        store, reader = self.store, self.reader
        found = {"pid": os.getpid(), "problem": self.problem, "lost": self.lost, "durable_us": self.durable_us}
        if store is None or not store.committed[0].closed_us:
            return found
        state = store.committed[0]
        return found | {
            "start": state.start, "position": state.position, "height": store.shard.height, "closed_us": state.closed_us,
            "begins_us": state.begins_us, "copying": len(state.copying),
            "latest_us": max(store.shard.time_us, reader.latest_us if reader is not None else 0),
            "lag_ms": max(time.time_ns() // 1000 - max(self.behind_us, state.closed_us), 0) // 1000,
        }  # fmt: skip

    def has_sealed(self, position: str) -> bool:
        store = self.store
        return store is not None and position_of(store.committed[0].position) >= position_of(position)

    def has_read(self, position: str) -> bool:
        reader = self.reader
        return reader is not None and position_of(str(reader.position)) >= position_of(position)
