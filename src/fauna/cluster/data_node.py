"""A running data node: the agent, its MariaDB server and its proxy."""

from __future__ import annotations

import threading
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Final

import uvloop

from fauna.cluster.agent import Agent
from fauna.cluster.chain.supervisor import LedgerSupervisor
from fauna.cluster.consistency.inspector import Inspector
from fauna.cluster.enrollment import Placement, Restored, enroll
from fauna.cluster.failover.fence import FenceState
from fauna.cluster.failover.observer import Node
from fauna.cluster.identity import NodeIdentity
from fauna.cluster.mariadb.process import Place
from fauna.cluster.mariadb.run_as import RunAs
from fauna.cluster.mariadb.server import Server
from fauna.cluster.mariadb.settings import FILE_NAME, must_be_safe, must_be_understood
from fauna.cluster.peer_client import Peers, Reply
from fauna.cluster.peer_handlers import Refused
from fauna.cluster.proxy.kill import end_statement
from fauna.cluster.proxy.listener import Proxy
from fauna.cluster.proxy.stored_version import stored_catalog_version
from fauna.cluster.tls import client_context, server_context
from fauna.cluster.topology import Member, server_id
from fauna.coordinator.protocol import Coordinator
from fauna.operating_system import raise_open_files_limit

FAILOVERS_MAX: Final = 10
_THREADS: Final = 32


@dataclass(frozen=True, slots=True)
class NodeOptions:
    """The options of `faunadb node`.

    host        the address to listen on
    advertised  the host at which other nodes reach this one, if not `host`
    port        the proxy's port; the MariaDB server uses the next one
    bootstraps  recreate the group from this node's data, because the coordinator has lost it
    chain       run a ledger
    """

    name: str
    data: Path
    certificates: Path
    host: str
    port: int
    server_port: int
    reader: bool = False
    failovers_max: int = FAILOVERS_MAX
    bootstraps: bool = False
    placement: Placement = field(default_factory=Placement)
    advertised: str = ""
    chain: bool = False


class DataNode:
    def __init__(self, options: NodeOptions, coordinator: Coordinator) -> None:
        options.placement.check()
        shard = options.placement.shard
        self._tls = server_context(options.certificates)
        node_identity = NodeIdentity(options.data, options.name, bootstraps=options.bootstraps, shard=shard)
        try:
            if (options.data / FILE_NAME).exists():
                must_be_safe(options.data / FILE_NAME)  # check before cloning starts
                must_be_understood(options.data.absolute() / FILE_NAME, RunAs.of(options.data.absolute()))
            enroll(coordinator, options.name, options.placement, node_identity, restored=Restored.read(options.data))
        except BaseException:
            node_identity.close()
            raise
        fence_state = FenceState(shard)
        place = Place(
            options.data.absolute(),
            options.host,
            options.server_port,
            server_id(options.name),
            not options.reader,
            options.certificates,
            shard,
            options.chain,
        )
        server = Server(place)
        host = options.advertised or options.host
        member = Member(f"{host}:{options.port}", f"{host}:{options.server_port}", options.reader)
        peers = Peers(options.name, client_context(options.certificates), shard)
        self.agent = Agent(
            Node(options.name, member, options.failovers_max, node_identity), server, coordinator, fence_state, peers
        )
        self._options = options
        self._inspector = Inspector(server.sql)
        self._identity = node_identity
        self._threads = ThreadPoolExecutor(_THREADS, "proxy")
        kill = partial(end_statement, server.sql)
        self._proxy = Proxy(
            fence_state, self._answer, self.agent.handlers.copy, kill, lambda: server.process.socket,
            partial(stored_catalog_version, server.sql), self._threads,
        )  # fmt: skip
        self._ledger: LedgerSupervisor | None = None
        if options.chain:
            self._ledger = ledger = LedgerSupervisor(options.name, server, fence_state, self.agent.seen_group)
            self._proxy.ledger_socket = ledger.socket
            self.agent.handlers.ledger_status = lambda: ledger.status
        self._loop = uvloop.new_event_loop()

    def run(self) -> None:
        """Run until the agent is stopped. The server process ends when the calling thread does."""
        raise_open_files_limit()  # each session has two sockets
        self._loop.run_until_complete(self._proxy.open(self._options.host, self._options.port, self._tls))
        serving = threading.Thread(target=self._loop.run_forever, name="proxy", daemon=True)
        serving.start()
        self.agent.dismiss_sessions = lambda: self._call(self._proxy.dismiss_sessions)
        self.agent.is_quiet = lambda: self._proxy.quiet
        self.agent.end_sessions = lambda: self._call(self._proxy.end_sessions)
        if self._ledger is not None:
            self._ledger.start()
        try:
            self.agent.run()
        finally:
            if self._ledger is not None:
                self._ledger.close()
            self._call(self._proxy.close)
            self._loop.call_soon_threadsafe(self._loop.stop)
            serving.join()
            self._threads.shutdown(wait=False, cancel_futures=True)
            self._identity.close()

    def _answer(self, question: Reply) -> Reply:
        """Answer a request from another agent or from an operator's command."""
        if question.get("to", self._options.name) != self._options.name:  # its reply would count as another node's
            raise Refused(
                f"a request for node '{question['to']}' reached node '{self._options.name}', which now uses that node's address"
            )
        return self._inspector(question) if question.get("ask") == "inspect" else self.agent.handlers(question)

    def _call(self, do: object) -> None:
        self._loop.call_soon_threadsafe(do)  # type: ignore[arg-type]
