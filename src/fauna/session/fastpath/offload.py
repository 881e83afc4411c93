"""Socket offload: the statements that a worker thread may serve, and the session updates that follow."""

from __future__ import annotations

from collections.abc import Sequence
from time import time
from typing import TYPE_CHECKING

from fauna.catalog.placement import SINGLE_SHARD
from fauna.ir.expressions import DIRECT_MAX, IntegerOfDigits, Slot
from fauna.metrics.engine_counters import StatementStats
from fauna.parser.normalize import normalize
from fauna.parser.text_template import Hole, text_template
from fauna.plan.parameters import Parameters
from fauna.plan.plan import CachedPlan
from fauna.result.offload import OffloadedCounts, OffloadedRead, OffloadedSocket, ReadOffload
from fauna.result.packets import PacketQuery
from fauna.session.fastpath.guard import may_run, plain_query
from fauna.session.fastpath.select import FastPathSelect, run_by
from fauna.session.lifecycle import end_batch
from fauna.session.statement import Batch
from fauna.sqltypes import ResultColumn

if TYPE_CHECKING:
    from fauna.session.state import State


def text_read(
    session: State, text: str, columns: tuple[ResultColumn, ...], query: PacketQuery
) -> tuple[FastPathSelect, str] | None:
    """Return a fast path and its template, for texts that differ from this one only in comments and plain literals."""
    scope = session.scope
    normalized = normalize(text, scope.flags)
    cached = session.instance.plans.kept(normalized.digest, scope.key, normalized) if normalized is not None else None
    if normalized is None or cached is None:
        return None
    plan = plain_query(session, cached.plan)
    if plan is None or plan.columns is not columns:
        return None
    holes = _holes(cached, run_by(plan, query))
    if holes is None:
        return None
    template = text_template(text, normalized, holes, scope.flags, any_comments=cached.spelling is None)
    return (FastPathSelect(text, plan, scope.key, query), template) if template is not None else None


def _holes(cached: CachedPlan, params: Parameters) -> list[Hole] | None:
    """Return the hole for each parameter, or None unless the parameters are the text's first literals, in order."""
    if len(params.sources) > DIRECT_MAX:
        return None
    holes = []
    for place, source in enumerate(params.sources):
        if not isinstance(source, Slot) or source.index != place:
            return None
        if not source.convert:
            holes.append(Hole.FIXED if cached.depends_on(place) else Hole.ANY)
        elif len(source.convert) == 1 and isinstance(source.convert[0], IntegerOfDigits) and not cached.depends_on(place):
            holes.append(Hole.DIGITS)
        else:
            return None
    return holes


def offload_socket(
    session: State, reads: Sequence[tuple[FastPathSelect, OffloadedRead]], socket: OffloadedSocket
) -> ReadOffload | None:
    """Offload the socket.  Call this right after C has served a query without warnings, the state that each offloaded query
    leaves.

    Until the offload ends, only a catalog change or a privilege change affects the session.
    """
    storage, transactions = session.storage, session.transactions
    generations = [(each, each.number()) for each in (storage.catalogs, session.asked)]  # read before the state that they guard
    if transactions.explicit or not transactions.autocommit or storage.gate is not None:
        return None
    offloaded = [
        each._replace(text=read.text) for read, each in reads if may_run(session, read.scope_key, read.plan.requirements)
    ]
    return storage.shards[SINGLE_SHARD].offload_socket(socket, offloaded, generations) if offloaded else None


def count_offloaded(
    session: State,
    answered: OffloadedCounts,
    rows: int,
    all_stats: Sequence[tuple[StatementStats, int]],
    batches: Sequence[Batch],
) -> None:
    """Count statements that a worker thread has served; the last returned `rows` rows.

    `all_stats` pairs statement stats with the number of statements that they apply to.
    """
    for stats, statements in all_stats:
        session.status_counters.worked(stats, statements)
    session.status_counters.add_offloaded(answered)
    session.diagnostics.found_rows = rows
    session.statement.started_s = time()
    for batch in batches:
        end_batch(session, batch)
