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
from typing import TYPE_CHECKING

import uvloop

from fauna import background
from fauna.access.accounts import new_password
from fauna.client.sharing.turns import take_over
from fauna.directories import LOCK_FILE
from fauna.execute.engine import open_directory
from fauna.link.address import Address
from fauna.operating_system import raise_open_files_limit
from fauna.printable import start_logging
from fauna.scheduler.memory import allow_deep_calls, pin_mmap_threshold
from fauna.scheduler.ports import Ports
from fauna.server.initial_sql import FileMark, InitialSql, scripts_in
from fauna.server.joinable import joinable
from fauna.server.monitors import ServerMonitor
from fauna.server.preloading import import_engine
from fauna.server.secret_files import check_secret_files, environment_warnings
from fauna.session.client_info import ClientInfo
from fauna.session.events.scheduler import EventScheduler
from fauna.session.instance.instance import Instance
from fauna.session.lifecycle import OBSERVERS
from fauna.session.long_planning import supervise_planning
from fauna.session.session import Session
from fauna.session.status import statement_timing
from fauna.session.variable_definitions import SERVER_VERSION
from fauna.settings import Settings
from fauna.shard.full_disk import report_full_disk
from fauna.upgrade.definitions import advice
from fauna.wire.instance_backend import InstanceBackend

if TYPE_CHECKING:
    from fauna.ledger.ledger import Options
    from fauna.web.server import WebServer
    from fauna.wire.server import WireServer

log = logging.getLogger("fauna")


def serve(settings: Settings) -> int:
    """Serve the MySQL protocol and HTTPS until SIGTERM or SIGINT; return 0 after a clean shutdown."""
    prepare_process(settings)
    scripts = scripts_in(settings.init_sql)
    # Bind the ports first: otherwise a start that fails on a port would already have generated and shown the root password.
    with report_full_disk(settings.data), contextlib.closing(Ports.take(settings)) as ports:
        instance = take_over(settings.data, settings, lambda: Instance.open(settings.data, settings))
        try:
            initial = InitialSql(instance, scripts, FileMark(settings.data))
            first_start(instance, settings)
            _log_outdated_tables(instance)
            initial.run(InstanceBackend(instance).open_session, 1)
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
    import_engine()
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
        with joinable(instance):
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

    backend = InstanceBackend(instance)
    server = WireServer(backend, settings)
    await server.start(ports.mysql, ports.local)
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
    local = f" and {server.settings.socket}" if server.settings.socket else ""
    return f"{host}:{server.port}" + (f" and {_url(host, web.port)}" if web is not None else "") + local


def _url(host: str, port: int) -> str:
    return f"https://[{host}]:{port}" if ":" in host else f"https://{host}:{port}"
