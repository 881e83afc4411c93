"""Startup of a follower: identifying the source and making the initial copy.

A directory becomes a follower's only after the source has been validated. The initial copy consists of the source's shard
files and the blocks that bring them to one moment, and is verified as a whole. If it is interrupted, the next start resumes
it.
"""

from __future__ import annotations

import logging
from contextlib import closing, suppress
from pathlib import Path
from typing import Final

from fauna.chain.encoding import Malformed
from fauna.clock import HybridClock
from fauna.directories import remove_database
from fauna.errors import StartError
from fauna.execute.engine import Engine, open_directory, shard_opener
from fauna.follow.applier import Applier, batches
from fauna.follow.consistent_cut import Cut
from fauna.follow.first_copy import fetch_files, must_be_sealed
from fauna.follow.follower import known_heads, streams
from fauna.follow.inbox import FILE, Inbox, is_follower
from fauna.follow.ledger_mark import is_ledger
from fauna.follow.source import Heads, Source, WrongSource, must_continue, shown
from fauna.link.address import Address
from fauna.link.exceptions import Error
from fauna.link.server_link import ServerLink
from fauna.progress import Progress
from fauna.settings import Settings
from fauna.shard import atomic_ddl
from fauna.shard.chained import ChainedShard
from fauna.shard.data_directory import DataDirectory
from fauna.shard.identity import decide_chain, identify
from fauna.shard.reading_blocks import DoesNotFit
from fauna.shard.shard import locked

_LOG: Final = logging.getLogger(__name__)
_YES: Final = "yes"
_ACCESS_DENIED: Final = frozenset({1044, 1045, 1251, 2026, 3159})
"""Errors that a retry cannot fix, caused by the account or its connection requirements."""


def follows_binlog(directory: Path, address: Address) -> bool:
    """Return whether the source is MariaDB or MySQL rather than FaunaDB. It is asked only if the directory does not tell."""
    if is_ledger(directory) or is_follower(directory):
        return is_ledger(directory)
    try:
        with closing(ServerLink(address)) as link:
            return "faunadb" not in str(list(link.run("SELECT VERSION(), @@version_comment").rows)).lower()
    except (Error, OSError) as problem:
        raise StartError(f"cannot follow {shown(address)}: {problem}") from None


def begin(directory: DataDirectory, settings: Settings, address: Address) -> None:
    """Ensure that the directory has all of the source's shards at one moment.

    Raise StartError, leaving the directory unchanged, if it cannot follow that server.
    """
    if not settings.chain:
        raise StartError("a follower requires the hash chain (commit history), which is turned off", "omit --chain")
    _must_be_ours(directory.path)
    source = _connect(address, must_answer=not _is_copied(directory.path))
    try:
        heads = source.heads() if source is not None else None
        prepare(directory, settings, address, source, heads)
        if not _is_copied(directory.path):
            must_be_sealed(directory, address, _asked(source).heads().cut.time_us)
            _set_copied(directory.path)
    except (WrongSource, DoesNotFit, Malformed) as problem:
        raise StartError(f"cannot follow {shown(address)}: {problem}") from None
    except Error as problem:
        raise StartError(
            f"the first copy from {shown(address)} was interrupted: {problem}", "run the command again to resume the copy"
        ) from None
    finally:
        if source is not None:
            with suppress(Error, OSError):
                source.close()


def _must_be_ours(path: Path) -> None:
    if not is_follower(path) and (path / "shard-0.db").exists():
        raise StartError(
            f"'{path}' holds a database that is not a follower; it has not been changed",
            "use --data with a new or empty directory",
        )


def _is_copied(path: Path) -> bool:
    if not is_follower(path):
        return False
    inbox = Inbox(path)
    try:
        return inbox.get("copied") == _YES
    finally:
        inbox.close()


def _set_copied(path: Path) -> None:
    inbox = Inbox(path)
    try:
        inbox.set(copied=_YES)
    finally:
        inbox.close()


