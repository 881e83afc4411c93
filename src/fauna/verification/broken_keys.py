"""Integrity check of the rows: shard keys, unique keys across shards, foreign keys, and the copies of BROADCAST tables.

The files are only read.  Key columns are collected in a temporary database on disk, so memory does not grow with the tables.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, closing
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final, Literal

import apsw

from fauna.catalog import foreign_keys
from fauna.catalog.collation_revisions import is_outdated
from fauna.catalog.literals import constant_text, quote_name
from fauna.catalog.placement import placement_of
from fauna.catalog.schema import Catalog, Column, ForeignKey, Index, Table
from fauna.catalog.shard_slots import slot_function
from fauna.catalog.sqlite.columns import column_class, column_collation, key_part_text
from fauna.encryption import keyring
from fauna.shard.sqlite.connection import Configure
from fauna.shard.sqlite_files import connect
from fauna.sql.bind.expressions.functions import is_built_in
from fauna.sql.runtime.collation import casefold_key
from fauna.sqltypes import Stored
from fauna.verification.commit_log import with_logged_commits
from fauna.verification.files import hold_offline, open_to_read, register, shard_files
from fauna.verification.findings import CannotVerify
from fauna.verification.names import read_catalog

ROWS_SHOWN_MAX: Final = 20
_ATTEMPTS: Final = 3

Kind = Literal["misplaced", "duplicates", "orphans", "copies", "unenforced", "unchecked", "weights", "hidden"]


@dataclass(frozen=True, slots=True)
class BrokenKey:
    """A violated key: `count` rows of `table` violate `key`. `rows` describes the first of them, each as an SQL condition."""

    kind: Kind
    table: str
    key: str
    count: int = 0
    rows: tuple[str, ...] = ()


def find_broken_keys(directory: Path, configure: Configure, progress: Callable[[float, str], None]) -> list[BrokenKey]:
    """Check all tables of a data directory.  Raises CannotVerify if its files cannot be read.

    While a server writes, the shards are read at slightly different moments.  A table then counts as broken only if it is so
    in several attempts."""
    found: list[BrokenKey] = []
    with hold_offline(directory) as at_rest, keyring.scratch_directory("faunadb-doctor-") as scratch, ExitStack() as opened:
        try:
            complete, _ = opened.enter_context(with_logged_commits(directory, at_rest=at_rest))
            files = sorted(shard_files(complete).items())
            shards = [opened.enter_context(closing(open_to_read(path, configure, at_rest=at_rest))) for _, path in files]
            catalog = read_catalog(shards[0])
            if catalog is None or [number for number, _ in files[: catalog.slots.shards]] != list(range(catalog.slots.shards)):
                raise CannotVerify("the catalog cannot be read, or the file of a shard is missing")
            work = opened.enter_context(closing(connect(scratch / "keys.db")))
            register(work, configure)
            work.execute("PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF").fetchall()
            check, tables = _Check(catalog, shards[: catalog.slots.shards], work), list(catalog.tables())
            for number, table in enumerate(tables):
                progress(number / len(tables), f"checking the keys of {table.schema}.{table.name}")
                broken = check.table(table)
                for _ in range(0 if at_rest else _ATTEMPTS - 1):
                    again = {(each.kind, each.key) for each in check.table(table)} if broken else set()
                    broken = [each for each in broken if (each.kind, each.key) in again]
                found += broken
            found += _hidden_functions(catalog)
        except apsw.Error as problem:
            raise CannotVerify(str(problem)) from None
    return found


def _hidden_functions(catalog: Catalog) -> Iterator[BrokenKey]:
    """Yield the stored functions that a built-in hides, because a release can add built-ins.  `table` is the database."""
    for database in catalog.databases.values():
        for function in database.functions.values():
            if is_built_in(function.name.upper()) and not function.hides_builtin:
                yield BrokenKey("hidden", quote_name(database.name), quote_name(function.name))


class _Check:
    def __init__(self, catalog: Catalog, shards: Sequence[apsw.Connection], work: apsw.Connection) -> None:
        self._catalog = catalog
        self._shards = shards
        self._work = work
        self._expected_triggers = set(foreign_keys.triggers(catalog))
        self._triggers = {name for (name,) in shards[0].execute("SELECT name FROM sqlite_schema WHERE type = 'trigger'")}

    def table(self, table: Table) -> list[BrokenKey]:
        with ExitStack() as snapshots:
            for shard in self._shards:
                shard.execute("BEGIN; SELECT 1 FROM sqlite_schema LIMIT 1").fetchall()
                snapshots.callback(shard.execute, "ROLLBACK")
            return [each for each in self._findings(table) if each.count or each.kind in ("unenforced", "unchecked", "weights")]

    def _findings(self, table: Table) -> Iterator[BrokenKey]:
        for collation in sorted({each.sql_type.collation for each in table.columns if is_outdated(each.sql_type.collation)}):
            yield BrokenKey("weights", _label(table), collation)
        kind = placement_of(table).kind if len(self._shards) > 1 else "SINGLE"
        if kind == "BROADCAST":
            yield self._copies(table)
        elif kind != "SINGLE":
            yield self._misplaced(table)
        for index in table.indexes:
            # SQLite enforces a key within one shard, but an upgrade can make the values of a generated column equal.
            is_generated = any(table.by_name[part.column.lower()].generated for part in index.parts)
            if index.unique and (is_generated or kind not in ("SINGLE", "BROADCAST")):
                yield self._duplicates(table, index)
        for key in table.foreign_keys:
            yield self._orphans(table, key)
            name = f"fk{table.id}_{key.number}_ci"
            if (name in self._triggers) != (name in self._expected_triggers):
                yield BrokenKey("unenforced", _label(table), key.name)

    def _misplaced(self, table: Table) -> BrokenKey:
        """Find the rows that a lookup by shard key misses, because their key belongs to another shard."""
        key = placement_of(table).columns
        shown, slot = _with_primary_key(table, key), slot_function(key, casefold_key)
        select = f"SELECT {_names([*shown, *key])} FROM {table.physical}"
        owners, count, rows = self._catalog.slots.owners, 0, list[str]()
        is_current = False
        for number, shard in enumerate(self._shards if key else ()):
            row: Any
            for row in shard.execute(select):
                place = slot(row[len(shown) :])
                if owners[place] != number and not is_current:  # a running server may have moved the slot
                    owners, is_current = (read_catalog(self._shards[0]) or self._catalog).slots.owners, True
                if owners[place] != number:
                    count += 1
                    if count <= ROWS_SHOWN_MAX:
                        rows.append(_condition(shown, row[: len(shown)]))
        return BrokenKey("misplaced", _label(table), ", ".join(quote_name(column.name) for column in key), count, tuple(rows))

    def _duplicates(self, table: Table, index: Index) -> BrokenKey:
        columns = [table.by_name[part.column.lower()] for part in index.parts]
        shown = _with_primary_key(table, columns)
        self._collect("found", table, shown)
        parts = ", ".join(key_part_text(column, part.length) for column, part in zip(columns, index.parts, strict=True))
        counted = f"SELECT *, count(*) OVER (PARTITION BY {parts}) AS equal FROM found WHERE {_present(columns)}"
        return self._report("duplicates", table, index.name, shown, f"({counted}) WHERE equal > 1", parts)

    def _orphans(self, table: Table, key: ForeignKey) -> BrokenKey:
        columns = [table.by_name[name.lower()] for name in key.columns]
        parent = foreign_keys.parent_of(table, key, self._catalog)
        referred = [found for name in key.ref_columns if parent is not None and (found := parent.column(name)) is not None]
        if any(column.is_encrypted for column in columns):
            return BrokenKey("unchecked", _label(table), key.name)
        shown = _with_primary_key(table, columns)
        self._collect("found", table, shown)
        missing = _present(columns)
        if parent is not None and len(referred) == len(columns):
            self._collect("parent", parent, referred)
            self._work.execute(f"CREATE INDEX parent_key ON parent ({_names(referred)})")
            equal = " AND ".join(f"parent.{p.physical} = found.{c.physical}" for p, c in zip(referred, columns, strict=True))
            missing += f" AND NOT EXISTS (SELECT 1 FROM parent WHERE {equal})"
        return self._report("orphans", table, key.name, shown, f"found WHERE {missing}", _names(shown))

    def _copies(self, table: Table) -> BrokenKey:
        columns = [column for column in table.columns if not column.generated]
        self._collect("found", table, columns, every_copy=True)
        # Each copy of an encrypted value may have its own ciphertext.
        same = ", ".join(["id", *[f"{column.physical} COLLATE BINARY" for column in columns if not column.secret]])
        counted = f"SELECT *, count(*) OVER (PARTITION BY {same}) AS copies FROM found"
        return self._report("copies", table, "", columns, f"({counted}) WHERE copies < {len(self._shards)}", "id")

    def _collect(self, name: str, table: Table, columns: Sequence[Column], *, every_copy: bool = False) -> None:
        """Fill the work table `name` with the shard, the rowid and these columns of all rows."""
        definitions = ", ".join(f"{c.physical} {column_class(c).replace('ANY', 'BLOB')}{column_collation(c)}" for c in columns)
        self._work.execute(f"DROP TABLE IF EXISTS {name}; CREATE TABLE {name} (shard, id, {definitions})")
        spread = every_copy or placement_of(table).kind not in ("SINGLE", "BROADCAST")
        with self._work:
            for number, shard in enumerate(self._shards if spread else self._shards[:1]):
                rows = shard.execute(f"SELECT {number}, _rowid_, {_names(columns)} FROM {table.physical}")
                self._work.executemany(f"INSERT INTO {name} VALUES ({', '.join('?' * (len(columns) + 2))})", rows)

    def _report(self, kind: Kind, table: Table, key: str, columns: Sequence[Column], source: str, order: str) -> BrokenKey:
        sql = f"SELECT count(*) OVER (), shard, {_names(columns)} FROM {source} ORDER BY {order}, shard LIMIT {ROWS_SHOWN_MAX}"
        found: list[Any] = self._work.execute(sql).fetchall()
        rows = [_condition(columns, row[2:]) + (f" /* shard {row[1]} */" if kind == "copies" else "") for row in found]
        return BrokenKey(kind, _label(table), key, found[0][0] if found else 0, tuple(rows))


def _label(table: Table) -> str:
    return f"{quote_name(table.schema)}.{quote_name(table.name)}"


def _names(columns: Sequence[Column]) -> str:
    return ", ".join(column.physical for column in columns)


def _present(columns: Sequence[Column]) -> str:
    return " AND ".join(f"{column.physical} IS NOT NULL" for column in columns)


def _with_primary_key(table: Table, columns: Sequence[Column]) -> list[Column]:
    primary = [table.by_name[part.column.lower()] for part in table.primary_key.parts] if table.primary_key is not None else []
    return [*primary, *[column for column in columns if column not in primary]]


def _condition(columns: Sequence[Column], values: Sequence[Stored]) -> str:
    """Describe a row by its values, without those of HASHED and ENCRYPTED columns."""
    terms = [
        f"{quote_name(column.name)} " + ("IS NULL" if value is None else f"= {constant_text(value, column.sql_type)}")
        for column, value in zip(columns, values, strict=True) if not column.secret
    ]  # fmt: skip
    return " AND ".join(terms) or "/* a row whose key is encrypted */"
