"""The long values of packed changes, each stored once however many changes have it.

    fauna_values(number, name, uses, content)   a group of values of the table `name`, compressed together. `uses` counts,
                                                for each value, the packs and packed parts that refer to it
    fauna_value_hints(name, bucket, groups)     for 32 adjacent row ids, the groups that have the rows' latest values

A value is erased when its count reaches 0. Hints only say where to look: values are compared in full, so a wrong or missing
hint costs one more copy and nothing else. They are ordered by row id, so that packing a bulk load writes them sequentially.
"""

from __future__ import annotations

import struct
from collections.abc import Callable, Iterable, Iterator
from itertools import count, groupby
from typing import Any, Final

from fauna.chain.encoding import Malformed
from fauna.shard.sqlite.chain.pack_format import SLOT_BITS, decode_items, encode_items

Query = Callable[..., list[tuple[Any, ...]]]
"""A function that runs SQL with parameters and returns all rows."""
Statement = tuple[str, tuple[Any, ...]]

_GROUP_BYTES: Final = 16 << 10  # reading one value decompresses its whole group
_CACHE_BYTES: Final = 4 << 20
_USES_MAX: Final = 0xFFFF  # a value that is used so often is stored again
_SLOT_MASK: Final = (1 << SLOT_BITS) - 1
_BUCKET_BITS: Final = 5
_HINT: Final = struct.Struct("<QI")  # a group, and a bit for each row of the bucket that has values in it
_GROUP: Final = "SELECT name, uses, content FROM fauna_values WHERE number = ?1"
_PUT_GROUP: Final = "INSERT INTO fauna_values VALUES (?1, ?2, ?3, ?4)"
_DELETE_GROUP: Final = "DELETE FROM fauna_values WHERE number = ?1"
_SET_USES: Final = "UPDATE fauna_values SET uses = ?2 WHERE number = ?1"
_HINTS: Final = "SELECT groups FROM fauna_value_hints WHERE name = ?1 AND bucket = ?2"
_PUT_HINTS: Final = "INSERT OR REPLACE INTO fauna_value_hints VALUES (?1, ?2, ?3)"
_DELETE_HINTS: Final = "DELETE FROM fauna_value_hints WHERE name = ?1 AND bucket = ?2"
_FORGET_HINTS: Final = (
    "DELETE FROM fauna_value_hints WHERE name = (SELECT name FROM fauna_pack_sizes WHERE name = ?1 AND groups = 0)"
)
ADD_SIZE: Final = (
    "INSERT INTO fauna_pack_sizes VALUES (?1, ?2, ?3, ?4) "
    "ON CONFLICT DO UPDATE SET changes = changes + ?2, bytes = bytes + ?3, groups = groups + ?4"
)


def decode_uses(stored: bytes) -> list[int]:
    return list(struct.unpack_from(f"<{len(stored) // 2}H", stored))


def _encode_uses(uses: list[int]) -> bytes:
    return struct.pack(f"<{len(uses)}H", *uses)


class Groups(dict[int, list[bytes]]):
    """The values of groups by number, read on demand into a bounded cache. Valid while what refers to them is unchanged."""

    def __init__(self, query: Query) -> None:
        self._query = query
        self._bytes = 0

    def __missing__(self, number: int) -> list[bytes]:
        rows = self._query("SELECT content FROM fauna_values WHERE number = ?1", number)
        if not rows:
            raise Malformed(f"group {number} of the values of packed changes is missing")
        if self._bytes > _CACHE_BYTES:
            self.clear()
            self._bytes = 0
        values = self[number] = decode_items(rows[0][0])
        self._bytes += sum(map(len, values))
        return values


class _Table:
    """What `Sharing` knows of one table.

    used, seen   the ids of the values that the skeletons refer to, and of other values in the groups that were read
    hints        by bucket, the rows' bits by group
    """

    def __init__(self, name: str) -> None:
        self.name = name
        self.used: dict[bytes, int] = {}
        self.seen: dict[bytes, int] = {}
        self.hints: dict[int, dict[int, int]] = {}
        self.stored_hints: dict[int, bytes] = {}
        self.group = self.group_bytes = 0  # the new group that takes further values


