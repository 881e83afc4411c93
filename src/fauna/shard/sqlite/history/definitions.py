"""The history of definitions: each table's DDL statements, and the versions of the catalog.

Each header names the latest block that changed definitions, so only those blocks are read.
"""

from __future__ import annotations

import threading
from collections.abc import Iterator, Sequence
from itertools import batched
from typing import Any, Final, NamedTuple

import apsw

from fauna.bounded_cache import BoundedCache
from fauna.catalog.sqlite.row_versions import CURRENT
from fauna.chain.encoding import SCHEMA, Header, block_hash
from fauna.shard.sqlite.chain.blocks import BlockReader
from fauna.shard.sqlite.connection import Configure
from fauna.shard.sqlite.history.layouts import Statement, TableHistory, history_of, redefines, subject_of
from fauna.shard.sqlite.history.reading import DecodedChange, Pace, Reader, Readers, changes_of, holding, translated, unpaced
from fauna.shard.sqlite.history.version_writer import VersionWriter
from fauna.shard.sqlite.history.versions_file import VersionsFile, create_tables
from fauna.upgrade import row_versions as upgrade

ENGINE: Final = "sqlite"
"""The name that SCHEMA changes have in place of a table's."""
CATALOG: Final = ("catalog_meta", "catalog_entries")
SET_BUILT: Final = "INSERT OR REPLACE INTO fauna_built VALUES (?, ?, ?)"
_META: Final = CATALOG[0]
_BLOCKS_AT_ONCE: Final = 100
_HISTORIES_MAX: Final = 2_000
_STATEMENTS: Final = "SELECT height, time_us, statement FROM fauna_schema WHERE name = ? ORDER BY id"
_ADD: Final = "INSERT INTO fauna_schema (name, height, time_us, statement) VALUES (?, ?, ?, ?)"

_Changes = tuple[Header, list[DecodedChange]]


class _Place(NamedTuple):
    height: int
    hash: bytes
    time_us: int


