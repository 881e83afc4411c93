"""The rows that entered a cluster's history during a step of resharding.

Streams skip the blocks of resharding, because a moved row has not changed. If a ledger was copying a table meanwhile, these
blocks also hold rows that no earlier event had: those that were copied, and those that moved before they were copied. They
are the net change of the step over all shards.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import closing
from typing import Final

from fauna.catalog.placement import SINGLE_SHARD, placement_of
from fauna.chain.encoding import PRUNED, RESHARDING, Change, Header, decode_change, decode_header, encode_row
from fauna.changes import event
from fauna.changes.netting import Netting
from fauna.changes.table_definitions import TableDefinitions
from fauna.changes.transaction_events import GONE, PendingEvent, RowShape
from fauna.shard.reading_blocks import Blocks
from fauna.txn.history import ReshardingStep

_ROW_ID: Final = "_rowid"


def net_events(
    chains: Sequence[Blocks], step: ReshardingStep, definitions: TableDefinitions, last: Header
) -> Iterator[PendingEvent]:
    """Yield the step's net changes to its incomplete tables, as events of its `last` block."""
    tables = {table.physical: table for table in definitions.tables.values() if table.id in step.incomplete}
    shapes = {place: RowShape(tables[place[1]], layout) for place, layout in definitions.layouts.items() if place[1] in tables}
    pruned: set[str] = set()
    with closing(Netting()) as netting:
        for shard, change in _changes(chains, step):
            shape = shapes.get((shard, change.table))
            if shape is None or shard != SINGLE_SHARD and placement_of(shape.table).kind == "BROADCAST":
                continue
            if change.kind == PRUNED:
                pruned.add(change.table)
                continue
            layout = definitions.layouts[SINGLE_SHARD, change.table]
            for row, is_new in ((change.before, False), (change.after, True)):
                if row:
                    key, common = shape.key_of(row, change.key), _in_layout(shape, row, layout)
                    netting.add(change.table, key, shard, None if is_new else common, common if is_new else None)
        yield from [PendingEvent(GONE, tables[name], last) for name in sorted(pruned)]
        for net in netting.rows():
            if net.before != net.after and net.table not in pruned:
                shape, before, after = shapes[SINGLE_SHARD, net.table], net.before or b"", net.after or b""
                op = event.DELETE if not after else event.UPDATE if before else event.CREATE
                row_id = shape.row_id(after or before)
                yield PendingEvent(op, shape.table, last, shape=shape, row_id=row_id, before=before, after=after)


def _changes(chains: Sequence[Blocks], step: ReshardingStep) -> Iterator[tuple[int, Change]]:
    """Yield the changes in the step's blocks, each with its shard."""
    for shard, chain in enumerate(chains):
        for header in map(decode_header, chain.headers(chain.height_at(step.start_us) + 1, chain.height_at(step.end_us))):
            if header.user == RESHARDING and header.schema != header.height:
                yield from ((shard, decode_change(encoded)) for encoded in chain.changes_at(header.height))


def _in_layout(shape: RowShape, encoded: bytes, layout: Sequence[str]) -> bytes:
    """Return a row in a form that is the same on all shards, whose column orders and hidden row ids may differ."""
    stored = shape.stored(encoded)
    if shape.table.primary_key is not None:
        stored[_ROW_ID] = 0
    return encode_row([stored.get(name) for name in layout])
