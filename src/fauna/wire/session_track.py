"""Session tracking: the pure encoding of state changes in OK packets, for clients with CLIENT_SESSION_TRACK.

https://mariadb.com/kb/en/ok_packet/#session-state-info
"""

from __future__ import annotations

from typing import Final

from fauna.session.charset import Charset
from fauna.session.state_changes import StateChanges
from fauna.wire.framing import lenenc

SESSION_TRACK_SYSTEM_VARIABLES: Final = b"\0"
SESSION_TRACK_SCHEMA: Final = b"\x01"
SESSION_TRACK_STATE_CHANGE: Final = b"\x02"


def session_state_info(changes: StateChanges, charset: Charset) -> bytes:
    """Build the last field of an OK packet with SERVER_SESSION_STATE_CHANGED, with text in the client's character set."""
    encode = charset.encode
    pieces = [
        SESSION_TRACK_SYSTEM_VARIABLES + lenenc(lenenc(encode(name)) + lenenc(encode(value))) for name, value in changes.variables
    ]
    if changes.schema is not None:
        pieces.append(SESSION_TRACK_SCHEMA + lenenc(lenenc(encode(changes.schema))))
    if changes.any:
        pieces.append(SESSION_TRACK_STATE_CHANGE + lenenc(lenenc(b"1")))
    return lenenc(b"".join(pieces))
