"""CALL fauna.commits(limit [, database, table, user, since, until]): the latest commits, with a row for each changed table.

The column `kind` says what a row is:

    until    always first: the time up to which commits were examined
    erased   with a table that has been pruned: the time from which its history is kept
    commit   a table that a commit changed
    object   a database, view, sequence, routine or event whose definition a commit changed
    more     last, if earlier commits were not examined: the `until` with which to continue

A count of rows would reveal hidden rows, so a table is reported only to accounts that may read all of its rows. Other
objects are reported to the commit's author and to accounts that may read everything.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing
from typing import TYPE_CHECKING, Final

from fauna.access.history_privileges import required_for_history
from fauna.access.privileges import RequiredPrivilege
from fauna.catalog.lineage import lineage
from fauna.catalog.schema import Table
from fauna.catalog.sqlite.store import ACCOUNT, ROLE
from fauna.chain.encoding import Malformed
from fauna.changes import position
from fauna.changes.reader import ChangeSource
from fauna.clock import shown
from fauna.errors import error, unsupported
from fauna.result import Result
from fauna.session.privileges.check import must_hold
from fauna.session.privileges.row_visibility import is_held, must_see_all
from fauna.session.system_time import fate_of
from fauna.sql.fauna_schema import SCHEMA
from fauna.sqltypes import BIGINT_TYPE, BOOL_TYPE, ResultColumn, Row, datetime_type, varchar

if TYPE_CHECKING:
    from fauna.session.state import State

LIMIT_MAX: Final = 1000
EXAMINED_MAX: Final = 10_000
"""The number of commits that one call examines, whether or not it returns them."""
_COLUMNS: Final = (
    ResultColumn("kind", varchar(6), False),
    ResultColumn("time", datetime_type(6), False),  # UTC
    ResultColumn("transaction", varchar(128)),
    ResultColumn("user", varchar(255)),
    ResultColumn("database", varchar(64)),
    ResultColumn("table", varchar(64)),
    ResultColumn("rows", BIGINT_TYPE),
    ResultColumn("ddl", BOOL_TYPE),
    ResultColumn("statements", varchar(1024)),
)


def commits(
    session: State, limit: int, database: str | None, table: str | None, user: str | None, since: str | None, until: str | None
) -> Result:
    """Return at most `limit` commits. A NULL argument matches everything; `user` is a name or an account."""
    if not 1 <= limit <= LIMIT_MAX:
        raise error("UNKNOWN_ERROR", f"fauna.commits: limit must be a number from 1 to {LIMIT_MAX}, not {limit}")
    database = session.database if table is not None and database is None else database
    current = None
    if table is not None:
        if database is None:
            raise error("NO_DB")
        must_hold(session, (RequiredPrivilege("SELECT", database, table),))
        current = session.storage.catalog.relation(database, table)
        must_see_all(session, [current] if isinstance(current, Table) else [], "fauna.commits")
    chain = session.instance.chain
    if chain is None:
        raise unsupported("fauna.commits in a database without a chain (the commit history that --chain on keeps)")
    now_us, _ = chain.past.instant()
    since_us, until_us = _time_us(since, 0), min(now_us, _time_us(until, now_us))
    rows = [_marker("until", until_us)]
    if isinstance(current, Table) and (kept_us := chain.past.kept_from(current.id)):
        rows.append(_marker("erased", kept_us))
    try:
        rows += _rows(session, chain.changes, limit, (database, table, user), since_us, until_us, current)
    except Malformed as damaged:
        raise error("UNKNOWN_ERROR", f"the chain cannot be read: {damaged}; run faunadb verify for details") from None
    examined_us = position.parse_time(str(rows[-1][1])) + 1 if rows[-1][0] == "more" else since_us
    chain.past.warn_of_incomplete_blocks(examined_us, until_us)
    return Result(_COLUMNS, iter(rows), status=session.status, ready=True)


def _time_us(text: str | None, default: int) -> int:
    return default if text is None else position.parse_time(text)


def _marker(kind: str, time_us: int) -> Row:
    return (kind, shown(time_us), None, None, None, None, None, None, None)


def _rows(
    session: State, source: ChangeSource, limit: int, wanted: tuple[str | None, ...], since_us: int, until_us: int,
    current: object,
) -> Iterator[Row]:  # fmt: skip
    """Yield the rows. The commits of `current`, the relation that has the wanted name, include those under earlier names."""
    from fauna.changes.commits import newest_first
    from fauna.changes.statement_kinds import joined

    database, name, user = wanted
    readable: dict[int, bool] = {}

    granted = session.security.granted_privileges
    reads_everything = granted is None or not granted.lacks(RequiredPrivilege("SELECT"))

    def is_wanted(schema: str, object_name: str) -> bool:
        return schema != SCHEMA and database in (None, schema) and name in (None, object_name)

    def is_shown(table: Table) -> bool:
        if not (is_wanted(table.schema, table.name) or isinstance(current, Table) and lineage(table) == lineage(current)):
            return False
        if table.id not in readable:
            readable[table.id] = _may_read_all(session, table)
        return readable[table.id]

    with closing(newest_first(source, since_us, until_us)) as summaries:
        for examined, summary in enumerate(summaries):
            header = summary.header
            if (reason := session.watch.stop_reason()) is not None:
                raise reason
            is_theirs = user in (None, header.user, header.user.rpartition("@")[0])
            tables = [each for each in summary.tables if is_theirs and is_shown(each.table)]
            objects = [each for each in summary.objects if each.kind not in (ACCOUNT, ROLE) and is_wanted(*each[1:3])]
            if not is_theirs or not (reads_everything or header.user == f"{session.client.user}@{session.client.host}"):
                objects = []
            if examined == EXAMINED_MAX or ((tables or objects) and not limit):
                yield _marker("more", header.time_us)
                return
            limit -= bool(tables or objects)
            commit = (shown(header.time_us), header.transaction, header.user)
            for each in tables:
                yield (
                    "commit",
                    *commit,
                    each.table.schema,
                    each.table.name,
                    each.rows,
                    int(each.is_ddl),
                    joined(each.statements),
                )
            yield from [("object", *commit, each.database, each.name or None, 0, 1, each.statement) for each in objects]


def _may_read_all(session: State, then: Table) -> bool:
    granted_privileges = session.security.granted_privileges
    if granted_privileges is None:
        return True
    fate = fate_of(session, then, session.storage.catalog)
    return not granted_privileges.lacks(required_for_history(fate)) and not is_held(session.security.subject(), fate.table)
