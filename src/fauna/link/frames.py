"""Results as Arrow tables and pandas frames. Neither library is imported before it is needed.

Every value is kept exactly. A column of dates becomes text if it holds one that is not in the calendar, such as 0000-00-00.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Final

from fauna.link.exceptions import DataError
from fauna.link.value_types import ValueType

_DECIMAL128_DIGITS: Final = 38
_DECIMAL256_DIGITS: Final = 76
_ARROW: Final = {"date": "date32", "datetime": "timestamp[us]", "duration": "duration[us]", "text": "string", "bytes": "binary"}
_PANDAS: Final = {
    "int64": "int64", "uint64": "uint64", "float32": "float32", "float64": "float64", "datetime": "datetime64[us]",
    "duration": "timedelta64[us]", "text": "str",
}  # fmt: skip
_NULLABLE: Final = {"int64": "Int64", "uint64": "UInt64"}  # NumPy's integers have no missing value

type Values = Sequence[Sequence[Any]]


def import_pyarrow() -> Any:
    """Return the module; raise ImportError with advice if the extra is not installed."""
    try:
        import pyarrow
    except ModuleNotFoundError as missing:
        raise ImportError("this needs pyarrow: pip install 'faunasql[arrow]'", name="pyarrow") from missing
    return pyarrow


def data_frame(names: Sequence[str], types: Sequence[ValueType], rows: Values) -> Any:
    """Return the rows as a pandas DataFrame."""
    import pandas

    def series(kind: ValueType, values: list[Any]) -> Any:
        is_nullable = kind.name in _NULLABLE and None in values
        return pandas.Series(values, dtype=(_NULLABLE if is_nullable else _PANDAS).get(kind.name, object))

    columns = [series(*column) for column in _columns(types, rows)]
    return pandas.DataFrame(dict(zip(names, columns, strict=True)), copy=False)


def arrow_table(names: Sequence[str], types: Sequence[ValueType], rows: Values) -> Any:
    """Return the rows as a pyarrow Table."""
    pyarrow = import_pyarrow()
    arrays = [pyarrow.array(values, _arrow_type(kind, values)) for kind, values in _columns(types, rows)]
    return pyarrow.Table.from_arrays(arrays, names=list(names))


def arrow_reader(names: Sequence[str], types: Sequence[ValueType], first: Values, batches: Iterable[Values]) -> Any:
    """Return a RecordBatchReader that reads `batches` on demand. Its schema is that of the rows `first`."""
    pyarrow = import_pyarrow()
    schema = pyarrow.schema(zip(names, [_arrow_type(*column) for column in _columns(types, first)], strict=True))

    def array(field: Any, kind: ValueType, values: list[Any]) -> Any:
        if field.type == pyarrow.string() and kind.name != "text":
            values = _as_text(values)
        try:
            return pyarrow.array(values, field.type)
        except pyarrow.ArrowInvalid, pyarrow.ArrowTypeError:
            raise DataError(
                0, f"column {field.name!r} has a value that does not fit {field.type}, the type of the stream's first rows; "
                   "CAST it in the query, or use query() instead of stream()",
            ) from None  # fmt: skip

    def converted() -> Iterator[Any]:
        for rows in batches:
            arrays = [array(field, *column) for field, column in zip(schema, _columns(types, rows), strict=True)]
            yield from pyarrow.Table.from_arrays(arrays, schema=schema).to_batches()

    return pyarrow.RecordBatchReader.from_batches(schema, converted())


def _columns(types: Sequence[ValueType], rows: Values) -> Iterator[tuple[ValueType, list[Any]]]:
    """Yield the type and the values of each column."""
    flat = [value for row in rows for value in row]  # several times faster than zip(*rows), which makes an iterator per row
    for place, kind in enumerate(types):
        values = flat[place :: len(types)]
        if kind.name in ("date", "datetime") and str in set(map(type, values)):
            kind, values = ValueType("text"), _as_text(values)
        yield kind, values


def _as_text(values: list[Any]) -> list[str | None]:
    return [None if value is None else str(value) for value in values]


def _arrow_type(kind: ValueType, values: list[Any]) -> Any:
    pyarrow = import_pyarrow()
    if kind.name != "decimal":
        return pyarrow.type_for_alias(_ARROW.get(kind.name, kind.name))
    digits = kind.precision
    if not digits:  # Polars and DuckDB cannot read 256 bits, so these are used only for values that need them
        needed = max([value.adjusted() + 1 for value in values if value], default=0) + kind.scale
        digits = _DECIMAL128_DIGITS if needed <= _DECIMAL128_DIGITS else _DECIMAL256_DIGITS
    return (pyarrow.decimal128 if digits <= _DECIMAL128_DIGITS else pyarrow.decimal256)(digits, kind.scale)
