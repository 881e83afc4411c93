"""The diff of a FLASHBACK: the result of DRY RUN, and the digest that EXPECT compares."""

from __future__ import annotations

import hashlib
import json
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from contextlib import closing
from typing import Any, Final, NamedTuple

from fauna.catalog.placement import placement_of
from fauna.catalog.schema import Table
from fauna.catalog.sqlite.columns import ROWID
from fauna.catalog.sqlite.encrypted_columns import key_columns
from fauna.chain.encoding import decode_row, encode_row
from fauna.changes.transaction_events import RowShape
from fauna.shard.sqlite_files import connect_to_scratch
from fauna.sqltypes import BIGINT_TYPE, DEFAULT_COLLATION, Kind, ResultColumn, Row, SqlType, Stored, varchar

LISTED: Final = 1000
_OPS: Final = ("INSERT", "UPDATE", "DELETE")
LISTED_CHARACTERS_MAX: Final = 32 << 20
_JSON: Final = SqlType(Kind.LONGTEXT, 4_294_967_295, collation=DEFAULT_COLLATION)
COLUMNS: Final = (
    ResultColumn("kind", varchar(8), False),
    ResultColumn("database", varchar(64)),
    ResultColumn("table", varchar(64)),
    ResultColumn("op", varchar(6)),
    *(ResultColumn(name, _JSON) for name in ("key", "current", "restored", "expected")),
    ResultColumn("rows", BIGINT_TYPE),
    ResultColumn("digest", varchar(32)),
    *(ResultColumn(name, BIGINT_TYPE) for name in ("conflicts", "inserts", "updates", "deletes")),
)


class Difference(NamedTuple):
    """One row that an undo changes. The rows are encoded, with the stored `columns`; b"" means that the row is absent.

    expected  the row with the values that the undone transaction left in its conflicting cells; otherwise `current`
    """

    table: Table
    columns: tuple[str, ...]
    key: int
    current: bytes
    restored: bytes
    expected: bytes

    @property
    def op(self) -> str:
        """The statement that the undo performs on the row."""
        return "INSERT" if not self.expected else "UPDATE" if self.restored else "DELETE"


class Preview:
    """A diff of any size, of which at most `listed` rows are kept. Conflicts are preferred, and then deletions."""

    def __init__(self, differences: Iterable[Difference] = (), listed: int = 0) -> None:
        self._rows: Counter[tuple[str, str]] = Counter()
        self._conflicts: Counter[tuple[str, str]] = Counter()
        self._ops: dict[str, Counter[tuple[str, str]]] = {op: Counter() for op in _OPS}
        self.listed = listed
        self.settles_conflicts = False  # the statement says what to do about them
        self._kept: dict[str, list[tuple[int, Row]]] = {"conflict": [], "deletion": [], "change": []}  # with their positions
        self._shapes: dict[int, RowShape] = {}
        self._room = dict.fromkeys(self._kept, LISTED_CHARACTERS_MAX)
        self._hashed = hashlib.sha256()
        for each in _by_primary_key(differences):
            self._hashed.update(encode_row((each.table.schema, each.table.name, each.key, each.current, each.restored)))
            name = each.table.schema, each.table.name
            self._rows[name] += 1
            self._ops[each.op][name] += 1
            self.add_row("deletion" if each.op == "DELETE" else "change", each)

    def add_table(self, table: Table, counts: Iterable[tuple[str, int, int]], digest: bytes) -> None:
        """Count a table's changes, given as the number of rows and of conflicts for each `Difference.op`."""
        name = table.schema, table.name
        self._hashed.update(encode_row((*name, digest)))
        for op, rows, conflicts in counts:
            self._rows[name] += rows
            self._ops[op][name] += rows
            self._conflicts[name] += conflicts

    def add_row(self, group: str, each: Difference) -> bool:
        """List a "conflict", a "deletion" or another "change", and return whether there was room for it."""
        if len(self._kept[group]) >= self.listed or self._room[group] <= 0:
            return False
        position = sum(map(len, self._kept.values()))
        self._kept[group].append((position, self._row("conflict" if group == "conflict" else "change", each)))
        self._room[group] -= len(each.current) + len(each.restored) + len(each.expected)
        return True

    @property
    def digest(self) -> str:
        return self._hashed.hexdigest()[:32]

    @property
    def has_conflicts(self) -> bool:
        return self._conflicts.total() > 0 and not self.settles_conflicts

    def rows(self) -> list[Row]:
        blank, digest = (None,) * 5, None if self.has_conflicts else self.digest
        counts = [self._conflicts, *self._ops.values()]
        listed = [each for group in self._kept.values() for each in group][: self.listed]
        return [
            ("total", None, None, *blank, self._rows.total(), digest, *(each.total() for each in counts)),
            *(
                ("table", *name, *blank, rows, None, *(each[name] for each in counts))
                for name, rows in sorted(self._rows.items())
            ),
            *(row for _, row in sorted(listed, key=lambda each: (each[1][0] != "conflict", each[0]))),
        ]

    def _row(self, kind: str, each: Difference) -> Row:
        if each.table.id not in self._shapes:
            self._shapes[each.table.id] = RowShape(each.table, each.columns)
        shape = self._shapes[each.table.id]
        current, restored, expected = (shape.values(row) if row else None for row in (each.current, each.restored, each.expected))
        documents = (shape.key(restored or expected, each.key), current, restored, expected if kind == "conflict" else None)
        texts = [None if one is None else json.dumps(one, ensure_ascii=False, separators=(",", ":")) for one in documents]
        return (kind, each.table.schema, each.table.name, each.op, *texts, *(None,) * 6)


def _by_primary_key(differences: Iterable[Difference]) -> Iterator[Difference]:
    """Pair current and restored rows by primary key where storage pairs them by a hidden id or within a shard."""
    tables: dict[int, tuple[Table, tuple[str, ...]]] = {}
    with closing(connect_to_scratch()) as connection:
        scratch: Any = connection
        scratch.execute("BEGIN; CREATE TEMP TABLE pairs (tbl, key, id, now DEFAULT x'', was DEFAULT x'', UNIQUE (tbl, key))")
        for each in differences:
            table = each.table
            key = {column.physical for column in key_columns(table)}
            places = [at for at, name in enumerate(each.columns) if name in key]
            is_paired = table.rowid_column is not None and {column.physical for column in placement_of(table).columns} <= key
            if not places or is_paired:
                yield each
                continue
            tables[table.id] = table, each.columns
            for side, row in (("now", each.current), ("was", each.restored)):
                if row:
                    values = decode_row(row)[0]
                    scratch.execute(
                        f"INSERT INTO pairs (tbl, key, id, {side}) VALUES (?1, ?2, ?3, ?4) ON CONFLICT DO UPDATE SET {side} = ?4",
                        (table.id, encode_row([values[at] for at in places]), each.key, row),
                    )
        for table_id, row_id, now, was in scratch.execute("SELECT tbl, id, now, was FROM pairs ORDER BY rowid"):
            table, columns = tables[table_id]
            if not (now and was) or _without_id(columns, now) != _without_id(columns, was):
                yield Difference(table, columns, row_id, now, was, now)


def _without_id(columns: Sequence[str], row: bytes) -> bytes:
    return encode_row([value for name, value in zip(columns, decode_row(row)[0], strict=True) if name != ROWID])


def encoded(row: Sequence[Stored] | None) -> bytes:
    return encode_row(row) if row is not None else b""
