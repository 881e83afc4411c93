"""A query node: the front ends of a server, backed by a replica group of MariaDB servers that stores the data.

The node's own database holds accounts but no rows, and can be rebuilt at any time.
"""

from __future__ import annotations

import asyncio
import contextlib
import signal
import ssl
from dataclasses import replace
from functools import partial

import uvloop

from fauna import background
from fauna.cluster.topology import host_and_port
from fauna.coordinator.protocol import Coordinator
from fauna.errors import FaunaError
from fauna.router.backend.connection import BackendClosed
from fauna.router.backend.discovery import Primary
from fauna.router.backend.pool import Pool
from fauna.router.backend.primary_status import PrimaryStatus
from fauna.router.backend.reachability import Reachability
from fauna.router.backend.replicas import Replicas
from fauna.router.commands import RouterCommands
from fauna.router.http_session import CAPABILITIES, RouterHttpSession
from fauna.router.metadata.accounts import GroupAccounts
from fauna.router.metadata.catalog import GroupCatalog, drop_local_copies
from fauna.router.metadata.connection import ControlConnection
from fauna.router.metadata.global_variables import GroupSettings
from fauna.router.metadata.kills import Kills
from fauna.router.metadata.poller import Watch
from fauna.router.metadata.registration import Registration, old_query_nodes
from fauna.router.pass_through import PassThrough
from fauna.router.route_cache import Routes
from fauna.router.row_link import NodeServices
from fauna.router.session import RouterSession, Shared
from fauna.server.monitors import QueryNodeMonitor
from fauna.server.standalone import Backend, describe_ports, first_start, prepare_process, start_web
from fauna.serving.ports import Ports, advertised_address
from fauna.session.client_info import ClientInfo
from fauna.session.events.scheduler import EventScheduler
from fauna.session.instance.instance import Instance
from fauna.session.long_planning import supervise_planning
from fauna.session.privileges.visible_changes import VisibleChanges
from fauna.session.session import Session
from fauna.session.variables import SERVER_VERSION
from fauna.settings import Settings
from fauna.wire.connection import Connection
from fauna.wire.protocol import (
    CLIENT_DEPRECATE_EOF,
    CLIENT_FOUND_ROWS,
    CLIENT_IGNORE_SPACE,
    CLIENT_LOCAL_FILES,
    CLIENT_MULTI_RESULTS,
    CLIENT_MULTI_STATEMENTS,
    CLIENT_PS_MULTI_RESULTS,
    CLIENT_SESSION_TRACK,
    MARIADB_CLIENT_EXTENDED_METADATA,
    MARIADB_CLIENT_STMT_BULK_OPERATIONS,
)
from fauna.wire.server import WireServer

# The client capability flags that affect how the server replies.
_TAKEN_ON = (
    CLIENT_FOUND_ROWS | CLIENT_IGNORE_SPACE | CLIENT_LOCAL_FILES | CLIENT_MULTI_RESULTS | CLIENT_PS_MULTI_RESULTS
    | CLIENT_SESSION_TRACK | CLIENT_DEPRECATE_EOF | MARIADB_CLIENT_STMT_BULK_OPERATIONS | MARIADB_CLIENT_EXTENDED_METADATA
)  # fmt: skip
SHARED_MAX = 64
WAIT_S = 30.0
_CONFIRM_S_MAX = 1.0


class _Backend(Backend):
    def __init__(self, instance: Instance, pool: Pool) -> None:
        super().__init__(instance)
        self._pool = pool

    async def look_up(self, user: str, host: str) -> None:
        """Load the latest accounts and databases before a login.  Without a primary, those known here decide."""
        with contextlib.suppress(TimeoutError, FaunaError, BackendClosed):
            if self._pool.is_connected:
                await asyncio.wait_for(asyncio.shield(self._pool.catalog.confirm()), _CONFIRM_S_MAX)
        host_name = super().look_up(user, host)
        if host_name is not None:
            await host_name

    def change_source(self, user: str, host: str) -> VisibleChanges | None:
        """Return None: a query node's own chain holds only its accounts."""
        return None


