"""The flat path: a cached statement on this process's shards goes from its arguments to its reply in a few calls.

The general path sets up a statement from nothing. Here the session stays set up from one flat statement to the next: they share
one `Statement`, and leave the context as `new_context` gives it to a query. So a statement checks only what other sessions can
change. Any other statement *closes* the path, and the next flat one opens it again with all checks.

A `Path` runs one kind of statement. It returns None, with nothing done, if the general path must run it.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

from fauna.native.library import ok_packet
from fauna.plan.context import StatementContext, this_thread
from fauna.plan.writing import InsertPlan
from fauna.result import Result
from fauna.result.packets import Replies
from fauna.session import lifecycle
from fauna.session.lifecycle import OBSERVERS
from fauna.session.state import STATUS_IN_TRANSACTION, State
from fauna.session.statement import Statement
from fauna.session.status import statement_timing
from fauna.session.status.digests import Digests
from fauna.session.transactions import Transactions
from fauna.shard.shard import TransactionOptions
from fauna.sqltypes import Ticket

Path = Callable[["FlatPath", Any, Any, Replies | None], bytes | Result | None]
"""A function of the flat path, a plan, its arguments, and the client's encoders if the reply may be returned as bytes."""

_CLOSED: Final = Statement("", (), False, 0.0)
_ONLY_TIMING: Final = [statement_timing.observe]


class GaveUp(Exception):
    """The general path must run the statement.  statement: it has begun.  failures: the exception that it has met, if any."""

    def __init__(self, statement: Statement | None = None, *failures: BaseException) -> None:
        self.statement = statement
        self.failures = list(failures)


class FlatPath:
    """The flat path of one session. These attributes are valid while it is open:

    inline     it runs on the event loop
    status     the status flags outside a transaction
    may_write  nothing in the session's own state asks more of a write or a commit
    alone      the terms of a write's own transaction, if it gets one and they are the session's usual ones
    numbers_plainly  AUTO_INCREMENT counts in ones
    """

    __slots__ = (
        "_clock", "_digests", "_slow_us", "_statement", "_statistics", "_watch", "alone", "context", "counts", "diagnostics",
        "inline", "may_write", "numbers_plainly", "session", "status", "storage", "supply", "transactions",
    )  # fmt: skip

    def __init__(self, session: State) -> None:
        self.session = session
        self.storage = session.storage
        self.diagnostics = session.diagnostics
        self.counts = session.status_counters.counts
        self.supply = session.supply
        self._watch = session.watch
        self._clock = session.storage.clock.statement_s
        self._statistics = session.instance.statistics
        self._statement = _CLOSED
        self._digests: Digests | None = None  # set if it times the statements itself
        self._slow_us = self.status = 0
        self.inline = self.may_write = self.numbers_plainly = False
        self.alone: TransactionOptions | None = None
        self.context: StatementContext
        self.transactions: Transactions

    def close(self) -> None:
        """Close the path before work that is no statement, but may use the session's context."""
        self._statement = _CLOSED

    def run(self, path: Path, plan: Any, args: Any, text: str, key: str, inline: bool, replies: Replies | None) -> bytes | Result:
        """Run a statement whose plan was found under the session's scope, or raise GaveUp.  key: its digest, or its text."""
        session, storage, statement = self.session, self.storage, self._statement
        if (
            session.scope_is_old or session.scope.catalog is not storage.catalog or session.table_locks.active
            or storage.gate is not None and storage.gate.is_taken
            or self._statistics.bulk_rows and type(plan) is not InsertPlan and self._statistics.is_behind()
        ):  # fmt: skip
            raise GaveUp
        received_s = started_s = self._clock()
        # A new scope, such as after a change of privileges, leaves no reusable context.
        if (
            session.statement is not statement or session.untimed is not None or inline is not self.inline
            or (context := self.context) is not self.diagnostics.reusable or context.warnings_count or context.scratch
        ):  # fmt: skip
            statement = self._open(inline, replies, started_s)
            context, received_s = self.context, statement.received_s
        elif self._watch.is_used:
            self._watch.clear()
        statement.text, statement.started_s, statement.runs = text, started_s, True
        this_thread.context = context
        try:
            answer = path(self, plan, args, replies)
        except BaseException as problem:  # noqa: BLE001 (the general path raises it again)
            raise self._give_up(key, received_s, problem) from None
        if type(answer) is bytes and (digests := self._digests) is not None:
            statement.runs = False
            digest = digests.latest.get(key)
            if digest is not None and digest.database == session.database:
                if (duration_us := digest.latencies.add_since(received_s)) >= self._slow_us:
                    statement_timing.count_slow(session, digest, duration_us, 1, 0)
                return answer
        if answer is None:
            raise self._give_up(key, received_s)
        statement.digest, statement.received_s, statement.errno = "" if key is text else key, received_s, 0
        lifecycle.end(session, statement, 1)
        if type(answer) is bytes:
            session.timed(0)
        return answer

    def _give_up(self, key: str, received_s: float, *failures: BaseException) -> GaveUp:
        statement, self._statement = self._statement, _CLOSED
        statement.digest, statement.received_s, statement.errno = "" if key is statement.text else key, received_s, 0
        return GaveUp(statement, *failures)

    def _open(self, inline: bool, replies: Replies | None, started_s: float) -> Statement:
        """Check the session's own state, which only a general statement changes, and begin a statement."""
        session = self.session
        security, transactions, variables, previous = session.security, session.transactions, session.variables, session.untimed
        values = variables.values
        if (
            session.remote is not None or security.restricted or security.audited or session.hashes.used
            or transactions.is_xa or transactions.within or transactions.gathering or transactions.reads_latest
            or values["max_statement_time"] or values["max_execution_time"] or session.scope.old_slots
            or previous is not None and previous.retried and (previous.wide or previous.constants_by_row)
            or replies is not None and replies.tracks and (variables.names_set or variables.schema_chosen)
        ):  # fmt: skip
            raise GaveUp
        if previous is not None and not previous.retried:
            session.timed(0)
        statement = self._statement = lifecycle.begin(session, "", (), inline, started_s)
        if previous is not None and previous.retried:
            statement.received_s, session.untimed = previous.received_s, None
        statement.is_unsent = True
        if transactions.current is not None:
            transactions.current.lock_wait_timeout_s = values["innodb_lock_wait_timeout"]
        self.context = session.new_context(storing=False)
        self.transactions, self.inline, self.status = transactions, inline, session.scope.status
        self.may_write = not (values["sql_warnings"] or session.client.read_scope) and values["completion_type"] == "NO_CHAIN"
        self.alone = transactions.terms_alone()
        self.numbers_plainly = values["auto_increment_increment"] == 1 and not values["insert_id"]
        self._digests = session.digests if OBSERVERS == _ONLY_TIMING else None
        self._slow_us = values["long_query_time"] * 1_000_000
        return statement

    def ok(
        self, replies: Replies | None, durable: Ticket | None, affected: int = 0, insert_id: int = 0, info: str = ""
    ) -> bytes | Result:
        """Return the answer of a statement without rows."""
        self.diagnostics.row_count = affected
        status = self.status | STATUS_IN_TRANSACTION if self.transactions.explicit else self.status
        if replies is not None and (durable is None or replies.sync_if_alone(durable)):
            if durable is not None:
                durable.check()
            return ok_packet(1, affected, insert_id, status, self.context.warnings_count, info)
        result = Result(None, None, self.context.warnings_count, status, durable)
        result.affected_rows, result.insert_id, result.info = affected, insert_id, info
        return result
