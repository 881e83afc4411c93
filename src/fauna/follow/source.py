"""A follower's client for its source, which is a FaunaDB server reached over the MySQL protocol.

`WrongSource` marks errors that a retry cannot fix: the server is not FaunaDB, or it has other chains.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Final

from fauna.chain.encoding import block_hash
from fauna.chain.packing import IN_PARTS
from fauna.errors import FaunaError
from fauna.follow.blocks import Block
from fauna.follow.consistent_cut import Cut, Head
from fauna.follow.inbox import Inbox
from fauna.link.address import Address
from fauna.link.exceptions import Error, OperationalError
from fauna.link.server_kind import is_cluster
from fauna.link.server_link import ServerLink

_WAIT_MS: Final = 1_000
SILENT_S: Final = 30.0
_BUFFER_BYTES: Final = 32 << 20  # for all shards together
_CHUNK_BYTES_MIN: Final = 64 << 10
_CHUNK_BYTES_MAX: Final = 4 << 20
_SERVER_LOST: Final = 2013
_NOT_SUPPORTED: Final = 1235


class WrongSource(FaunaError):
    """An error meaning that the server is not the expected source. The message says what was expected."""


@dataclass(frozen=True, slots=True)
class Heads:
    """A cut through the source's chains, with its `database` name and the `instance` id of its process."""

    database: str
    instance: str
    cut: Cut


def shown(address: Address) -> str:
    return f"{address.host}:{address.port}"


class Source:
    """A connection to the source, for one thread at a time except for `abandon`.

    Methods raise WrongSource, or the exceptions of `fauna.link.exceptions` if the source does not answer.
    """

    def __init__(self, address: Address, *, silent_s: float = SILENT_S) -> None:
        """Connect. The connection is dropped after `silent_s` seconds without data from the source."""
        self._where = shown(address)
        self._link = ServerLink(replace(address, database=None, read_timeout=address.read_timeout or silent_s))
        try:
            self._must_be_ours()
        except BaseException:
            self._link.close()
            raise

    def _must_be_ours(self) -> None:
        for version, comment in self._link.run("SELECT VERSION(), @@version_comment").rows:
            if comment != "FaunaDB":
                raise WrongSource(f"{self._where} is not FaunaDB but {comment} {version}: only a FaunaDB server can be followed")
        if is_cluster(self._link):
            raise WrongSource(f"{self._where} is a cluster, which has replicas instead of followers: add a data node to it")

    def heads(self, after_us: int | None = None, wait_ms: int = _WAIT_MS) -> Heads:
        """Return the source's heads. With `after_us`, wait up to `wait_ms` for a later block first."""
        arguments = "" if after_us is None else f"{after_us}, {wait_ms}"
        try:
            rows = list(self._link.run(f"CALL fauna.chain_heads({arguments})").rows)
        except Error as problem:
            if problem.errno == _NOT_SUPPORTED:
                raise WrongSource(
                    f"{self._where} has no hash chain (chain=off): only a server with a hash chain can be followed"
                ) from None
            raise
        if not rows:
            raise unexpected("no shards")
        heads = tuple([Head(int(row[0]), int(row[1]), bytes.fromhex(row[2]), int(row[3])) for row in rows])
        return Heads(str(rows[0][4]), str(rows[0][6]), Cut(int(rows[0][5]), heads))

    def hash_at(self, shard: int, height: int) -> bytes | None:
        """Return a block's hash, or None if the source's chain is shorter."""
        for row in self._link.run(f"CALL fauna.blocks({shard}, {height}, 0, 0)", stream=False).rows:
            return block_hash(row[3]) if int(row[0]) == height else None
        return None

    def blocks(self, shard: int, first: int, last: int, shards: int, inbox: Inbox) -> Iterator[Block]:
        """Yield a shard's blocks `first` to `last` in order. A large block's payload is stored in the inbox beforehand.

        `shards` is the number of shards being read at once. Raise Malformed for invalid data.
        """
        chunk_bytes = min(max(_BUFFER_BYTES // shards, _CHUNK_BYTES_MIN), _CHUNK_BYTES_MAX)
        while first <= last:
            chunk = self._chunk(shard, first, chunk_bytes, inbox)
            for block in chunk:
                if block.height > last:
                    return
                yield block
            if not chunk:
                raise unexpected(f"no block {first} of shard {shard}")
            first = chunk[-1].height + 1

    def _chunk(self, shard: int, first: int, chunk_bytes: int, inbox: Inbox) -> list[Block]:
        found: list[Block] = []
        header = b""
        rows = self._link.run(f"CALL fauna.blocks({shard}, {first}, {chunk_bytes}, 0)", stream=True).rows
        for _, part, parts, given, payload in rows:
            if part == 0:
                header = given
            if parts == 1:
                found.append(Block.of(header, payload))
                continue
            block = Block.of(header, IN_PARTS)
            inbox.put_part(block.shard, block.height, part, payload)
            if part == parts - 1:
                found.append(block)
        return found

    def row_keys(self, after: int, shredded: int) -> tuple[list[str], list[tuple[bytes, int]]]:
        """Return the row keys written since change `after`, and the destroyed keys unless their count is still `shredded`."""
        rows = list(self._link.run(f"CALL fauna.row_keys({after}, {shredded})").rows)
        lines = [str(line) for line, at_us in rows if at_us is None]
        return lines, [(bytes.fromhex(line), int(at_us)) for line, at_us in rows if at_us is not None]

    def file(self, shard: int) -> Iterator[tuple[int, int, bytes, str]]:
        """Yield a copy of the shard's file in parts; see `CALL fauna.shard_file`."""
        yield from self._link.run(f"CALL fauna.shard_file({shard})", stream=True).rows

    def abandon(self) -> None:
        """Abort the current request. Thread-safe."""
        self._link.abandon()

    def close(self) -> None:
        self._link.close()


def unexpected(what: str) -> Exception:
    """Return a connection error for the unexpected reply `what`."""
    return OperationalError(_SERVER_LOST, f"unexpected reply from the source: {what}")


def must_continue(source: Source, heads: Heads, database: str, known: dict[int, tuple[int, bytes]]) -> None:
    """Raise WrongSource unless the source's chains extend the follower's. `known` has each shard's latest height and hash."""
    if heads.database != database:
        raise WrongSource(f"the source is another database: expected {database}, got {heads.database}; nothing has been changed")
    theirs = {head.shard: head for head in heads.cut.heads}
    for shard, (height, expected) in known.items():
        if not height:
            continue
        head = theirs.get(shard)
        if head is None:
            raise WrongSource(f"the source has no shard {shard}, but this follower does; nothing has been changed")
        found = head.hash if head.height == height else source.hash_at(shard, height)
        if found is None:
            raise WrongSource(
                f"shard {shard} has {head.height} blocks on the source and {height} on this follower: the histories "
                "differ; nothing has been changed"
            )
        if found != expected:
            raise WrongSource(
                f"shard {shard}, block {height}: expected hash {expected.hex()}, but the source has {found.hex()}: "
                "the histories differ; nothing has been changed"
            )
