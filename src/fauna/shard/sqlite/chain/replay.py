"""Replay of blocks that another shard has sealed, for restores, followers and moves to another file.

A block is checked first: it must be the next of this chain, its changes must match its Merkle root, and each row must have
the old values that the block records. It is applied and stored verbatim in one transaction, so the chain stays identical. A
block that does not fit changes nothing.

A restore may also apply blocks with pruned changes. The rows of their table are then unknown, so it is emptied, and keeps only
what later changes write.

Known limits: it does not wait for the locks of other writers.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from typing import Any, Final, NamedTuple, cast

import apsw

from fauna.chain.encoding import (
    DELETE,
    INSERT,
    PRUNED,
    RESET,
    REWRITE,
    SCHEMA,
    UPDATE,
    Change,
    Header,
    Malformed,
    decode_change,
    decode_header,
    decode_row,
    encode_row,
)
from fauna.chain.merkle import Frontier, leaf_hash
from fauna.errors import SqlError
from fauna.shard.reading_blocks import Changes, DoesNotFit
from fauna.shard.shard import Shard, locked
from fauna.shard.sqlite.chain.block_sealer import Sealer
from fauna.shard.sqlite.chain.captured import DDL
from fauna.shard.sqlite.columns import is_without_rowid, read_columns
from fauna.shard.sqlite.errors import translate
from fauna.shard.sqlite.full_text import silence_triggers
from fauna.shard.sqlite.parts import ShardParts
from fauna.shard.sqlite.verbatim import Verbatim
from fauna.shard.sqlite.writer import ShardFile
from fauna.shard.statement_thread import leniently
from fauna.sqltypes import Stored, Ticket

_BLOCK: Final = "fauna_block"
_SAVEPOINT: Final = "fauna_replay"


class Gap(NamedTuple):
    """The pruned changes of a table: their number, and the last block that has some.

    is_closed  the table has since been emptied or dropped, so its rows are known again
    """

    changes: int
    height: int
    time_us: int
    is_closed: bool


class Replay:
    """The block replay of one shard, used by one thread at a time.

    Pruned changes are refused unless `gaps` is given, which then collects them by table. It is not valid after an error.
    """

    def __init__(self, shard: ShardParts, gaps: dict[str, Gap] | None = None) -> None:
        self._shard = shard
        self._gaps = gaps
        self._tables: dict[str, _Table | None] = {}

    def apply(self, blocks: Iterable[tuple[bytes, Changes]]) -> Ticket:
        """Apply and store the next blocks in one transaction. They are visible and durable on return.

        Each is an encoded header, and a function that returns the encoded changes in order each of two or three times.
        DoesNotFit means that nothing was done.
        """
        applying = self.begin()
        try:
            for header, changes in blocks:
                applying.add(header, changes)
        except BaseException:
            applying.rollback()
            raise
        return applying.commit()

    def begin(self) -> Applying:
        """Begin a transaction for several blocks, which become visible together."""
        return Applying(self._shard, self._tables, self._gaps)


class Applying:
    """A replay transaction, which is exclusive until `commit` or `rollback`.

    changed  the tables whose rows have changed so far
    """

    def __init__(self, shard: ShardParts, tables: dict[str, _Table | None], gaps: dict[str, Gap] | None) -> None:
        self._shard = shard
        self._gaps = gaps
        self._incomplete: set[str] = set()  # the tables that may lack a row which the block changes
        self._file: ShardFile = shard.file
        self._connection: apsw.Connection = shard.file.handle.connection
        self._tables = tables
        self._is_verbatim = False  # stored generated columns are written, not computed
        self._verbatim = Verbatim(self._connection)
        self._branch = locked(cast(Shard, shard))
        self.changed = self._file.changed
        try:
            self._file.has_written = True
            self._file.replaying(True)
        except BaseException:
            self._branch.rollback()
            raise

    @property
    def _sealer(self) -> Sealer:
        if self._file.sealer is None:
            raise DoesNotFit(f"'{self._shard.path}' has no hash chain")
        return self._file.sealer

    def add_unsealed(self, changes: Changes) -> None:
        """Apply changes that no block has. After an error only `rollback` is allowed."""
        try:
            self._connection.execute(f"SAVEPOINT {_BLOCK}")
            self._apply(changes)
            self._connection.execute(f"RELEASE {_BLOCK}")
        except (Malformed, _Misfit, apsw.ConstraintError, apsw.SQLError) as problem:
            raise DoesNotFit(str(problem)) from None
        except apsw.Error as failed:
            raise translate(failed) from None

    def add(self, header: bytes, changes: Changes) -> None:
        """Apply the next block. DoesNotFit leaves the transaction as it was; after any other error only `rollback` is allowed."""
        run = self._connection.execute
        try:
            has_pruned = self._check(header, changes)
            if self._gaps is not None and (self._gaps or has_pruned):
                self._note_gaps(self._gaps, decode_header(header), changes)
            run(f"SAVEPOINT {_BLOCK}")
            try:
                self._apply(changes)
                self._sealer.adopt(header, changes())
            except Malformed, _Misfit, apsw.ConstraintError, apsw.SQLError:
                self._rollback_to(_BLOCK)
                run(f"RELEASE {_BLOCK}")
                raise
            run(f"RELEASE {_BLOCK}")
        except (apsw.ConstraintError, apsw.SQLError) as problem:
            raise DoesNotFit(f"{self._named(header)}: cannot apply the block's changes: {problem}") from None
        except apsw.Error as failed:
            raise translate(failed) from None
        except (Malformed, _Misfit) as problem:
            raise DoesNotFit(f"{self._named(header)}: {problem}") from None

    def read(self, sql: str) -> list[tuple[Any, ...]]:
        """Run a query on the uncommitted state."""
        return self._connection.execute(sql).fetchall()

    def commit(self) -> Ticket:
        """Commit. The changes are visible and durable on return."""
        return self._branch.commit()

    def rollback(self) -> None:
        self._tables.clear()
        self._branch.rollback()

    def _named(self, header: bytes) -> str:
        try:
            decoded = decode_header(header)
        except Malformed:
            return f"shard {self._shard.number}, a block after {self._shard.height}"
        return f"shard {decoded.shard}, block {decoded.height}, transaction {decoded.transaction}"

    def _check(self, encoded: bytes, changes: Changes) -> bool:
        """Check that the block is the next one and intact, and return whether it has pruned changes."""
        header = decode_header(encoded)
        height, time_us = self._sealer.latest
        previous = self._sealer.previous()
        if header.shard != self._shard.number:
            raise _Misfit(f"the block belongs to shard {header.shard}, not to shard {self._shard.number}")
        if header.height != height + 1:
            raise _Misfit(f"the block is out of order: expected block {height + 1}")
        if header.previous != previous:
            raise _Misfit(
                f"the block follows hash {header.previous.hex()}, but the last local block has hash "
                f"{previous.hex()}: the histories differ"
            )
        if header.time_us <= time_us:
            raise _Misfit("the block's time is not later than that of the previous block")
        frontier, has_pruned = Frontier(), False
        for change in changes():
            if change[:1] != bytes([PRUNED]):
                frontier.add(leaf_hash(change))
            elif self._gaps is None:
                raise _Misfit("retention has removed some of the block's changes, so it can be verified but no longer applied")
            else:
                has_pruned = True
                frontier.add(decode_change(change).leaf)
        if frontier.size != header.changes or frontier.root() != header.root:
            raise _Misfit("the block's changes do not match its header")
        return has_pruned

    def _note_gaps(self, gaps: dict[str, Gap], header: Header, changes: Changes) -> None:
        """Add a block's pruned changes to the gaps, and empty their tables, before the block is applied."""
        self._incomplete = {name for name, gap in gaps.items() if not gap.is_closed}
        for change in (decode_change(each) for each in changes() if each[0] in (PRUNED, RESET)):
            gap = gaps.get(name := change.table, Gap(0, 0, 0, True))
            if change.kind == PRUNED:
                if gap.height != header.height and self._exists(name):
                    self._connection.execute(f'DELETE FROM "{name}"')
                gaps[name] = Gap(gap.changes + 1, header.height, header.time_us, False)
                self._incomplete.add(name)
            elif name in gaps:
                gaps[name] = gap._replace(is_closed=True)

    # -- changes

    @leniently()
    def _apply(self, changes: Changes) -> None:
        """Apply the changes, with the recorded values of stored generated columns.

        The version that sealed the block may have computed other values, or accepted arguments that are now errors. Editing the
        schema is slow, so the values are first computed and compared.
        """
        try:
            self._in_any_order(changes)
        except _Recomputed, SqlError, apsw.ConstraintError:
            self._rollback_to(_BLOCK)
            self._is_verbatim = True
            try:
                self._in_any_order(changes)
                self._verbatim.restore()
                self._tables.clear()
            finally:
                self._is_verbatim = False

    def _rollback_to(self, savepoint: str) -> None:
        self._connection.execute(f"ROLLBACK TO {savepoint}")
        self._tables.clear()
        self._verbatim = Verbatim(self._connection)

    def _in_any_order(self, changes: Changes) -> None:
        """Apply the changes in order, and if that fails, undo them and remove the old rows first.

        Netted changes may give a row a unique value before its previous owner drops it. Unnetted ones are in their original
        order, and may change a row twice.
        """
        run = self._connection.execute
        run(f"SAVEPOINT {_SAVEPOINT}")
        try:
            self._in_order(changes())
        except apsw.ConstraintError:
            self._rollback_to(_SAVEPOINT)
            self._old_rows_first(changes)
        run(f"RELEASE {_SAVEPOINT}")

    def _in_order(self, changes: Iterable[bytes]) -> None:
        for encoded in changes:
            change = decode_change(encoded)
            kind = change.kind
            self.changed.add(change.table)
            if kind in (UPDATE, DELETE) and change.table in self._incomplete:
                table = self._table(change.table)
                table.delete(change)
                if kind == UPDATE:
                    table.insert(change)
            elif kind == UPDATE:
                table = self._table(change.table)
                table.expect(change)
                table.update(change)
            elif kind == DELETE:
                table = self._table(change.table)
                table.expect(change)
                table.delete(change)
            elif kind in (INSERT, REWRITE):
                self._table(change.table).insert(change)
            elif kind != PRUNED:
                self._define(change)

    def _old_rows_first(self, changes: Changes) -> None:
        """Apply the changes between DDL statements by removing all old rows before adding new ones."""
        for run in _runs(changes):
            for change in run():
                self.changed.add(change.table)
                if change.kind in (UPDATE, DELETE):
                    table = self._table(change.table)
                    if change.table not in self._incomplete:
                        table.expect(change)
                    table.delete(change)
            for change in run():
                if change.kind in (INSERT, UPDATE, REWRITE):
                    self._table(change.table).insert(change)
                elif change.kind in (RESET, SCHEMA):
                    self._define(change)

    def _define(self, change: Change) -> None:
        if change.kind == SCHEMA:
            if DDL.match(change.statement) is None:
                raise _Misfit(f"the block has a schema change that is not a DDL statement: {change.statement[:100]}")
            self._verbatim.restore()
            self._tables.clear()
            self._connection.execute(change.statement)
            if " TRIGGER i" in change.statement:
                silence_triggers(self._connection)
        elif self._exists(change.table):
            self._connection.execute(f'DELETE FROM "{change.table}"')

    def _exists(self, table: str) -> bool:
        return bool(self._connection.execute("SELECT 1 FROM sqlite_schema WHERE name = ?", (table,)).fetchall())

    def _table(self, name: str) -> _Table:
        table = self._tables.get(name)
        if table is None:
            if not self._exists(name):
                raise _Misfit(f"the block changes table {name}, which does not exist")
            if self._is_verbatim:
                self._verbatim.edit(name)
            table = self._tables[name] = _Table(self._connection, name)
        return table


