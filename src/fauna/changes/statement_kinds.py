"""The kinds of statement in a commit, such as UPDATE or DROP TABLE.

The chain records effects and not statements, so the kinds name the effects: a REPLACE of an existing row is an UPDATE, and
a cascading DELETE is a DELETE in each table. Nothing but the commit's own blocks is read.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from typing import Final, NamedTuple

from fauna.bounded_cache import BoundedCache
from fauna.catalog.placement import SINGLE_SHARD
from fauna.catalog.schema import Table
from fauna.catalog.sqlite import store
from fauna.chain.encoding import (
    DELETE,
    INSERT,
    KINDS,
    RESET,
    RESHARDING,
    REWRITE,
    SCHEMA,
    UPDATE,
    Change,
    Header,
    decode_change,
    read_text,
)
from fauna.chain.table_names import ENTRIES
from fauna.changes.recopied_rows import without_recopied
from fauna.changes.table_definitions import TableDefinitions
from fauna.changes.transaction_events import table_changes
from fauna.shard.reading_blocks import Blocks

LARGE: Final = 1000
"""The number of changes from which a block's contents are cached."""
_OF_ROWS: Final = (INSERT, UPDATE, DELETE)
_NOUNS: Final = {
    "database": "DATABASE", "view": "VIEW", "sequence": "SEQUENCE", "procedure": "PROCEDURE", "function": "FUNCTION",
    "event": "EVENT", store.ACCOUNT: "USER", store.ROLE: "ROLE",
}  # fmt: skip


class Contents(NamedTuple):
    """A block's number of changes by physical table and kind of change, and its changes to the catalog."""

    counts: Counter[tuple[str, int]]
    entries: list[Change]


class ObjectChange(NamedTuple):
    """A change to a definition that is not a table's. `kind` is that of its catalog entry; a database has no `name`."""

    kind: str
    database: str
    name: str
    statement: str


class Kinds(NamedTuple):
    """The kinds of statement for each physical table, and for the other objects."""

    tables: dict[str, tuple[str, ...]]
    objects: list[ObjectChange]

    def text(self) -> str:
        return joined([*[each.statement for each in self.objects], *[kind for kinds in self.tables.values() for kind in kinds]])


_CONTENTS: Final[BoundedCache[bytes, Contents]] = BoundedCache(1024)
"""By the block's Merkle root."""


def joined(kinds: Iterable[str]) -> str:
    """Return the distinct kinds as one text, those of definitions first."""
    found = set(kinds)
    of_rows = [KINDS[kind] for kind in _OF_ROWS if KINDS[kind] in found]
    return ", ".join([*sorted(found.difference(of_rows)), *of_rows])


def contents_of(chain: Blocks, header: Header) -> Contents:
    found = _CONTENTS.get(header.root) if header.changes >= LARGE else None
    if found is None:
        read = partial(chain.changes_at, header.height)
        found = Contents(Counter(), [])
        for each in without_recopied(read) if header.schema == header.height else read():
            if each[0] != SCHEMA:
                name = read_text(each, 1)[0]
                found.counts[name, each[0]] += 1
                if name == ENTRIES and each[0] in _OF_ROWS and header.shard == SINGLE_SHARD:
                    found.entries.append(decode_change(each))
        if header.changes >= LARGE:
            _CONTENTS.put(header.root, found)
    return found


def moves_rows(headers: Sequence[Header]) -> bool:
    """Tell whether the server made this commit to move rows between shards."""
    return len(headers) > 1 and not headers[0].user or headers[0].user == RESHARDING


def kinds_of(headers: Sequence[Header], blocks: Iterable[Contents]) -> Kinds:
    """Return the kinds of statement in the commit that has these blocks."""
    changed: dict[str, set[int]] = {}
    was: dict[tuple[str, ...], str | None] = {}
    now: dict[tuple[str, ...], str | None] = {}
    for block in blocks:
        for name, kind in block.counts:
            if name[:1] == "t" and name[1:].isdigit():
                changed.setdefault(name, set()).add(kind)
        for change in block.entries:
            for row, is_after in ((change.row_before, False), (change.row_after, True)):
                if row is not None:
                    key = tuple(map(str, row[:3]))
                    was.setdefault(key, None if is_after else str(row[3]))
                    now[key] = str(row[3]) if is_after else None
    if moves_rows(headers):
        return Kinds({}, [])
    tables = {name: tuple([KINDS[kind] for kind in _OF_ROWS if kind in kinds]) for name, kinds in changed.items()}
    if not was and not any(RESET in kinds for kinds in changed.values()):
        return Kinds(tables, [])
    objects = [
        ObjectChange(key[0], key[1], key[2], f"{_verb(before, now[key])} {_NOUNS[key[0]]}")
        for key, before in was.items()
        if key[0] in _NOUNS and before != now[key]
    ]
    dropped = {each.database for each in objects if each.statement == "DROP DATABASE"}
    objects = [each for each in objects if each.kind == "database" or each.database not in dropped]
    return Kinds(tables | dict(_of_definitions(_tables(was), _tables(now), changed, dropped)), objects)


def _verb(before: object, after: object) -> str:
    return "CREATE" if before is None else "DROP" if after is None else "ALTER"


def _tables(entries: dict[tuple[str, ...], str | None]) -> TableDefinitions:
    """Load the tables without `origin`, which the first TRUNCATE sets."""
    found = [(schema, name, text) for (kind, schema, name), text in entries.items() if kind == "table" and text is not None]
    return TableDefinitions(
        {(schema, name): replace(store.load_table(schema, name, text), origin=0) for schema, name, text in found}
    )


def _of_definitions(
    before: TableDefinitions, after: TableDefinitions, changed: dict[str, set[int]], dropped: set[str]
) -> Iterator[tuple[str, tuple[str, ...]]]:
    """Yield the kinds of the tables that DDL has changed. Of two for one table, the later is right."""
    changes, emptied = table_changes(before, after)
    for name in [*[name for name, kinds in changed.items() if RESET in kinds], *[table.physical for table in emptied]]:
        yield name, ("ALTER TABLE" if changed.get(name, set()) & {INSERT, REWRITE} else "TRUNCATE TABLE",)
    yield from [(name, ()) for name in before.tables if name not in after.tables]
    for change in changes:
        table = change.table
        if change.before is not None and change.after is not None:
            yield table.physical, _alterations(change.before, change.after)
        elif change.after is None and table.schema in dropped:
            yield table.physical, ("DROP DATABASE",)
        else:
            yield table.physical, (f"{_verb(change.before, change.after)} TABLE",)


def _alterations(was: Table, now: Table) -> tuple[str, ...]:
    found = []
    if (was.schema, was.name) != (now.schema, now.name):
        found.append("RENAME TABLE")
    old, new = ({trigger.name for trigger in table.triggers} for table in (was, now))
    if old != new or (was.triggers != now.triggers and not found):
        found.append("DROP TRIGGER" if old - new else "CREATE TRIGGER")
    # A rename also rewrites the foreign keys that name the table, in it and in its children.
    has_same_keys = [key.columns for key in was.foreign_keys] == [key.columns for key in now.foreign_keys]
    keys = now.foreign_keys if has_same_keys else was.foreign_keys
    if replace(was, schema=now.schema, name=now.name, triggers=now.triggers, foreign_keys=keys) != now:
        found.append("ALTER TABLE")
    return tuple(found or ["RENAME TABLE" if _parents(was) != _parents(now) else "ALTER TABLE"])


def _parents(table: Table) -> list[tuple[str, str]]:
    return [(key.ref_schema, key.ref_table) for key in table.foreign_keys]
