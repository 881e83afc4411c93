"""The commits that complete a restore whose tables were pruned after the restored time."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import closing
from typing import Any, Final

from fauna.backup.restore import Restored
from fauna.catalog.literals import quote_name
from fauna.catalog.retention import server_retention
from fauna.catalog.retention_history import Change
from fauna.catalog.schema import Catalog
from fauna.execute.engine import open_directory
from fauna.result import Result
from fauna.session.client_info import ClientInfo
from fauna.session.instance.instance import Instance
from fauna.session.session import Session
from fauna.settings import Settings
from fauna.shard.shard import locked
from fauna.txn.gap_recorder import GapRecorder

_CONNECTION_ID: Final = (1 << 31) - 1
_COUNTER: Final = re.compile(r"^\) .*? AUTO_INCREMENT=(\d+)", re.MULTILINE)


def amend(settings: Settings, restored: Restored) -> None:
    """Refuse reads of the inexact past, record the retention that has pruned, and move counters past rows of a later time."""
    with (
        closing(Instance(open_directory(settings.data, settings.key), settings)) as instance,
        closing(Session(instance, ClientInfo(_CONNECTION_ID, "root", "localhost", None))) as session,
    ):
        tables = {(each.schema, each.name): each for each in instance.storage.catalog.tables()}
        _record_gaps(instance, {tables[each.database, each.table].id for each in restored.inexact})
        for name in sorted(restored.pruned):
            _record_retention(instance, session, name)
        for each in restored.inexact:
            if each.holds == "later" and tables[each.database, each.table].auto_column is not None:
                name = quote_name(each.database, each.table)
                ((_, definition),) = _run(session, f"SHOW CREATE TABLE {name}")
                counter = _COUNTER.search(str(definition))
                _run(session, f"ALTER TABLE {name} AUTO_INCREMENT = {counter[1] if counter else 1}")  # or after the highest row


def _record_gaps(instance: Instance, table_ids: set[int]) -> None:
    """Put the kept history of these tables, up to now, into a gap."""
    past, shard = instance.past, instance.storage.shards[0]
    if past is None or not table_ids:
        return
    recorder = GapRecorder(shard, past.gaps)
    recorder.create_table()
    branch = locked(shard)
    try:
        for table_id in sorted(table_ids):
            recorder.record(branch.statements, {table_id}, past.kept_from(table_id))
        recorder.record(branch.statements, set(), 0)
        branch.commit().wait()
    finally:
        branch.rollback()
    recorder.settle()


def _run(session: Session, sql: str) -> list[Any]:
    result = session.execute(sql, inline=False)
    assert isinstance(result, Result)
    return list(result.rows or ())


def _record_retention(instance: Instance, session: Session, physical: str) -> None:
    """Set a period that covers a table's pruned changes and set it back, if it got its period only after the restored time.

    Verification would otherwise take the pruning for tampering.
    """
    assert instance.chain is not None
    retention, number, storage = instance.chain.retention, int(physical[1:]), instance.storage
    until_us = max([shard.pruning.kept_from(physical) for shard in storage.shards])
    with retention.history() as history:
        last = history.latest(number)
    for statement, period in _holders(storage.catalog, last) if last is not None else ():
        with retention.history() as history:
            if until_us <= history.limit_us(number, now_us := storage.clock.system_us()):
                return
        for each in (f"{max((now_us - until_us) // 1_000_000, 1)} seconds", period):
            _run(session, f"{statement} = '{each}'")


def _holders(catalog: Catalog, last: Change) -> Iterator[tuple[str, str]]:
    """Yield the start of the statement that sets a period, and the present period, from the table's up to the server's."""
    option = "SYSTEM_VERSIONING_RETENTION"
    for table in [each for each in catalog.tables() if (each.schema, each.name) == (last.schema, last.name)]:
        yield f"ALTER TABLE {quote_name(table.schema, table.name)} {option}", table.retention
    if (database := catalog.database(last.schema)) is not None:
        yield f"ALTER DATABASE {quote_name(last.schema)} {option}", database.retention
    yield "SET GLOBAL history_retention", server_retention(catalog)
