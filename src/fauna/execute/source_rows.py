"""Reading the rows from which an INSERT takes its values, where they may depend on the table that it writes."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from hashlib import blake2b

from fauna.catalog.placement import SINGLE_SHARD
from fauna.execute.row_buffer import RowBuffer
from fauna.execute.row_queries import Turns
from fauna.execute.run import Args, Run
from fauna.plan.writing import InsertPlan, SelectedRows
from fauna.shard.shard import Rows, TableAccess
from fauna.sqltypes import Row, Stored


def guards_target(run: Run, plan: InsertPlan, reads: Sequence[TableAccess]) -> bool:
    """Tell whether others must not add rows until the transaction ends, because the new row depends on the rows that are there.

    InnoDB's gap locks make `MAX(n) + 1` and `WHERE NOT EXISTS (…)` safe at REPEATABLE READ."""
    return run.guards_reads and any(each.table == plan.table.physical and not each.is_one_row for each in reads)


def selected_rows(run: Run, plan: InsertPlan, selected: SelectedRows, args: Args, opened: list[Rows]) -> Iterable[Row]:
    """Return the rows of INSERT … SELECT, all read beforehand if writing them could disturb the query.

    A transaction with a fixed snapshot and conflict checks copies from that snapshot.  If the query reads the target, the
    latest rows must give the same result; otherwise the transaction ends with error 1213.  A result that is
    still open is added to `opened`, for the caller to close."""
    reads = selected.reads(args, run.supply)

    def read(lock: bool) -> Rows:
        run.context.row = 0  # tick() counts
        rows = run.read(selected.statement, selected.distribution, args, reads, lock)
        for snapshot in run.transaction.snapshots:
            snapshot.note_copied([access.table for access in reads])
        return rows

    if selected.in_turn is not None:  # each row is computed only when it is requested, after the one before it is written
        turns = Turns(run, selected.in_turn, args, latest=False)
        return filter(None, map(turns.values, RowBuffer(read(False).fetch)))
    guards = guards_target(run, plan, reads)
    if guards and run.transaction.writer(SINGLE_SHARD).branch.snapshot.is_binding:
        if not selected.is_repeatable:
            return RowBuffer(read(False).fetch)
        latest = RowBuffer(read(True).fetch)
        _check_against_snapshot(run, reads, latest, lambda: read(False))
        return latest
    rows = read(guards)
    buffered = selected.reads_target or plan.place or plan.upsert or plan.replacement or plan.ignore or plan.triggered
    if buffered:
        return RowBuffer(rows.fetch)
    opened.append(rows)
    return rows


def _check_against_snapshot(run: Run, reads: Sequence[TableAccess], latest: RowBuffer, read_snapshot: Callable[[], Rows]) -> None:
    """Raise error 1213 if the snapshot gives other rows than `latest`.  It is read only if others have changed its tables."""
    tables = [access.table for access in reads]
    snapshots = [run.transaction.writer(shard).branch.snapshot for shard in range(run.shards)]
    outdated = next((each for each in snapshots if each.is_outdated(tables)), None)
    if outdated is None:
        return
    muted, run.context.muted = run.context.muted, True
    try:
        same = unordered_digest(row[1:] for row in read_snapshot()) == unordered_digest(row[1:] for row in latest)
    finally:
        run.context.muted = muted
    if not same:
        outdated.conflict()


def unordered_digest(rows: Iterable[Sequence[Stored]]) -> int:
    """Return a sum of hashes, which does not depend on the order of the rows."""
    return sum(int.from_bytes(blake2b(ascii(tuple(row)).encode(), digest_size=16).digest()) for row in rows)
