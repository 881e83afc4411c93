"""The canonical encoding, version 1: values, row changes and block headers as bytes.

docs/reference/chain-format.md specifies it with test vectors, which `tests/unit/chain/test_format_page.py` checks.

    varint      unsigned LEB128;  zigzag: a signed number n as varint (n << 1) ^ (n >> 63)
    bytes       varint length, then the bytes;  text: the same, in UTF-8
    value       0 NULL | 1 zigzag | 2 IEEE 754 binary64, big-endian | 3 text | 4 bytes
    row         varint number of values, then the values
    change      kind, text table, then by kind:
                1 INSERT   zigzag key, row after
                2 UPDATE   zigzag key, row before, row after
                3 DELETE   zigzag key, row before
                4 REWRITE  zigzag key, row after: the row as a DDL statement left it
                5 RESET    nothing: the table is now empty
                6 SCHEMA   text: the engine's statement that creates, alters or drops row storage; table: the engine
    payload     a block's changes, each as bytes

Each change has exactly one encoding, and so one hash.
"""

from __future__ import annotations

import struct
from collections.abc import Iterator, Sequence
from hashlib import sha256
from typing import Final, NamedTuple

from fauna.errors import FaunaError
from fauna.nodes import immutable
from fauna.sqltypes import Stored

VERSION: Final = 1
INSERT: Final = 1
UPDATE: Final = 2
DELETE: Final = 3
REWRITE: Final = 4
RESET: Final = 5
SCHEMA: Final = 6
PRUNED: Final = 7
"""The stored placeholder for a change that retention has removed: text table, then the change's 32-byte leaf hash."""
KINDS: Final = ("", "INSERT", "UPDATE", "DELETE", "REWRITE", "RESET", "SCHEMA", "PRUNED")
RESHARDING: Final = "resharding"
"""The author of a cluster's blocks that only move rows between shards. An account's name would contain '@'."""

_BYTE: Final = [bytes([i]) for i in range(256)]
_DOUBLE: Final = struct.Struct(">d")
_INT_MIN: Final = -(1 << 63)
_INT_MAX: Final = (1 << 63) - 1
_VARINT_BITS_MAX: Final = 64


class Malformed(FaunaError):
    """Invalid encoded data. The message says what is wrong and where."""


# ── writing ──


def varint(number: int) -> bytes:
    if number < 128:
        return _BYTE[number]
    parts = bytearray()
    while number > 127:
        parts.append(number & 127 | 128)
        number >>= 7
    parts.append(number)
    return bytes(parts)


def zigzag(number: int) -> bytes:
    return varint(number << 1 if number >= 0 else (-number << 1) - 1)


def text(value: str) -> bytes:
    data = value.encode("utf-8", "surrogatepass")
    return varint(len(data)) + data


def encode_row(values: Sequence[Stored]) -> bytes:
    """Encode a row's values, in the order of its table's stored columns."""
    parts: list[bytes] = [varint(len(values))]
    for value in values:
        if value is None:
            parts.append(b"\x00")
        else:
            _add_value(parts, value)
    return b"".join(parts)


def encode_rows(before: Sequence[Stored], after: Sequence[object], unchanged: object) -> tuple[bytes, bytes]:
    """Encode a row before and after an UPDATE, as `encode_row` does.

    The sentinel `unchanged` marks the values in `after` that did not change, so that they are encoded only once.
    """
    old: list[bytes] = [varint(len(before))]
    new: list[bytes] = [varint(len(after))]
    for i in range(len(before)):
        value = before[i]
        start = len(old)
        if value is None:
            old.append(b"\x00")
        else:
            _add_value(old, value)
        changed = after[i]
        if changed is unchanged:
            for j in range(start, len(old)):
                new.append(old[j])
        elif changed is None:
            new.append(b"\x00")
        else:
            assert isinstance(changed, (int, float, str, bytes))
            _add_value(new, changed)
    return b"".join(old), b"".join(new)


def _add_value(parts: list[bytes], value: int | float | str | bytes) -> None:
    if isinstance(value, str):
        data = value.encode("utf-8", "surrogatepass")
        parts.append(b"\x03")
        parts.append(varint(len(data)))
        parts.append(data)
    elif isinstance(value, int):
        parts.append(b"\x01")
        parts.append(varint(value << 1 if value >= 0 else (-value << 1) - 1))
    elif isinstance(value, float):
        parts.append(b"\x02")
        parts.append(_DOUBLE.pack(value))
    else:
        parts.append(b"\x04")
        parts.append(varint(len(value)))
        parts.append(value)


def encode_change(kind: int, table: bytes, key: int, before: bytes, after: bytes) -> bytes:
    """Encode a row change. `table` comes from `text`; `before` and `after` come from `encode_row`, or are empty if unused."""
    return b"".join((_BYTE[kind], table, zigzag(key), before, after))


