"""The commit that FLASHBACK TRANSACTION names."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Final, NamedTuple

from fauna import native
from fauna.chain.encoding import RESET, REWRITE, SCHEMA, Header
from fauna.errors import error
from fauna.session.flashback.steps import chained_shards, history_of
from fauna.shard.chained import ChainedShard

if TYPE_CHECKING:
    from fauna.session.state import State

_CATALOG: Final = frozenset({"catalog_meta", "catalog_entries"})
_PAYLOAD_BYTES: Final = 1 << 18


class Commit(NamedTuple):
    """A commit: its given name, its block on each shard that it changed, its time, and its kinds of changes by physical table."""

    name: str
    headers: Sequence[Header]
    time_us: int
    kinds: dict[str, set[int]]

    @property
    def changed_definitions(self) -> bool:
        """Whether it is DDL.  A change of accounts, and a step of resharding on a standalone server, are too."""
        return any(name in _CATALOG or kinds & {REWRITE, RESET, SCHEMA} for name, kinds in self.kinds.items())


def commit_named(session: State, name: str) -> Commit:
    """Return the commit with this gtrid or this block, or raise error 1397.  It takes no lock."""
    past = history_of(session)
    past.catch_up(past.now_us())
    shards = chained_shards(session)
    headers = _blocks(shards, name, has_one_clock=session.remote is None)
    kinds: dict[str, set[int]] = {}
    for header in headers:
        for payload in payloads(shards[header.shard], header.height):
            for kind, table in native.compiled().kinds_in(payload):
                kinds.setdefault(table, set()).add(kind)
    return Commit(name, headers, max([header.time_us for header in headers]), kinds)


def payloads(shard: ChainedShard, height: int) -> Iterator[bytes]:
    """Yield the changes of a block in pieces of a bounded size, for the decoders in C."""
    piece: list[bytes] = []
    size = 0
    with shard.chain.reading() as blocks:
        for change in blocks.changes_at(height):
            piece.append(change)
            size += len(change)
            if size >= _PAYLOAD_BYTES:
                yield native.compiled().join_changes(piece)
                piece, size = [], 0
    if piece:
        yield native.compiled().join_changes(piece)


def _blocks(shards: Sequence[ChainedShard], name: str, *, has_one_clock: bool = False) -> list[Header]:
    """Return all blocks of the transaction that has this gtrid or this block."""
    named = [header for shard in shards for height in shard.chain.blocks_of(name) if (header := shard.chain.header(height))]
    if not named:
        raise error("NO_SUCH_TRANSACTION", name)
    if has_one_clock and not named[0].gtrid:  # the blocks of DDL have no gtrid, but share their time
        return list(_blocks_at(shards, named[0].time_us))
    return named if named[0].gtrid in (name, "") or not named[0].shards else _blocks(shards, named[0].gtrid)


def _blocks_at(shards: Sequence[ChainedShard], time_us: int) -> Iterator[Header]:
    for shard in shards:
        with shard.chain.reading() as blocks:
            height = blocks.height_at(time_us)
        header = shard.chain.header(height)
        if header is not None and header.time_us == time_us:
            yield header
