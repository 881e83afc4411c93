"""Server and session data for information_schema, SHOW and the tables of `fauna`."""

from __future__ import annotations

import json
import time
from collections import Counter
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import apsw

from fauna.access.privileges import RequiredPrivilege
from fauna.access.subjects import Subject
from fauna.access.visibility import seen_by
from fauna.catalog.partitions import number as partition_number
from fauna.catalog.partitions import sub_number
from fauna.catalog.placement import SINGLE_SHARD, placement_of
from fauna.catalog.schema import Table
from fauna.chain.checkpoint import CheckpointError
from fauna.errors import error
from fauna.execute.table_sizes import size_of
from fauna.follow import status as follower_status
from fauna.session.accounts import show_policies
from fauna.session.accounts.names import lacks
from fauna.session.ddl.cluster_catalog import ServerStatistics, TableFacts
from fauna.session.ddl.table_expressions import compile_expression, parse_expression
from fauna.session.ddl.view_columns import described_view
from fauna.session.diagnostics import LOST
from fauna.session.instance.instance import Instance
from fauna.session.privileges.check import must_hold
from fauna.session.privileges.row_visibility import is_held
from fauna.session.remote.innodb_tables import innodb_rows
from fauna.session.state import State
from fauna.session.status.open_transactions import open_transactions, with_waits
from fauna.session.status.show_status import status_rows
from fauna.session.table_readers import readers_of
from fauna.session.variable_definitions import SERVER_VERSION
from fauna.shard.engine_errors import NoSuchObject
from fauna.sql import fauna_schema
from fauna.sql.information_schema import InfoContext, Process, TableStatistics
from fauna.sqltypes import MustMove

if TYPE_CHECKING:
    from fauna.sql.show.listings import ShowContext

_COUNT_ATTEMPTS_MAX: Final = 8

SIZES_INLINE_MAX = 4
_MYSQLDUMP: Final = {"program_name": "mysqldump", "_client_name": "libmysql"}


def info_context(session: State, *, temporaries: bool = True) -> InfoContext:
    """Return what the current principal sees.  Its callbacks may be called after a view's definer has been left.

    temporaries: the session's temporary tables take the place of others, as they do where a statement names a table."""
    instance, subject = session.instance, session.security.subject()
    catalog = session.catalog if temporaries else session.catalog.without_temporaries()
    only_of = session.security.effective.user if session.security.definer else session.client.user
    facts = instance.cluster.statistics() if instance.cluster is not None else None
    return InfoContext(
        catalog if session.security.granted_privileges is None else seen_by(session.security.granted_privileges, catalog),
        session.security.effective,
        session.database,
        _Statistics(session, subject, facts),
        partial(_variables, session),
        partial(status_rows, session),
        lambda: (),
        partial(_processes, session, only_of if lacks(session, RequiredPrivilege("PROCESS")) else None),
        instance.accounts.acl,
        session.security.role,
        lambda: session.now()[:19],
        SERVER_VERSION,
        next_auto_increment=partial(_next_auto_increment, session, facts),
        user_variables=lambda: [(name, *kept) for name, kept in session.variables.user_defined.items()],
        names_of=instance.names.of,
        granted_privileges=session.security.granted_privileges,
        is_hidden=lambda name: session.storage.catalog.database(name) is not None,
        last_executed=instance.event_runs.last_executed,
        transactions=partial(open_transactions, session),
        partition_rows=partial(_partition_rows, session, subject, facts),
        view_columns=partial(described_view, session),
        time_zone=session.zone(),
        innodb_rows=partial(innodb_rows, session, is_allowed=session.security.granted_privileges is None),
        for_mysqldump=session.client.attributes.items() >= _MYSQLDUMP.items(),
    )


def _processes(session: State, only_of: str | None) -> list[Process]:
    """List the connections of one user, or of all."""
    found = with_waits(session, session.instance.sessions.processes(session.storage.catalog))
    return [process for process in found if only_of in (None, process.user)]


def info_argument(session: State) -> Any:
    """Return the argument for the virtual tables of information_schema."""
    return apsw.pyobject(info_context(session, temporaries=False))


def show_context(session: State, *, temporaries: bool = True) -> ShowContext:
    from fauna.sql.show.listings import ShowContext  # on first use, which keeps it out of an idle server's memory

    warnings = session.diagnostics.context.warnings
    following = session.instance.follower_status()
    return ShowContext(
        info_context(session, temporaries=temporaries),
        warnings,
        session.diagnostics.context.warnings_count,
        sum(w.level == "Error" for w in warnings),
        follower_status.replica(following) if following is not None else None,
        session.current_scope().settings.sql_mode,
        session.variables.values["sql_quote_show_create"],
    )


def fauna_rows(name: str, session: State) -> str:
    """Return all rows of a `fauna` table as a JSON array; for a streamed table, return the time up to which it is read."""
    instance = session.instance
    if name in fauna_schema.STREAMED:
        return _settled(session)
    if name == "checkpoints":
        outcomes = instance.witness.outcomes() if instance.witness is not None else {}
        try:
            kept = instance.checkpoints.kept()
        except CheckpointError as problem:
            raise error("UNKNOWN_ERROR", str(problem)) from None
        return json.dumps(list(fauna_schema.checkpoints(kept, outcomes)))
    if name == "policies":
        return json.dumps(list(show_policies.rows(session)))
    if name == "statements":
        must_hold(session, (RequiredPrivilege("PROCESS"),))  # it shows the statements of all accounts
        return json.dumps(list(instance.sessions.digests.rows()))
    if name == "history_usage":
        return _history_usage(session)
    if name == "audit":
        return "[]"
    if name == "follower":
        following = instance.follower_status()
        return json.dumps(list(follower_status.rows(following)) if following is not None else [])
    facts = instance.node.shard_facts if instance.node is not None else partial(_shard_facts, instance)
    return json.dumps(list(fauna_schema.shards(instance.storage.catalog.slots, facts)))


