"""The printer of statement results in the selected style."""

from __future__ import annotations

import json
import time
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from typing import Any, Final

from fauna.client.csv_output import comma_separated
from fauna.client.shell import plain
from fauna.client.shell.options import Options
from fauna.client.shell.output import Output
from fauna.client.statements import Piece
from fauna.client.tables import table, vertical
from fauna.link.display import sql_text
from fauna.link.interface import Answer, Shape
from fauna.link.row import unique_names
from fauna.printable import printable_json, printable_lines

_ON_SCREEN: Final = {"table": table, "vertical": vertical}


class Printer:
    """The printer of results. `wants_all` says that it needs all rows of a result at once."""

    def __init__(self, options: Options, output: Output) -> None:
        self._options = options
        self._output = output
        self._documents: list[dict[str, Any]] = []

    @property
    def wants_all(self) -> bool:
        return self._options.chatty or self._options.style in ("table", "json")

    def show(self, answer: Answer, piece: Piece, begun: float) -> None:
        """Print a result. `begun` is the `time.perf_counter` value at which the statement was sent."""
        if self._options.style == "json":
            self._documents.append(_document(answer))
            return
        taken = time.perf_counter() - begun
        if answer.shape is None:
            self._say(f"Query OK, {_rows(answer.affected_rows)} affected", answer, taken)
            return
        rows = _Counted(answer.rows)
        texts = self._texts(answer.shape, rows, piece)
        self._output.show(map(printable_lines, texts) if self._options.screen and not self._options.look.raw else texts)
        self._say(f"{_rows(rows.count)} in set" if rows.count else "Empty set", answer, taken)

    def _texts(self, shape: Shape, rows: _Counted, piece: Piece) -> Iterator[str]:
        options = self._options
        style = "vertical" if piece.vertical else options.style
        if style == "csv":
            return (line + "\n" for line in comma_separated(shape, rows, header=options.look.header))
        if options.screen and style in _ON_SCREEN:
            listed = list(rows)
            return (line + "\n" for line in _ON_SCREEN[style](shape, listed, header=options.look.header) if listed)
        return plain.FORMATS[style](shape, rows, options.look, piece)

    def _say(self, text: str, answer: Answer, taken: float) -> None:
        if not self._options.counts:
            return
        warned = f", {answer.warnings} {'warning' if answer.warnings == 1 else 'warnings'}" if answer.warnings else ""
        self._output.say(text + warned + (f" ({taken:.3f} sec)" if self._options.times else ""))
        if answer.info and answer.shape is None:
            self._output.say(answer.info)
        self._output.say("")

    def speaks(self, charset: str) -> None:
        """Set the character set of later results."""
        self._options.look = replace(self._options.look, charset=charset)

    def finish(self) -> None:
        """Write the output that is buffered until the end (the JSON document)."""
        if self._options.style == "json":
            self._output.say(printable_json(json.dumps(self._documents, ensure_ascii=False, indent=1, default=str)))


class _Counted:
    """Rows that are counted as they are read."""

    def __init__(self, rows: Iterable[Sequence[Any]]) -> None:
        self._rows = rows
        self.count = 0

    def __iter__(self) -> Iterator[Sequence[Any]]:
        for row in self._rows:
            self.count += 1
            yield row


def _rows(count: int) -> str:
    return f"{count} {'row' if count == 1 else 'rows'}"


def _document(answer: Answer) -> dict[str, Any]:
    if answer.shape is None:
        return {"affected_rows": answer.affected_rows, "insert_id": answer.insert_id, "warnings": answer.warnings}
    names = unique_names(answer.shape.names)
    rows = [dict(zip(names, map(_json_value, row), strict=True)) for row in answer.rows]
    return {"columns": list(names), "rows": rows, "warnings": answer.warnings}


def _json_value(value: Any) -> Any:
    """Convert a value for JSON: DECIMAL, dates and times become text, so that nothing is rounded, and bytes become 0x…"""
    if value is None or isinstance(value, (bool, int, float, str)):
        return value
    return "0x" + value.hex().upper() if isinstance(value, bytes) else sql_text(value)
