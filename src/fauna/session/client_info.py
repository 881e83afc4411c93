"""The identity and capabilities of a session's client."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import field
from typing import NamedTuple

from fauna.access.acl import Name
from fauna.nodes import immutable


class Certificate(NamedTuple):
    """The subject and issuer of a client certificate, in the form `/C=SE/O=Shop/CN=ann`."""

    subject: str
    issuer: str


@immutable
class ClientInfo:
    """The identity and capabilities of a client.

    host                  'localhost' for a loopback address, else the numeric address
    found_rows            affected rows count matched rows (CLIENT_FOUND_ROWS)
    charset_collation_id  the collation requested in the handshake; an unknown number means the server's
    interactive           `wait_timeout` starts at `interactive_timeout`
    tls_cipher, tls_version  '' without TLS
    tls_certificate       the client's verified certificate
    account               the authenticated account; None for an embedded session, which has all privileges
    disconnect            closes the connection soon; thread-safe (KILL CONNECTION calls it)
    traffic               bytes received from and sent to the client
    timed                 its statements count in the digests and metrics although it has no `account`
    read_scope            it has authenticated with an API token of the scope `read`
    confined              it has called fauna.confine(), and has that scope's statements, but may change rows
    applies_binlog        it is a ledger's own session, the only one that may change its definitions
    knows_autocommit      the protocol tells it the global `autocommit`; any other session starts with that on
    is_login_audited      it is one of many sessions of a browser's login, which the audit trail has recorded once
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
    timed: bool = False
    read_scope: bool = False
    confined: bool = False
    applies_binlog: bool = False
    knows_autocommit: bool = False
    is_login_audited: bool = False
