"""What prevents following a server: its settings, privileges and tables, or a binlog that does not continue the history."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import closing
from typing import Final

from fauna.binlog.cursor import BinlogError
from fauna.binlog.events import Begin, Heartbeat
from fauna.binlog.gtid import Gtid, Position
from fauna.ledger.applier import fingerprint
from fauna.ledger.errors import CannotFollow
from fauna.ledger.refresh import Refresh
from fauna.ledger.source import Source
from fauna.ledger.state import State, listed, reserved_note
from fauna.ledger.target import Target
from fauna.link.exceptions import Error

CANNOT_SEND: Final = 1236
# A variable that the server lacks is no obstacle.
_REQUIRED: Final = {
    "log_bin": "ON", "binlog_format": "ROW", "binlog_row_image": "FULL", "binlog_row_metadata": "FULL", "gtid_mode": "ON",
    "enforce_gtid_consistency": "ON", "binlog_row_value_options": "",
}  # fmt: skip
_RESERVED_IN_USE: Final = (
    "SELECT schema_name, '' FROM information_schema.schemata WHERE schema_name = 'fauna' UNION ALL "
    "SELECT table_schema, table_name FROM information_schema.tables "
    "WHERE table_schema = 'sys' AND table_type <> 'VIEW' AND table_name <> 'sys_config'"
)
UNLOGGED_REPLICA: Final = "the server is a replica that does not log what it applies; restart with --log-slave-updates"
_FILTERED: Final = "the binlog is filtered; remove binlog_do_db and binlog_ignore_db"
_NOT_LOGGING: Final = "log_bin is OFF; restart with --log-bin"
LOSES_CHANGES: Final = frozenset({UNLOGGED_REPLICA, _FILTERED, _NOT_LOGGING})
"""The problems with which the source's binlog lacks changes, and has no trace of them."""
_PARTIAL_REVOKE: Final = re.compile(r"REVOKE SELECT\b[^`]* ON `((?:[^`]|``)+)`\.\* FROM ")
_GLOBAL_GRANT: Final = re.compile(r"GRANT (.+?) ON \*\.\* TO ")


def server_problems(source: Source, state: State, *, promotes: bool) -> Iterator[str]:
    """Yield the settings and privileges to change."""
    variables = source.pairs("SHOW GLOBAL VARIABLES")
    if "binlog_row_metadata" not in variables:
        yield f"the version {source.version} is too old; upgrade to MariaDB 10.5 or MySQL 8.0 at least"
        return
    for name, wanted in _REQUIRED.items():
        if variables.get(name, wanted) != wanted:
            yield _NOT_LOGGING if name == "log_bin" else f"{name} is {variables[name]}; set it to '{wanted}'"
    if variables["lower_case_table_names"] != "0":
        yield "lower_case_table_names is not 0, but table names are case-sensitive in FaunaDB"
    grants = [line for (line,) in source.rows("SHOW GRANTS")]
    if missing := _missing_privileges(source, grants, promotes):
        yield f"the account lacks privileges; GRANT {', '.join(missing)} ON *.* TO it"
        return
    for database in [found[1].replace("``", "`") for line in grants if (found := _PARTIAL_REVOKE.match(line))]:
        if state.follows((database, "")):
            yield f"SELECT on the database {database} is revoked from the account; grant it, or use --ignore '{database}.*'"
    is_renamed = not source.is_mariadb and not source.version.startswith(("8.0.", "8.1."))
    if any(row[2] or row[3] for row in source.rows("SHOW BINARY LOG STATUS" if is_renamed else "SHOW MASTER STATUS")):
        yield _FILTERED
    if not source.logs_replicated and (source.is_replicating() or variables.get("wsrep_on") == "ON"):
        yield UNLOGGED_REPLICA


