"""Decoding of row images into the stored values of a catalog table."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from itertools import zip_longest
from typing import Final

from fauna.binlog.cursor import DAMAGE, BinlogError
from fauna.binlog.events import Rows
from fauna.binlog.table_map import (
    INTEGER_BYTES,
    LONG_STRINGS,
    SHORT_STRINGS,
    WITH_FRACTION,
    LoggedColumn,
    TableMap,
    Type,
    read_columns,
)
from fauna.binlog.values import Reader, logged_codec, reader
from fauna.bounded_cache import BoundedCache
from fauna.catalog.charsets import COLLATIONS_BY_ID, charset_of
from fauna.catalog.collation_revisions import public_name
from fauna.catalog.schema import Column
from fauna.sql.runtime.declared import BYTES_IN
from fauna.sqltypes import BYTES, BYTES_MAX, CHARS, Kind, Row, SqlType, Stored

_INDEX_COLUMN: Final = re.compile(r"DB_ROW_HASH_\d+|!hidden!.*")  # behind a long unique key or a functional key
_BINARY_ID: Final = 63
_FORMS_MAX: Final = 4
_Form = list[tuple[Reader, bool]]
"""The reader of each column of an image, and whether its value is wanted."""


class LayoutMismatch(BinlogError):
    """A difference between the logged columns of a table and those of the catalog."""


class RowDecoder:
    """The decoder of one table's images. `columns` must match the logged ones; the rows omit the generated columns.

    Without `columns`, `wanted` has a column or None for each logged one. Without both, all are returned, with strings as bytes.
    """

    def __init__(self, table: TableMap, columns: Sequence[Column] | None, wanted: Sequence[Column | None] = ()) -> None:
        self._name = f"{table.database}.{table.name}"
        self._forms: BoundedCache[int, _Form] = BoundedCache(_FORMS_MAX)
        try:
            logged = read_columns(table)
            difference = _difference(logged, columns) if columns is not None else ""
            if columns is not None and not difference:
                wanted = [None if column.generated else column for column in columns]
            self._readers = [
                (reader(each, column), column is not None or not wanted) for each, column in zip_longest(logged, wanted)
            ]
        except (BinlogError, *DAMAGE) as problem:
            raise BinlogError(f"the columns of {self._name} cannot be read: {problem}") from None
        if difference:
            raise LayoutMismatch(difference)

    def images(self, event: Rows) -> Iterator[Row]:
        data, at = event.images, 0
        forms = [self._forms.get(present) or self._form(present) for present in event.present]
        try:
            while at < len(data):
                for readers in forms:
                    end = at + (len(readers) + 7) // 8
                    nulls, at = int.from_bytes(data[at:end], "little"), end
                    row: list[Stored] = []
                    for read, is_wanted in readers:
                        value = None
                        if not nulls & 1:
                            value, at = read(data, at)
                        if is_wanted:
                            row.append(value)
                        nulls >>= 1
                    if at > len(data):
                        raise ValueError("the data ends too early")
                    yield tuple(row)
        except (BinlogError, *DAMAGE) as problem:
            raise BinlogError(f"a row of {self._name} cannot be read: {problem}") from None

    def _form(self, present: int) -> _Form:
        """Return the readers of an image with these columns. A server may omit generated columns from a full image."""
        form = [each for place, each in enumerate(self._readers) if present >> place & 1]
        if not form or any(is_wanted and not present >> place & 1 for place, (_, is_wanted) in enumerate(self._readers)):
            raise BinlogError(f"a change of {self._name} was logged without all columns; set binlog_row_image = FULL")
        self._forms.put(present, form)
        return form


def _difference(logged: Sequence[LoggedColumn], columns: Sequence[Column]) -> str:
    if len(logged) < len(columns) or not all(_INDEX_COLUMN.fullmatch(each.name) for each in logged[len(columns) :]):
        return f"the binlog has {len(logged)} columns instead of {len(columns)}"
    for each, column in zip(logged, columns, strict=False):
        if each.name.lower() != column.name.lower() or not has_type(each, column):
            return f"the column {column.name} has another name, type or collation in the binlog"
    return ""


def has_type(logged: LoggedColumn, column: Column) -> bool:
    kind, held = logged.type, column.sql_type
    if column.declared in BYTES_IN:
        return kind is Type.CHAR and logged.size == BYTES_IN[column.declared]
    if kind in SHORT_STRINGS or kind in LONG_STRINGS:
        return _has_string_type(logged, held)
    if kind.name != held.kind.name:
        return False
    if kind in (Type.ENUM, Type.SET):
        return held.members == tuple([each.decode(logged_codec(logged, column), "surrogateescape") for each in logged.members])
    if kind in (Type.DECIMAL, Type.BIT):
        return (logged.size, logged.scale) == (max(held.length, 1), held.scale)
    if kind in WITH_FRACTION:
        return logged.scale == held.scale
    return kind not in INTEGER_BYTES or logged.unsigned == held.unsigned


def _has_string_type(logged: LoggedColumn, held: SqlType) -> bool:
    kind = logged.type
    if kind in (Type.JSON, Type.GEOMETRY, Type.VECTOR):
        return held.kind in (CHARS if kind is Type.JSON else BYTES)
    if held.kind not in (BYTES if logged.collation_id == _BINARY_ID else CHARS):
        return False
    collation = COLLATIONS_BY_ID.get(logged.collation_id)  # the catalog has a substitute for an unknown one
    if held.kind in CHARS and collation is not None and collation.name != public_name(held.collation):
        return False
    if kind in LONG_STRINGS:
        return BYTES_MAX.get(held.kind) == (1 << 8 * logged.size) - 1
    size = held.length * (charset_of(held.collation).maxlen if held.kind in CHARS else 1) + (kind is Type.COMPRESSED_VARCHAR)
    return size == logged.size and (kind is Type.CHAR) == (held.kind in (Kind.CHAR, Kind.BINARY))
