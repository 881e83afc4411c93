"""A client for etcd's JSON gateway, which uses whichever member answers.

Every etcd from 3.4 on has the gateway: https://etcd.io/docs/v3.5/dev-guide/api_grpc_gateway/
"""

from __future__ import annotations

import contextlib
import json
import socket
import time
from collections.abc import Iterator, Sequence
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from typing import Any, Final

from fauna.coordinator.access import Access
from fauna.coordinator.host_lookup import connect
from fauna.coordinator.protocol import CoordinatorClosed, CoordinatorRefused, CoordinatorUnreachable, OutcomeUnknown
from fauna.errors import CONDITIONS, error
from fauna.operating_system import readable

# A member that is stopped, or cut off from the others, does not answer.
_TRY_S: Final = 1.5
_STREAM_OPEN_S: Final = 0.5  # changes go unreported while a stream waits for such a member
_PATIENCE_S: Final = 6.0
_PAUSE_S: Final = 0.05  # before another round, after all members have refused
_IDLE_MAX: Final = 8
# The gRPC status codes that mean: retry later or on another member.
_UNAVAILABLE: Final = (1, 2, 4, 10, 14)
_NO_SPACE: Final = 8
_UNAUTHENTICATED: Final = 16
_UNAUTHORIZED: Final = 401  # the HTTP equivalent

Reply = dict[str, Any]