class Definitions:
    """The definitions of one shard, up to the block `height`. Thread-safe.

    catalogs  a counter that increases when the catalog gets new versions
    lost      the content of `fauna_lost`
    """

    def __init__(self, file: VersionsFile, chain: Readers, configure: Configure) -> None:
        self._file, self._chain, self._configure = file, chain, configure
        self._advancing, self._caching = threading.Lock(), threading.Lock()
        self._histories: BoundedCache[str, TableHistory] = BoundedCache(_HISTORIES_MAX)
        self._place = _Place(*file.rows("SELECT height, hash, time_us FROM fauna_indexed")[0])
        with chain.reading() as reader:
            header = reader.blocks.header(self.height)
            if self.height and (header is None or block_hash(header) != self._place.hash):
                file.clear()
                self._place = _Place(0, b"", 0)
            self._convert(reader.blocks)
        self.catalogs = 0
        self.lost: dict[str, int] = dict(file.rows("SELECT name, until_us FROM fauna_lost"))
        self._meta_height = self.built(_META)[0]
        self._meta = self._last_meta()

    @property
    def height(self) -> int:
        return self._place.height

    @property
    def time_us(self) -> int:
        return self._place.time_us

    def history(self, name: str) -> TableHistory:
        with self._caching:
            return self._histories.get(name) or self._histories.put(
                name, self._replayed(name, self._file.rows(_STATEMENTS, name))
            )

    def built(self, name: str) -> tuple[int, int]:
        """Return the last block that a table's index covers, and the number of changes of the next one that it has."""
        return (self._file.rows("SELECT height, done FROM fauna_built WHERE name = ?", name) or [(0, 0)])[0]

    def lose(self, connection: apsw.Connection, name: str, until_us: int) -> None:
        """Record that a table has no history before it was dropped."""
        self.lost[name] = max(until_us, self.lost.get(name, 0))
        connection.execute("INSERT OR REPLACE INTO fauna_lost VALUES (?, ?)", (name, self.lost[name]))

    def save(self, connection: apsw.Connection, place: _Place | None = None) -> None:
        """Store how far the definitions are known, which passing blocks without DDL does not. No index may reach further."""
        connection.execute(
            "UPDATE fauna_indexed SET height = ?1, hash = ?2, time_us = ?3 WHERE height < ?1", place or self._place
        )

    def catch_up(self, height: int, pace: Pace = unpaced) -> None:
        """Read the definitions up to a block, or to the end of the chain."""
        if self.height >= height:
            return
        with holding(self._advancing, pace), self._chain.reading() as reader:
            blocks, height = reader.blocks, min(height, reader.height())
            heights = _defining_blocks(blocks, self.height, height)
            for number, batch in enumerate(batched(heights, _BLOCKS_AT_ONCE, strict=False)):
                found = []
                for each in batch:
                    pace(number * _BLOCKS_AT_ONCE / len(heights))
                    found.append(_changes_at(blocks, (ENGINE, *CATALOG), each))
                self._take(reader, found, pace)
            if self.height < height:
                self._pass(reader, height, pace)

    def _take(self, reader: Reader, found: Sequence[_Changes], pace: Pace) -> None:
        statements = [row for each in found for row in _statements(*each)]
        of_catalog: list[_Changes] = []
        meta, meta_height = self._meta, self._meta_height
        for header, changes in found:
            if metas := [change for change in changes if change[1] == _META]:
                if metas[0][3] != meta:
                    of_catalog += _meta_changes(reader.blocks, meta_height + 1, header.height - 1, pace)
                meta, meta_height = metas[-1][4], header.height
            if own := [change for change in changes if change[0] != SCHEMA]:
                of_catalog.append((header, own))
        dropped = [(name, time_us) for name, _, time_us, text in statements if redefines(text)[0] == "DROP"]
        lost = [(name, time_us) for name, time_us in dropped if (last := reader.pruned(name)[0]) and self.built(name)[0] < last]
        self._store(_place_of(reader.blocks, found[-1][0].height), statements, of_catalog, lost)

    def _pass(self, reader: Reader, height: int, pace: Pace) -> None:
        """Advance over blocks without DDL.

        A statement that has no effect still gives the catalog a new version number, in a block that no header names. Such
        blocks are searched for only if the number shows that there are some."""
        place = _place_of(reader.blocks, height)
        present = reader.rows(f"SELECT * FROM {_META}") if self._meta is not None else []
        if present and present[0] != self._meta:
            if found := list(_meta_changes(reader.blocks, self._meta_height + 1, height, pace)):
                self._store(place, (), found, ())
        self._place, self._meta_height = place, height

    def _store(
        self, place: _Place, statements: Sequence[Any], of_catalog: Sequence[_Changes], lost: Sequence[tuple[str, int]]
    ) -> None:
        with self._file.writing() as connection:
            connection.executemany(_ADD, statements)
            for name in CATALOG:
                if own := [(header, kept) for header, changes in of_catalog if (kept := [c for c in changes if c[1] == name])]:
                    history = self._replayed(name, connection.execute(_STATEMENTS, (name,)).fetchall())
                    writer = VersionWriter(name, history, place.height)
                    for header, changes in own:
                        writer.apply(connection, header, changes, is_large=False)
                    connection.execute(SET_BUILT, (name, own[-1][0].height, 0))
            for name, time_us in lost:
                self.lose(connection, name, time_us)
            self.save(connection, place)
        with self._caching:
            for name, *_ in statements:
                self._histories.discard(name)
        if of_catalog:
            self._meta_height, self._meta = max(self._meta_height, self.built(_META)[0]), self._last_meta()
            self.catalogs += 1
        self._place = place

    def _replayed(self, name: str, statements: Sequence[Any]) -> TableHistory:
        with translated():
            return history_of(name, [Statement(*each) for each in statements], self._configure)

    def _last_meta(self) -> tuple[Any, ...] | None:
        if not self._file.rows("SELECT 1 FROM sqlite_schema WHERE name = ?", f"h_{_META}"):
            return None
        return next((row[:-2] for row in self._file.rows(f"SELECT * FROM h_{_META} WHERE row_end = {CURRENT}")), None)

    def _convert(self, blocks: BlockReader) -> None:
        with self._file.writing() as connection:
            if upgrade.covers_all_tables(connection):
                built = upgrade.built_tables(connection)
                upgrade.remove_old_tables(connection)
                create_tables(connection)
                connection.executemany(SET_BUILT, built)
                for height in _defining_blocks(blocks, 0, self.height):
                    connection.executemany(_ADD, _statements(*_changes_at(blocks, (ENGINE,), height)))


def _defining_blocks(blocks: BlockReader, after: int, last: int) -> list[int]:
    """Return the heights of the blocks in a range that changed definitions, oldest first."""
    heights: list[int] = []
    while last > after and (height := blocks.must_get_header(last).schema) > after:
        heights.append(height)
        last = min(height, last) - 1
    return heights[::-1]


def _place_of(blocks: BlockReader, height: int) -> _Place:
    header = blocks.must_get_header(height)
    return _Place(height, block_hash(header.encode()), header.time_us)


def _changes_at(blocks: BlockReader, tables: tuple[str, ...], height: int) -> _Changes:
    parts = changes_of(blocks, tables, height, height, with_before=True)
    return blocks.must_get_header(height), [change for _, changes, _ in parts for change in changes]


def _meta_changes(blocks: BlockReader, first: int, last: int, pace: Pace) -> Iterator[_Changes]:
    for header, changes, _ in changes_of(blocks, (_META,), first, last, with_before=True):
        pace((header.height - first) / (last - first + 1))
        if changes:
            yield header, changes


def _statements(header: Header, changes: Sequence[DecodedChange]) -> list[tuple[str, int, int, str]]:
    """Return a block's rows of `fauna_schema`."""
    texts = [change[4] for change in changes if change[0] == SCHEMA]
    return [(name, header.height, header.time_us, text) for text in texts if (name := subject_of(text))]