class Sharing:
    """The assignment of ids to the values of one new pack or packed part. Nothing else may write groups until its script ran.

    new_bytes   the size of the values that were not stored yet
    """

    def __init__(self, query: Query) -> None:
        self._query = query
        self._tables: dict[bytes, _Table] = {}
        self._numbers = count(int(query("SELECT ifnull(max(number), 0) + 1 FROM fauna_values")[0][0]))
        self._new: dict[int, tuple[str, list[bytes]]] = {}
        self._uses: dict[int, list[int]] = {}  # of the groups that were read
        self._read: set[int] = set()  # the groups that `seen` covers
        self._read_bytes = self.new_bytes = 0

    def share(self, name: bytes, key: int, values: list[bytes], old: int) -> list[int]:
        """Return the ids for the long values of a change. The first `old` are those of the row before it."""
        table = self._tables.get(name) or self._tables.setdefault(name, _Table(name.decode("utf-8", "replace")))
        bucket, bit = key >> _BUCKET_BITS, 1 << (key & (1 << _BUCKET_BITS) - 1)
        hints = table.hints.get(bucket)
        if hints is None:
            hints = table.hints[bucket] = self._read_hints(table, bucket)
        used, ids = table.used, []
        for value in values:
            found = used.get(value)
            if found is None:
                found = used[value] = (
                    table.seen.get(value) or old and self._find(table, hints, bit, value) or self._add(table, value)
                )
            ids.append(found)
        if old:
            for number in hints:
                hints[number] &= ~bit
        for found in ids[old:]:
            hints[found >> SLOT_BITS] = hints.get(found >> SLOT_BITS, 0) | bit
        return ids

    def _read_hints(self, table: _Table, bucket: int) -> dict[int, int]:
        rows = self._query(_HINTS, table.name, bucket)
        stored = table.stored_hints[bucket] = rows[0][0] if rows else b""
        return {} if len(stored) % _HINT.size else dict(_HINT.iter_unpack(stored))

    def _find(self, table: _Table, hints: dict[int, int], bit: int, value: bytes) -> int:
        """Return the id of a value in the groups of the row's hints, or 0."""
        for number, rows in hints.items():
            if rows & bit and number not in self._read and number not in self._new:
                self._read_group(table, number)
                if found := table.seen.get(value):
                    return found
        return 0

    def _read_group(self, table: _Table, number: int) -> None:
        if self._read_bytes > _CACHE_BYTES:
            self._read.clear()
            self._read_bytes = 0
            for each in self._tables.values():
                each.seen.clear()
        for name, stored_uses, content in self._query(_GROUP, number) if number >> 47 == 0 else ():
            if name == table.name:  # the number of a released group may have been given to another table
                values, uses = decode_items(content), decode_uses(stored_uses)
                if len(values) != len(uses):
                    raise Malformed(f"group {number} of the values of packed changes is damaged")
                self._read.add(number)
                self._uses[number] = uses
                self._read_bytes += sum(map(len, values))
                pairs: Iterable[tuple[bytes, int]] = zip(values, count(number << SLOT_BITS), strict=False)
                if _USES_MAX in uses:
                    pairs = [pair for pair, used in zip(pairs, uses, strict=True) if used < _USES_MAX]
                table.seen.update(pairs)

    def _add(self, table: _Table, value: bytes) -> int:
        if not table.group or table.group_bytes + len(value) > _GROUP_BYTES:
            table.group, table.group_bytes = next(self._numbers), 0
            self._new[table.group] = table.name, []
        values = self._new[table.group][1]
        values.append(value)
        table.group_bytes += len(value)
        self.new_bytes += len(value)
        return table.group << SLOT_BITS | len(values) - 1

    def groups(self) -> dict[int, list[bytes]]:
        """Return the groups, with only the values that have been given an id."""
        found = {number: values for number, (_, values) in self._new.items()}
        for table in self._tables.values():
            for value, each in table.used.items():
                number = each >> SLOT_BITS
                if number not in self._new:
                    if number not in found:
                        found[number] = [b""] * len(self._uses[number])
                    found[number][each & _SLOT_MASK] = value
        return found

    def script(self) -> Iterator[Statement]:
        """Yield the statements that store the new values, count the uses and update the hints."""
        for number, (name, values) in self._new.items():
            uses, content = _encode_uses([1] * len(values)), encode_items(values)
            yield _PUT_GROUP, (number, name, uses, content)
            yield ADD_SIZE, (name, 0, len(uses) + len(content), 1)
        for table in self._tables.values():
            for number, slots in _by_group(table.used.values()):
                if number not in self._new:
                    counts = list(self._uses[number])
                    for slot in slots:
                        counts[slot] += 1
                    yield _SET_USES, (number, _encode_uses(counts))
            for bucket, hints in table.hints.items():
                stored = b"".join([_HINT.pack(*hint) for hint in hints.items() if hint[1]])
                if stored != table.stored_hints[bucket]:
                    yield (_PUT_HINTS, (table.name, bucket, stored)) if stored else (_DELETE_HINTS, (table.name, bucket))


