"""The copy of a table's rows. Only rows that differ are written, so history and change streams show only real changes."""

from __future__ import annotations

import hashlib
import marshal
import secrets
from collections.abc import Callable, Iterable, Iterator
from contextlib import closing
from functools import partial
from typing import Final

import apsw

from fauna.binlog.cursor import BinlogError
from fauna.binlog.values import Convert, text_decoder
from fauna.catalog.literals import quote_name
from fauna.catalog.schema import Column
from fauna.catalog.values import set_text
from fauna.ledger.definitions import qualified
from fauna.ledger.source import Source
from fauna.ledger.table_writer import TableForm
from fauna.ledger.target import Target
from fauna.rowstore.values import Codec
from fauna.shard.spool import Spool
from fauna.sql.runtime.declared import TEXTUAL, compared
from fauna.sqltypes import CHARS, Kind, Row, Stored

_BATCH_ROWS: Final = 2_000
_BATCH_BYTES: Final = 4 << 20
_TAKE: Final = "DELETE FROM ours WHERE digest = ?1 AND id = (SELECT min(id) FROM ours WHERE digest = ?1)"


def selection(column: Column) -> tuple[str, Convert]:
    """Return a column's SELECT expression and decoder. Text is decoded as in the binlog, so that both give equal values."""
    if column.declared in TEXTUAL:
        spelled = compared(column.declared, quiet=True)
        return quote_name(column.name), lambda raw: spelled(raw.decode())
    if column.sql_type.kind in CHARS:
        return quote_name(column.name), text_decoder(column)
    codec = Codec(column)
    if column.sql_type.kind is Kind.YEAR:  # the source's may be a YEAR(2), which shows two digits and takes 0 for 1900
        return f"IF(LENGTH({codec.name}) = 4, {codec.name}, YEAR({codec.name}) * (YEAR({codec.name}) > 1900))", codec.decode
    return codec.selected, codec.decode


def _checked_selection(column: Column, is_mariadb: bool) -> tuple[str, Convert]:
    """Return `selection`, with a check of binary ENUM and SET values: definitions lose invalid UTF-8 and trailing spaces."""
    selected, decode = selection(column)
    if column.sql_type.members and column.sql_type.collation == "binary":
        return f"CONCAT({selected}, ':', {quote_name(column.name)})", partial(_binary_member, column, decode)
    if not is_mariadb and column.sql_type.kind in CHARS and column.sql_type.collation.startswith("utf8mb4"):
        return f"CONVERT({selected} USING utf8mb4)", decode  # the source's column may be in gb18030
    if column.sql_type.kind in (Kind.FLOAT, Kind.DOUBLE):
        return selected, lambda raw: decode(raw) or 0.0  # FaunaDB has no negative zero
    return selected, decode


def _binary_member(column: Column, decode: Convert, raw: bytes) -> Stored:
    digits, _, held = raw.partition(b":")
    members, number = column.sql_type.members, int(digits)
    ours = set_text(members, number) if column.sql_type.kind is Kind.SET else ("", *members)[number]
    if ours.encode(errors="surrogateescape") != held:
        raise BinlogError(f"FaunaDB cannot store the member x'{held.hex()}' of the column {column.name}; make it VARBINARY")
    return decode(digits)


def source_batches(source: Source, form: TableForm) -> Iterator[list[Row]]:
    """Yield the source's rows as stored values, in bounded batches."""
    checked = [_checked_selection(column, source.is_mariadb) for column in form.columns]
    selected, decoders = [each[0] for each in checked] or ["1"], [each[1] for each in checked]
    batch: list[Row] = []
    size = 0
    for raw in source.link.raw_rows(f"SELECT {', '.join(selected)} FROM {qualified(form.name)}", stored=True):
        batch.append(tuple([None if value is None else decode(value) for decode, value in zip(decoders, raw, strict=False)]))
        size += sum(map(len, filter(None, raw)))
        if len(batch) >= _BATCH_ROWS or size >= _BATCH_BYTES:
            yield batch
            batch, size = [], 0
    yield batch


def checksum(rows: Iterable[Row]) -> int:
    """Return a sum of the rows' hashes, which does not depend on their order."""
    return sum(int.from_bytes(hashlib.blake2b(repr(row).encode(), digest_size=16).digest()) for row in rows)


def copy_rows(target: Target, form: TableForm, batches: Iterable[list[Row]], inserted: Callable[[int], None]) -> None:
    """Make the table hold exactly these rows, in the target's transaction. `inserted` is told the size of each batch."""
    is_empty = not list(target.shard.autocommit_query(f"{form.query} LIMIT 1", (), inline=False))
    for batch in batches if is_empty else _after_deleting_others(target, form, batches):
        form.insert_all(target.writer, batch)
        inserted(len(batch))


def _after_deleting_others(target: Target, form: TableForm, batches: Iterable[list[Row]]) -> Iterator[list[Row]]:
    """Delete the rows that are not among the given ones, then yield those that the table lacks.

    The temporary database is not encrypted, so it holds only keyed hashes."""
    key = secrets.token_bytes(16)

    def digest(row: Row) -> bytes:
        return hashlib.blake2b(repr(row).encode(), digest_size=16, key=key).digest()

    def is_present(row: Row) -> bool:
        scratch.execute(_TAKE, (digest(row),))
        return bool(scratch.changes())

    with closing(apsw.Connection("")) as scratch, closing(Spool()) as missing:
        scratch.execute("BEGIN; CREATE TABLE ours (digest BLOB, id INTEGER, PRIMARY KEY (digest, id)) WITHOUT ROWID")
        with closing(target.shard.autocommit_query(form.query, (), inline=False)) as rows:
            scratch.executemany("INSERT INTO ours VALUES (?, ?)", ((digest(row[:-1]), row[-1]) for row in rows))
        for batch in batches:
            missing.add(marshal.dumps([row for row in batch if not is_present(row)]))
        extra = scratch.execute("SELECT id FROM ours ORDER BY id")
        target.writer.write_many(f"DELETE FROM {form.table.physical} WHERE rowid = ?1", extra)
        yield from map(marshal.loads, missing)
