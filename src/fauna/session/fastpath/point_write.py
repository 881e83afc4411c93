"""The fast path for a prepared single-row INSERT, UPDATE or DELETE by key, within a transaction.

It goes from the client's packet to the changed row without a plan lookup or value conversion.  `fastpath_write` builds the
cached form after the statement has run with such a plan.  `write` runs it while the plan and its privilege check are valid
and the arguments are plain; otherwise it returns None, and the general executor takes over.
"""

from __future__ import annotations

from collections.abc import Sequence
from time import time
from typing import TYPE_CHECKING, Final

from fauna import native
from fauna.catalog.charsets import charset_of
from fauna.catalog.placement import SINGLE_SHARD
from fauna.catalog.schema import Column, Table
from fauna.errors import SqlError
from fauna.execute.run import Counts
from fauna.ir.expressions import ParamSource, Slot
from fauna.plan.plan import Plan
from fauna.plan.writing import DeletePlan, InsertPlan, PointWrite, UpdatePlan
from fauna.session.failures import failed
from fauna.session.fastpath.guard import may_run
from fauna.session.lifecycle import begin, end, failing
from fauna.session.prepared_statement import KeyedWrite, PreparedStatement
from fauna.shard.keyed_change import CHANGED, LEFT, MISSED, KeyedChange
from fauna.shard.shard import Transaction
from fauna.sql.convert import StoreLabel, store_conversion
from fauna.sql.convert.plain import UTF8_SETS, PlainStore, plain_store
from fauna.sqltypes import INT64_MAX, INT64_MIN, INTEGERS, MustMove, MustWait, SqlType, Stored

if TYPE_CHECKING:
    from fauna.session.state import State

ARGUMENTS_MAX: Final = 64
_ANY_INTEGER: Final[PlainStore] = (1, 0, 0, 0, INT64_MIN, INT64_MAX, None)
_LOCK_WAIT_TIMEOUT: Final = 1205


def fastpath_write(session: State, statement: PreparedStatement, types: bytes, codes: bytes) -> KeyedWrite | None:
    """Return the cached form of the plan that has just run.  `types` and `codes` describe the arguments, as in `PacketQuery`."""
    plan, arguments = statement.last_plan, types + codes
    if statement.written_by is not plan or statement.written_with != arguments:
        statement.written = _keyed_write(session, statement, types, codes)
        statement.written_by, statement.written_with = plan, arguments
    return statement.written


def _keyed_write(session: State, statement: PreparedStatement, types: bytes, codes: bytes) -> KeyedWrite | None:
    """Return the keyed write for the plan that has just run, if it only changes one row with plain arguments."""
    plan, library = statement.last_plan, native.compiled()
    point = _point_of(plan)
    if point is None or library is None or not 0 < statement.param_count <= ARGUMENTS_MAX:
        return None
    assert isinstance(plan, (InsertPlan, UpdatePlan, DeletePlan))
    scope = session.scope
    if statement.last_scope != scope.key or statement.home not in (None, scope.home) or session.storage.gate is not None:
        return None
    sources = _sources(plan, point)
    key_at = _key_at(plan, point, sources)
    if key_at < 0:
        return None
    stores = _stores(session, plan.table, point, sources, statement.last_types)
    if stores is None:
        return None
    arguments = library.StoredArguments(library.Stores(tuple(stores), tuple([source.index for source in sources])), types, codes)
    return KeyedWrite(statement.text, plan, statement.last_scope, arguments, key_at)


def _point_of(plan: Plan | None) -> PointWrite | None:
    """Return the plan's single-row write, if the plan does nothing else."""
    if not isinstance(plan, (InsertPlan, UpdatePlan, DeletePlan)):
        return None
    if plan.requirements.calls:
        return None
    if plan.sequences or plan.requirements.hashes or isinstance(plan, (InsertPlan, UpdatePlan)) and (plan.notes or plan.ignore):
        return None
    return plan.point if plan.point is not None and plan.point.shard_of is None else None


def _sources(plan: Plan | None, point: PointWrite) -> Sequence[Slot]:
    """Return the sources of the engine's parameters; empty unless all are arguments."""
    sources: Sequence[ParamSource] = point.select.params.sources
    if isinstance(plan, InsertPlan):
        values = plan.rows[0].values
        sources = values.sources if values is not None else ()
    slots = [source for source in sources if isinstance(source, Slot)]
    return slots if len(slots) == len(sources) else ()


