"""A query node: the front ends of a server, backed by replica groups of MariaDB servers that store the data.

The node's own database holds accounts but no rows, and can be rebuilt at any time.
"""

from __future__ import annotations

import asyncio
import contextlib
import signal
import ssl
from collections.abc import Sequence
from contextlib import closing
from dataclasses import replace
from functools import partial
from pathlib import Path

import uvloop

from fauna import background
from fauna.backup.cluster.served import ServedCluster
from fauna.catalog import inet6
from fauna.cluster.topology import host_and_port
from fauna.coordinator.protocol import Coordinator
from fauna.directories.occupied import holds_database, must_be_writable, must_hold_no_other_database
from fauna.directories.roles import mark_cache
from fauna.errors import FaunaError
from fauna.router.audit_table import ClusterAuditTable
from fauna.router.backend.connection import BackendClosed
from fauna.router.backend.pool import Pool
from fauna.router.backend.primary_status import PrimaryStatus
from fauna.router.backend.replicas import Replicas
from fauna.router.commands import RouterCommands
from fauna.router.http_session import CAPABILITIES, RouterHttpSession
from fauna.router.metadata.accounts import GroupAccounts
from fauna.router.metadata.catalog import GroupCatalog
from fauna.router.metadata.catalog_store import CatalogStore
from fauna.router.metadata.global_variables import GroupSettings
from fauna.router.metadata.kills import IDS_PER_NODE
from fauna.router.metadata.poller import Watch
from fauna.router.metadata.registration import Registration
from fauna.router.node_services import NodeServices
from fauna.router.pass_through import PassThrough
from fauna.router.route_cache import Routes
from fauna.router.session import RouterSession, Shared
from fauna.router.shards.groups import ShardGroups
from fauna.router.shards.mover import ClusterMover
from fauna.router.verdicts import Verdicts
from fauna.rowstore.direct_writes import DirectPlans
from fauna.scheduler.ports import Ports, advertised_address
from fauna.server.initial_sql import InitialSql, scripts_in
from fauna.server.initial_sql_mark import ClusterMark
from fauna.server.monitors import QueryNodeMonitor
from fauna.server.standalone import describe_ports, first_start, prepare_process
from fauna.server.web_front_end import Membership, start_web
from fauna.session.audit.rules import rules_of
from fauna.session.client_info import ClientInfo
from fauna.session.cluster_ddl import run_on_cluster
from fauna.session.events.scheduler import EventScheduler
from fauna.session.instance.instance import Instance, start_archiving, start_auditing, started_witness
from fauna.session.long_planning import supervise_planning
from fauna.session.privileges.visible_changes import VisibleChanges
from fauna.session.server_ddl import configured_ddl
from fauna.session.session import Session
from fauna.session.variable_definitions import SERVER_VERSION
from fauna.settings import Settings
from fauna.sql.functions.information import number_short_uuids
from fauna.upgrade.query_cache import claim_existing, drop_local_copies
from fauna.wire.connection import Connection
from fauna.wire.instance_backend import InstanceBackend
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
_SHUTDOWN_S_MAX = 20.0  # a query node stores nothing, and the data nodes resolve its open transactions
_LAST_BACKUP_S_MAX = 15.0  # leaves time for the rest of a shutdown
_CONFIRM_S_MAX = 1.0
_CATCH_UP_S_MAX = 5.0  # longer, because the primary has answered and loading accounts syncs the disk


class _Backend(InstanceBackend):
    def __init__(self, instance: Instance, pool: Pool) -> None:
        super().__init__(instance)
        self._pool = pool

    async def look_up(self, user: str, host: str) -> None:
        """Load the latest accounts and databases before a login.  Without a primary, those known here decide."""
        with contextlib.suppress(TimeoutError, FaunaError, BackendClosed):
            if self._pool.is_connected:
                catalog = self._pool.catalog
                version = await asyncio.wait_for(asyncio.shield(catalog.at_proxy()), _CONFIRM_S_MAX)
                await asyncio.wait_for(asyncio.shield(catalog.catch_up(version)), _CATCH_UP_S_MAX)
        host_name = super().look_up(user, host)
        if host_name is not None:
            await host_name

    def change_source(self, user: str, host: str) -> VisibleChanges | None:
        return super().change_source(user, host) if self._pool.keeps_chain else None


def serve(
    settings: Settings, coordinator: Coordinator, name: str, tls: ssl.SSLContext | None, members: Sequence[tuple[str, int]] = ()
) -> int:
    """Serve until SIGTERM or SIGINT; return 0 after a clean shutdown. `members` are the coordinator's servers."""
    # A planned statement keeps its thread while it waits for a row lock, and the lock's holder needs one too.
    settings = replace(settings, worker_threads=max(settings.worker_threads, settings.max_connections))
    prepare_process(settings)
    supervise_planning()
    inet6.follow_mariadb()
    with contextlib.closing(Ports.take(settings)) as ports:
        _claim_if_new(settings.data)
        # Checkpoints, auditing and archiving concern the cluster, not the node's own database, so they start later.
        own = replace(settings, checkpoint_target="", server_audit_logging=False, archive_target="")
        instance = Instance.open(settings.data, own, as_cache=True)
        instance.variables.set("server_audit_logging", int(settings.server_audit_logging))
        instance.variables.values["query_node"] = True
        instance.backups.subject = ServedCluster(coordinator, tls, instance.storage.directory.path)
        try:
            uvloop.run(_serve(instance, settings, ports, coordinator, name, tls, members))
        finally:
            instance.close()
    return 0


