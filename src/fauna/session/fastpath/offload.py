"""Socket offload: the statements that a worker thread may serve, and the session updates that follow."""

from __future__ import annotations

from collections.abc import Sequence
from time import time
from typing import TYPE_CHECKING, Final, NamedTuple

from fauna.catalog.placement import SINGLE_SHARD
from fauna.ir.expressions import DIRECT_MAX, IntegerOfDigits, Slot
from fauna.metrics.engine_counters import StatementStats
from fauna.parser.normalize import normalize
from fauna.parser.text_template import Hole, text_template
from fauna.plan.parameters import Parameters
from fauna.plan.plan import CachedPlan
from fauna.plan.query import QueryPlan
from fauna.result.offload import OffloadedCounts, OffloadedRead, OffloadedSocket, ReadOffload
from fauna.result.packets import PacketQuery
from fauna.session.fastpath.guard import may_run, plain_query
from fauna.session.lifecycle import end_batch
from fauna.session.statement import Batch
from fauna.sqltypes import CHARS, ResultColumn

if TYPE_CHECKING:
    from fauna.session.prepared_statement import PreparedStatement
    from fauna.session.state import State

_TEXT_CODES: Final = b"ta"


class OffloadedPlan(NamedTuple):
    """The plan of a statement that a worker thread may serve.  scope_key: the key of the session scope that it depends on."""

    text: str
    plan: QueryPlan
    scope_key: int


def _run_by(plan: QueryPlan, query: PacketQuery) -> Parameters:
    """Set up `query` to run the plan in C, and return the parameters that it takes."""
    runs, sort = plan.statement, plan.short_sort
    if sort is not None:
        runs, query.form.sort = sort.statement, sort.in_c
    query.sql = runs.sql
    return runs.params


def prepared_read(
    session: State, statement: PreparedStatement, columns: tuple[ResultColumn, ...], query: PacketQuery
) -> OffloadedPlan | None:
    """Return the statement's last plan, if C can run it with the unconverted arguments of a packet."""
    plan = plain_query(session, statement.last_plan)
    if plan is None or plan.columns is not columns or statement.home not in (None, session.scope.home):
        return None
    for code, sql_type in zip(query.codes, statement.last_types, strict=False):
        if code in _TEXT_CODES and sql_type.kind not in CHARS:  # the value was NULL or binary, but C would bind text
            return None
    is_as_given = _run_by(plan, query).as_given in (0, statement.param_count)
    return OffloadedPlan(statement.text, plan, statement.last_scope) if is_as_given else None


def text_read(
    session: State, text: str, columns: tuple[ResultColumn, ...], query: PacketQuery
) -> tuple[OffloadedPlan, str] | None:
    """Return a plan and a template, for texts that differ from this one only in comments and plain literals."""
    scope = session.scope
    normalized = normalize(text, scope.flags)
    cached = session.instance.plans.kept(normalized.digest, scope.key, normalized) if normalized is not None else None
    if normalized is None or cached is None:
        return None
    plan = plain_query(session, cached.plan)
    if plan is None or plan.columns is not columns:
        return None
    holes = _holes(cached, _run_by(plan, query))
    if holes is None:
        return None
    template = text_template(text, normalized, holes, scope.flags, any_comments=cached.spelling is None)
    return (OffloadedPlan(text, plan, scope.key), template) if template is not None else None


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
    session: State, reads: Sequence[tuple[OffloadedPlan, OffloadedRead]], socket: OffloadedSocket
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
