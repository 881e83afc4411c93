"""Handlers for requests from other agents: fence, follow and confirm from a primary, and clone from a new member."""

from __future__ import annotations

import logging
import shutil
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any, Final

from fauna.cluster.failover.fence import FenceState
from fauna.cluster.failover.leader_election import LEASE_S
from fauna.cluster.mariadb.archiving import close_time, idle_until
from fauna.cluster.mariadb.backup_sender import send
from fauna.cluster.mariadb.clone import take
from fauna.cluster.mariadb.commit_pause import CommitPause
from fauna.cluster.mariadb.progress import RELAY_LOG, end_of_log
from fauna.cluster.mariadb.server import Server
from fauna.cluster.mariadb.sql import ServerFailed
from fauna.errors import FaunaError
from fauna.operating_system import boottime_s
from fauna.settings import VERSION

log = logging.getLogger("fauna")
Reply = dict[str, Any]
_CONTROL_LOCK_S_MAX: Final = 5.0
_ACKNOWLEDGED_S_MAX: Final = 10.0


class Refused(FaunaError):
    """A request that is refused at this time or from this peer."""


def replica_user(name: str) -> str:
    """Return a node's replication account. Each node has its own, so that it can be locked out separately."""
    return f"replica_{name}"[:80]


class Promises:
    """The promises made to a primary. While one is valid, this agent neither requests the lease nor helps another node take
    over.

    seen  the highest epoch that any peer has presented; a peer with a lower one has been replaced
    """

    def __init__(self) -> None:
        self.seen = 0
        self.until_s = 0.0
        self.node = ""
        self.standing = False
        self._lock = threading.Lock()

    def confirm(self, node: str, epoch: int) -> None:
        with self._lock:
            if self.standing or epoch < self.seen or (node != self.node and boottime_s() < self.until_s):
                raise Refused(
                    f"cannot confirm '{node}' as primary in epoch {epoch}: the latest epoch known to this node is {self.seen}"
                )
            self.seen, self.node, self.until_s = epoch, node, boottime_s() + LEASE_S

    def may_acquire_lease(self) -> bool:
        """Return whether no promise is valid. If so, refuse confirmations until `note_lease` is called."""
        with self._lock:
            self.standing = boottime_s() >= self.until_s
            return self.standing

    def note_lease(self, epoch: int) -> None:
        """Record the epoch of the lease that this node acquired, or 0 if it got none."""
        with self._lock:
            self.seen = max(self.seen, epoch)
            self.standing = epoch > 0

    def obey(self, node: str, epoch: int) -> None:
        with self._lock:
            if epoch < self.seen:
                raise Refused(f"epoch {epoch} of '{node}' is outdated: the latest epoch known to this node is {self.seen}")
            if node != self.node and boottime_s() < self.until_s:
                raise Refused(
                    f"this node's confirmation of '{self.node}' as primary is valid for another "
                    f"{self.until_s - boottime_s():.1f} s"
                )
            self.seen, self.node = epoch, node  # an earlier confirmation of the same node stays valid


