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
from fauna.ledger.state import STATE_TABLE, State, has_state, listed, load_state
from fauna.ledger.target import Target
from fauna.link.address import Address
from fauna.link.exceptions import Error
from fauna.session.instance.instance import Instance
from fauna.settings import Settings

log = logging.getLogger(__name__)
_FOLLOWED: Final = re.compile(r"[ts]\d+|catalog_entries")


def check(address: Address, options: Options) -> list[str]:
    """Run the preflight check and return its notes. Raise StartError with all problems if there are any."""
    try:
        with (
            closing(Source(address)) as source,
            tempfile.TemporaryDirectory(prefix="faunadb-preflight-") as empty,
            closing(Instance.open(empty)) as instance,
            closing(Target(instance)) as target,
        ):
            problems, notes = preflight(source, target, State(ignored=options.ignored or ()), promotes=options.promote)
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
    if not is_ledger(settings.data):
        if not holds_database(settings.data):
            must_be_free(settings.data)
        elif not _is_restored_ledger(settings):
            raise StartError(
                f"'{settings.data}' holds a database that is not a ledger, or whose tables have changed since it was one",
                "use a new or empty directory",
            )
        for note in check(address, options):
            log.warning("%s", note)
    instance = open_stopped(settings, shown(address))
    try:
        instance.ledger = ledger = Ledger(instance, address, options)
        ledger.start()
        instance.start_retention()
        instance.start_background()
    except BaseException:
        instance.close()
        raise
    return instance


def _is_restored_ledger(settings: Settings) -> bool:
    with closing(Instance(open_directory(settings.data, settings.key), settings)) as instance:
        return _ends_as_ledger(instance)


def _ends_as_ledger(instance: Instance) -> bool:
    """Return whether a database has the rows and definitions of a ledger's last commit."""
    shard = instance.storage.shards[0]
    if instance.chain is None or len(instance.storage.shards) > 1 or not has_state(shard):
        return False
    audit = {table.physical for table in instance.storage.catalog.tables() if is_reserved(table.schema)}
    for height in range(shard.height, 0, -1):
        tables = {change.table for change, _ in shard.chain.changes_of(height) if not _is_local_entry(change)} - audit
        if STATE_TABLE in tables or any(map(_FOLLOWED.fullmatch, tables)):
            return STATE_TABLE in tables
    return False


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
    """Permanently turn a ledger into an independent database. Raise StartError if its tables are not at one position."""
    with closing(open_stopped(settings)) as instance:
        state = load_state(instance.storage.shards[0])
        if not state.is_at_one_position:
            raise StartError(
                f"the copy of {listed(state.stale) or 'the source'} is not complete", "run faunadb follow to resume it"
            )
        for caveat in state.caveats():
            log.warning("%s", caveat)
        _end_gaps(instance)
        instance.promote_ledger()


def finish_restore(instance: Instance) -> list[str]:
    """Let the restored backup of a ledger have a history of its own; describe how it may differ from its source.

    Any other database stays as it is."""
    if not _ends_as_ledger(instance):
        return []
    _end_gaps(instance)
    return list(load_state(instance.storage.shards[0]).caveats())


def _end_gaps(instance: Instance) -> None:
    with closing(Target(instance)) as target:
        if target.gaps.has_open:
            target.gaps.record(target.writer, set(), target.now_us())
            target.commit()
            target.sync()