class EtcdGateway:
    """A thread-safe pool of connections to etcd's members."""

    def __init__(self, members: Sequence[tuple[str, int]], access: Access) -> None:
        self._access = access
        self._tls = access.context()
        self._token = ""
        self._members = tuple(members)
        self._preferred = 0  # the member that answered last
        self._streamed = 0  # the member of the last stream
        self._idle: list[tuple[int, HTTPConnection]] = []
        self._streams: set[HTTPConnection] = set()
        self._closed = False

    def ask(self, path: str, body: Reply) -> Reply:
        """Make a call that is safe to retry; raise CoordinatorUnreachable if no member answers in time."""
        ends_s = time.monotonic() + _PATIENCE_S
        problem = "no member answers"
        while time.monotonic() < ends_s:
            for _ in self._members:
                self._check()
                try:
                    return self._call(path, body, _TRY_S)
                except (OSError, HTTPException, _Unavailable) as failed:
                    problem = str(failed) or type(failed).__name__
                    self._preferred += 1
            time.sleep(_PAUSE_S)
        raise CoordinatorUnreachable(f"etcd at {self} cannot be reached: {problem}")

    def call_once(self, path: str, body: Reply) -> Reply:
        """Make a call that must not be repeated; raise OutcomeUnknown if it was sent but not answered."""
        problem = ""
        for _ in self._members:
            self._check()
            try:
                connection = self._connected(_TRY_S)
            except OSError as failed:
                problem = str(failed)
                self._preferred += 1
                continue
            try:
                return self._exchange(*connection, path, body, _PATIENCE_S)
            except (OSError, HTTPException, _Unavailable) as failed:
                self._preferred += 1
                errno, sqlstate, template = CONDITIONS["ERROR_DURING_COMMIT"]
                raise OutcomeUnknown(errno, sqlstate, template.format(f"etcd has not answered: {failed}")) from None
        raise CoordinatorUnreachable(f"etcd at {self} cannot be reached: {problem}")

    def stream(self, path: str, body: Reply, idle_s: float) -> Iterator[Reply]:
        """Yield a stream's messages until none arrives for `idle_s`. Each call uses the next member."""
        self._check()
        connection: HTTPConnection | None = None
        try:
            self._streamed += 1
            connection = self._connect(self._streamed % len(self._members), _STREAM_OPEN_S)
            self._streams.add(connection)
            line_socket = connection.sock
            connection.request("POST", path, json.dumps(body), self._headers())
            response = connection.getresponse()
            if response.status == _UNAUTHORIZED:
                self._token = ""
                return
            line_socket.settimeout(idle_s)
            while line := response.readline():
                if line.strip():
                    yield json.loads(line)
        except OSError, HTTPException, ValueError:
            return
        finally:
            if connection is not None:
                self._streams.discard(connection)
                connection.close()

    def _call(self, path: str, body: Reply, timeout_s: float) -> Reply:
        return self._exchange(*self._connected(timeout_s), path, body, timeout_s)

    def _connected(self, timeout_s: float) -> tuple[int, HTTPConnection]:
        """Return the preferred member's number and a connection to it, reusing an idle one that is still open."""
        member = self._preferred % len(self._members)
        while self._idle:
            with contextlib.suppress(IndexError):  # another thread has taken it
                number, connection = self._idle.pop()
                if number == member and not readable([connection.sock.fileno()], 0):
                    return number, connection
                connection.close()
        return member, self._connect(member, timeout_s)

    def _connect(self, member: int, timeout_s: float) -> HTTPConnection:
        host, port = self._members[member]
        connection: HTTPConnection
        if self._tls is not None:
            connection = HTTPSConnection(host, port, timeout=timeout_s, context=self._tls)
        else:
            connection = HTTPConnection(host, port, timeout=timeout_s)
        connection._create_connection = connect  # type: ignore[attr-defined]
        connection.connect()
        connection.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return connection

    def _exchange(self, member: int, connection: HTTPConnection, path: str, body: Reply, timeout_s: float) -> Reply:
        """Send a request, and repeat it with a new token if the old one has expired, in which case it had no effect."""
        if self._access.user and not self._token:
            self._log_in(timeout_s)
        try:
            return self._answered(member, connection, path, body, timeout_s)
        except EtcdRefused as refused:
            if not (self._access.user and refused.is_about_token):
                raise
        self._log_in(timeout_s)
        return self._answered(*self._connected(timeout_s), path, body, timeout_s)

    def _log_in(self, timeout_s: float) -> None:
        asked = {"name": self._access.user, "password": self._access.password}
        self._token = ""
        self._token = str(self._answered(*self._connected(timeout_s), "/v3/auth/authenticate", asked, timeout_s)["token"])

    def _headers(self) -> dict[str, str]:
        return {"Authorization": self._token} if self._token else {}

    def _answered(self, member: int, connection: HTTPConnection, path: str, body: Reply, timeout_s: float) -> Reply:
        try:
            connection.sock.settimeout(timeout_s)
            connection.request("POST", path, json.dumps(body), self._headers())
            response = connection.getresponse()
            status, text = response.status, response.read()
        except BaseException:
            connection.close()
            raise
        if response.will_close or len(self._idle) >= _IDLE_MAX or self._closed:
            connection.close()
        else:
            self._idle.append((member, connection))
        return _answer(status, text)

    def _check(self) -> None:
        if self._closed:
            raise CoordinatorClosed()

    def close(self) -> None:
        """Close all connections and streams. Idempotent."""
        self._closed = True
        for connection in tuple(self._streams):
            with contextlib.suppress(OSError, AttributeError):  # it has just ended by itself
                connection.sock.shutdown(socket.SHUT_RDWR)
        while self._idle:
            self._idle.pop()[1].close()

    def __str__(self) -> str:
        return ",".join(f"{host}:{port}" for host, port in self._members)


class _Unavailable(Exception):
    """An error from a member that has no quorum or is still starting."""


class EtcdRefused(CoordinatorRefused):
    """A request that etcd understood and refused. `code` is the gRPC status code."""

    def __init__(self, code: int, message: str) -> None:
        super().__init__(f"etcd refused the request: {message}")
        self.code = code

    @property
    def is_about_token(self) -> bool:
        return self.code == _UNAUTHENTICATED or "auth store is old" in str(self)


def _answer(status: int, text: bytes) -> Reply:
    try:
        found: Reply = json.loads(text)
    except ValueError:
        if 400 <= status < 500:  # not etcd, or its gateway rejected a certificate
            raise EtcdRefused(0, text[:300].decode("utf-8", "replace").strip()) from None
        raise _Unavailable(f"HTTP {status}") from None
    if status == 200 and "error" not in found:
        return found
    code, message = found.get("code", 0), str(found.get("message") or found.get("error"))
    if code == _NO_SPACE:
        raise error("UNKNOWN_ERROR", f"etcd: {message}. Free some space: `etcdctl compact`, `defrag` and `alarm disarm`")
    if code in _UNAVAILABLE or status >= 500:
        raise _Unavailable(message)
    raise EtcdRefused(code, message)