def _by_group(ids: Iterable[int]) -> Iterator[tuple[int, list[int]]]:
    for number, members in groupby(sorted(ids), lambda each: each >> SLOT_BITS):
        yield number, [each & _SLOT_MASK for each in members]


class Keeping:
    """The assignment of ids when a pack or packed part is written again with fewer changes, and so with no new values."""

    def __init__(self, query: Query, ids: set[int]) -> None:
        """Read the values with these ids, which are all that it refers to."""
        self._query = query
        self._ids: dict[tuple[bytes, bytes], int] = {}
        self._unused = set(ids)
        self._groups: dict[int, list[bytes]] = {}
        for number, slots in _by_group(ids):
            name, _, values = self._group(number, slots)
            kept = self._groups[number] = [b""] * len(values)
            for slot in slots:
                kept[slot] = values[slot]
                self._ids[name.encode(), values[slot]] = number << SLOT_BITS | slot

    def groups(self) -> dict[int, list[bytes]]:
        """Return the groups, with only the values that were read."""
        return self._groups

    def _group(self, number: int, slots: list[int]) -> tuple[str, list[int], list[bytes]]:
        for name, stored_uses, content in self._query(_GROUP, number):
            uses, values = decode_uses(stored_uses), decode_items(content)
            if slots[-1] < len(uses) == len(values) and all(uses[slot] for slot in slots):
                return name, uses, values
        raise Malformed(f"group {number} of the values of packed changes is missing or damaged")

    def share(self, name: bytes, key: int, values: list[bytes], old: int) -> list[int]:
        """Return the ids like `Sharing.share`."""
        try:
            ids = [self._ids[name, value] for value in values]
        except KeyError:
            raise Malformed("packed changes refer to a value of another table") from None
        self._unused.difference_update(ids)
        return ids

    def script(self) -> Iterator[Statement]:
        """Yield the statements that release the values that are no longer used, and erase those that nothing else uses."""
        for number, slots in _by_group(self._unused):
            name, uses, values = self._group(number, slots)
            for slot in slots:
                uses[slot] -= 1
            stored_uses = _encode_uses(uses)
            if all(uses[slot] for slot in slots):
                yield _SET_USES, (number, stored_uses)
                continue
            size = -self._query("SELECT length(uses) + length(content) FROM fauna_values WHERE number = ?1", number)[0][0]
            yield _DELETE_GROUP, (number,)  # unlike an UPDATE, it merges pages that become nearly empty
            if any(uses):
                content = encode_items([value if used else b"" for value, used in zip(values, uses, strict=True)])
                size += len(stored_uses) + len(content)
                yield _PUT_GROUP, (number, name, stored_uses, content)
            yield ADD_SIZE, (name, 0, size, 0 if any(uses) else -1)
            yield _FORGET_HINTS, (name,)
