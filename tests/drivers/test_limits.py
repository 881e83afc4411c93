"""Client limits: idle timeouts and the number of prepared statements."""

from __future__ import annotations

import struct
from collections.abc import Iterator

import pytest

from fauna.wire.protocol import CLIENT_INTERACTIVE, COM_RESET_CONNECTION
from tests.harness import Server
from tests.unit.wire.raw_client import RawClient, ServerError, fields

TIMEOUTS = "SELECT @@wait_timeout, @@interactive_timeout"


@pytest.fixture
def boss(server: Server) -> Iterator[RawClient]:
    """Sets global variables; they are as they were afterwards."""
    with RawClient(server.port, server.user, server.password) as client:
        names = ("wait_timeout", "interactive_timeout", "max_prepared_stmt_count")
        before = {name: client.query(f"SELECT @@GLOBAL.{name}") for name in names}
        yield client
        for name in names:
            if client.query(f"SELECT @@GLOBAL.{name}") != before[name]:
                client.query(f"SET GLOBAL {name} = DEFAULT")


def connect(server: Server, capabilities: int = 0) -> RawClient:
    return RawClient(server.port, server.user, server.password, capabilities)


def timeouts(client: RawClient) -> list[bytes]:
    return list(fields(client.query(TIMEOUTS)[0], 2))


def test_idle_clients(server: Server, boss: RawClient) -> None:
    boss.query("SET GLOBAL interactive_timeout = 1234")
    boss.query("SET GLOBAL wait_timeout = 4321")
    with connect(server) as plain, connect(server, CLIENT_INTERACTIVE) as interactive:
        assert timeouts(plain) == [b"4321", b"1234"]
        assert timeouts(interactive) == [b"1234", b"1234"]
        interactive.query("SET interactive_timeout = 1")  # too late for this connection
        interactive.query("SET wait_timeout = 55")
        assert timeouts(interactive) == [b"55", b"1"]
        interactive.ask(COM_RESET_CONNECTION)
        assert timeouts(interactive) == [b"4321", b"1234"]
        interactive.query("SET wait_timeout = 1")
        plain.query("SET wait_timeout = 1")
        assert interactive.closed()
        assert plain.closed()


def test_prepared_statements_of_all(server: Server, boss: RawClient) -> None:
    boss.query("SET GLOBAL max_prepared_stmt_count = 3")
    with connect(server) as one, connect(server) as two:
        first = one.prepare("SELECT 1")
        two.prepare("SELECT 1")
        two.query("PREPARE p FROM 'SELECT 1'")
        for refused in (lambda: one.prepare("SELECT 2"), lambda: one.query("PREPARE q FROM 'SELECT 1'")):
            with pytest.raises(ServerError) as caught:
                refused()
            assert (caught.value.errno, caught.value.sqlstate) == (1461, "42000")
        two.query("PREPARE p FROM 'SELECT 2'")  # in place of the one of this name
        one.command(0x19, struct.pack("<I", first))
        with pytest.raises(ServerError):
            one.prepare("SELEC")  # takes no place
        one.prepare("SELECT 2")
        two.ask(COM_RESET_CONNECTION)
        one.prepare("SELECT 3")
        one.prepare("SELECT 4")
        with pytest.raises(ServerError):
            two.prepare("SELECT 5")
        assert fields(boss.query("SHOW STATUS LIKE 'Prepared_stmt_count'")[0], 2)[1] == b"3"
