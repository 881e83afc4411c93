"""The encoding of a pack, which is a run of old blocks in one row. Decoding gives back each header and payload exactly.

Each blob is a Zstandard frame of items, every item after its length.

    headers    the version and shard, the hash before the first block, the hash of the last block, and all Merkle roots. Then,
               for each block, the header's fields after the root. Heights and the links between the blocks are computed
    skeletons  one for each block, or an empty item if it has parts. The decompressed `headers` are the frame's prefix, so
               that the hash of a pruned change costs nothing where it is also the block's root
    a group    long values of one table; a released one is empty

A skeleton is a payload whose long values are replaced by ids: pieces of the payload, each after its length, with the zigzag
difference from the previous id between them. An id is a group's number and, in the low 16 bits, a position in the group.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from compression import zstd
from functools import lru_cache
from hashlib import sha256
from typing import Final

from fauna.chain.encoding import Malformed, block_hash, read_varint, varint
from fauna.chain.unpacking import DecompressionError, unpack_zstd
from fauna.native.library import join_changes, join_values, split_changes, value_ids

SLOT_BITS: Final = 16
PACK_BLOCKS_MAX: Final = 4096
PAYLOAD_BYTES_MAX: Final = 12 << 20
"""The size above which a part is not packed, because that takes several copies of it in memory."""
_CONTENT_BYTES_MAX: Final = 32 << 20
_HASH_BYTES: Final = 32
_LEVEL: Final = 3


def encode_items(items: list[bytes], prefix: bytes = b"") -> bytes:
    dictionary = zstd.ZstdDict(prefix, is_raw=True).as_prefix if prefix else None
    return zstd.compress(join_changes(items), _LEVEL, zstd_dict=dictionary)


def decode_items(stored: bytes, prefix: bytes = b"") -> list[bytes]:
    content = _decompressed(stored, prefix)
    items, end = split_changes(content)
    if end != len(content):
        raise Malformed("packed data is truncated")
    return items


def _decompressed(stored: bytes, prefix: bytes = b"") -> bytes:
    try:
        return unpack_zstd(stored, _CONTENT_BYTES_MAX, prefix)
    except DecompressionError as failed:
        raise Malformed(f"cannot decompress packed data: {failed}") from None


def encode_headers(headers: Sequence[bytes]) -> bytes:
    """Encode the headers of consecutive blocks. Only `decode_headers` shows whether they were linked."""
    lead = headers[0][: read_varint(headers[0], 1)[1]]
    starts = [read_varint(header, len(lead))[1] + _HASH_BYTES for header in headers]  # of the roots
    roots = b"".join([header[at : at + _HASH_BYTES] for header, at in zip(headers, starts, strict=True)])
    rests = [header[at + _HASH_BYTES :] for header, at in zip(headers, starts, strict=True)]
    return encode_items([lead, headers[0][starts[0] - _HASH_BYTES : starts[0]], block_hash(headers[-1]), roots, *rests])


@lru_cache(16)
def decode_headers(first: int, last: int, stored: bytes) -> tuple[bytes, ...]:
    """Return the encoded headers of a pack. Raise Malformed unless they lead to the hash that it was packed with."""
    items = decode_items(stored)
    if not 0 < first <= last < first + PACK_BLOCKS_MAX or len(items) != last - first + 5:
        raise Malformed(f"the pack of the blocks {first} to {last} has another number of blocks")
    lead, previous, final, roots = items[:4]
    headers: list[bytes] = []
    for index, rest in enumerate(items[4:]):
        at = index * _HASH_BYTES
        header = b"".join((lead, varint(first + index), previous, roots[at : at + _HASH_BYTES], rest))
        previous = sha256(b"\x00" + header).digest()
        headers.append(header)
    if previous != final:
        raise Malformed(f"the headers of the blocks {first} to {last} do not match the hash that they were packed with")
    return tuple(headers)


def encode_skeletons(skeletons: list[bytes], headers: bytes) -> bytes:
    return encode_items(skeletons, _decompressed(headers))


@lru_cache(2)  # for callers that read block after block, each with a new reader
def decode_skeletons(stored: bytes, headers: bytes, count: int) -> tuple[bytes, ...]:
    skeletons = decode_items(stored, _decompressed(headers))
    if len(skeletons) != count:
        raise Malformed(f"a pack of {count} blocks has the changes of {len(skeletons)}")
    return tuple(skeletons)


def decode_part(stored: bytes) -> bytes:
    """Return the skeleton of a packed part."""
    items = decode_items(stored)
    if len(items) != 1:
        raise Malformed("a packed part is invalid")
    return items[0]


def payload_of(skeleton: bytes, group: Callable[[int], list[bytes]]) -> bytes:
    """Return the decompressed payload. `group` returns the values of a group."""
    try:
        return join_values(skeleton, group, _CONTENT_BYTES_MAX)
    except ValueError, IndexError:
        raise Malformed("packed changes are truncated, or refer to a value that is missing") from None


def ids_in(skeletons: Sequence[bytes]) -> set[int]:
    """Return the ids of the values that the skeletons refer to."""
    try:
        return set().union(*map(value_ids, filter(None, skeletons)))
    except ValueError:
        raise Malformed("packed changes are truncated") from None
