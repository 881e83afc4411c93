"""CHECK TABLE: a table's pages and indexes are checked, and its rows are compared with the chain."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from fauna.catalog.schema import Table
from fauna.errors import REPAIR_ADVICE, error
from fauna.session.state import State
from fauna.shard.engine_errors import EngineError, NoSuchObject
from fauna.shard.statement_thread import leniently
from fauna.verification.findings import UNCOMPARED, CannotVerify, Report, Stopped

_PROBLEMS_SHOWN_MAX: Final = 10


def compared(session: State, tables: Sequence[Table]) -> Report:
    """Compare tables with the chain, which is read once for all of them. A database without a chain has no findings."""
    chain = session.instance.chain
    labels = [f"{table.schema}.{table.name}" for table in tables if not table.temporary]
    if chain is None or not chain.is_kept or not labels:
        return Report()
    try:
        return session.instance.verifier.damage(labels, lambda: session.watch.stop_reason() is not None)
    except Stopped:
        raise session.watch.stop_reason() or error("QUERY_INTERRUPTED") from None
    except CannotVerify as problem:
        if any(session.storage.catalog.relation(each.schema, each.name) is None for each in tables if not each.temporary):
            raise NoSuchObject(str(problem)) from None  # DDL has removed a table, so the statement starts again
        raise error("UNKNOWN_ERROR", f"the rows could not be compared with the chain: {problem}") from None


def differences(session: State, label: str, report: Report) -> Iterator[tuple[str, str]]:
    """Yield the levels and messages for a table. They quote no row, because the account may not be allowed to read it."""
    details = f"CALL fauna.verify('{label}') has the details"
    if any(each.table == label for each in report.findings):
        yield "error", f"The table does not match its chain; {details}" + (f". {REPAIR_ADVICE}" if session.remote is None else "")
    elif any("." not in each.table for each in report.findings):
        yield "error", f"The table cannot be compared with its chain; {details}"
    elif label in report.uncompared:
        yield "warning", f"The table's changes are pruned, {UNCOMPARED}"


def structure_problems(session: State, physical: str, *, is_temporary: bool) -> list[str]:
    """Return what the engine finds wrong with a table's pages, indexes and constraints."""
    session.storage.await_ddl()
    shards = session.storage.shards[: 1 if is_temporary else None]
    try:
        with leniently():  # the message of a VIRTUAL value that does not fit would quote a row that may be hidden
            found = [
                row for shard in shards for row in shard.autocommit_query(f"PRAGMA integrity_check({physical})", (), inline=False)
            ]
    except NoSuchObject:  # DDL has replaced the table, so the statement starts again
        raise
    except EngineError as problem:
        return [problem.text]
    return [str(text) for (text,) in found if text != "ok"][:_PROBLEMS_SHOWN_MAX]
