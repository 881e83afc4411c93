"""The dispatcher of API requests."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from decimal import Decimal
from functools import partial
from typing import Any, Final, get_origin

import msgspec
from starlette.responses import Response
from starlette.routing import Router

from fauna.errors import SqlError, error
from fauna.settings import Settings
from fauna.web.api.calls import Call, Operation, Services, encoded, status_of
from fauna.web.api.deployment import Deployment, Identity
from fauna.web.api.documents import Page
from fauna.web.api.logins import Login, OneTimeToken, RateLimit, is_same
from fauna.web.api.operations import OPERATIONS, authenticated, unauthorized
from fauna.web.api.sessions import Sessions
from fauna.web.application import BODY_BYTES_MAX, route
from fauna.web.login import read_credentials
from fauna.web.messages import HttpError, Request, bad_request, refuse_cross_site, response

_ON_LOOP_BYTES_MAX: Final = 256 * 1024


class Api:
    """The API of one process.

    router      the ASGI application
    port        makes the cookie's name unique, because browsers share cookies between the ports of a host
    link        the one-time token of `faunadb console`
    logged_out  called after a logout
    """

    def __init__(
        self, deployment: Deployment, settings: Settings, port: int, link: OneTimeToken | None = None,
        logged_out: Callable[[], None] = lambda: None,
    ) -> None:  # fmt: skip
        sessions = Sessions(deployment, settings.http_connections_max)
        self._services = Services(deployment, settings, sessions, f"faunadb_{port}", link, logged_out)
        self._rate = RateLimit(settings.api_requests_per_s)
        paths: dict[str, dict[str, Operation]] = {}
        for each in OPERATIONS:
            paths.setdefault(each.path, {})[each.method] = each
        routes = [route(path, [*at], partial(self._answer, at), partial(self._body_limit, at)) for path, at in paths.items()]
        self.router = Router(routes, redirect_slashes=False, default=_not_found)

    async def _answer(self, by_method: dict[str, Operation], request: Request) -> Response | None:
        """Run the request's operation; raise HttpError if it fails."""
        operation = by_method[request.method]
        login = await self._login(request, operation)
        if login is None:
            self._rate.take(request.peer_host, "")
        else:
            self._rate.take(login.identity.account, login.identity.user)
        is_long = len(request.content) > _ON_LOOP_BYTES_MAX
        given = await asyncio.to_thread(_given, operation, request) if is_long else _given(operation, request)
        call = Call(self._services, request, login, request.path_params.get("id", ""), given, operation.status)
        try:
            document = await operation.handler(call)
        except SqlError as problem:
            if login is not None:
                self._must_be_valid(login)
            raise HttpError(status_of(problem.errno), problem) from None
        if document is None:
            return None
        is_long = isinstance(document, Page) and sum(len(each.rows) for each in document.results) > 1000
        body = await asyncio.to_thread(encoded, document) if is_long else encoded(document)
        answer = response(call.status, body)
        if call.cookie is not None:  # without a path, so that it applies to the API under whatever prefix a proxy serves it
            answer.set_cookie(
                self._services.cookie_name, call.cookie, max_age=None if call.cookie else 0, path=None,
                secure=bool(request.tls_cipher), httponly=True, samesite="strict",
            )  # fmt: skip
        return answer

    def _must_be_valid(self, login: Login) -> None:
        try:
            self._services.deployment.check(login.identity)
        except SqlError as problem:
            raise unauthorized(problem) from None

    async def _body_limit(self, by_method: dict[str, Operation], request: Request) -> int:
        operation = by_method[request.method]
        await self._login(request, operation)
        return self._services.settings.max_allowed_packet if operation.large else BODY_BYTES_MAX

    async def close(self) -> None:
        await self._services.sessions.close()
        self._services.deployment.close()

    async def _login(self, request: Request, operation: Operation) -> Login | None:
        """Return the request's login, which only a public operation may lack."""
        refuse_cross_site(request)
        if "authorization" in request.headers:
            return Login(await self._identity(request))
        login = self._of_cookie(request)
        if operation.public:
            return login
        if login is None:
            raise unauthorized(error("ACCESS_DENIED", "", request.peer_host, "NO"))
        if request.method != "GET" and not is_same(login.csrf, request.headers.get("x-csrf-token", "")):
            raise HttpError(403, error("UNKNOWN_ERROR", "the header X-CSRF-Token must have the `csrf` value of /api/me"))
        return login

    async def _identity(self, request: Request) -> Identity:
        deployment, header = self._services.deployment, request.headers["authorization"]
        scheme, _, token = header.partition(" ")
        if scheme.lower() == "bearer":
            return await authenticated(deployment.with_token(token.strip(), request))
        credentials = read_credentials(header)
        if credentials is None:
            raise unauthorized(error("ACCESS_DENIED", "", request.peer_host, "NO"))
        return await authenticated(deployment.with_password(*credentials, request))

    def _of_cookie(self, request: Request) -> Login | None:
        services = self._services
        login = services.cookies.find(request.cookies.get(services.cookie_name, ""))
        # An account is granted to a host, so a cookie is not valid from another address.
        if login is None or login.identity.host != request.peer_host:
            return None
        try:
            services.deployment.check(login.identity)
        except SqlError:
            services.cookies.end(login)
            return None
        return login


async def _not_found(*_: object) -> None:
    raise HttpError(404, error("UNKNOWN_ERROR", "no such endpoint; /api/openapi.json lists them"))


def _given(operation: Operation, request: Request) -> Any:
    """Decode and validate the query string or the body."""
    if operation.query is not None:
        return _query_string(operation.query, request)
    if request.parameters:
        raise bad_request(f"{operation.path} takes no URL parameters")
    if operation.body is None:
        return None
    try:
        return msgspec.json.Decoder(operation.body, float_hook=Decimal).decode(request.content or b"{}")
    except (ValueError, ArithmeticError, RecursionError, msgspec.DecodeError) as problem:
        raise bad_request(f"invalid request body: {problem}") from None


def _query_string(document: Any, request: Request) -> Any:
    lists = {each.name for each in msgspec.structs.fields(document) if _is_list(each.type)}
    given: dict[str, object] = {}
    for name, values in request.parameters.items():
        if name not in lists and len(values) > 1:
            raise bad_request(f"the parameter '{name}' is given more than once")
        given[name] = values if name in lists else values[0]
    try:
        return msgspec.convert(given, document, strict=False)
    except msgspec.ValidationError as problem:
        raise bad_request(f"invalid URL parameters: {problem}") from None


def _is_list(annotation: Any) -> bool:
    return list in (get_origin(annotation), get_origin(getattr(annotation, "__origin__", None)))
