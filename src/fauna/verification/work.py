"""Verification tasks. Each reads a part of one shard, in a subprocess or in this process.

A `Worker` holds a read transaction on each file for all of its tasks, so it sees one snapshot even while a server writes.
Other workers may have slightly different snapshots: each reports its height, and the sums of the blocks are taken at that
height.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any, Final

import apsw

from fauna.catalog import retention_history
from fauna.chain.encoding import block_hash, decode_header, genesis
from fauna.chain.merkle import Frontier
from fauna.chain.packing import IN_PARTS
from fauna.errors import FaunaError
from fauna.shard.sqlite.chain.blocks import BlockReader
from fauna.shard.sqlite.chain.pruning import READ as READ_PRUNED
from fauna.shard.sqlite.columns import read_columns
from fauna.shard.sqlite.connection import Configure
from fauna.shard.sqlite.history.versions_file import versions_file
from fauna.shard.statement_thread import leniently
from fauna.upgrade.row_versions import built_tables, covers_all_tables
from fauna.verification import indexes, schema_objects
from fauna.verification.defaults import defaults_of
from fauna.verification.files import open_to_read
from fauna.verification.findings import Stop, never
from fauna.verification.fold import Fold
from fauna.verification.packs import CheckingReader, count_packed, pack_problems
from fauna.verification.sums import Hashes, P, TableSums, add_kept_versions, add_rows, add_versions

_SUBTREE: Final = "SELECT hash FROM fauna_subtrees WHERE level = ?1 AND place = ?2"
_MESSAGES_MAX: Final = 50
_TREE: Final = re.compile(r"^Tree (\d+)")  # SQLite names a table or index by its root page
_BUILT: Final = "SELECT name, height, done FROM fauna_built"
_OF_VERSIONS: Final = re.compile(r"h(\d+)_\d+", re.ASCII)


@dataclass(frozen=True, slots=True)
class Setup:
    """A worker's configuration: the shard files by number, the run's hash key, and whether the files are offline (`at_rest`)."""

    files: Mapping[int, Path]
    key: bytes
    configure: Configure
    at_rest: bool


@dataclass(slots=True)
class ShardView:
    """A worker's view of a shard.

    problem           why the shard cannot be read at all, or ""
    height            the latest block
    versions          the height, hash and time that the row versions file reaches; None if there are none
    built             for each table with an index of versions, the block that it covers; 0 while a step is unfinished
    versions_problem  why the row versions cannot be read
    tables            the tables that hold rows
    """

    problem: str = ""
    height: int = 0
    versions: tuple[int, bytes, int] | None = None
    versions_problem: str = ""
    built: dict[str, int] = field(default_factory=dict)
    tables: list[str] = field(default_factory=list)
    version_tables: list[str] = field(default_factory=list)


@dataclass(slots=True)
class Folded:
    """The result of a `Fold` over a range of blocks."""

    last: int
    tables: dict[str, TableSums]
    trees: list[tuple[int, bytes]]
    named: int
    pairs: dict[int, list[int]]
    schema: list[tuple[int, int, str]]
    retentions: list[retention_history.Change]
    changes: int
    blocks: int
    parts: int
    problems: list[tuple[int, str, str]]
    hash: bytes
    time_us: int


@dataclass(slots=True)
class Engine:
    """The contents of the engine's own tables."""

    meta: dict[str, Any]
    lowest: int
    blocks: int
    named: int
    parts: int
    prepared: list[tuple[str, str]]
    counts: list[Any] | None
    scripts: list[Any] | None
    pruned: list[Any]


