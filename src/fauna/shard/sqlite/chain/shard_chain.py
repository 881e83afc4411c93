"""The chain of an embedded shard: implements `fauna.shard.reading_blocks.Chain`."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Final

import apsw

from fauna.chain.encoding import Change, Header, decode_change, decode_header
from fauna.shard.interrupt import Watch
from fauna.shard.sqlite.chain.blocks import BlockReader, OwnBlockReader
from fauna.shard.sqlite.chain.chain_source import SqliteChain
from fauna.shard.sqlite.chain.replay import Replay
from fauna.shard.sqlite.connection import open_connection
from fauna.shard.sqlite.errors import translate
from fauna.shard.sqlite.parts import ShardParts

_HEIGHT_OF: Final = "SELECT height FROM fauna_transactions WHERE gtrid = ?1 ORDER BY height DESC LIMIT 1"


class ShardChain:
    __slots__ = ("_shard",)

    def __init__(self, shard: ShardParts) -> None:
        self._shard = shard

    def header(self, height: int) -> Header | None:
        with self.reading() as reader:
            header = reader.header(height)
        return decode_header(header) if header is not None else None

    def blocks_of(self, name: str) -> list[int]:
        number, _, height = name.partition(":")
        if (
            number == str(self._shard.number)
            and height.isdecimal()
            and len(height) < 18
            and 0 < int(height) <= self._shard.height
        ):
            return [int(height)]
        rows = list(self._shard.autocommit_query(_HEIGHT_OF, (name,), inline=False))
        return [int(rows[0][0])] if rows else []  # type: ignore[arg-type]

    def changes_of(self, height: int) -> Iterator[tuple[Change, int]]:
        with self.reading() as reader:
            for block in reader.blocks(height, height):
                time_us = block.decoded().time_us
                for change in reader.changes(block):
                    yield decode_change(change), time_us

    @contextmanager
    def reading(self) -> Iterator[BlockReader]:
        with self._shard.reading() as connection:
            yield BlockReader(connection)

    def open(self) -> OwnBlockReader:
        self._shard.file.catch_up()
        try:
            handle = open_connection(self._shard.path, lambda connection: None, self._shard.settings, writer=False)
        except apsw.Error as raised:
            raise translate(raised) from None
        return OwnBlockReader(handle.connection)

    def for_proofs(self) -> SqliteChain:
        return SqliteChain(self._shard)

    def replay(self) -> Replay:
        return Replay(self._shard)

    def pack(
        self, stop: Callable[[], bool] = lambda: False, rest: Callable[[], None] = lambda: None, watch: Watch | None = None
    ) -> int:
        """Pack all blocks that can be packed now, and return their number. The arguments are as in `Pruning.prune`."""
        from fauna.shard.sqlite.chain.packer import pack_blocks

        self._shard.file.catch_up(watch=watch)
        return pack_blocks(self._shard, self._shard.height, whole=True, stop=stop, rest=rest, watch=watch)

    def stored_bytes_by_table(self) -> dict[str, tuple[int, int]]:
        """Return the approximate stored bytes and the number of unpruned changes of each physical table's history."""
        from fauna.shard.sqlite.chain.sizes import stored_bytes_by_table

        with self.reading() as reader:
            return stored_bytes_by_table(reader)
