"""The replication protocol: a request for all events after a GTID position."""

from __future__ import annotations

import secrets
import struct
import time
from collections.abc import Iterator
from typing import Final

from fauna.binlog.decoder import Decoder
from fauna.binlog.events import Event
from fauna.binlog.gtid import Position
from fauna.link.server_link import ServerLink

HEARTBEAT_NS: Final = 250_000_000
_BINLOG_DUMP, _BINLOG_DUMP_GTID = 0x12, 0x1E
_FIRST_OFFSET: Final = 4
_SEND_ANNOTATIONS: Final = 2
_THROUGH_GTID: Final = 4
_UNDERSTANDS_GTIDS: Final = 4
_BUSY_PAUSES: Final = 1
_PORTION_BYTES: Final = 32 << 10


def raw_events(
    link: ServerLink, position: Position, is_mariadb: bool, *, annotated: bool = False, pause_s: float = 0.0
) -> Iterator[bytes]:
    """Yield the undecoded events after `position`, without end. The link can only be closed afterwards.

    pause_s  how long to let events accumulate while a busy server sends them in small portions"""
    last_s = 0.0
    for arrived in _request(link, position, is_mariadb, annotated):
        is_busy = time.monotonic() < last_s + _BUSY_PAUSES * pause_s
        yield from arrived
        if is_busy and len(arrived) > 1 and sum(map(len, arrived)) < _PORTION_BYTES:
            time.sleep(pause_s)
        last_s = time.monotonic()


def _request(link: ServerLink, position: Position, is_mariadb: bool, annotated: bool) -> Iterator[list[bytes]]:
    server_id = 1 << 31 | secrets.randbits(31)  # a server disconnects any other replica with the same id
    for role in ("master", "source"):
        link.run(f"SET @{role}_binlog_checksum = @@global.binlog_checksum, @{role}_heartbeat_period = {HEARTBEAT_NS}")
    if is_mariadb:
        link.run(f"SET @mariadb_slave_capability = {_UNDERSTANDS_GTIDS}, @slave_connect_state = '{position}'")
        return link.replies(_BINLOG_DUMP, struct.pack("<IHI", _FIRST_OFFSET, _SEND_ANNOTATIONS * annotated, server_id))
    known = position.encoded()
    return link.replies(_BINLOG_DUMP_GTID, struct.pack("<HIIQI", _THROUGH_GTID, server_id, 0, _FIRST_OFFSET, len(known)) + known)


def events(
    link: ServerLink, position: Position, is_mariadb: bool, *, annotated: bool = False, pause_s: float = 0.0
) -> Iterator[Event]:
    """Yield the decoded events after `position`, like `raw_events`."""
    decoder = Decoder(is_mariadb, annotated=annotated)
    for data in raw_events(link, position, is_mariadb, annotated=annotated, pause_s=pause_s):
        yield from decoder.decode(data)
