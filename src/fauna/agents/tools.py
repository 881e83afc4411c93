"""The tools of an agent. Their docstrings are the descriptions that the agent reads. Thread-safe."""

from __future__ import annotations

import secrets
import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager
from datetime import datetime
from itertools import zip_longest
from typing import Any, Final, Literal

from fauna.agents import writes
from fauna.agents.bounds import Bounds, Budget
from fauna.agents.outcomes import ChangedRow
from fauna.agents.statements import Refused, must_be_query, must_be_write
from fauna.bounded_cache import BoundedCache
from fauna.catalog.literals import quote_name
from fauna.catalog.schema import MASK
from fauna.client import undo
from fauna.client.moments import typed_time
from fauna.client.row_lines import changed_columns
from fauna.database import Database
from fauna.link.exceptions import Error
from fauna.link.interface import Link, rows_of

type Document = dict[str, Any]
PREVIEW_S: Final = 600
_PREVIEWS_MAX: Final = 100
_DEFINITIONS_MAX: Final = 10
_DENIED: Final = (1142, 1143)
_MATCHING: Final = """
    SELECT DISTINCT TABLE_SCHEMA, TABLE_NAME FROM information_schema.COLUMNS
    WHERE TABLE_SCHEMA NOT IN ('information_schema', 'performance_schema', 'mysql', 'sys', 'fauna')
      AND LOCATE(LOWER(%s), LOWER(CONCAT(TABLE_SCHEMA, '.', TABLE_NAME, '.', COLUMN_NAME, ' ', COLUMN_COMMENT)))
    ORDER BY TABLE_SCHEMA <> IFNULL(DATABASE(), ''), TABLE_SCHEMA, TABLE_NAME LIMIT %s
"""


