"""The differences between two databases, or one database at two times, for the SDK and `faunadb diff`.

Both sides are streamed into a scratch database on disk and compared there, so memory does not depend on their size. Rows are
matched by primary key where both sides have the same one, and otherwise by all their values, of which each copy counts. Only the
columns that both sides have are compared, by exact value.
"""

from __future__ import annotations

import marshal
from collections.abc import Callable, Generator, Iterator, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass
from itertools import groupby
from operator import itemgetter
from typing import Any, Final

from fauna.catalog.literals import quote_name
from fauna.client.definitions import Definitions, Side, TableShape
from fauna.link.display import sql_text
from fauna.link.interface import Link
from fauna.shard.sqlite_files import connect_to_scratch

_OLD, _NEW = -1, 1
_CANONICAL: Final = 2  # marshal's later versions encode equal values differently
_MARSHALLED: Final = frozenset({type(None), int, float, str, bytes})
_INTEGERS: Final = range(-(1 << 63), 1 << 63)
_SCRATCH: Final = """
    BEGIN;
    CREATE TEMP TABLE seen (key BLOB, shared BLOB, own BLOB, side INTEGER);
    CREATE TEMP TABLE found (tbl INTEGER, place, key BLOB, shared BLOB, own BLOB, copies INTEGER);
"""


@dataclass(frozen=True, slots=True)
class Difference:
    """One difference. `change` is 'added', 'removed' or 'changed', and the side that lacks the thing is None.

    kind      'row', or the kind of a definition: 'table', 'view', 'sequence', 'trigger', 'procedure', 'function' or 'event'
    name      the object's name; for a row, its table's
    key       a row's primary key, if rows are matched by it
    old, new  the CREATE statement, or the row by column. Decimals, dates and times are text, and a TIMESTAMP is in UTC
    """

    kind: str
    name: str
    change: str
    key: dict[str, Any] | None
    old: str | dict[str, Any] | None
    new: str | dict[str, Any] | None


@dataclass(frozen=True, slots=True)
class _Compared:
    """The columns of a table's comparison: `shared` begins with the `key`, and `own` has each side's other columns."""

    name: str
    key: tuple[str, ...]
    shared: tuple[str, ...]
    own: dict[int, tuple[str, ...]]


def _unreported(table: str | None) -> None: ...


def differences(
    link: Link, old: Side, new: Side, tables: Sequence[str], *, rows: bool, progress: Callable[[str | None], None] = _unreported
) -> Generator[Difference]:
    """Yield the differences of definitions, and then those of rows. The link is free again before the first one.

    tables    only these tables and views
    progress  is called with the name of each table before it is read, and with None after the last
    """
    with closing(connect_to_scratch()) as connection:
        scratch: Any = connection
        scratch.execute(_SCRATCH)
        compared: list[_Compared] = []
        with _one_snapshot(link):
            was, now = Definitions.of_both(link, old, new, tables)
            for name in sorted({*was.tables, *now.tables}) if rows else ():
                progress(name)
                compared.append(_compared(name, was.tables.get(name), now.tables.get(name)))
                for sign, side in ((_OLD, old), (_NEW, new)):
                    if sign in compared[-1].own:
                        _load(scratch, link, side, sign, compared[-1])
                _keep_differing(scratch, len(compared) - 1, is_keyed=bool(compared[-1].key))
        progress(None)
        for kind, name in sorted({*was.texts, *now.texts}):
            before, after = was.texts.get((kind, name)), now.texts.get((kind, name))
            if before != after:
                yield Difference(kind, name, _change(before, after), None, before, after)
        found = scratch.execute("SELECT tbl, key, shared, own, copies FROM found ORDER BY tbl, place, key")
        for (number, _), versions in groupby(found, itemgetter(0, 1)):
            yield from _of_rows(compared[number], versions)


