"""A client of the API, and a `faunadb console` process."""

from __future__ import annotations

import http.client
import json
import queue
import re
import ssl
import subprocess
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from typing import Any

from tests.harness import faunadb
from tests.harness.forking import end_with_parent
from tests.harness.server import PASSWORD

WAIT_S = 60
_UNVERIFIED = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
_UNVERIFIED.check_hostname, _UNVERIFIED.verify_mode = False, ssl.CERT_NONE


@dataclass
class Reply:
    status: int
    headers: http.client.HTTPMessage
    body: bytes

    @property
    def json(self) -> Any:
        return json.loads(self.body)

    @property
    def refusal(self) -> tuple[int, int]:
        return self.status, self.json["error"]["errno"]


@dataclass
class Client:
    """A client with fixed headers. Each request has its own connection, so threads may share it."""

    port: int
    tls: bool = True
    headers: dict[str, str] = field(default_factory=dict)

    def connection(self) -> http.client.HTTPConnection:
        if self.tls:
            return http.client.HTTPSConnection("127.0.0.1", self.port, timeout=WAIT_S, context=_UNVERIFIED)
        return http.client.HTTPConnection("127.0.0.1", self.port, timeout=WAIT_S)

    def send(
        self, method: str, path: str, body: Any = None, on: http.client.HTTPConnection | None = None
    ) -> http.client.HTTPConnection:
        """Send a request without waiting for the response."""
        connection = on or self.connection()
        connection.request(method, path, body if isinstance(body, bytes | None) else json.dumps(body), self.headers)
        return connection

    def ask(self, method: str, path: str, body: Any = None) -> Reply:
        connection = self.send(method, path, body)
        try:
            return reply_on(connection)
        finally:
            connection.close()

    def ok(self, method: str, path: str, body: Any = None) -> Any:
        reply = self.ask(method, path, body)
        assert reply.status in (200, 201), reply.body
        return reply.json

    def having(self, **headers: str) -> Client:
        return replace(self, headers=self.headers | {name.replace("_", "-"): value for name, value in headers.items()})

    def anonymous(self) -> Client:
        return replace(self, headers={})

    def bearing(self, token: str) -> Client:
        return self.anonymous().having(Authorization=f"Bearer {token}")

    def logged_in(self, user: str = "root", password: str = PASSWORD, token: str = "") -> Client:
        reply = self.anonymous().ask("POST", "/api/login", {"token": token} if token else {"user": user, "password": password})
        assert reply.status == 200, reply.body
        return self.anonymous().having(Cookie=reply.headers["Set-Cookie"].split(";")[0], X_CSRF_Token=reply.json["csrf"])

    def query(self, sql: str, *params: Any, **more: Any) -> Any:
        return self.ok("POST", "/api/query", {"sql": sql, "params": params, **more})

    def rows(self, sql: str, *params: Any, **more: Any) -> list[list[str | None]]:
        return self.query(sql, *params, **more)["results"][0]["rows"]

    def errno(self, sql: str, **more: Any) -> int:
        return (self.query(sql, inline_errors=True, **more)["error"] or {"errno": 0})["errno"]

    def session(self, **more: Any) -> str:
        return self.ok("POST", "/api/sessions", more)["id"]

    @contextmanager
    def events(self) -> Iterator[Events]:
        connection = self.send("GET", "/api/events")
        with connection.getresponse() as response:
            assert response.status == 200, response.read()
            yield Events(response)
        connection.close()


def reply_on(connection: http.client.HTTPConnection) -> Reply:
    response = connection.getresponse()
    return Reply(response.status, response.headers, response.read())


class Events:
    def __init__(self, response: http.client.HTTPResponse) -> None:
        self._response = response
        self.seen: list[str] = []

    def next(self, wanted: str) -> Any:
        """Return the data of the next event with this name."""
        while line := self._response.readline().decode():
            if line.startswith("event: "):
                self.seen.append(line[7:].strip())
            elif line.startswith("data: ") and self.seen[-1] == wanted:
                return json.loads(line[6:])
        raise AssertionError(f"the stream ended after {self.seen}")


class Console:
    """A running `faunadb console` or `faunadb demo --console`."""

    def __init__(self, *arguments: str) -> None:
        self.process = subprocess.Popen(
            [sys.executable, "-m", "fauna", *arguments, "--no-browser"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
            env=faunadb.environment(), cwd="/", preexec_fn=end_with_parent,
        )  # fmt: skip
        self._lines: queue.Queue[str] = queue.Queue()
        self._reader = threading.Thread(target=lambda: [*map(self._lines.put, self.process.stdout), self._lines.put("")])
        self._reader.start()
        self.token = self.next_token()

    def next_token(self) -> str:
        found = re.search(r"http://127\.0\.0\.1:(\d+)/#token=(\S+)", self._lines.get(timeout=WAIT_S))
        assert found, "the command printed no link"
        self.client = Client(int(found[1]), tls=False)
        return found[2]

    def __enter__(self) -> Console:
        return self

    def __exit__(self, *_: object) -> None:
        self.process.terminate()
        code = self.process.wait(WAIT_S)
        self._reader.join()
        self.process.stdin.close()
        self.process.stdout.close()
        assert code == 0
