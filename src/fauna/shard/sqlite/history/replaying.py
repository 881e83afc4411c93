"""The rows of a dropped table as of a block, read straight from its changes.

One pass notes where each updated or deleted row last changes, and a second one yields the versions that nothing follows.
That is several times as fast as building an index of versions, and stores nothing.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final

from fauna import native
from fauna.chain.encoding import DELETE, PRUNED, RESET, UPDATE
from fauna.shard.sqlite.history.layouts import Layout
from fauna.shard.sqlite.history.reading import Pace, Reader, malformed
from fauna.shard.sqlite.history.rewinding import CannotRewind

_CHANGED_ROWS_MAX: Final = 1_500_000  # about 100 bytes of memory each
_PLACE_BITS: Final = 32


def replayed(reader: Reader, layout: Layout, first: int, last: int, pace: Pace) -> Iterator[list[tuple[Any, ...]]]:
    """Yield the rows after block `last` of a table that block `first` created.  CannotRewind comes before the first rows."""
    reader.connection.execute("BEGIN")
    if reader.pruned(layout.name)[0]:
        raise CannotRewind
    latest: dict[int, int] = {}
    for place, changes in _changes(reader, layout.name, first, last, pace, only={UPDATE, DELETE}):
        latest |= {change[2]: at for at, change in enumerate(changes, place) if change[0] in (UPDATE, DELETE)}
        if len(latest) > _CHANGED_ROWS_MAX:
            raise CannotRewind
    width, defaults = len(layout.columns), layout.defaults
    for place, changes in _changes(reader, layout.name, first, last, pace):
        rows = [row for at, (_, _, key, _, row) in enumerate(changes, place) if row is not None and latest.get(key, 0) <= at]
        if rows:
            yield rows if len(rows[0]) == width else [row + defaults[len(row) :] for row in rows]


def _changes(
    reader: Reader, name: str, first: int, last: int, pace: Pace, only: set[int] | None = None
) -> Iterator[tuple[int, list[Any]]]:
    """Yield the changes in each payload, or in each that has one of some kinds, with a number that orders the first of them."""
    library = native.compiled()
    for number, (header, payload) in enumerate(reader.blocks.payloads_of((name,), first, last)):
        pace((header.height - first) / (last - first + 1))
        try:
            kinds = {kind for kind, table in library.kinds_in(payload) if table == name} if only else set()
            if kinds & {RESET, PRUNED}:
                raise CannotRewind
            changes = library.changes_in(payload, (name,), False) if only is None or kinds & only else []
        except ValueError:
            raise malformed(header) from None
        yield number << _PLACE_BITS, changes
