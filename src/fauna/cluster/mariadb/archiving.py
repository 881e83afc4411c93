"""A member's part in a backup other than sending files: closing a commit time, and searching its binlog for commits."""

from __future__ import annotations

import time
from contextlib import closing
from typing import Final

from fauna.binlog.events import Begin, Commit, Rows
from fauna.binlog.gtid import Position
from fauna.binlog.query import Query
from fauna.binlog.stream import events
from fauna.catalog.mariadb import SHARED
from fauna.cluster.chain.schema import tick
from fauna.cluster.failover.gtid import position_of
from fauna.cluster.mariadb.server import Server
from fauna.cluster.mariadb.sql import ServerFailed
from fauna.cluster.proxy.server_login import USER
from fauna.errors import NO_SUCH_TABLE
from fauna.link.address import Address
from fauna.link.exceptions import Error
from fauna.link.server_link import ServerLink

ANSWER_S_MAX: Final = 30.0
_BEHIND_S_MAX: Final = 10.0
_READ_S_MAX: Final = 10
_SEARCH_S_MAX: Final = 2.0
_WRITTEN_WHEN_IDLE: Final = frozenset({(SHARED, "pulse"), (SHARED, "chain_clock")})


def _connect(server: Server, user: str) -> ServerLink:
    return ServerLink(Address(user=user, read_timeout=_READ_S_MAX, unix_socket=server.process.socket))


def close_time(server: Server, time_us: int) -> None:
    """Commit the two ticks with which the binlog can be restored to any moment up to a time. Do nothing without a chain."""
    if not server.process.place.has_ledger:
        return
    try:
        with closing(_connect(server, USER)) as link:  # the clients' account, which a fenced server refuses
            for statement in ("SET autocommit = 1", tick(time_us), tick(time_us)):
                link.run(statement)
    except Error as problem:
        if problem.errno != NO_SUCH_TABLE:
            raise ServerFailed(f"the commit time could not be closed: {problem}") from None


def idle_until(server: Server, since: str, has: str) -> str | None:
    """Return a GTID up to which only heartbeats and ticks follow `since`, or None if anything else may have been committed.

    The search ends at `has`, or earlier if it takes long."""
    if position_of(has) <= position_of(since):
        return since
    if not server.sql.wait_for(position_of(has), _BEHIND_S_MAX):
        raise ServerFailed("the node is too far behind the primary")
    reached, ends_s = since, time.monotonic() + _SEARCH_S_MAX
    try:
        with closing(_connect(server, "root")) as link:
            for event in events(link, Position.parse(since), True):
                if isinstance(event, Begin):
                    if event.gtid.number != position_of(reached) + 1:  # a clone's binlog skips what it lacks without an error
                        return None
                    reached = str(event.gtid)
                elif isinstance(event, Commit):
                    if position_of(reached) >= position_of(has) or time.monotonic() > ends_s:
                        return reached
                elif isinstance(event, Rows) and (event.table.database, event.table.name) not in _WRITTEN_WHEN_IDLE:
                    return None
                elif isinstance(event, Query) or time.monotonic() > ends_s + _READ_S_MAX:
                    return None
    except Error as problem:
        raise ServerFailed(f"the binlog cannot be read from {since}: {problem}") from None
    return None
