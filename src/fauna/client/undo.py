"""Listing and undoing commits, for the SDK, `faunadb undo` and `faunadb mcp`: CALL fauna.commits and FLASHBACK TRANSACTION."""

from __future__ import annotations

import json
from dataclasses import dataclass
from datetime import UTC, date, datetime
from typing import Any, Final, Literal

from fauna.catalog.table_arguments import name_parts
from fauna.client.literals import literal
from fauna.client.moments import instant
from fauna.client.session_rules import SessionRules
from fauna.link.exceptions import ProgrammingError
from fauna.link.interface import Link, rows_of

type OnConflict = Literal["skip", "overwrite"] | None
type Values = dict[str, Any] | None
_PAGE: Final = 1000  # the limit of one CALL fauna.commits


@dataclass(frozen=True, slots=True)
class Changed:
    """A table or another object that a commit changed. `name` is None for a database."""

    database: str
    name: str | None
    statements: str
    rows: int


@dataclass(frozen=True, slots=True)
class Commit:
    """A commit, as far as the account may see it. `statements` are kinds, such as 'INSERT, UPDATE' or 'DROP TABLE'."""

    id: str
    time: datetime
    user: str
    statements: str
    rows: int
    changed: list[Changed]


@dataclass(frozen=True, slots=True)
class TableCounts:
    """The numbers of rows that an undo changes in one table."""

    database: str
    table: str
    inserts: int
    updates: int
    deletes: int
    conflicts: int


@dataclass(frozen=True, slots=True)
class Restored:
    """A row or a definition that an undo changes; `kind` is 'change', 'conflict' or 'definition'.

    expected  in a conflict, the row as the undone commit left it
    """

    kind: str
    database: str
    table: str | None
    op: str
    key: Values
    current: Values
    restored: Values
    expected: Values


@dataclass(frozen=True, slots=True)
class UndoPreview:
    """What an undo would do. `listed` may be a part of it. `digest` is None if conflicts prevent the undo."""

    commit: str
    on_conflict: OnConflict
    digest: str | None
    rows: int
    conflicts: int
    tables: list[TableCounts]
    listed: list[Restored]


def commits(
    link: Link, limit: int, database: str | None, table: str | None, user: str | None, since: str | date | None,
    until: str | date | None,
) -> list[Commit]:  # fmt: skip
    """Return the latest commits, newest first. `table` may be qualified by its database."""
    if limit < 1:
        raise ProgrammingError(0, f"the limit must be at least 1, not {limit}")
    if table is not None:
        named, table = name_parts(table)
        database = named or database
    first, last = (None if each is None else instant(link, each).isoformat() for each in (since, until))
    found: dict[tuple[datetime, str, str], list[Changed]] = {}
    while len(found) < limit:
        wanted = min(limit - len(found), _PAGE), database, table, user, first, last
        rows = rows_of(link.run("CALL fauna.commits(%s, %s, %s, %s, %s, %s)", wanted))
        for row in rows:
            if row["transaction"] is not None:
                changed = Changed(row["database"], row["table"], row["statements"], row["rows"])
                found.setdefault((row["time"], row["transaction"], row["user"]), []).append(changed)
        if rows[-1]["kind"] != "more":
            break
        last = rows[-1]["time"].isoformat()
    return [_commit(*header, changed) for header, changed in found.items()]


def _commit(time: datetime, name: str, user: str, changed: list[Changed]) -> Commit:
    kinds = dict.fromkeys(kind for each in changed for kind in each.statements.split(", ") if kind)
    return Commit(name, time.replace(tzinfo=UTC), user, ", ".join(kinds), sum(each.rows for each in changed), changed)


def preview(link: Link, commit: str, on_conflict: OnConflict, limit: int) -> UndoPreview:
    """Return what `undo` would do now, listing at most `limit` rows."""
    if limit < 0:
        raise ProgrammingError(0, f"the limit must not be negative, but is {limit}")
    total, *rows = rows_of(link.run(f"{_statement(link, commit, on_conflict)} DRY RUN LIMIT {limit:d}"))
    tables = [
        TableCounts(row["database"], row["table"], *[row[name] or 0 for name in ("inserts", "updates", "deletes", "conflicts")])
        for row in rows
        if row["kind"] == "table"
    ]
    listed = [
        Restored(
            row["kind"], row["database"], row["table"], row["op"],
            *[row[name] and json.loads(row[name]) for name in ("key", "current", "restored", "expected")],
        )
        for row in rows
        if row["kind"] != "table"
    ]  # fmt: skip
    return UndoPreview(commit, on_conflict, total["digest"], total["rows"], total["conflicts"], tables, listed)


def undo(link: Link, commit: str, on_conflict: OnConflict, expect: str | None) -> str | None:
    """Undo a commit. Return the id of the commit that this makes, or None if there was nothing to change."""
    statement = _statement(link, commit, on_conflict)
    before = last_commit(link)
    link.run(statement if expect is None else f"{statement} EXPECT {literal(expect, SessionRules(link))}")
    after = last_commit(link)
    return None if after == before else after


def last_commit(link: Link) -> str | None:
    found: str | None = rows_of(link.run("SELECT @@last_commit LIMIT 1")).scalar()
    return found


def _statement(link: Link, commit: str, on_conflict: OnConflict) -> str:
    if link.in_transaction:  # FLASHBACK would commit it
        raise ProgrammingError(0, "an undo cannot run inside a transaction; commit or roll back first")
    if not isinstance(commit, str):
        raise ProgrammingError(0, f"a commit is named by its id, such as '0:4711', not by {commit!r}")
    if on_conflict not in (None, "skip", "overwrite"):
        raise ProgrammingError(0, f"on_conflict must be 'skip', 'overwrite' or None, not {on_conflict!r}")
    clause = f" ON CONFLICT {on_conflict.upper()}" if on_conflict else ""
    return f"FLASHBACK TRANSACTION {literal(commit, SessionRules(link))}{clause}"
