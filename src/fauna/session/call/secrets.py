"""CALL fauna.shred, rotate_master_key and row_keys.

Shredding makes all past and present values of a row's ENCRYPTED columns unreadable; the row's existence remains provable.
"""

from __future__ import annotations

import contextlib
import itertools
from collections import defaultdict
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Final

from fauna.access.privileges import RequiredPrivilege
from fauna.access.secrets import key_lines
from fauna.access.secrets.master_key import find_master_key, master_key_of
from fauna.backup.row_keys import write_list
from fauna.catalog.lineage import lineage
from fauna.catalog.schema import Column, Table
from fauna.catalog.sqlite.row_versions import ROW_START
from fauna.changes.key_arguments import stored_key_part
from fauna.changes.row_history import Secrets, row_history
from fauna.errors import SqlError, StartError, error, unsupported
from fauna.result import Result
from fauna.rowstore.store import RowStore
from fauna.session.privileges.check import must_hold
from fauna.session.privileges.row_visibility import must_see_all
from fauna.sqltypes import BIGINT_TYPE, ResultColumn, SqlType, Stored, varchar

if TYPE_CHECKING:
    from fauna.session.state import State

_COLUMNS: Final = (
    ResultColumn("keys", BIGINT_TYPE, False),
    ResultColumn("list", varchar(1024), False),
    ResultColumn("problem", varchar(1024), False),
)
_ROTATED_COLUMNS: Final = (ResultColumn("keys", BIGINT_TYPE, False), ResultColumn("master_key", varchar(16), False))
_KEYS_COLUMNS: Final = (ResultColumn("line", varchar(1024), False), ResultColumn("shredded_us", BIGINT_TYPE))
_IN_BACKUPS: Final = "backups and binary logs written before now still contain the wrapped keys"
Args = Sequence[tuple[SqlType, Stored]]


def shred(session: State, args: Args) -> Result:
    """Destroy the keys of the row with this primary key.

    Return their number, and the location of the list of destroyed keys or the reason why it could not be written.
    """
    session.must_be_writable()
    session.transactions.must_be_ordinary()
    if len(args) < 2:
        raise error("SP_WRONG_NO_OF_ARGS", "PROCEDURE", "fauna.shred", "2 or more", len(args))
    table = _table(session, str(args[0][1]))
    columns = [column for column in table.columns if column.is_encrypted]
    if not columns:
        raise error("UNKNOWN_ERROR", f"{table.schema}.{table.name} has no ENCRYPTED column: there is no key to destroy")
    if session.instance.chain is None and session.remote is None:
        raise unsupported("fauna.shred in a database without a chain")
    if all(column.is_deterministic for column in columns):
        raise unsupported("fauna.shred of ENCRYPTED DETERMINISTIC columns, which have one key for all rows")
    instance = session.instance
    found = _find_row(session, table, args[1:])
    count = sum([instance.secrets.shred(str(origin), list(row.keys), row.values) for origin, row in found.items()])
    if not count:
        raise error("NO_ROW_KEY", f"{table.schema}.{table.name}", ", ".join([str(value) for _, value in args[1:]]))
    if instance.secrets.keys is None:  # a cluster has no list of destroyed keys
        return Result(_COLUMNS, iter([(count, "", _IN_BACKUPS)]), status=session.status, ready=True)
    rows: list[tuple[Stored, ...]] = []
    for folder in (str(instance.storage.directory.path.absolute()), *instance.secrets.keys.folders()):
        problem = ""
        try:
            write_list(instance.secrets.keys, instance.storage.database, Path(folder))
        except OSError as failed:
            problem = (
                f"{failed.strerror}: copy the list of destroyed keys to the backup directory by hand, or take a new "
                "backup into it"
            )
        rows.append((count, folder, problem))
    return Result(_COLUMNS, iter(rows), status=session.status, ready=True)


def rotate(session: State, file: str | None) -> Result:
    """Run rotate_master_key(['file']): rewrap all column keys with the master key in this file, or else the configured one.

    Other sessions are not blocked.
    """
    session.must_be_writable()
    if session.remote is not None:
        raise unsupported("fauna.rotate_master_key on a cluster")
    try:
        new = find_master_key(file, "", "") if file else master_key_of(session.instance.settings)
    except StartError as problem:
        raise error("UNKNOWN_ERROR", str(problem)) from None
    if new is None:
        raise error("CANNOT_FIND_MASTER_KEY")
    count = session.instance.secrets.rotate(new)
    return Result(_ROTATED_COLUMNS, iter([(count, new.name)]), status=session.status, ready=True)


