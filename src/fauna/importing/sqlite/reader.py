"""Read access to an SQLite file as of one moment: its schema, its rows, and statistics of its columns."""

from __future__ import annotations

import math
import re
import string
import unicodedata
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Final, Literal

import apsw

from fauna.catalog.literals import NAME_MAX, sqlite_name
from fauna.importing.files import dates, layout
from fauna.importing.files.inference import SECOND_DIGITS
from fauna.importing.sqlite.types import SCALES, ColumnStatistics, is_temporal
from fauna.link.exceptions import InterfaceError

_ISO_DAY: Final = re.compile(r"[0-9]{4}-[0-9]{2}-[0-9]{2}")
_ZERO_DATE: Final = re.compile(r"[0-9]{4}-(?:00-[0-9]{2}|[0-9]{2}-00)(?: 00:00:00(?:\.0+)?)?")


@dataclass(frozen=True, slots=True)
class Index:
    """An index of an SQLite table.

    columns     the column names; None stands for an expression
    collations  the collation of each column, in upper case
    """

    name: str
    unique: bool
    primary: bool
    partial: bool
    columns: tuple[str | None, ...]
    collations: tuple[str, ...]
    descending: frozenset[str] = frozenset()


def stored_value(literal: str, declared: str) -> Any:
    """Return the value that a column of the declared type stores for a literal."""
    with closing(apsw.Connection(":memory:")) as scratch:
        scratch.execute(f"CREATE TABLE t (c {declared and sqlite_name(declared)}); INSERT INTO t VALUES ({literal})")
        return next(scratch.execute("SELECT c FROM t"))[0]


def _folded(value: Any) -> Any:
    """Approximate a case-insensitive Unicode collation, which equates more texts than NOCASE does."""
    if not isinstance(value, str):
        return value
    return "".join([char for char in unicodedata.normalize("NFKD", value).casefold() if char.isprintable() or char.isspace()])


def _temporal(value: Any) -> Any:
    """Return one spelling for all texts that are the same date or time."""
    if not isinstance(value, str):
        return value
    found = dates.moment(value)
    return (found.literal("") if found else dates.clock(value) or value).rstrip().removesuffix(" 00:00:00")


def _add_binary_collation(connection: apsw.Connection, name: str) -> None:
    """Stand in for an application's collation, such as Android's LOCALIZED.  Rows are read by full scans, which need no order."""
    connection.create_collation(name, lambda one, other: (one > other) - (one < other))


def _new_names(names: Sequence[str]) -> list[tuple[str, str]]:
    """Return each column name that MySQL refuses, with its replacement."""
    valid: dict[str, str] = {}
    for name in names:
        if 0 < len(name) <= NAME_MAX and name[-1] not in string.whitespace:
            valid.setdefault(name.lower(), name)
    invalid = [name for name in names if valid.get(name.lower()) != name]
    return list(zip(invalid, layout.named([*valid.values(), *invalid]).names[len(valid) :], strict=True))


