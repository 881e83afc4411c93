"""A session whose socket is lent to a reader thread: what that may answer, and what the session learns of it."""

from __future__ import annotations

from collections.abc import Sequence
from time import time
from typing import TYPE_CHECKING

from fauna.catalog.placement import SINGLE_SHARD
from fauna.metrics.engine_counters import StatementStats
from fauna.parser.normalize import normalize
from fauna.parser.text_template import text_template
from fauna.result.offload import OffloadedCounts, OffloadedRead, OffloadedSocket, ReadOffload
from fauna.result.packets import PacketQuery
from fauna.session.fastpath.guard import may_run, plain_query
from fauna.session.fastpath.select import FastPathSelect, run_by
from fauna.session.lifecycle import end_batch
from fauna.sqltypes import ResultColumn

if TYPE_CHECKING:
    from fauna.session.state import State


def text_read(
    session: State, text: str, columns: tuple[ResultColumn, ...], query: PacketQuery
) -> tuple[FastPathSelect, str] | None:
    """For texts that differ from this one only in literals which its plan takes as they are; and their template."""
    scope = session.scope
    normalized = normalize(text, scope.flags)
    cached = session.instance.plans.kept(normalized.digest, scope.key, normalized) if normalized is not None else None
    if normalized is None or cached is None:
        return None
    plan = plain_query(session, cached.plan)
    if plan is None or plan.columns is not columns:
        return None
    holes = run_by(plan, query)
    if holes < 0 or any(cached.depends_on(place) for place in range(holes)):
        return None
    template = text_template(text, normalized, holes, scope.flags)
    return (FastPathSelect(text, plan, scope.key, query), template) if template is not None else None


def offload_socket(
    session: State, reads: Sequence[tuple[FastPathSelect, OffloadedRead]], socket: OffloadedSocket
) -> ReadOffload | None:
    """Right after C has answered a query without a warning, which is how each of the thread's statements leaves the session.

    Until the loan is taken back the session changes only from outside: by another catalog, or by its rights."""
    storage, transactions = session.storage, session.transactions
    generations = [(each, each.number()) for each in (storage.catalogs, session.asked)]  # before what they stand for is looked at
    if transactions.explicit or not transactions.autocommit or storage.gate is not None:
        return None
    offloaded = [as_offloaded for read, as_offloaded in reads if may_run(session, read.scope_key, read.plan.requirements)]
    return storage.shards[SINGLE_SHARD].offload_socket(socket, offloaded, generations) if offloaded else None


def count_offloaded(
    session: State, answered: OffloadedCounts, rows: int, all_stats: Sequence[tuple[StatementStats, int]]
) -> None:
    """A reader thread has answered so many more, the last one with so many rows.  efforts: each of so many statements."""
    for stats, statements in all_stats:
        session.status_counters.worked(stats, statements)
    session.status_counters.add_offloaded(answered)
    session.diagnostics.found_rows = rows
    session.statement.started_s = time()
    end_batch(session, answered.selects)
