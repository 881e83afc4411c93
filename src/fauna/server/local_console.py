"""The server of `faunadb console`: the console and its API over plain HTTP, on loopback only."""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import os
import signal
import sys
import threading
from collections.abc import Callable
from typing import Final
from urllib.parse import urlsplit

import uvloop
from starlette.datastructures import Headers
from starlette.types import ASGIApp, Receive, Scope, Send

from fauna import background
from fauna.access.server_keys import new_rsa_key
from fauna.client.embedded_link import open_link
from fauna.errors import error
from fauna.link.address import Address
from fauna.scheduler.ports import Port
from fauna.server.joinable import joinable
from fauna.server.standalone import prepare_process
from fauna.session.client_info import ClientInfo
from fauna.session.events.scheduler import EventScheduler
from fauna.session.instance.instance import Instance
from fauna.session.long_planning import supervise_planning
from fauna.session.session import Session
from fauna.settings import Settings
from fauna.web.api.app import Api
from fauna.web.api.deployment import Deployment
from fauna.web.api.local import LocalDeployment
from fauna.web.api.logins import OneTimeToken
from fauna.web.api.remote import RemoteDeployment
from fauna.web.application import application
from fauna.web.console_routes import ConsoleRoutes
from fauna.web.listener import Listener
from fauna.web.login import Logins
from fauna.web.messages import HttpError, error_response
from fauna.web.series import Series
from fauna.wire.auth import Authenticator
from fauna.wire.instance_backend import InstanceBackend

HOST: Final = "127.0.0.1"
_NAMES: Final = (HOST, "localhost", "::1")


def take_port(number: int) -> Port:
    return Port(HOST, number, " for the console", "choose another port with --port, or omit it to get a free one")


def serve_directory(
    settings: Settings, port: Port, ready: Callable[[str], None], fill: Callable[[Instance], None] = lambda _: None
) -> None:
    """Open a data directory and serve its console until SIGTERM or SIGINT.

    ready  receives the first link
    fill   is called with the open instance before that
    """
    prepare_process(settings)
    instance = Instance.open(settings.data, settings)
    try:
        EventScheduler(instance)
        supervise_planning()
        fill(instance)
        with joinable(instance):
            uvloop.run(_serve_instance(instance, settings, port, ready))
    finally:
        instance.close()


async def _serve_instance(instance: Instance, settings: Settings, port: Port, ready: Callable[[str], None]) -> None:
    backend, series = InstanceBackend(instance), Series()
    plugin = settings.default_authentication_plugin
    logins = Logins(Authenticator(backend.account, new_rsa_key(), plugin, backend.known_passwords, backend.login_delays), backend)

    def open_session(client: ClientInfo) -> Session:
        return Session(instance, client) if client.account is None else backend.open_session(client)

    sampling = background.start_task(series.follow(instance, stores_data=True), "metrics")
    deployment = LocalDeployment(instance, logins, open_session, itertools.count(1).__next__, series, None)
    try:
        await _serve(deployment, settings, port, ready, f"data in {settings.data}")
    finally:
        sampling.cancel()
        logins.close()


def serve_joined(settings: Settings, port: Port, ready: Callable[[str], None]) -> None:
    """Serve the console of a directory that another process has open, through its MySQL socket."""
    with contextlib.closing(open_link(settings.data, None, settings)) as link:
        serve_address(Address(**link.connection_options()), settings, port, ready)


def serve_address(address: Address, settings: Settings, port: Port, ready: Callable[[str], None]) -> None:
    """Serve the console of a running server until SIGTERM or SIGINT."""
    deployment = RemoteDeployment(address)

    async def run() -> None:
        deployment.start()
        what = f"data in {settings.data}" if address.unix_socket else f"server {address.host}:{address.port}"
        await _serve(deployment, settings, port, ready, what)

    uvloop.run(run())


async def _serve(deployment: Deployment, settings: Settings, port: Port, ready: Callable[[str], None], what: str) -> None:
    token, loop, stopping = OneTimeToken(), asyncio.get_running_loop(), asyncio.Event()

    def print_link() -> str:
        link = f"http://{HOST}:{port.number}/#token={token.renew()}"
        with contextlib.suppress(OSError):  # nobody reads the output any more
            print(f"faunadb console, {what}: open {link}", flush=True)
        return link

    def renew() -> None:
        print_link()

    api = Api(deployment, settings, port.number, token, renew)
    listener = Listener(settings, lambda: None, _only_local(application([], ConsoleRoutes(lambda: api))))
    await listener.start(port)
    for number in (signal.SIGTERM, signal.SIGINT):
        loop.add_signal_handler(number, stopping.set)
    ready(print_link())
    if sys.stderr.isatty():
        print("The link works once. Press Enter for a new one, or Ctrl-C to stop.", file=sys.stderr)
    threading.Thread(target=_read_keys, args=(lambda: loop.call_soon_threadsafe(renew),), daemon=True).start()
    await stopping.wait()
    background.begin_shutdown()
    await listener.shutdown()
    await api.close()


def _read_keys(entered: Callable[[], object]) -> None:
    """Call `entered` for each line of standard input."""
    with contextlib.suppress(OSError, RuntimeError):
        # Reading would stop a background job; with the signal blocked it fails instead.
        signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTTIN])
        while data := os.read(0, 1024):
            if b"\n" in data:
                entered()


def _only_local(app: ASGIApp) -> ASGIApp:
    """Put an application behind a check of the Host header, which defeats DNS rebinding."""
    refusal = error_response(HttpError(403, error("UNKNOWN_ERROR", f"this console answers only at {HOST} and localhost")))

    async def checked(scope: Scope, receive: Receive, send: Send) -> None:
        await (app if _is_local(Headers(scope=scope).get("host", "")) else refusal)(scope, receive, send)

    return checked


def _is_local(host: str) -> bool:
    try:
        return urlsplit(f"//{host}").hostname in _NAMES
    except ValueError:
        return False