class SqliteFile:
    """An SQLite file opened read-only.  `objects` holds the type, name, table and SQL text of each schema entry."""

    def __init__(self, path: Path, name: str) -> None:
        try:
            self._use(apsw.Connection(str(path), flags=apsw.SQLITE_OPEN_READONLY))
            if path.stat().st_size % self.run("PRAGMA page_size")[0][0]:  # SQLite would read zeros for the missing bytes
                self.close()
                raise InterfaceError(0, f"{name}: the SQLite file ends inside a page, so it is truncated; copy it again")
        except UnicodeDecodeError:
            raise InterfaceError(0, f"{name}: a definition in the SQLite file is not UTF-8; create that object again") from None
        except apsw.Error as problem:
            raise InterfaceError(0, f"{name}: cannot open the SQLite file: {problem}") from None

    def _use(self, connection: apsw.Connection, changes: Sequence[str] = ()) -> None:
        self._connection = connection
        connection.create_scalar_function("fauna_folded", lambda *values: _folded(values[0]), 1)
        connection.create_scalar_function("fauna_temporal", lambda *values: _temporal(values[0]), 1)
        connection.collation_needed(_add_binary_collation)
        for sql in (*changes, "BEGIN"):
            self.run(sql)
        self.objects: list[tuple[Any, ...]] = self.run("SELECT type, name, tbl_name, sql FROM sqlite_schema ORDER BY rowid")

    def rename_invalid_columns(self, tables: Sequence[str]) -> list[str]:
        """Rename the columns whose names MySQL refuses, and return a note for each.

        This happens in a temporary copy of the file, where SQLite also rewrites the keys, checks and views that use them."""
        changes, notes = [], []
        for table in tables:
            for old, new in _new_names([row[1] for row in self.run(f"PRAGMA table_xinfo({sqlite_name(table)})")]):
                changes.append(f"ALTER TABLE {sqlite_name(table)} RENAME COLUMN {sqlite_name(old)} TO {sqlite_name(new)}")
                rule = f"be unique, have 1 to {NAME_MAX} characters and not end with a space"
                notes.append(f"{table}: the column {old!r} is renamed to {new}, because a name must {rule}")
        if changes:
            copy = apsw.Connection("")
            with copy.backup("main", self._connection, "main") as backup:
                backup.step()
            self.close()
            self._use(copy, ["PRAGMA writable_schema = ON", *changes])  # so that an invalid view does not stop ALTER TABLE
        return notes

    def run(self, sql: str, values: tuple[Any, ...] = ()) -> list[tuple[Any, ...]]:
        return list(self._connection.execute(sql, values))

    def rows(self, table: str, columns: Sequence[str]) -> Iterator[tuple[Any, ...]]:
        return iter(self._connection.execute(f"SELECT {', '.join(map(sqlite_name, columns))} FROM {sqlite_name(table)}"))

    def read_bounded(self, sql: str, consume: Callable[[Iterator[tuple[Any, ...]]], None], steps: int) -> str:
        """Pass a query's rows to `consume`, within so many steps of SQLite's; return why that failed, or ""."""
        self._connection.set_progress_handler(lambda: True, steps)
        try:
            consume(iter(self._connection.execute(sql)))
        except apsw.InterruptError:
            return "SQLite takes too long to compute the view"
        except (apsw.Error, UnicodeDecodeError) as problem:
            return f"SQLite cannot compute the view: {problem}"
        finally:
            self._connection.set_progress_handler(None)
        return ""

    def close(self) -> None:
        self._connection.close()

    def definition(self, table: str) -> str:
        return str(next(sql for kind, name, _, sql in self.objects if (kind, name) == ("table", table)))

    def collation(self, table: str, column: str) -> str:
        return str(self._connection.column_metadata("main", table, column)[1]).upper()

    def next_row_id(self, table: str) -> int:
        """Return the next value of AUTOINCREMENT; 1 for a table without it."""
        if not any(name == "sqlite_sequence" for _, name, _, _ in self.objects):
            return 1
        found = self.run("SELECT CAST(seq AS INTEGER) FROM sqlite_sequence WHERE name = ?", (table,))
        return int(found[0][0] or 0) + 1 if found else 1

    def indexes(self, table: str) -> list[Index]:
        found = []
        for _, name, unique, origin, partial in self.run(f"PRAGMA index_list({sqlite_name(table)})"):
            parts = [row for row in self.run(f"PRAGMA index_xinfo({sqlite_name(name)})") if row[5]]
            columns, collations = tuple(row[2] for row in parts), tuple(str(row[4]).upper() for row in parts)
            descending = frozenset(row[2] for row in parts if row[3])
            found.append(Index(name, bool(unique), origin == "pk", bool(partial), columns, collations, descending))
        return found

    def collides(self, table: str, columns: Sequence[str], changed: set[str], how: Literal["folded", "temporal"]) -> bool:
        """Check whether two rows are equal in `columns` once the `changed` ones ignore case, or are read as dates and times."""
        groups = ", ".join(f"fauna_{how}({sqlite_name(name)})" if name in changed else sqlite_name(name) for name in columns)
        present = " AND ".join(f"{sqlite_name(name)} IS NOT NULL" for name in columns)
        return bool(self.run(f"SELECT 1 FROM {sqlite_name(table)} WHERE {present} GROUP BY {groups} HAVING COUNT(*) > 1 LIMIT 1"))

    def has_orphans(self, table: str, columns: Sequence[str], parent: str, targets: Sequence[str]) -> bool:
        present = " AND ".join(f"c.{sqlite_name(name)} IS NOT NULL" for name in columns)
        equal = " AND ".join(
            f"p.{sqlite_name(target)} = c.{sqlite_name(name)}" for name, target in zip(columns, targets, strict=True)
        )
        missing = f"NOT EXISTS (SELECT 1 FROM {sqlite_name(parent)} AS p WHERE {equal})"
        return bool(self.run(f"SELECT 1 FROM {sqlite_name(table)} AS c WHERE {present} AND {missing} LIMIT 1"))

    def facts(self, table: str, column: str, declared: str) -> ColumnStatistics:
        """Collect a column's statistics in one pass; a column of dates or times takes a second one."""
        name = sqlite_name(column)
        number, real, text = f"typeof({name}) IN ('integer', 'real')", f"typeof({name}) = 'real'", f"typeof({name}) = 'text'"
        classes = ", ".join(f"TOTAL(typeof({name}) = '{kind}')" for kind in ("integer", "real", "text", "blob", "null"))
        scales = ", ".join(f"TOTAL({real} AND ROUND({name}, {scale}) <> {name})" for scale in SCALES)
        length = f"LENGTH(IIF(INSTR({name}, CHAR(0)), CAST({name} AS BLOB), {name}))"  # LENGTH stops at a NUL
        found = self.run(
            f"SELECT {classes}, MIN({name}) FILTER (WHERE {number}), MAX({name}) FILTER (WHERE {number}), MAX({length}), "
            f"TOTAL({text} AND {name} COLLATE BINARY <> RTRIM({name})), "
            f"TOTAL(typeof({name}) = 'integer' AND {name} NOT BETWEEN -{1 << 53} AND {1 << 53}), {scales} "
            f"FROM {sqlite_name(table)}"
        )[0]
        integers, reals, texts, blobs, nulls = (int(count) for count in found[:5])
        bounds = [value if value is not None and math.isfinite(value) else 0 for value in found[5:7]]
        facts = ColumnStatistics(
            integers=integers, reals=reals, texts=texts, blobs=blobs, nulls=nulls, least=math.floor(bounds[0]),
            greatest=math.ceil(bounds[1]), infinite=any(value in (math.inf, -math.inf) for value in found[5:7]),
            chars=found[7] or 0, padded=bool(found[8]), beyond_double=bool(found[9]),
            scale=next((scale for scale, lost in zip(SCALES, found[10:], strict=True) if not lost), None),
        )  # fmt: skip
        return self._with_dates(facts, table, column) if texts and texts == facts.count and is_temporal(declared) else facts

    def _with_dates(self, facts: ColumnStatistics, table: str, column: str) -> ColumnStatistics:
        moments = days = clocks = zoned = digits = 0
        fractions = False
        for (value,) in self.rows(table, [column]):
            if value is None:
                continue
            fractions = fractions or "." in value or "," in value
            found = dates.moment(value) if _ISO_DAY.match(value) else None
            if found is not None and found.digits <= SECOND_DIGITS or _ZERO_DATE.fullmatch(value):
                moments, days, zoned = moments + 1, days + (len(value) == len("2024-01-31")), zoned + bool(found and found.zoned)
                digits = max(digits, found.digits if found else 0)
            elif (clock := dates.clock(value)) and len(clock.partition(".")[2]) <= SECOND_DIGITS:
                clocks += 1
                digits = max(digits, len(clock.partition(".")[2]))
        return replace(facts, moments=moments, days=days, clocks=clocks, zoned=zoned, fractions=fractions, second_digits=digits)
