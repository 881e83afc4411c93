"""The locations of transactions in MariaDB's log files."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import BinaryIO, Final, NamedTuple

from fauna.binlog.cursor import BinlogError
from fauna.binlog.decoder import HEADER, BoundaryDecoder
from fauna.binlog.events import Begin
from fauna.binlog.query import Query

_MAGIC: Final = b"\xfebin"
_ROTATE: Final = 4
_SIZE: Final = slice(9, 13)  # in an event's header


class Location(NamedTuple):
    """A byte offset in a log file."""

    file: Path
    offset: int


class Span(NamedTuple):
    """A run of complete transactions, and the sequence number of the last one's GTID."""

    start: Location
    end: Location
    last: int


class Scan(NamedTuple):
    """The complete transactions of a log, and where it breaks off if its unsynced part is not whole."""

    span: Span | None
    torn_at: Location | None


def number_of(file: Path) -> int:
    return int(file.suffix[1:])


def transactions_after(number: int, files: Sequence[Path], synced: Location | None = None) -> Scan:
    """Locate the complete transactions after a sequence number. A transaction may continue in the next file.

    Damage before `synced` raises BinlogError, and later damage ends the log. Without `synced`, all of it was on disk."""
    decoder = BoundaryDecoder()
    span: Span | None = None
    begin: Begin | None = None
    for file, following in zip(files, [*files[1:], None], strict=False):
        end, data = 0, b""
        try:
            for offset, data in _events(file):
                for event in decoder.decode(data):
                    if isinstance(event, Begin):
                        begin = event if event.gtid.number > number else None
                        start = span.start if span else Location(file, offset)
                    elif begin and (not isinstance(event, Query) or begin.standalone or event.text in (b"COMMIT", b"ROLLBACK")):
                        span, begin = Span(start, Location(file, offset + len(data)), begin.gtid.number), None
                end = offset + len(data)
        except BinlogError:
            if _is_before(Location(file, end), synced):
                raise
            return Scan(span, Location(file, end))
        if synced is not None and file == synced.file and end < synced.offset:
            raise BinlogError(f"{file.name} ends at offset {end}, although {synced.offset} bytes were synced")
        # The file may have lost whole events, and the next one would then continue after a gap.
        if following is not None and not _is_before(Location(file, end), synced) and not _rotates_to(data, following):
            return Scan(span, Location(file, end))
    return Scan(span, None)


def end_of_events(stream: BinaryIO, start: int, size: int) -> int:
    """Return the end of the last whole event in the first `size` bytes of a growing log. `start` is 0, or an earlier result."""
    end = start
    while (offset := max(end, len(_MAGIC))) + HEADER.size <= size:
        stream.seek(offset)
        length = int.from_bytes(stream.read(HEADER.size)[_SIZE], "little")
        if not HEADER.size <= length <= size - offset:
            break
        end = offset + length
    return end


def _is_before(location: Location, synced: Location | None) -> bool:
    return synced is None or (number_of(location.file), location.offset) < (number_of(synced.file), synced.offset)


def _rotates_to(event: bytes, file: Path) -> bool:
    return bool(event) and HEADER.unpack_from(event)[1] == _ROTATE and file.name.encode() in event


def _events(file: Path) -> Iterator[tuple[int, bytes]]:
    end = file.stat().st_size
    with file.open("rb") as stream:
        offset = stream.seek(len(_MAGIC))
        while header := stream.read(HEADER.size):
            size = HEADER.unpack(header)[3] if len(header) == HEADER.size else 0
            if not HEADER.size <= size <= end - offset:
                raise BinlogError(f"{file.name} is damaged or truncated at offset {offset}")
            yield offset, header + stream.read(size - HEADER.size)
            offset += size
