"""Replication positions: the sequence number of a MariaDB GTID, as one integer.

Each epoch numbers its transactions from a multiple of `EPOCH`. The server with the higher position therefore has the later
history, and two servers that have diverged never have the same position. Each group has one domain, the number of its shard,
and positions of different groups cannot be compared.
"""

from __future__ import annotations

from typing import Final

EPOCH: Final = 10**12


def first_of(epoch: int) -> int:
    """Return the position of the commit with which a primary begins its epoch."""
    return epoch * EPOCH + 1


def position_of(*gtids: str | None) -> int:
    """Return the highest position in GTIDs such as `0-2-7000000000042`, or 0 if there is none."""
    numbers = [int(gtid.rsplit("-", 1)[1]) for each in gtids if each for gtid in each.split(",") if "-" in gtid]
    return max(numbers, default=0)


def furthest(*gtids: str | None) -> str:
    """Return the GTID with the highest position."""
    return max((gtid or "" for gtid in gtids), key=position_of)
