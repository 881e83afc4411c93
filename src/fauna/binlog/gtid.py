"""Global transaction identifiers (GTIDs), and positions: the sets of transactions that a server has executed."""

from __future__ import annotations

import re
import struct
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from fauna.binlog.cursor import BinlogError

_MARIADB: Final = re.compile(r"(\d+)-(\d+)-(\d+)")
_MYSQL: Final = re.compile(r"[0-9a-f-]{36}(?:(?::[a-z_]\w{0,31})?(?::\d+(?:-\d+)?))+")
_TAGGED_SET: Final = 1 << 56 | 1  # the format's number surrounds the count of origins
Ranges = tuple[tuple[int, int], ...]


class Gtid(NamedTuple):
    """A GTID. `origin` is MariaDB's replication domain or MySQL's `UUID` or `UUID:tag`; `server_id` is None for MySQL."""

    origin: str
    number: int
    server_id: int | None = None

    def __str__(self) -> str:
        return f"{self.origin}:{self.number}" if self.server_id is None else f"{self.origin}-{self.server_id}-{self.number}"


@dataclass(frozen=True, slots=True)
class Position:
    """An immutable set of transactions.

    ranges      sorted inclusive ranges of numbers, by origin; a MariaDB GTID stands for all numbers up to its own
    server_ids  for MariaDB, the server that wrote the last transaction of each domain
    """

    ranges: Mapping[str, Ranges] = field(default_factory=dict)
    server_ids: Mapping[str, int] = field(default_factory=dict)

    @classmethod
    def parse(cls, text: str) -> Position:
        """Parse the value of @@gtid_binlog_pos or @@gtid_executed."""
        ranges: dict[str, Ranges] = {}
        server_ids: dict[str, int] = {}
        for part in text.replace(",", " ").split():
            if found := _MARIADB.fullmatch(part):
                ranges[found[1]], server_ids[found[1]] = ((1, int(found[3])),), int(found[2])
            elif _MYSQL.fullmatch(part):
                uuid, *items = part.split(":")
                origin = uuid
                for item in items:
                    if item[0].isdigit():
                        bounds = item.split("-")
                        ranges[origin] = (*ranges.get(origin, ()), (int(bounds[0]), int(bounds[-1])))
                    else:
                        origin = f"{uuid}:{item}"
            else:
                raise BinlogError(f"the GTID position '{part}' is invalid")
        return cls(ranges, server_ids)

    def __str__(self) -> str:
        return ",".join([self._text_of(origin) for origin in sorted(self.ranges)])

    def _text_of(self, origin: str) -> str:
        ranges = self.ranges[origin]
        if origin in self.server_ids:
            return str(Gtid(origin, ranges[0][1], self.server_ids[origin]))
        return origin + "".join([f":{low}" if low == high else f":{low}-{high}" for low, high in ranges])

    def __contains__(self, gtid: Gtid) -> bool:
        return any(low <= gtid.number <= high for low, high in self.ranges.get(gtid.origin, ()))

    def after(self, gtid: Gtid) -> Position:
        """Return the position that also includes `gtid`."""
        origin, number, server_id = gtid
        if server_id is not None:
            return Position({**self.ranges, origin: ((1, number),)}, {**self.server_ids, origin: server_id})
        merged: list[tuple[int, int]] = []
        for low, high in sorted([*self.ranges.get(origin, ()), (number, number)]):
            if merged and low <= merged[-1][1] + 1:
                merged[-1] = merged[-1][0], max(high, merged[-1][1])
            else:
                merged.append((low, high))
        return Position({**self.ranges, origin: tuple(merged)})

    def latest(self, origin: str) -> Gtid | None:
        """Return the last transaction of an origin, if it has any."""
        return Gtid(origin, self.ranges[origin][-1][1], self.server_ids.get(origin)) if origin in self.ranges else None

    def without_latest(self) -> Position:
        """Return the position without the last transaction of the origin that has the most. It must not be empty."""
        origin = max(self.ranges, key=lambda each: self.ranges[each][-1][1])
        *earlier, (low, high) = self.ranges[origin]
        ranges = {**self.ranges, origin: (*earlier, *[(low, high - 1)] * (low < high))}
        return Position({name: each for name, each in ranges.items() if each}, self.server_ids)

    def lacks(self, other: Position) -> int:
        """Count the transactions of `other` that this position does not include."""
        count = 0
        for origin, ranges in other.ranges.items():
            for low, high in ranges:
                shared = [max(min(high, last) - max(low, first) + 1, 0) for first, last in self.ranges.get(origin, ())]
                count += high - low + 1 - sum(shared)
        return count

    def encoded(self) -> bytes:
        """Return a MySQL position as COM_BINLOG_DUMP_GTID takes it."""
        has_tags = any(":" in origin for origin in self.ranges)  # servers before 8.3 do not know the format with tags
        parts = [struct.pack("<Q", _TAGGED_SET | len(self.ranges) << 8 if has_tags else len(self.ranges))]
        for origin, ranges in sorted(self.ranges.items()):
            uuid, _, tag = origin.partition(":")
            parts += [bytes.fromhex(uuid.replace("-", "")), (bytes([len(tag) << 1]) + tag.encode()) * has_tags]
            parts.append(struct.pack("<Q", len(ranges)))
            parts += [struct.pack("<QQ", low, high + 1) for low, high in ranges]
        return b"".join(parts)
