"""HTTP requests and responses as values, and errors as responses."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Final
from urllib.parse import parse_qs, urlsplit

from fauna.errors import FaunaError, SqlError, error
from fauna.session.client_info import Certificate

PARAMETERS_MAX: Final = 100

# HTTP statuses by MySQL error number. Any other error is a bad request.
_STATUSES: Final = {
    1040: 503, 1044: 403, 1045: 401, 1049: 404, 1053: 503, 1105: 500, 1142: 403, 1146: 404, 1159: 408, 1205: 503, 1213: 503,
    1235: 501,
}  # fmt: skip


@dataclass(frozen=True, slots=True)
class Request:
    """A complete HTTP request.

    path        as sent, without the query string, such as '/changes'
    parameters  the query parameters, each with its values in order
    headers     names in lower case; the values of a repeated header are joined with ', '
    peer_host   'localhost' for a loopback address, otherwise the numeric address
    tls_certificate   the client's verified certificate
    """

    method: str
    path: str
    parameters: Mapping[str, list[str]]
    headers: Mapping[str, str]
    body: bytes
    peer_host: str
    tls_cipher: str = ""
    tls_certificate: Certificate | None = None


@dataclass(frozen=True, slots=True)
class Response:
    status: int
    body: bytes = b""
    content_type: str = "application/json"
    headers: tuple[tuple[str, str], ...] = ()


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


def json_response(status: int, value: object, *headers: tuple[str, str]) -> Response:
    return Response(status, json.dumps(value, ensure_ascii=False).encode() + b"\n", headers=headers)


def error_object(problem: SqlError) -> dict[str, dict[str, object]]:
    return {"error": {"errno": problem.errno, "sqlstate": problem.sqlstate, "message": problem.message}}


def error_response(problem: HttpError | SqlError) -> Response:
    """Return {"error": {"errno": …, "sqlstate": …, "message": …}} with the matching status."""
    if isinstance(problem, SqlError):
        problem = HttpError(_STATUSES.get(problem.errno, 400), problem)
    return json_response(problem.status, error_object(problem.problem), *problem.headers)


def read_request(method: bytes, target: bytes, headers: Iterable[tuple[bytes, bytes]], body: bytes, peer_host: str) -> Request:
    """Build a Request from the parser's output; raise HttpError 400 for an invalid target."""
    try:
        parts = urlsplit(target.decode("ascii"))
        parameters = parse_qs(parts.query, keep_blank_values=True, max_num_fields=PARAMETERS_MAX, errors="strict")
    except ValueError:  # includes UnicodeDecodeError
        raise bad_request("the request URL is invalid") from None
    together: dict[str, str] = {}
    for raw_name, raw_value in headers:
        name, value = raw_name.decode("latin-1").lower(), raw_value.decode("latin-1")
        together[name] = f"{together[name]}, {value}" if name in together else value
    return Request(method.decode("latin-1"), parts.path, parameters, together, body, peer_host)
