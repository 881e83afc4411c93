"""The session: statement text and arguments in, results out.  Read this file first."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Sequence
from functools import partial
from operator import itemgetter
from time import monotonic, time
from typing import TYPE_CHECKING, Any, Final, NamedTuple, cast

from fauna.access.privileges import RequiredPrivilege
from fauna.access.secrets.hashes import HashesPending
from fauna.errors import SqlError, error
from fauna.metrics.engine_counters import StatementStats
from fauna.native.library import split_literals
from fauna.parser import Parsed, ast, parse
from fauna.parser.long_literals import Charset, LongText, extract_long_literals
from fauna.parser.normalize import Normalized, first_row, normalize
from fauna.parser.privilege_words import DECRYPT
from fauna.plan.parameters import ConstantRefused
from fauna.plan.plan import CachedPlan, Plan
from fauna.plan.query import QueryPlan
from fauna.result import LocalInfile, Result
from fauna.result.offload import OffloadedCounts, OffloadedRead, OffloadedSocket, ReadOffload
from fauna.result.packets import PacketForms, PacketQuery, Replies
from fauna.session import lifecycle, run_plans, system_time
from fauna.session.audit import hooks
from fauna.session.audit.record import DONE, PREPARED, ROLLED_BACK
from fauna.session.binding import bind, bind_context, planned
from fauna.session.ddl import lost_temporary_tables, run_ddl
from fauna.session.digest_plans import MustPlanRowsTogether, insert_plans, literals_at, plan_key, plan_of
from fauna.session.embedded_shards import EmbeddedShards
from fauna.session.failures import failed, without_secrets_in_error
from fauna.session.fastpath.bulk_insert import CHARACTERS_MIN, BulkInsert, bulk_insert
from fauna.session.fastpath.choice import path_of, plans_of_rows
from fauna.session.fastpath.flat_path import FlatPath, GaveUp
from fauna.session.fastpath.insert_rows import insert_rows
from fauna.session.fastpath.transaction_control import PATHS, of_text
from fauna.session.long_planning import LONG_CHARACTERS, preparing, scanned
from fauna.session.prepared_statement import PreparedStatement
from fauna.session.prepared_statements import PreparedStatements
from fauna.session.privileges.check import may_describe, must_hold
from fauna.session.privileges.restrictions import check_restrictions, must_be_free
from fauna.session.routines.replans import RestartCaller, must_be_repeatable, prepare_restart, reserve_more
from fauna.session.sequences import NoValuesLeft
from fauna.session.state import State
from fauna.session.statement import Batch, Params, Statement
from fauna.session.statements import bulk, dispatch, set_statement_for
from fauna.session.statements import set as set_statement
from fauna.session.statements.hash_wait import awaited
from fauna.session.status import statement_timing
from fauna.session.variables import Saved
from fauna.shard.engine_errors import InterruptedByDdl, NoSuchObject, Overflow, PlanOutdated
from fauna.sql.bind.context import ListOutOfPlace, SlotTypes
from fauna.sql.bind.writes.target_table import SystemTableWritten
from fauna.sql.functions import user_locks
from fauna.sql.runtime.narrow import NarrowOverflow
from fauna.sqltypes import MustMove, MustWait, ResultColumn, SqlType, Stored

if TYPE_CHECKING:
    from fauna.session.arguments import BulkRow
    from fauna.session.client_info import ClientInfo
    from fauna.session.fastpath.offload import OffloadedPlan
    from fauna.session.instance.instance import Instance
    from fauna.session.state_changes import StateChanges

REPLANS_MAX = 8
PLANNED_INLINE_CHARACTERS_MAX = 4096  # the longest text that is planned on the event loop
SHOWN_CHARACTERS_MAX = 65_536  # the longest text that a session keeps after its statement
CACHED: Final = frozenset({ast.QueryStatement, ast.Insert, ast.Update, ast.Delete})


_TYPE: Final = itemgetter(0)
_VALUE: Final = itemgetter(1)
_NORMALIZED = ("select", "insert", "update", "delete", "replace", "with", "(")


class Attempt(NamedTuple):
    """A failed first attempt.  saved: the variables before it.  failures: its exception, which is taken out to avoid a cycle."""

    saved: Saved
    failures: list[BaseException]


class Session(State):
    """The session of one client.  Only one thread may use it at a time, except for `interrupt`."""

    def __init__(self, instance: Instance, client: ClientInfo) -> None:
        super().__init__(instance, client)
        local = EmbeddedShards(self)
        self.executor = local
        if self.remote is not None:
            from fauna.session.remote.executor import RemoteRows

            self.executor = RemoteRows(self, self.remote, local)
        self.security.may_decrypt = partial(may_decrypt, self)
        self.named = self.prepared = PreparedStatements(self)
        self._flat = FlatPath(self)
        self._cached = instance.plans.variants
        self._closed = False
        self.called_again = False  # the next call repeats the previous statement
        if client.database:
            self.use(client.database)
        instance.sessions.opened(self)

    def answer_in(self, forms: PacketForms) -> None:
        """Allow query results to be returned as packets (`Result.packets`) from now on."""
        self.packet_forms = forms

    # ── the text protocol ──

    def lexer_flags(self) -> int:
        return self.current_scope().flags

    def read(self, data: bytes, start: int, charset: Charset) -> str:
        """Decode a long statement from `data[start:]`, for `split` and `execute`."""
        return extract_long_literals(data, start, self.lexer_flags(), charset)

    def split(self, text: str) -> list[str]:
        """Split a multi-statement text into its statements."""
        from fauna.parser.multi_statements import split_statements

        return split_statements(text, self.lexer_flags())

    def execute(self, text: str, *, inline: bool) -> Result | LocalInfile:
        """Run one statement.  After MustWait or MustMove, nothing was done and the caller repeats the call."""
        return self.answer(text, inline, None)  # type: ignore[return-value]

    def answer(self, text: str, inline: bool, replies: Replies | None) -> bytes | Result | LocalInfile:
        """Do `execute`. With `replies`, the statement is a command of its own, and its whole reply may be returned instead."""
        normalized, scope = None, self.scope
        found: Any
        try:
            if type(text) is not str or len(text) > LONG_CHARACTERS or self.scope_is_old:
                found = None
            elif (found := split_literals(plain := text.strip(" \t\r\n;"))) is None:
                if len(text) < CHARACTERS_MIN or first_row(text, scope.flags) is None:
                    normalized = normalize(text, scope.flags)
                if normalized is not None and normalized.rows == 1 and not normalized.more:
                    found, plain = normalized[:2], normalized.text
            if found is not None:
                digest, args = found
                if (variants := self._cached((digest, scope.key))) is not None:
                    for cached in variants:
                        if not (cached.pinned or cached.widths or cached.spelling) or cached.serves(args, plain):
                            plan = cached.plan
                            if (path := plan.path[0] if plan.path else path_of(plan)) is not None:
                                return self._flat.run(path, plan, args, text, digest, inline, replies)
                            break
                elif (words := of_text(text)) is not None:
                    return self._flat.run(PATHS[type(words)], words, (), text, plain, inline, replies)
                elif normalized is None and len(text) < CHARACTERS_MIN:
                    normalized = normalize(text, scope.flags)
            if normalized is not None and (normalized.rows > 1 or normalized.more) and (plans := plans_of_rows(self, normalized)):
                return self._flat.run(insert_rows, plans[0][0], plans, text, normalized.digest, inline, replies)
            running, failures = None, []
        except GaveUp as flat:
            running, failures = flat.statement, flat.failures
        return self._execute(running or self._begin(text, (), inline), normalized, failures)

    def _execute(self, running: Statement, normalized: Normalized | None, failures: list[BaseException]) -> Result | LocalInfile:
        """Run a text on the general path.  normalized: None if that is not known.  failures: that of the flat path, if any."""
        text, inline = running.text, running.inline
        try:
            scope = self.scope
            if self.scope_is_old or scope.catalog is not self.storage.catalog:
                scope, normalized = self.current_scope(), None
            if (words := of_text(text)) is not None:
                if failures:
                    raise failures.pop()
                return dispatch.run(self, words)
            if not inline and type(text) is LongText:
                text = self.statement.text = text.for_definitions(scope.flags)
            if len(text) >= CHARACTERS_MIN and text.lstrip()[:1] in "iIrR/-#" and type(text) is str and not failures:
                listed = bulk_insert(self, text)
                if listed is not None:
                    running.digest, normalized = listed.digest, listed.template
                    return self._run_listed(listed)
            if normalized is None and len(text) <= LONG_CHARACTERS:
                normalized = normalize(text, scope.flags)
            elif normalized is None:
                normalized = scanned(self, normalize, text, scope.flags)
            try:
                if normalized is None:
                    return self._run_text(text, None)
                digest = running.digest = normalized.digest
                if failures:
                    return self._run_normalized(normalized, Attempt(self.variables.save(), failures))
                plan = self.instance.plans.find(digest, scope.key, normalized)
                if plan is None:
                    is_past = self.instance.plans.find_past(digest, scope.key)
                    return self._run_normalized(normalized) if is_past else self._run_text(text, normalized)
                if normalized.rows > 1 or normalized.more:
                    return self._run_rows(normalized)
                return self._run_known(plan, normalized.literals, self._run_normalized, normalized)
            except UnicodeEncodeError:  # a literal has invalid bytes: it is a binary string, and the plan is not cached
                self.transactions.statement_failed()
                return self._run_uncached()
        except MustWait, MustMove:
            self._mark_retried(running)
            raise
        except BaseException as problem:  # noqa: BLE001
            literals = partial(literals_at, normalized, self.diagnostics.context.row)
            raise lifecycle.failing(running, failed(self, problem, literals)) from None
        finally:
            self._end(running, 1)
            if not inline:
                self.statement.text = text[:SHOWN_CHARACTERS_MAX]

    def _mark_retried(self, running: Statement) -> None:
        """Mark the statement as retried, so that it is counted only when it runs again."""
        self.hashes.continues = self.hashes.used
        self.called_again = self.statement.retried = running.retried = True
        self.statement.note = None
        self.watch.stats = None
        self.untimed = running

    def timed(self, errno: int) -> None:
        """Note that the front end has sent the last statement's result, or the error `errno` in its place."""
        statement = self.untimed
        if statement is not None:
            self.untimed = None
            statement.errno = statement.errno or errno
            statement_timing.record(self, statement)

    def attachments_left(self, *, committed: bool) -> None:
        done = PREPARED if self.transactions.is_xa else DONE
        hooks.left(self, done if committed else ROLLED_BACK)

    def _begin(self, text: str, params: Params, inline: bool) -> Statement:
        """Admit a statement and start it. A worker thread in C serves one only if `guard.may_run` rules all this out."""
        if self.security.restricted:
            again, self.called_again = self.called_again, False
            check_restrictions(self, text, again=again)
        if self.hashes.used and not self.hashes.continues:
            self.hashes.forget()
        limit_s = self.variables.values["max_statement_time"]
        watch = self.watch
        deadline_s = watch.deadline_s if limit_s and watch.stop_waiting is not None else 0.0  # a wait does not extend the limit
        running = lifecycle.begin(self, text, params, inline, self.storage.clock.statement_s())
        running.is_unsent = True
        previous = self.untimed
        if previous is not None and previous.retried:
            running.received_s = previous.received_s
            # Failing with the first plan again would release the lock that the statement has waited for.
            running.wide, running.constants_by_row = previous.wide, previous.constants_by_row
            self.untimed = None
        elif previous is not None:  # an earlier statement of the same text
            self.timed(0)
        if limit_s:
            watch.deadline_s = deadline_s or monotonic() + limit_s
        return running

    def _end(self, running: Statement, count: int) -> None:
        """End a statement. What a query node runs locally for a routed statement is a part of that."""
        lifecycle.end(self, running, count if self.routed is None else 0)
        transactions = self.transactions
        if transactions.current is not None or transactions.gathering:
            transactions.pause(retried=self.statement.retried)

    def _run_known[Source](
        self, plan: Plan, args: Sequence[Stored], guarded: Callable[[Source, Attempt | None], Result], source: Source
    ) -> Result:
        """Run a client's statement with its cached plan.  `guarded` plans and runs `source`, and takes over after any failure."""
        running = self.statement
        if running.wide or running.constants_by_row:
            return guarded(source, None)
        saved, used = self.variables.save(), running.used
        try:
            return run_plans.run(self, plan, args, self.packet_forms)
        except Exception as problem:  # noqa: BLE001 (`guarded` raises it again)
            running.used = used
            return guarded(source, Attempt(saved, [problem]))

    def _run_normalized(self, normalized: Normalized, first: Attempt | None = None, parsed: Parsed | None = None) -> Result:
        """Run a normalized statement.  `parsed` is its syntax tree, if that is already known."""
        if first is None and (normalized.rows > 1 or normalized.more):
            return self._run_rows(normalized, first)
        try:
            return self._guarded(
                lambda: run_plans.run(self, plan_of(self, normalized, parsed), normalized.literals, self.packet_forms), first
            )
        except ListOutOfPlace:
            self.transactions.statement_failed()
            return self._run_uncached()

    def _run_rows(self, normalized: Normalized, first: Attempt | None = None) -> Result:
        """Run a multi-row INSERT … VALUES."""
        if first is None:
            run_plans.must_fit_event_loop(self, normalized.rows)
        try:
            return self._guarded(lambda: run_plans.insert(self, insert_plans(self, normalized)), first)
        except MustPlanRowsTogether:
            return self._run_uncached()

    def _run_listed(self, listed: BulkInsert) -> Result:
        """Run a multi-row INSERT … VALUES whose rows C parses."""
        known = [listed]  # for the first attempt; the table may have changed before another

        def insert() -> Result:
            chosen = known.pop() if known else bulk_insert(self, self.statement.text)
            if chosen is None:
                raise MustPlanRowsTogether
            return run_plans.insert(self, [(chosen.plan, chosen.rows)])

        try:
            return self.guarded(insert)
        except MustPlanRowsTogether:
            return self._run_uncached()

    def _run_uncached(self) -> Result:
        """Run the statement without normalizing it or caching its plan."""
        statement = self.statement
        parsed = scanned(self, partial(parse, markers=False), statement.text, self.scope.flags)
        result = self.run_statement(parsed, (), statement.inline)
        assert isinstance(result, Result)
        return result

    def _run_text(self, text: str, normalized: Normalized | None) -> Result | LocalInfile:
        inline = self.statement.inline
        if inline and len(text) > PLANNED_INLINE_CHARACTERS_MAX:
            raise MustMove
        texts, flags = self.instance.plans.texts, self.scope.flags
        if normalized is not None and normalized.text[:7].lower().startswith(_NORMALIZED):
            if normalized.rows > 1 or normalized.more:
                return self._run_rows(normalized)
            try:
                parsed = scanned(self, texts.parse, normalized.text, flags)
            except SqlError:
                parsed = scanned(self, texts.parse, text, flags)  # this error quotes the original text
            if type(parsed.statement) in CACHED:
                return self._run_normalized(normalized, None, parsed)
        if normalized is not None and normalized.text[:3].lower() == "set":
            settings = set_statement_for.settings_of(self, normalized)
            if settings is not None:
                self.new_context(storing=False)
                with set_statement.holding(self, settings):
                    return self._run_normalized(set_statement_for.digest_for(normalized))
        return self.run_statement(scanned(self, texts.parse, text, flags).statement, (), inline)

    # ── running ──

    def run_statement(self, statement: ast.Statement, params: Params, inline: bool) -> Result | LocalInfile:
        """Run any statement from its syntax tree, without caching plans."""
        self.statement.params = params
        self.statement.inline = inline
        if type(statement) not in CACHED:
            return dispatch.run(self, statement)
        args = tuple([value for _, value in params])
        types = tuple([sql_type for sql_type, _ in params])
        return self.guarded(lambda: run_plans.run(self, bind(self, statement, types, args), args))

    def stored_function(self, schema: str, name: str, text: str, signature: str, values: tuple[Any, ...]) -> Stored:
        from fauna.session.routines import functions

        return functions.value_of(self, schema, name, text, signature, values)

    def guarded[Found](self, attempt: Callable[[], Found]) -> Found:
        """Plan and run; retry if the schema changed, a DECIMAL did not fit 64 bits, or a sequence ran out of reserved values."""
        return self._guarded(attempt, None)

    def _guarded[Found](self, attempt: Callable[[], Found], first: Attempt | None) -> Found:
        saved, failures = first or (self.variables.save(), [])
        try:
            return self._attempts(attempt, saved, failures)
        except MustWait, MustMove:
            self.variables.restore(saved)
            raise

    def _attempts[Found](self, attempt: Callable[[], Found], saved: Saved, failures: list[BaseException]) -> Found:
        statement = self.statement
        used = statement.used
        for wanted in range(REPLANS_MAX):
            if statement.past_states:
                statement.past_states = []
            try:
                if failures:
                    raise failures.pop()
                return attempt()
            except RestartCaller as restart:
                prepare_restart(self, restart, wanted)
            except PlanOutdated, InterruptedByDdl:
                self.storage.moves_rest_until_s = monotonic() + 2 * (time() - statement.started_s)
                self.transactions.statement_failed()
                self.scope_is_old = True
            except NoSuchObject:
                self.transactions.statement_failed()
                gate, storage = self.storage.gate, self.storage
                if self.scope.catalog is storage.catalog:  # a shard may have committed DDL that is not yet in the catalog
                    storage.await_catalog(inline=statement.inline)
                    if gate is not None:
                        gate.pass_through(inline=False)
                if self.scope.catalog is storage.catalog and not lost_temporary_tables.restore(self):
                    if self.transactions.explicit or not self.transactions.autocommit:  # its snapshot is older
                        raise error("TABLE_DEF_CHANGED") from None
                    raise
            except NarrowOverflow, Overflow:
                if statement.wide:
                    raise error("DATA_OUT_OF_RANGE", "DECIMAL", "the expression") from None
                statement.wide = True
                self.transactions.statement_failed()
            except ConstantRefused as refused:
                if statement.constants_by_row:
                    raise refused.problem from None
                statement.constants_by_row = True
                self.transactions.statement_failed()
            except HashesPending:
                self.transactions.statement_failed()
                raise awaited(self) from None
            except SystemTableWritten as written:
                from fauna.session.accounts import dumped_system_tables

                return cast(Found, dumped_system_tables.write(self, written))
            except NoValuesLeft as short:
                must_be_repeatable(self, short.number)
                self.transactions.statement_failed()
                reserve_more(self, short.number, wanted)
            must_be_repeatable(self)
            statement.used = used  # the next plan must not count the failed plan's tables as its caller's
            self.variables.restore(saved)
            self.current_scope()
        raise error("UNKNOWN_ERROR", "The table definition keeps changing; try again")

    def supply(self, name: str) -> Any:
        """Return the value of a SessionValue: a stored value, or an object for the engine's functions."""
        from fauna.session.session_values import supplied

        return supplied(self, name)

    # ── prepared statements ──

    def prepare(self, text: str) -> PreparedStatement:
        self._flat.close()
        if self.security.restricted:
            check_restrictions(self, text, again=True)
        try:
            with preparing(self, text):
                return self.prepared.add(text)
        except SqlError as problem:
            self.refused(text, problem)
            raise without_secrets_in_error(self, text, problem) from None

    def refused(self, text: str, problem: SqlError) -> None:
        """Record a statement that has failed before it could begin, in the diagnostics, the counters and the audit trail."""
        self._flat.close()
        before, self.statement = self.statement, Statement(text, (), False, time())
        try:
            self.statement.errno = problem.errno
            self.diagnostics.row_count = -1
            self.new_context(storing=False).warn_error(without_secrets_in_error(self, text, problem), "Error")
            statement_timing.observe(self, self.statement, 1)
            if self.instance.audit.rules.on:
                hooks.failed(self, problem)
        finally:
            self.statement = before

    def execute_prepared(self, statement_id: int, params: Params, *, inline: bool) -> Result | LocalInfile:
        return self.run_prepared(self.prepared.must_get(statement_id, "mysqld_stmt_execute"), params, inline=inline)

    def prepared_read(self, statement_id: int, columns: tuple[ResultColumn, ...], query: PacketQuery) -> OffloadedPlan | None:
        """Return the plan that `offload_socket` uses for a statement that has returned these columns."""
        from fauna.session.fastpath.offload import prepared_read

        return prepared_read(self, self.prepared.must_get(statement_id, "mysqld_stmt_execute"), columns, query)

    def text_read(self, text: str, columns: tuple[ResultColumn, ...], query: PacketQuery) -> tuple[OffloadedPlan, str] | None:
        """Return the plan that `offload_socket` uses for texts like this one, with these columns, and their template."""
        from fauna.session.fastpath.offload import text_read

        return text_read(self, text, columns, query)

    def offload_socket(self, reads: Sequence[tuple[OffloadedPlan, OffloadedRead]], socket: OffloadedSocket) -> ReadOffload | None:
        """Let a worker thread serve these reads on the client's socket; return None if the socket stays with the event loop."""
        from fauna.session.fastpath.offload import offload_socket

        return offload_socket(self, reads, socket)

    def count_offloaded(
        self, answered: OffloadedCounts, rows: int, all_stats: Sequence[tuple[StatementStats, int]], batches: Sequence[Batch]
    ) -> None:
        from fauna.session.fastpath.offload import count_offloaded

        count_offloaded(self, answered, rows, all_stats, batches)

    def execute_bulk(self, statement_id: int, rows: Sequence[BulkRow], *, inline: bool) -> Result:
        """Run the statement for each of `rows`, atomically."""
        statement = self.prepared.must_get(statement_id, "mysqld_stmt_execute")
        running = self._begin(statement.text, (), inline)
        try:
            home = self.current_scope().home
            elsewhere = statement.home is not None and statement.home != home
            with self.prepared.at_home(statement.home) if elsewhere and statement.home else contextlib.nullcontext():
                return self.guarded(lambda: bulk.run(self, statement, rows))
        except MustWait, MustMove:
            self._mark_retried(running)
            raise
        except BaseException as problem:  # noqa: BLE001
            raise lifecycle.failing(running, failed(self, problem)) from None
        finally:
            self._end(running, 1)

    def run_prepared(self, statement: PreparedStatement, params: Params, *, inline: bool) -> Result | LocalInfile:
        """Execute with bound parameters."""
        return self.answer_prepared(statement, params, inline, None)  # type: ignore[return-value]

    def answer_prepared(
        self, statement: PreparedStatement, params: Params, inline: bool, replies: Replies | None
    ) -> bytes | Result | LocalInfile:
        """Do `run_prepared`, with `replies` as in `answer`."""
        plan, text, scope = statement.last_plan, statement.text, self.scope
        try:
            if plan is None:
                if (words := of_text(text)) is not None:
                    return self._flat.run(PATHS[type(words)], words, (), text, text, inline, replies)
            elif statement.last_scope == scope.key and statement.home in (scope.home, None):
                types, args = zip(*params) if params else ((), ())  # noqa: B905 (they are pairs)
                if types == statement.last_types and (path := plan.path[0] if plan.path else path_of(plan)) is not None:
                    return self._flat.run(path, plan, args, text, text, inline, replies)
            running, failures = None, []
        except GaveUp as flat:
            running, failures = flat.statement, flat.failures
        running = running or self._begin(text, params, inline)
        running.params = params
        return self._run_begun(running, statement, params, inline, 1, failures)

    def run_named(self, statement: PreparedStatement, params: Params) -> Result | LocalInfile:
        """Run a statement for EXECUTE.  It shares the enclosing statement's pending KILL and time limit."""
        inline = self.statement.inline
        if self.security.restricted:
            check_restrictions(self, statement.text, again=True)
        hooks.replaced(self)
        self.statement = Statement(statement.text, params, inline, self.storage.clock.statement_s())
        return self._run_begun(self.statement, statement, params, inline, 0)

    def _run_begun(
        self, running: Statement, statement: PreparedStatement, params: Params, inline: bool, count: int,
        failures: list[BaseException] | None = None,
    ) -> Result | LocalInfile:  # fmt: skip
        try:
            scope = self.scope
            if self.scope_is_old or scope.catalog is not self.storage.catalog:
                scope = self.current_scope()
            if failures:
                if type(statement.statement) not in CACHED:
                    raise failures.pop()
                return self._run_again(statement, Attempt(self.variables.save(), failures))
            if statement.home is not None and statement.home != scope.home:
                with self.prepared.at_home(statement.home):
                    if type(statement.statement) in CACHED:
                        return self.run_cached(statement, params, self.packet_forms)
                    ran = self.run_statement(statement.statement, params, inline)
                return ran.within(partial(self.prepared.at_home, statement.home)) if isinstance(ran, LocalInfile) else ran
            if type(statement.statement) not in CACHED:
                return dispatch.run(self, statement.statement)
            plan = statement.last_plan
            if count and plan is not None and statement.last_scope == scope.key:
                if tuple(map(_TYPE, params)) == statement.last_types:
                    return self._run_known(plan, tuple(map(_VALUE, params)), self._run_again, statement)
            return self.run_cached(statement, params, self.packet_forms)
        except MustWait, MustMove:
            self._mark_retried(running)
            raise
        except BaseException as problem:  # noqa: BLE001
            declared = [sql_type for sql_type, _ in params]
            raise lifecycle.failing(running, failed(self, problem, partial(_values_of, params), declared)) from None
        finally:
            self._end(running, count)

    def run_inner(self, statement: ast.Statement) -> Result | LocalInfile:
        """Run a nested statement; its plan is cached as long as its syntax tree is."""
        running = self.statement
        if type(statement) in CACHED:
            return self.run_cached(self.prepared.inner(statement), running.params)
        return self.run_statement(statement, running.params, running.inline)

    def _run_again(self, statement: PreparedStatement, first: Attempt | None) -> Result:
        return self.run_cached(statement, self.statement.params, self.packet_forms, first)

    def run_cached(
        self, statement: PreparedStatement, params: Params, forms: PacketForms | None = None, first: Attempt | None = None
    ) -> Result:
        """Plan a prepared statement, or take its cached plan, and run it."""
        types = tuple([sql_type for sql_type, _ in params])
        if len(types) >= bulk.SPLIT_ROWS_MIN and (split := bulk.split_rows(statement, params, types)) is not None:
            return self._guarded(lambda: bulk.run(self, *split), first)
        args = [value for _, value in params]
        return self._guarded(lambda: run_plans.run(self, self.plan_prepared(statement, types, args), args, forms), first)

    def plan_prepared(self, statement: PreparedStatement, types: tuple[SqlType, ...], args: Sequence[Stored]) -> Plan:
        """Return the plan, possibly cached, for parameters of these types."""
        running, scope = self.statement, plan_key(self)
        cached_serve = not running.wide
        plan = statement.last_plan
        if cached_serve and plan is not None and statement.last_scope == scope and statement.last_types == types:
            return plan
        key = (scope, types)
        plan = statement.plans.get(key) if cached_serve else None
        if plan is not None:
            if not running.constants_by_row:
                statement.last_plan, statement.last_scope, statement.last_types = plan, scope, types
            return plan
        if running.inline and len(statement.text) > PLANNED_INLINE_CHARACTERS_MAX:
            raise MustMove
        if statement.deciding:
            return self.plan_prepared(statement.with_values(types, args), types, args)
        kept = statement.past_plans.get(key) if cached_serve else None
        plan = system_time.cached_plan(self, kept, args) if kept else None
        if plan is not None:
            return plan
        context = bind_context(self, SlotTypes(types), args)
        context.volatile = False  # see `plan_key`
        plan = planned(self, context, statement.statement)
        if not context.volatile:
            statement.keep(key, CachedPlan(plan, moments=tuple(context.times.moments)))
        return plan

    def close_prepared(self, statement_id: int) -> None:
        self.prepared.close(statement_id)

    # ── the rest of the protocol ──

    def must_be_free(self) -> None:
        """Check a restricted session before a command that is not a statement."""
        if self.security.restricted:
            must_be_free(self)

    def field_list(self, table: str, wild: str) -> tuple[ResultColumn, ...]:
        """Return the columns for COM_FIELD_LIST."""
        self._flat.close()
        if self.database is None:
            raise error("NO_DB")
        query = ast.Select((ast.SelectItem(ast.Star(), None, "*"),), ast.NamedTable(ast.TableName(table)))
        plan = planned(self, bind_context(self, SlotTypes()), ast.QueryStatement(query), may_describe)
        assert isinstance(plan, QueryPlan)
        if not wild:
            return plan.columns
        from fauna.sql.runtime.collation import like

        matches = like("utf8mb4_general_ci", wild)
        return tuple(c for c in plan.columns if matches(c.name))

    def statistics(self) -> str:
        return self.instance.sessions.statistics()

    def debug(self) -> None:
        """Handle COM_DEBUG.  Nothing is logged, because the log already reports problems."""
        must_hold(self, (RequiredPrivilege("SUPER"),))

    def _close_stream(self) -> None:
        if self.calls.stream is not None:
            from fauna.session.call import change_streams

            change_streams.close(self)

    def reset(self, *, inline: bool = False) -> None:
        """Handle COM_RESET_CONNECTION: reset the session except for its database and FOUND_ROWS()."""
        if inline and self.temporaries.by_name:
            raise MustMove
        self.transactions = self.transactions.leave()
        self.table_locks.forget(self.client.connection_id)
        self._close_stream()
        self.prepared.clear()
        run_ddl.drop_temporaries(self)
        self.forget()
        self.diagnostics.last_insert_id = self.diagnostics.row_count = 0
        user_locks.LOCKS.release_all(self.client.connection_id)
        self.scope_changed()
        self.current_scope()
        self.new_context(storing=False)

    def set_option(self, multi_statements: bool) -> None:
        """Accept COM_SET_OPTION.  The protocol layer splits statements, so the session stores nothing."""

    def state_changes(self) -> StateChanges | None:
        from fauna.session.state_changes import state_changes

        return state_changes(self) if self.variables.names_set or self.variables.schema_chosen else None

    @property
    def running_text(self) -> str:
        """The text of the client's running or latest statement."""
        current = self.routed or self.statement
        return (current.outermost or current).text

    def interrupt(self) -> None:
        self.watch.interrupt()

    def close(self) -> None:
        if self._closed:
            return
        self._closed = True
        self.timed(0)
        self.prepared.clear()
        self.transactions = self.transactions.leave()
        self.table_locks.forget(self.client.connection_id)
        self._close_stream()
        run_ddl.drop_temporaries(self)
        if self.remote is not None:
            self.remote.close()
        self.instance.sessions.closed(self)
        if self.client.account is not None and not self.client.is_login_audited:
            self.instance.audit.disconnected(self.client.user, self.client.host, self.client.connection_id)
        user_locks.LOCKS.release_all(self.client.connection_id)


def _values_of(params: Params) -> list[Stored]:
    return [value for _, value in params]


def may_decrypt(session: State, database: str = "", table: str = "", column: str = "") -> bool:
    """Return whether the session has DECRYPT on the column, or on everything if no names are given."""
    granted_privileges = session.security.granted_privileges
    return granted_privileges is None or not granted_privileges.lacks(
        RequiredPrivilege(DECRYPT, database, table, (column,) if column else None)
    )