@contextmanager
def _one_snapshot(link: Link) -> Iterator[None]:
    """Read the present at one instant, or as the open transaction sees it."""
    if link.in_transaction:
        yield
        return
    link.run("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ")
    link.run("START TRANSACTION READ ONLY")
    try:
        yield
    finally:
        if link.open:
            link.run("ROLLBACK")


def _compared(name: str, old: TableShape | None, new: TableShape | None) -> _Compared:
    sides = {sign: shape for sign, shape in ((_OLD, old), (_NEW, new)) if shape is not None}
    first, last = sides.get(_OLD, new), sides.get(_NEW, old)
    assert first is not None and last is not None
    both = {column.lower() for column in first.columns} & {column.lower() for column in last.columns}
    key = last.key if {column.lower() for column in first.key} == {column.lower() for column in last.key} else ()
    shared = (*key, *[column for column in last.columns if column.lower() in both and column not in key])
    own = {sign: tuple([column for column in shape.columns if column.lower() not in both]) for sign, shape in sides.items()}
    return _Compared(name, key, shared, own)


def _load(scratch: Any, link: Link, side: Side, sign: int, table: _Compared) -> None:
    columns = ", ".join(map(quote_name, (*table.shared, *table.own[sign])))
    keys, shared, dumps = len(table.key), len(table.shared), marshal.dumps

    def encoded(row: Sequence[Any]) -> tuple[bytes, bytes, bytes, int]:
        values = [value if type(value) in _MARSHALLED else sql_text(value) for value in row]
        return dumps(values[:keys], _CANONICAL), dumps(values[keys:shared], _CANONICAL), dumps(values[shared:], _CANONICAL), sign

    answer = link.run(side.statement(f"SELECT {columns} FROM {quote_name(side.database, table.name)}"), stream=True)
    with closing(answer):
        scratch.executemany("INSERT INTO seen VALUES (?, ?, ?, ?)", map(encoded, answer.rows))
    answer.raise_pending_error()


def _keep_differing(scratch: Any, number: int, *, is_keyed: bool) -> None:
    def kept() -> Iterator[tuple[Any, ...]]:
        for key, shared, was, now, copies in scratch.execute(
            "SELECT key, shared, min(iif(side < 0, own, NULL)), min(iif(side > 0, own, NULL)), sum(side) FROM seen "
            "GROUP BY key, shared HAVING sum(side) <> 0"
        ):
            first = next(iter(marshal.loads(key if is_keyed else shared)), None)
            place = None if type(first) is int and first not in _INTEGERS else first
            yield number, place, key if is_keyed else shared, shared, was if copies < 0 else now, copies

    scratch.executemany("INSERT INTO found VALUES (?, ?, ?, ?, ?, ?)", kept())
    scratch.execute("DELETE FROM seen")


def _of_rows(table: _Compared, versions: Iterator[tuple[int, bytes, bytes, bytes, int]]) -> Iterator[Difference]:
    """Yield the differences of one key. A table without a key has one version here, with any number of copies."""
    sides: dict[int, dict[str, Any]] = {}
    key: list[Any] = []
    for _, encoded_key, shared, own, copies in versions:
        sign, key = _OLD if copies < 0 else _NEW, marshal.loads(encoded_key) if table.key else []
        values = (*key, *marshal.loads(shared), *marshal.loads(own))
        row = dict(zip((*table.shared, *table.own[sign]), values, strict=True))
        if sign in sides:  # masked key columns make different rows alike
            yield _row(table, key, {sign: sides[sign]})
        sides[sign] = row
        for _ in range(abs(copies) - 1):
            yield _row(table, key, {sign: row})
    yield _row(table, key, sides)


def _row(table: _Compared, key: Sequence[Any], sides: dict[int, dict[str, Any]]) -> Difference:
    old, new = sides.get(_OLD), sides.get(_NEW)
    return Difference("row", table.name, _change(old, new), dict(zip(table.key, key, strict=True)) or None, old, new)


def _change(old: object, new: object) -> str:
    return "added" if old is None else "removed" if new is None else "changed"