def _history_usage(session: State) -> str:
    from fauna.txn.history_space import added

    must_hold(session, (RequiredPrivilege("PROCESS"),))  # it names the tables of all accounts
    if session.statement.inline:
        raise MustMove
    chain = session.instance.chain
    rows = added(chain.usage()) if chain is not None and chain.is_kept else []
    return json.dumps(rows)


def _settled(session: State) -> str:
    """Return the time up to which the chains are complete now, or "0" without a chain."""
    if session.statement.inline:
        raise MustMove
    chain = session.instance.chain
    if chain is None:
        return "0"
    past = chain.past
    now_us = past.now_us()
    past.settle(now_us)
    return str(now_us)


def _rows_on_shard(instance: Instance, number: int, schema: str, name: str) -> int:
    """Count the rows of the table that has this name, which concurrent DDL may rebuild or drop."""
    storage = instance.storage
    for _ in range(_COUNT_ATTEMPTS_MAX):
        table = storage.catalog.relation(schema, name)
        if not isinstance(table, Table) or placement_of(table).kind == "SINGLE" and number != SINGLE_SHARD:
            return 0
        try:
            ((count,),) = storage.shards[number].autocommit_query(f"SELECT count(*) FROM {table.physical}", (), inline=False)
            return int(count or 0)
        except NoSuchObject:
            storage.await_ddl()
    raise error("TABLE_DEF_CHANGED")


def _shard_facts(instance: Instance, number: int) -> fauna_schema.ShardFacts:
    shard = instance.storage.shards[number]
    rows = sum([_rows_on_shard(instance, number, table.schema, table.name) for table in instance.storage.catalog.tables()])
    files = [path for path in (shard.path, Path(f"{shard.path}-wal")) if path.exists()]
    size = sum(path.stat().st_size for path in files)
    return fauna_schema.ShardFacts(rows, size, shard.position, time.monotonic() - instance.sessions.started)


# ── tables ───────────────────────────────────────────────────────────────────────────────────────────────────────


class _Statistics:
    """Table sizes for one query.  They are read from the shards, so the event loop reads only a few."""

    __slots__ = ("_facts", "_left", "_subject", "_session")

    def __init__(self, session: State, subject: Subject, facts: TableFacts | None) -> None:
        self._facts = facts
        self._session = session
        self._subject = subject
        self._left = SIZES_INLINE_MAX

    def __call__(self, table: Table) -> TableStatistics:
        self._left -= 1
        if self._left < 0 and self._session.statement.inline:
            raise MustMove
        if is_held(self._subject, table):
            return TableStatistics()  # the row count would reveal hidden rows
        if self._facts is not None:
            return _on_server(self._session, self._facts, table).sizes
        try:
            size = size_of(table, readers_of(self._session, table))
        except NoSuchObject:
            return TableStatistics()  # a temporary table whose creation was rolled back, not yet recreated
        return TableStatistics(size.rows, size.data_bytes, size.index_bytes)


def _on_server(session: State, facts: TableFacts, table: Table) -> ServerStatistics:
    if session.statement.inline:
        raise MustMove
    return ServerStatistics() if table.temporary else facts.of(table)


def _partition_rows(session: State, subject: Subject, facts: TableFacts | None, table: Table) -> dict[tuple[int, int], int]:
    if table.partitioning is None or is_held(subject, table):
        return {}
    if session.statement.inline:
        raise MustMove
    if facts is not None:
        return facts.partition_rows(table)
    by = table.partitioning
    number, sub = [compile_expression(session, table, parse_expression(of(by)))[0] for of in (partition_number, sub_number)]
    counted: Counter[tuple[int, int]] = Counter()
    with suppress(NoSuchObject):  # DDL has just replaced the table; TABLE_ROWS is an estimate
        for read in readers_of(session, table):
            for at, sub_at, rows in read(f"SELECT {number}, {sub}, count(*) FROM {table.physical} GROUP BY 1, 2", ()):
                counted[int(at), int(sub_at)] += int(rows)
    return dict(counted)


def _next_auto_increment(session: State, facts: TableFacts | None, table: Table) -> int:
    if facts is not None and not table.temporary:
        return _on_server(session, facts, table).next_auto_increment if table.auto_column is not None else 1
    following = session.instance.numbers.auto_increments.peek(table) or 0
    if following:
        return following
    kept = "SELECT next FROM auto_increment WHERE table_id = ?1"
    found = [int(each) for read in readers_of(session, table) for (each,) in read(kept, (table.id,))]
    return max(found, default=1)


def _variables(session: State, scope: str | None) -> list[tuple[str, str | None]]:
    insert_id = session.diagnostics.last_insert_id
    computed = dict.fromkeys(("last_insert_id", "identity"), None if insert_id == LOST else str(insert_id))
    computed["in_transaction"] = str(session.system_variable("in_transaction", None))
    computed["last_commit"] = str(session.system_variable("last_commit", None) or "")
    return [(name, computed.get(name, value)) for name, value in session.variables.rows(scope)]