class Tools:
    """The tools on the database to which `connect` opens a new session."""

    def __init__(self, connect: Callable[[], Link], bounds: Bounds) -> None:
        self._connect, self._bounds = connect, bounds
        self._previews: BoundedCache[str, list[tuple[float, writes.Write | undo.UndoPreview]]] = BoundedCache(_PREVIEWS_MAX)

    @contextmanager
    def _session(self, *, reads_only: bool = False) -> Iterator[Link]:
        with closing(self._connect()) as link:
            own_s = float(rows_of(link.run("SELECT @@max_statement_time LIMIT 1")).scalar())  # the account may have less
            link.run(f"SET autocommit = 1, completion_type = 0, max_statement_time = {min(own_s or 1e9, self._bounds.seconds):f}")
            if reads_only:
                link.run("START TRANSACTION READ ONLY")
                link.run("CALL fauna.confine()")
            yield link

    # ── reading ──

    def search_schema(self, text: str = "") -> Document:
        """Find the tables and views with `text` in their name, or in a column's name or comment; all of them if it is empty.

        Returns their names, and the CREATE statements of the first ten.
        """
        budget = Budget(self._bounds)
        with self._session(reads_only=True) as link:
            found = rows_of(link.run(_MATCHING, (text, self._bounds.rows + 1)))
            names = budget.take([f"{database}.{name}" for database, name in found])
            definitions = budget.take(_definition(link, *each) for each in found[:_DEFINITIONS_MAX])
        return {"tables": names, "definitions": definitions, "truncated": budget.is_cut}

    def query(self, sql: str) -> Document:
        """Run one SELECT, SHOW, DESCRIBE or EXPLAIN, in MySQL's dialect. `truncated` says that rows were left out.

        To read the past, write `FROM t FOR SYSTEM_TIME AS OF NOW() - INTERVAL 1 HOUR`.
        """
        budget = Budget(self._bounds)
        with self._session(reads_only=True) as link:
            must_be_query(sql, _sql_mode(link))
            link.run(f"SET sql_select_limit = {self._bounds.rows + 1}")
            answer = link.run(sql, stream=True)
            [columns] = budget.take([answer.shape.names if answer.shape else ()]) or [[]]
            rows = budget.take(answer.rows)
            if not budget.is_cut:
                answer.raise_pending_error()
        return {"columns": columns, "rows": rows, "truncated": budget.is_cut}

    def history(
        self, table: str | None = None, key: list[str | int] | None = None, since: str | None = None, limit: int = 20
    ) -> Document:
        """List the latest commits with their ids, newest first, optionally of one `table`.

        With the primary `key` of a row of that table, list the row's versions instead.
        `since` is a UTC time, or an age such as 15m, 2h or 1d.
        """
        budget = Budget(self._bounds)
        with self._session() as link:
            if key is None:
                first = _time(since) if since else None
                found = Database(link).commits(min(limit, self._bounds.rows + 1), table=table, since=first)
                return {"commits": budget.take(found), "truncated": budget.is_cut}
            if table is None or since is not None:
                raise Refused("key needs a table, and cannot be combined with since")
            rows = Database(link).history(table, *key)
        versions = budget.take(dict(zip(rows.columns, row, strict=True)) for row in rows[: max(limit, 0)])
        return {"versions": versions, "truncated": len(versions) < len(rows)}

    # ── writing ──

    def preview_write(self, sql: str) -> Document:
        """Show the rows that one INSERT, REPLACE, UPDATE or DELETE would change, also through triggers and foreign keys.

        Nothing is changed until the returned `preview_id` is passed to apply. Check the counts in `tables` first. Columns listed
        as `generated`, such as AUTO_INCREMENT or UUID(), get other values when the write is applied.
        """
        with self._session() as link:
            must_be_write(sql, _sql_mode(link))
            write, rows = writes.preview(link, sql)
        return {"preview_id": self._kept(write), **self._described(write, rows)}

    def preview_undo(self, commit: str, on_conflict: Literal["skip", "overwrite"] | None = None) -> Document:
        """Show what undoing a commit would change; history and apply return the ids. Pass the `preview_id` to apply.

        If values have changed again since that commit, there is no `preview_id` unless `on_conflict` says whether to keep
        the later values (skip) or to replace them (overwrite).
        """
        budget = Budget(self._bounds)
        with self._session() as link:
            found = undo.preview(link, commit, on_conflict, self._bounds.rows + 1)
        return {
            "preview_id": found.digest and self._kept(found), "rows": found.rows, "conflicts": found.conflicts,
            "tables": budget.take(found.tables), "changes": budget.take(found.listed), "truncated": budget.is_cut,
        }  # fmt: skip

    def apply(self, preview_id: str) -> Document:
        """Commit a previewed write or undo, and return the id of the `commit`, which preview_undo takes.

        Fails without changing anything if the outcome would differ from the preview. A preview is valid once, for ten minutes.
        """
        try:
            made_s, previewed = (self._previews.get(preview_id) or []).pop()
        except IndexError:
            raise Refused("this preview is unknown, or has been used; preview the change again") from None
        if time.monotonic() - made_s > PREVIEW_S:
            raise Refused("this preview has expired; preview the change again")
        with self._session() as link:
            if isinstance(previewed, undo.UndoPreview):
                return {
                    "commit": undo.undo(link, previewed.commit, previewed.on_conflict, previewed.digest),
                    "rows": previewed.rows,
                }
            commit, rows = writes.apply(link, previewed)
        return {"commit": commit, **self._described(previewed, rows)}

    def fork(self, database: str, to: str, as_of: str | None = None) -> Document:
        """Copy a database with its definitions and rows to the new database `to`, for experiments. Undoing the `commit` drops it.

        `as_of` copies an earlier state: a UTC time, or an age such as 15m, 2h or 1d.
        """
        past = f" AS OF TIMESTAMP '{_time(as_of).isoformat(' ')}'" if as_of else ""
        with self._session() as link:
            link.run(f"FORK DATABASE {quote_name(database)} TO {quote_name(to)}{past}")
            return {"database": to, "commit": undo.last_commit(link)}

    def _kept(self, previewed: writes.Write | undo.UndoPreview) -> str:
        """Keep a preview in a list, from which only one of two concurrent calls can take it."""
        name = secrets.token_hex(6)
        self._previews.put(name, [(time.monotonic(), previewed)])
        return name

    def _described(self, write: writes.Write, rows: Sequence[ChangedRow]) -> Document:
        budget = Budget(self._bounds)
        tables = [
            {"table": table, "op": op, "rows": count, "generated": sorted(write.generated.get((table, op), ()))}
            for (table, op), count in sorted(Counter([(row.table, row.op) for row in rows]).items())
        ]
        counts, changes = budget.take(tables), budget.take(map(_change, _in_turn(rows)))
        return {"rows": len(rows), "tables": counts, "changes": changes, "truncated": budget.is_cut}


def _sql_mode(link: Link) -> str:
    return str(rows_of(link.run("SELECT @@sql_mode LIMIT 1")).scalar())


def _time(text: str) -> datetime:
    try:
        return typed_time(text)
    except ValueError as problem:
        raise Refused(str(problem)) from None


def _definition(link: Link, database: str, name: str) -> str:
    try:
        return str(rows_of(link.run(f"SHOW CREATE TABLE {quote_name(database, name)}"))[0][1])
    except Error as problem:
        if problem.errno not in _DENIED:
            raise
    columns = rows_of(link.run(f"SHOW COLUMNS FROM {quote_name(database, name)}"))
    return f"{quote_name(name)} ({', '.join([f'{quote_name(column)} {sql_type}' for column, sql_type, *_ in columns])})"


def _in_turn(rows: Sequence[ChangedRow]) -> Iterator[ChangedRow]:
    """Alternate between the tables and ops, so that a shortened list still has a trigger's or a cascade's rows."""
    groups: dict[tuple[str, str], list[ChangedRow]] = {}
    for row in rows:
        groups.setdefault((row.table, row.op), []).append(row)
    return (row for turn in zip_longest(*groups.values()) for row in turn if row is not None)


def _change(row: ChangedRow) -> Document:
    """Describe a row. Of an update by key, only the changed columns are shown."""
    before, after = row.before, row.after
    if before is not None and after is not None and row.key is not None:
        names = changed_columns(before, after) or [name for name, value in after.items() if value == MASK]  # a new hash
        before, after = {name: before[name] for name in names}, {name: after[name] for name in names}
    return {name: value for name, value in row._replace(before=before, after=after)._asdict().items() if value is not None}