class PeerHandlers:
    """The dispatcher for requests from other agents.

    is_primary  returns whether this node holds the lease, in which case it refuses other nodes' commands
    complete    returns whether its server also has every acknowledged commit
    leave       shuts the agent down cleanly
    changed     records a role change: its kind, what this node did, and why
    """

    def __init__(
        self,
        server: Server,
        fence_state: FenceState,
        promises: Promises,
        is_primary: Callable[[], bool],
        complete: Callable[[], bool],
        leave: Callable[[], None],
        changed: Callable[[str, str, str], None],
    ) -> None:
        self._server = server
        self.ledger_status: Callable[[], Reply | None] = lambda: None
        self._fence_state = fence_state
        self._promises = promises
        self._is_primary = is_primary
        self._complete = complete
        self._leave = leave
        self._changed = changed
        self._pause = CommitPause(server.sql)

    def __call__(self, question: Reply) -> Reply:
        self._check_shard(question)
        if "status" in question:
            return self.status()
        node = str(question["node"])
        answer = {
            "close_time": self._close_time,
            "confirm": self._confirm,
            "fence": self._fence,
            "follow": self._follow,
            "idle_until": self._idle_until,
            "pause_commits": self._pause_commits,
            "resume_commits": self._resume_commits,
            "received": self._received,
            "remove": self._remove,
            "restart": self._restart,
        }.get(question["ask"])
        if answer is None:
            raise Refused(f"unknown request '{question['ask']}': this agent and '{node}' run different versions of FaunaDB")
        return answer(node, question)

    def _check_shard(self, question: Reply) -> None:
        if "shard" in question:
            self._fence_state.check_shard(int(question["shard"]))

    def status(self) -> Reply:
        fence_state, process = self._fence_state, self._server.process
        found: Reply = {
            "role": "primary" if fence_state.is_primary else "replica",
            "shard": fence_state.shard,
            "epoch": fence_state.epoch,
            "lag_ms": None,
            "pid": process.pid,
            "port": process.place.port,
            "gtid": "",
            "open": fence_state.open,
            "utc_us": time.time_ns() // 1000,
            "faunadb": VERSION,
            "mariadb": None,
            "free_bytes": shutil.disk_usage(self._server.process.place.directory).free,
            "ledger": self.ledger_status(),
        }
        if process.running:
            try:
                logged, applied = self._server.sql.positions()
                found |= {"gtid": logged or applied, "lag_ms": 0 if fence_state.is_primary else self._server.lag_ms()}
                found["source"] = self._server.source()
                found["mariadb"] = self._server.sql.run("SELECT VERSION() AS version")[0]["version"]
            except ServerFailed as problem:
                found["problem"] = str(problem)
        return found

    def _received(self, node: str, question: Reply) -> Reply:
        """Return the end of the relay log. This uses no SQL, which may block while the server syncs that log."""
        process = self._server.process
        return {"end": end_of_log(process.place.data, RELAY_LOG) if process.running else ""}

    def _confirm(self, node: str, question: Reply) -> Reply:
        if self._is_primary():
            raise Refused("this node is the primary")
        self._promises.confirm(node, int(question["epoch"]))
        return {}

    def _fence(self, node: str, question: Reply) -> Reply:
        """Stop this server from acknowledging commits and accepting writes, and return its position."""
        if self._is_primary():
            raise Refused("this node is the primary")
        self._promises.obey(node, int(question["epoch"]))
        position = self.fence()
        self._changed("fencing", "stopped acknowledging commits", f"{node} is taking over as primary")
        return {"position": position}

    def fence(self) -> int:
        with _LockedServer(self._server) as server:
            if not server.process.running:
                raise Refused("this node's server is not running, so it cannot report its position")
            self._fence_state.shut()
            server.shut()
            server.sql.end_reads()
            return server.stop_receiving()

    def _follow(self, node: str, question: Reply) -> Reply:
        self._promises.obey(node, int(question["epoch"]))
        with _LockedServer(self._server) as server:
            if server.follow(str(question["address"]), str(question["user"])):
                self._changed("reattach", f"now replicates from {node}", "that node is taking over as primary")
        return {}

    def _restart(self, node: str, question: Reply) -> Reply:
        """Exit, so that the service manager restarts the agent with the installed version."""
        if self._is_primary():
            raise Refused("this node is the primary: switch to another node first (faunadb cluster switchover)")
        log.info("restarting at the request of '%s'", node)
        self._leave()
        return {}

    def _must_be_primary(self) -> None:
        if not self._fence_state.open or not self._fence_state.is_primary:
            raise Refused("this node is not the primary")

    def _close_time(self, node: str, question: Reply) -> Reply:
        self._must_be_primary()
        close_time(self._server, int(question["at_us"]))
        return {}

    def _idle_until(self, node: str, question: Reply) -> Reply:
        return {"gtid": idle_until(self._server, str(question["since"]), str(question["has"]))}

    def _pause_commits(self, node: str, question: Reply) -> Reply:
        self._must_be_primary()
        return {"gtid": self._pause.begin()}

    def _resume_commits(self, node: str, question: Reply) -> Reply:
        gtid = self._pause.end()
        self._must_be_primary()
        return {"gtid": gtid}

    def _remove(self, node: str, question: Reply) -> Reply:
        """Lock a member out of replication, and ensure that a remaining replica has every commit that it acknowledged."""
        self._must_be_primary()
        user, sql = replica_user(str(question["member"])), self._server.sql
        sql.run(f"DROP USER IF EXISTS '{user}'@'%'")
        for row in sql.run("SHOW PROCESSLIST"):
            if row["User"] == user:
                sql.run(f"KILL {int(row['Id'])}")
        sql.commit_pulse(_ACKNOWLEDGED_S_MAX)
        return {}

    def copy(self, question: Reply) -> Iterator[bytes]:
        """Stream the server's files for a backup, or for a new member together with its replication account."""
        self._check_shard(question)
        if "backup" in question:
            return send(self._server, str(question["backup"]), str(question["has"]))
        if not self._complete():
            raise Refused("this node is not the primary")
        return take(self._server.process, self._server.sql, lambda: self.admit(str(question["node"])))

    def admit(self, node: str) -> None:
        """Create a node's replication account unless it exists. Only a writable server creates one."""
        user = replica_user(node)
        if self._server.sql.run(f"SELECT 1 AS known FROM mysql.user WHERE User = '{user}'"):
            return
        secured = "REQUIRE X509" if self._server.process.place.certificates is not None else ""
        self._server.sql.run(
            f"CREATE USER IF NOT EXISTS '{user}'@'%' IDENTIFIED BY '' {secured}",
            f"GRANT REPLICATION SLAVE ON *.* TO '{user}'@'%'",
        )


class _LockedServer:
    """A context manager that locks the server, or refuses the request if the agent holds the lock for too long."""

    def __init__(self, server: Server) -> None:
        self._server = server

    def __enter__(self) -> Server:
        if not self._server.control_lock.acquire(timeout=_CONTROL_LOCK_S_MAX):
            raise Refused("this agent is busy with another operation on its MariaDB server")
        return self._server

    def __exit__(self, *_: object) -> None:
        self._server.control_lock.release()