def _connect(address: Address, *, must_answer: bool) -> Source | None:
    """Connect to the source; return None if it does not answer now."""
    try:
        return Source(address)
    except WrongSource as problem:
        raise StartError(f"cannot follow: {problem}") from None
    except (Error, OSError) as problem:
        number = getattr(problem, "errno", 0)
        if must_answer or number in _ACCESS_DENIED:
            raise StartError(f"cannot follow {shown(address)}: {problem}") from None
        _LOG.warning("the source %s does not answer; retrying: %s", shown(address), problem)
        return None


def prepare(directory: DataDirectory, settings: Settings, address: Address, source: Source | None, heads: Heads | None) -> None:
    """Bring all shards to one moment, that of the copy or of the last batch, before any client reads."""
    clock = HybridClock()
    new = not is_follower(directory.path)
    if new:
        assert heads is not None
        _must_have_chain(heads)
    inbox = Inbox(directory.path)
    engine = Engine(directory.path, clock)
    opener = shard_opener(directory, settings, engine)
    try:
        if new:
            assert heads is not None
            inbox.set(database=heads.database, address=shown(address))
        database = inbox.get("database")
        if heads is not None and heads.database != database:
            must_continue(_asked(source), heads, database, {})
        first = inbox.get("copied") != _YES
        if first and heads is not None:
            fetch_files(address, heads.cut, directory)
            heads = _asked(source).heads()  # this cut includes the copies and is durable at the source

        def open_shard(number: int) -> ChainedShard:
            shard = opener(number)
            if number == 0:
                decide_chain(shard, True)
            identify(shard, database, number)
            return shard

        applier = Applier((), open_shard, inbox)
        for number in range(directory.shard_files()):
            applier.shard(number)
        applier.finish()
        if source is not None and heads is not None:
            must_continue(source, heads, database, known_heads(applier))
            inbox.set(address=shown(address))
            if first:
                _catch_up(source, heads.cut, applier, inbox, shown(address))
        for shard in applier.shards:
            _complete(shard)
    finally:
        engine.close()
        inbox.close()


def _asked(source: Source | None) -> Source:
    assert source is not None
    return source


def _must_have_chain(heads: Heads) -> None:
    if not any(head.height for head in heads.cut.heads):
        raise WrongSource("the source's hash chain (commit history) has no blocks")


def _complete(shard: ChainedShard) -> None:
    """Add the rows that no block contains but a promoted database needs."""
    branch = locked(shard)
    try:
        for sql, params in atomic_ddl.TABLES:
            if sql.startswith("INSERT"):
                branch.statements.write(sql, params)
        branch.commit().wait()
    except BaseException:
        branch.rollback()
        raise


def _catch_up(source: Source, cut: Cut, applier: Applier, inbox: Inbox, where: str) -> None:
    """Apply all blocks up to the cut. No client reads yet, so the shards need not stay in step."""
    wanted = sum([head.height for head in cut.heads]) - sum([shard.height for shard in applier.shards])
    progress, blocks = Progress("follow"), 0
    for batch in batches(streams(source, cut, applier, inbox)):
        applier.apply(batch)
        blocks += sum([len(group) for group in batch])
        progress(blocks / max(wanted, 1), f"catching up with {where}: {blocks:,} of {wanted:,} blocks")
    progress.end()


def promote(settings: Settings) -> None:
    """Permanently turn a follower's directory into an independent database, unless it is one already.

    Raise StartError if its initial copy is incomplete.
    """
    directory = settings.data
    if not is_follower(directory):
        return
    opened = open_directory(directory, settings.key)
    try:
        if not _is_copied(directory):
            raise StartError(f"the first copy in '{directory}' is not complete", "run faunadb follow to resume it")
        prepare(opened, Settings(data=directory), Address(), None, None)
        remove_database(directory / FILE)
    finally:
        opened.close()
