"""A standalone server: the MySQL protocol and HTTPS front ends on an open instance.

`serve(settings)` serves a database; `follow(settings, address)` serves a copy that follows another server.
"""

from __future__ import annotations

import asyncio
import contextlib
import gc
import logging
import os
import shutil
import signal
import sys
from collections.abc import Coroutine, Mapping, Sequence
from typing import TYPE_CHECKING, Any

import uvloop

from fauna import background
from fauna.access.accounts import new_password
from fauna.access.acl import StoredAccount
from fauna.access.change_stream_privileges import required_for_stream
from fauna.access.denied_errors import Who, must_hold
from fauna.access.hosts import LOCALHOST
from fauna.access.login_delays import LoginDelays
from fauna.access.password_cache import PasswordCache
from fauna.errors import SqlError, error
from fauna.execute.engine import open_directory
from fauna.link.address import Address
from fauna.nodes import replace
from fauna.operating_system import raise_open_files_limit
from fauna.printable import start_logging
from fauna.scheduler.memory import allow_deep_calls, pin_mmap_threshold
from fauna.scheduler.ports import Ports
from fauna.server.initial_sql import FileMark, InitialSql, scripts_in
from fauna.server.monitors import ServerMonitor
from fauna.server.secret_files import check_secret_files, environment_warnings
from fauna.session.client_info import ClientInfo
from fauna.session.events.scheduler import EventScheduler
from fauna.session.instance.instance import Instance
from fauna.session.lifecycle import OBSERVERS
from fauna.session.long_planning import supervise_planning
from fauna.session.privileges.account_rules import is_expired, refusal
from fauna.session.privileges.visible_changes import VisibleChanges
from fauna.session.session import Session
from fauna.session.state import status_of
from fauna.session.status import statement_timing
from fauna.session.status.global_counters import Counters
from fauna.session.variable_definitions import SERVER_VERSION
from fauna.settings import Settings
from fauna.shard.data_directory import LOCK_FILE
from fauna.shard.full_disk import report_full_disk
from fauna.upgrade.definitions import advice

if TYPE_CHECKING:
    from fauna.ledger.ledger import Options
    from fauna.web.server import WebServer
    from fauna.wire.server import WireServer

log = logging.getLogger("fauna")


