"""CALL fauna.changes and CALL fauna.history: change streams and row versions for SQL clients.

    fauna.changes('position', limit, wait_ms [, 'db.table, db.table' [, until [, format]]])     position, event
    fauna.history('db.table', key, …)     op, row_start, row_end, transaction, user, and the columns of the table

`fauna.changes` returns at most `limit` events after the position.  If there are none, it waits up to `wait_ms` and then
returns one row with a NULL event and the position that it has reached.  The wait occupies no thread, and KILL ends it.  The
session keeps the stream open, so that a call with the returned position continues there.  Commits after the time `until` (UTC)
are not read.
"""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Final

from fauna.access.privileges import RequiredPrivilege
from fauna.catalog.schema import MASK, Column, Table
from fauna.catalog.sqlite.encrypted_columns import key_columns
from fauna.catalog.sqlite.row_versions import CURRENT
from fauna.changes.reader import ChangeReader
from fauna.clock import shown
from fauna.errors import error, unsupported
from fauna.result import Result
from fauna.session.audit import hooks
from fauna.session.privileges.check import must_hold
from fauna.sql.convert.timestamp import timestamp_from_utc
from fauna.sqltypes import CHARS, Kind, MustWait, ResultColumn, Row, SqlType, Stored, datetime_type, varchar
from fauna.ticket import TimedWait

if TYPE_CHECKING:
    from fauna.changes import row_history
    from fauna.session.state import State

Args = Sequence[tuple[SqlType, Stored]]
LIMIT_MAX: Final = 10_000
WAIT_MS_MAX: Final = 600_000
TABLES_MAX: Final = 64
_LONGTEXT: Final = SqlType(Kind.LONGTEXT, 4_294_967_295, collation="utf8mb4_general_ci")
_COLUMNS: Final = (ResultColumn("position", varchar(40), False), ResultColumn("event", _LONGTEXT))
_VERSION_COLUMNS: Final = (
    ResultColumn("op", varchar(6), False),
    ResultColumn("row_start", datetime_type(6), False),
    ResultColumn("row_end", datetime_type(6)),
    ResultColumn("transaction", varchar(128), False),
    ResultColumn("user", varchar(255), False),
)


class OpenStream:
    """A session's position in the change stream, kept between calls and while a call waits."""

    def __init__(self, reader: ChangeReader, begin: str | None, tables: Sequence[str]) -> None:
        self.reader = reader
        self._begin = begin
        self._tables = tables
        self._ticket: TimedWait | None = None
        self._deadline_s = 0.0

    def serves(self, begin: str | None, tables: Sequence[str]) -> bool:
        """Return whether the stream is at the call's position: it belongs to that call, or the previous call ended there."""
        return self._tables == tables and self._begin == begin and (begin is not None or self._ticket is not None)

    def read(self, session: State, limit: int, wait_ms: int) -> list[Row]:
        """Return the next events; raise MustWait to be called again when there may be some."""
        ticket, self._ticket = self._ticket, None
        if ticket is None:
            self._deadline_s = time.monotonic() + wait_ms / 1000
            self.reader.requested = self._begin or self.reader.requested
        else:
            ticket.complete()
            ticket.check()
        while True:
            events = self.reader.fetch(limit)
            if events:
                self._begin = events[-1].position
                return [(event.position, event.json) for event in events]
            reason = session.watch.stop_reason()
            if reason is not None:
                raise reason
            if self.reader.is_behind:
                continue
            if time.monotonic() >= self._deadline_s:
                self._begin = self.reader.position
                return [(self._begin, None)]
            self._ticket = ticket = self.reader.next_commit(self._deadline_s)
            session.watch.stop_waiting = ticket.interrupt
            raise MustWait(ticket)

    def close(self) -> None:
        if self._ticket is not None:
            self._ticket.complete()
        self.reader.close()


def changes(session: State, args: Args) -> Result:
    """Run CALL fauna.changes."""
    from fauna.access.change_stream_privileges import required_for_stream
    from fauna.changes import debezium, position
    from fauna.session.evaluation import plain_value
    from fauna.session.privileges.row_visibility import RowVisibility

    if not 3 <= len(args) <= 6:
        raise error("SP_WRONG_NO_OF_ARGS", "PROCEDURE", "fauna.changes", "3 to 6", len(args))
    begin = plain_value(*args[0])
    begin = None if begin is None else text_argument(begin)
    limit = _number("limit", plain_value(*args[1]), 1, LIMIT_MAX)
    wait_ms = _number("wait_ms", plain_value(*args[2]), 0, WAIT_MS_MAX)
    tables = _tables(plain_value(*args[3]) if len(args) > 3 else None)
    until = plain_value(*args[4]) if len(args) > 4 else None
    until_us = None if until is None else position.parse_time(text_argument(until))
    named = plain_value(*args[5]) if len(args) > 5 else None
    as_debezium = debezium.is_requested(None if named is None else text_argument(named))
    must_hold(session, required_for_stream(tables))
    session.transactions.must_open_tables()  # otherwise only the check of a row would fail, and reveal a hidden one
    stream = session.calls.stream
    if not isinstance(stream, OpenStream) or not stream.serves(begin, tables) or stream.reader.as_debezium != as_debezium:
        close(session)
        chain = session.instance.chain
        if chain is None:
            raise unsupported("fauna.changes in a database without a chain (the commit history that --chain on keeps)")
        reader = chain.changes.open(begin, tables, visible=RowVisibility(session).visible_part, as_debezium=as_debezium)
        session.calls.stream = stream = OpenStream(reader, begin, tables)
    elif not wait_ms:
        stream.reader.include_acknowledged()
    stream.reader.until_us = until_us
    try:
        rows = stream.read(session, limit, wait_ms)
    except MustWait:
        raise
    except BaseException:
        close(session)
        raise
    return Result(_COLUMNS, iter(rows), status=session.status, ready=True)


