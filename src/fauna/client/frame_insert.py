"""`db.insert`: a data frame as multi-row INSERT statements, which the engine parses in C, embedded or in a server."""

from __future__ import annotations

import re
import sys
import threading
from bisect import bisect_right
from collections.abc import Iterable, Iterator
from itertools import chain, pairwise
from typing import Any, Final, NamedTuple

from fauna.catalog.literals import quote_name
from fauna.client.frame_literals import Column, python_values, row_texts
from fauna.client.queries import with_plain_values
from fauna.client.session_rules import SessionRules
from fauna.daemon_pool import DaemonPool
from fauna.link.exceptions import Error, ProgrammingError, error_of
from fauna.link.frames import import_pyarrow
from fauna.link.interface import Answer, Runner
from fauna.link.sql_text import name_parts

BATCH_ROWS: Final = 50_000  # converted to text at once
BATCH_BYTES: Final = 16 << 20
STATEMENT_BYTES: Final = 1 << 20  # far below max_allowed_packet
_END: Final[Any] = None
_AT_ROW: Final = re.compile(r"(?<= at row )\d+$")


class Frame(NamedTuple):
    """The column names of a frame, and its rows as batches of columns."""

    names: list[str]
    batches: Iterable[list[Column]]


class _InTurns:
    """A runner for two threads."""

    def __init__(self, runner: Runner) -> None:
        self._runner, self._turn = runner, threading.Lock()

    def run(self, sql: str, params: Any = None, *, stream: bool = False) -> Answer:
        with self._turn:
            return self._runner.run(sql, params, stream=stream)


def read_frame(frame: Any) -> Frame:
    """Return the parts of a pandas DataFrame, or of an object that has the Arrow stream protocol."""
    pandas = sys.modules.get("pandas")
    if pandas is not None and isinstance(frame, pandas.DataFrame):
        found = _of_pandas(frame)
    elif hasattr(frame, "__arrow_c_stream__"):
        found = _of_arrow(frame)
    else:
        raise ProgrammingError(
            0, f"insert() takes a pandas, Polars or Arrow table, not {type(frame).__name__}; for rows, use execute_many()"
        )
    if not found.names or not all(isinstance(name, str) for name in found.names):
        raise ProgrammingError(0, f"the frame's columns must be named after those of the table, but they are {found.names!r}")
    return found


def insert_frame(runner: Runner, table: str, names: list[str], batches: Iterable[list[Column]]) -> int:
    """Insert the rows, and return their number. The caller makes that atomic."""
    into = f"INSERT INTO {quote_name(*name_parts(table, 'table'))} ({', '.join(map(quote_name, names))})"
    runner, done = _InTurns(runner), 0
    rules = SessionRules(runner)
    with DaemonPool(1, "fauna-frame") as writer:  # Arrow writes the next batch's text while this one is inserted
        written = ((columns, writer.submit(row_texts, names, columns, rules)) for columns in batches)
        for (columns, texts), _ in pairwise(chain(written, [_END])):
            for count, sql, params in _statements(into, names, columns, texts.result(), rules):
                try:
                    runner.run(sql, params)
                except Error as problem:
                    raise _renumbered(problem, done) from None
                done += count
    if not done:  # wrong names are an error even then
        runner.run(f"{into} SELECT {', '.join(['NULL'] * len(names))} FROM DUAL WHERE FALSE")
    return done


def _statements(
    into: str, names: list[str], columns: list[Column], texts: Any, rules: SessionRules
) -> Iterator[tuple[int, str, Any]]:
    """Yield the number of rows, the text and the parameters of each statement of a batch."""
    _, offsets, data = texts.buffers()
    starts = memoryview(offsets).cast("q")[texts.offset : texts.offset + len(texts) + 1]
    at = 0
    while at < len(texts):
        end = bisect_right(starts, starts[at] + STATEMENT_BYTES) - 1
        if end > at:
            yield end - at, f"{into} VALUES {str(memoryview(data)[starts[at] : starts[end] - 1], 'utf-8')}", None
        else:  # a long row is smaller as parameters
            sql = f"{into.replace('%', '%%')} VALUES ({', '.join(['%s'] * len(names))})"
            yield 1, *with_plain_values(sql, [python_values(column[at : at + 1])[0] for column in columns], rules)
        at = max(end, at + 1)


def _renumbered(problem: Error, before: int) -> Error:
    """Make the row number in a message count from the start of the frame."""
    message = _AT_ROW.sub(lambda number: str(before + int(number[0])), problem.message)
    return problem if message == problem.message else error_of(problem.errno, message, problem.sqlstate)


def _of_arrow(frame: Any) -> Frame:
    pyarrow = import_pyarrow()
    try:
        reader = pyarrow.RecordBatchReader.from_stream(frame)
    except pyarrow.ArrowInvalid as problem:  # a single column
        raise ProgrammingError(0, f"insert() cannot read this {type(frame).__name__} as a table: {problem}") from None

    def batches() -> Iterator[list[Column]]:
        for batch in reader:
            for part in _parts(len(batch), batch.nbytes):
                yield batch[part].columns

    return Frame(reader.schema.names, batches())


def _of_pandas(frame: Any) -> Frame:
    """Read the named levels of the index, and the columns. Objects stay objects: Arrow would force one type on them."""
    pyarrow = import_pyarrow()
    levels = [(name, frame.index.get_level_values(level)) for level, name in enumerate(frame.index.names) if name is not None]
    named = [*[level for level in levels if level[0] not in frame.columns], *frame.items()]

    def column(name: str, values: Any) -> Column:
        if values.dtype.name == "category" and values.categories.dtype == object:
            values = values.astype(object)
        if values.dtype == object:
            missing = sys.modules["pandas"].isna(values).tolist()
            return [None if is_missing else value for value, is_missing in zip(values.tolist(), missing, strict=True)]
        try:
            array = pyarrow.array(values, from_pandas=True)
        except (pyarrow.ArrowException, TypeError) as problem:
            raise ProgrammingError(0, f"column {name!r} has the unsupported type {values.dtype}: {problem}") from None
        return array.combine_chunks() if isinstance(array, pyarrow.ChunkedArray) else array

    def batches() -> Iterator[list[Column]]:
        for part in _parts(len(frame), int(frame.memory_usage().sum())):
            yield [column(name, _sliced(values, part)) for name, values in named]

    return Frame([name for name, _ in named], batches())


def _sliced(values: Any, part: slice) -> Any:
    """Return a part of a pandas Series or Index, as a NumPy array or an extension array."""
    array = values.array[part]
    return array.to_numpy() if type(array).__name__ == "NumpyExtensionArray" else array


def _parts(rows: int, size: int) -> list[slice]:
    step = max(1, min(BATCH_ROWS, rows * BATCH_BYTES // max(size, 1)))
    return [slice(start, start + step) for start in range(0, rows, step)]
