"""CALL fauna.shred, rotate_master_key and row_keys.

Shredding makes all past and present values of a row's ENCRYPTED columns unreadable; the row's existence remains provable.
"""

from __future__ import annotations

import contextlib
import itertools
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Final

from fauna.access.privileges import RequiredPrivilege
from fauna.access.secrets import key_lines
from fauna.access.secrets.column_secrets import row_key_numbers
from fauna.access.secrets.master_key import find_master_key, master_key_of
from fauna.backup.row_keys import write_list
from fauna.catalog.lineage import lineage
from fauna.catalog.placement import placement_of
from fauna.catalog.schema import Column, Table
from fauna.catalog.sqlite.encrypted_columns import key_columns
from fauna.changes.key_arguments import key_text, stored_key_part
from fauna.changes.row_history import Secrets, row_history
from fauna.errors import SqlError, StartError, error, unsupported
from fauna.result import Result
from fauna.session.call.change_streams import table_argument
from fauna.session.privileges.check import must_hold
from fauna.session.privileges.row_visibility import must_see_all
from fauna.sqltypes import BIGINT_TYPE, ResultColumn, Row, SqlType, Stored, varchar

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
_IN_HISTORY: Final = (
    "values from before the table had its present primary key may share their encryption key with other rows; "
    "they stay readable in the history until retention removes them"
)
Args = Sequence[tuple[SqlType, Stored]]


def shred(session: State, args: Args) -> Result:
    """Destroy the keys of the row with this primary key.

    Return their number, and the location of the list of destroyed keys or the reason why it could not be written.
    """
    session.must_be_writable()
    session.must_pass_read_only()
    session.transactions.must_be_ordinary()
    if len(args) < 2:
        raise error("SP_WRONG_NO_OF_ARGS", "PROCEDURE", "fauna.shred", "2 or more", len(args))
    table = _table(session, args[0][1])
    columns = [column for column in table.columns if column.is_encrypted]
    if not columns:
        raise error("UNKNOWN_ERROR", f"{table.schema}.{table.name} has no ENCRYPTED column: there is no key to destroy")
    if session.instance.chain is None and session.remote is None:
        raise unsupported("fauna.shred in a database without a chain (the commit history that --chain on keeps)")
    if all(column.is_deterministic for column in columns):
        raise unsupported("fauna.shred of ENCRYPTED DETERMINISTIC columns, which have one key for all rows")
    instance = session.instance
    numbers, is_incomplete = _keys_of_row(session, table, args[1:])
    count = instance.secrets.shred(numbers)
    if not count:
        raise error("NO_ROW_KEY", f"{table.schema}.{table.name}", key_text(args[1:]))
    caveats = [(count, "", _IN_HISTORY)] if is_incomplete else []
    if instance.secrets.keys is None:  # a cluster has no list of destroyed keys
        return Result(_COLUMNS, iter([(count, "", _IN_BACKUPS), *caveats]), status=session.status, ready=True)
    rows: list[tuple[Stored, ...]] = []
    for folder in (str(instance.storage.directory.path.absolute()), *instance.secrets.keys.folders()):
        problem = ""
        try:
            write_list(instance.secrets.keys, instance.storage.database, folder)
        except OSError as failed:
            problem = (
                f"{failed.strerror}: copy the list of destroyed keys to the backup directory by hand, or take a new "
                "backup into it"
            )
        rows.append((count, folder, problem))
    return Result(_COLUMNS, iter([*rows, *caveats]), status=session.status, ready=True)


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


def _table(session: State, argument: Stored) -> Table:
    schema, name = table_argument(session, argument)
    must_hold(session, [RequiredPrivilege(privilege, schema, name) for privilege in ("DELETE", "DELETE HISTORY")])
    relation = session.catalog.relation(schema, name)
    if not isinstance(relation, Table):
        raise error("NO_SUCH_TABLE", schema, name)
    must_see_all(session, [relation], "fauna.shred")
    return relation