def _key_at(plan: InsertPlan | UpdatePlan | DeletePlan, point: PointWrite, sources: Sequence[Slot]) -> int:
    """Return the index of the source that is the unconverted row id, or -1."""
    key = point.key
    if key.type.kind not in INTEGERS or not sources:
        return -1
    if isinstance(plan, InsertPlan):  # the key is assigned to its column like the other values
        column = plan.table.rowid_column
        return plan.columns.index(column) if column in plan.columns else -1
    if not isinstance(key, Slot) or key.convert:
        return -1
    places = [source.index for source in sources]
    return places.index(key.index) if key.index in places else -1


def _stores(
    session: State, table: Table, point: PointWrite, sources: Sequence[Slot], types: Sequence[SqlType]
) -> list[PlainStore] | None:
    """Return how each argument is stored; None if one has no plain values or needs more than a column assignment."""
    if charset_of(str(session.variables.values["collation_connection"])).name not in UTF8_SETS:
        return None
    time_zone = str(session.variables.values["time_zone"])
    stores: list[PlainStore | None] = [None] * len(types)
    for source in sources:
        if not source.convert and source.type.kind in INTEGERS and types[source.index].kind in INTEGERS:
            stores[source.index] = _ANY_INTEGER
    for slot, column in point.given:
        store = plain_store(column, time_zone) if _is_assignment(slot, column, table, types[slot.index]) else None
        if store is None:
            return None
        stores[slot.index] = store
    found = [store for store in stores if store is not None]
    return found if len(found) == len(types) else None


def _is_assignment(slot: Slot, column: Column, table: Table, given: SqlType) -> bool:
    """Return whether the argument is only converted for storing in the column."""
    converts = store_conversion(given, column.sql_type, StoreLabel(table.schema, table.name, column.name))
    wanted = (0 if converts is None else 1) + (0 if column.nullable or column.auto_increment else 1)  # the NOT NULL check
    return len(slot.convert) == wanted and (converts is None or slot.convert[0] is converts)


def write(session: State, kept: KeyedWrite, packet: bytes) -> Counts | None:
    """Run the cached write.  Return None if nothing was changed, although the row may be locked."""
    transactions = session.transactions
    if (
        not may_run(session, kept.scope_key, kept.requirements)
        or session.scope.old_slots
        or session.instance.variables.values["read_only"]
    ):
        return None
    if not transactions.explicit or transactions.read_only or transactions.is_xa:
        return None
    values = kept.arguments.read(packet)
    rowid = values[kept.key_at] if values is not None else None
    if rowid is None or kept.counted is not None and not session.instance.numbers.auto_increments.is_behind(kept.counted, rowid):
        return None
    statement = begin(session, kept.text, (), True, time())
    context = session.new_context(storing=True)
    context.null_fails = context.strict
    try:
        outcome = _change(session, transactions.for_writing(), kept.change, rowid, values)
    except MustWait, MustMove:
        statement.retried = True
        return None  # the general executor continues
    except Exception as problem:  # noqa: BLE001
        current = transactions.current
        if current is not None and current.is_open and not _was_waiting(problem):
            statement.retried = True
            return None  # the general executor reports the error with the arguments
        raise failing(statement, failed(session, problem)) from None
    else:
        if outcome == LEFT:
            statement.retried = True
            return None
        counts = _counts(session, kept, outcome, rowid)
        session.status_counters.changed(kept.change.op, counts.changed if kept.updates else counts.affected)
        session.diagnostics.row_count = counts.affected
        return counts
    finally:
        end(session, statement, 1)


def _change(session: State, transaction: Transaction, change: KeyedChange, rowid: int, values: Sequence[Stored]) -> int:
    """Return an outcome of `keyed_change`.  Warnings and changed definitions are left to the general executor."""
    writer, context = transaction.writer(SINGLE_SHARD), session.diagnostics.context
    outcome = writer.change_row(change, rowid, values)
    is_current = session.scope.catalog is session.storage.catalog  # stays true, because the row is locked
    if is_current and not context.warnings_count and context.insert_id is None:
        return outcome
    if outcome == CHANGED:
        writer.take_row_back()
    return LEFT


def _counts(session: State, kept: KeyedWrite, outcome: int, rowid: int) -> Counts:
    if outcome == MISSED:
        return Counts()
    if kept.updates:
        changed = 1 if outcome == CHANGED else 0
        return Counts(1 if session.client.found_rows else changed, 1, changed)
    return Counts(1, records=1, insert_id=rowid if kept.counted is not None else 0)


def _was_waiting(problem: Exception) -> bool:
    return isinstance(problem, SqlError) and problem.errno == _LOCK_WAIT_TIMEOUT
