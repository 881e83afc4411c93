"""What the Starlette applications of all ports share: bounded request bodies, and errors as JSON."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Sequence
from typing import Any, Final

from starlette.applications import Starlette
from starlette.exceptions import HTTPException
from starlette.requests import ClientDisconnect
from starlette.responses import Response
from starlette.routing import Route
from starlette.types import ASGIApp, Receive, Scope, Send

from fauna.errors import SqlError, error
from fauna.web.messages import HttpError, Request, error_response

BODY_BYTES_MAX: Final = 64 * 1024
LINGER_S: Final = 2.0  # how long a refused body is discarded, so that its sender gets the refusal instead of a reset

Handler = Callable[[Request], Awaitable[Response | None]]
BodyLimit = Callable[[Request], Awaitable[int]]


def application(routes: Sequence[Route], default: ASGIApp | None = None) -> Starlette:
    """Return an application; `default` gets the paths that have no route."""
    app = Starlette(routes=routes, exception_handlers=dict.fromkeys((HttpError, SqlError, HTTPException, Exception), _failed))
    app.router.redirect_slashes = False
    app.router.default = default or app.router.not_found
    return app


async def _failed(_: Any, problem: Exception) -> Response:
    if isinstance(problem, HttpError | SqlError):
        return error_response(problem)
    if not isinstance(problem, HTTPException):  # Starlette raises it again; uvicorn logs it and closes the connection
        fault = error("UNKNOWN_ERROR", "internal error; see the server's log")
        return error_response(HttpError(500, fault, ("Connection", "close")))
    headers = dict(problem.headers or {})
    message = f"method not allowed; use {headers['Allow']}" if "Allow" in headers else "no such endpoint"
    return error_response(HttpError(problem.status_code, error("UNKNOWN_ERROR", message), *headers.items()))


def route(path: str, methods: Sequence[str], handler: Handler, body_limit: BodyLimit | None = None) -> Route:
    """Return a route whose handler gets a request with its whole body.

    handler     returns the response, or None if it has streamed one or has given up because the request is `ending`
    body_limit  authenticates a request whose body may exceed BODY_BYTES_MAX, and returns its limit
    """
    found = Route(path, _Endpoint(handler, body_limit))
    found.methods = set(methods)  # Starlette would add HEAD to GET, also for an endless stream
    return found


class _Endpoint:
    def __init__(self, handler: Handler, body_limit: BodyLimit | None) -> None:
        self._handler = handler
        self._body_limit = body_limit

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        request = Request(scope, receive, send)
        try:
            try:
                request.content = await self._body(request)
            except (HttpError, SqlError) as problem:
                return await _refuse_body(error_response(problem), receive, send)
            response = await self._handler(request)
            await (request.write(b"", last=True) if response is None else response(scope, receive, send))
        except ClientDisconnect, asyncio.CancelledError:  # uvicorn would log a cancellation as a fault
            if not request.connection.is_gone:  # otherwise it may be closing with a refusal that the client has yet to read
                request.connection.abort()

    async def _body(self, request: Request) -> bytes:
        length, limit = int(request.headers.get("content-length", 0)), BODY_BYTES_MAX
        if self._body_limit is not None and (length > limit or "transfer-encoding" in request.headers):
            limit = await self._body_limit(request)
        body, more = bytearray(), True
        while max(length, len(body)) <= limit:
            if not more:
                return bytes(body)
            message = await request.receive()
            if message["type"] != "http.request":
                raise ClientDisconnect
            body += message["body"]
            more = message["more_body"]
        raise HttpError(413, error("UNKNOWN_ERROR", f"the body is longer than {limit} bytes"))


async def _refuse_body(response: Response, receive: Receive, send: Send) -> None:
    response.headers["Connection"] = "close"
    await send({"type": "http.response.start", "status": response.status_code, "headers": response.raw_headers})
    await send({"type": "http.response.body", "body": response.body, "more_body": True})
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(LINGER_S):
            while (await receive()).get("more_body"):
                pass
    await send({"type": "http.response.body"})
