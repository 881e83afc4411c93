"""The observer that times clients' statements for the digests, the Slow_queries counter and the slow log.

A statement is timed from its first attempt until its result is complete, so lock waits, the durable commit and streamed rows all
count. A session reaches the epilogue earlier than that; it leaves its statement in `State.untimed` for `Session.timed`.
"""

from __future__ import annotations

import logging
from time import time
from typing import TYPE_CHECKING, Final

from fauna.parser.digest_text import UNREADABLE
from fauna.session.statement import Statement
from fauna.session.status.digests import Digest

if TYPE_CHECKING:
    from fauna.session.state import State

log = logging.getLogger("fauna.slow")
_PARSE_ERROR: Final = 1064


def observe(session: State, statement: Statement, count: int) -> None:
    """Time a statement or a batch; see `lifecycle.OBSERVERS`. The server's own sessions are left out."""
    if session.digests is None:
        return
    if statement.is_unsent:
        session.untimed = statement
    else:
        record(session, statement)


def record(session: State, statement: Statement) -> None:
    """Time a statement whose result is complete, or a batch."""

    digests, batch, errno = session.digests, statement.batch, statement.errno
    if digests is None:  # sessions without statistics also keep a retried statement in `untimed`
        return
    text = statement.text if batch is None else batch.text
    digest = digests.latest.get(statement.digest or text)
    if errno == _PARSE_ERROR:  # a secret without quotes would pass for a name
        digest = digests.named(None, UNREADABLE, time())
    elif digest is None or digest.database != session.database:
        digest = digests.find(session.database, statement.digest, text, session.scope.flags, time(), session.used_flags)
    if errno:
        digest.errors += 1
        digests.errors += 1
    slow_us = session.variables.values["long_query_time"] * 1_000_000
    if batch is None:
        if (duration_us := digest.latencies.add_since(statement.received_s)) >= slow_us:
            count_slow(session, digest, duration_us, 1, errno)
        return
    for duration_us, count in batch.durations:
        digest.latencies.add(duration_us, count, time())
        if duration_us >= slow_us:
            count_slow(session, digest, duration_us, count, errno)


def count_slow(session: State, digest: Digest, duration_us: int, count: int, errno: int) -> None:
    """Count and log statements that have reached long_query_time."""
    session.status_counters.count("Slow_queries", count)
    session.instance.sessions.digests.slow += count
    if session.variables.values["slow_query_log"] and session.instance.variables.values["slow_query_log"]:
        _log(session, digest, duration_us, count, errno)


def _log(session: State, digest: Digest, duration_us: int, count: int, errno: int) -> None:
    """Log the digest text, because literals may be secrets."""
    client = session.client
    fields = {
        "event": "slow_statement", "duration_ms": duration_us / 1000, "count": count, "user": client.user, "host": client.host,
        "connection": client.connection_id, "database": digest.database, "errno": errno, "digest": digest.fingerprint,
        "statement": digest.text,
    }  # fmt: skip
    log.warning(
        "slow statement: %.3f ms%s%s, %s@%s, connection %d, database %s: %s", duration_us / 1000,
        f" ({count} times)" if count > 1 else "", f", error {errno}" if errno else "", client.user, client.host,
        client.connection_id, digest.database or "none", digest.text, extra={"fields": fields},
    )  # fmt: skip