def row_keys(session: State, after: int, shredded: int) -> Result:
    """Run row_keys(after, shredded) for a follower: return the wrapped keys written after a change
    (`access.secrets.key_lines`).

    If the number of destroyed keys differs from `shredded`, their numbers and times follow.
    """
    keys = session.instance.secrets.keys
    if keys is None or (keys.change, keys.shredded_count()) == (after, shredded):
        return Result(_KEYS_COLUMNS, status=session.status, ready=True)
    destroyed = keys.shredded() if keys.shredded_count() != shredded else []
    written = ((line, None) for line in key_lines.lines(keys, after, keys.change))
    rows = itertools.chain(written, ((number.hex(), at_us) for number, at_us in destroyed))
    return Result(_KEYS_COLUMNS, rows, status=session.status)


def _table(session: State, text: str) -> Table:
    schema, dot, name = text.partition(".")
    if not dot:
        schema, name = session.database or "", schema
    if not schema:
        raise error("NO_DB")
    must_hold(session, [RequiredPrivilege(privilege, schema, name) for privilege in ("DELETE", "DELETE HISTORY")])
    relation = session.catalog.relation(schema, name)
    if not isinstance(relation, Table):
        raise error("NO_SUCH_TABLE", schema, name)
    must_see_all(session, [relation], "fauna.shred")
    return relation


class _Row:
    """The data that identifies the encryption keys of one row.

    keys    the primary key as given, and as stored by the versions that equal it
    values  the current or last values of its encrypted columns, whose keys may come from an earlier primary key
    """

    def __init__(self) -> None:
        self.keys: set[tuple[Stored, ...]] = set()
        self.values: list[bytes] = []
        self._since = 0

    def look(self, column: Column, row: Mapping[str, Stored]) -> None:
        since, value = row[ROW_START], row[column.physical]
        assert isinstance(since, int)
        if since > self._since:
            self._since, self.values = since, []
        if since == self._since and column.is_encrypted and isinstance(value, bytes):
            self.values.append(value)


def _find_row(session: State, table: Table, args: Args) -> dict[int, _Row]:
    """Find the row under each id that its values are bound to.  There are several if an older release truncated the table."""
    key, find = table.primary_key, session.instance.secrets.find
    columns = [table.by_name[part.column.lower()] for part in key.parts] if key is not None else []
    if not columns:
        raise unsupported("fauna.shred of a table without a primary key")
    if len(args) != len(columns):
        names = ", ".join([column.name for column in columns])
        raise error("UNKNOWN_ERROR", f"expected one value for each primary key column of {table.name} ({names}), got {len(args)}")
    found: defaultdict[int, _Row] = defaultdict(_Row)
    given = [_stored(session, table, column, *arg) for column, arg in zip(columns, args, strict=True)]
    found[lineage(table)].keys.add(tuple(given))

    def look(then: Table, column: Column, stored: Mapping[str, Stored]) -> None:
        row = found[lineage(then)]
        row.keys.add(tuple([stored.get(part.physical) for part in columns]))
        row.look(column, stored)

    chain = session.instance.chain
    if session.remote is not None:
        _add_current(session.remote, table, columns, given, found[lineage(table)])
    if chain is not None and chain.is_kept:
        with contextlib.suppress(SqlError):  # the row is not in the retained history
            row_history(chain.shards(), chain.past, table.schema, table.name, args, Secrets(look, find), session.zone())
    return found


def _add_current(store: RowStore, table: Table, key: Sequence[Column], given: Sequence[Stored], row: _Row) -> None:
    """Add what a cluster's servers know of the row: its stored primary key and its current values."""
    selected = [column.physical for column in (*key, *[each for each in table.columns if each.is_encrypted])]
    condition = " AND ".join([f"{column.physical} = ?" for column in key])
    for stored in store.query(table, f"SELECT {', '.join(selected)} FROM {table.physical} WHERE {condition}", given):
        row.keys.add(tuple(stored[: len(key)]))
        row.values += [value for value in stored[len(key) :] if isinstance(value, bytes)]


def _stored(session: State, table: Table, column: Column, source: SqlType, value: Stored) -> Stored:
    stored = stored_key_part(source, value, table, column, session.zone())
    return session.instance.secrets.find(stored, table.secret_name(column)) if column.is_deterministic else stored