class _Misfit(Exception):
    """The reason why a block does not fit."""


class _Recomputed(_Misfit):
    """A stored generated column got another value than the block records."""


def _runs(changes: Changes) -> Iterator[Callable[[], Iterator[Change]]]:
    """Split the changes into runs, each ending with a DDL statement."""
    bounds = [0]
    count = 0
    for encoded in changes():
        count += 1
        if encoded[0] in (RESET, SCHEMA):
            bounds.append(count)
    bounds.append(count)
    for first, end in zip(bounds, bounds[1:], strict=False):
        yield lambda first=first, end=end: (  # type: ignore[misc]
            decode_change(encoded) for number, encoded in enumerate(changes()) if first <= number < end
        )


class _Table:
    """The statements that write and compare a table's rows."""

    def __init__(self, connection: apsw.Connection, name: str) -> None:
        self._name = name
        self._run = connection.cursor().execute
        columns = read_columns(self._run, name)
        stored = columns.stored
        self._written = tuple(i for i, column in enumerate(stored) if not column.computed)
        names = [f'"{column.name}"' for column in stored]
        written = [names[i] for i in self._written]
        self._keys: tuple[int, ...] = ()
        if is_without_rowid(self._run, name):
            at = {column.name: i for i, column in enumerate(stored)}
            self._keys = tuple(at[key] for key in columns.key)
        condition = " AND ".join(f"{names[i]} IS ?" for i in self._keys) or "rowid = ?"
        self._names_rowid = not columns.rowid and not self._keys
        into = [*written, "rowid"] if self._names_rowid else written
        self._insert = f'INSERT INTO "{name}" ({", ".join(into)}) VALUES ({", ".join("?" * len(into))})'
        self._delete = f'DELETE FROM "{name}" WHERE {condition}'
        self._update = f'UPDATE "{name}" SET {", ".join(f"{each} = ?" for each in written)} WHERE {condition}'
        self._select = f'SELECT {", ".join(names)} FROM "{name}" WHERE {condition}'
        self._columns = len(names)

    def _key(self, change: Change, row: tuple[Stored, ...] | None) -> tuple[Stored, ...]:
        if not self._keys:
            return (change.key,)
        assert row is not None
        return tuple(row[i] for i in self._keys)

    def expect(self, change: Change) -> None:
        """Check that the row has the change's old values."""
        found: list[Any] = self._run(self._select, self._key(change, change.row_before)).fetchall()
        if not found:
            raise _Misfit(f"table {self._name}, row {change.key}: the row to change, {change.row_before}, does not exist")
        if encode_row(found[0]) != change.before:
            raise _Misfit(f"table {self._name}, row {change.key}: expected {change.row_before}, found {found[0]}")

    def delete(self, change: Change) -> None:
        self._run(self._delete, self._key(change, change.row_before))

    def insert(self, change: Change) -> None:
        values = self._values(change)
        self._run(self._insert, (*values, change.key) if self._names_rowid else values)
        self._check_generated(change)

    def update(self, change: Change) -> None:
        self._run(self._update, (*self._values(change), *self._key(change, change.row_before)))
        self._check_generated(change)

    def _check_generated(self, change: Change) -> None:
        if len(self._written) < self._columns:
            row, _ = decode_row(change.after)
            found: list[Any] = self._run(self._select, self._key(change, row)).fetchall()
            if [encode_row(each) for each in found] != [change.after]:
                raise _Recomputed(f"table {self._name}, row {change.key}: expected {row}, computed {found}")

    def _values(self, change: Change) -> tuple[Stored, ...]:
        row, _ = decode_row(change.after)
        if len(row) != self._columns:
            raise _Misfit(
                f"table {self._name}, row {change.key}: the row has {len(row)} columns, but the table has {self._columns}"
            )
        return tuple(row[i] for i in self._written)
