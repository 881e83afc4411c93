"""Replay of a transaction that advanced a sequence, under its one GTID. Pure.

MariaDB logs the sequence rows of an autocommit statement first, in the same transaction as its other rows. mariadb-binlog prints
them as separate BINLOG statements, and the replaying server logs each sequence row under a GTID of its own, which takes the
number of the next transaction. One autocommit BINLOG statement with all the rows is logged like the original.
"""

from __future__ import annotations

import base64
import re
import zlib
from collections.abc import Iterable, Iterator
from typing import Final

from fauna.cluster.chain.stamp import stamps_in

_BEGIN: Final = b"START TRANSACTION\n"
_EVENTS_BEGIN: Final = b"BINLOG '\n"
_BASE64_LINE: Final = re.compile(rb"(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?\n")
_DELIMITER: Final = b"/*!*/;\n"
_SEQUENCE_COLUMN: Final = b"\x15next_not_cached_value"
_TABLE_MAP: Final = 19
_TYPE_AT: Final = 4
_SIZE: Final = slice(9, 13)
_TABLE_ID: Final = slice(19, 25)
_FLAGS_AT: Final = 25
_STATEMENT_END: Final = 1


def with_merged_sequence_rows(lines: Iterable[bytes]) -> Iterator[bytes]:
    """Yield the output of mariadb-binlog, with each transaction that begins with a sequence row merged into one statement.

    Commit stamps must already be SAVEPOINT lines. Other transactions are buffered only up to their first event."""
    rest = iter(lines)
    for line in rest:
        if line == _BEGIN:
            yield from _transaction(rest)
        else:
            yield line


def _transaction(lines: Iterator[bytes]) -> Iterable[bytes]:
    """Read a transaction after its first line. Return it merged, or the lines read until it proved to be of another kind."""
    read, settings, events, stamps = [_BEGIN], list[bytes](), list[bytes](), ""
    for line in lines:
        read.append(line)
        if line == _EVENTS_BEGIN:
            for event in _events(lines, read):
                if not events and _SEQUENCE_COLUMN not in event:
                    return read
                events.append(event)
        elif events and line.startswith(b"COMMIT"):
            text = stamps.encode() + b"BINLOG '" + base64.encodebytes(_one_statement(events)) + b"'"
            # The stamps are comments, which the mariadb client strips unless they are inside a string.
            return [*settings, b"EXECUTE IMMEDIATE '%s'%s" % (text.replace(b"'", b"''"), _DELIMITER)]
        elif found := list(stamps_in(line)):
            stamps += found[0].comment()
        elif line.startswith((b"SET ", b"/*!\\C ")):  # mariadb-binlog prints a setting only when it changes
            settings.append(line)
        elif not line.startswith((b"#", b"\n", _DELIMITER)):
            break
    return read


def _events(lines: Iterator[bytes], read: list[bytes]) -> Iterator[bytes]:
    """Yield the events of a BINLOG statement, and append its lines to `read`. Each event starts on a new line."""
    event = bytearray()
    for line in lines:
        read.append(line)
        if not _BASE64_LINE.fullmatch(line):  # the closing quote, or a user's text that only resembles this statement
            return
        event += base64.b64decode(line)
        if event and len(event) == int.from_bytes(event[_SIZE], "little"):
            yield bytes(event)
            event.clear()


def _one_statement(events: list[bytes]) -> bytes:
    """Put the table maps first, because the first row event opens all tables, and let only the last event end the statement."""
    maps = {event[_TABLE_ID]: event for event in events if event[_TYPE_AT] == _TABLE_MAP}
    *rows, last = [event for event in events if event[_TYPE_AT] != _TABLE_MAP]
    return b"".join([*maps.values(), *map(_without_statement_end, rows), last])


def _without_statement_end(event: bytes) -> bytes:
    changed = bytearray(event)
    changed[_FLAGS_AT] &= ~_STATEMENT_END
    if event[-4:] == _checksum(event):
        changed[-4:] = _checksum(changed)
    return bytes(changed)


def _checksum(event: bytes | bytearray) -> bytes:
    return zlib.crc32(event[:-4]).to_bytes(4, "little")
