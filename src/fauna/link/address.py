"""Server addresses: a URI and keyword arguments, merged into a validated `Address`.

An invalid value raises an InterfaceError that names the argument, before anything is sent.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Callable
from dataclasses import dataclass, fields
from pathlib import Path
from typing import Any, Final
from urllib.parse import parse_qsl, unquote, urlsplit

from fauna.link.exceptions import InterfaceError

URI_SCHEMES: Final = ("mysql", "mariadb", "fauna", "faunadb")
TLS_MODES: Final = ("off", "prefer", "require", "verify")
READS: Final = ("primary", "replica")
TIMEOUT_MAX_S: Final = 31_536_000  # a year, PyMySQL's bound
PORT_MAX: Final = 65_535
_WORDS: Final = {"1": True, "true": True, "yes": True, "on": True, "0": False, "false": False, "no": False, "off": False}


@dataclass(frozen=True, slots=True)
class Address:
    """The address and options of a server connection.

    port      0 means MySQL's default, 3306
    password  text is sent as UTF-8, bytes unchanged
    tls       'off', 'prefer' (encrypt if the server can, without checking its certificate), 'require', or 'verify' (check the
              certificate and its host name against `tls_ca` or the system's authorities); '' means 'off' for loopback, which
              cannot be overheard, and 'prefer' otherwise
    tls_cert  the client certificate, which an account may require, with its key in the same file or in `tls_key`
    others    further hosts that serve the same data, such as the query nodes of a cluster; see `hosts`
    read      'replica' lets replicas, if there are any, serve queries outside transactions
    unix_socket  the server's socket, which takes the place of host and port
    """

    host: str = "127.0.0.1"
    port: int = 3306
    user: str = "root"
    password: str | bytes = ""
    database: str | None = None
    tls: str = ""
    tls_ca: str | None = None
    tls_cert: str | None = None
    tls_key: str | None = None
    connect_timeout: float = 10
    read_timeout: float | None = None
    local_infile: bool = False
    found_rows: bool = False
    multi_statements: bool = False
    others: tuple[tuple[str, int], ...] = ()
    read: str = "primary"
    unix_socket: str | None = None

    def __post_init__(self) -> None:
        for field in fields(self):
            value = getattr(self, field.name)
            if value != field.default:
                allowed, fits = _FORMS[field.name]
                if not fits(value):
                    shown = "" if field.name == "password" else f", not {value!r}"
                    raise InterfaceError(0, f"{field.name}= must be {allowed}{shown}")

    @property
    def tls_mode(self) -> str:
        if self.tls:
            return self.tls
        if self.tls_ca:
            return "verify"
        if self.tls_cert:
            return "require"
        try:
            loopback = ipaddress.ip_address(self.host).is_loopback
        except ValueError:
            loopback = self.host == "localhost"
        return "off" if loopback else "prefer"


def _is_name(value: object) -> bool:
    # The protocol ends names with a zero byte: what follows one would be read as something else.
    return isinstance(value, str) and "\0" not in value or isinstance(value, bytes) and b"\0" not in value


def _is_timeout(value: object) -> bool:
    return isinstance(value, (int, float)) and not isinstance(value, bool) and 0 < value <= TIMEOUT_MAX_S


def _is_flag(value: object) -> bool:
    return isinstance(value, int) and value in (0, 1)


_Form = tuple[str, Callable[[Any], bool]]
_NAME: Final[_Form] = ("a string without NUL characters", _is_name)
_TIMEOUT: Final[_Form] = (f"a number of seconds above 0, at most {TIMEOUT_MAX_S}", _is_timeout)
_FILE: Final[_Form] = ("a file name", _is_name)
_FLAG: Final[_Form] = ("true or false", _is_flag)
_FORMS: Final[dict[str, _Form]] = {
    "host": ("a host name or an IP address", lambda value: isinstance(value, str) and _is_name(value)),
    "port": (f"a number up to {PORT_MAX}", lambda value: type(value) is int and 0 <= value <= PORT_MAX),
    "user": _NAME,
    "password": ("a string or bytes", lambda value: isinstance(value, (str, bytes))),
    "database": _NAME,
    "tls": (f"one of {', '.join(TLS_MODES)}", lambda value: value in TLS_MODES),
    "unix_socket": _FILE,
    "tls_ca": _FILE,
    "tls_cert": _FILE,
    "tls_key": _FILE,
    "connect_timeout": _TIMEOUT,
    "read_timeout": _TIMEOUT,
    "local_infile": _FLAG,
    "found_rows": _FLAG,
    "multi_statements": _FLAG,
    "others": ("a tuple of (host, port)", lambda value: isinstance(value, tuple)),
    "read": (f"one of {', '.join(READS)}", lambda value: value in READS),
}
OPTIONS: Final = frozenset(_FORMS)


def address_of(uri: str | None, given: dict[str, Any]) -> Address:
    """Return the Address for these `connect` arguments. A None value in `given` means not given."""
    merged = options_of(uri) if uri is not None else {}
    merged |= {name: value for name, value in given.items() if value is not None}
    refuse({name: value for name, value in merged.items() if name not in _FORMS})
    merged |= {name: str(value) for name, value in merged.items() if isinstance(value, Path) and _FORMS[name] is _FILE}
    return Address(**{name: flag(value) if _FORMS[name] is _FLAG else value for name, value in merged.items()})


def refuse(options: dict[str, Any]) -> None:
    """Raise InterfaceError if any unknown options remain."""
    if options:
        raise InterfaceError(0, f"unknown connection option {next(iter(options))!r}")


def flag(value: Any) -> Any:
    """Convert a boolean word to True or False; return other values unchanged."""
    return _WORDS.get(value.lower(), value) if isinstance(value, str) else value


def options_of(uri: str) -> dict[str, Any]:
    """Parse a URI such as mysql://user:password@host:port/database?tls=require&connect_timeout=5 into `Address` fields.

    It may list several hosts: host:port,host:port.
    """
    if not isinstance(uri, str):
        raise InterfaceError(
            0, f"the URI must be a string such as mysql://user:password@host:port/database, not {type(uri).__name__}"
        )
    uri, others = _without_others(uri)
    try:
        parts = urlsplit(uri)
    except ValueError:  # an invalid host, or characters that would end it
        raise InterfaceError(0, "invalid URI; special characters must be percent-encoded (%xx)") from None
    if parts.scheme.split("+")[0] not in URI_SCHEMES:
        raise InterfaceError(0, f"the URI must begin with mysql://, not {parts.scheme + '://' if parts.scheme else uri!r}")
    try:
        port = parts.port
    except ValueError:
        raise InterfaceError(0, "the port in the URI is not a number: mysql://user:password@host:port/database") from None
    found: dict[str, Any] = {
        "host": parts.hostname, "port": port, "user": _decoded(parts.username), "password": _decoded(parts.password),
        "database": _decoded(parts.path.lstrip("/")) or None,
    }  # fmt: skip
    if others:
        found["others"] = tuple(map(_host, others))
    query = parse_qsl(parts.query, keep_blank_values=True, errors="surrogateescape")
    found |= {name: typed(name, text) for name, text in query if text or name not in _FORMS}  # sql_mode may be empty
    return {name: value for name, value in found.items() if value is not None}


def _without_others(uri: str) -> tuple[str, list[str]]:
    """Return the URI with only its first host, and the list of the other hosts."""
    scheme, separator, rest = uri.partition("://")
    end = min([place for place in (rest.find("/"), rest.find("?")) if place >= 0], default=len(rest))
    who, at, hosts = rest[:end].rpartition("@")
    first, *others = hosts.split(",")
    return f"{scheme}{separator}{who}{at}{first}{rest[end:]}", others


def _host(text: str) -> tuple[str, int]:
    try:
        parts = urlsplit(f"mysql://{text}")
        host, port = parts.hostname, parts.port
    except ValueError:
        host, port = None, None
    if not host or "@" in text:
        raise InterfaceError(0, f"{text!r} in the URI is not a valid host:port")
    return host, port or 0


def _decoded(text: str | None) -> str | None:
    """Decode %xx escapes as UTF-8, preserving invalid bytes."""
    return text and unquote(text, errors="surrogateescape")


def typed(name: str, text: Any) -> Any:
    """Convert a query option to the type of its `Address` field. An invalid number stays text, which `Address` rejects."""
    kind: type[int | float] | None = {"port": int, "connect_timeout": float, "read_timeout": float}.get(name)
    try:
        return text if kind is None or not isinstance(text, str) else kind(text)
    except ValueError:
        return text