def encode_reset(table: str) -> bytes:
    return _BYTE[RESET] + text(table)


def encode_schema(engine: str, statement: str) -> bytes:
    return _BYTE[SCHEMA] + text(engine) + text(statement)


def encode_pruned(table: bytes, leaf: bytes) -> bytes:
    return _BYTE[PRUNED] + table + leaf


# ── reading ──


def read_varint(data: bytes, at: int) -> tuple[int, int]:
    """Return the number at `at` and the offset after it. Raise Malformed if it is missing or not minimally encoded."""
    try:
        byte = data[at]
        if byte < 128:
            return byte, at + 1
        number = byte & 127
        shift = 7
        while True:
            at += 1
            byte = data[at]
            number |= (byte & 127) << shift
            if byte < 128:
                break
            shift += 7
            if shift > _VARINT_BITS_MAX:
                raise Malformed("a number is longer than 64 bits")
    except IndexError:
        raise Malformed("unexpected end of data in a number") from None
    if byte == 0:
        raise Malformed("a number is encoded with a redundant zero byte")
    return number, at + 1


def read_zigzag(data: bytes, at: int) -> tuple[int, int]:
    number, at = read_varint(data, at)
    return (number >> 1 if not number & 1 else -(number + 1 >> 1)), at


def read_bytes(data: bytes, at: int) -> tuple[bytes, int]:
    length, at = read_varint(data, at)
    end = at + length
    if end > len(data):
        raise Malformed(f"expected {length} bytes, but only {len(data) - at} remain")
    return data[at:end], end


def read_text(data: bytes, at: int) -> tuple[str, int]:
    found, at = read_bytes(data, at)
    try:
        return found.decode("utf-8", "surrogatepass"), at
    except UnicodeDecodeError:
        raise Malformed("a string is not valid UTF-8") from None


def value_end(data: bytes, at: int) -> int:
    """Return the end offset of the value that begins at `at`."""
    tag = data[at]
    at += 1
    if tag == 3 or tag == 4:
        length, at = read_varint(data, at)
        return at + length
    if tag == 1:
        while data[at] > 127:
            at += 1
        return at + 1
    return at + 8 if tag == 2 else at


def skip_row(data: bytes, at: int) -> int:
    """Return the end offset of the row that begins at `at`."""
    count, at = read_varint(data, at)
    size = len(data)
    for _ in range(count):
        if at >= size:
            raise Malformed("unexpected end of data in a row")
        tag = data[at]
        at += 1
        if tag == 3 or tag == 4:
            length, at = read_varint(data, at)
            at += length
        elif tag == 1:
            while at < size and data[at] > 127:
                at += 1
            at += 1
        elif tag == 2:
            at += 8
        elif tag:
            raise Malformed(f"unknown value type {tag}")
    if at > size:
        raise Malformed("unexpected end of data in a value")
    return at


def decode_row(data: bytes, at: int = 0) -> tuple[tuple[Stored, ...], int]:
    """Return the values of the row that begins at `at`, and its end offset."""
    count, at = read_varint(data, at)
    values: list[Stored] = []
    for _ in range(count):
        if at >= len(data):
            raise Malformed("unexpected end of data in a row")
        tag = data[at]
        at += 1
        if tag == 0:
            values.append(None)
        elif tag == 1:
            number, at = read_zigzag(data, at)
            if not _INT_MIN <= number <= _INT_MAX:
                raise Malformed("a number is longer than 64 bits")
            values.append(number)
        elif tag == 2:
            if at + 8 > len(data):
                raise Malformed("unexpected end of data in a value")
            values.append(_DOUBLE.unpack_from(data, at)[0])
            at += 8
        elif tag == 3:
            string, at = read_text(data, at)
            values.append(string)
        elif tag == 4:
            raw, at = read_bytes(data, at)
            values.append(raw)
        else:
            raise Malformed(f"unknown value type {tag}")
    return tuple(values), at


@immutable
class Change:
    """A decoded change of a block.

    table          the table's physical name; for SCHEMA, the engine's name
    key            the row id; 0 where rows are identified only by their values
    before, after  the encoded rows; empty if the kind has none
    statement      the statement of a SCHEMA change
    leaf           the remaining hash of a PRUNED change
    """

    kind: int
    table: str
    key: int = 0
    before: bytes = b""
    after: bytes = b""
    statement: str = ""
    leaf: bytes = b""

    @property
    def row_before(self) -> tuple[Stored, ...] | None:
        return decode_row(self.before)[0] if self.before else None

    @property
    def row_after(self) -> tuple[Stored, ...] | None:
        return decode_row(self.after)[0] if self.after else None