def _keys_of_row(session: State, table: Table, args: Args) -> tuple[set[bytes], bool]:
    """Return the numbers of the keys of a row's present and past values, except those that other rows share.

    Also return whether values from under another primary key definition may be left."""
    secrets, columns = session.instance.secrets, key_columns(table)
    if not columns:
        raise unsupported("fauna.shred of a table without a primary key")
    if len(args) != len(columns):
        names = ", ".join([column.name for column in columns])
        raise error("UNKNOWN_ERROR", f"expected one value for each primary key column of {table.name} ({names}), got {len(args)}")
    given = tuple([_stored(session, table, column, *arg) for column, arg in zip(columns, args, strict=True)])
    # The primary key as given and as stored, by the id that the values are bound to; an older release's TRUNCATE changed it.
    spellings: defaultdict[int, set[tuple[Stored, ...]]] = defaultdict(set, {lineage(table): {given}})
    present: set[bytes] = set()
    former: set[bytes] = set()
    of_other_definition: set[bytes] = set()
    live = list(_live_rows(session, table, given))
    for stored in live:
        spellings[lineage(table)].add(tuple(stored[: len(columns)]))
        present |= row_key_numbers(stored[len(columns) :])

    def visit(then: Table, column: Column, stored: Mapping[str, Stored]) -> None:
        spellings[lineage(then)].add(tuple([stored.get(part.physical) for part in columns]))
        is_same = [part.number for part in key_columns(then)] == [part.number for part in columns]
        if column.is_encrypted:
            (former if is_same else of_other_definition).update(row_key_numbers([stored[column.physical]]))

    chain = session.instance.chain
    if chain is not None and chain.is_kept:
        with contextlib.suppress(SqlError):  # the row is not in the retained history
            row_history(chain.shards(), chain.past, table.schema, table.name, args, Secrets(visit, secrets.find), session.zone())
    own: set[bytes] = set()
    keyless: set[bytes] = set()  # of all rows that were written while the table had no primary key
    for origin, keys in spellings.items():
        own |= secrets.keys_of(str(origin), list(keys), moved=False)
        former |= secrets.keys_of(str(origin), list(keys), moved=True)
        keyless |= secrets.keys_of(str(origin), [()], moved=False)
    doubtful = (present | former | of_other_definition) - own - keyless  # a key that has moved may be another row's
    own_keys = [stored[: len(columns)] for stored in live]
    for stored in _live_rows(session, table, ()) if doubtful else ():
        if stored[: len(columns)] not in own_keys:
            doubtful -= row_key_numbers(stored[len(columns) :])
    numbers = own | doubtful
    if not present <= numbers:
        raise unsupported("fauna.shred of a row that shares its encryption key with other rows; copy the rows to a new table")
    if not of_other_definition <= numbers:
        raise unsupported(
            "fauna.shred of a row whose earlier versions share their encryption key with other rows; "
            "first remove the history from before the table's primary key with a retention period"
        )
    return numbers, bool(keyless)


def _live_rows(session: State, table: Table, key: Sequence[Stored]) -> Iterator[Row]:
    """Yield the primary key and the ciphertexts of the committed row with this key, or of all rows if `key` is empty."""
    columns = key_columns(table)
    selected = [column.physical for column in (*columns, *[each for each in table.columns if each.is_encrypted])]
    condition = " AND ".join([f"{column.physical} = ?" for column in columns]) if key else "1"
    sql = f"SELECT {', '.join(selected)} FROM {table.physical} WHERE {condition}"
    if session.remote is not None:
        yield from session.remote.rows(table, sql, key)
        return
    for shard in session.storage.shards if placement_of(table).kind == "HASH" else session.storage.shards[:1]:
        with contextlib.closing(shard.autocommit_query(sql, key, inline=False, watch=session.watch)) as rows:
            yield from rows


def _stored(session: State, table: Table, column: Column, source: SqlType, value: Stored) -> Stored:
    stored = stored_key_part(source, value, table, column, session.zone())
    return session.instance.secrets.find(stored, table.secret_name(column)) if column.is_deterministic else stored
