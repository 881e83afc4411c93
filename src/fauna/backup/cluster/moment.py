"""The part of a shard's binlog that restores a moment: the transactions whose commit times in the chain are not later.

A transaction on several shards has one time on all, so each shard can be restored by itself.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import closing
from pathlib import Path
from typing import Final

from fauna.backup.errors import BackupError
from fauna.binlog.decoder import HEADER, BoundaryDecoder, Decoder
from fauna.binlog.events import Begin, Event, Heartbeat
from fauna.binlog.gtid import Position
from fauna.binlog.query import Query
from fauna.cluster.chain.commit_times import in_time_order
from fauna.cluster.chain.schema import message_in
from fauna.cluster.chain.windows import Group, Window, WindowReader
from fauna.cluster.failover.gtid import position_of

_MAGIC_BYTES: Final = 4
_TABLE_MAP, _NAMES_AT, _PULSE = 19, 8, b"\x0dfauna_cluster\0\x05pulse\0"
_DURING_DDL: Final = "a DDL statement or resharding was running at that time; choose a time before or after it"
_NO_COMMON_TIME: Final = "a transaction near that time has no common commit time on its shards; choose another time"


class _PulseDecoder(BoundaryDecoder):
    """A decoder that reports the primary's heartbeat commits. It reads no rows, so it accepts whatever a replay accepts."""

    def _event(self, time_s: int, code: int, server_id: int, header_flags: int, body: bytes) -> Event | None:
        if code == _TABLE_MAP and body.startswith(_PULSE, _NAMES_AT):
            return Heartbeat()
        return super()._event(time_s, code, server_id, header_flags, body)


def events_after(files: Iterable[Path], start: str, new_decoder: Callable[[], Decoder] | None = None) -> Iterator[Event]:
    """Yield the events after a position, once each although files may overlap."""
    reached, is_new = position_of(start), False
    for path in files:
        decoder = new_decoder() if new_decoder else Decoder(True, annotated=True)
        with path.open("rb") as file:
            file.seek(_MAGIC_BYTES)
            while len(head := file.read(HEADER.size)) == HEADER.size:
                for event in decoder.decode(head + file.read(HEADER.unpack(head)[3] - HEADER.size)):
                    if isinstance(event, Begin):
                        is_new, reached = event.gtid.number > reached, max(reached, event.gtid.number)
                    if is_new:
                        yield event


def end_of_second(files: Iterable[Path], start: str, at_us: int) -> str:
    """Return the GTID of the last transaction that the binlog dates in the second of `at_us` or earlier.

    A client can date its transactions in the future with SET timestamp, so a later heartbeat overrules such a date."""
    reached, end, is_later = start, None, False
    for event in events_after(files, start, _PulseDecoder):
        if isinstance(event, Begin):
            is_later = event.time_s > at_us // 1_000_000
            end, reached = reached if is_later and end is None else end, str(event.gtid)
        elif isinstance(event, Heartbeat):
            if is_later:
                break
            end = None
    return reached if end is None else end


class Moment:
    """The search in the binlogs that follow a copy at the position `start`, in which the chain had this `phase`.

    inherited  the gtrids of the branches that are prepared in the copy, whose stamps may precede these binlogs
    later      the gtrids of transactions on several shards that commit after the moment, or never
    """

    def __init__(self, at_us: int, start: str, phase: str, inherited: Collection[bytes]) -> None:
        self._at_us, self._start, self._phase, self._inherited = at_us, start, phase, inherited
        self._floor_us = self._last_wanted = 0
        self._unwanted: list[tuple[Group, bool]] = []  # and whether it only changes rows
        self._ends: list[Position] = []
        self.later: set[bytes] = set()

    def ranges(self, files: Iterable[Path], scratch: Path) -> list[tuple[str, str]]:
        """Return the ranges to apply: each begins after one position and ends with another. Raise BackupError."""
        with closing(WindowReader(Position.parse(self._start), scratch)) as reader:
            for window in (window for event in events_after(files, self._start) for window in reader.read(event)):
                with closing(window):
                    self._take(window)
                if window.closed_us >= self._at_us:
                    return self._ranges(window.position)
        raise BackupError(
            "the backup's commit history ends before that time, or a full backup interrupts it there; "
            "take another backup if the time is after the latest one, or choose another time"
        )

    def _take(self, window: Window) -> None:
        groups = window.groups
        self._ends += [position for time_us, position in window.pulses if time_us > self._at_us]
        for place, time_us in in_time_order([each.number for each in groups], [each.stamp for each in groups], self._floor_us):
            group, self._floor_us = groups[place], time_us
            is_dated_earlier = group.completes in self._inherited and not group.stamp.gtrid
            gap = (0, time_us) if is_dated_earlier else group.gap(time_us)
            if gap is not None and gap[0] <= self._at_us < gap[1]:
                raise BackupError(_NO_COMMON_TIME)
            others = [item for item in window.items(group) if isinstance(item, (bytes, Query))]
            if time_us > self._at_us:
                self._unwanted.append((group, not others))
                self._ends.append(group.before)
                continue
            self._last_wanted = max(self._last_wanted, group.number)
            if parts := [item for item in others if isinstance(item, bytes)]:
                self._phase = message_in(parts).get("phase", self._phase)
        self._floor_us = max(self._floor_us, window.closed_us)
        if self._ends or window.closed_us >= self._at_us:
            self.later |= window.prepared

    def _ranges(self, closed: Position) -> list[tuple[str, str]]:
        skipped = sorted([each for each in self._unwanted if each[0].number < self._last_wanted], key=lambda each: each[0].number)
        if self._phase or not all(only_rows for _, only_rows in skipped):
            raise BackupError(_DURING_DDL)
        end = min([each for each in map(str, (*self._ends, closed)) if position_of(each) >= self._last_wanted], key=position_of)
        starts = [self._start, *[str(group.after) for group, _ in skipped]]
        stops = [*[str(group.before) for group, _ in skipped], end]
        return [(start, stop) for start, stop in zip(starts, stops, strict=True) if start != stop]