def _missing_privileges(source: Source, lines: list[str], promotes: bool) -> list[str]:
    grants = [found[1] for line in lines if (found := _GLOBAL_GRANT.match(line))]
    held = {each.strip() for grant in grants for each in grant.split(",")}
    monitors = (
        ["BINLOG MONITOR", "SLAVE MONITOR"] if source.is_mariadb else ["REPLICATION CLIENT", *["XA_RECOVER_ADMIN"] * promotes]
    )
    lock = "LOCK TABLES" if "LOCK TABLES" in held else "RELOAD"
    return [each for each in ("SELECT", lock, "REPLICATION SLAVE", *monitors) if held.isdisjoint((each, "ALL PRIVILEGES"))]


def reserved_databases(source: Source, state: State) -> list[str]:
    """Return a note for each database that has a reserved name and holds more than the source's own tables."""
    found = source.rows(_RESERVED_IN_USE)
    return [reserved_note(name) for name in sorted({row[0] for row in found if state.is_lost((row[0], row[1]))})]


def preflight(source: Source, target: Target, *, promotes: bool, with_rows: bool) -> tuple[list[str], list[str]]:
    """Check the server, and rehearse the first copy in an empty database. Return what prevents following, and other notes."""
    state = target.state
    problems, notes = list(server_problems(source, state, promotes=promotes)), reserved_databases(source, state)
    try:
        if not problems:
            take_position(source, state, may_skip_lock=False)
            source.unlock()
        problems += Refresh(source, target, notes.append).rehearse(with_rows=with_rows and not problems)
    except (CannotFollow, BinlogError, Error) as refusal:
        problems.append(str(refusal))
    if locked := [name for name, listing in source.tables(state).items() if listing.needs_lock]:
        notes.append(f"all writes on the source wait while tables without transactions are copied: {listed(locked)}")
    return problems, notes


def _group_after(source: Source, position: Position) -> Begin | None:
    """Return the start of the transaction that follows a position, or None if the source's binlogs lack it."""
    try:
        with closing(source.events(position)) as events:
            return next(event for event in events if isinstance(event, Begin))
    except Error as problem:
        if problem.errno != CANNOT_SEND:
            raise
        return None


def _must_be_resumable(source: Source, position: Position) -> None:
    """Refuse the position of a new snapshot if the source would send transactions that precede it.

    MariaDB resumes a domain at the first GTID in a binlog file that has at least the position's number. If that is an older
    transaction, the position's own GTID follows it, before the domain's latest one or as that one.
    """
    if not source.is_mariadb:
        return
    latest: Gtid | None = None
    with closing(source.events(position)) as events:
        for event in events:
            if isinstance(event, Heartbeat):
                return
            if not isinstance(event, Begin):
                continue
            if event.gtid in position:
                raise CannotFollow(
                    f"the GTID {event.gtid} is out of order, so the source would send old transactions again; "
                    "on the source, set gtid_strict_mode = ON and run FLUSH BINARY LOGS"
                )
            latest = latest or source.position().latest(event.gtid.origin)
            if event.gtid == latest:
                return


def take_position(source: Source, state: State, *, may_skip_lock: bool = True) -> int:
    """Begin the snapshot for a copy of everything, and return its time. Record a transaction for `must_be_same_source`."""
    tables = source.tables(state)
    state.position, time_us = source.begin_snapshot(tables, tables, may_skip_lock=may_skip_lock), source.now_us()
    state.resume, state.previous, state.last = None, None, ""
    _must_be_resumable(source, state.position)
    previous = state.position.without_latest() if state.position.ranges else None
    if previous is not None and (last := _group_after(source, previous)) is not None:
        state.previous, state.last = previous, fingerprint(last)
    return time_us


def must_be_same_source(source: Source, state: State) -> None:
    """Refuse a server whose history is not the one that has been applied."""
    head = source.position()
    if head.lacks(state.position):
        raise CannotFollow(
            f"the source, at the position '{head}', lacks transactions that the ledger has applied; "
            "the source may have been restored or replaced"
        )
    first = _group_after(source, state.previous) if state.previous is not None else None
    if first is not None and state.last.startswith(f"{first.gtid} ") and fingerprint(first) != state.last:
        raise CannotFollow(
            f"the source's transaction {first.gtid} is not the one that the ledger has applied; "
            "the source may have been restored or replaced"
        )