class Backend:
    """The instance as the front ends see it (`wire.backend`, `web.server`)."""

    def __init__(self, instance: Instance) -> None:
        self._instance = instance
        self.server_version = SERVER_VERSION
        self.counters: Counters = instance.sessions.counters
        self.known_passwords: PasswordCache = instance.accounts.known
        self.login_delays: LoginDelays = instance.accounts.delays

    @property
    def status(self) -> int:
        return status_of(self._instance.variables.values)

    def variables(self) -> Mapping[str, Any]:
        """Return the current values of the global variables."""
        return self._instance.variables.values

    @property
    def files_per_snapshot(self) -> int:
        """Return how many open files a client's snapshot may need: the database file and the WAL of each shard."""
        return 2 * len(self._instance.storage.shards)

    def look_up(self, user: str, host: str) -> Coroutine[Any, Any, None] | None:
        """Return a host name lookup to await before calling `account`, or None if none is needed.

        The lookup is done if any account's host is a name, so its timing does not reveal which account that is.
        """
        accounts = self._instance.accounts
        if host == LOCALHOST or not accounts.acl.names_hosts or accounts.host_names.is_known(host):
            return None
        return accounts.host_names.learn(host)

    def account(self, user: str, host: str) -> StoredAccount | None:
        """Return the account, or None if it is unknown or has no password. Raise error 3955 or 4150 if it is blocked."""
        accounts = self._instance.accounts
        found = accounts.find(user, host)
        if found is None or not found.authentication_string:
            return None
        refused = accounts.blocked.refusal(accounts.acl, found, host, int(self._instance.variables.values["max_password_errors"]))
        if refused is not None:
            self.refused(user, host, refused)
            raise refused
        return found

    def open_session(self, client: ClientInfo) -> Session:
        """Open a session for an authenticated client; raise an error if the account may not connect now."""
        try:
            account = self._proved(client)
            self._instance.sessions.admission.admit(account, client, self._instance.sessions.count_of)
            session = Session(self._instance, replace(client, account=account.name))
        except SqlError as problem:
            self.refused(client.user, client.host, problem)
            raise
        self._instance.audit.connected(client.user, client.host, client.connection_id)
        return session

    def must_admit(self, client: ClientInfo) -> None:
        """Apply the admission checks to an authenticated client that needs no session."""
        refused = refusal(self._proved(client), client)
        if refused is not None:
            raise refused

    def must_read_changes(self, user: str, host: str, tables: Sequence[str]) -> None:
        """Raise an error unless the user may read these tables' changes. It is called repeatedly during a stream."""
        acl = self._instance.accounts.acl
        account = self._instance.accounts.find(user, host)
        if account is None:
            raise error("ACCESS_DENIED", user, host, "YES")
        if is_expired(account.document.options):
            raise error("MUST_CHANGE_PASSWORD")
        granted_privileges = acl.granted_privileges(account.name, account.document.default_role)
        must_hold(granted_privileges, required_for_stream(tables), Who(account.name, host))

    def _proved(self, client: ClientInfo) -> StoredAccount:
        """Return the client's account; raise error 1045 if it was dropped after the client authenticated."""
        accounts = self._instance.accounts
        found = accounts.acl.accounts.get(client.account) if client.account else accounts.find(client.user, client.host)
        if found is None:
            raise error("ACCESS_DENIED", client.user, client.host, "YES")
        return found

    def came(self, user: str, host: str) -> None:
        """Audit the connection of a client that reads a change stream over HTTPS."""
        self._instance.audit.connected(user, host, 0)

    def refused(self, user: str, host: str, problem: SqlError) -> None:
        """Audit a failed login."""
        self._instance.audit.refused(user, host, problem.errno)

    def change_source(self, user: str, host: str) -> VisibleChanges | None:
        chain = self._instance.chain
        return VisibleChanges(self._instance, chain.changes, user, host) if chain is not None else None


def serve(settings: Settings) -> int:
    """Serve the MySQL protocol and HTTPS until SIGTERM or SIGINT; return 0 after a clean shutdown."""
    prepare_process(settings)
    scripts = scripts_in(settings.init_sql)
    # Bind the ports first: otherwise a start that fails on a port would already have generated and shown the root password.
    with report_full_disk(settings.data), contextlib.closing(Ports.take(settings)) as ports:
        instance = Instance.open(settings.data, settings)
        try:
            initial = InitialSql(instance, scripts, FileMark(settings.data))
            first_start(instance, settings)
            _log_outdated_tables(instance)
            initial.run(Backend(instance).open_session, 1)
            EventScheduler(instance)
        except BaseException:
            instance.close()
            raise
        return serve_instance(instance, settings, ports)


def _log_outdated_tables(instance: Instance) -> None:
    with contextlib.closing(Session(instance, ClientInfo(0, "root", "localhost", None))) as session:
        for each in advice(session, list(instance.storage.catalog.tables())):
            log.warning("%s", each)


def follow(settings: Settings, address: Address) -> int:
    """Follow the server at `address` until SIGTERM or SIGINT; return 0 after a clean shutdown.

    Raise StartError, leaving the directory unchanged, if that server cannot be followed into it.
    """
    from fauna.follow.start import begin

    prepare_process(settings)
    with report_full_disk(settings.data), contextlib.closing(Ports.take(settings)) as ports:
        made = not settings.data.exists()
        directory = open_directory(settings.data, settings.key)
        try:
            begin(directory, settings, address)
            instance = Instance(directory, settings, follows=True)
            instance.follow(address)
        except BaseException:
            if made and [each.name for each in settings.data.iterdir()] == [LOCK_FILE]:
                shutil.rmtree(settings.data)
            directory.close()
            raise
        return serve_instance(instance, settings, ports)


