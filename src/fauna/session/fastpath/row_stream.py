"""Streaming of a long result as packets.  Each chunk is read in the statement's context, on any thread."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from fauna.errors import SqlError, error
from fauna.plan.context import StatementContext, this_thread
from fauna.plan.query import QueryPlan
from fauna.result.packets import PacketSource
from fauna.session.failures import located
from fauna.shard.engine_errors import EngineError
from fauna.sql.bind.expressions.expression_text import with_arguments
from fauna.sql.runtime.narrow import NarrowOverflow
from fauna.sqltypes import Stored

if TYPE_CHECKING:
    from fauna.session.state import State


class PacketRows:
    """The `result.packets.PacketSource` of a long result."""

    __slots__ = ("_args", "_context", "_plan", "_session", "_source", "count", "done", "sequence")

    def __init__(
        self, session: State, plan: QueryPlan, source: PacketSource, context: StatementContext, args: Sequence[Stored]
    ) -> None:
        self._plan = plan
        self._session = session
        self._source = source
        self._context = context
        self._args = args
        self.sequence = source.sequence
        self.count = 0
        self.done = False

    def take(self, bytes_max: int) -> bytes:
        context, source, diagnostics = self._context, self._source, self._session.diagnostics
        this_thread.context = context
        try:
            packets = source.take(bytes_max)
        except EngineError as problem:
            raise located(self._session, problem.sql_error()) from None
        except NarrowOverflow:
            raise error("DATA_OUT_OF_RANGE", "DECIMAL", "the expression") from None
        except SqlError as problem:
            raise with_arguments(problem, lambda: self._args) from None
        self.sequence, self.count, self.done = source.sequence, source.count, source.done
        if source.done:
            diagnostics.found_rows = self._plan.found_rows(source.count, self._args, self._session.supply)
            diagnostics.keep_insert_id(context)
        return packets

    def close(self) -> None:
        self._source.close()