async def _serve(
    instance: Instance, settings: Settings, ports: Ports, coordinator: Coordinator, name: str, tls: ssl.SSLContext | None,
    coordinators: Sequence[tuple[str, int]],
) -> None:  # fmt: skip
    scripts, mark = scripts_in(settings.init_sql), ClusterMark(coordinator, name)
    shards = ShardGroups(coordinator, name, tls, instance)
    await shards.connect(1)  # first, so that a node that is cut off from the primary can finish starting
    first = shards.groups[0]
    primary, pool, control, kills = first.primary, first.pool, first.control, first.target.kills
    stored = CatalogStore(control)
    await stored.create()
    accounts = GroupAccounts(control, instance.accounts)
    await claim_existing(instance, control, accounts)
    if not await stored.is_imported() and (count := await asyncio.to_thread(shards.available)) > 1:
        await shards.create_tables(count)
    catalog = GroupCatalog(instance, pool, accounts, shards)
    await asyncio.to_thread(drop_local_copies, instance)
    await accounts.start()
    globals_ = GroupSettings(control, instance.variables)
    await globals_.start()
    initial = await asyncio.to_thread(InitialSql, instance, scripts, mark)
    await asyncio.to_thread(first_start, instance, settings)
    await asyncio.to_thread(catalog.start)
    await kills.start(name)
    node_number = kills.ids.start // IDS_PER_NODE
    number_short_uuids(node_number)
    replicas = Replicas(primary, pool, control, name, tls)
    status = PrimaryStatus(control, instance.sessions.counters)
    shared = Shared(Routes(), PassThrough(), Verdicts(), kills, replicas, status, set(), shards, DirectPlans())
    mover = ClusterMover(shards, catalog.changing_slots)
    instance.node = services = NodeServices(instance, shards, globals_, mover)
    catalog.publisher.await_copies = services.chain.await_copies
    if settings.checkpoint_target and settings.checkpoint_interval:
        instance.witness = started_witness(settings, instance.checkpoints)
    instance.audit.table = ClusterAuditTable(instance, node_number)
    await asyncio.to_thread(_store_retention, instance, settings.history_retention)
    await asyncio.to_thread(start_auditing, instance.audit, instance.variables)
    globals_.on_change = lambda: instance.audit.apply(rules_of(instance.variables.values))

    def commands_of(connection: Connection, session: Session, capabilities: int) -> RouterCommands:
        backend_flags = capabilities & _TAKEN_ON | CLIENT_MULTI_STATEMENTS | CLIENT_MULTI_RESULTS
        return RouterCommands(connection, session, capabilities, RouterSession(session, backend_flags, shared))

    def open_session(client: ClientInfo, *, as_text: bool = False) -> RouterHttpSession:
        session = backend.open_session(client)
        return RouterHttpSession(session, RouterSession(session, CAPABILITIES, shared), as_text=as_text)

    backend = _Backend(instance, pool)
    server = WireServer(backend, settings, commands_of, kills.ids, lambda number: instance.sessions.owner(number) is not None)
    with contextlib.closing(mark):
        await initial.run_in_thread(open_session, server.new_connection_id())
    if settings.archive_target:
        start_archiving(settings, instance.backups)
    await server.start(ports.mysql, ports.local)
    instance.read_certificate = server.keys.tls.renew
    https, monitor = ports.https, QueryNodeMonitor(instance, shards)
    membership = Membership(coordinator, coordinators, name, tls, partial(open_session, as_text=True))
    web = await start_web(instance, backend, server, https, open_session, monitor, membership) if https is not None else None
    stopping = asyncio.Event()
    for number in (signal.SIGTERM, signal.SIGINT):
        asyncio.get_running_loop().add_signal_handler(number, stopping.set)
    watch = Watch(control, pool, accounts, globals_, catalog.cache, kills)
    EventScheduler(instance, server.new_connection_id)  # KILL finds a session's node by its id
    members = primary.group.members.values() if primary.group is not None else ()
    host, port = settings.advertised or (settings.host, None)
    address = await asyncio.to_thread(
        advertised_address, host, port or server.port, [host_and_port(member.address) for member in members]
    )
    presence = Registration(
        coordinator, name, address, lambda: (len(instance.sessions), instance.variables.values["max_connections"])
    )
    works = [presence.run(), watch.run(), catalog.run(), mover.run(), services.chain.watch()]
    going_on = [background.start_task(work, getattr(work, "__qualname__", "of the query node")) for work in works]
    where = describe_ports(settings.host, server, web)
    print(f"faunadb {SERVER_VERSION}: ready for connections on {where}, query node {name}", flush=True)
    await stopping.wait()
    background.begin_shutdown()
    background.exit_after(_SHUTDOWN_S_MAX, "the data nodes or the coordinator do not answer")
    await asyncio.gather(server.shutdown(), *([web.shutdown()] if web is not None else []))
    await asyncio.to_thread(instance.audit.close)
    for task in going_on:
        task.cancel()
    await mover.close()
    await asyncio.to_thread(instance.event_runs.close)
    instance.event_runs.close = lambda: None
    await asyncio.to_thread(instance.backups.close, _LAST_BACKUP_S_MAX)
    catalog.close()
    await replicas.close()
    await shards.close()
    with contextlib.suppress(FaunaError):  # on failure the lease expires by itself
        await asyncio.to_thread(presence.end)


def _claim_if_new(path: Path) -> None:
    """Mark a directory that has no database yet."""
    if not holds_database(path):
        must_be_writable(path)
        must_hold_no_other_database(path)
        mark_cache(path)


def _store_retention(instance: Instance, retention: str) -> None:
    if text := configured_ddl(instance.storage.catalog, retention):
        with closing(Session(instance, ClientInfo(0, "root", "localhost", None))) as session:
            session.current_scope()
            session.new_context(storing=True)
            run_on_cluster(session, text)