def follow_binlog(settings: Settings, address: Address, options: Options) -> int:
    """Serve a ledger of the MariaDB or MySQL server at `address`, like `follow`."""
    from fauna.ledger.start import open_ledger

    prepare_process(settings)
    with report_full_disk(settings.data), contextlib.closing(Ports.take(settings)) as ports:
        instance = open_ledger(settings, address, options)
        try:
            first_start(instance, settings)
            EventScheduler(instance)  # idle until a promotion
        except BaseException:
            instance.close()
            raise
        return serve_instance(instance, settings, ports)


def prepare_process(settings: Settings) -> None:
    """Set up logging, supervision, statement statistics, memory and resource limits for a server process.

    Raise StartError if a configured secret is unusable.
    """
    check_secret_files(settings)
    start_logging(settings.log_level.upper(), "%(asctime)s %(levelname)s %(name)s: %(message)s", settings.log_format)
    for warning in environment_warnings(os.environ):
        log.warning(warning)
    gc.freeze()  # scanning the imported modules would stop all clients for a tenth of a second in each full collection
    background.supervise()
    if statement_timing.observe not in OBSERVERS:
        OBSERVERS.append(statement_timing.observe)
    raise_open_files_limit()
    pin_mmap_threshold()
    allow_deep_calls()
    # A busy Python thread must not keep the GIL from the event loop for the default 5 ms.
    sys.setswitchinterval(0.0005)


def serve_instance(instance: Instance, settings: Settings, ports: Ports) -> int:
    """Serve an open instance on `ports` until SIGTERM or SIGINT, then close it. Return 0, or 1 if it had to stop by itself."""
    supervise_planning()
    failed: list[bool] = []
    try:
        uvloop.run(_serve(instance, settings, ports, failed))
    finally:
        instance.close()
    return 1 if failed else 0


def first_start(instance: Instance, settings: Settings) -> None:
    password = settings.root_password
    if not all(account.is_stand_in for account in instance.accounts.acl.accounts.values()):
        if password:
            instance.accounts.recall_password("root", "%", password)
        return
    if not password:
        password = new_password()
        print(
            f"root's password is {password}  "
            "(shown once; change it with SET PASSWORD, or set FAUNADB_ROOT_PASSWORD before the first start)",
            flush=True,
        )
    instance.accounts.set_password("root", "%", password)


async def _serve(instance: Instance, settings: Settings, ports: Ports, failed: list[bool]) -> None:
    """Run the front ends until shutdown. `failed` gets an entry if the instance itself stops the server."""
    from fauna.wire.server import WireServer

    backend = Backend(instance)
    server = WireServer(backend, settings)
    await server.start(ports.mysql)
    instance.read_certificate = server.keys.tls.renew
    web = None
    if ports.https is not None:
        from fauna.server.web_front_end import start_web

        web = await start_web(instance, backend, server, ports.https, backend.open_session, ServerMonitor(instance))
    where = describe_ports(settings.host, server, web)
    stopping = asyncio.Event()
    loop = asyncio.get_running_loop()
    for number in (signal.SIGTERM, signal.SIGINT):
        with contextlib.suppress(NotImplementedError):
            loop.add_signal_handler(number, stopping.set)

    def stop() -> None:
        failed.append(True)
        stopping.set()

    def stop_from_anywhere() -> None:
        loop.call_soon_threadsafe(stop)

    if instance.follower is not None:
        instance.follower.stop_serving = stop_from_anywhere
    print(f"faunadb {SERVER_VERSION}: ready for connections on {where}, data in {settings.data}", flush=True)
    await stopping.wait()
    background.begin_shutdown()
    instance.storage.growth.close()  # wake the clients that wait for new blocks
    await asyncio.gather(server.shutdown(), *([web.shutdown()] if web is not None else []))


def describe_ports(host: str, server: WireServer, web: WebServer | None) -> str:
    """Describe the addresses on which the server listens."""
    return f"{host}:{server.port}" + (f" and {_url(host, web.port)}" if web is not None else "")


def _url(host: str, port: int) -> str:
    return f"https://[{host}]:{port}" if ":" in host else f"https://{host}:{port}"
