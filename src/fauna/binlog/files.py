"""The locations of transactions in MariaDB's log files."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Final, NamedTuple

from fauna.binlog.cursor import BinlogError
from fauna.binlog.decoder import HEADER, BoundaryDecoder
from fauna.binlog.events import Begin
from fauna.binlog.query import Query

_MAGIC: Final = b"\xfebin"


class Location(NamedTuple):
    """A byte offset in a log file."""

    file: Path
    offset: int


class Span(NamedTuple):
    """A run of complete transactions, and the sequence number of the last one's GTID."""

    start: Location
    end: Location
    last: int


def transactions_after(number: int, files: Iterable[Path]) -> Span | None:
    """Locate the complete transactions after a sequence number. A transaction may continue in the next file."""
    decoder = BoundaryDecoder()
    span: Span | None = None
    begin: Begin | None = None
    for file in files:
        for offset, data in _events(file):
            for event in decoder.decode(data):
                if isinstance(event, Begin):
                    begin = event if event.gtid.number > number else None
                    start = span.start if span else Location(file, offset)
                elif begin and (not isinstance(event, Query) or begin.standalone or event.text in (b"COMMIT", b"ROLLBACK")):
                    span, begin = Span(start, Location(file, offset + len(data)), begin.gtid.number), None
    return span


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
