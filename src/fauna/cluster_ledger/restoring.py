"""The continuation of a chain in a restored cluster. `backup.cluster.history` runs this module with a request on its input.

It seals the backup's binlogs as the old group's ledgers did, but only the transactions that the restore has applied. The file
then stands at the first position of the new group's binlog. To the ledger, the rest is like a failover: a transaction on several
shards that was still prepared keeps later windows open until recovery has ended it, and keeps its commit time or causes a gap.
"""

from __future__ import annotations

import json
import os
import sys
import time
from collections.abc import Iterable, Iterator
from contextlib import closing
from pathlib import Path
from typing import Any, Final

from fauna.backup.cluster.history import Handover
from fauna.backup.cluster.moment import events_after
from fauna.binlog.events import Begin, Event
from fauna.binlog.gtid import Position
from fauna.catalog import inet6
from fauna.cluster.chain.stamp import CommitStamp
from fauna.cluster.chain.windows import Window, WindowReader
from fauna.cluster.failover.gtid import position_of
from fauna.cluster_ledger.acquiring import DIRECTORY
from fauna.cluster_ledger.sealing import WindowSealer
from fauna.cluster_ledger.store import FORMAT, Store
from fauna.errors import FaunaError
from fauna.ledger.errors import CannotFollow

_KEY: Final = "restored"  # in fauna_meta: the position after a restore, and the stamps of the transactions prepared then
_LATER: Final = "the backup's copy of a ledger has commits that the restore leaves out"


def reader_of(store: Store) -> WindowReader:
    """Return a reader of the binlog that follows a file's position."""
    reader = WindowReader(Position.parse(store.state.position), Path())
    for (value,) in store.query("SELECT value FROM fauna_meta WHERE key = ?1", _KEY):
        position, prepared = json.loads(value)
        for gtrid, fields in prepared.items() if position == store.state.position else ():
            stamp = CommitStamp(*fields)
            reader.prepared[bytes.fromhex(gtrid)] = stamp._replace(shards=tuple(stamp.shards), after=0)
    return reader


class _Replay:
    """The windows of a backup's binlogs.

    prepared  the stamps of the transactions that were prepared at the position `end`, once that has been read
    """

    def __init__(self, reader: WindowReader, end: int) -> None:
        self._reader, self._end = reader, end
        self.prepared: dict[bytes, CommitStamp] | None = None

    def windows(self, events: Iterable[Event]) -> Iterator[Window]:
        for event in events:
            if isinstance(event, Begin) and event.gtid.number > self._end:
                self._note_prepared()
            yield from self._reader.read(event)
        self._note_prepared()
        yield from self._reader.remaining(time.time_ns() // 1000)  # a backup has nothing that a failover could undo

    def _note_prepared(self) -> None:
        if self.prepared is None:
            self.prepared = dict(self._reader.prepared)


def seal_applied(store: Store, events: Iterable[Event], handover: Handover) -> dict[bytes, CommitStamp]:
    """Seal the applied transactions among those after the file's position, and return the stamps of the prepared ones."""
    state, sealer, end = store.state, WindowSealer(store, ""), handover.applied[-1][1]
    if position_of(state.position) > _first_omitted(handover) - 1:
        raise CannotFollow(_LATER)
    with closing(reader_of(store)) as reader:
        replay = _Replay(reader, end)
        for window in replay.windows(events):
            with closing(window):
                applied = [each for each in window.groups if any(low < each.number <= high for low, high in handover.applied)]
                if state.done and not (window.ended_by and applied == window.groups):  # the copy was made inside this window
                    raise CannotFollow(_LATER)
                window.groups = applied
                if position_of(str(window.position)) > end:  # its tick does not hold for a transaction that is still prepared
                    window.closed_us = 0
                sealer.seal(window)
            if position_of(state.position) >= end:
                return {gtrid: stamp for gtrid, stamp in (replay.prepared or {}).items() if gtrid.hex() in handover.prepared}
    raise CannotFollow("the backup's binlogs end before the restored position")


def _first_omitted(handover: Handover) -> int:
    reached = 0
    for low, high in handover.applied:
        if low <= reached:
            reached = high
    return reached + 1


def _hand_over(store: Store, handover: Handover, prepared: dict[bytes, CommitStamp]) -> None:
    store.state.start, store.state.position = handover.new_start, handover.new_position
    value = json.dumps([handover.new_position, {gtrid.hex(): stamp for gtrid, stamp in prepared.items()}])
    store.write("INSERT OR REPLACE INTO fauna_meta (key, value) VALUES (?1, ?2)", _KEY, value)
    store.write("DELETE FROM fauna_overwritten")  # it names nodes of the old group
    store.commit()
    store.shard.sync()


def main(request: dict[str, Any]) -> None:
    os.chdir(request["directory"])
    os.umask(0o077)
    inet6.follow_mariadb()
    handover = Handover(*request["handover"])
    with closing(Store(DIRECTORY.absolute(), request["chain"], handover.shard, handover.start)) as store:
        state = store.state
        if state.format > FORMAT:
            raise CannotFollow("the ledger was written by a newer version of FaunaDB")
        if not store.shard.height or state.start != handover.start or position_of(state.position) < position_of(request["since"]):
            raise CannotFollow("the backup's binlogs do not continue its copy of a ledger")
        _hand_over(store, handover, seal_applied(store, events_after(map(Path, request["binlogs"]), state.position), handover))


if __name__ == "__main__":
    try:
        main(json.load(sys.stdin))
    except FaunaError as problem:
        sys.exit(str(problem))
