"""The connection phase's packets: the server's greeting and the client's answers.  Pure.

https://dev.mysql.com/doc/dev/mysql-server/latest/page_protocol_connection_phase_packets_protocol_handshake_v10.html
https://dev.mysql.com/doc/dev/mysql-server/latest/page_protocol_connection_phase_packets_protocol_handshake_response.html
"""

from __future__ import annotations

from dataclasses import dataclass, field
from struct import Struct
from typing import Final

from fauna.access.acl import USER_CHARACTERS_MAX
from fauna.access.passwords import MYSQL_NATIVE_PASSWORD
from fauna.errors import error
from fauna.session.charset import charset_of_collation
from fauna.wire.framing import Reader, malformed
from fauna.wire.protocol import (
    CLIENT_CONNECT_ATTRS,
    CLIENT_CONNECT_WITH_DB,
    CLIENT_LONG_PASSWORD,
    CLIENT_PLUGIN_AUTH,
    CLIENT_PLUGIN_AUTH_LENENC_CLIENT_DATA,
    CLIENT_PROTOCOL_41,
    CLIENT_SECURE_CONNECTION,
    CLIENT_SSL,
)

ATTRIBUTES_MAX: Final = 128
_pack_handshake: Final = Struct("<I8sBHBHHB6xI").pack


def handshake_v10(
    server_version: str, connection_id: int, nonce: bytes, capabilities: int, collation_id: int, status: int, plugin: str
) -> bytes:
    """Build the server's greeting packet."""
    return (
        b"\x0a"
        + server_version.encode("ascii")
        + b"\0"
        + _pack_handshake(
            connection_id & 0xFFFFFFFF,
            nonce[:8],
            0,
            capabilities & 0xFFFF,
            collation_id,
            status,
            capabilities >> 16 & 0xFFFF,
            21,
            capabilities >> 32,
        )
        + nonce[8:]
        + b"\0"
        + plugin.encode("ascii")
        + b"\0"
    )


@dataclass(slots=True)
class HandshakeResponse:
    """The client's handshake response.

    `capabilities` are those that both sides support. `collation_id` is the requested one, which may be unknown.
    """

    capabilities: int
    collation_id: int
    user: str = ""
    response: bytes = b""
    database: str | None = None
    plugin: str = MYSQL_NATIVE_PASSWORD
    attributes: dict[str, str] = field(default_factory=dict)
    wants_tls: bool = False


def parse_handshake_response(payload: bytes, server_capabilities: int) -> HandshakeResponse:
    """Parse a HandshakeResponse41 or SSLRequest; refuse protocols before 4.1 with error 1043."""
    if len(payload) < 32:
        raise error("HANDSHAKE")
    reader = Reader(payload)
    asked = reader.integer(4)
    if not asked & CLIENT_PROTOCOL_41 or not asked & CLIENT_SECURE_CONNECTION:
        raise error("HANDSHAKE")
    reader.take(4)  # the client's max_allowed_packet, which is ignored
    collation = reader.integer(1)
    reader.take(19)
    extended = reader.integer(4)
    if not asked & CLIENT_LONG_PASSWORD:
        asked |= extended << 32
    answer = HandshakeResponse(asked & server_capabilities, collation)
    if asked & CLIENT_SSL and not reader.left():
        answer.wants_tls = True
        return answer
    _check_client_charset(answer.collation_id)
    answer.user = _name(reader.until_nul(), answer.collation_id)[:USER_CHARACTERS_MAX]
    answer.response = _auth_response(reader, asked)
    if asked & CLIENT_CONNECT_WITH_DB and reader.left():
        answer.database = _name(reader.until_nul(), answer.collation_id) or None
    _plugin_and_attributes(reader, asked, answer)
    return answer


def parse_change_user(payload: bytes, capabilities: int) -> HandshakeResponse:
    """Parse COM_CHANGE_USER, which has the fields of a handshake response in another order."""
    reader = Reader(payload, 1)
    user = reader.until_nul()
    response = reader.take(reader.integer(1))
    database = reader.until_nul()
    collation = reader.integer(2) if reader.left() >= 2 else 0
    _check_client_charset(collation)
    answer = HandshakeResponse(capabilities, collation, _name(user, collation)[:USER_CHARACTERS_MAX], response)
    answer.database = _name(database, collation) or None
    _plugin_and_attributes(reader, capabilities, answer)
    return answer


def _check_client_charset(collation_id: int) -> None:
    """Refuse character sets that are not ASCII-compatible, since they cannot carry statements."""
    charset = charset_of_collation(collation_id)
    if charset.bytes_min > 1:
        raise error("WRONG_VALUE_FOR_VAR", "character_set_client", charset.name)


def _auth_response(reader: Reader, capabilities: int) -> bytes:
    if capabilities & CLIENT_PLUGIN_AUTH_LENENC_CLIENT_DATA:
        return reader.lenenc()
    return reader.take(reader.integer(1))


def _plugin_and_attributes(reader: Reader, capabilities: int, answer: HandshakeResponse) -> None:
    if capabilities & CLIENT_PLUGIN_AUTH and reader.left():
        answer.plugin = reader.until_nul().decode("ascii", "replace") or MYSQL_NATIVE_PASSWORD
    if capabilities & CLIENT_CONNECT_ATTRS and reader.left():
        answer.attributes = _attributes(Reader(reader.lenenc()))


def _attributes(reader: Reader) -> dict[str, str]:
    attributes: dict[str, str] = {}
    while reader.left():
        if len(attributes) >= ATTRIBUTES_MAX:
            raise malformed("too many connection attributes")
        name = reader.lenenc().decode("utf-8", "replace")
        attributes[name] = reader.lenenc().decode("utf-8", "replace")
    return attributes


def _name(data: bytes, collation_id: int) -> str:
    """Decode a user or database name in the client's character set. Invalid bytes become U+FFFD and match nothing."""
    return data.decode(charset_of_collation(collation_id).codec, "replace")