def serve(settings: Settings, coordinator: Coordinator, name: str, tls: ssl.SSLContext | None) -> int:
    """Serve until SIGTERM or SIGINT; return 0 after a clean shutdown."""
    # A planned statement keeps its thread while it waits for a row lock, and the lock's holder needs one too.
    settings = replace(settings, worker_threads=max(settings.worker_threads, settings.max_connections))
    prepare_process(settings)
    supervise_planning()
    with contextlib.closing(Ports.take(settings)) as ports:
        instance = Instance.open(settings.data, settings)
        try:
            uvloop.run(_serve(instance, settings, ports, coordinator, name, tls))
        finally:
            instance.close()
    return 0


async def _serve(
    instance: Instance, settings: Settings, ports: Ports, coordinator: Coordinator, name: str, tls: ssl.SSLContext | None
) -> None:
    primary = Primary(coordinator)
    await primary.start()
    pool = Pool(primary, name, tls, SHARED_MAX, WAIT_S)
    # Started first, so that a node that is cut off from the primary can finish starting.
    reachability = Reachability(coordinator, primary, name, tls, lambda: pool.is_connected)
    going_on = [background.start_task(reachability.run(), "reachability")]
    control = ControlConnection(pool)
    accounts = GroupAccounts(control, instance.accounts)
    catalog = GroupCatalog(instance, pool, accounts, partial(old_query_nodes, coordinator, name))
    await asyncio.to_thread(drop_local_copies, instance)
    await catalog.stored.create()
    await accounts.start()
    globals_ = GroupSettings(control, instance.variables)
    await globals_.start()
    await asyncio.to_thread(first_start, instance, settings)
    await asyncio.to_thread(catalog.start)
    kills = Kills(control, instance.sessions)
    await kills.start(name)
    replicas = Replicas(primary, pool, control, name, tls)
    status = PrimaryStatus(control, instance.sessions.counters)
    shared = Shared(Routes(), PassThrough(), kills, replicas, status, set())
    instance.node = NodeServices(instance, pool, kills, globals_)

    def commands_of(connection: Connection, session: Session, capabilities: int) -> RouterCommands:
        there = capabilities & _TAKEN_ON | CLIENT_MULTI_STATEMENTS | CLIENT_MULTI_RESULTS
        return RouterCommands(connection, session, capabilities, RouterSession(session, there, shared))

    def open_session(client: ClientInfo) -> RouterHttpSession:
        session = backend.open_session(client)
        return RouterHttpSession(session, RouterSession(session, CAPABILITIES, shared))

    backend = _Backend(instance, pool)
    server = WireServer(backend, settings, commands_of, kills.ids)
    await server.start(ports.mysql)
    instance.read_certificate = server.keys.tls.renew
    https, monitor = ports.https, QueryNodeMonitor(instance, primary, pool)
    web = await start_web(backend, settings, server, https, open_session, monitor) if https is not None else None
    stopping = asyncio.Event()
    for number in (signal.SIGTERM, signal.SIGINT):
        asyncio.get_running_loop().add_signal_handler(number, stopping.set)
    watch = Watch(control, pool, accounts, globals_, catalog.cache, kills)
    EventScheduler(instance)
    members = primary.group.members.values() if primary.group is not None else ()
    address = await asyncio.to_thread(
        advertised_address, settings.host, server.port, [host_and_port(member.address) for member in members]
    )
    presence = Registration(
        coordinator, name, address, lambda: (len(instance.sessions), instance.variables.values["max_connections"])
    )
    works = (presence.run(), pool.close_former_primary(), pool.reclaim_idle(), watch.run(), catalog.run())
    going_on += [background.start_task(work, getattr(work, "__qualname__", "of the query node")) for work in works]
    where = describe_ports(settings.host, server, web)
    print(f"faunadb {SERVER_VERSION}: ready for connections on {where}, query node {name}", flush=True)
    await stopping.wait()
    background.begin_shutdown()
    await asyncio.gather(server.shutdown(), *([web.shutdown()] if web is not None else []))
    for task in going_on:
        task.cancel()
    await asyncio.to_thread(instance.event_runs.close)
    instance.event_runs.close = lambda: None
    catalog.close()
    control.close()
    await pool.close()
    await replicas.close()
    await primary.close()
    with contextlib.suppress(FaunaError):  # on failure the lease expires by itself
        await asyncio.to_thread(presence.end)
