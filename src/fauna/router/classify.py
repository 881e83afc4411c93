"""Statement classification: whether a statement's syntax allows it to pass through, and what it then needs.  Pure.

This is the first step of routing. `pass_through` then judges the objects that it names, and `verdicts` what it computes.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Final

from fauna.errors import unsupported
from fauna.parser import ast
from fauna.router.backend.outcome import FINDS, HIDES_IDS, INSERTS, RAN
from fauna.router.backend.session import COMMIT, READ, ROLLBACK, WRITE, Command
from fauna.router.references import Name, StatementReferences


@dataclass(frozen=True, slots=True)
class Route:
    """The route of a statement.

    passes         its syntax allows it to pass through
    command        the properties of the backend command
    relations      the tables and views that it names; `with_names` are those that may be WITH queries instead
    written        those of them that it may write
    functions      the functions that are not built in, and `procedure` the one that it calls
    insert_columns the lower-case columns of an INSERT's column list, or None without one
    translated     its text is rewritten before it is sent; see `dialect`
    controls       it begins or ends a transaction
    is_repeatable  it is a read that changes nothing, so it may run again, or on a replica
    locks          it is a locking read, which must wait for the writers on the primary
    outcome        the flags of `backend.outcome` for what it leaves on the connection
    counted        the SHOW STATUS counters of its statements
    loads          it reads a file in the character set that character_set_database names
    confirms       in the local session it needs the latest catalog and accounts
    digest         its key in the plan cache, if it has one
    segmented      it is an INSERT whose later rows have other digests
    names_partitions  it has a PARTITION clause
    tie_break      the sort keys that have been added to its text
    shard          the shard that it passes through to, if the cluster has several; otherwise -1
    """

    passes: bool = False
    command: Command = READ
    relations: tuple[Name, ...] = ()
    with_names: frozenset[str] = frozenset()
    written: tuple[Name, ...] = ()
    functions: tuple[Name, ...] = ()
    procedure: Name | None = None
    insert_columns: frozenset[str] | None = None
    translated: bool = False
    controls: bool = False
    is_repeatable: bool = False
    locks: bool = False
    outcome: int = RAN
    counted: tuple[str, ...] = ()
    loads: bool = False
    confirms: bool = True
    digest: str = ""
    shard: int = -1
    segmented: bool = False
    names_partitions: bool = False
    tie_break: str = ""


LOCAL: Final = Route()
STATUS: Final = Route(confirms=False)
"""The route of SHOW STATUS, compared by identity: the primary's counters are fetched first."""
_OF_THE_NODE: Final = Route(confirms=False)
_SHOWN_BY_THE_NODE: Final = frozenset({"WARNINGS", "ERRORS", "COUNT WARNINGS", "COUNT ERRORS", "VARIABLES", "PROCESSLIST"})
# The local session would describe the query node as if it were a data node. Each statement has what to use instead.
_SHOWN_ELSEWHERE: Final = {
    "SLAVE STATUS": "faunadb cluster status", "MASTER STATUS": "faunadb cluster status", "BINARY LOGS": "faunadb backup",
}  # fmt: skip
_PROCEDURES: Final = frozenset({
    "shred", "create_token", "revoke_token", "tokens", "shards_add", "shards_move", "shards_split", "shards_remove",
    "shards_status", "shards_stop", "verify", "changes", "history", "commits", "prune", "compact", "checkpoint", "checkpoint_key",
    "chain_heads", "blocks", "origin", "proof", "block_proof", "change_proof", "consistency", "session_state",
    "backup", "backup_status", "backup_stop", "backup_runs", "backup_periods", "archive_status", "lock_waits",
    "confine", "changed_rows",
})  # fmt: skip
_OF_ROWS: Final = (ast.QueryStatement, ast.Insert, ast.Update, ast.Delete, ast.LoadData)
_OF_TRANSACTIONS: Final = (ast.StartTransaction, ast.Commit, ast.Rollback, ast.Savepoint, ast.ReleaseSavepoint)


