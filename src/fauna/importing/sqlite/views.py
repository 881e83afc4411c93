"""The views of an SQLite file.  The same text can mean something else in MySQL, so a view is kept only if its rows are equal."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Sequence
from decimal import Decimal
from functools import partial
from typing import Any, Final

from fauna.catalog.literals import quote_name, sqlite_name
from fauna.foreign.creation import run_in_dependency_order
from fauna.importing.files import dates
from fauna.importing.literals import family
from fauna.importing.report import Report
from fauna.importing.server.checksums import row_hash
from fauna.importing.sqlite import expressions
from fauna.importing.sqlite.reader import SqliteFile
from fauna.importing.sqlite.schema import run_in_dialect
from fauna.link.exceptions import Error
from fauna.link.interface import Link

ROWS_MAX: Final = 1_000_000
_STEPS_MAX: Final = 200_000_000
_DIGITS: Final = 12  # of floating-point numbers, whose sums depend on the order of rows
_CLOCK: Final = re.compile(r"\bCURRENT_(?:TIMESTAMP|DATE|TIME)\b", re.IGNORECASE)


class _NotComparable(Exception):
    """SQLite's rows are not available; the message says why."""


def create(link: Link, file: SqliteFile, report: Report) -> None:
    """Create the views, once the tables have their rows."""
    views = {name: str(sql) for kind, name, _, sql in file.objects if kind == "view"}
    failed = run_in_dependency_order(views, partial(run_in_dialect, link))
    kept = [name for name in views if name not in failed]
    doubts: dict[str, str] = {}
    wrong: dict[str, str] = {}
    for name in kept:
        try:
            if why := _difference(link, file, name, views[name]):
                wrong[name] = why
        except _NotComparable as problem:
            doubts[name] = f"its rows were not compared, because {problem}"
    while wrong:
        link.run(f"DROP VIEW {', '.join(map(quote_name, wrong))}")
        failed |= wrong
        kept = [name for name in kept if name not in wrong]
        wrong = {name: "it reads a view that is left out" for name in kept if not _is_readable(link, name)}
    report.left_out += [f"the view {name}: {why}" for name, why in failed.items()]
    computing = []
    for name in kept:
        different = expressions.differences(views[name])
        if reasons := "; ".join(filter(None, [different and f"here {different}", doubts.get(name)])):
            report.notes.append(f"the view {name} may give different results than in SQLite: {reasons}")
        elif expressions.computes(views[name]):
            computing.append(name)
    if computing:
        report.notes.append(
            "these views return the same rows as in SQLite now, but may differ for future rows that mix strings, "
            f"numbers and dates: {', '.join(computing)}"
        )


def _is_readable(link: Link, name: str) -> bool:
    try:
        list(link.run(f"SELECT * FROM {quote_name(name)} LIMIT 0").rows)
    except Error:
        return False
    return True


def _difference(link: Link, file: SqliteFile, name: str, sql: str) -> str:
    """Return how the view's rows on the target differ from SQLite's, or ""."""
    if _CLOCK.search(sql):
        raise _NotComparable("the view depends on the current time")
    columns = link.run(
        "SELECT data_type FROM information_schema.columns WHERE table_schema = DATABASE() AND table_name = ? "
        "ORDER BY ordinal_position", (name,),
    )  # fmt: skip
    kinds = ["double" if str(row[0]) in ("double", "float") else family(str(row[0])) for row in columns.rows]
    source = _Checksums(kinds)
    if why := file.read_bounded(f"SELECT * FROM {sqlite_name(name)} LIMIT {ROWS_MAX + 1}", source.add, _STEPS_MAX):
        raise _NotComparable(why)
    if source.rows > ROWS_MAX:
        raise _NotComparable(f"the view has more than {ROWS_MAX:,} rows")
    target = _Checksums(kinds)
    try:
        target.add(link.run(f"SELECT * FROM {quote_name(name)} LIMIT {source.rows + 1}", stream=True, as_text=True).rows)
    except Error as problem:
        return problem.message
    if source.rows != target.rows:
        return f"it would have {'more' if target.rows > source.rows else 'fewer'} rows than the {source.rows:,} in SQLite"
    places = [str(place + 1) for place in sorted(source.sums | target.sums) if source.sums[place] != target.sums[place]]
    if not places and source.row_sum != target.row_sum:
        return "its values would be in other rows than in SQLite"
    return f"its values would differ from those in SQLite, in column {', '.join(places)}" if places else ""


class _Checksums:
    """The row count and a sum of hashes for each column and for whole rows, for values from either SQLite or the target."""

    def __init__(self, kinds: Sequence[str]) -> None:
        self.rows = self.row_sum = 0
        self.sums: Counter[int] = Counter()
        self._kinds = dict(enumerate(kinds))

    def add(self, rows: Iterable[Sequence[Any]]) -> None:
        for row in rows:
            self.rows += 1
            hashes = []
            for place, value in enumerate(row):
                found = None if value is None else _normalized(value, self._kinds.get(place, "text"))
                hashes.append(hash((found.encode() if isinstance(found, str) else found,)) % (1 << 61) + 1)
                self.sums[place] += hashes[-1]
            self.row_sum += row_hash(hashes)


def _normalized(value: Any, kind: str) -> str | bytes:
    """Return one spelling for the forms that a value has in SQLite and in a target column of this kind."""
    if isinstance(value, bytes):
        return value
    text = str(value)
    if kind in ("number", "double") and re.fullmatch(r"-?[0-9]+(?:\.[0-9]+)?(?:e[-+]?[0-9]{1,3})?", text):
        if kind == "double":
            return f"{float(text) + 0.0:.{_DIGITS}g}"
        number = Decimal(text)
        return str(int(number)) if number == int(number) else f"{round(float(text), _DIGITS) + 0.0:.{_DIGITS}g}"
    if kind == "date" and re.match(r"[0-9]{4}-", text) and (moment := dates.moment(text)) is not None:
        text = moment.literal("")
    elif kind == "time":
        text = dates.clock(text) or text
    if kind in ("date", "time"):
        return (text.rstrip("0").rstrip(".") if "." in text else text).removesuffix(" 00:00:00")
    return text
