"""Packing: the oldest unpacked blocks are replaced by a pack, in which a change costs little more than what it changed.

Blocks are packed in order. A large block is packed part by part, and its header then begins the next pack. Each step is one
small transaction that writes the new form and deletes the old, after it has checked that the one decodes to the other.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Final

from fauna.chain.encoding import Malformed, block_hash, decode_header
from fauna.chain.packing import IN_PARTS, ZSTD, unpacked
from fauna.chain.unpacking import DecompressionError, TooLarge, unpack_zstd
from fauna.native.library import cut_values
from fauna.shard.interrupt import Watch
from fauna.shard.sqlite.chain import pack_format
from fauna.shard.sqlite.chain.blocks import BlockReader
from fauna.shard.sqlite.chain.labels import Tally, read_label
from fauna.shard.sqlite.chain.pack_format import PAYLOAD_BYTES_MAX, decode_headers, encode_headers, encode_items, payload_of
from fauna.shard.sqlite.chain.shared_values import ADD_SIZE, Keeping, Sharing, Statement
from fauna.shard.sqlite.chain.tables import INSERT_PART, place_of

if TYPE_CHECKING:
    from fauna.shard.sqlite.parts import ShardParts

# A pack ends at the first of these limits, which bound the work to write it, and to read one of its blocks.
_BLOCKS: Final = 512
_PAYLOAD_BYTES: Final = 16 << 20
_NEW_VALUE_BYTES: Final = 2 << 20
_SKELETON_BYTES: Final = 256 << 10
_HEADER_BYTES: Final = 40  # about what a packed header takes
_PUT_PACK: Final = "INSERT INTO fauna_packs VALUES (?1, ?2, ?3, ?4, ?5, ?6)"


class PackWriter:
    """The contents of a pack or a packed part, to which payloads are added in order."""

    def __init__(self, values: Sharing | Keeping) -> None:
        self._values = values
        self._tally = Tally()
        self._skeletons: list[bytes] = []
        self._payloads: list[bytes] = []
        self.payload_bytes = self.skeleton_bytes = 0

    def add(self, payload: bytes) -> None:
        """Add a decompressed payload."""
        try:
            skeleton = cut_values(payload, self._values.share)
        except ValueError:
            raise Malformed("a change is truncated or invalid") from None
        self._tally.add(payload, len(skeleton) + _HEADER_BYTES)
        self._skeletons.append(skeleton)
        self._payloads.append(payload)
        self.payload_bytes += len(payload)
        self.skeleton_bytes += len(skeleton)

    def add_large(self, reader: BlockReader, height: int) -> None:
        """Add a block whose parts are stored by themselves."""
        for label, _ in reader.part_labels(height):
            self._tally.name(read_label(label or ""))
        self._skeletons.append(b"")

    def pack(self, first: int, last_us: int, headers: bytes) -> Iterator[Statement]:
        """Yield the statements that store it as a pack with these encoded headers."""
        yield from self._values_script()
        stored = pack_format.encode_skeletons(self._skeletons, headers)
        size = len(headers) + len(stored)
        yield _PUT_PACK, (first + len(self._skeletons) - 1, first, last_us, self._tally.label(size), headers, stored)
        yield from ((ADD_SIZE, (name, *counts, 0)) for name, counts in self._tally.counts(size).items())

    def part(self, height: int, part: int) -> Iterator[Statement]:
        """Yield the statements that store it in the place of a part."""
        yield from self._values_script()
        stored = encode_items(self._skeletons)
        yield from replace_part(height, part, self._tally.label(len(stored)), stored, is_packed=True)

    def _values_script(self) -> Iterator[Statement]:
        group = self._values.groups().__getitem__
        for skeleton, payload in zip(filter(None, self._skeletons), self._payloads, strict=True):
            if payload_of(skeleton, group) != payload:
                raise Malformed("the changes would not read the same after packing")
        return self._values.script()


def replace_part(height: int, part: int, label: str, stored: bytes, *, is_packed: bool) -> Iterator[Statement]:
    yield "DELETE FROM fauna_block_parts WHERE height = ?1 AND part = ?2", (height, part)
    yield "DELETE FROM fauna_parts WHERE place = ?1", (place_of(height, part),)  # unlike an UPDATE, it merges pages
    yield INSERT_PART, (place_of(height, part), label, int(is_packed), stored)


def pack_blocks(
    shard: ShardParts, last: int, *, whole: bool, stop: Callable[[], bool], rest: Callable[[], None], watch: Watch | None = None
) -> int:
    """Pack the blocks up to the height `last`, except the latest block's header. Return how many are newly in packs.

    Unless `whole` is set, the blocks that do not fill a pack wait for more. `stop` is polled and `rest` is called between
    transactions. Raise Malformed at a damaged block, which stays as it is so that verification can describe it.
    """
    steps = _Steps(last, whole)
    while not stop():
        with shard.rewriting.alone(stop) as is_alone:
            if not is_alone:
                break
            with shard.reading() as connection:
                script = steps.next(BlockReader(connection))
            if not script:
                break
            with shard.file.upkeep(watch):
                shard.file.run_own(script)
        del script
        rest()
    return steps.packed


class _Steps:
    """The planner of the transactions of `pack_blocks`."""

    def __init__(self, last: int, whole: bool) -> None:
        self._last, self._whole = last, whole
        self._height = 0  # the block whose parts are being packed
        self._parts: list[int] = []  # those that are left, the next one last
        self.packed = 0

    def next(self, reader: BlockReader) -> list[Statement]:
        """Return the next transaction's statements, or none at the end."""
        first = reader.query("SELECT ifnull(max(last), 0) + 1 FROM fauna_packs")[0][0]
        head = reader.head()
        if head is None or first > self._last:
            return []
        try:
            if first != self._height:
                is_large = reader.must_get_block(first).payload == IN_PARTS
                labels = reader.part_labels(first) if is_large else []
                self._height = first
                self._parts = [part for part, (label, is_packed) in enumerate(labels) if _is_due(label, is_packed)][::-1]
            while self._parts:
                if script := _pack_part(reader, first, self._parts.pop()):
                    return script
            return self._pack(reader, first, min(self._last, head.height - 1))
        except (Malformed, DecompressionError) as problem:
            raise Malformed(f"cannot pack the blocks from {first} on: {problem}; run faunadb verify") from None

    def _pack(self, reader: BlockReader, first: int, last: int) -> list[Statement]:
        last = min(last, first + _BLOCKS - 1)
        if not self._whole and last - first + 1 < _BLOCKS and not _has_many_bytes(reader, first, last):
            return []
        values = Sharing(reader.query)
        writer = PackWriter(values)
        headers: list[bytes] = []
        for height, header, payload, stored_hash in reader.block_rows(first, last):
            if height != first + len(headers) or stored_hash != block_hash(header):
                raise Malformed(f"block {first + len(headers)} is missing or does not match its hash")
            if payload != IN_PARTS and len(changes := unpacked(payload)) <= PAYLOAD_BYTES_MAX:
                writer.add(changes)
            elif headers:
                break
            elif payload != IN_PARTS:
                make_large = "UPDATE fauna_blocks SET payload = ?2 WHERE height = ?1", (height, IN_PARTS)
                return [make_large, *_with_label(height, 0, payload, changes)]
            else:
                writer.add_large(reader, height)
            headers.append(header)
            is_full = writer.payload_bytes >= _PAYLOAD_BYTES or writer.skeleton_bytes >= _SKELETON_BYTES
            if is_full or values.new_bytes >= _NEW_VALUE_BYTES:
                break
        if not headers:
            return []
        last, stored = first + len(headers) - 1, encode_headers(headers)
        if decode_headers(first, last, stored) != tuple(headers):
            raise Malformed("the headers are not linked")
        self.packed += len(headers)
        return [
            ("DELETE FROM fauna_blocks WHERE height BETWEEN ?1 AND ?2", (first, last)),
            ("DELETE FROM fauna_labels WHERE height BETWEEN ?1 AND ?2", (first, last)),
            *writer.pack(first, decode_header(headers[-1]).time_us, stored),
        ]