def route_of(statement: ast.Statement, database: str) -> Route:
    """Return a statement's route; raise error 1235 if a cluster does not support it.

    `database` is the session's database if that is a system schema, else ""."""
    if isinstance(statement, _OF_TRANSACTIONS):
        return _of_transaction(statement)
    if isinstance(statement, ast.Show):
        return _of_show(statement)
    used = StatementReferences(statement)
    _must_be_supported(statement, used, database)
    if any(name.lower() in ("global_status", "session_status") for _, name in used.relations):
        return STATUS
    inner = statement.statement if isinstance(statement, ast.Explain) else statement
    is_listed = isinstance(inner, (*_OF_ROWS, ast.CallProcedure)) and (not isinstance(inner, ast.LoadData) or inner.local)
    route = Route(
        is_listed and not used.needs_query_node,
        relations=tuple(used.relations),
        with_names=frozenset(used.with_names),
        functions=tuple(used.functions),
        names_partitions=used.names_partitions,
        confirms=bool(used.relations or used.functions) or not isinstance(statement, (ast.QueryStatement, ast.Do, ast.Kill)),
    )
    if not route.passes:
        return route
    if isinstance(inner, ast.QueryStatement):
        return replace(route, is_repeatable=inner is statement and not used.functions, locks=used.locks, outcome=RAN | FINDS)
    route = _of_write(inner, route)
    is_analyzed = isinstance(statement, ast.Explain) and statement.analyze
    return replace(route, outcome=route.outcome | HIDES_IDS) if is_analyzed and route.outcome & INSERTS else route


def _must_be_supported(statement: ast.Statement, used: StatementReferences, database: str) -> None:
    if used.refused:
        raise unsupported(f"{used.refused} on a cluster")
    if isinstance(statement, ast.CallProcedure) and (database, *statement.name)[-2].lower() == "fauna":
        if statement.name[-1].lower() not in _PROCEDURES:
            raise unsupported(f"CALL fauna.{statement.name[-1]} on a cluster")
    if any((schema or database).lower() == "fauna" and name.lower() == "follower" for schema, name in used.relations):
        raise unsupported("fauna.follower on a cluster")


def _of_write(statement: ast.Statement, route: Route) -> Route:
    route = replace(route, command=WRITE, written=route.relations)
    if isinstance(statement, ast.CallProcedure):
        procedure = statement.name[0] if len(statement.name) > 1 else None, statement.name[-1]
        return replace(route, procedure=procedure, outcome=RAN | FINDS | INSERTS | HIDES_IDS)
    if isinstance(statement, ast.Insert):
        is_listed = statement.columns is not None and not statement.on_duplicate
        columns = frozenset([name.lower() for name in statement.columns or ()]) if is_listed else None
        target = statement.table.schema, statement.table.name
        outcome = RAN | INSERTS | HIDES_IDS * bool(statement.returning)
        return replace(route, written=(target,), insert_columns=columns, outcome=outcome)
    if isinstance(statement, ast.LoadData):
        return replace(route, loads=not statement.charset, outcome=RAN | INSERTS | HIDES_IDS)
    return route


def _of_transaction(statement: ast.Statement) -> Route:
    """Route transaction control. Savepoints belong to the local session, whose temporary tables they also cover."""
    if isinstance(statement, ast.StartTransaction):
        return Route(True, COMMIT, controls=True, confirms=False)
    if isinstance(statement, (ast.Commit, ast.Rollback)) and not (statement.chain or statement.release):
        if isinstance(statement, ast.Commit) or statement.savepoint is None:
            return Route(True, COMMIT if isinstance(statement, ast.Commit) else ROLLBACK, controls=True, confirms=False)
    return _OF_THE_NODE


def _of_show(statement: ast.Show) -> Route:
    if statement.what in _SHOWN_ELSEWHERE:
        raise unsupported(f"SHOW {statement.what} on a cluster; use {_SHOWN_ELSEWHERE[statement.what]}")
    return STATUS if statement.what == "STATUS" else _OF_THE_NODE if statement.what in _SHOWN_BY_THE_NODE else LOCAL


def combined(routes: list[Route]) -> Route:
    """Return the route of a multi-statement text whose statements all pass through."""
    outcome = 0
    for route in routes:
        outcome |= route.outcome
    command = Command(writes=any(each.command.writes for each in routes), commits=any(each.command.commits for each in routes))
    return Route(True, command, outcome=outcome, counted=tuple([name for route in routes for name in route.counted]))
