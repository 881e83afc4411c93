"""CALL fauna.chain_heads, fauna.blocks and fauna.shard_file: what a follower reads of its source.

The first two give the chains in cuts that no commit can join any more, and may wait for further blocks.  A wait takes no thread;
KILL ends it, and so does the end of the server.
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
    """chain_heads([after_us, wait_ms]): the latest block of each shard, all up to one time, settled_us.

    With arguments it answers when there is a block that is later than after_us, or when wait_ms are over."""
    cut = _when(session, wait_ms or 0, lambda cut: after_us is None or cut.latest_us > after_us)
    database, server_id = session.storage.database, _chain(session).server_id
    rows: list[Row] = [
        (head.shard, head.height, head.hash.hex(), head.time_us, database, cut.time_us, server_id) for head in cut.heads
    ]
    return Result(_HEAD_COLUMNS, iter(rows), status=session.status, ready=True)


def blocks(session: State, shard: int, first: int, max_bytes: int, wait_ms: int) -> Result:
    """blocks(shard, first_height, max_bytes, wait_ms): the blocks from first_height on, as many as max_bytes hold, one at least.

    A block is as many rows as it is stored in parts, the header in the first of them.  payload: a byte that says how it is packed
    (0 not, 1 zstd), then encoded changes.  max_bytes 0: headers alone, parts 0.  While there is no such block it waits, wait_ms
    at the most; then there are no rows."""
    if first < 1 or not 0 <= max_bytes <= BYTES_MAX:
        raise error("WRONG_ARGUMENTS", "fauna.blocks")
    heads = {head.shard: head.height for head in _when(session, wait_ms, lambda cut: _height(cut, shard) >= first).heads}
    if shard not in heads:
        raise error("UNKNOWN_ERROR", f"There is no shard {shard}")
    if heads[shard] < first:
        return Result(_BLOCK_COLUMNS, status=session.status, ready=True)
    found = next(each for each in session.storage.shards if each.number == shard)
    rows = _rows(found, first, heads[shard], max_bytes)
    return Result(_BLOCK_COLUMNS, rows, status=session.status, close=rows.close)


def shard_file(session: State, shard: int) -> Result:
    """shard_file(shard): a copy of the shard's file as it is now, in parts of 1 MiB.  bytes: of the whole; content: packed with
    zstd.

    The last row has no content but the SHA-256 of the whole.  What the file has may not be on the source's disk yet:
    chain_heads() that is called afterwards is about at least as much, and that is.  Error 1105 when there is no room for a copy,
    or another one is being read."""
    chain = _chain(session)
    found = next((each for each in session.storage.shards if each.number == shard), None)
    if found is None:
        raise error("UNKNOWN_ERROR", f"There is no shard {shard}")

    def told(done: int, total: int) -> None:
        reason = session.watch.stop_reason()
        if reason is not None:
            raise reason

    try:
        copy = chain.copies.make(found, told)
    except CannotCopy as problem:
        raise error("UNKNOWN_ERROR", str(problem)) from None
    return Result(_FILE_COLUMNS, copy.parts(), status=session.status, close=copy.close)


def _chain(session: State) -> ChainServices:
    found = session.instance.chain
    if found is None:
        raise unsupported("following: this database has no chain")
    return found


def _height(cut: Cut, shard: int) -> int:
    """Of a shard that there is not: as high as can be, for waiting is no use."""
    return next((head.height for head in cut.heads if head.shard == shard), 1 << 62)


_HEADERS_AT_ONCE_MAX: Final = 1000


def _rows(shard: ChainedShard, first: int, last: int, max_bytes: int) -> Generator[Row, None, None]:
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
    """The cut, once it is enough or the time is over."""
    chain, growth = _chain(session), session.storage.growth
    if not 0 <= wait_ms <= WAIT_MAX_MS:
        raise error("WRONG_ARGUMENTS", f"CALL of a procedure that waits: from 0 to {WAIT_MAX_MS} ms")
    pending, session.calls.news = session.calls.news, None
    if pending is not None:
        pending.check()  # KILL
    deadline_s = pending.deadline_s if pending is not None else growth.now_s() + wait_ms / 1000
    is_over = growth.is_over or growth.now_s() >= deadline_s
    news = growth.news(deadline_s) if not is_over else None
    cut = chain.cuts.now()
    if news is None or enough(cut):
        return cut
    session.calls.news = news
    session.watch.stop_waiting = news.interrupt
    if session.watch.interrupted:  # just before we said how
        news.interrupt()
    raise MustWait(news)
