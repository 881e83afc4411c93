"""The places in the chains of the changes that a proof needs: that of an event, and those that define its table."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Generator
from typing import NamedTuple

from fauna.chain import table_names
from fauna.chain.encoding import RESHARDING, SCHEMA, Change, decode_change, decode_header
from fauna.chain.source import ChainSource
from fauna.changes import event, position
from fauna.changes.reader import ChangeSource
from fauna.changes.transaction_events import PendingEvent
from fauna.errors import error


class Place(NamedTuple):
    """A block, and the number of a change in it or None."""

    shard: int
    height: int
    change: int | None


def of_event(source: ChangeSource, text: str) -> list[Place]:
    """Return the places of the event at a stream position; for DDL, that is its block. Raise error 1236 if there is none.

    Events follow the primary key, and blocks the stored row. So two changes may record one event: the first place has its new
    row, and the second its old row.
    """
    pending = _event(source, text)
    if pending.op in (event.DDL, event.TRUNCATE):
        return [Place(pending.header.shard, pending.header.height, None)]
    if pending.header.user == RESHARDING:
        raise error("WRONG_POSITION", text, "this row was copied into the history during resharding, so the event has no proof")
    of_new: list[Place] = []
    of_old: list[Place] = []
    with contextlib.closing(_changes_of(source, pending)) as changes:
        for place, change in changes:
            if (change.before or b"", change.after or b"") == (pending.before or b"", pending.after or b""):
                return [place]
            if pending.after and change.after == pending.after and not of_new:
                of_new.append(place)
            if pending.before and change.before == pending.before and not of_old:
                of_old.append(place)
    if not (of_new if pending.after else of_old):
        raise error(
            "WRONG_POSITION",
            text,
            "this row was not written by the commit, which only added or dropped a column; "
            "prove its block instead, with CALL fauna.proof(block, shard)",
        )
    return of_new + of_old


def _changes_of(source: ChangeSource, pending: PendingEvent) -> Generator[tuple[Place, Change]]:
    """Yield the changes that the event's transaction has made to its table."""
    shards = source.shards()
    for number in dict.fromkeys([pending.header.shard, *pending.header.shards]):
        with shards[number].chain.reading() as blocks:
            height = blocks.height_at(pending.header.time_us)
            for index, change in enumerate(map(decode_change, blocks.changes_at(height))):
                if change.table == pending.table.physical:
                    yield Place(number, height, index), change


def _event(source: ChangeSource, text: str) -> PendingEvent:
    wanted = position.parse(text)
    found: list[PendingEvent] = []

    def note(pending: PendingEvent) -> PendingEvent:
        if not found:
            found.append(pending)
        return pending

    if isinstance(wanted, position.Position) and wanted.event:
        before = position.Position(wanted.time_us, wanted.event - 1)
        with contextlib.closing(source.open(str(before), visible=note)) as reader:
            while not found and reader.is_behind and reader.position.startswith(f"{wanted.time_us}."):
                reader.fetch(1)
        if found and position.Position(found[0].header.time_us, found[0].number) == wanted:
            return found[0]
    raise error("WRONG_POSITION", text, "no change has that position; take one from fauna.changes")


def of_definition(catalog: ChainSource, own: ChainSource, height: int, physical: str) -> tuple[Place, Place] | None:
    """Return the places of a table's definition as of a block of `own`, and of its creation there; None if one is missing.

    catalog  the chain of the first shard
    """
    time_us = decode_header(own.header(height)).time_us
    creation = _latest(own, time_us, lambda each: each.kind == SCHEMA and table_names.creates(each.statement, physical))
    definition = _latest(
        catalog, time_us, lambda each: each.table == table_names.ENTRIES and table_names.defines(each.row_after, physical)
    )
    return None if creation is None or definition is None else (definition, creation)


def _latest(source: ChainSource, time_us: int, is_it: Callable[[Change], bool]) -> Place | None:
    """Return the latest such change among the DDL blocks up to that time. Each header names the latest DDL block."""
    height = source.height()
    while height > 0 and (height := decode_header(source.header(height)).schema):
        if decode_header(source.header(height)).time_us <= time_us:
            found = [index for index, encoded in enumerate(source.changes(height)) if is_it(decode_change(encoded))]
            if found:
                return Place(source.shard, height, found[-1])
        height -= 1
    return None
