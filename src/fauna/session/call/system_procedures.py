"""System procedures (CALL fauna.…): FaunaDB operations for which MySQL has no statement.

    fauna.shards_add(n)                   add n shards and spread the slots evenly
    fauna.shards_move('0-99, 200', to)    move these slots to that shard
    fauna.shards_split(shard)             move half of the shard's slots to a new shard
    fauna.shards_remove(shard, consent)   on a cluster, empty the last shard and remove it; consent: 'discard history'
    fauna.shards_status()                 report the progress of resharding
    fauna.shards_stop()                   stop resharding; moved slots stay where they are
    fauna.verify(['table'])               check all stored data, or one table, against the chain

    fauna.checkpoint()                    sign the heads of all chains, as a JSON document to keep externally
    fauna.checkpoint_key()                return the public key of the signatures
    fauna.proof(block[, shard[, change[, checkpoint]]])   prove that the checkpoint covers the block and the change
    fauna.block_proof(…)                  the same, and also return the checkpoint
    fauna.change_proof('position'[, checkpoint])          the same for a change of fauna.changes
    fauna.consistency(checkpoint)         prove that nothing has been rewritten since that checkpoint
    fauna.origin([checkpoint])            return or record the last checkpoint of the database that was moved into a cluster

    fauna.chain_heads([after_us, wait_ms])                the latest block of each shard
    fauna.blocks(shard, first_height, max_bytes, wait_ms) blocks, as a follower copies them
    fauna.row_keys(change, shredded)                      wrapped keys of ENCRYPTED columns, and the destroyed ones
    fauna.shard_file(shard)                               a copy of a shard's file, with which a follower begins
    fauna.backup('/directory'[, full[, 'passphrase file'[, 'key file']]])   add to a backup; full = 1 copies the files again
    fauna.backup_status()                 report the progress of the backup
    fauna.backup_runs(directory)          list the runs of a backup
    fauna.backup_periods(directory)       list the periods that it can restore
    fauna.commits(limit, …)               list the latest commits (see `commits`)
    fauna.backup_stop()                   stop, leaving the backup as it was
    fauna.archive_status()                report on the server's automatic backup

    fauna.prune()                         remove the history that is older than its retention now
    fauna.compact()                       prune, pack the rest of the history, and shrink the files

    fauna.changes(…)                      committed changes (see change_streams)
    fauna.history(…)                      the versions of a row
    fauna.shred('table', key, …)          destroy the keys of a row's ENCRYPTED columns (see secrets)
    fauna.rotate_master_key(['file'])     wrap the keys of ENCRYPTED columns with another master key

    fauna.create_token('name', 'read' | 'write', seconds)   create an API token of the current account (see tokens)
    fauna.tokens()                        list API tokens
    fauna.revoke_token('id')              revoke one
    fauna.lock_waits()                    report which session waits for which
    fauna.session_state()                 report the session's database, last commit and warnings (see session_state)
    fauna.confine([write]), fauna.changed_rows(write)       run untrusted SQL, and preview a write (see trial_writes)

The first four start resharding and immediately return the result of shards_status().  backup() also returns immediately; its
paths refer to the server's disk.  An argument in brackets may be NULL.

Each procedure requires the global privilege listed in `_PROCEDURES`, or EXECUTE on that procedure.

KILL QUERY and max_statement_time stop verify(), prune() and compact(); what is done stays done.  verify() does not
block writers.  When finished, it returns a row for each finding, each note and each intact shard.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import fields
from typing import TYPE_CHECKING, Any, Final

from fauna.access.change_stream_privileges import required_for_stream
from fauna.access.privileges import NONE, RequiredPrivilege
from fauna.catalog.literals import quote_name
from fauna.catalog.schema import Table
from fauna.catalog.slot_map import SlotMap
from fauna.clock import shown
from fauna.errors import error, unsupported
from fauna.nodes import immutable
from fauna.resharding import goal
from fauna.resharding.goal import Goal
from fauna.resharding.mover import Progress, Resharding
from fauna.result import Result
from fauna.session.call import (
    backup,
    blocks,
    change_streams,
    commits,
    lock_waits,
    origin,
    proofs,
    secrets,
    session_state,
    tokens,
    trial_writes,
)
from fauna.session.evaluation import plain_value
from fauna.session.privileges.check import must_hold
from fauna.session.privileges.row_visibility import must_see_all
from fauna.sqltypes import BIGINT_TYPE, Kind, ResultColumn, Row, SqlType, Stored, varchar
from fauna.verification.findings import CannotVerify, Stopped

if TYPE_CHECKING:
    from fauna.session.state import State

SCHEMA: Final = "fauna"
ANYBODY: Final = "(no privilege)"
ON_TABLES: Final = "(privileges on the tables that its arguments name)"
_TYPES: Final[dict[str, SqlType]] = {"str": varchar(255), "int": BIGINT_TYPE, "float": SqlType(Kind.DOUBLE, 22, 31)}
_PRUNED_COLUMNS: Final = (
    ResultColumn("shard", BIGINT_TYPE, False),
    ResultColumn("table_schema", varchar(64), False),
    ResultColumn("table_name", varchar(64), False),
    ResultColumn("changes", BIGINT_TYPE, False),
    ResultColumn("kept_from", varchar(26), False),
)
STATUS_COLUMNS: Final = tuple([ResultColumn(each.name, _TYPES[str(each.type)], False) for each in fields(Progress)])
VERIFY_COLUMNS: Final = tuple(
    [
        ResultColumn(name, sql_type, False)
        for name, sql_type in (
            ("state", varchar(16)), ("shard", BIGINT_TYPE), ("block", BIGINT_TYPE), ("transaction", varchar(255)),
            ("table", varchar(255)), ("key", varchar(255)), ("what", varchar(1024)),
        )
    ]
)  # fmt: skip


def call(session: State, name: str, args: Sequence[tuple[SqlType, Stored]]) -> Result:
    """Run a system procedure; raise error 1305 if it is unknown, or 1318 for the wrong number of arguments."""
    found = _PROCEDURES.get(name.lower())
    if found is None:
        raise error("SP_DOES_NOT_EXIST", "PROCEDURE", f"{SCHEMA}.{name}")
    if found.right not in (ANYBODY, ON_TABLES):
        _must_hold(session, name.lower(), found.right)
    if found.types is None:
        return found.run(session, args)
    most, least = len(found.types), len(found.types) - found.optional
    if not least <= len(args) <= most:
        expected = str(most) if least == most else f"{least} to {most}"
        raise error("SP_WRONG_NO_OF_ARGS", "PROCEDURE", f"{SCHEMA}.{name}", expected, len(args))
    values: list[Any] = [None] * most
    for place, (sql_type, value) in enumerate(args):
        if value is not None or place < least:
            values[place] = _argument(name, plain_value(sql_type, value), found.types[place])
    return found.run(session, *values)


def _must_hold(session: State, name: str, right: str) -> None:
    granted_privileges = session.security.granted_privileges
    if granted_privileges is None or any(
        "EXECUTE" in each.routines.get((SCHEMA, "PROCEDURE", name), NONE) for each in granted_privileges.of
    ):
        return
    must_hold(session, (RequiredPrivilege(right),))


def _verify(session: State, table: str | None) -> Result:
    table = table or ""
    if table:
        name = change_streams.table_argument(session, table)
        must_hold(session, required_for_stream((quote_name(*name),)))
        table, found = ".".join(name), session.storage.catalog.relation(*name)
        must_see_all(session, [found] if isinstance(found, Table) else [], "fauna.verify")
    else:
        _must_hold(session, "verify", "SELECT")
        must_see_all(session, session.catalog.secured_tables(), "fauna.verify")
    try:
        report = session.instance.verifier.verify(table, stop=lambda: session.watch.stop_reason() is not None)
    except Stopped:
        raise session.watch.stop_reason() or error("QUERY_INTERRUPTED") from None
    except CannotVerify as problem:
        raise error("UNKNOWN_ERROR", f"could not verify: {problem}") from None
    rows: list[Row] = [
        ("finding", each.shard, each.block, each.transaction, each.table, each.key, each.what) for each in report.findings
    ]
    if report.more:
        rows.append(("finding", -1, 0, "", "", "", "further findings are omitted"))
    rows += [("note", -1, 0, "", "", "", note) for note in report.notes]
    blamed = {each.shard for each in report.findings}
    for shard in report.shards:
        if shard.shard not in blamed:
            what = f"{shard.changes} changes, {shard.rows} rows and {shard.versions} row versions match the hash chain"
            rows.append(("ok", shard.shard, shard.height, "", table, "", what))
    return Result(VERIFY_COLUMNS, iter(rows), status=session.status, ready=True)


def _argument(name: str, value: Stored, wanted: type) -> Any:
    if isinstance(value, bytes):
        value = change_streams.text_argument(value)
    if wanted is int and isinstance(value, str) and value.strip().isdecimal():
        return int(value)
    if wanted is str and isinstance(value, int):
        return str(value)
    if not isinstance(value, wanted):
        expected = "a string" if wanted is str else "a number without a fraction" if isinstance(value, float) else "a number"
        raise error("UNKNOWN_ERROR", f"{SCHEMA}.{name} expects {expected}, not {value!r}")
    return value


def _status(session: State, progress: Progress) -> Result:
    row = tuple([getattr(progress, each.name) for each in fields(Progress)])
    return Result(STATUS_COLUMNS, iter([row]), status=session.status, ready=True)


@immutable
class _Procedure:
    """A system procedure.

    right  the global privilege that is required without EXECUTE on this procedure; or ANYBODY or ON_TABLES
    types  the argument types, of which the last `optional` may be omitted; None passes the arguments unconverted
    run    the handler, called as (session, …) with None for omitted arguments
    """

    right: str
    types: tuple[type, ...] | None
    run: Callable[..., Result]
    optional: int = 0


def _mover(session: State) -> Resharding:
    node = session.instance.node
    return node.mover if node is not None else session.instance.mover


def _remove_shard(session: State, shard: int, consent: str | None = None) -> Result:
    if session.instance.node is None:
        raise unsupported("removing a shard of an embedded database")
    goal.remove(session.storage.catalog.slots, shard)  # its refusals come first
    if session.instance.chain is not None and session.instance.chain.is_kept and (consent or "").lower() != "discard history":
        raise unsupported(
            f"removing shard {shard} while the cluster keeps its history, which would begin again. To empty the shard and keep "
            "the history, use faunadb cluster move; to remove it anyway, add --discard-history, or 'discard history' in SQL"
        )
    return _starts(goal.remove)(session, shard)


def _reshards(do: Callable[..., None]) -> Callable[..., Result]:
    def run(session: State, *args: Any) -> Result:
        session.must_be_writable()
        do(_mover(session), *args)
        return _status(session, _mover(session).progress())

    return run


def _starts(make: Callable[..., Goal]) -> Callable[..., Result]:
    def run(mover: Resharding, *args: Any) -> None:
        def goal_of(now: SlotMap) -> Goal:
            return make(now, *args)

        mover.start(goal_of)

    return _reshards(run)


def _prune(session: State) -> Result:
    chain = session.instance.chain
    if chain is None:
        raise unsupported("fauna.prune() of a database without a chain (the commit history that --chain on keeps)")
    session.must_be_writable(local=True)
    session.transactions.must_be_ordinary()
    found = chain.prune_now(session.watch)
    reason = session.watch.stop_reason()
    if reason is not None:
        raise reason  # pruned history stays pruned: each batch is a separate transaction
    rows = [(each.shard, each.schema, each.name, each.changes, shown(each.kept_from_us)) for each in found]
    return Result(_PRUNED_COLUMNS, iter(rows), status=session.status, ready=True)


def _compact(session: State) -> Result:
    from fauna.txn.history_space import Compacted, compact

    instance, watch = session.instance, session.watch
    session.transactions.must_be_ordinary()

    def report(step: str, done: float) -> None:
        watch.progress = step, round(100 * done, 3)

    try:
        if instance.chain is not None:
            rows = instance.chain.compact(watch, report)
        else:
            rows = compact(None, instance.storage.shards, lambda: watch.stop_reason() is not None, report, watch)
    finally:
        watch.progress = None
    if (reason := watch.stop_reason()) is not None:
        raise reason
    columns = tuple([ResultColumn(name, BIGINT_TYPE, False) for name in Compacted._fields])
    return Result(columns, iter([(*row,) for row in rows]), status=session.status, ready=True)


_PROCEDURES: Final = {
    "backup": _Procedure("SUPER", (str, int, str, str), backup.start, optional=3),
    "backup_status": _Procedure("SUPER", (), backup.status),
    "archive_status": _Procedure("SUPER", (), backup.archive_status),
    "backup_runs": _Procedure("SUPER", (str,), backup.runs),
    "backup_periods": _Procedure("SUPER", (str,), backup.periods),
    "backup_stop": _Procedure("SUPER", (), backup.stop),
    "blocks": _Procedure("REPLICATION SLAVE", (int, int, int, int), blocks.blocks),
    "chain_heads": _Procedure("REPLICATION SLAVE", (int, int), blocks.chain_heads, optional=2),
    "checkpoint": _Procedure("SUPER", (), proofs.make_checkpoint),
    "checkpoint_key": _Procedure(ANYBODY, (), proofs.show_key),
    "compact": _Procedure("DELETE HISTORY", (), _compact),
    "consistency": _Procedure("SELECT", (str,), proofs.prove_consistency),
    "lock_waits": _Procedure("PROCESS", (), lock_waits.lock_waits),
    "origin": _Procedure("SELECT", (str,), origin.origin, optional=1),
    "prune": _Procedure("DELETE HISTORY", (), _prune),
    "proof": _Procedure("SELECT", (int, int, int, str), proofs.prove, optional=3),
    "block_proof": _Procedure("SELECT", (int, int, int, str), proofs.prove_block, optional=3),
    "change_proof": _Procedure("SELECT", (str, str), proofs.prove_change, optional=1),
    "shard_file": _Procedure("REPLICATION SLAVE", (int,), blocks.shard_file),
    "rotate_master_key": _Procedure("SUPER", (str,), secrets.rotate, optional=1),
    "row_keys": _Procedure("REPLICATION SLAVE", (int, int), secrets.row_keys),
    "shards_add": _Procedure("SUPER", (int,), _starts(goal.add)),
    "shards_move": _Procedure("SUPER", (str, int), _starts(goal.move)),
    "shards_remove": _Procedure("SUPER", (int, str), _remove_shard, optional=1),
    "shards_split": _Procedure("SUPER", (int,), _starts(goal.split)),
    "shards_status": _Procedure("PROCESS", (), lambda session: _status(session, _mover(session).progress())),
    "shards_stop": _Procedure("SUPER", (), _reshards(lambda mover: mover.stop())),
    "verify": _Procedure(ON_TABLES, (str,), _verify, optional=1),
    "changes": _Procedure(ON_TABLES, None, change_streams.changes),
    "commits": _Procedure(ON_TABLES, (int, str, str, str, str, str), commits.commits, optional=5),
    "history": _Procedure(ON_TABLES, None, change_streams.history),
    "create_token": _Procedure(ANYBODY, (str, str, int), tokens.create),
    "revoke_token": _Procedure(ANYBODY, (str,), tokens.revoke),
    "tokens": _Procedure(ANYBODY, (), tokens.listed),
    "session_state": _Procedure(ANYBODY, (), session_state.read),
    "confine": _Procedure(ANYBODY, (str,), trial_writes.confine, optional=1),
    "changed_rows": _Procedure(ON_TABLES, (str,), trial_writes.changed_rows),
    "shred": _Procedure(ON_TABLES, None, secrets.shred),
}
NAMES: Final = frozenset(_PROCEDURES)
"""The names of all system procedures."""
