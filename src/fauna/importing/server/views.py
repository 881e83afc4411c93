"""Comparison of imported views with the source server's, because one definition can give different rows on two servers."""

from __future__ import annotations

import contextlib
import json
import time
from collections import deque
from collections.abc import Iterator
from typing import Any, Final

from fauna.catalog.literals import quote_name
from fauna.exporting.snapshot import Column, Snapshot
from fauna.foreign import Tree
from fauna.importing.server.checksums import Checksums
from fauna.importing.target import value_of
from fauna.link.exceptions import Error
from fauna.link.interface import Link
from fauna.link.server_kind import is_mariadb
from fauna.parser.lexer import QUOTED

ROWS_MAX: Final = 100_000
_QUERY_S: Final = 5
_TOTAL_S: Final = 60
_DIGITS: Final = 12  # of floating-point numbers, whose sums depend on the order of rows
_UNREPEATABLE: Final = frozenset(
    """NEXTVAL LASTVAL SETVAL SLEEP RAND RANDOM_BYTES UUID UUID_SHORT NOW SYSDATE CURDATE CURTIME USER DATABASE
    CONNECTION_ID""".split()
)


def view_notes(link: Link, old: Snapshot, views: dict[str, str]) -> list[str]:
    """Report the views that differ or cannot be compared."""
    notes, deadline = [], time.monotonic() + _TOTAL_S
    skipped = _unrepeatable(old, views)
    if skipped:
        notes.append(
            "the rows of these views were not compared, because they use stored functions, sequences, other databases or "
            f"changing values such as the time: {', '.join(sorted(skipped))}"
        )
    with _time_limit(old.link), _time_limit(link), _default_mode(old.link), _default_mode(link):
        for name in sorted(views.keys() - skipped):
            late = time.monotonic() > deadline
            if note := f"its rows were not compared: other views took {_TOTAL_S} s" if late else _difference(link, old, name):
                notes.append(f"the view {name}: {note}")
    return notes


def _unrepeatable(old: Snapshot, views: dict[str, str]) -> set[str]:
    """Return the views that may change data or return other rows each time, and the views that read them.

    A read-only snapshot cannot protect the source instead: there MariaDB refuses to show a view that uses a sequence."""
    found: set[str] = set()
    more = {name for name, text in views.items() if _is_unrepeatable(Tree(text), old.database)}
    while more:
        found |= more
        more = {name for name in views.keys() - found if any(quote_name(other) in views[name] for other in more)}
    return found


def _is_unrepeatable(view: Tree, database: str) -> bool:
    for token in view.tokens:
        key, after = token.key, token.next
        is_changing = key in _UNREPEATABLE or key.startswith(("CURRENT_", "UTC_")) or key.endswith("_LOCK")
        # Servers print a stored function's name in backticks.  So they do a CTE's, whose column list is followed by "as (".
        is_stored = token.kind == QUOTED and not after.gap and (after.next.key, after.next.next.key) != ("AS", "(")
        if after.key == "(" and (is_changing or is_stored or key == "UNIX_TIMESTAMP" and not after.inner):
            return True
        while after.inner:
            after = after.inner[0]
        is_qualified = key in ("FROM", "JOIN") and token.up.prev.key not in ("EXTRACT", "TRIM") and after.next.key == "."
        if is_qualified and after.value != database:
            return True
    return False


def _difference(link: Link, old: Snapshot, name: str) -> str:
    try:
        columns = old.columns(name)
        if not columns:
            return "its rows were not compared: the source cannot read it; its definer or a table may be missing"
        theirs = _checksums(old.link, name, columns)
        if theirs.rows > ROWS_MAX:
            return f"its rows were not compared: it has more than {ROWS_MAX:,}"
        ours = _checksums(link, name, columns)
    except Error as problem:
        if not link.open:
            raise
        return f"its rows were not compared: {problem.message}"
    if ours.rows != theirs.rows:
        return f"it has {'more' if ours.rows > theirs.rows else 'fewer'} rows than the {theirs.rows:,} in the source"
    differing = ", ".join(column.name for column in ours.differing(theirs))
    return differing and f"the values of {differing} differ from those in the source"


@contextlib.contextmanager
def _between(link: Link, first: str, last: str) -> Iterator[None]:
    link.run(first)
    try:
        yield
    finally:
        if link.open:
            link.run(last)


def _time_limit(link: Link) -> contextlib.AbstractContextManager[None]:
    variable, limit = ("max_statement_time", _QUERY_S) if is_mariadb(link) else ("max_execution_time", _QUERY_S * 1000)
    try:
        before = value_of(link, f"SELECT @@{variable}")
    except Error:  # MySQL before 5.7 has no time limit
        return contextlib.nullcontext()
    return _between(link, f"SET {variable} = {limit}", f"SET {variable} = {before}")


def _default_mode(link: Link) -> contextlib.AbstractContextManager[None]:
    """Use the sql_mode that applications get, on which the results of a view depend."""
    return _between(link, "SET sql_mode = @@global.sql_mode", f"SET sql_mode = '{value_of(link, 'SELECT @@sql_mode') or ''}'")


def _checksums(link: Link, view: str, columns: list[Column]) -> Checksums:
    found, selected = Checksums(columns), ", ".join(column.selected for column in columns)
    answer = link.run(f"SELECT {selected} FROM {quote_name(view)} LIMIT {ROWS_MAX + 1}", stream=True, as_text=True)
    with contextlib.closing(answer):
        deque(found.passing(tuple(map(_normalized, row, columns, strict=False)) for row in answer.rows), maxlen=0)
    return found


def _normalized(value: Any, column: Column) -> Any:
    """Remove differences without meaning: the last digits of a DOUBLE, and the spacing and key order of JSON."""
    if value is None:
        return None
    try:
        if column.is_floating:
            return f"{float(value):.{_DIGITS}g}"
        return json.dumps(json.loads(value), sort_keys=True) if column.is_json else value
    except ValueError, RecursionError:
        return "nan" if column.is_floating else value
