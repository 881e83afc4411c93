"""CALL fauna.chain_heads, fauna.blocks and fauna.shard_file, with which a follower reads its source.

The first two report cuts of the chains that no commit can still join, and may wait for new blocks.  A wait occupies no
thread; KILL or a server shutdown ends it.
"""

from __future__ import annotations

from collections.abc import Callable, Generator
from typing import TYPE_CHECKING, Final

from fauna.errors import error, unsupported
from fauna.follow.consistent_cut import Cut
from fauna.follow.file_copies import CannotCopy
from fauna.result import Result
from fauna.shard.chained import ChainedShard
from fauna.sqltypes import BIGINT_TYPE, Kind, MustWait, ResultColumn, Row, SqlType, varchar

if TYPE_CHECKING:
    from fauna.session.instance.chain_services import ChainServices
    from fauna.session.state import State

WAIT_MAX_MS: Final = 60_000
BYTES_MAX: Final = 64 << 20
_BLOB: Final = SqlType(Kind.LONGBLOB, 4_294_967_295, collation="binary")
_HEAD_COLUMNS: Final = (
    ResultColumn("shard", BIGINT_TYPE, False),
    ResultColumn("height", BIGINT_TYPE, False),
    ResultColumn("hash", varchar(64), False),
    ResultColumn("time_us", BIGINT_TYPE, False),
    ResultColumn("database_id", varchar(64), False),
    ResultColumn("settled_us", BIGINT_TYPE, False),
    ResultColumn("server_id", varchar(64), False),
)
_BLOCK_COLUMNS: Final = (
    ResultColumn("height", BIGINT_TYPE, False),
    ResultColumn("part", BIGINT_TYPE, False),
    ResultColumn("parts", BIGINT_TYPE, False),
    ResultColumn("header", _BLOB, False),
    ResultColumn("payload", _BLOB, False),
)

_FILE_COLUMNS: Final = (
    ResultColumn("part", BIGINT_TYPE, False),
    ResultColumn("bytes", BIGINT_TYPE, False),
    ResultColumn("content", _BLOB, False),
    ResultColumn("sha256", varchar(64), False),
)


def chain_heads(session: State, after_us: int | None, wait_ms: int | None) -> Result:
    """Run chain_heads([after_us, wait_ms]): return the latest block of each shard as of one time, settled_us.

    With arguments, wait up to wait_ms for a block later than after_us.
    """
    cut = _when(session, wait_ms or 0, lambda cut: after_us is None or cut.latest_us > after_us)
    database, server_id = _chain(session).cuts.database, _chain(session).server_id
    rows: list[Row] = [
        (head.shard, head.height, head.hash.hex(), head.time_us, database, cut.time_us, server_id) for head in cut.heads
    ]
    return Result(_HEAD_COLUMNS, iter(rows), status=session.status, ready=True)


def blocks(session: State, shard: int, first: int, max_bytes: int, wait_ms: int) -> Result:
    """Run blocks(shard, first_height, max_bytes, wait_ms): return blocks from first_height, up to max_bytes but at least
    one.

    A block has one row per stored part, with the header in the first.  A payload is a compression byte (0 none, 1 zstd)
    followed by encoded changes.  With max_bytes 0, only headers are returned and parts is 0.  If no such block appears within
    wait_ms, there are no rows.
    """
    if first < 1 or not 0 <= max_bytes <= BYTES_MAX:
        raise error("WRONG_ARGUMENTS", "fauna.blocks")
    heads = {head.shard: head.height for head in _when(session, wait_ms, lambda cut: _height(cut, shard) >= first).heads}
    if shard not in heads:
        raise error("UNKNOWN_ERROR", f"There is no shard {shard}")
    if heads[shard] < first:
        return Result(_BLOCK_COLUMNS, status=session.status, ready=True)
    found = next(each for each in _chain(session).shards() if each.number == shard)
    rows = _rows(found, first, heads[shard], max_bytes)
    return Result(_BLOCK_COLUMNS, rows, status=session.status, close=rows.close)


def shard_file(session: State, shard: int) -> Result:
    """Run shard_file(shard): return a current copy of the shard's file in parts of 1 MiB.

    `bytes` is the total size, and `content` is compressed with zstd.  The last row has the SHA-256 of the file instead of
    content.  A later chain_heads() covers all its commits.  Raise error 1105 if there is no space for a copy, or another
    copy is being read.
    """
    chain = _chain(session)
    found = next((each for each in session.storage.shards if each.number == shard), None)
    if found is None:
        raise error("UNKNOWN_ERROR", f"There is no shard {shard}")

    def on_progress(done: int, total: int) -> None:
        reason = session.watch.stop_reason()
        if reason is not None:
            raise reason

    found.sync()
    try:
        copy = chain.copies.make(found, on_progress)
    except CannotCopy as problem:
        raise error("UNKNOWN_ERROR", str(problem)) from None
    return Result(_FILE_COLUMNS, copy.parts(), status=session.status, close=copy.close)


def _chain(session: State) -> ChainServices:
    found = session.instance.chain
    if found is None:
        raise unsupported("following a database without a hash chain (the commit history that --chain on keeps)")
    return found


def _height(cut: Cut, shard: int) -> int:
    """Return the shard's chain height; for an unknown shard, a huge value, so that the caller does not wait."""
    return next((head.height for head in cut.heads if head.shard == shard), 1 << 62)


_HEADERS_AT_ONCE_MAX: Final = 1000


def _rows(shard: ChainedShard, first: int, last: int, max_bytes: int) -> Generator[Row]:
    with shard.chain.reading() as reader:
        if not max_bytes:
            last = min(last, first + _HEADERS_AT_ONCE_MAX - 1)
            for height, header in enumerate(reader.headers(first, last), first):
                yield (height, 0, 0, header, b"")
            return
        size = 0
        for row in reader.as_stored(first, last):
            _, part, parts, header, payload = row
            size += len(header) + len(payload)
            yield row
            if part == parts - 1 and size >= max_bytes:
                return


def _when(session: State, wait_ms: int, enough: Callable[[Cut], bool]) -> Cut:
    """Return the cut once it satisfies `enough` or the wait has timed out."""
    chain, growth = _chain(session), session.storage.growth
    if not 0 <= wait_ms <= WAIT_MAX_MS:
        raise error("WRONG_ARGUMENTS", f"CALL: the wait time must be from 0 to {WAIT_MAX_MS} ms")
    pending, session.calls.next_commit = session.calls.next_commit, None
    if pending is not None:
        pending.check()  # KILL
    deadline_s = pending.deadline_s if pending is not None else growth.now_s() + wait_ms / 1000
    is_over = growth.is_over or growth.now_s() >= deadline_s
    next_commit = growth.next_commit(deadline_s) if not is_over else None
    cut = chain.cuts.now()
    if next_commit is None or enough(cut):
        return cut
    session.calls.next_commit = next_commit
    session.watch.stop_waiting = next_commit.interrupt
    if session.watch.interrupted:  # interrupted just before `stop_waiting` was set
        next_commit.interrupt()
    raise MustWait(next_commit)
