"""A ledger's directory: checking its source, opening it, and promoting it without the source."""

from __future__ import annotations

import logging
import re
import tempfile
from contextlib import closing
from typing import Final

from fauna.catalog.schema import is_reserved
from fauna.catalog.sqlite.store import ACCOUNT
from fauna.chain.encoding import Change, decode_row
from fauna.directories.occupied import holds_database, must_be_free
from fauna.errors import StartError
from fauna.execute.engine import open_directory
from fauna.follow.ledger_mark import is_ledger, mark_ledger
from fauna.follow.source import shown
from fauna.ledger.ledger import Ledger, Options
from fauna.ledger.preflight import preflight
from fauna.ledger.source import Source
from fauna.ledger.state import listed
from fauna.ledger.target import Target
from fauna.link.address import Address
from fauna.link.exceptions import Error
from fauna.session.instance.instance import Instance
from fauna.settings import Settings
from fauna.txn.history_gaps import STATE_TABLE, has_table

log = logging.getLogger(__name__)
_PRECISION_US: Final = 1_000_000
_FOLLOWED: Final = re.compile(r"[ts]\d+|catalog_entries")


def check(address: Address, options: Options, *, with_rows: bool = True) -> list[str]:
    """Run the preflight check and return its notes. Raise StartError with all problems if there are any."""
    try:
        with (
            closing(Source(address)) as source,
            tempfile.TemporaryDirectory(prefix="faunadb-preflight-") as empty,
            closing(Instance.open(empty)) as instance,
            closing(Target(instance)) as target,
        ):
            target.state.ignored = options.ignored or ()
            target.shard.enforce_checks(False)
            problems, notes = preflight(source, target, promotes=options.promote, with_rows=with_rows)
    except Error as problem:
        raise StartError(f"cannot follow {shown(address)}: {problem}") from None
    if problems:
        raise StartError("\n  - ".join([f"cannot follow {shown(address)}:", *problems]))
    return notes


def open_ledger(settings: Settings, address: Address, options: Options) -> Instance:
    """Open or create a ledger, and return its instance once all tables are filled. It follows until the instance is closed."""
    if not settings.chain or settings.shards > 1:
        raise StartError(
            "a ledger (a copy that follows MariaDB or MySQL) has one shard and requires the hash chain",
            "remove the settings shards and chain",
        )
    left_us = 0
    if not is_ledger(settings.data):
        if not holds_database(settings.data):
            must_be_free(settings.data)
        else:
            with closing(Instance(open_directory(settings.data, settings.key), settings)) as restored:
                left_us = _time_as_ledger(restored)
            if not left_us:
                problem = (
                    f"'{settings.data}' holds a database that is not a ledger, or whose tables have changed since it was one"
                )
                raise StartError(problem, "use a new or empty directory")
        for note in check(address, options, with_rows=False):
            log.warning("%s", note)
    instance = open_stopped(settings, shown(address))
    try:
        target = Target(instance)
        if left_us and left_us < target.shard.time_us - _PRECISION_US:  # the source's next commits get too late a time
            _record_gap(target, left_us + 1)
        instance.ledger = ledger = Ledger(target, address, options)
        ledger.start()
        instance.start_retention()
        instance.start_background()
    except BaseException:
        instance.close()
        raise
    return instance


def _time_as_ledger(instance: Instance) -> int:
    """Return the time of a ledger's last commit if a database still has its rows and definitions, and otherwise 0."""
    shard = instance.storage.shards[0]
    if instance.chain is None or len(instance.storage.shards) > 1 or not has_table(shard, STATE_TABLE):
        return 0
    audit = {table.physical for table in instance.storage.catalog.tables() if is_reserved(table.schema)}
    for height in range(shard.height, 0, -1):
        tables = {change.table for change, _ in shard.chain.changes_of(height) if not _is_local_entry(change)} - audit
        if STATE_TABLE in tables or any(map(_FOLLOWED.fullmatch, tables)):
            return header.time_us if STATE_TABLE in tables and (header := shard.chain.header(height)) else 0
    return 0


def _is_local_entry(change: Change) -> bool:
    """Tell whether a change is that of the catalog entry of an account, or of the audit trail."""
    if change.table != "catalog_entries" or not (row := change.after or change.before):
        return False
    kind, schema, *_ = decode_row(row)[0]
    return kind == ACCOUNT or is_reserved(str(schema))


def open_stopped(settings: Settings, source: str = "") -> Instance:
    """Open a ledger without following. With the address of a `source`, the directory becomes a ledger's."""
    directory = open_directory(settings.data, settings.key)
    try:
        if source:
            mark_ledger(settings.data, source)
        return Instance(directory, settings, is_ledger=True)
    except BaseException:
        directory.close()
        raise


def promote(settings: Settings) -> None:
    """Permanently turn a ledger into an independent database. Raise StartError if a table is not known to be the source's."""
    with closing(open_stopped(settings)) as instance, closing(Target(instance)) as target:
        state, advice = target.state, "if the source is lost, faunadb backup and faunadb restore give a database with these rows"
        if state.stale or state.unverified or state.is_incomplete or state.horizon:
            what = listed(state.stale | state.unverified) or "the source"
            raise StartError(f"the copy of {what} is not complete", f"run faunadb follow to resume it; {advice}")
        if state.uncomputed:
            raise StartError(state.promotion_obstacle, advice)
        for caveat in state.caveats():
            log.warning("%s", caveat)
        start_us = target.dating.upcoming_us
        target.release()
        _record_gap(target, start_us)  # the source may have had further commits
        instance.promote_ledger()


def finish_restore(instance: Instance) -> list[str]:
    """Let the restored backup of a ledger have a history of its own; describe how it may differ from its source.

    Any other database stays as it is."""
    if not _time_as_ledger(instance):
        return []
    with closing(Target(instance)) as target:
        if target.gaps.has_open:
            _end_gaps(target)
        target.release()
        return list(target.state.caveats())


def _record_gap(target: Target, start_us: int) -> None:
    """Put all tables into a gap that ends with this commit."""
    tables = [table for table in target.catalog.tables() if not is_reserved(table.schema)]
    target.gaps.record(target.writer, {table.id for table in tables}, start_us)
    _end_gaps(target)


def _end_gaps(target: Target) -> None:
    target.gaps.record(target.writer, set(), 0)
    target.state.save(target.writer)
    target.commit()
    target.sync()