def close(session: State) -> None:
    """Close the session's change stream, if it has one."""
    stream, session.calls.stream = session.calls.stream, None
    if isinstance(stream, OpenStream):
        stream.close()


def _number(name: str, value: Stored, least: int, most: int) -> int:
    if isinstance(value, str) and value.strip().isdecimal():
        value = int(value)
    if not isinstance(value, int) or not least <= value <= most:
        raise error("UNKNOWN_ERROR", f"fauna.changes: {name} must be a number from {least} to {most}, not {value!r}")
    return value


def _tables(value: Stored) -> tuple[str, ...]:
    from fauna.catalog.table_arguments import listed_names

    if value is None:
        return ()
    names = tuple(dict.fromkeys(listed_names(text_argument(value))))
    if len(names) > TABLES_MAX:
        raise error("UNKNOWN_ERROR", f"fauna.changes takes at most {TABLES_MAX} tables, got {len(names)}")
    return names


def history(session: State, args: Args) -> Result:
    """Run CALL fauna.history."""
    from fauna.changes import row_history
    from fauna.changes.key_arguments import key_text

    if len(args) < 2:
        raise error("SP_WRONG_NO_OF_ARGS", "PROCEDURE", "fauna.history", "2 or more", len(args))
    schema, name = table_argument(session, args[0][1])
    hooks.read(session, schema, name)
    must_hold(session, (RequiredPrivilege("SELECT", schema, name),))
    session.transactions.must_open_tables()  # before any row is read: the error must not tell that a hidden row exists
    chain = session.instance.chain
    if chain is None:
        raise unsupported("fauna.history in a database without a chain (the commit history that --chain on keeps)")
    access = _HistoryAccess(session)
    secrets = row_history.Secrets(access.reveal, session.instance.secrets.find, access.today)
    zone = session.current_scope().settings.time_zone
    found = row_history.row_history(chain.shards(), chain.past, schema, name, args[1:], secrets, zone, session.watch)
    gaps = chain.past.gaps
    versions = [
        each for each in _seen(session, found)
        if each.table is None or not gaps.hides(each.table.id, each.row_start_us, each.row_end_us or CURRENT)
    ]  # fmt: skip
    if not versions:
        raise error("NO_SUCH_ROW", f"{schema}.{name}", key_text(args[1:]))
    chain.past.warn_of_gaps(found.table_ids)
    columns = (*_VERSION_COLUMNS, *[ResultColumn(name, sql_type) for name, sql_type in found.columns])
    rows: list[Row] = []
    for each in versions:
        values = [_local(value, sql_type, zone) for value, (_, sql_type) in zip(each.values, found.columns, strict=True)]
        end = None if each.row_end_us is None else timestamp_from_utc(shown(each.row_end_us), zone, 6)
        start = timestamp_from_utc(shown(each.row_start_us), zone, 6)
        rows.append((each.op, start, end, each.transaction, each.user, *values))
    return Result(columns, iter(rows), status=session.status, ready=True)


def _seen(session: State, found: row_history.RowHistory) -> Sequence[row_history.Version]:
    """Return the versions that row policies allow, and the deletions of those versions."""
    from fauna.session.privileges.row_visibility import RowVisibility

    visible, seen, before = RowVisibility(session), [], False
    for version in reversed(found.versions):
        before = before if version.table is None else visible.sees(version.table, version.stored, version.row_start_us)
        if before:
            seen.append(version)
    return seen[::-1]


class _HistoryAccess:
    """A check of a table's current privileges against the versions of a row."""

    def __init__(self, session: State) -> None:
        self._session = session
        self._now: Table

    def today(self, table: Table) -> Table:
        from fauna.session.privileges.row_visibility import must_read_past

        fate = must_read_past(self._session, table)
        self._now = fate.granted
        return fate.table

    def reveal(self, table: Table, column: Column, row: Mapping[str, Stored]) -> Stored:
        """Return a secret value as a SELECT gives it."""
        from fauna.catalog.past_columns import decrypt_place, protected_since

        session, now, stored = self._session, self._now, row[column.physical]
        if stored is None:
            return None
        is_password = protected_since(table, now).get(column.number) == "PASSWORD"
        if is_password or not session.security.may_decrypt(*decrypt_place(now, column.number)):
            if not session.variables.values["mask_secrets"]:
                raise error("SPECIFIC_ACCESS_DENIED", "DECRYPT")
            return MASK if column.sql_type.kind in CHARS else None
        if not column.is_encrypted:
            return stored
        key = [] if column.is_deterministic else [row[part.physical] for part in key_columns(table)]
        return session.instance.secrets.decrypt(stored, table.secret_name(column), *key)


def _local(value: Stored, sql_type: SqlType, zone: str) -> Stored:
    """Return the value as a SELECT in that time zone would."""
    if sql_type.kind is Kind.TIMESTAMP and isinstance(value, str):
        return timestamp_from_utc(value, zone, sql_type.scale)
    return value


def text_argument(value: Stored) -> str:
    """Return a procedure's argument as text.  After SET NAMES binary, a string arrives as bytes."""
    return value.decode("utf-8", "replace") if isinstance(value, bytes) else str(value)


def table_argument(session: State, value: Stored) -> tuple[str, str]:
    """Return the database and name of the table that a procedure's argument names."""
    from fauna.catalog.table_arguments import name_parts

    schema, name = name_parts(text_argument(value))
    schema = session.database if schema is None else schema
    if not schema:
        raise error("NO_DB")
    if not name:
        raise error("WRONG_TABLE_NAME", text_argument(value))
    return schema, name
