"""HTTP requests and responses, and errors as responses."""

from __future__ import annotations

import asyncio
import json
from typing import Final, Protocol
from urllib.parse import parse_qs

from starlette import requests
from starlette.responses import Response
from starlette.types import Message, Receive, Scope, Send

from fauna.errors import FaunaError, SqlError, error
from fauna.scheduler.tls import certificate_names
from fauna.session.client_info import Certificate

PARAMETERS_MAX: Final = 100

# HTTP statuses by MySQL error number. Any other error is a bad request.
_STATUSES: Final = {
    1040: 503, 1044: 403, 1045: 401, 1049: 404, 1053: 503, 1105: 500, 1142: 403, 1146: 404, 1159: 408, 1205: 503, 1213: 503,
    1235: 501,
}  # fmt: skip


class Client(Protocol):
    """The connection of a request (`connection.Connection`)."""

    ending: asyncio.Event
    peer_host: str
    transport: asyncio.Transport

    @property
    def is_gone(self) -> bool: ...
    def before_streaming(self, size: int) -> None: ...
    def abort(self) -> None: ...


class Request(requests.Request):
    """An HTTP request, and the output of a response that is streamed. The constructor raises HttpError for an invalid URL.

    content     the whole body
    parameters  the query parameters, each with its values in order
    peer_host   'localhost' for a loopback address, otherwise the numeric address
    ending      set when the client disconnects or the server shuts down; a stream must end then
    """

    def __init__(self, scope: Scope, receive: Receive, send: Send) -> None:
        super().__init__(scope, receive, send)
        self.connection: Client = scope["state"]["client"]
        self.peer_host: str = self.connection.peer_host
        self.ending: asyncio.Event = self.connection.ending
        self.content = b""
        self._output, self._streaming = send, False
        try:
            query = scope["query_string"].decode("ascii")
            self.parameters = parse_qs(query, keep_blank_values=True, max_num_fields=PARAMETERS_MAX, errors="strict")
        except ValueError:  # includes UnicodeDecodeError
            raise bad_request("the request URL is invalid") from None

    @property
    def tls_cipher(self) -> str:
        return str(self.connection.transport.get_extra_info("cipher", [""])[0])

    @property
    def tls_certificate(self) -> Certificate | None:
        """Return the client's verified certificate."""
        names = certificate_names(self.connection.transport.get_extra_info("peercert"))
        return Certificate(*names) if names is not None else None

    async def begin(self, content_type: str) -> None:
        """Send the head of a streamed response."""
        self._streaming = True
        headers = [(b"content-type", content_type.encode()), (b"cache-control", b"no-store")]
        await self._stream({"type": "http.response.start", "status": 200, "headers": headers})

    async def write(self, data: bytes, *, last: bool = False) -> None:
        """Send a piece of the body, once the client has made room for it. Raise ClientDisconnect if it has gone."""
        await self._stream({"type": "http.response.body", "body": data, "more_body": not last})

    async def _stream(self, message: Message) -> None:
        if self.connection.is_gone or not self._streaming:
            raise requests.ClientDisconnect
        self.connection.before_streaming(len(message.get("body", b"")))
        await self._output(message)


class HttpError(FaunaError):
    """An error response: an HTTP status and the MySQL error that describes the problem."""

    def __init__(self, status: int, problem: SqlError, *headers: tuple[str, str]) -> None:
        super().__init__(f"{status}: {problem}")
        self.status = status
        self.problem = problem
        self.headers = headers


def bad_request(message: str) -> HttpError:
    return HttpError(400, error("UNKNOWN_ERROR", message))


def refuse_cross_site(request: Request) -> None:
    """Raise HttpError 403 for a cross-site request (CSRF protection).

    A browser attaches stored credentials to requests from any page, but also reports when the page belongs to another site.
    """
    site, origin = request.headers.get("sec-fetch-site"), request.headers.get("origin")
    if site is None and origin is not None and origin.partition("://")[2] != request.headers.get("host"):
        site = "cross-site"
    if site not in (None, "same-origin", "none"):
        raise HttpError(403, error("UNKNOWN_ERROR", "cross-site requests are not allowed to run statements"))


def response(status: int, body: bytes, content_type: str = "application/json", *headers: tuple[str, str]) -> Response:
    """Return a response that no cache may store."""
    return Response(body, status, {"Cache-Control": "no-store", **dict(headers)}, content_type)


def error_object(problem: SqlError) -> dict[str, dict[str, object]]:
    return {"error": {"errno": problem.errno, "sqlstate": problem.sqlstate, "message": problem.message}}


def error_response(problem: HttpError | SqlError) -> Response:
    """Return {"error": {"errno": …, "sqlstate": …, "message": …}} with the matching status."""
    if isinstance(problem, SqlError):
        problem = HttpError(_STATUSES.get(problem.errno, 400), problem)
    body = json.dumps(error_object(problem.problem), ensure_ascii=False).encode() + b"\n"
    return response(problem.status, body, "application/json", *problem.headers)
