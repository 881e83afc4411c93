"""Each HTTP endpoint requires the same privileges as its data does on the MySQL port, for as long as it is read."""

from __future__ import annotations

import http.client
import json
import ssl
from collections.abc import Iterator
from typing import Any

import pytest

from fauna.access.server_keys import CERTIFICATE_FILE
from fauna.web.routes import routes
from tests.harness import Server, faunadb
from tests.harness.faunadb import http_port
from tests.unit.web.running_web import basic

ANN = ("ann", "Some-Pass_word1")
# Method, address, body; and the error of who has been granted nothing.
ROUTES: dict[str, tuple[str, str, dict[str, str] | None, int | None]] = {
    "/health": ("GET", "/health", None, None),
    "/healthz": ("GET", "/healthz", None, None),
    "/readyz": ("GET", "/readyz", None, None),
    "/metrics": ("GET", "/metrics", None, None),  # a scrape from this machine needs no login
    "/changes": ("GET", "/changes?table=shop.item", None, 1142),
    "/query": ("POST", "/query", {"sql": "SELECT * FROM shop.item"}, 1142),
}


@pytest.fixture(scope="module")
def server() -> Iterator[Server]:
    with faunadb.start() as server:
        for text in (
            "CREATE DATABASE shop", "CREATE TABLE shop.item (id INT PRIMARY KEY)", "CREATE TABLE shop.part (id INT PRIMARY KEY)",
            f"CREATE USER ann IDENTIFIED BY '{ANN[1]}'",
        ):  # fmt: skip
            server.query(text)
        yield server


def request(server: Server, method: str, target: str, body: object = None) -> tuple[http.client.HTTPSConnection, Any]:
    context = ssl.create_default_context(cafile=str(server.directory / CERTIFICATE_FILE))
    connection = http.client.HTTPSConnection("127.0.0.1", http_port(server), context=context, timeout=20)
    connection.request(method, target, json.dumps(body) if body is not None else None, headers=basic(ANN))
    return connection, connection.getresponse()


def refused(server: Server, method: str, target: str, body: object = None) -> int | None:
    connection, response = request(server, method, target, body)
    try:
        return int(json.loads(response.read())["error"]["errno"]) if response.status != 200 else None
    finally:
        connection.close()


def test_every_route_is_known_here() -> None:
    assert {each.path for each in routes(None, None, None, object(), None)} == set(ROUTES)  # type: ignore[arg-type]


@pytest.mark.parametrize("route", ROUTES)
def test_who_has_been_granted_nothing(server: Server, route: str) -> None:
    method, target, body, errno = ROUTES[route]
    assert refused(server, method, target, body) == errno


def test_all_changes_are_for_who_may_read_everything(server: Server) -> None:
    server.query("GRANT SELECT ON shop.* TO ann")
    assert refused(server, "GET", "/changes") == 1227
    assert refused(server, "GET", "/changes?table=shop.item&table=other.item") == 1142
    server.query("REVOKE SELECT ON shop.* FROM ann")


def test_a_stream_ends_when_the_right_is_revoked(server: Server) -> None:
    server.query("GRANT SELECT ON shop.item TO ann")
    connection, response = request(server, "GET", "/changes?table=shop.item")
    assert response.status == 200
    server.query("INSERT INTO shop.item VALUES (1)")
    while not response.readline().startswith(b"data: "):
        pass
    server.query("REVOKE SELECT ON shop.item FROM ann")
    server.query("INSERT INTO shop.item VALUES (2)")
    rest = response.read().decode()
    connection.close()
    assert "event: end" in rest and '"errno": 1142' in rest and '"after"' not in rest
