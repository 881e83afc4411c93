"""Parquet output.  A column gets the first type that holds all of its values exactly, and otherwise is text."""

from __future__ import annotations

import re
import tempfile
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import Any, Final

from fauna.exporting.snapshot import Column
from fauna.link.exceptions import InterfaceError

BATCH_BYTES: Final = 16 << 20
_BATCH_ROWS: Final = 1 << 16
_DECIMAL_DIGITS: Final = 38  # DuckDB reads a longer one as DOUBLE
_BITS: Final = {"tinyint": 8, "smallint": 16, "mediumint": 32, "int": 32, "bigint": 64, "year": 16}
_ALIASES: Final = {"bit": "uint64", "float": "float32", "double": "float64", "date": "date32", "time": "time64[us]"}


def libraries() -> tuple[Any, Any, Any]:
    """Return pyarrow and its modules `compute` and `parquet`."""
    try:
        import pyarrow
        import pyarrow.compute
        import pyarrow.parquet
    except ModuleNotFoundError:
        raise InterfaceError(0, "Parquet files need pyarrow: pip install 'faunasql[arrow]'") from None
    return pyarrow, pyarrow.compute, pyarrow.parquet


def write(path: Path, columns: Sequence[Column], rows: Iterable[Sequence[Any]]) -> list[str]:
    """Write rows of text, and return the columns that did not get their type.  The rows wait in a file until that is known."""
    arrow, _, parquet = libraries()
    raw = arrow.schema([(each.name, arrow.large_binary() if each.is_binary else arrow.large_string()) for each in columns])
    fitting = [_types(each) for each in columns]
    with tempfile.TemporaryFile(dir=path.parent) as waiting:
        with arrow.ipc.new_stream(waiting, raw) as stream:
            for values in _batches(rows):
                batch = arrow.record_batch(list(zip(*values, strict=True)), schema=raw)
                for types, texts in zip(fitting, batch.columns, strict=True):
                    types[:] = [kind for kind in types if _cast(texts, kind) is not None]
                stream.write_batch(batch)
        schema = arrow.schema([(each.name, types[0]) for each, types in zip(columns, fitting, strict=True)])
        waiting.seek(0)
        with parquet.ParquetWriter(path, schema, compression="zstd") as file:
            for batch in arrow.ipc.open_stream(waiting):
                file.write_batch(arrow.record_batch(list(map(_cast, batch.columns, schema.types, strict=True)), schema=schema))
    return [
        f"{column.name}: the type {column.data_type.upper()}, which in Parquet cannot hold all values; they are written as text"
        for column, kind in zip(columns, schema.types, strict=True)
        if kind == arrow.string() != _types(column)[0]
    ]


def _batches(rows: Iterable[Sequence[Any]]) -> Iterator[list[Sequence[Any]]]:
    batch, size = [], 0
    for row in rows:
        batch.append(row)
        size += sum(map(len, filter(None, row)))
        if size >= BATCH_BYTES or len(batch) == _BATCH_ROWS:
            yield batch
            batch, size = [], 0
    if batch:
        yield batch


def _types(column: Column) -> list[Any]:
    """Return the column's possible types, the best first.  The last holds every value."""
    arrow, name = libraries()[0], column.data_type
    if column.is_binary or column.is_json:
        return [arrow.json_() if column.is_json else arrow.binary()]
    if name in _BITS:
        own = f"{'u' * ('unsigned' in column.column_type)}int{_BITS[name]}"
        found = [*["bool"] * (column.column_type == "tinyint(1)"), own, "int64", "uint64"]
    elif name == "decimal" and (size := re.search(r"(\d+),(\d+)", column.column_type)):
        found = [arrow.decimal128(min(int(size[1]), _DECIMAL_DIGITS), int(size[2]))]
    elif name in ("datetime", "timestamp"):
        found = [arrow.timestamp("us", "UTC" if name == "timestamp" else None)]
    else:
        found = [_ALIASES[name]] if name in _ALIASES else []
    return [arrow.type_for_alias(each) if isinstance(each, str) else each for each in (*found, "string")]


def _cast(texts: Any, kind: Any) -> Any:
    """Return the values in this type, or None if one does not fit."""
    arrow, compute, _ = libraries()
    try:
        if arrow.types.is_decimal(kind):  # a direct cast does not check the number of digits
            return texts.cast(arrow.decimal256(76, kind.scale)).cast(kind)
        if arrow.types.is_time(kind):
            texts = compute.binary_join_element_wise("1970-01-01", texts.cast(arrow.string()), " ")
        if arrow.types.is_time(kind) or arrow.types.is_timestamp(kind):
            texts = texts.cast(arrow.timestamp("us"))
        return texts.cast(kind)
    except arrow.ArrowInvalid:
        return None