class Worker:
    def __init__(self, setup: Setup, stop: Stop = never, *, is_alone: bool = False) -> None:
        """Create a worker whose tasks raise Stopped once `stop` returns true. If it is alone, it needs no newer blocks."""
        self._has_one_snapshot = is_alone or setup.at_rest
        self._setup = setup
        self._stop = stop
        self._hashes = Hashes(setup.key, self._defaults)
        self._rows: dict[int, apsw.Connection] = {}
        self._versions: dict[int, apsw.Connection] = {}
        self._built: dict[int, dict[str, int]] = {}
        self._blocks: dict[int, apsw.Connection] = {}
        self.heights: dict[int, int] = {}

    def close(self) -> None:
        for connection in {id(c): c for c in (*self._rows.values(), *self._versions.values(), *self._blocks.values())}.values():
            connection.close(True)

    def run(self, task: str, arguments: Sequence[Any]) -> Any:
        """Run the task with this name."""
        return getattr(self, task)(*arguments)

    # -- opening

    def open(self) -> dict[int, ShardView]:
        """Begin to read all shards."""
        return {number: self._open(number) for number in self._setup.files}

    def _open(self, number: int) -> ShardView:
        opened = ShardView()
        path = self._setup.files[number]
        self._open_versions(number, opened, versions_file(path))  # first, so that it is never ahead of the chain that is seen
        try:
            connection = self._rows[number] = self._reader(path)
            connection.execute("BEGIN")
            opened.tables = _tables(connection)
            opened.height = int(_one(connection, "SELECT coalesce(max(height), 0) FROM fauna_blocks"))
            self._blocks[number] = connection if self._has_one_snapshot else self._reader(path)
        except (apsw.Error, FaunaError, ValueError, TypeError) as problem:
            opened.problem = str(problem)
            return opened
        self.heights[number] = opened.height
        return opened

    def _open_versions(self, number: int, opened: ShardView, path: Path) -> None:
        if not path.exists():
            return
        try:
            connection = self._versions[number] = self._reader(path)
            connection.execute("BEGIN")
            opened.version_tables = _tables(connection)
            if "fauna_indexed" in opened.version_tables:
                indexed: Any = connection.execute("SELECT height, hash, time_us, id FROM fauna_indexed").fetchall()
                if len(indexed) != 1 or indexed[0][3] != 1:
                    raise ValueError("the file does not record which blocks it covers")
                built: Any = built_tables(connection) if covers_all_tables(connection) else connection.execute(_BUILT)
                opened.built = self._built[number] = {str(name): 0 if done else int(height) for name, height, done in built}
                opened.versions = int(indexed[0][0]), bytes(indexed[0][1]), int(indexed[0][2])
        except (apsw.Error, FaunaError, ValueError, TypeError, IndexError) as problem:
            opened.versions_problem = str(problem) or "the file's metadata is missing"

    def _reader(self, path: Path) -> apsw.Connection:
        return open_to_read(path, self._setup.configure, at_rest=self._setup.at_rest, stop=self._stop)

    def _defaults(self, table: str) -> list[bytes]:
        """Return a table's column defaults as of the latest commit, since blocks are read up to that commit."""
        shards = (*self._blocks.values(), *self._rows.values())
        return defaults_of(table, shards, self._versions.values(), self._setup.configure)

    # -- the chain

    def fold_blocks(self, number: int, first: int, last: int, only: Sequence[str]) -> Folded:
        """Fold the blocks from `first` to `last`, including any that are newer than this worker's snapshot.

        If `only` names tables, the changes of blocks that concern none of them may be passed over.
        """
        return self._fold_on(self._blocks[number], number, first, last, only)

    def fold_pruned(self, number: int) -> tuple[dict[str, TableSums], list[Any], int]:
        """Return, from one snapshot, each table's sums over all blocks, the rows of `fauna_pruned`, and the height."""
        connection = self._reader(self._setup.files[number])
        with closing(connection):
            connection.execute("BEGIN")
            height = int(_one(connection, "SELECT coalesce(max(height), 0) FROM fauna_blocks"))
            recorded: list[Any] = connection.execute(READ_PRUNED).fetchall()
            return self._fold_on(connection, number, 1, height).tables, recorded, height

    def _fold_on(self, connection: apsw.Connection, number: int, first: int, last: int, only: Sequence[str] = ()) -> Folded:
        reader = CheckingReader(connection)
        before, time_us, schema = self._before(number, first, reader)
        fold = Fold(self._hashes, number, first - 1, before, time_us, schema, only)
        while fold.height < last:
            try:
                self._fold(fold, reader, fold.height + 1, last)
                break
            except (apsw.Error, FaunaError, UnicodeDecodeError) as problem:
                self._skip(fold, reader, str(problem), last)
        return Folded(
            last,
            {name.decode("utf-8", "replace"): sums.plain() for name, sums in fold.changes.tables.items()},
            fold.forest.trees, fold.named % P, fold.pairs, fold.changes.schema, fold.changes.retentions, fold.size, fold.blocks,
            fold.parts, fold.problems, fold.hash, fold.time_us,
        )  # fmt: skip

    def _before(self, number: int, first: int, reader: BlockReader) -> tuple[bytes, int, int]:
        """Return the hash, time and schema height of the previous block; an empty hash and schema -1 if they are unknown."""
        try:
            if first == 1:
                database = self._blocks[number].execute("SELECT value FROM fauna_meta WHERE key = 'database'").fetchall()
                return genesis(str(database[0][0]) if database else "", number), 0, 0
            encoded = reader.header(first - 1)
            if encoded is not None:
                header = decode_header(encoded)
                return block_hash(encoded), header.time_us, header.schema
        except apsw.Error, FaunaError, TypeError, UnicodeDecodeError:
            pass  # reported by the task that reads that block
        return b"", 0, 0 if first == 1 else -1

    def _fold(self, fold: Fold, reader: BlockReader, first: int, last: int) -> None:
        block, payloads = fold.block, reader.payloads
        rows: Iterator[Any] = reader.block_rows(first, last)  # a damaged file may hold values of any type
        for height, header, payload, found in rows:
            if not (isinstance(header, bytes) and isinstance(payload, bytes) and isinstance(found, bytes | None)):
                fold.unreadable(int(height), "the stored data is not a block")
                continue
            block(height, header, found, partial(payloads, height, payload), payload == IN_PARTS)

    def _skip(self, fold: Fold, reader: BlockReader, problem: str, last: int) -> None:
        """Skip the block that could not be read: the next one, or the one just begun."""
        if fold.inside:
            fold.unreadable(fold.height, problem)
            return
        height = fold.height + 1
        while height <= last:
            try:
                self._fold(fold, reader, height, height)
            except (apsw.Error, FaunaError, UnicodeDecodeError) as failed:
                fold.unreadable(height, str(failed))
            height += 1

    # -- rows

    def scan_rows(self, number: int, table: str) -> tuple[int, int, int] | str:
        """Return the height of this worker's snapshot and the sum and count of a table's rows, or why they cannot be read."""
        try:
            columns = stored_columns(self._rows[number], table)
            if not columns:
                return self.heights[number], 0, 0
            sql = f'SELECT {", ".join(columns)} FROM "{table}" NOT INDEXED'
            return self.heights[number], *add_rows(self._hashes, table, self._rows[number].cursor().execute(sql))
        except (apsw.Error, FaunaError, ValueError) as problem:
            return str(problem)

    def scan_versions(self, number: int, table: str, tables: Sequence[str]) -> tuple[int, int, int, int] | str:
        """Scan a table's row versions in `tables` like `scan_rows`, and also count those with an invalid time span.

        The height is 0 if the index is unfinished, or has been dropped."""
        total = count = wrong = 0
        connection, height = self._versions[number], self._built[number].get(table, 0)
        try:
            for each in tables if height else ():
                columns = stored_columns(connection, each)
                if columns:
                    sql = f'SELECT {", ".join(columns)} FROM "{each}" NOT INDEXED'
                    found = add_versions(self._hashes, table, connection.cursor().execute(sql))
                    total, count, wrong = (total + found[0]) % P, count + found[1], wrong + found[2]
        except (apsw.Error, FaunaError, ValueError, TypeError) as problem:
            return str(problem)
        return height, total, count, wrong

    def scan_kept_versions(self, number: int, table: str, tables: Sequence[str], pruned_us: int) -> tuple[int, int, int] | str:
        """Return `add_kept_versions` of a table whose row versions are in `tables`."""
        connection = self._versions[number]
        total = then = now = 0
        try:
            for each in tables:
                columns = stored_columns(connection, each)
                if columns:
                    sql = f'SELECT {", ".join(columns)} FROM "{each}" NOT INDEXED'
                    found = add_kept_versions(self._hashes, table, connection.cursor().execute(sql), pruned_us)
                    total, then, now = (total + found[0]) % P, (then + found[1]) % P, (now + found[2]) % P
        except (apsw.Error, FaunaError, ValueError, TypeError) as problem:
            return str(problem)
        return total, then, now

    # -- the rest

    def check_structure(self, number: int, versions: bool, table: str) -> list[str]:
        """Return the problems that SQLite finds in the pages of a table and its indexes, or of the whole file."""
        connection = self._file(number, versions)

        def messages() -> Iterator[str]:
            if table and not _has(connection, table):
                return
            roots = {str(root): str(name) for root, name in connection.execute("SELECT rootpage, name FROM sqlite_schema")}
            for (text,) in connection.execute(f"PRAGMA quick_check({table or _MESSAGES_MAX})"):
                for line in str(text).removeprefix("*** in database main ***\n").splitlines():
                    yield _TREE.sub(lambda found: roots.get(found[1], found[0]), line)

        return _lines(messages())

    def check_indexes(self, number: int, versions: bool, table: str) -> list[str]:
        """Return the differences between a table's indexes and its rows.

        Workers take their snapshots at different times, so this one may lack a table that another has listed. That is not
        damage: a table that the chain has and the file lacks is reported when the definitions are compared.
        """
        connection = self._file(number, versions)

        def messages() -> Iterator[str]:
            if _has(connection, table):
                yield from indexes.problems(connection, table, self._hashes)

        return _lines(messages())

    def _file(self, number: int, versions: bool) -> apsw.Connection:
        return (self._versions if versions else self._rows)[number]

    def read_engine(self, number: int) -> Engine | str:
        """Read the engine's own tables, and the instance's tables that no block covers."""
        connection = self._rows[number]
        try:
            named = sum(
                self._hashes.of(str(gtrid), int(height))
                for gtrid, height in connection.execute("SELECT gtrid, height FROM fauna_transactions")
            )
            defined = _has(connection, "definition_count")
            counts = connection.execute("SELECT id, count FROM definition_count").fetchall() if defined else None
            scripts = connection.execute("SELECT id, script FROM definition_script").fetchall() if defined else None
            packed, parts = count_packed(connection)
            return Engine(
                {str(key): value for key, value in connection.execute("SELECT key, value FROM fauna_meta")},
                int(_one(connection, "SELECT coalesce(min(height), 1) FROM fauna_blocks")),
                int(_one(connection, "SELECT count(*) FROM fauna_blocks")) + packed,
                named % P,
                int(_one(connection, "SELECT count(*) FROM fauna_block_parts")) + parts,
                [(str(gtrid), str(record)) for gtrid, record in connection.execute("SELECT gtrid, record FROM fauna_prepared")],
                counts,
                scripts,
                connection.execute(READ_PRUNED).fetchall(),
            )
        except (apsw.Error, FaunaError, ValueError, TypeError) as problem:
            return str(problem)

    def check_packs(self, number: int) -> list[str]:
        """Return the problems in the bookkeeping of packs."""
        return _lines(pack_problems(self._rows[number]))

    def format_of(self, number: int) -> object:
        """Return the format that a shard's file claims, or None if that cannot be read."""
        with suppress(apsw.Error, FaunaError, ValueError):
            return self._rows[number].execute("SELECT value FROM fauna_meta WHERE key = 'format'").get
        return None

    def read_objects(self, number: int) -> list[schema_objects.Object] | str:
        try:
            return list(self._rows[number].execute(schema_objects.OBJECTS))
        except (apsw.Error, FaunaError, ValueError) as problem:
            return str(problem)

    def read_versions_objects(self, number: int) -> tuple[Any, ...] | str:
        """Return the height of the row versions file, its `ShardView.built`, sqlite_schema, fauna_schema and fauna_lost.

        A file that is yet to be converted has None for the two schemas.
        """
        connection = self._versions[number]
        try:
            is_old, wanted = covers_all_tables(connection), (schema_objects.OBJECTS, schema_objects.STATEMENTS)
            schemas = [None if is_old else list(connection.execute(sql)) for sql in wanted]
            height = int(_one(connection, "SELECT height FROM fauna_indexed"))
            return height, self._built[number], *schemas, list(connection.execute(schema_objects.LOST))
        except (apsw.Error, FaunaError, ValueError) as problem:
            return str(problem)

    def check_subtrees(self, number: int) -> list[str]:
        """Return the differences between the stored Merkle subtrees and the blocks."""
        versions, frontier = self._versions[number], Frontier()
        try:
            left = int(_one(versions, "SELECT count(*) FROM fauna_subtrees"))
            headers = BlockReader(self._blocks[number]).headers(1, self.heights[number]) if left else ()
            for header in headers:
                for level, place, found in frontier.grow(block_hash(header)):
                    for (kept,) in versions.execute(_SUBTREE, (level, place)).fetchall():
                        left -= 1
                        if kept != found:
                            return [f"fauna_subtrees: the hash at level {level}, position {place} does not match the blocks"]
                if not left:
                    break
        except (apsw.Error, FaunaError, TypeError, ValueError) as problem:
            return [str(problem)]
        return [f"fauna_subtrees: {left} hashes belong to no blocks"] if left else []

    def connections(self, number: int) -> tuple[apsw.Connection, apsw.Connection | None]:
        """Return the connections to the shard and to its row versions."""
        return self._rows[number], self._versions.get(number)

    @property
    def hashes(self) -> Hashes:
        return self._hashes


