"""Who is at the other end of a session."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import NamedTuple

from fauna.access.acl import Name


class Certificate(NamedTuple):
    """Whose it is and who says so, as `/C=SE/O=Shop/CN=ann`."""

    subject: str
    issuer: str


@dataclass(frozen=True, slots=True)
class ClientInfo:
    """Who connected and what the client can do.

    host                  'localhost' for a loopback address, else the numeric address
    found_rows            affected rows are to count matched rows (CLIENT_FOUND_ROWS)
    charset_collation_id  the collation that the handshake asked for; a number that is no collation's means the server's
    interactive           `wait_timeout` starts at `interactive_timeout`
    tls_cipher, tls_version  of the connection; '' without TLS
    tls_certificate       the client's own, which has been checked
    account               the account that it has logged in to; None: a program that has the files itself, and may do everything
    disconnect            ends this connection soon; safe from any thread (KILL CONNECTION calls it)
    traffic               bytes received from it and sent to it
    """

    connection_id: int
    user: str
    host: str
    database: str | None
    found_rows: bool = False
    multi_statements: bool = False
    local_infile: bool = False
    charset_collation_id: int = 45
    attributes: dict[str, str] = field(default_factory=dict)
    interactive: bool = False
    disconnect: Callable[[], None] = lambda: None
    tls_cipher: str = ""
    tls_version: str = ""
    tls_certificate: Certificate | None = None
    account: Name | None = None
    traffic: Callable[[], tuple[int, int]] = lambda: (0, 0)
