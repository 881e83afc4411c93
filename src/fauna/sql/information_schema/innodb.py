"""INNODB_TRX, INNODB_LOCKS, INNODB_LOCK_WAITS and SHOW ENGINE INNODB STATUS: open transactions, locks and lock waits.

As in MariaDB, only the locks that are waited for and the locks that block them are listed.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Final

from fauna.errors import error
from fauna.sql.information_schema.info_context import InfoContext
from fauna.sqltypes import Row

if TYPE_CHECKING:
    from fauna.sql.information_schema.open_transactions import OpenTransaction

QUERY_MAX: Final = 1024
_LINE: Final = "-" * 12
OF_DATA_NODES: Final = (
    "INNODB_BUFFER_POOL_STATS", "INNODB_CMP", "INNODB_CMPMEM", "INNODB_METRICS", "INNODB_SYS_COLUMNS", "INNODB_SYS_FIELDS",
    "INNODB_SYS_FOREIGN", "INNODB_SYS_FOREIGN_COLS", "INNODB_SYS_INDEXES", "INNODB_SYS_TABLES", "INNODB_SYS_TABLESPACES",
    "INNODB_SYS_TABLESTATS", "INNODB_SYS_VIRTUAL",
)  # fmt: skip
"""The tables whose rows a cluster reads from its primaries."""


def _listed(context: InfoContext) -> list[OpenTransaction]:
    if not context.sees_processes():
        raise error("SPECIFIC_ACCESS_DENIED", "PROCESS")
    return list(context.transactions())


def transactions(context: InfoContext) -> Iterator[Row]:
    for each in _listed(context):
        wanted = each.wanted
        yield (
            each.number,
            "LOCK WAIT" if wanted is not None else "RUNNING",
            each.started,
            wanted.id_of(each.number) if wanted is not None else None,
            wanted.since if wanted is not None else None,
            each.locks + each.changes,
            each.connection,
            each.query[:QUERY_MAX] if each.query is not None else None,
            "",
            int(each.query is not None),
            int(each.locks > 0),
            each.locks,
            0,
            each.locks,
            each.changes,
            0,
            each.isolation,
            each.unique_checks,
            each.foreign_key_checks,
            None,
            int(each.read_only),
            0,
        )


def locks(context: InfoContext) -> Iterator[Row]:
    seen: set[str] = set()
    for each in _listed(context):
        wanted = each.wanted
        for number in (each.number, *wanted.holders) if wanted is not None else ():
            if wanted is not None and wanted.id_of(number) not in seen:
                seen.add(wanted.id_of(number))
                yield wanted.row(number)


def lock_waits(context: InfoContext) -> Iterator[Row]:
    for each in _listed(context):
        wanted = each.wanted
        if wanted is not None:
            for holder in wanted.holders:
                yield each.number, wanted.id_of(each.number), holder, wanted.id_of(holder)


def monitor(context: InfoContext) -> str:
    """Return the applicable parts of the output of SHOW ENGINE INNODB STATUS."""
    line = "=" * 37
    listed = _listed(context)
    text = [
        "",
        line,
        f"{context.now()} INNODB MONITOR OUTPUT",
        line,
        _LINE,
        "TRANSACTIONS",
        _LINE,
        f"Trx id counter {max([each.number for each in listed], default=0) + 1}",
        "LIST OF TRANSACTIONS FOR EACH SESSION:",
    ]
    for each in sorted(listed, key=lambda one: one.number, reverse=True):
        text += _described(each, listed)
    return "\n".join([*text, "-" * 28, "END OF INNODB MONITOR OUTPUT", "=" * 28, ""])


def _described(each: OpenTransaction, listed: list[OpenTransaction]) -> Iterator[str]:
    wanted = each.wanted
    yield f"---TRANSACTION {each.number}, ACTIVE {each.active_s} sec"
    waits = "LOCK WAIT " if wanted is not None else ""
    yield f"{waits}{each.locks} row lock(s), undo log entries {each.changes}"
    yield f"MySQL thread id {each.connection}, {each.host} {each.user}"
    if each.query is not None:
        yield each.query
    if wanted is None:
        return
    yield f"------- TRX HAS BEEN WAITING {wanted.waited_s} SEC FOR THIS LOCK TO BE GRANTED:"
    mode = "S" if wanted.shared else "X"
    data = f" value {wanted.data}" if wanted.data is not None else ""
    where = f"index {wanted.index} of table {wanted.table}{data}" if wanted.index else f"every table of shard {wanted.shard}"
    yield f"RECORD LOCKS {where} trx id {each.number} lock_mode {mode} waiting"
    threads = {one.number: one.connection for one in listed}
    for holder in wanted.holders:
        yield f"held by trx id {holder}, MySQL thread id {threads.get(holder, 0)}"
    yield "-" * 18