def decode_change(data: bytes) -> Change:
    """Decode a change; raise Malformed unless `data` is exactly one change."""
    if not data:
        raise Malformed("a change record is empty")
    kind = data[0]
    table, at = read_text(data, 1)
    if kind in (INSERT, UPDATE, DELETE, REWRITE):
        key, at = read_zigzag(data, at)
        before = after = b""
        if kind in (UPDATE, DELETE):
            end = skip_row(data, at)
            before, at = data[at:end], end
        if kind != DELETE:
            end = skip_row(data, at)
            after, at = data[at:end], end
        change = Change(kind, table, key, before, after)
    elif kind == RESET:
        change = Change(kind, table)
    elif kind == SCHEMA:
        statement, at = read_text(data, at)
        change = Change(kind, table, statement=statement)
    elif kind == PRUNED:
        change = Change(kind, table, leaf=data[at : at + 32])
        at += 32
    else:
        raise Malformed(f"unknown kind of change {kind}")
    if at != len(data):
        raise Malformed(f"invalid change record: expected {at} bytes, got {len(data)}")
    return change


def split_payload(payload: bytes) -> Iterator[bytes]:
    """Yield a payload's encoded changes in order. The last may be large, so no reference to it or the payload is retained."""
    at, size = 0, len(payload)
    while at < size:
        change, at = read_bytes(payload, at)
        if at < size:
            yield change
            continue
        last = [change]
        payload = change = b""
        yield last.pop()


# ── headers ──


class Header(NamedTuple):
    """A block header, which describes one commit.

    shard, height   the chain and the block's position in it, starting at 1
    previous        the hash of the previous block; `genesis` for the first
    root            the Merkle root over the changes
    changes         the number of changes
    time_us         the commit time on the hybrid logical clock, in microseconds since 1970 UTC; increases with each commit
    gtrid           the transaction's name if it spans shards or the client named it; otherwise ""
    shards          the shards that it changed, if there are several
    user            the committing account as user@host, or "" for the server itself
    epoch           the epoch of the shard's primary
    schema          the height of the latest block, up to this one, that changed the engine's or the catalog's definitions
    """

    shard: int
    height: int
    previous: bytes
    root: bytes
    changes: int
    time_us: int
    gtrid: str = ""
    shards: tuple[int, ...] = ()
    user: str = ""
    epoch: int = 0
    schema: int = 0

    @property
    def transaction(self) -> str:
        """Return the transaction's display name: its gtrid, or else shard and height."""
        return self.gtrid or f"{self.shard}:{self.height}"

    def encode(self) -> bytes:
        """Encode the header.

        The layout is: version byte, varint shard, varint height, 32 bytes previous, 32 bytes root, varint changes, varint
        time, text gtrid, varint number of shards and each as varint, text user, varint epoch, varint schema.
        """
        parts = [
            _BYTE[VERSION], varint(self.shard), varint(self.height), self.previous, self.root, varint(self.changes),
            varint(self.time_us), text(self.gtrid), varint(len(self.shards)),
        ]  # fmt: skip
        for number in self.shards:
            parts.append(varint(number))  # noqa: PERF401 (there is none, nearly always)
        parts.append(text(self.user))
        parts.append(varint(self.epoch))
        parts.append(varint(self.schema))
        return b"".join(parts)


def decode_header(data: bytes) -> Header:
    """Decode a header; raise Malformed unless `data` is exactly one header of a known version."""
    if not data:
        raise Malformed("the block header is empty")
    if data[0] != VERSION:
        raise Malformed(f"unsupported block header version {data[0]} (expected {VERSION})")
    shard, at = read_varint(data, 1)
    height, at = read_varint(data, at)
    if at + 64 > len(data):
        raise Malformed("the block header is truncated")
    previous, root = data[at : at + 32], data[at + 32 : at + 64]
    changes, at = read_varint(data, at + 64)
    time_us, at = read_varint(data, at)
    gtrid, at = read_text(data, at)
    count, at = read_varint(data, at)
    shards: list[int] = []
    for _ in range(count):
        number, at = read_varint(data, at)
        shards.append(number)
    user, at = read_text(data, at)
    epoch, at = read_varint(data, at)
    schema, at = read_varint(data, at)
    if at != len(data):
        raise Malformed(f"invalid block header: expected {at} bytes, got {len(data)}")
    return Header(shard, height, previous, root, changes, time_us, gtrid, tuple(shards), user, epoch, schema)


def block_hash(header: bytes) -> bytes:
    """Return the hash of an encoded header, which is also the block's leaf hash in the chain's tree (RFC 9162 §2.1)."""
    return sha256(b"\x00" + header).digest()


def genesis(database: str, shard: int) -> bytes:
    """Return the `previous` hash of a chain's first block. It differs for each database and shard."""
    return sha256(b"\x00fauna chain 1\x00" + text(database) + varint(shard)).digest()