def _has_many_bytes(reader: BlockReader, first: int, last: int) -> bool:
    """Return whether blocks that are too few for a pack are so large that they should not wait for more."""
    sql = "SELECT total(iif(length(payload) = 1 AND payload = ?3, ?4, length(payload))) >= ?4 FROM fauna_blocks"
    return bool(reader.query(f"{sql} WHERE height BETWEEN ?1 AND ?2", first, last, IN_PARTS, _NEW_VALUE_BYTES)[0][0])


def _is_due(label: str | None, is_packed: bool) -> bool:
    """Return whether a part is unpacked, and not known to be too large."""
    return not is_packed and (label is None or sum([size for _, size in read_label(label).values()]) <= PAYLOAD_BYTES_MAX)


def _pack_part(reader: BlockReader, height: int, part: int) -> list[Statement]:
    """Return the statements that pack a part. One that is too large only gets a label, if it has none."""
    label, is_packed, stored = reader.part_row(height, part)
    if is_packed:
        return []
    try:
        payload = unpack_zstd(stored[1:], PAYLOAD_BYTES_MAX) if label is not None and stored[:1] == ZSTD else unpacked(stored)
    except TooLarge:
        return []
    if len(payload) > PAYLOAD_BYTES_MAX:
        return _with_label(height, part, stored, payload)
    writer = PackWriter(Sharing(reader.query))
    writer.add(payload)
    return list(writer.part(height, part))


def _with_label(height: int, part: int, stored: bytes, payload: bytes) -> list[Statement]:
    tally = Tally()
    tally.add(payload, 1)
    return list(replace_part(height, part, tally.label(len(stored)), stored, is_packed=False))
