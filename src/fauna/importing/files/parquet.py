"""A Parquet file as blocks of cells, and the SQL types of its columns."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import timedelta
from decimal import Decimal
from pathlib import Path
from typing import Any, Final

from fauna.exporting.parquet import BATCH_BYTES, libraries
from fauna.importing.files import blocks, dates
from fauna.importing.files.blocks import Block
from fauna.importing.files.cells import Cells
from fauna.link.exceptions import InterfaceError

_BATCH_ROWS: Final = 4096
_INTEGERS: Final = {"8": "TINYINT", "16": "SMALLINT", "32": "INT", "64": "BIGINT"}
_TYPES: Final = {
    "bool": "BOOLEAN", "halffloat": "FLOAT", "float": "FLOAT", "double": "DOUBLE", "date32[day]": "DATE", "date64[ms]": "DATE",
    "null": "text", "extension<arrow.json>": "JSON", "extension<arrow.uuid>": "UUID",
    **{f"int{bits}": name for bits, name in _INTEGERS.items()},
    **{f"uint{bits}": f"{name} UNSIGNED" for bits, name in _INTEGERS.items()},
}  # fmt: skip
_SECOND_DIGITS: Final = {"s": "", "ms": "(3)", "us": "(6)", "ns": "(6)"}


def is_parquet(path: Path) -> bool:
    with path.open("rb") as file:
        head = file.read(5)
    return head[:4] == b"PAR1" and head[4:] < b" "  # and not a header that begins with these letters


@contextmanager
def _opened(path: Path, name: str) -> Iterator[Any]:
    arrow, _, parquet = libraries()
    try:
        with parquet.ParquetFile(path, buffer_size=1 << 20, pre_buffer=False) as file:
            yield file
    except (arrow.ArrowException, OSError, ValueError, OverflowError) as problem:
        raise InterfaceError(0, f"{name}: cannot read the Parquet file: {problem}") from None


def columns(path: Path, name: str) -> list[tuple[str, str]]:
    """Return the name of each column, and its type as --type would give it."""
    with _opened(path, name) as file:
        for column in [each for each in file.schema if each.converted_type == "INTERVAL"]:  # Arrow returns their raw bytes
            raise InterfaceError(0, f"{name}: {column.path} is an INTERVAL, which SQL cannot store; write it as text or seconds")
        return [(field.name, _sql_type(field.type)) for field in file.schema_arrow]


def rows(path: Path, name: str) -> Iterator[Block]:
    """Yield the rows, numbered from 1."""
    with _opened(path, name) as file:
        groups = map(file.metadata.row_group, range(file.num_row_groups))
        row_bytes = max([group.total_byte_size // max(group.num_rows, 1) for group in groups], default=0)
        first = 1
        for batch in file.iter_batches(max(1, min(_BATCH_ROWS, BATCH_BYTES // (row_bytes + 1))), use_threads=False):
            texts = [[cell and cell.replace('"', '""') for cell in _texts(column)] for column in batch.columns]
            yield Block(first, len(batch), [blocks.ANY] * len(texts), texts)
            first += len(batch)


def _sql_type(kind: Any) -> str:
    types = libraries()[0].types
    if str(kind) in _TYPES:
        return _TYPES[str(kind)]
    if types.is_dictionary(kind) or hasattr(kind, "storage_type"):
        return _sql_type(getattr(kind, "storage_type", None) or kind.value_type)
    if types.is_decimal(kind):
        return f"DECIMAL({kind.precision},{kind.scale})" if kind.precision <= 65 and 0 <= kind.scale <= 30 else "text"
    if types.is_temporal(kind):
        return ("DATETIME" if types.is_timestamp(kind) else "TIME") + _SECOND_DIGITS[kind.unit]
    return "JSON" if types.is_nested(kind) else "LONGBLOB" if "binary" in str(kind) else "text"


def _texts(column: Any) -> Cells:
    """Return the values as a CSV export would write them."""
    arrow, kind = libraries()[0], column.type
    sql_type = _sql_type(kind)
    if arrow.types.is_dictionary(kind):
        return _texts(column.dictionary_decode())
    if hasattr(kind, "storage_type") and sql_type != "UUID":
        return _texts(column.storage)
    if arrow.types.is_nested(kind):
        return [None if value is None else _json(value) for value in column.to_pylist(maps_as_pydicts="strict")]
    if arrow.types.is_timestamp(kind):
        column = column.cast(arrow.timestamp(kind.unit))  # drops the zone, and leaves UTC
    elif arrow.types.is_duration(kind) or arrow.types.is_decimal(kind) or sql_type in ("UUID", "LONGBLOB", "FLOAT", "DOUBLE"):
        values = column.cast(arrow.duration("us")) if arrow.types.is_duration(kind) else column
        return [None if value is None else _text(value) for value in values.to_pylist()]
    return list(column.cast(arrow.large_string()).to_pylist())


def _text(value: object) -> str:
    if isinstance(value, bytes):
        return f"0x{value.hex()}"
    if isinstance(value, timedelta):
        return dates.duration_text(value)
    return f"{value:f}" if isinstance(value, Decimal) else str(value)


def _json(value: object) -> str:
    if isinstance(value, dict):
        return f"{{{', '.join([f'{_json(_text(name))}: {_json(each)}' for name, each in value.items()])}}}"
    if isinstance(value, list):
        return f"[{', '.join(map(_json, value))}]"
    return _text(value) if isinstance(value, Decimal) else json.dumps(value, ensure_ascii=False, default=_text)