@leniently()  # a VIRTUAL value that does not fit its column may have been accepted under IGNORE
def _lines(found: Iterable[Any]) -> list[str]:
    """Collect messages. An error that ends the iteration becomes the last message."""
    lines: list[str] = []
    try:
        lines += [str(line) for line in found]
    except (apsw.Error, FaunaError, UnicodeDecodeError) as problem:
        lines.append(str(problem))
    return [line for line in lines if line != "ok"]


def _tables(connection: apsw.Connection) -> list[str]:
    return [str(row[0]) for row in connection.execute("SELECT name FROM sqlite_schema WHERE type = 'table'")]


def _has(connection: apsw.Connection, table: str) -> bool:
    return bool(connection.execute("SELECT 1 FROM sqlite_schema WHERE type = 'table' AND name = ?", (table,)).fetchall())


def _one(connection: apsw.Connection, sql: str) -> Any:
    return connection.execute(sql).fetchall()[0][0]


def rows_as_stored(connection: apsw.Connection, table: str) -> Iterator[tuple[Any, ...]]:
    """Yield all rows. Text that is not valid UTF-8 gets unpaired surrogates, which no sealed text has."""
    columns = stored_columns(connection, table)
    if not columns:
        return
    parts = [f"typeof({name}), CASE typeof({name}) WHEN 'text' THEN CAST({name} AS BLOB) ELSE {name} END" for name in columns]
    for row in connection.cursor().execute(f'SELECT {", ".join(parts)} FROM "{table}" NOT INDEXED'):
        yield tuple(
            [row[i + 1].decode("utf-8", "surrogateescape") if row[i] == "text" else row[i + 1] for i in range(0, len(row), 2)]
        )


def stored_columns(connection: apsw.Connection, table: str) -> list[str]:
    """Return the quoted stored columns in order, or none if the table does not exist."""
    return [f'"{column.name}"' for column in read_columns(connection.execute, table).stored]


def version_tables(table: str, names: Sequence[str]) -> list[str]:
    """Return the tables among `names` that hold the row versions of `table`."""
    if not (table[0] == "t" and table[1:].isdigit()):
        return [name for name in names if name == f"h_{table}"]
    return [name for name in names if (found := _OF_VERSIONS.fullmatch(name)) is not None and found[1] == table[1:]]
